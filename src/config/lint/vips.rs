//! Lints for VIPs whose address or prefix length is probably mistyped.

use std::net::IpAddr;

use rustc_hash::FxHashSet;
use vrrpd_model::config::{Model, Prefix, VirtualAddress, VrrpInstance};
use vrrpd_model::units::is_link_local;

use super::Finding;

/// No IPv4 LAN is larger than the private network 10.0.0.0/8.
const MIN_IPV4_LENGTH: u8 = 8;
/// No IPv6 LAN is larger than a provider's allocation.
const MIN_IPV6_LENGTH: u8 = 32;

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    let sources: FxHashSet<IpAddr> =
        model.instances.iter().filter_map(|instance| own_address(instance)).collect();
    for instance in &model.instances {
        let blocks =
            [("virtual_ipaddress", &instance.addresses), ("virtual_ipaddress_excluded", &instance.excluded)];
        for (keyword, vips) in blocks {
            let mut add = |code, text| {
                found.push(Finding {
                    code,
                    block: "vrrp_instance",
                    name: instance.name.clone(),
                    keyword,
                    text,
                });
            };
            for vip in vips {
                if let Some(text) = short_prefix(vip.prefix) {
                    add("short-prefix", text);
                }
                if let Some(text) = reserved_address(vip) {
                    add("network-address", text);
                }

                let address = vip.prefix.address();
                if sources.contains(&address) && !instance.priority.is_owner() {
                    let text = format!(
                        "VIP {address} is also this node's source address for adverts, so two nodes have it after a \
                         failover; use an address that no node has as the VIP"
                    );
                    add("vip-is-source", text);
                }
            }
        }
    }
}

/// Returns the source address of an instance, unless `track_src_ip` shows that the node does not always have it.
fn own_address(instance: &VrrpInstance) -> Option<IpAddr> {
    instance.source.filter(|_| !instance.track_source)
}

fn short_prefix(vip: Prefix) -> Option<String> {
    let min_length = if vip.address().is_ipv4() { MIN_IPV4_LENGTH } else { MIN_IPV6_LENGTH };
    if vip.length() >= min_length || is_link_local(vip.address()) {
        return None;
    }
    Some(format!(
        "VIP {vip} makes the MASTER treat all of {} as its local network; correct the prefix length",
        vip.subnet()
    ))
}

fn reserved_address(vip: &VirtualAddress) -> Option<String> {
    let prefix = vip.prefix;
    // Point-to-point links have no reserved addresses (RFC 3021, RFC 6164).
    let host_bits = Prefix::host(prefix.address()).length() - prefix.length();
    if host_bits < 2 || vip.peer.is_some() {
        return None;
    }

    let kind = match prefix.address() {
        _ if prefix == prefix.subnet() => "network",
        IpAddr::V4(address) if address.to_bits().trailing_ones() >= u32::from(host_bits) => "broadcast",
        _ => return None,
    };
    Some(format!(
        "VIP {prefix} is the {kind} address of its subnet; use a host address, or correct the prefix length"
    ))
}
