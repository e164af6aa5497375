//! What one virtual router holds in the kernel while it is MASTER: addresses, routes and rules.

use std::net::IpAddr;
use std::sync::Arc;

use tracing::debug;
use vrrpd_model::units::{IfIndex, Instant};

use super::instance::Instance;
use super::phase::Phase;
use super::{Action, Circumstances, InterfaceAddress, Routing};

/// What an instance would hold, or the daemon keeps, on the interfaces that exist.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HeldResources {
    /// Its virtual addresses.
    pub addresses: Arc<[InterfaceAddress]>,
    /// Its routes, then its rules.
    pub routing: Arc<[Routing]>,
}

impl Instance {
    /// The addresses that it holds: all of them while MASTER, else none.
    pub fn held(&self) -> &[InterfaceAddress] {
        match (&self.phase, &self.conditions.path) {
            (Phase::Master(_), Some(path)) if !self.is_withheld => &path.addresses,
            _ => &[],
        }
    }

    /// The routes and rules that it holds: all of them while MASTER, else none.
    pub fn held_routing(&self) -> &[Routing] {
        match (&self.phase, &self.conditions.path) {
            (Phase::Master(_), Some(path)) if !self.is_withheld => &path.routing,
            _ => &[],
        }
    }

    /// An interface came up: the kernel dropped routes when it went down, and told of few.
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

    /// The kernel removed an address with another one: it is put back. Answers whether it is held.
    pub fn restore_address(&self, interface: IfIndex, address: IpAddr, out: &mut Vec<Action>) -> bool {
        let lost = |held: &&InterfaceAddress| {
            (held.interface, held.address.prefix.address()) == (interface, address)
        };
        let lost: Arc<[_]> = self.held().iter().filter(lost).cloned().collect();
        let is_held = !lost.is_empty();
        out.extend(is_held.then_some(Action::AddAddresses(lost)));
        is_held
    }

    /// Puts everything that it holds in place once more.
    pub fn hold_again(&self, out: &mut Vec<Action>) {
        if !self.held().is_empty() {
            out.extend(
                self.conditions.path.as_ref().map(|path| Action::AddAddresses(path.addresses.clone())),
            );
        }
    }

    /// First step of [`Self::reconfigure`]: takes away what will not be held any more.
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
        release(&gone_routing.into(), &gone, out);
        self.unblock(&gone, out);
        if let (Phase::Master(_), Some(path)) = (self.phase, &mut self.conditions.path) {
            path.addresses = kept.into();
            path.routing = kept_routing.into();
        }
    }

    /// Everything that a master holds, and the first burst of announcements.
    pub(super) fn take_addresses(&self, out: &mut Vec<Action>) {
        let Some(path) = self.conditions.path.as_ref().filter(|_| !self.is_withheld) else { return };
        debug!(instance = %self.name, "setting VIPs.");
        self.hold(&path.addresses, out);
        hold_routing(&path.routing, out);
        self.announce(self.settings.announce.repeat.get(), out);
    }

    /// Leaves MASTER as far as the kernel is concerned; the caller enters the next state.
    pub(super) fn withdraw(&mut self, out: &mut Vec<Action>) {
        self.counters.rare().released_master += 1;
        debug!(instance = %self.name, "removing VIPs.");
        if let Some(path) = &self.conditions.path {
            release(&path.routing, &path.addresses, out);
            self.unblock(&path.addresses, out);
        }
    }

    /// What changed under a master: new places for its addresses, a new link-layer address.
    pub(super) fn follow_path(&mut self, now: Instant, before: &Circumstances, out: &mut Vec<Action>) {
        if self.is_withheld {
            return;
        }
        let (Some(old), Some(new)) = (&before.path, &self.conditions.path) else { return };
        let added = without(&new.addresses, &old.addresses);
        let moved = !added.is_empty() || new.announcements.iter().any(|one| !old.announcements.contains(one));
        // They went with their interface; whatever serves there later is not ours.
        self.unblock(&without(&old.addresses, &new.addresses), out);
        self.hold(&added, out);
        hold_routing(&without(&new.routing, &old.routing), out);
        // One that was stalled announces everything when it has listened, and nothing before.
        if let (true, Phase::Master(master)) = (moved, self.phase)
            && !master.listening
        {
            self.announce(self.settings.announce.repeat.get(), out);
            self.phase = Phase::Master(self.with_bursts_anew(now, master));
        }
    }
}

fn hold_routing(routing: &Arc<[Routing]>, out: &mut Vec<Action>) {
    if !routing.is_empty() {
        out.push(Action::AddRouting(routing.clone()));
    }
}

/// Rules, routes, addresses: the reverse of the order in which they were taken.
pub(super) fn release(routing: &Arc<[Routing]>, addresses: &Arc<[InterfaceAddress]>, out: &mut Vec<Action>) {
    if !routing.is_empty() {
        out.push(Action::RemoveRouting(routing.clone()));
    }
    if !addresses.is_empty() {
        out.push(Action::RemoveAddresses(addresses.clone()));
    }
}

/// What `all` has and `others` do not.
fn without<T: Clone + PartialEq>(all: &[T], others: &[T]) -> Arc<[T]> {
    all.iter().filter(|one| !others.contains(one)).cloned().collect()
}
