//! Static addresses, routes and rules: added at the start, and restored when another program deletes them.

use std::sync::Arc;

use tracing::info;
use vrrpd_model::config::Statics;
use vrrpd_model::units::IfIndex;

use super::{Action, assess};
use crate::track::{Interfaces, LinkAddress};
use crate::vrrp::{HeldResources, InterfaceAddress, Routing};

/// The static addresses, routes and rules that have been added to the kernel.
#[derive(Debug, Default)]
pub(super) struct StaticResources {
    held: HeldResources,
}

impl StaticResources {
    pub(super) fn held(&self) -> &HeldResources {
        &self.held
    }

    /// Removes the static addresses, routes and rules that are not in `statics`, or whose interface is gone.
    pub(super) fn remove_unwanted(
        &mut self,
        statics: &Statics,
        interfaces: &mut Interfaces,
        out: &mut Vec<Action>,
    ) {
        let wanted = resolve(statics, interfaces);
        let (kept, gone) = split(&self.held, &wanted);
        self.held = kept;
        if is_empty(&gone) {
            return;
        }
        // The kernel's notifications of our own removals are not passed to the engine.
        interfaces
            .forget(gone.addresses.iter().map(|placed| (placed.interface, placed.address.prefix.address())));
        out.push(Action::RemoveStatics(gone));
    }

    /// Adds the addresses, routes and rules in `statics` that have not been added yet.
    pub(super) fn add_missing(&mut self, statics: &Statics, interfaces: &Interfaces, out: &mut Vec<Action>) {
        let wanted = resolve(statics, interfaces);
        let (_, new) = split(&wanted, &self.held);
        self.held = wanted;
        if !is_empty(&new) {
            out.push(Action::AddStatics(new));
        }
    }

    /// Adds the static addresses, routes and rules that a reload introduces, and restores missing routes,
    /// even with `no_track`.
    pub(super) fn reload(&mut self, statics: &Statics, interfaces: &Interfaces, out: &mut Vec<Action>) {
        let wanted = resolve(statics, interfaces);
        let (_, mut to_add) = split(&wanted, &self.held);
        let is_due = |routing: &&Routing| routing.is_route() || to_add.routing.contains(routing);
        to_add.routing = wanted.routing.iter().filter(is_due).cloned().collect();
        self.held = wanted;
        if !is_empty(&to_add) {
            out.push(Action::AddStatics(to_add));
        }
    }

    pub(super) fn remove_all(&mut self, out: &mut Vec<Action>) {
        let all = std::mem::take(&mut self.held);
        if !is_empty(&all) {
            out.push(Action::RemoveStatics(all));
        }
    }

    /// Restores the tracked static addresses and routes of an interface that came up. The kernel dropped them
    /// when it went down, mostly without a notification.
    pub(super) fn restore_on(&self, interface: IfIndex, out: &mut Vec<Action>) {
        let here = |placed: &&InterfaceAddress| placed.interface == interface && !placed.address.no_track;
        let was_dropped = |routing: &&Routing| routing.may_depend_on(interface) && routing.is_tracked();
        let lost = HeldResources {
            addresses: self.held.addresses.iter().filter(here).cloned().collect(),
            routing: self.held.routing.iter().filter(was_dropped).cloned().collect(),
        };
        if !is_empty(&lost) {
            out.push(Action::AddStatics(lost));
        }
    }

    /// Restores a static address that another program deleted, unless it has `no_track`.
    pub(super) fn on_address_deleted(&self, lost: &LinkAddress, out: &mut Vec<Action>) {
        if self.static_address(lost).is_some_and(|placed| !placed.address.no_track) {
            info!("Restoring deleted static address {}/{}", lost.address, lost.prefix_len);
            self.restore_address(lost, out);
        }
    }

    /// Restores the static address `lost`, and the static routes, because the kernel removes a route with its
    /// source address. Returns whether `lost` is a static address.
    pub(super) fn restore_address(&self, lost: &LinkAddress, out: &mut Vec<Action>) -> bool {
        let Some(placed) = self.static_address(lost) else { return false };
        let addresses = Arc::new([placed.clone()]);
        out.push(Action::AddStatics(HeldResources { addresses, routing: self.tracked_routing() }));
        true
    }

    fn static_address(&self, wanted: &LinkAddress) -> Option<&InterfaceAddress> {
        self.held.addresses.iter().find(|placed| {
            let prefix = placed.address.prefix;
            placed.interface == wanted.interface
                && (prefix.address(), prefix.length()) == (wanted.address, wanted.prefix_len)
        })
    }

    /// Restores a static route or rule that another program deleted.
    pub(super) fn on_routing_deleted(&self, lost: &Routing, out: &mut Vec<Action>) {
        if !self.held.routing.contains(lost) {
            return;
        }
        info!("Restoring deleted static {lost}");
        out.push(Action::AddStatics(HeldResources {
            addresses: Arc::new([]),
            routing: Arc::new([lost.clone()]),
        }));
    }

    fn tracked_routing(&self) -> Arc<[Routing]> {
        self.held.routing.iter().filter(|routing| routing.is_tracked()).cloned().collect()
    }
}

/// Returns the addresses, routes and rules in `statics` that can be added to the existing interfaces.
fn resolve(statics: &Statics, interfaces: &Interfaces) -> HeldResources {
    let addresses = statics.addresses.iter().filter_map(|address| {
        let link = interfaces.by_name(address.dev.as_ref()?)?;
        Some(InterfaceAddress { interface: link.index, address: address.clone() })
    });
    HeldResources {
        addresses: addresses.collect(),
        routing: assess::routing(&statics.routes, &statics.rules, interfaces),
    }
}

/// Splits `all` into the entries that `other` has too, and the rest.
fn split(all: &HeldResources, other: &HeldResources) -> (HeldResources, HeldResources) {
    let (kept, gone): (Vec<_>, Vec<_>) =
        all.addresses.iter().cloned().partition(|address| other.addresses.contains(address));
    let (kept_routing, gone_routing): (Vec<_>, Vec<_>) =
        all.routing.iter().cloned().partition(|routing| other.routing.contains(routing));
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
