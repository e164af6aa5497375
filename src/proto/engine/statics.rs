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
        let gone = self.held.without(&resolve(statics, interfaces));
        self.held = self.held.without(&gone);
        // The kernel's notifications of our own removals are not passed to the engine.
        interfaces.forget(gone.addresses.iter().map(InterfaceAddress::key));
        push(Action::RemoveStatics, gone, out);
    }

    /// Adds the addresses, routes and rules in `statics` that have not been added yet.
    pub(super) fn add_missing(&mut self, statics: &Statics, interfaces: &Interfaces, out: &mut Vec<Action>) {
        let wanted = resolve(statics, interfaces);
        push(Action::AddStatics, wanted.without(&self.held), out);
        self.held = wanted;
    }

    /// Adds the static addresses, routes and rules that a reload introduces, and restores missing routes,
    /// even with `no_track`.
    pub(super) fn reload(&mut self, statics: &Statics, interfaces: &Interfaces, out: &mut Vec<Action>) {
        let wanted = resolve(statics, interfaces);
        let mut to_add = wanted.without(&self.held);
        let is_due = |routing: &&Routing| routing.is_route() || to_add.routing.contains(routing);
        to_add.routing = wanted.routing.iter().filter(is_due).cloned().collect();
        self.held = wanted;
        push(Action::AddStatics, to_add, out);
    }

    pub(super) fn remove_all(&mut self, out: &mut Vec<Action>) {
        push(Action::RemoveStatics, std::mem::take(&mut self.held), out);
    }

    /// Restores the tracked static addresses of an interface that came up. The system layer restores the routes, because
    /// it knows which of them an operator has replaced.
    pub(super) fn restore_on(&self, interface: IfIndex, out: &mut Vec<Action>) {
        let here = |held: &&InterfaceAddress| held.interface == interface && !held.address.no_track;
        let addresses = self.held.addresses.iter().filter(here).cloned().collect();
        push(Action::AddStatics, HeldResources { addresses, routing: Arc::default() }, out);
    }

    /// Restores a static address that another program deleted, unless it has `no_track`.
    pub(super) fn on_address_deleted(&self, lost: &LinkAddress, out: &mut Vec<Action>) {
        if self.static_address(lost).is_some_and(|held| !held.address.no_track) {
            info!("Restoring deleted static address {}/{}", lost.address, lost.prefix_len);
            self.restore_address(lost, out);
        }
    }

    /// Adds the deleted address `lost` again if it is a static address, and returns whether it is one.
    pub(super) fn restore_address(&self, lost: &LinkAddress, out: &mut Vec<Action>) -> bool {
        let Some(held) = self.static_address(lost) else { return false };
        out.push(Action::AddStatics(HeldResources {
            addresses: Arc::new([held.clone()]),
            routing: Arc::default(),
        }));
        true
    }

    fn static_address(&self, wanted: &LinkAddress) -> Option<&InterfaceAddress> {
        self.held.addresses.iter().find(|held| {
            held.key() == (wanted.interface, wanted.address)
                && held.address.prefix.length() == wanted.prefix_len
        })
    }

    /// Restores a static route or rule that another program deleted.
    pub(super) fn on_routing_deleted(&self, lost: &Routing, out: &mut Vec<Action>) {
        if self.held.routing.contains(lost) {
            info!("Restoring deleted static {lost}");
            let routing = Arc::new([lost.clone()]);
            out.push(Action::AddStatics(HeldResources { addresses: Arc::default(), routing }));
        }
    }
}

/// Returns the addresses, routes and rules in `statics` that can be added to the existing interfaces.
fn resolve(statics: &Statics, interfaces: &Interfaces) -> HeldResources {
    let addresses = statics.addresses.iter().filter_map(|address| {
        let link = interfaces.by_name(address.dev.as_ref()?)?;
        Some(InterfaceAddress { interface: link.index, address: address.clone() })
    });
    let routing = assess::routing(&statics.routes, &statics.rules, interfaces);
    HeldResources { addresses: addresses.collect(), routing }
}

/// Appends an action that adds or removes static addresses, routes and rules, unless `resources` is empty.
fn push(action: fn(HeldResources) -> Action, resources: HeldResources, out: &mut Vec<Action>) {
    if !resources.is_empty() {
        out.push(action(resources));
    }
}

#[cfg(test)]
mod tests;
