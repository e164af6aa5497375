//! The actions that add, remove and announce the VIPs, routes and rules of an instance.

use std::net::IpAddr;
use std::sync::Arc;

use tracing::debug;
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::IfIndex;

use super::action::{Action, Announcement};
use super::conditions::Path;
use super::election::Election;
use super::resources::{InterfaceAddress, Routing, without};
use super::state::State;

/// The VIPs, routes and rules of an instance in the current state of its election.
#[derive(Clone, Copy)]
pub struct Vips<'a> {
    settings: &'a VrrpInstance,
    path: Option<&'a Path>,
    /// The same as `path` for a master whose VIPs are not withheld.
    held: Option<&'a Path>,
}

impl<'a> Vips<'a> {
    pub(super) fn of(election: &'a Election) -> Self {
        let path = election.conditions().path.as_ref();
        let held = path.filter(|_| election.reported_state() == State::Master);
        Self { settings: election.settings(), path, held }
    }

    pub(super) fn held_path(self) -> Option<&'a Path> {
        self.held
    }

    /// Returns the VIPs that the instance holds: all of them in MASTER unless they are withheld, otherwise
    /// none.
    pub fn held(self) -> &'a [InterfaceAddress] {
        self.held.map_or(&[], |path| &path.addresses)
    }

    /// Returns the routes and rules that the instance holds: all of them in MASTER unless they are withheld,
    /// otherwise none.
    pub fn held_routing(self) -> &'a [Routing] {
        self.held.map_or(&[], |path| &path.routing)
    }

    /// Returns the VIPs that the instance announces: all of them while it holds them, otherwise none.
    pub fn announced(self) -> &'a [Announcement] {
        self.held.map_or(&[], |path| &path.announcements)
    }

    /// Returns the VIPs that the instance announces when it holds them, whatever its current state.
    pub fn announceable(self) -> &'a [Announcement] {
        self.path.map_or(&[], |path| &path.announcements)
    }

    /// Returns the announced VIPs that are monitored for claims by other hosts.
    ///
    /// Addresses with `no_track` are never monitored: an external manager such as OpenStack Neutron moves them
    /// between hosts before it updates the configuration.
    pub fn monitored(self) -> &'a [Announcement] {
        self.held.map_or(&[], |path| &path.monitored)
    }

    /// Adds a master's `routes` again after a reload, unless the instance has left MASTER meanwhile. Routes
    /// that still exist are not changed.
    pub fn restore_routes(self, routes: &Arc<[Routing]>, out: &mut Vec<Action>) {
        if !self.held_routing().is_empty() {
            add_routing(routes, out);
        }
    }

    /// Adds a VIP again after the kernel removed it along with another address. Returns `false` if the instance does
    /// not hold that VIP.
    pub fn restore_address(self, interface: IfIndex, address: IpAddr, out: &mut Vec<Action>) -> bool {
        let lost = |held: &&InterfaceAddress| held.key() == (interface, address);
        let lost: Arc<[_]> = self.held().iter().filter(lost).cloned().collect();
        let is_held = !lost.is_empty();
        out.extend(is_held.then_some(Action::AddAddresses(lost)));
        is_held
    }

    /// Adds the VIPs that the instance holds to their interfaces again.
    pub fn reapply_vips(self, out: &mut Vec<Action>) {
        if let Some(path) = self.held.filter(|path| !path.addresses.is_empty()) {
            out.push(Action::AddAddresses(path.addresses.clone()));
        }
    }

    /// Removes the VIPs, routes and rules that a master holds and that `later` lacks. Returns what remains.
    pub(super) fn retire(self, later: Option<&Path>, out: &mut Vec<Action>) -> Option<Path> {
        let path = self.held?;
        let addresses = without(&path.addresses, later.map_or(&[], |later| &later.addresses));
        let routing = without(&path.routing, later.map_or(&[], |later| &later.routing));
        remove_resources(&routing, &addresses, out);
        self.unblock(&addresses, out);
        let (addresses, routing) = (without(&path.addresses, &addresses), without(&path.routing, &routing));
        Some(Path { addresses, routing, ..path.clone() })
    }

    /// Applies a changed Accept_Mode to the VIPs that the instance holds.
    pub(super) fn reconfigure(self, settings: &VrrpInstance, out: &mut Vec<Action>) {
        if !self.held().is_empty() && settings.blocks_packets() != self.settings.blocks_packets() {
            let change =
                if settings.blocks_packets() { Action::BlockPackets } else { Action::UnblockPackets };
            out.push(change(self.held().into()));
        }
    }

    /// Adds the VIPs, routes and rules of a master and sends the first announcement burst, unless the VIPs
    /// are withheld.
    pub(super) fn add_resources(self, out: &mut Vec<Action>) {
        let Some(path) = self.held else { return };
        debug!(instance = %self.settings.name, "setting VIPs.");
        self.add_vips(&path.addresses, out);
        add_routing(&path.routing, out);
        self.announce_again(out);
    }

    /// Removes the VIPs, routes and rules of a master, even if they are withheld.
    pub(super) fn withdraw(self, out: &mut Vec<Action>) {
        debug!(instance = %self.settings.name, "removing VIPs.");
        if let Some(path) = self.path {
            remove_resources(&path.routing, &path.addresses, out);
            self.unblock(&path.addresses, out);
        }
    }

    /// Updates a master's VIPs and routes after a change of its interfaces or its MAC address. Returns whether the VIPs
    /// must be announced.
    pub(super) fn follow_path(self, old: &Path, out: &mut Vec<Action>) -> bool {
        let Some(new) = self.held else { return false };
        let added = without(&new.addresses, &old.addresses);
        let moved = !added.is_empty() || !without(&new.announcements, &old.announcements).is_empty();
        // These VIPs vanished with their interface. Whatever uses the addresses there later must not be
        // blocked.
        self.unblock(&without(&old.addresses, &new.addresses), out);
        self.add_vips(&added, out);
        add_routing(&without(&new.routing, &old.routing), out);
        moved
    }

    /// Adds VIPs. Without Accept_Mode (RFC 9568 §6.1) their packets are blocked first.
    fn add_vips(self, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
        self.block(addresses, out);
        if !addresses.is_empty() {
            out.push(Action::AddAddresses(addresses.clone()));
        }
    }

    /// Blocks packets for `addresses`, unless the instance has Accept_Mode.
    pub(super) fn block(self, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
        if self.settings.blocks_packets() && !addresses.is_empty() {
            out.push(Action::BlockPackets(addresses.clone()));
        }
    }

    /// Removes the packet block for addresses that the instance no longer holds.
    fn unblock(self, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
        if self.settings.blocks_packets() && !addresses.is_empty() {
            out.push(Action::UnblockPackets(addresses.clone()));
        }
    }

    /// Announces all VIPs `repeat` times, unless they are withheld.
    pub(super) fn announce(self, repeat: u32, out: &mut Vec<Action>) {
        if let Some(path) = self.held {
            push_announcements(&path.announcements, repeat, out);
        }
    }

    /// Sends the first announcement burst, which `vrrpd announce` repeats.
    pub fn announce_again(self, out: &mut Vec<Action>) {
        self.announce(self.settings.announce.repeat.get(), out);
    }
}

pub(super) fn push_announcements(addresses: &Arc<[Announcement]>, repeat: u32, out: &mut Vec<Action>) {
    if repeat > 0 && !addresses.is_empty() {
        out.push(Action::Announce { addresses: addresses.clone(), repeat });
    }
}

fn add_routing(routing: &Arc<[Routing]>, out: &mut Vec<Action>) {
    if !routing.is_empty() {
        out.push(Action::AddRouting(routing.clone()));
    }
}

/// Removes rules, routes and addresses, in the reverse of the order in which they were added.
pub(super) fn remove_resources(
    routing: &Arc<[Routing]>,
    addresses: &Arc<[InterfaceAddress]>,
    out: &mut Vec<Action>,
) {
    if !routing.is_empty() {
        out.push(Action::RemoveRouting(routing.clone()));
    }
    if !addresses.is_empty() {
        out.push(Action::RemoveAddresses(addresses.clone()));
    }
}
