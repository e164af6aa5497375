//! The kernel resources that a MASTER holds: VIPs, routes and rules.

use std::net::IpAddr;
use std::sync::Arc;

use tracing::debug;
use vrrpd_model::units::{IfIndex, Instant};

use super::instance::Instance;
use super::phase::Phase;
use super::{Action, Circumstances, InterfaceAddress, Routing};

/// The addresses, routes and rules of an instance, or the static ones, on the interfaces that exist.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HeldResources {
    /// The addresses with their interfaces.
    pub addresses: Arc<[InterfaceAddress]>,
    /// The routes, followed by the rules.
    pub routing: Arc<[Routing]>,
}

impl Instance {
    /// Returns the VIPs that the instance holds: all of them in MASTER unless they are withheld, otherwise
    /// none.
    pub fn held(&self) -> &[InterfaceAddress] {
        match (&self.phase, &self.conditions.path) {
            (Phase::Master(_), Some(path)) if !self.is_withheld => &path.addresses,
            _ => &[],
        }
    }

    /// Returns the routes and rules that the instance holds: all of them in MASTER unless they are withheld,
    /// otherwise none.
    pub fn held_routing(&self) -> &[Routing] {
        match (&self.phase, &self.conditions.path) {
            (Phase::Master(_), Some(path)) if !self.is_withheld => &path.routing,
            _ => &[],
        }
    }

    /// Adds the routes of an interface that came up. The kernel dropped them when it went down, mostly
    /// without a notification.
    pub fn restore_routing(&self, interface: IfIndex, out: &mut Vec<Action>) {
        let lost = self.held_routing().iter().filter(|routing| routing.may_go_with(interface));
        hold_routing(&lost.cloned().collect(), out);
    }

    /// Adds `routes` again unless the instance has released its routes meanwhile; those that exist are left alone.
    pub fn restore_routes(&self, routes: &Arc<[Routing]>, out: &mut Vec<Action>) {
        if !self.held_routing().is_empty() {
            hold_routing(routes, out);
        }
    }

    /// Restores a VIP that the kernel removed together with another address. Returns whether the instance
    /// holds it.
    pub fn restore_address(&self, interface: IfIndex, address: IpAddr, out: &mut Vec<Action>) -> bool {
        let lost = |held: &&InterfaceAddress| {
            (held.interface, held.address.prefix.address()) == (interface, address)
        };
        let lost: Arc<[_]> = self.held().iter().filter(lost).cloned().collect();
        let is_held = !lost.is_empty();
        out.extend(is_held.then_some(Action::AddAddresses(lost)));
        is_held
    }

    /// Adds all held VIPs again.
    //=> reapply_vips
    pub fn hold_again(&self, out: &mut Vec<Action>) {
        if !self.held().is_empty() {
            out.extend(
                self.conditions.path.as_ref().map(|path| Action::AddAddresses(path.addresses.clone())),
            );
        }
    }

    /// First step of [`Self::reconfigure`]: removes the VIPs, routes and rules that the conditions `later` do
    /// not have.
    pub fn retire(&mut self, later: &Circumstances, out: &mut Vec<Action>) {
        if self.is_withheld {
            return;
        }
        let later = later.path.as_ref();
        let stays = |held: &InterfaceAddress| later.is_some_and(|path| path.addresses.contains(held));
        let (kept, gone): (Vec<_>, Vec<_>) = self.held().iter().cloned().partition(stays);
        let stays = |held: &Routing| later.is_some_and(|path| path.routing.contains(held));
        let (kept_routing, gone_routing): (Vec<_>, Vec<_>) =
            self.held_routing().iter().cloned().partition(stays);
        let gone = gone.into();
        remove_resources(&gone_routing.into(), &gone, out);
        self.unblock(&gone, out);
        if let (Phase::Master(_), Some(path)) = (self.phase, &mut self.conditions.path) {
            path.addresses = kept.into();
            path.routing = kept_routing.into();
        }
    }

    /// Adds the VIPs, routes and rules of a master and sends the first announcement burst, unless the VIPs
    /// are withheld.
    //=> add_resources
    pub(super) fn take_addresses(&self, out: &mut Vec<Action>) {
        let Some(path) = self.conditions.path.as_ref().filter(|_| !self.is_withheld) else { return };
        debug!(instance = %self.name, "setting VIPs.");
        self.hold(&path.addresses, out);
        hold_routing(&path.routing, out);
        self.announce(self.settings.announce.repeat.get(), out);
    }

    /// Removes the VIPs, routes and rules of a master. The caller enters the next state.
    pub(super) fn withdraw(&mut self, out: &mut Vec<Action>) {
        self.counters.rare().released_master += 1;
        debug!(instance = %self.name, "removing VIPs.");
        if let Some(path) = &self.conditions.path {
            remove_resources(&path.routing, &path.addresses, out);
            self.unblock(&path.addresses, out);
        }
    }

    /// Updates a master's VIPs and routes after a change of its interfaces or its MAC address.
    pub(super) fn follow_path(&mut self, now: Instant, before: &Circumstances, out: &mut Vec<Action>) {
        if self.is_withheld {
            return;
        }
        let (Some(old), Some(new)) = (&before.path, &self.conditions.path) else { return };
        let added = without(&new.addresses, &old.addresses);
        let moved = !added.is_empty() || new.announcements.iter().any(|item| !old.announcements.contains(item));
        // These VIPs vanished with their interface. Whatever uses the addresses there later must not be
        // blocked.
        self.unblock(&without(&old.addresses, &new.addresses), out);
        self.hold(&added, out);
        hold_routing(&without(&new.routing, &old.routing), out);
        // A stalled master announces nothing until it has finished listening, and then everything.
        if let (true, Phase::Master(master)) = (moved, self.phase)
            && !master.listening
        {
            self.announce(self.settings.announce.repeat.get(), out);
            self.phase = Phase::Master(self.with_bursts_anew(now, master));
        }
    }
}

//=> add_routing
fn hold_routing(routing: &Arc<[Routing]>, out: &mut Vec<Action>) {
    if !routing.is_empty() {
        out.push(Action::AddRouting(routing.clone()));
    }
}

/// Removes rules, routes and addresses, in the reverse of the order in which they were added.
pub(super) fn remove_resources(routing: &Arc<[Routing]>, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
    if !routing.is_empty() {
        out.push(Action::RemoveRouting(routing.clone()));
    }
    if !addresses.is_empty() {
        out.push(Action::RemoveAddresses(addresses.clone()));
    }
}

/// Returns the elements of `all` that are not in `others`.
fn without<T: Clone + PartialEq>(all: &[T], others: &[T]) -> Arc<[T]> {
    all.iter().filter(|item| !others.contains(item)).cloned().collect()
}
