//! Static addresses, routes and rules: put in place at the start, put back when somebody else removes them.

use std::collections::HashSet;
use std::sync::Arc;

use tracing::info;
use vrrpd_model::config::{Route, Statics};
use vrrpd_model::units::{IfIndex, IfName};

use super::Action;
use super::assess;
use super::engine::Engine;
use crate::track::{Interfaces, LinkAddress};
use crate::vrrp::{HeldResources, InterfaceAddress, Routing};

impl Engine {
    /// Takes away what is not wanted any more, on interfaces of the moment.
    pub(super) fn drop_statics(&mut self, out: &mut Vec<Action>) {
        let wanted = place(&self.model.statics, &self.interfaces);
        let (kept, gone) = split(&self.statics, &wanted);
        self.statics = kept;
        if is_empty(&gone) {
            return;
        }
        self.forget(&gone.addresses);
        out.push(Action::DropStatics(gone));
    }

    /// Puts in place what is not there yet.
    pub(super) fn keep_statics(&mut self, out: &mut Vec<Action>) {
        let wanted = place(&self.model.statics, &self.interfaces);
        let (_, new) = split(&wanted, &self.statics);
        self.statics = wanted;
        if !is_empty(&new) {
            out.push(Action::KeepStatics(new));
        }
    }

    /// Adds the entries that a reload introduces, and restores missing routes, including `no_track` ones.
    pub(super) fn reload_statics(&mut self, out: &mut Vec<Action>) {
        let wanted = place(&self.model.statics, &self.interfaces);
        let (_, mut to_add) = split(&wanted, &self.statics);
        let is_due = |routing: &&Routing| routing.is_route() || to_add.routing.contains(routing);
        to_add.routing = wanted.routing.iter().filter(is_due).cloned().collect();
        self.statics = wanted;
        if !is_empty(&to_add) {
            out.push(Action::KeepStatics(to_add));
        }
    }

    /// At the end of everything.
    pub(super) fn end_statics(&mut self, out: &mut Vec<Action>) {
        let all = std::mem::take(&mut self.statics);
        if !is_empty(&all) {
            out.push(Action::DropStatics(all));
        }
    }

    /// An interface came up: the kernel dropped routes and addresses when it went down, and told of few.
    pub(super) fn restore_statics(&self, interface: IfIndex, out: &mut Vec<Action>) {
        let here = |placed: &&InterfaceAddress| placed.interface == interface && !placed.address.no_track;
        let with_it = |routing: &&Routing| routing.may_go_with(interface) && routing.is_tracked();
        let lost = HeldResources {
            addresses: self.statics.addresses.iter().filter(here).cloned().collect(),
            routing: self.statics.routing.iter().filter(with_it).cloned().collect(),
        };
        if !is_empty(&lost) {
            out.push(Action::KeepStatics(lost));
        }
    }

    /// Somebody removed a static address: puts it back, if it is tracked.
    pub(super) fn static_address_lost(&self, lost: &LinkAddress, out: &mut Vec<Action>) {
        if self.static_address(lost).is_some_and(|placed| !placed.address.no_track) {
            info!("Restoring deleted static address {}/{}", lost.address, lost.prefix_len);
            self.restore_static_address(lost, out);
        }
    }

    /// Puts a static address back; routes with it as their source went with it. Answers whether it is one.
    pub(super) fn restore_static_address(&self, lost: &LinkAddress, out: &mut Vec<Action>) -> bool {
        let Some(placed) = self.static_address(lost) else { return false };
        let addresses = Arc::new([placed.clone()]);
        out.push(Action::KeepStatics(HeldResources { addresses, routing: self.tracked_routing() }));
        true
    }

    fn static_address(&self, wanted: &LinkAddress) -> Option<&InterfaceAddress> {
        self.statics.addresses.iter().find(|placed| {
            let prefix = placed.address.prefix;
            placed.interface == wanted.interface
                && (prefix.address(), prefix.length()) == (wanted.address, wanted.prefix_len)
        })
    }

    /// Puts a static route or rule back.
    pub(super) fn static_routing_lost(&self, lost: &Routing, out: &mut Vec<Action>) {
        if !self.statics.routing.contains(lost) {
            return;
        }
        info!("Restoring deleted static {lost}");
        out.push(Action::KeepStatics(HeldResources {
            addresses: Arc::new([]),
            routing: Arc::new([lost.clone()]),
        }));
    }

    fn tracked_routing(&self) -> Arc<[Routing]> {
        self.statics.routing.iter().filter(|routing| routing.is_tracked()).cloned().collect()
    }
}

/// The interfaces that static entries name.
pub(super) fn devices(statics: &Statics) -> HashSet<&IfName> {
    let addresses = statics.addresses.iter().filter_map(|address| address.dev.as_ref());
    addresses.chain(statics.routes.iter().flat_map(route_devices)).collect()
}

/// The interfaces that a route names.
pub(super) fn route_devices(route: &Route) -> impl Iterator<Item = &IfName> {
    route.dev.iter().chain(route.next_hops.iter().filter_map(|hop| hop.dev.as_ref()))
}

fn place(statics: &Statics, interfaces: &Interfaces) -> HeldResources {
    let addresses = statics.addresses.iter().filter_map(|address| {
        let link = interfaces.named(address.dev.as_ref()?)?;
        Some(InterfaceAddress { interface: link.index, address: address.clone() })
    });
    HeldResources {
        addresses: addresses.collect(),
        routing: assess::routing(&statics.routes, &statics.rules, interfaces),
    }
}

/// What of `one` is in `other` too, and what is not.
fn split(one: &HeldResources, other: &HeldResources) -> (HeldResources, HeldResources) {
    let (kept, gone): (Vec<_>, Vec<_>) =
        one.addresses.iter().cloned().partition(|address| other.addresses.contains(address));
    let (kept_routing, gone_routing): (Vec<_>, Vec<_>) =
        one.routing.iter().cloned().partition(|routing| other.routing.contains(routing));
    (
        HeldResources { addresses: kept.into(), routing: kept_routing.into() },
        HeldResources { addresses: gone.into(), routing: gone_routing.into() },
    )
}

fn is_empty(places: &HeldResources) -> bool {
    places.addresses.is_empty() && places.routing.is_empty()
}

#[cfg(test)]
#[path = "statics_tests.rs"]
mod tests;
