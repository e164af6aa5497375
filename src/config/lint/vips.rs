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
    // With direct routing, a node that is also a real server has the VIP on `lo`.
    let visible_statics = model.statics.addresses.iter().filter(|own| !is_on_loopback(own));
    let statics: FxHashSet<IpAddr> = visible_statics.map(|own| own.prefix.address()).collect();
    for instance in &model.instances {
        let gateways = gateways(instance);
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

                if let Some(text) = subnet_on_loopback(vip) {
                    add("subnet-on-loopback", text);
                }

                let address = vip.prefix.address();
                if statics.contains(&address) && !instance.priority.is_owner() && !is_link_local(address) {
                    let text = format!(
                        "VIP {address} is also in `static_ipaddress`, so this node has it as a backup too; remove it there"
                    );
                    add("vip-in-use", text);
                }
                if gateways.contains(&address) {
                    let text = format!(
                        "VIP {address} is also the gateway of a virtual route, so the MASTER has the address of its own \
                         router; correct one of the two"
                    );
                    add("vip-in-use", text);
                }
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

/// Returns the gateways of the instance's default routes. Other routes sometimes name the VIP to mean "on this link".
fn gateways(instance: &VrrpInstance) -> FxHashSet<IpAddr> {
    let defaults = instance.routes.iter().filter(|route| route.destination.length() == 0);
    defaults.filter_map(|route| route.gateway).filter(|gateway| !is_link_local(*gateway)).collect()
}

fn is_on_loopback(address: &VirtualAddress) -> bool {
    address.dev.as_ref().is_some_and(|name| name.as_str() == "lo")
}

/// Linux treats every IPv4 address in a prefix on `lo` as its own.
fn subnet_on_loopback(vip: &VirtualAddress) -> Option<String> {
    let prefix = vip.prefix;
    if !is_on_loopback(vip) || prefix.address().is_ipv6() || prefix == Prefix::host(prefix.address()) {
        return None;
    }
    // The first address of a prefix shows that the whole prefix is meant to be local.
    (prefix != prefix.subnet()).then(|| {
        format!(
            "VIP {prefix} on `lo` makes the MASTER treat all of {} as its own addresses, so it cannot reach the hosts \
             there; remove `dev lo`, or use /32",
            prefix.subnet()
        )
    })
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
