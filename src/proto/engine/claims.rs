//! Interprets the ARP and neighbor discovery messages that concern the VIPs of a master.
//!
//! All masters of a virtual router share its virtual MAC address. Probes are therefore sent from the VMAC's parent
//! interface: the replies reach this node wherever the switch has learned the virtual MAC address.

use std::collections::HashSet;
use std::net::IpAddr;

use vrrpd_model::units::{Family, IfIndex};

use super::index::Index;
use crate::packet::neighbour::ProbeMark;
use crate::packet::{ClaimKind, NeighborMessage};
use crate::track::{Interfaces, StackingKind};
use crate::vrrp::{AddressProbe, Announcement, Evidence, Instance, Sighting};

/// Returns what a message that arrived on `interface` shows about the VIPs that `instance` monitors, if anything.
pub(super) fn sighting(
    instance: &Instance,
    interface: IfIndex,
    message: &NeighborMessage,
    interfaces: &Interfaces,
    index: &Index,
) -> Option<Sighting> {
    let claim = message.received.claim;
    instance.vips().monitored().iter().filter(|vip| vip.address == claim.address).find_map(|vip| {
        let evidence = evidence(vip, interface, message, interfaces)?;
        Some(Sighting { claim, evidence, probe: probe(vip, interfaces, index) })
    })
}

/// Returns the interfaces on which messages about `vip` arrive, each with the VIP's address.
pub(super) fn watched(
    vip: &Announcement,
    interfaces: &Interfaces,
) -> impl Iterator<Item = (IfIndex, IpAddr)> {
    let links = [Some(vip.interface), vmac_parent(vip, interfaces)];
    links.into_iter().flatten().map(|link| (link, vip.address))
}

/// Returns the probes, one for each interface, that an instance sends after it has yielded its VIPs to another master.
///
/// Until then, this node could attract clients without the other master's knowledge. That master's reply makes switches
/// relearn the port of a virtual MAC address, and vrrpd also announces the VIPs again. A last advert would do both, but
/// would run `notify_master_rx_lower_pri` at every preemption.
pub(super) fn probes_after_yielding(
    instance: &Instance,
    mark: ProbeMark,
    interfaces: &Interfaces,
    index: &Index,
) -> impl Iterator<Item = AddressProbe> {
    let mut probed = HashSet::new();
    let vips = instance.vips().announceable().iter().filter(move |vip| probed.insert(vip.interface));
    vips.filter_map(move |vip| Some(AddressProbe { mark: Some(mark), ..probe(vip, interfaces, index)? }))
}

fn evidence(
    vip: &Announcement,
    interface: IfIndex,
    message: &NeighborMessage,
    interfaces: &Interfaces,
) -> Option<Evidence> {
    let NeighborMessage { received, mark } = *message;
    let parent = vmac_parent(vip, interfaces);
    let is_on_parent = parent == Some(interface);
    let has_virtual_mac = parent.is_some() && received.claim.mac == vip.mac;
    // The sender may be another interface of this host on the same link.
    let is_local = interfaces.has_mac(received.claim.mac);
    match received.kind {
        _ if interface != vip.interface && !is_on_parent => None,
        ClaimKind::Probe if is_local => Some(Evidence::ReflectedProbe),
        ClaimKind::Probe if is_on_parent => None,
        ClaimKind::Probe => match mark {
            Some(ProbeMark::Released) => Some(Evidence::Release),
            Some(ProbeMark::HandedOver) => Some(Evidence::Handover),
            Some(ProbeMark::Held) if parent.is_some() => Some(Evidence::VirtualMacProbe(vip.mac)),
            Some(ProbeMark::Held) | None => Some(Evidence::Probe),
        },
        // The VMAC receives its own copy of an announcement.
        ClaimKind::Announcement | ClaimKind::Ready if is_on_parent => None,
        _ if has_virtual_mac && is_on_parent => Some(Evidence::VirtualMacReply),
        _ if has_virtual_mac => Some(Evidence::VirtualMacMessage),
        _ if is_local => None,
        ClaimKind::Announcement | ClaimKind::Ready => Some(Evidence::Announcement),
        ClaimKind::Other => Some(Evidence::Use),
    }
}

/// Returns the ARP probe or neighbor solicitation for `vip`, unless its interface lacks a source address for one.
pub(super) fn probe(vip: &Announcement, interfaces: &Interfaces, index: &Index) -> Option<AddressProbe> {
    let interface = vmac_parent(vip, interfaces).unwrap_or(vip.interface);
    let source = match Family::of(vip.address) {
        Family::V4 => Family::V4.unspecified(),
        // The reply to a solicitation from `::` would go to all nodes and override their entries for the VIP.
        Family::V6 => interfaces.source(interface, Family::V6, |address| index.is_vip(address))?,
    };
    Some(AddressProbe {
        interface,
        mac: interfaces.by_index(interface)?.mac?,
        source,
        target: vip.address,
        mark: None,
    })
}

/// Returns the parent of the VIP's interface, if that interface is a VMAC.
fn vmac_parent(vip: &Announcement, interfaces: &Interfaces) -> Option<IfIndex> {
    let stacking = interfaces.by_index(vip.interface)?.stacking?;
    stacking.parent.filter(|_| stacking.kind == StackingKind::PrivateMacvlan)
}

#[cfg(test)]
mod tests;
