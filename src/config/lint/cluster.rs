//! Compares the configurations of several nodes on one LAN, matching their instances by virtual router.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;

use vrrpd_model::config::{Model, Preemption, Transport, VrrpInstance};
use vrrpd_model::units::master_down;
use vrrpd_model::units::{Family, Vrid};

use super::instances::{PriorityRange, priority_range};
use super::scripts::seconds;
use super::{Finding, Member};

/// The result of comparing the configurations of a cluster.
#[derive(Debug, Default)]
pub struct Cluster {
    /// The inconsistencies between the nodes' configurations, each with the index of the node for which it is reported.
    pub findings: Vec<(usize, Finding)>,
    /// One line per virtual router that names the expected MASTER and its backups.
    pub roles: Vec<String>,
}

/// A virtual router across the cluster: its instances, each with the index of its node.
struct Router<'m> {
    members: Vec<(usize, &'m VrrpInstance)>,
}

/// Maps a node index and an instance name to the instance's sync group. Only split groups are listed: those in which
/// different nodes win the elections of different members.
type SplitGroups<'m> = HashMap<(usize, &'m str), &'m str>;

/// Checks that the nodes' configurations are consistent, assuming that they share one LAN.
pub fn lint_cluster(nodes: &[Member<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let mut by_number: BTreeMap<(Vrid, bool), Vec<Router<'_>>> = BTreeMap::new();
    for (node, member) in nodes.iter().enumerate() {
        for instance in &member.model.instances {
            let key = (instance.vrid, instance.family == Family::V6);
            join(by_number.entry(key).or_default(), node, instance);
        }
    }
    let (mut paired, mut best) = (BTreeSet::new(), HashMap::new());
    for router in by_number.values().flatten() {
        if router.members.len() > 1 {
            paired.extend(router.members.iter().map(|(node, _)| *node));
        }
        let top = router.members.iter().map(|(_, one)| one.priority).max();
        let first = router.members.iter().filter(|(_, one)| Some(one.priority) == top);
        let first = first.map(|(node, _)| *node).collect::<BTreeSet<_>>();
        best.extend(router.members.iter().map(|(node, one)| ((*node, one.name.as_str()), first.clone())));
    }
    let split = cluster.split_groups(nodes, &best);
    for routers in by_number.values() {
        cluster.shared_vrid(nodes, routers);
        for router in routers {
            cluster.router(nodes, router, &split);
        }
    }
    for (node, member) in nodes.iter().enumerate() {
        if !paired.contains(&node) && nodes.len() > 1 {
            let instance = member.model.instances.first();
            let text = "no other node has a virtual router of this one".to_owned();
            cluster.add(node, instance.map(|one| &**one), "alone", "virtual_ipaddress", text);
        }
    }
    cluster.groups(nodes);
    cluster.servers(nodes);
    cluster
}

/// Adds an instance to the virtual router that shares a VIP with it, or else to a new one.
fn join<'m>(routers: &mut Vec<Router<'m>>, node: usize, instance: &'m VrrpInstance) {
    let ours = addresses(instance);
    let shares = |router: &&mut Router<'_>| {
        router.members.iter().any(|(_, other)| !addresses(other).is_disjoint(&ours))
    };
    match routers.iter_mut().find(shares) {
        Some(router) => router.members.push((node, instance)),
        None => routers.push(Router { members: vec![(node, instance)] }),
    }
}

fn addresses(instance: &VrrpInstance) -> BTreeSet<IpAddr> {
    instance.addresses.iter().map(|address| address.prefix.address()).collect::<BTreeSet<_>>()
}

fn list(addresses: &BTreeSet<IpAddr>) -> String {
    addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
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
        let name = instance.map(|instance| instance.name.clone()).unwrap_or_default();
        self.findings.push((node, Finding { code, block: "vrrp_instance", name, keyword, text }));
    }

    /// Reports distinct multicast virtual routers that use the same VRID.
    fn shared_vrid(&mut self, nodes: &[Member<'_>], routers: &[Router<'_>]) {
        let multicast = |router: &&Router<'_>| {
            router.members.iter().any(|(_, one)| matches!(one.transport, Transport::Multicast { .. }))
        };
        let mut multicast_routers = routers.iter().filter(multicast);
        let Some((first, one)) = multicast_routers.next().and_then(|router| router.members.first()) else {
            return;
        };
        for (node, other) in multicast_routers.filter_map(|router| router.members.first()) {
            let text = format!(
                "{} serves {} as virtual router {}, this one {}: on one LAN they take each other for one router",
                nodes[*first].name,
                list(&addresses(one)),
                one.vrid,
                list(&addresses(other))
            );
            self.add(*node, Some(other), "number-shared", "virtual_router_id", text);
        }
    }

    fn router(&mut self, nodes: &[Member<'_>], router: &Router<'_>, split: &SplitGroups<'_>) {
        let Some(((first, one), others)) = router.members.split_first() else { return };
        let named = nodes[*first].name;
        for (node, other) in others {
            let mut add = |code, keyword, text| self.add(*node, Some(other), code, keyword, text);
            if other.version() != one.version() {
                let text = format!(
                    "{named} speaks VRRPv{}, this one VRRPv{}",
                    one.version().number(),
                    other.version().number()
                );
                add("version-differs", "version", text);
            } else if other.advert_interval != one.advert_interval {
                let (ours, theirs) = (other.advert_interval.duration(), one.advert_interval.duration());
                let text =
                    format!("{named} advertises every {}, this one every {}", seconds(theirs), seconds(ours));
                add("interval-differs", "advert_int", text);
            }
            if other.authentication != one.authentication {
                add("secret-differs", "authentication", format!("{named} has another authentication"));
            }
            let (ours, theirs) = (addresses(other), addresses(one));
            if ours != theirs {
                let only = ours.symmetric_difference(&theirs).copied().collect::<BTreeSet<_>>();
                let text =
                    format!("{} is in the file of one of them, {named} or this one, only", list(&only));
                add("addresses-differ", "virtual_ipaddress", text);
            }
        }
        self.findings.extend(super::takeovers::compare_leases(nodes, &router.members));
        self.peers(nodes, router);
        self.ranking(nodes, router, split);
    }

    /// Checks that every node lists every other node as a unicast peer.
    fn peers(&mut self, nodes: &[Member<'_>], router: &Router<'_>) {
        for (node, one) in &router.members {
            let Transport::Unicast(unicast) = &one.transport else {
                let is_unicast =
                    |(_, other): &&(usize, &VrrpInstance)| matches!(other.transport, Transport::Unicast(_));
                if let Some((other, _)) = router.members.iter().find(is_unicast) {
                    let text =
                        format!("{} speaks to its peers alone, this one to a group", nodes[*other].name);
                    self.add(*node, Some(one), "peers-one-sided", "unicast_peer", text);
                }
                continue;
            };
            for (other, theirs) in router.members.iter().filter(|(other, _)| other != node) {
                let Some(source) = theirs.source else { continue };
                if !unicast.peers.iter().any(|peer| peer.address == source) {
                    let text =
                        format!("{} speaks from {source}, which is no peer of this one", nodes[*other].name);
                    self.add(*node, Some(one), "peers-one-sided", "unicast_peer", text);
                }
            }
        }
    }

    /// Determines the expected MASTER and its backups, and checks that weights can cause a failover.
    fn ranking(&mut self, nodes: &[Member<'_>], router: &Router<'_>, split: &SplitGroups<'_>) {
        let mut ranks: Vec<&(usize, &VrrpInstance)> = router.members.iter().collect();
        // On equal priority the higher address wins, if all source addresses are configured.
        let are_known = ranks.iter().all(|(_, one)| one.source.is_some());
        let address = |one: &VrrpInstance| one.source.filter(|_| are_known);
        ranks.sort_unstable_by_key(|(node, one)| (Reverse((one.priority, address(one))), *node));
        let [(first, best), others @ ..] = &ranks[..] else { return };
        for pair in ranks.windows(2) {
            let ((one, before), (other, after)) = (pair[0], pair[1]);
            if before.priority == after.priority {
                let text = format!(
                    "{} has priority {} too: the node with the higher address becomes MASTER",
                    nodes[*one].name, after.priority
                );
                self.add(*other, Some(after), "equal-priority", "priority", text);
            }
        }
        if let (Some(PriorityRange { min: least, keyword, .. }), Some((next, second))) =
            (priority_range(best), others.first())
        {
            let most = priority_range(second).map_or(second.priority.get(), |reach| reach.max);
            if least > most {
                let text = format!(
                    "whatever fails, the priority stays at {least} or above, and {} has {most} at most: it does not take over",
                    nodes[*next].name
                );
                self.add(*first, Some(best), "weight-too-small", keyword, text);
            }
        }
        let group = router.members.iter().find_map(|(node, one)| split.get(&(*node, one.name.as_str())));
        if let Some(group) = group {
            let text = format!("no node can keep it, see never-master of its group `{group}`");
            self.roles.push(format!("{} (virtual router {}): {text}", best.name, best.vrid));
            return;
        }
        let followers = others.iter().map(|(node, one)| {
            let failover_time = master_down(one.priority, best.advert_interval, one.down_timer_adverts);
            format!("{} ({}) after {}", nodes[*node].name, one.priority, seconds(failover_time))
        });
        let followers: Vec<String> = followers.collect();
        let next = if followers.is_empty() {
            "no node takes over".to_owned()
        } else {
            format!("then {}", followers.join(", "))
        };
        self.roles.push(format!(
            "{} (virtual router {}): {} serves with priority {}, {next}",
            best.name, best.vrid, nodes[*first].name, best.priority
        ));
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
                    "{} has other instances in its sync groups: they do not move together",
                    first.name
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
                let other = others.first().map_or("another one", |other| nodes[*other].name);
                let text = format!(
                    "this node has the highest priority for `{ours}`, {other} for `{theirs}`: no node can keep both"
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
                let text = match (theirs.contains_key(name), ours.contains_key(name)) {
                    (true, false) => format!("{} has a virtual server {name}, this one has none", first.name),
                    (false, _) => format!("{} has no virtual server {name}", first.name),
                    (true, true) => format!("{} has other real servers for {name}", first.name),
                };
                let (block, name) = ("virtual_server", name.clone());
                let finding = Finding { code: "servers-differ", block, name, keyword: "real_server", text };
                self.findings.push((node + 1, finding));
            }
        }
    }
}
