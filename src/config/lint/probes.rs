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
            if let Some(ProbedVip { vip, instance }) = probed_vip(model, check, probe) {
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

struct ProbedVip<'m> {
    vip: IpAddr,
    instance: &'m VrrpInstance,
}

/// Returns a destination of `probe` that is a VIP whose location depends on `check`, and the VIP's instance.
fn probed_vip<'m>(model: &'m Model, check: &VrrpScript, probe: &Probe) -> Option<ProbedVip<'m>> {
    for instance in &model.instances {
        if let Some(vip) = first_probed_vip(instance, probe)
            && (tracks(instance, check) || sync_group_tracks(model, instance, check))
        {
            return Some(ProbedVip { vip, instance });
        }
    }
    None
}

fn first_probed_vip(instance: &VrrpInstance, probe: &Probe) -> Option<IpAddr> {
    for address in instance.all_addresses() {
        let vip = address.prefix.address();
        if probe.hosts().iter().any(|host| host.addresses().contains(&vip)) {
            return Some(vip);
        }
    }
    None
}

fn tracks(instance: &VrrpInstance, check: &VrrpScript) -> bool {
    instance.track_scripts.iter().any(|tracked| tracked.name == check.name)
}

/// Whether any member of the sync group of `instance` tracks `check`.
fn sync_group_tracks(model: &Model, instance: &VrrpInstance, check: &VrrpScript) -> bool {
    let Some(group) = model.sync_groups.iter().find(|group| group.members.contains(&instance.name)) else {
        return false;
    };
    model.instances.iter().any(|other| tracks(other, check) && group.members.contains(&other.name))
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
