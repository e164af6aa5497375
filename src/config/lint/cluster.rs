//! Turns the inconsistencies between the configurations of several nodes into lints.

use rustc_hash::FxHashSet;
use vrrpd_host::Offline;
use vrrpd_model::cluster::{Comparison, Effect, Inconsistency, Node, NodeSettings, TakeoverSettings};
use vrrpd_model::config::{Authentication, Model};

use super::health_checks::HealthChecks;
use super::unbacked_vips::UnbackedVips;
use super::{Finding, Member, interfaces, node_checks, peers, tracking, traffic, unicast};

/// The result of comparing the configurations of a cluster.
#[derive(Debug, Default)]
pub struct Cluster {
    /// The differences that cause split brain or lose a VIP, each with the index of the node for which it is reported.
    pub errors: Vec<(usize, Finding)>,
    /// The other inconsistencies, which are warnings, each with the index of its node.
    pub findings: Vec<(usize, Finding)>,
    /// One line per virtual router that names the expected MASTER and its backups.
    pub roles: Vec<String>,
}

/// Checks that the nodes' configurations are consistent, assuming that they share one LAN.
pub fn lint_cluster(nodes: &[Member<'_>]) -> Cluster {
    let settings: Vec<NodeSettings> = nodes.iter().map(|node| settings_with_secrets(node.model)).collect();
    let compared = nodes.iter().zip(&settings).map(|(node, settings)| Node { name: node.name, settings });
    let comparison = Comparison::new(&compared.collect::<Vec<_>>());
    let mut cluster = Cluster { roles: comparison.roles(), ..Cluster::default() };

    let mut unbacked = UnbackedVips::find(nodes, &comparison);
    for found in comparison.inconsistencies() {
        let loses_vip = match found.effect {
            // This inconsistency stands for all instances of the node.
            Effect::NoPartner => unbacked.remove_node(found.node),
            _ => found.loses_vip,
        };
        if found.is_allowed {
            continue;
        }
        let is_error = loses_vip || found.effect == Effect::SplitBrain;
        let list = if is_error { &mut cluster.errors } else { &mut cluster.findings };
        list.push((found.node, finding(found)));
    }
    cluster.errors.extend(unbacked.into_findings(nodes));

    traffic::compare(nodes, &comparison, &mut cluster.findings);
    compare_instances(nodes, &comparison, &mut cluster.findings);
    super::nodes::compare_listeners(nodes, &mut cluster.findings);
    for (node, finding) in &mut cluster.findings {
        finding.locate_instance_probe(nodes[*node].model);
    }
    cluster.errors.retain(|(_, error)| !is_allowed(nodes, error));
    cluster.findings.retain(|(_, finding)| !is_allowed(nodes, finding));
    cluster
}

/// Applies the rules that need more of each instance than running nodes exchange.
fn compare_instances(
    nodes: &[Member<'_>],
    comparison: &Comparison<'_>,
    findings: &mut Vec<(usize, Finding)>,
) {
    let checks: Vec<HealthChecks<'_>> = nodes.iter().map(|node| HealthChecks::new(node.model)).collect();
    let routers = peers::by_router(nodes, &checks, comparison);
    node_checks::compare(nodes, &routers, findings);
    interfaces::compare(&routers, findings);

    let mut of_tracking = Vec::new();
    for peers in &routers {
        unicast::compare(peers, findings);
        tracking::compare(peers, &mut of_tracking);
    }

    // A weight that is too small even with all other weights has been reported, or allowed under another instance name.
    let inconsistencies = comparison.inconsistencies().iter();
    let known: FxHashSet<_> =
        inconsistencies.map(|found| (found.node, found.code, found.name.as_str())).collect();
    of_tracking.retain(|(node, found)| !known.contains(&(*node, found.code, found.name.as_str())));

    let unchecked = of_tracking.iter().filter(|(_, found)| found.code == tracking::MASTER_WITHOUT_CHECK);
    let unchecked: FxHashSet<_> = unchecked.map(|(node, found)| (*node, found.name.as_str())).collect();
    findings.retain(|(node, found)| {
        found.code != "checks-differ" || !unchecked.contains(&(*node, found.name.as_str()))
    });
    findings.extend(of_tracking);
}

/// Whether a comment in a block of the same name allows a finding, on any node.
fn is_allowed(nodes: &[Member<'_>], finding: &Finding) -> bool {
    nodes.iter().any(|node| super::is_allowed(node.model, finding))
}

fn settings_with_secrets(model: &Model) -> NodeSettings {
    let mut settings = NodeSettings::of(model);
    settings.takeovers = model.takeovers.iter().map(TakeoverSettings::with_secrets).collect();
    for (compared, instance) in settings.instances.iter_mut().zip(&model.instances) {
        compared.secrets = instance.authentication.clone();
        if let Authentication::Hmac(hmac) = &mut compared.secrets {
            // Key files are not read offline, so their content cannot be compared.
            hmac.keys.retain(|key| key.secret != Offline::SECRET);
        }
    }
    settings
}

fn finding(Inconsistency { code, block, name, keyword, effect, text, .. }: &Inconsistency) -> Finding {
    let text = match effect {
        Effect::SplitBrain => format!("split brain in `{name}`: {text}"),
        Effect::SplitBrainWithoutLease => {
            format!("only the lease keeps `{name}` from having two masters: {text}")
        }
        Effect::Difference | Effect::PoorPriorities | Effect::NoPartner => text.clone(),
    };
    Finding { code, block: block.keyword(), name: name.clone(), keyword, text }
}
