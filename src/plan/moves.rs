//! Finds the VIPs that an edit moves to another instance. Until all nodes have the edit, both masters hold such a VIP.

use std::collections::BTreeSet;
use std::net::IpAddr;

use rustc_hash::FxHashMap;
use vrrpd_model::config::VrrpInstance;

use super::edit::Edit;
use super::facts::Facts;
use super::pair::Pair;
use super::report::{ImpactKind, Plan};

/// Reports the moved VIPs, and returns the instances that lose or gain them.
pub(super) fn add<'a>(edit: &Edit<'a>, facts: &Facts, plan: &mut Plan) -> Vec<Pair<&'a VrrpInstance>> {
    let mut sources: FxHashMap<IpAddr, Pair<&'a VrrpInstance>> = FxHashMap::default();
    for pair in edit.edited_instances() {
        sources.extend(vips(pair.before()).difference(&vips(pair.after())).map(|vip| (*vip, pair)));
    }
    let groups = |pair: Pair<&'a VrrpInstance>| {
        (
            pair.before().map(|old| edit.old.election_group_of(old)),
            pair.after().map(|new| edit.new.election_group_of(new)),
        )
    };
    let name = |pair: Pair<&'a VrrpInstance>| pair.before().unwrap_or(pair.latest()).name.as_str();
    let mut affected = Vec::new();
    for target in edit.edited_instances() {
        if facts.cluster.compatible.contains(&target.latest().name) {
            continue;
        }
        let (before, after) = (vips(target.before()), vips(target.after()));
        for vip in after.difference(&before) {
            // The members of a sync group have the same master.
            if let Some(&source) = sources.get(vip)
                && groups(source) != groups(target)
            {
                let message = format!(
                    "split brain: VIP {vip} moves from {} to {}, so a node without this edit may hold it too, \
                     unless one of the nodes is in maintenance",
                    name(source),
                    name(target)
                );
                plan.add_impact(ImpactKind::SplitBrain, name(target), message);
                affected.extend([source, target]);
            }
        }
    }
    affected
}

/// Omits link-local addresses, because unrelated instances on different links often share `fe80::1`.
fn vips(instance: Option<&VrrpInstance>) -> BTreeSet<IpAddr> {
    let all = instance.into_iter().flat_map(VrrpInstance::all_addresses).map(|vip| vip.prefix.address());
    all.filter(|vip| !matches!(vip, IpAddr::V6(vip) if vip.is_unicast_link_local())).collect()
}
