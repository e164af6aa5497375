//! The lint for `no_accept` on a VIP to which clients connect.

use std::net::IpAddr;

use rustc_hash::FxHashSet;
use vrrpd_model::config::virtual_server::Service;
use vrrpd_model::config::{Model, ProbeHost, VrrpInstance};

use super::Finding;
use super::health_checks::HealthChecks;

pub(super) fn lint(model: &Model, checks: &HealthChecks<'_>, found: &mut Vec<Finding>) {
    // Strict mode has its own lint.
    let mut blocking =
        model.instances.iter().filter(|instance| instance.blocks_packets() && !instance.strict).peekable();
    if blocking.peek().is_none() {
        return;
    }

    let probed = probed_addresses(model);
    let balanced = balanced_addresses(model);
    // A tracked server may listen on the VIP of another instance.
    let all_block = model.instances.iter().all(|instance| instance.blocks_packets());
    for instance in blocking {
        let evidence = if has_vip_in(instance, &probed) {
            "a `client_probe` expects an answer there".to_owned()
        } else if has_vip_in(instance, &balanced) {
            "a `virtual_server` expects clients there".to_owned()
        } else if all_block
            && let Some(server) = checks.tracked_by(instance).find_map(|tracked| tracked.script.server)
        {
            format!("the instance tracks {server}, which expects clients there")
        } else {
            continue;
        };

        let text = format!(
            "with `no_accept` the MASTER drops all packets to its VIPs, but {evidence}; remove `no_accept`"
        );
        found.push(Finding::of_instance(&instance.name, "no-accept-with-service", "no_accept", text));
    }
}

fn has_vip_in(instance: &VrrpInstance, addresses: &FxHashSet<IpAddr>) -> bool {
    instance.all_addresses().any(|vip| addresses.contains(&vip.prefix.address()))
}

fn probed_addresses(model: &Model) -> FxHashSet<IpAddr> {
    let probes = model.client_probes.iter().flat_map(|client_probe| &client_probe.probes);
    probes.flat_map(|probe| probe.hosts()).flat_map(ProbeHost::addresses).copied().collect()
}

fn balanced_addresses(model: &Model) -> FxHashSet<IpAddr> {
    let mut addresses = FxHashSet::default();
    for server in &model.virtual_servers {
        if let Service::Address { address, .. } = server.service {
            addresses.insert(address);
        }
    }
    addresses
}
