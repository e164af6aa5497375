//! Resolves a `vrrp_instance` against the host's interfaces, which a daemon may or may not have set up.

use std::net::IpAddr;

use vrrpd_model::config::{Authentication, OwnInterface, OwnKind, Transport, VrrpInstance};
use vrrpd_model::units::{IfIndex, IfName};
use vrrpd_proto::track::{Interfaces, Link, StackingKind};

use super::plan::{Destination, Endpoint, VipProbe};

/// Number of generated names under which an existing ipvlan is searched.
const IPVLAN_NAMES: usize = 8;

/// Why an interface cannot be examined.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Unusable {
    #[error("interface {0} does not exist")]
    Missing(IfName),
    #[error("interface {0} is down")]
    Down(IfName),
    #[error("its interfaces changed during the run")]
    Changed,
}

/// An instance, and where its adverts and VIPs are expected on this host.
#[derive(Clone, Debug)]
pub(super) struct Target<'a> {
    pub(super) settings: &'a VrrpInstance,
    pub(super) endpoint: Endpoint,
    pub(super) vips: Vec<VipProbe>,
    /// The VIPs whose `dev` is missing or down.
    pub(super) unusable_vips: Vec<(IpAddr, Unusable)>,
}

impl<'a> Target<'a> {
    pub(super) fn resolve(settings: &'a VrrpInstance, interfaces: &Interfaces) -> Result<Self, Unusable> {
        let (mut vips, mut unusable_vips) = (Vec::new(), Vec::new());
        for vip in settings.all_addresses() {
            let address = vip.prefix.address();
            let device = vip.dev.as_ref().or(settings.interface.as_ref());
            match device.map(|name| base(name, settings, interfaces)) {
                Some(Ok(link)) => vips.push(VipProbe { interface: link.index, address }),
                Some(Err(reason)) => unusable_vips.push((address, reason)),
                None => {}
            }
        }
        Ok(Self { settings, endpoint: endpoint(settings, interfaces)?, vips, unusable_vips })
    }

    pub(super) fn is_multicast(&self) -> bool {
        matches!(self.endpoint.destination, Destination::Group(_))
    }

    /// Returns the VMAC or ipvlan on which adverts will arrive, if no daemon has set it up yet.
    pub(super) fn missing_upper(&self) -> Option<&OwnInterface> {
        let is_missing = !self.settings.xmit_base && self.endpoint.upper.is_none();
        self.settings.own_interface.as_deref().filter(|_| is_missing)
    }

    /// Returns the interface on which the daemon receives adverts; `None` for any.
    pub(super) fn receiving_interface(&self) -> Option<IfIndex> {
        self.endpoint.interface.map(|parent| self.endpoint.upper.unwrap_or(parent))
    }
}

pub(super) fn endpoint(settings: &VrrpInstance, interfaces: &Interfaces) -> Result<Endpoint, Unusable> {
    let interface = match &settings.interface {
        Some(name) => Some(usable(name, interfaces)?.index),
        None => None,
    };
    let upper = match (interface, &settings.own_interface, &settings.vrf) {
        (Some(parent), Some(own), _) if !settings.xmit_base => existing(own, parent, interfaces),
        (None, _, Some(vrf)) => Some(usable(vrf, interfaces)?.index),
        _ => None,
    };
    let destination = match &settings.transport {
        Transport::Multicast { group } => Destination::Group(*group),
        Transport::Unicast(unicast) => {
            Destination::Peers(unicast.peers.iter().map(|peer| peer.address).collect())
        }
    };

    Ok(Endpoint {
        interface,
        upper,
        family: settings.family,
        uses_ah: matches!(settings.authentication, Authentication::Ah(_)),
        source: source_address(settings, [interface, upper], interfaces),
        destination,
    })
}

/// Returns the configured source address of the adverts, or else that of the first of `links` that has one.
fn source_address(
    settings: &VrrpInstance,
    links: [Option<IfIndex>; 2],
    interfaces: &Interfaces,
) -> Option<IpAddr> {
    if settings.source.is_some() {
        return settings.source;
    }
    let is_excluded = |address| !settings.priority.is_owner() && has_vip(settings, address);
    links.into_iter().flatten().find_map(|index| interfaces.source(index, settings.family, is_excluded))
}

pub(super) fn usable<'i>(name: &IfName, interfaces: &'i Interfaces) -> Result<&'i Link, Unusable> {
    let link = interfaces.by_name(name).ok_or_else(|| Unusable::Missing(name.clone()))?;
    if link.up { Ok(link) } else { Err(Unusable::Down(name.clone())) }
}

/// Looks up the `dev` of a VIP. For a VMAC of the instance, which exists only while a daemon runs, this is its parent.
fn base<'i>(
    name: &IfName,
    settings: &VrrpInstance,
    interfaces: &'i Interfaces,
) -> Result<&'i Link, Unusable> {
    let own = settings.own_interfaces().find(|own| own.name == *name);
    usable(own.map_or(name, |own| &own.parent), interfaces)
}

/// Finds the VMAC or ipvlan that a running daemon has created. That daemon may have chosen another name.
pub(super) fn existing(own: &OwnInterface, parent: IfIndex, interfaces: &Interfaces) -> Option<IfIndex> {
    let names = std::iter::once(own.name.clone()).chain(own.candidates().take(IPVLAN_NAMES));
    for name in names {
        if let Some(link) = interfaces.by_name(&name)
            && is_own_interface(link, own, parent)
        {
            return Some(link.index);
        }
    }

    // Only a VMAC has a MAC address that identifies it under any name.
    if !matches!(own.kind, OwnKind::Vmac(_)) {
        return None;
    }
    let link = interfaces.all().into_iter().find(|link| is_own_interface(link, own, parent))?;
    Some(link.index)
}

fn is_own_interface(link: &Link, own: &OwnInterface, parent: IfIndex) -> bool {
    let Some(stacking) = link.stacking else { return false };
    if !link.up || stacking.parent != Some(parent) {
        return false;
    }
    match own.kind {
        OwnKind::Vmac(mac) => link.mac == Some(mac),
        OwnKind::Ipvlan { .. } => stacking.kind == StackingKind::IpvlanL2,
    }
}

pub(super) fn has_vip(settings: &VrrpInstance, address: IpAddr) -> bool {
    settings.all_addresses().any(|vip| vip.prefix.address() == address)
}
