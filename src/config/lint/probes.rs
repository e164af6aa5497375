//! Lints for the `probe` lines of a `vrrp_script`.

use rustc_hash::FxHashSet;
use vrrpd_model::config::{Model, Probe, ProbeHost};

use super::Finding;

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    let causing_fault = scripts_that_cause_fault(model);
    for check in model.scripts.iter().filter(|check| !check.probes().is_empty()) {
        let mut add = |code, text| found.push(Finding::of_script(&check.name, code, "probe", text));
        if model.checks_without_script.contains(&check.name) {
            let text = format!(
                "`{}` has a `probe` but no `script`, so keepalived drops this check; add an equivalent `script` \
                 if any node runs keepalived",
                check.name
            );
            add("probe-without-script", text);
        }
        for probe in check.probes() {
            if let Some(host) =
                only_ping_target(probe).filter(|_| causing_fault.contains(check.name.as_str()))
            {
                let text = format!(
                    "`{probe}` has no weight, so every node goes to FAULT if {host} stops answering; add a \
                     `weight` or a second address"
                );
                add("ping-without-weight", text);
            }
        }
    }
}

/// Returns the destination of a `ping` that depends on a single host.
fn only_ping_target(probe: &Probe) -> Option<&ProbeHost> {
    let Probe::Ping(ping) = probe else { return None };
    let distinct: FxHashSet<&ProbeHost> = ping.hosts.iter().collect();
    ping.hosts.first().filter(|_| distinct.len() == 1)
}

/// Returns the names of the scripts whose failure puts an instance into FAULT.
fn scripts_that_cause_fault(model: &Model) -> FxHashSet<&str> {
    let entries = model.instances.iter().flat_map(|instance| &instance.track_scripts);
    entries
        .filter(|entry| entry.weight.is_fault() && !entry.reverse)
        .map(|entry| entry.name.as_str())
        .collect()
}
