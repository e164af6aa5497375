//! Finds an instance that lacks a health check which another node has.

use std::collections::BTreeSet;

use super::inconsistency::{Inconsistency, list};
use super::node_instance::NodeInstance;
use super::routers::Router;
use super::settings::Node;

/// Limit on the names in a message.
const MAX_LISTED: usize = 8;

/// The names of the checks that an instance tracks.
struct TrackedChecks<'s> {
    member: NodeInstance<'s>,
    names: BTreeSet<&'s String>,
}

/// Compares each instance of a virtual router with the one that tracks the most checks. Only their number must agree,
/// because nodes may give the same check different names.
pub(super) fn compare(nodes: &[Node<'_>], router: &Router<'_>, found: &mut Vec<Inconsistency>) {
    if let Some(difference) = compare_ranks(nodes, router) {
        return found.push(difference);
    }

    let mut known = Vec::new();
    for &member in router.members() {
        known.push(TrackedChecks { member, names: member.instance.checks.iter().collect() });
    }
    let Some(most) = known.iter().max_by_key(|checks| checks.names.len()) else { return };

    for checks in &known {
        if checks.names.len() == most.names.len() {
            continue;
        }

        let has = nodes[most.member.node].name;
        let lacks = nodes[checks.member.node].name;
        let missing = most.names.difference(&checks.names).take(MAX_LISTED);
        let missing = list(missing.map(|name| format!("`{name}`")));
        let summary = format!("{has} tracks {missing} and {lacks} does not");
        let text = format!(
            "{summary}, so {lacks} keeps the VIPs when that fails; track the same checks on all nodes"
        );
        let difference = Inconsistency::of_instance(
            checks.member,
            most.member.node,
            "checks-differ",
            "track_script",
            text,
        );
        found.push(Inconsistency { summary: Some(summary), ..difference });
    }
}

/// Finds an instance without a `probe` line whose peer has one.
fn compare_ranks(nodes: &[Node<'_>], router: &Router<'_>) -> Option<Inconsistency> {
    let ranked = router.members().iter().find(|member| member.instance.is_ranked)?;
    let &unranked = router.members().iter().find(|member| !member.instance.is_ranked)?;

    let (has, lacks) = (nodes[ranked.node].name, nodes[unranked.node].name);
    let summary = format!("the instance has a `probe` line on {has}, but not on {lacks}");
    let text = format!(
        "{summary}, so a failed {lacks} can outrank a working {has}; give all nodes the same `probe` line"
    );
    let difference = Inconsistency::of_instance(unranked, ranked.node, "ranks-differ", "probe", text);
    Some(Inconsistency { summary: Some(summary), ..difference })
}

#[cfg(test)]
mod tests {
    use crate::cluster::{Comparison, InstanceSettings, Node, NodeSettings};
    use crate::config::VrrpInstance;
    use crate::units::{AdvertInterval, Centiseconds, Vrid};

    #[test]
    fn only_the_number_of_checks_must_agree() {
        let interval = AdvertInterval::V3(Centiseconds::new(100).unwrap());
        let instance =
            InstanceSettings::of(&VrrpInstance::with_defaults("web", Vrid::new(51).unwrap(), interval), None);
        let with = |checks| NodeSettings {
            instances: vec![InstanceSettings {
                checks,
                addresses: vec![[192, 0, 2, 1].into()],
                ..instance.clone()
            }],
            ..NodeSettings::default()
        };
        for (checks, differs) in [(Vec::new(), true), (vec!["proxy".to_owned()], false)] {
            let settings = [with(vec!["haproxy".to_owned()]), with(checks)];
            let comparison =
                Comparison::new(&settings.each_ref().map(|settings| Node { name: "", settings }));
            assert_eq!(
                comparison.inconsistencies().iter().any(|found| found.code == "checks-differ"),
                differs
            );
        }
    }
}
