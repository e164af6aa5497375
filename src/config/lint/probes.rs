//! Lints for the `probe` lines of a `vrrp_script`.

use std::net::IpAddr;

use rustc_hash::FxHashSet;
use vrrpd_model::config::{Model, Probe, ProbeHost, VrrpInstance, VrrpScript};

use super::Finding;

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    for check in model.scripts.iter().filter(|check| !check.probes().is_empty()) {
        let mut add = |code, text| {
            let name = check.name.clone();
            found.push(Finding { code, block: "vrrp_script", name, keyword: "probe", text });
        };
        if model.checks_without_script.contains(&check.name) {
            let text = format!(
                "`{}` has a `probe` but no `script`, so keepalived drops this check; add an equivalent `script` \
                 if any node runs keepalived",
                check.name
            );
            add("probe-without-script", text);
        }
        for probe in check.probes() {
            if let Some((vip, instance)) = probed_vip(model, check, probe) {
                let text = format!(
                    "`{probe}` probes {vip}, a VIP of `{}`, so a backup checks the master instead of itself; probe \
                     `localhost` or the node's own address",
                    instance.name
                );
                add("probe-of-own-vip", text);
            }
            if let Some(host) = only_ping_target(probe).filter(|_| causes_fault(model, check)) {
                let text = format!(
                    "`{probe}` has no weight, so every node goes to FAULT if {host} stops answering; add a \
                     `weight` or a second address"
                );
                add("ping-without-weight", text);
            }
        }
    }
}

/// Returns a destination of `probe` that is a VIP whose location depends on `check`, and the VIP's instance.
fn probed_vip<'m>(model: &'m Model, check: &VrrpScript, probe: &Probe) -> Option<(IpAddr, &'m VrrpInstance)> {
    let tracks = |instance: &VrrpInstance| instance.track_scripts.iter().any(|one| one.name == check.name);
    let group_tracks = |instance: &VrrpInstance| {
        let group = model.sync_groups.iter().find(|group| group.members.contains(&instance.name));
        group.is_some_and(|group| {
            model.instances.iter().any(|one| tracks(one) && group.members.contains(&one.name))
        })
    };
    let is_probed = |vip: &IpAddr| probe.hosts().iter().any(|host| host.addresses().contains(vip));
    model.instances.iter().find_map(|instance| {
        let vip = instance.all_addresses().map(|address| address.prefix.address()).find(is_probed)?;
        (tracks(instance) || group_tracks(instance)).then_some((vip, &**instance))
    })
}

/// Returns the destination of a `ping` that depends on a single host.
fn only_ping_target(probe: &Probe) -> Option<&ProbeHost> {
    let Probe::Ping(ping) = probe else { return None };
    let distinct: FxHashSet<&ProbeHost> = ping.hosts.iter().collect();
    ping.hosts.first().filter(|_| distinct.len() == 1)
}

/// Whether a failure of `check` puts an instance into FAULT.
fn causes_fault(model: &Model, check: &VrrpScript) -> bool {
    let mut entries = model.instances.iter().flat_map(|instance| &instance.track_scripts);
    entries.any(|entry| entry.name == check.name && entry.weight.is_fault() && !entry.reverse)
}
