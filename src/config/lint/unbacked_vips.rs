//! Finds the instances that only one node of a cluster has, and whose VIPs therefore do not fail over.

use std::collections::BTreeMap;
use std::net::IpAddr;

use rustc_hash::FxHashSet;
use vrrpd_model::cluster::Comparison;

use super::{Finding, Member};

/// An instance without a counterpart, and one of its VIPs that no other node has.
struct UnbackedVip {
    instance: String,
    vip: IpAddr,
}

/// The instances whose VIPs are lost with their node, by the index of that node.
#[derive(Default)]
pub(super) struct UnbackedVips {
    by_node: BTreeMap<usize, Vec<UnbackedVip>>,
}

impl UnbackedVips {
    pub(super) fn find(nodes: &[Member<'_>], comparison: &Comparison<'_>) -> Self {
        let mut found = Self::default();
        if nodes.len() < 2 {
            return found;
        }

        let vips_by_node: Vec<FxHashSet<IpAddr>> = nodes.iter().map(vips_of).collect();
        for router in comparison.routers() {
            let [only] = router.members() else { continue };
            // A VIP that another node has under a different VRID is reported as a split brain.
            let is_unbacked =
                |vip: &IpAddr| vips_by_node.iter().filter(|vips| vips.contains(vip)).count() == 1;
            if let Some(vip) = only.instance.vips().find(is_unbacked) {
                let instance = only.instance.name.clone();
                found.by_node.entry(only.node).or_default().push(UnbackedVip { instance, vip });
            }
        }
        found
    }

    /// Leaves out the instances of `node`. Returns whether there were any.
    pub(super) fn remove_node(&mut self, node: usize) -> bool {
        self.by_node.remove(&node).is_some()
    }

    /// Returns one finding for each instance, with the index of its node.
    pub(super) fn into_findings(self, nodes: &[Member<'_>]) -> Vec<(usize, Finding)> {
        let mut findings = Vec::new();
        for (node, unbacked) in self.by_node {
            for UnbackedVip { instance, vip } in unbacked {
                let text = format!(
                    "only {} has VIP {vip}, so `{instance}` cannot fail over; define the instance with the same \
                     VRID and VIPs on another node",
                    nodes[node].name
                );
                let (block, keyword) = ("vrrp_instance", "virtual_ipaddress");
                findings.push((node, Finding { code: "alone", block, name: instance, keyword, text }));
            }
        }
        findings
    }
}

fn vips_of(node: &Member<'_>) -> FxHashSet<IpAddr> {
    let addresses = node.model.instances.iter().flat_map(|instance| instance.all_addresses());
    addresses.map(|address| address.prefix.address()).collect()
}
