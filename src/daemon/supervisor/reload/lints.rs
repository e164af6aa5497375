//! Finds the warnings of the group `failover` that an edit adds to the running configuration.

use std::collections::HashSet;

use vrrpd_config::lint::{self, Finding, failover};
use vrrpd_model::config::{Model, VirtualAddress};
use vrrpd_model::text::visible;
use vrrpd_plan::NewLint;

use crate::cli::invalid_patterns;
use crate::daemon::ipc::vrrp::{PackedServer, StoredConfig};
use crate::daemon::workers::config_reader::LoadedConfig;

/// Returns the warnings that `next` has and `running` lacks. `old` and `new` are their models, without the virtual servers
/// that are unchanged.
pub(super) fn added(running: &StoredConfig, next: &LoadedConfig, old: &Model, new: &Model) -> Vec<NewLint> {
    let findings = if affects_unchanged_servers(old, new) {
        added_findings(&with_servers(old, running.servers()), &with_servers(new, &next.servers))
    } else {
        added_findings(old, new)
    };

    let mut lints = next.errors.lints_added_to(&running.errors);
    for Finding { code, block, name, text, .. } in findings {
        let message = format!("{block} {name}: {text}");
        lints.push(NewLint::new(code, &name, &visible(&message)));
    }
    lints
}

fn added_findings(old: &Model, new: &Model) -> Vec<Finding> {
    let mut findings = failover_findings(new);
    findings.retain(|finding| !lint::is_allowed(new, finding));
    if !findings.is_empty() {
        let known: HashSet<Finding> = failover_findings(old).into_iter().collect();
        findings.retain(|finding| !known.contains(finding));
    }
    findings
}

fn failover_findings(model: &Model) -> Vec<Finding> {
    let mut findings = lint::lint(model);
    findings.extend(invalid_patterns(model));
    findings.retain(|finding| failover::contains(finding.code));
    findings
}

/// Whether the edit changes a setting with which the lints compare virtual servers. There can be too many of those to
/// deserialize them in every reload.
fn affects_unchanged_servers(old: &Model, new: &Model) -> bool {
    !accepting_vips(old).eq(accepting_vips(new))
        || old.virtual_server_groups != new.virtual_server_groups
        || old.global.balancing != new.global.balancing
}

fn accepting_vips(model: &Model) -> impl Iterator<Item = &VirtualAddress> {
    let accepting = model.instances.iter().filter(|instance| !instance.blocks_packets());
    accepting.flat_map(|instance| instance.all_addresses())
}

fn with_servers(model: &Model, servers: &[PackedServer]) -> Model {
    Model { virtual_servers: servers.iter().map(|packed| packed.server.unpack()).collect(), ..model.clone() }
}
