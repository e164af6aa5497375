//! The own test of one instance: which lines it sends, and to which addresses.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use rustc_hash::FxHashSet;
use vrrpd_model::config::{ClientProbe, VipIndex, VrrpInstance};
use vrrpd_model::units::is_link_local;
use vrrpd_proto::track::Interfaces;
use vrrpd_sys::checker::TestAddresses;

/// Returns the positions of the lines that show nothing about this node's service: it always answers its own `ping`.
pub(super) fn untestable_lines(client_probe: &ClientProbe, vips: &VipIndex<'_>) -> Vec<usize> {
    let mut positions = Vec::new();
    for (position, probe) in client_probe.probes.iter().enumerate() {
        if probe.endpoint().is_none() || vips.foreign_vip(&client_probe.instance, probe).is_some() {
            positions.push(position);
        }
    }
    positions
}

/// Returns this node's addresses on the instance's interface, or the loopback address for a family that it lacks there.
pub(super) fn test_addresses(
    settings: &VrrpInstance,
    interfaces: &Interfaces,
    vips: &FxHashSet<IpAddr>,
) -> TestAddresses {
    let link = settings.interface.as_ref().and_then(|name| interfaces.by_name(name));
    let mut own = Vec::new();
    for (address, _) in link.into_iter().flat_map(|link| interfaces.addresses_on(link.index)) {
        if !vips.contains(&address) && !is_link_local(address) {
            own.push(address);
        }
    }
    TestAddresses {
        ipv4: own.iter().copied().find(IpAddr::is_ipv4).unwrap_or(Ipv4Addr::LOCALHOST.into()),
        ipv6: own.iter().copied().find(IpAddr::is_ipv6).unwrap_or(Ipv6Addr::LOCALHOST.into()),
    }
}
