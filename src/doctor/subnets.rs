//! Compares the VIPs with the addresses that this host has in every state.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use vrrpd_model::config::{Model, Prefix};
use vrrpd_model::units::{Family, IfIndex, is_link_local};
use vrrpd_proto::packet::format_addresses;
use vrrpd_proto::track::Interfaces;

use super::plan::VipProbe;
use super::target::Target;

/// The addresses of each interface and family, without VIPs and link-local addresses.
pub(super) struct Subnets(BTreeMap<(IfIndex, Family), Vec<Prefix>>);

/// One of the host's own addresses, with its prefix length.
#[derive(Clone, Copy)]
pub(super) struct OwnAddress {
    pub(super) interface: IfIndex,
    pub(super) prefix: Prefix,
}

impl Subnets {
    pub(super) fn new(model: &Model, interfaces: &Interfaces) -> Self {
        let vips = model.instances.iter().flat_map(|instance| instance.all_addresses());
        let vips: BTreeSet<IpAddr> = vips.map(|vip| vip.prefix.address()).collect();
        let mut subnets = BTreeMap::<_, Vec<Prefix>>::new();
        for link in interfaces.all().into_iter().filter(|link| !link.loopback) {
            for (address, length) in interfaces.addresses_on(link.index) {
                if !vips.contains(&address) && !is_link_local(address) {
                    subnets
                        .entry((link.index, Family::of(address)))
                        .or_default()
                        .extend(Prefix::new(address, length));
                }
            }
        }
        Self(subnets)
    }

    /// Iterates over the addresses of all interfaces.
    pub(super) fn all(&self) -> impl Iterator<Item = OwnAddress> {
        self.0.iter().flat_map(|(&(interface, _), prefixes)| {
            prefixes.iter().map(move |&prefix| OwnAddress { interface, prefix })
        })
    }

    /// Iterates over this node's addresses on the interfaces of an instance's VIPs.
    pub(super) fn own_addresses(&self, target: &Target<'_>) -> impl Iterator<Item = IpAddr> {
        target.vips.iter().flat_map(|vip| self.beside(vip)).map(|own| own.address())
    }

    /// Returns a note about the VIPs outside the subnets of their interface. That is right for a routed VIP.
    pub(super) fn note(&self, target: &Target<'_>) -> Option<String> {
        let is_outside = |vip: &&VipProbe| {
            let own = self.beside(vip);
            !own.is_empty()
                && !is_link_local(vip.address)
                && !own.iter().any(|own| contains(*own, vip.address))
        };
        let outside: Vec<IpAddr> = target.vips.iter().filter(is_outside).map(|vip| vip.address).collect();
        (!outside.is_empty()).then(|| {
            format!(
                "no subnet of the interface contains {}; unless clients have a route for that, correct the address or its `dev`",
                format_addresses(outside.into_iter())
            )
        })
    }

    /// Returns this node's addresses on the interface of `vip`, in its family.
    pub(super) fn beside(&self, vip: &VipProbe) -> &[Prefix] {
        self.0.get(&(vip.interface, Family::of(vip.address))).map_or(&[], Vec::as_slice)
    }
}

/// Whether `address` is in the subnet of `prefix`.
pub(super) fn contains(prefix: Prefix, address: IpAddr) -> bool {
    Prefix::new(address, prefix.length()).map(Prefix::subnet) == Some(prefix.subnet())
}

/// Returns an address of `subnet` that this host does not have. The search starts in the middle, because the routers at
/// either end often have a host route from DHCP.
pub(super) fn neighbor_in(subnet: Prefix, interfaces: &Interfaces) -> Option<IpAddr> {
    let mut candidates =
        (1..=middle_offset(subnet)?).rev().map(|offset| add(subnet.subnet().address(), offset));
    candidates.find(|address| interfaces.holding(*address).is_none())
}

/// Splits a subnet in two. Returns `None` for a single address.
pub(super) fn halves(subnet: Prefix) -> Option<[Prefix; 2]> {
    let (first, length) = (subnet.subnet().address(), subnet.length() + 1);
    let second = add(first, middle_offset(subnet)?);
    Some([Prefix::new(first, length)?, Prefix::new(second, length)?])
}

fn middle_offset(subnet: Prefix) -> Option<u128> {
    let host_bits = Prefix::host(subnet.address()).length() - subnet.length();
    Some(1_u128 << host_bits.checked_sub(1)?)
}

/// Returns the smaller of two subnets, if the larger one contains it.
pub(super) fn intersection(first: Prefix, second: Prefix) -> Option<Prefix> {
    let (larger, smaller) = if first.length() <= second.length() { (first, second) } else { (second, first) };
    contains(larger, smaller.address()).then_some(smaller)
}

/// Sets the host part of a network address. `offset` must fit in it.
fn add(network: IpAddr, offset: u128) -> IpAddr {
    match network {
        IpAddr::V4(network) => Ipv4Addr::from_bits(network.to_bits() | offset as u32).into(),
        IpAddr::V6(network) => Ipv6Addr::from_bits(network.to_bits() | offset).into(),
    }
}
