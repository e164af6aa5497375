//! Lints for VIPs outside the subnets that the configuration shows the node to be in.

use std::collections::HashMap;
use std::net::IpAddr;

use vrrpd_model::config::{Model, Prefix};
use vrrpd_model::units::{Family, IfName, is_link_local};

use super::Finding;

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    let known = permanent_addresses(model);
    for instance in &model.instances {
        let Some(home) = &instance.interface else { continue };
        let mut global = instance.all_addresses().filter(|address| !is_link_local(address.prefix.address()));
        let lost = global.find_map(|address| {
            let device = address.dev.as_ref().unwrap_or(home);
            let known = known.get(&(device, address.prefix.family()))?;
            let is_there = known.iter().any(|own| share_subnet(*own, address.prefix));
            known.first().filter(|_| !is_there).map(|own| (address.prefix, device, *own))
        });
        if let Some((prefix, device, own)) = lost {
            let text = format!(
                "VIP {prefix} is outside the subnet of {device}, where this node has {}; correct the \
                     address or set `dev`",
                own.address()
            );
            let (block, name, keyword) = ("vrrp_instance", instance.name.clone(), "virtual_ipaddress");
            found.push(Finding { code: "subnet-out-of-reach", block, name, keyword, text });
        }
    }
}

/// Returns the node's permanent addresses by interface and family. Those without a known prefix length become
/// host prefixes.
fn permanent_addresses(model: &Model) -> HashMap<(&IfName, Family), Vec<Prefix>> {
    let sources = model
        .instances
        .iter()
        .filter_map(|instance| instance.interface.as_ref().zip(instance.source.map(Prefix::host)));
    let statics =
        model.statics.addresses.iter().filter_map(|address| Some((address.dev.as_ref()?, address.prefix)));
    let mut known: HashMap<_, Vec<_>> = HashMap::new();
    // Link-local addresses say nothing about the node's subnets.
    for (device, own) in statics.chain(sources).filter(|(_, own)| !is_link_local(own.address())) {
        known.entry((device, own.family())).or_default().push(own);
    }
    known
}

/// Whether two addresses appear to share a subnet: either prefix contains the other's address. Also true for two host
/// prefixes (/32 or /128), which reveal nothing about the subnet.
fn share_subnet(own: Prefix, other: Prefix) -> bool {
    let is_host = |prefix: Prefix| prefix == Prefix::host(prefix.address());
    (is_host(own) && is_host(other)) || covers(own, other.address()) || covers(other, own.address())
}

/// Whether `address` is in the subnet of `prefix`.
pub(super) fn covers(prefix: Prefix, address: IpAddr) -> bool {
    Prefix::new(address, prefix.length()).is_some_and(|same| same.subnet() == prefix.subnet())
}
