//! Compares the configurations of several nodes on one LAN, matching their instances by virtual router.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;

use vrrpd_model::config::{Model, Preemption, Transport, VirtualAddress, VrrpInstance};
use vrrpd_model::units::{Family, Version, Vrid, master_down};

use super::instances::{PriorityRange, priority_range};
use super::routers::{self, ContestedVip, NodeInstance, Router};
use super::scripts::seconds;
use super::split_brain::{self, Side};
use super::{Finding, Member, takeovers};

/// The result of comparing the configurations of a cluster.
#[derive(Debug, Default)]
pub struct Cluster {
    /// The differences that cause split brain, each with the index of the node for which it is reported.
    pub errors: Vec<(usize, Finding)>,
    /// The other inconsistencies, which are warnings, each with the index of its node.
    pub findings: Vec<(usize, Finding)>,
    /// One line per virtual router that names the expected MASTER and its backups.
    pub roles: Vec<String>,
}

/// Maps a node index and an instance name to the instance's sync group. Only split groups are listed: those in which
/// different nodes win the elections of different members.
type SplitGroups<'m> = HashMap<(usize, &'m str), &'m str>;

/// The instances that are part of a split brain, by node index and name.
type SplitBrains<'m> = HashSet<(usize, &'m str)>;

/// Checks that the nodes' configurations are consistent, assuming that they share one LAN.
pub fn lint_cluster(nodes: &[Member<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let by_vrid = routers::by_vrid(nodes);
    let (mut paired, mut best, mut brains) = (BTreeSet::new(), HashMap::new(), SplitBrains::new());
    for router in by_vrid.iter().flatten() {
        if router.members.len() > 1 {
            paired.extend(router.members.iter().map(|(node, _)| *node));
        }
        let top = router.members.iter().map(|(_, one)| one.priority).max();
        let first = router.members.iter().filter(|(_, one)| Some(one.priority) == top);
        let first = first.map(|(node, _)| *node).collect::<BTreeSet<_>>();
        best.extend(router.members.iter().map(|(node, one)| ((*node, one.name.as_str()), first.clone())));
        cluster.adverts(nodes, router, &mut brains);
    }
    for contested in routers::contested_vips(&by_vrid) {
        cluster.contested_vip(nodes, &contested, &mut brains);
    }
    let split = cluster.split_groups(nodes, &best);
    for routers in &by_vrid {
        cluster.shared_vrid(nodes, routers);
        for router in routers {
            cluster.settings(nodes, router);
            let ranks = cluster.ranking(nodes, router);
            cluster.roles.extend(role(nodes, &ranks, &split, &brains));
        }
    }
    for (node, member) in nodes.iter().enumerate() {
        if !paired.contains(&node) && nodes.len() > 1 {
            let instance = member.model.instances.first();
            let text = format!(
                "{} has no failover partner: no other node has an instance with the same VRID and VIP",
                member.name
            );
            cluster.add(node, instance.map(|one| &**one), "alone", "virtual_ipaddress", text);
        }
    }
    cluster.groups(nodes);
    cluster.servers(nodes);
    cluster
}

fn addresses<'m>(vips: impl IntoIterator<Item = &'m VirtualAddress>) -> BTreeSet<IpAddr> {
    vips.into_iter().map(|address| address.prefix.address()).collect()
}

fn list<'a>(addresses: impl IntoIterator<Item = &'a IpAddr>) -> String {
    addresses.into_iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn finding(
    instance: Option<&VrrpInstance>,
    code: &'static str,
    keyword: &'static str,
    text: String,
) -> Finding {
    let name = instance.map(|instance| instance.name.clone()).unwrap_or_default();
    Finding { code, block: "vrrp_instance", name, keyword, text }
}

/// Describes the expected MASTER and backups of a virtual router. `ranks` has its instances in the order of the election.
fn role(
    nodes: &[Member<'_>],
    ranks: &[NodeInstance<'_>],
    split: &SplitGroups<'_>,
    brains: &SplitBrains<'_>,
) -> Option<String> {
    let ((first, best), others) = ranks.split_first()?;
    let has_split_sibling = |(node, one): &NodeInstance<'_>| {
        let mut groups = nodes[*node].model.sync_groups.iter();
        let group = groups.find(|group| group.members.contains(&one.name))?;
        group
            .members
            .iter()
            .any(|name| brains.contains(&(*node, name.as_str())))
            .then_some(group.name.as_str())
    };
    let split_group = || {
        let split_priorities =
            ranks.iter().find_map(|(node, one)| split.get(&(*node, one.name.as_str())).copied());
        split_priorities.or_else(|| ranks.iter().filter(|_| !brains.is_empty()).find_map(has_split_sibling))
    };
    let outcome = if ranks.iter().any(|(node, one)| brains.contains(&(*node, one.name.as_str()))) {
        "two nodes can be MASTER at the same time".to_owned()
    } else if let Some(group) = split_group() {
        format!("no stable MASTER, because the members of sync group `{group}` elect different nodes")
    } else {
        let backups = others.iter().map(|(node, one)| {
            let failover_time = master_down(one.priority, best.advert_interval, one.down_timer_adverts);
            format!("{} ({}) after {}", nodes[*node].name, one.priority, seconds(failover_time))
        });
        let backups: Vec<String> = backups.collect();
        let next = if backups.is_empty() {
            "without a backup".to_owned()
        } else {
            format!("then {}", backups.join(", "))
        };
        format!("{} is MASTER with priority {}, {next}", nodes[*first].name, best.priority)
    };
    Some(format!("{} (VRID {}): {outcome}", best.name, best.vrid))
}

impl Cluster {
    fn add(
        &mut self,
        node: usize,
        instance: Option<&VrrpInstance>,
        code: &'static str,
        keyword: &'static str,
        text: String,
    ) {
        self.findings.push((node, finding(instance, code, keyword, text)));
    }

    /// Reports that two instances cannot hold a common election. `found` is reported for the first of `pair`.
    fn add_split_brain<'m>(
        &mut self,
        nodes: &[Member<'_>],
        pair: [NodeInstance<'m>; 2],
        mut found: Finding,
        brains: &mut SplitBrains<'m>,
    ) {
        let [(node, instance), _] = pair;
        if takeovers::share_strict_lease(nodes, pair) {
            found.text =
                format!("only the lease keeps `{}` from having two masters: {}", instance.name, found.text);
            self.findings.push((node, found));
        } else {
            found.text = format!("split brain in `{}`: {}", instance.name, found.text);
            self.errors.push((node, found));
            brains.extend(pair.map(|(node, one)| (node, one.name.as_str())));
        }
    }

    /// Checks that every node of a virtual router accepts the adverts of every other.
    fn adverts<'m>(&mut self, nodes: &[Member<'_>], router: &Router<'m>, brains: &mut SplitBrains<'m>) {
        let side = |(node, instance): NodeInstance<'m>| Side { node: nodes[node].name, instance };
        let mut distinct: Vec<NodeInstance<'m>> = Vec::new();
        let mut reported = HashSet::new();
        for &second in router.members.iter().filter(|(_, one)| !split_brain::stays_in_fault(one)) {
            if distinct.iter().any(|(_, one)| split_brain::are_interchangeable(one, second.1)) {
                continue;
            }
            for &first in &distinct {
                for mismatch in split_brain::compare(side(first), side(second)) {
                    let pair = if mismatch.is_on_first { [first, second] } else { [second, first] };
                    let [(node, instance), _] = pair;
                    if reported.insert((node, mismatch.code)) {
                        let found = finding(Some(instance), mismatch.code, mismatch.keyword, mismatch.text);
                        self.add_split_brain(nodes, pair, found, brains);
                    }
                }
            }
            distinct.push(second);
        }
    }

    fn contested_vip<'m>(
        &mut self,
        nodes: &[Member<'_>],
        contested: &ContestedVip<'m>,
        brains: &mut SplitBrains<'m>,
    ) {
        let &ContestedVip { vip, first, second } = contested;
        let describe = |(node, one): NodeInstance<'_>| {
            let family =
                if first.1.family == second.1.family { String::new() } else { format!(" ({})", one.family) };
            format!("VRID {}{family} on {}", one.vrid, nodes[node].name)
        };
        let text = format!(
            "VIP {vip} has {} and {}; use the same `virtual_router_id` on all nodes",
            describe(first),
            describe(second)
        );
        let found = finding(Some(second.1), "vrid-differs", "virtual_router_id", text);
        self.add_split_brain(nodes, [second, first], found, brains);
    }

    /// Reports distinct multicast virtual routers that use the same VRID.
    fn shared_vrid(&mut self, nodes: &[Member<'_>], routers: &[Router<'_>]) {
        let multicast = |router: &&Router<'_>| {
            router.members.iter().any(|(_, one)| matches!(one.transport, Transport::Multicast { .. }))
        };
        let mut multicast_routers = routers.iter().filter(multicast);
        let Some(earliest) = multicast_routers.next() else { return };
        let Some((first, one)) = earliest.members.first() else { return };
        let rivals = multicast_routers.filter(|router| !router.shares_node_with(earliest));
        for (node, other) in rivals.filter_map(|router| router.members.first()) {
            let text = format!(
                "VRID {} is used for {} on {} and for {} on {}, so on one LAN only one of them is MASTER; use separate \
                 VRIDs, or the same VIPs",
                one.vrid,
                list(&addresses(one.all_addresses())),
                nodes[*first].name,
                list(&addresses(other.all_addresses())),
                nodes[*node].name
            );
            self.add(*node, Some(other), "number-shared", "virtual_router_id", text);
        }
    }

    /// Reports the differences between the instances of a virtual router that do not affect its election.
    fn settings(&mut self, nodes: &[Member<'_>], router: &Router<'_>) {
        let Some(((first, one), others)) = router.members.split_first() else { return };
        for (node, other) in others {
            let (a, b) = (nodes[*first].name, nodes[*node].name);
            let mut add = |code, keyword, text| self.add(*node, Some(other), code, keyword, text);
            let are_v3 = one.version() == Version::V3 && other.version() == Version::V3;
            if are_v3 && other.advert_interval != one.advert_interval {
                let text = format!(
                    "`advert_int` is {} on {a} and {} on {b}, so the failover time depends on which node is MASTER",
                    seconds(one.advert_interval.duration()),
                    seconds(other.advert_interval.duration())
                );
                add("interval-differs", "advert_int", text);
            }
            if matches!(other.transport, Transport::Multicast { .. })
                && let Some(address) = split_brain::shared_source(one, other)
            {
                let text = format!(
                    "{a} and {b} both have `mcast_src_ip {address}`, and a node that has this address drops the other's \
                     adverts; use each node's own address"
                );
                add("peers-one-sided", "mcast_src_ip", text);
            }
            for (keyword, theirs, ours) in [
                ("virtual_ipaddress", addresses(&one.addresses), addresses(&other.addresses)),
                ("virtual_ipaddress_excluded", addresses(&one.excluded), addresses(&other.excluded)),
            ] {
                for (has, lacks, missing) in [(a, b, &theirs - &ours), (b, a, &ours - &theirs)] {
                    if !missing.is_empty() {
                        let text = format!(
                            "`{keyword}` lists {} on {has} but not on {lacks}; use the same VIPs on all nodes",
                            list(&missing)
                        );
                        add("addresses-differ", keyword, text);
                    }
                }
            }
        }
        self.findings.extend(takeovers::compare_leases(nodes, &router.members));
    }

    /// Returns the instances of a virtual router that can become MASTER, in the order of the election. Also checks that the
    /// priorities differ and that weights can cause a failover.
    fn ranking<'m>(&mut self, nodes: &[Member<'_>], router: &Router<'m>) -> Vec<NodeInstance<'m>> {
        let mut ranks = router.members.clone();
        ranks.retain(|(_, one)| !split_brain::stays_in_fault(one));
        // On equal priority the higher address wins, if all source addresses are configured.
        let are_known = ranks.iter().all(|(_, one)| one.source.is_some());
        let address = |one: &VrrpInstance| one.source.filter(|_| are_known);
        ranks.sort_unstable_by_key(|(node, one)| (Reverse((one.priority, address(one))), *node));
        for pair in ranks.windows(2) {
            let ((one, before), (other, after)) = (pair[0], pair[1]);
            if before.priority == after.priority {
                let text = format!(
                    "{} and {} both have priority {}, so their IP addresses decide the election; give the preferred \
                     node a higher priority",
                    nodes[one].name, nodes[other].name, after.priority
                );
                self.add(other, Some(after), "equal-priority", "priority", text);
            }
        }
        if let [(first, best), (next, second), ..] = ranks[..]
            && let Some(PriorityRange { min: least, keyword, .. }) = priority_range(best)
        {
            let most = priority_range(second).map_or(second.priority.get(), |reach| reach.max);
            if least > most {
                let text = format!(
                    "failed checks cannot cause a failover: the priority of {} never falls below {least}, and {} has at \
                     most {most}; use a larger weight",
                    nodes[first].name, nodes[next].name
                );
                self.add(first, Some(best), "weight-too-small", keyword, text);
            }
        }
        ranks
    }

    /// Checks that all nodes have the same sync groups.
    fn groups(&mut self, nodes: &[Member<'_>]) {
        let of = |model: &Model| -> BTreeSet<BTreeSet<(Vrid, bool)>> {
            let number = |name: &String| {
                let instance = model.instances.iter().find(|instance| instance.name == *name)?;
                Some((instance.vrid, instance.family == Family::V6))
            };
            model.sync_groups.iter().map(|group| group.members.iter().filter_map(number).collect()).collect()
        };
        let Some((first, others)) = nodes.split_first() else { return };
        let theirs = of(first.model);
        for (node, member) in others.iter().enumerate() {
            if of(member.model) != theirs {
                let text = format!(
                    "the sync groups on {} differ from those on {}; define the same groups on all nodes",
                    member.name, first.name
                );
                let name =
                    member.model.sync_groups.first().map(|group| group.name.clone()).unwrap_or_default();
                let finding =
                    Finding { code: "groups-differ", block: "vrrp_sync_group", name, keyword: "group", text };
                self.findings.push((node + 1, finding));
            }
        }
    }

    /// Finds sync groups in which no node has the highest priority for all members. `best` maps a node index
    /// and an instance name to the nodes that have the highest priority for that virtual router.
    fn split_groups<'m>(
        &mut self,
        nodes: &[Member<'m>],
        best: &HashMap<(usize, &str), BTreeSet<usize>>,
    ) -> SplitGroups<'m> {
        let mut split = SplitGroups::new();
        for (node, member) in nodes.iter().enumerate() {
            for group in &member.model.sync_groups {
                let claims = |name: &&String| {
                    let one = member.model.instances.iter().find(|one| one.name == **name);
                    one.is_some_and(|one| one.preemption != Preemption::Never)
                };
                let members = group.members.iter().filter(claims);
                let bests: Vec<(&String, &BTreeSet<usize>)> =
                    members.filter_map(|name| Some((name, best.get(&(node, name.as_str()))?))).collect();
                let has = |(_, first): &&(&String, &BTreeSet<usize>)| first.contains(&node);
                let (Some((ours, _)), Some((theirs, others))) =
                    (bests.iter().find(has), bests.iter().find(|one| !has(one)))
                else {
                    continue;
                };
                let wins_all = |other: usize| bests.iter().all(|(_, first)| first.contains(&other));
                if (0..nodes.len()).any(wins_all) {
                    continue;
                }
                let other = others.first().map_or("another node", |other| nodes[*other].name);
                let text = format!(
                    "sync group `{}` flaps: {} has the highest priority for `{ours}` and {other} for `{theirs}`; give one \
                     node the highest priority for all members",
                    group.name, member.name
                );
                let (block, name) = ("vrrp_sync_group", group.name.clone());
                self.findings
                    .push((node, Finding { code: "never-master", block, name, keyword: "group", text }));
                split.extend(group.members.iter().map(|name| ((node, name.as_str()), group.name.as_str())));
            }
        }
        split
    }

    /// Checks that all nodes have the same virtual servers and real servers.
    fn servers(&mut self, nodes: &[Member<'_>]) {
        let of = |model: &Model| -> BTreeMap<String, BTreeSet<(IpAddr, u16)>> {
            let real = |server: &vrrpd_model::config::virtual_server::VirtualServer| {
                server.real_servers.iter().map(|real| (real.address, real.port)).collect::<BTreeSet<_>>()
            };
            let servers = model.virtual_servers.iter();
            servers.map(|server| (super::servers::name(&server.service), real(server))).collect()
        };
        let Some((first, others)) = nodes.split_first() else { return };
        let theirs = of(first.model);
        for (node, member) in others.iter().enumerate() {
            let ours = of(member.model);
            let names = theirs.keys().chain(ours.keys()).collect::<BTreeSet<_>>();
            for name in names.into_iter().filter(|name| theirs.get(*name) != ours.get(*name)) {
                let (a, b) = (first.name, member.name);
                let text = match (theirs.contains_key(name), ours.contains_key(name)) {
                    (true, false) => format!("virtual server {name} is defined on {a} but not on {b}"),
                    (false, _) => format!("virtual server {name} is defined on {b} but not on {a}"),
                    (true, true) => {
                        format!("virtual server {name} has different real servers on {a} and {b}")
                    }
                };
                let (block, name) = ("virtual_server", name.clone());
                let finding = Finding { code: "servers-differ", block, name, keyword: "real_server", text };
                self.findings.push((node + 1, finding));
            }
        }
    }
}
