//! What we hold and the kernel has no more. An address that it removed with the first one of its subnet, as when a lease
//! brings this host another address, is put back, and nobody leaves MASTER for it; what somebody removed on purpose costs
//! the instance its state.

use std::net::IpAddr;
use std::time::Duration;

use tracing::info;
use vrrpd_model::units::{IfIndex, IfName, Instant};

use super::Action;
use super::engine::Engine;
use crate::track::LinkAddress;
use crate::vrrp::{Routing, StepDown};

/// Between two log lines for an interface: whoever exchanges its address may do so often.
pub(super) const SWEPT_INTERVAL: Duration = Duration::from_secs(60);

impl Engine {
    /// Whether `address` is a configured virtual IP that `interface` does not have with any prefix length.
    pub fn lacks_virtual_address(&self, interface: IfIndex, address: IpAddr) -> bool {
        self.index.virtual_addresses.contains_key(&address)
            && !self.interfaces.has_address(interface, address)
    }

    pub(super) fn address_swept(&mut self, now: Instant, swept: &LinkAddress, out: &mut Vec<Action>) {
        let Some(name) = self.interfaces.remove_address(swept) else { return };
        let (interface, address) = (swept.interface, swept.address);
        let mut is_kept = self.restore_static_address(swept, out);
        for slot in self.index.by_interface.get(&name).cloned().unwrap_or_default() {
            self.order_alone(slot, out, |instance, orders| {
                is_kept |= instance.restore_address(interface, address, orders);
            });
        }
        if is_kept && let Some(left_out) = self.swept.admit(now, &name) {
            info!("{address} went with the first address of its subnet on {name}; putting it back{left_out}");
        }
        self.address_changed(now, &name, address, out);
    }

    pub(super) fn address_lost(
        &mut self,
        now: Instant,
        name: &IfName,
        address: IpAddr,
        out: &mut Vec<Action>,
    ) {
        let index = self.interfaces.named(name).map(|link| link.index);
        for slot in self.index.by_interface.get(name).cloned().unwrap_or_default() {
            let held = self.routers[slot].instance.held().iter();
            let lost = held
                .filter(|held| !held.address.no_track)
                .any(|held| Some(held.interface) == index && held.address.prefix.address() == address);
            if lost {
                let keeps_advertising = self.must_keep_advertising(slot);
                self.order_member(now, slot, StepDown::Resign, out, |instance, orders| {
                    if keeps_advertising {
                        instance.reassign(now, &address, orders);
                    } else {
                        instance.address_lost(now, orders);
                    }
                });
                out.extend(index.filter(|index| self.removals.note(now, *index)).map(Action::NameRemover));
            }
        }
    }

    /// Whoever holds it runs for everything again; a static one is put back.
    pub(super) fn routing_lost(&mut self, now: Instant, lost: &Routing, out: &mut Vec<Action>) {
        for slot in 0..self.routers.len() {
            if self.routers[slot].instance.held_routing().contains(lost) {
                let keeps_advertising = self.must_keep_advertising(slot);
                self.order_member(now, slot, StepDown::Resign, out, |instance, orders| {
                    if keeps_advertising {
                        instance.reassign(now, lost, orders);
                    } else {
                        instance.routing_lost(now, lost, orders);
                    }
                });
            }
        }
        self.static_routing_lost(lost, out);
    }
}
