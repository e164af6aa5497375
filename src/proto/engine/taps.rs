//! Selects the adverts that masters also receive ahead of the firewall, in order to notice that this host drops them.

use vrrpd_model::units::{Family, IfIndex, Vrid};

use super::action::ListenTo;
use super::index::Index;
use super::instances::{InstanceTable, Recipient};
use crate::packet::Datagram;
use crate::packet::vrrp::vrid;
use crate::track::Interfaces;
use crate::vrrp::Slot;

/// The adverts of one virtual router, as they arrive on an interface ahead of the firewall.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tap {
    /// The interface on which the adverts enter the host; `None` for any (unicast without `interface`).
    pub interface: Option<IfIndex>,
    pub family: Family,
    pub is_multicast: bool,
    pub vrid: Vrid,
}

/// Returns the adverts to capture for the instance in `slot`; `None` unless it is MASTER.
pub(super) fn of(slot: Slot, instances: &InstanceTable, interfaces: &Interfaces) -> Option<Tap> {
    let listen = instances.socket(slot).filter(|_| instances[slot].is_master())?;
    let settings = instances[slot].settings();
    // Without `interface` the socket may be bound to a VRF, which receives packets only after they have been routed.
    let own = listen.interface.filter(|_| settings.interface.is_some());
    // A VMAC or ipvlan receives nothing that is dropped at its parent's ingress.
    let stacking = own.and_then(|index| interfaces.by_index(index)?.stacking);
    let parent = stacking.filter(|_| settings.own_interface.is_some()).and_then(|stacking| stacking.parent);
    let is_multicast = listen.to != ListenTo::Unicast;
    Some(Tap { interface: parent.or(own), family: listen.family, is_multicast, vrid: settings.vrid })
}

/// Returns the master that would receive a packet captured on `interface`, if this host delivered it.
pub(super) fn recipient(
    interface: IfIndex,
    datagram: &Datagram<'_>,
    instances: &InstanceTable,
    index: &Index,
    interfaces: &Interfaces,
) -> Option<Slot> {
    let vrid = vrid(datagram.payload).ok()?;
    index.with_vrid(vrid).iter().copied().find(|slot| {
        let Some((tap, listen)) = of(*slot, instances, interfaces).zip(instances.socket(*slot)) else {
            return false;
        };
        let is_for_this_host = || match listen.to {
            ListenTo::Group(group) => datagram.destination == group,
            ListenTo::Unicast => interfaces.holding(datagram.destination).is_some(),
        };
        // Some links reflect this node's own adverts, and the kernel is right to drop those.
        let is_own = instances[*slot].election().source() == Some(datagram.source);
        tap.interface.is_none_or(|own| own == interface)
            && tap.family == Family::of(datagram.source)
            && !is_own
            && is_for_this_host()
            && matches!(
                instances.recipient(listen, vrid, datagram, index, interfaces),
                Recipient::Slot(best) if best == *slot
            )
    })
}
