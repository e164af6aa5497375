//! Lints for configurations that are valid but will not fail over correctly. They run on the [`Model`] of one
//! node or of all nodes of a cluster, and never affect whether the daemon starts.

mod bfd;
mod catalog;
mod check_results;
mod check_targets;
mod client_probes;
mod cluster;
mod command_line;
mod destination;
mod drains;
pub mod failover;
mod finding;
mod gateways;
mod health_checks;
mod instances;
mod interfaces;
mod no_accept;
mod node_checks;
mod nodes;
mod peers;
mod pools;
mod probes;
mod problem_codes;
mod real_servers;
mod script_user;
mod scripts;
mod servers;
mod service_checks;
mod subnets;
#[cfg(test)]
mod tests;
mod tracking;
mod traffic;
mod unbacked_vips;
mod unicast;
mod untracked;
mod vips;

pub use catalog::{ALL, Lint};
pub use cluster::{Cluster, lint_cluster};
pub use finding::{Finding, Member};
pub use problem_codes::READING;
pub use servers::name as name_of_service;
pub use service_checks::{Detects, ServiceCheck, ServiceChecks};
pub use untracked::{UNTRACKED_CHECK, UNUSED_CHECK};
use vrrpd_model::config::Model;

use self::health_checks::HealthChecks;

/// The code of [`nothing_to_run`].
pub const NOTHING_TO_RUN: &str = "nothing-to-run";

/// Returns the documentation of every lint code and problem code, lints first. [`Lint::title`] is a one-line summary.
pub fn all() -> impl Iterator<Item = &'static Lint> + Clone {
    ALL.iter().chain(READING)
}

/// Looks up the documentation of a lint code or a problem code.
pub fn find(code: &str) -> Option<&'static Lint> {
    all().find(|lint| lint.code == code)
}

/// Whether a comment in the block that `finding` refers to allows it.
pub fn is_allowed(model: &Model, finding: &Finding) -> bool {
    model.allowed_lints.allows(finding.code, &finding.name)
}

/// Returns a warning if a configuration defines nothing that the daemon could run, as after a truncated deployment.
pub fn nothing_to_run(model: &Model) -> Option<Finding> {
    let statics = &model.statics;
    let is_empty = model.instances.is_empty()
        && model.virtual_servers.is_empty()
        && model.bfd_instances.is_empty()
        && statics.addresses.is_empty()
        && statics.routes.is_empty()
        && statics.rules.is_empty();
    is_empty.then(|| Finding {
        code: NOTHING_TO_RUN,
        block: "",
        name: String::new(),
        keyword: "",
        text: "the configuration has nothing to run: it defines no vrrp_instance, virtual_server or bfd_instance".to_owned(),
    })
}

/// Runs all single-node lints on a configuration.
pub fn lint(model: &Model) -> Vec<Finding> {
    let mut found = Vec::new();
    let checks = HealthChecks::new(model);
    scripts::lint(model, &mut found);
    untracked::lint(model, &checks, &mut found);
    check_targets::lint(model, &checks, &mut found);
    check_results::lint(model, &checks, &mut found);
    found.extend(script_user::lint(model));
    probes::lint(model, &mut found);
    client_probes::lint(model, &mut found);
    drains::lint(model, &mut found);
    instances::lint(model, &mut found);
    found.extend(gateways::lint(model, &checks));
    vips::lint(model, &mut found);
    no_accept::lint(model, &checks, &mut found);
    servers::lint(model, &mut found);
    pools::lint(model, &mut found);
    bfd::lint(model, &mut found);
    subnets::lint(model, &mut found);
    nodes::lint(model, &mut found);

    if model.instances.iter().any(|instance| instance.is_ranked) {
        for finding in &mut found {
            finding.locate_instance_probe(model);
        }
    }
    found
}
