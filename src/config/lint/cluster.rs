//! Configurations that are to work together: nodes of one LAN, paired by their virtual routers.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;

use vrrpd_model::config::{Model, Preemption, Transport, VrrpInstance};
use vrrpd_model::units::master_down;
use vrrpd_model::units::ordered::{map_of, set_of};
use vrrpd_model::units::{Family, Vrid};

use super::Finding;
use super::checks::seconds;
use super::instances::{Reach, reach};

/// A node by its name.
#[derive(Clone, Copy, Debug)]
pub struct Member<'m> {
    /// Its name.
    pub name: &'m str,
    /// Its configuration.
    pub model: &'m Model,
}

/// What comes of them together.
#[derive(Debug, Default)]
pub struct Cluster {
    /// What does not fit, each with the number of the node whose file is to be looked at.
    pub findings: Vec<(usize, Finding)>,
    /// Who would serve what, and who follows: a line each.
    pub roles: Vec<String>,
}

/// One virtual router as the nodes have it.
struct Router<'m> {
    members: Vec<(usize, &'m VrrpInstance)>,
}

/// Instances of groups that no node can serve, by node and name, with the name of the group.
type Torn<'m> = HashMap<(usize, &'m str), &'m str>;

/// Judges them as nodes of one LAN.
pub fn judge(nodes: &[Member<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let mut by_number: BTreeMap<(Vrid, bool), Vec<Router<'_>>> = BTreeMap::new();
    for (node, member) in nodes.iter().enumerate() {
        for instance in &member.model.instances {
            let key = (instance.vrid, instance.family == Family::V6);
            join(by_number.entry(key).or_default(), node, instance);
        }
    }
    let (mut sociable, mut best) = (BTreeSet::new(), HashMap::new());
    for router in by_number.values().flatten() {
        if router.members.len() > 1 {
            sociable.extend(router.members.iter().map(|(node, _)| *node));
        }
        let top = router.members.iter().map(|(_, one)| one.priority).max();
        let first = router.members.iter().filter(|(_, one)| Some(one.priority) == top);
        let first = set_of(first.map(|(node, _)| *node));
        best.extend(router.members.iter().map(|(node, one)| ((*node, one.name.as_str()), first.clone())));
    }
    let torn = cluster.torn_groups(nodes, &best);
    for routers in by_number.values() {
        cluster.shared_number(nodes, routers);
        routers.iter().for_each(|router| cluster.router(nodes, router, &torn));
    }
    for (node, member) in nodes.iter().enumerate() {
        if !sociable.contains(&node) && nodes.len() > 1 {
            let instance = member.model.instances.first();
            let text = "no other node has a virtual router of this one".to_owned();
            cluster.add(node, instance.map(|one| &**one), "alone", "virtual_ipaddress", text);
        }
    }
    cluster.groups(nodes);
    cluster.servers(nodes);
    cluster
}

/// To those that share an address with it, else it begins another one.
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
    set_of(instance.addresses.iter().map(|address| address.prefix.address()))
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

    /// Clusters that do not know of each other have one number.
    fn shared_number(&mut self, nodes: &[Member<'_>], routers: &[Router<'_>]) {
        let multicast = |router: &&Router<'_>| {
            router.members.iter().any(|(_, one)| matches!(one.transport, Transport::Multicast { .. }))
        };
        let mut heard = routers.iter().filter(multicast);
        let Some((first, one)) = heard.next().and_then(|router| router.members.first()) else { return };
        for (node, other) in heard.filter_map(|router| router.members.first()) {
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

    fn router(&mut self, nodes: &[Member<'_>], router: &Router<'_>, torn: &Torn<'_>) {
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
                let only = set_of(ours.symmetric_difference(&theirs).copied());
                let text =
                    format!("{} is in the file of one of them, {named} or this one, only", list(&only));
                add("addresses-differ", "virtual_ipaddress", text);
            }
        }
        self.findings.extend(super::takeovers::compare_leases(nodes, &router.members));
        self.peers(nodes, router);
        self.order(nodes, router, torn);
    }

    /// Each must know each other.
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

    /// Who serves, and whether a check can change that.
    fn order(&mut self, nodes: &[Member<'_>], router: &Router<'_>, torn: &Torn<'_>) {
        let mut ranks: Vec<&(usize, &VrrpInstance)> = router.members.iter().collect();
        // Of equals the one with the higher address wins, where each file says which it has.
        let are_known = ranks.iter().all(|(_, one)| one.source.is_some());
        let address = |one: &VrrpInstance| one.source.filter(|_| are_known);
        ranks.sort_unstable_by_key(|(node, one)| (Reverse((one.priority, address(one))), *node));
        let [(first, best), others @ ..] = &ranks[..] else { return };
        for pair in ranks.windows(2) {
            let ((one, before), (other, after)) = (pair[0], pair[1]);
            if before.priority == after.priority {
                let text = format!(
                    "{} has priority {} too: the higher of their addresses decides who serves",
                    nodes[*one].name, after.priority
                );
                self.add(*other, Some(after), "equal-priority", "priority", text);
            }
        }
        if let (Some(Reach { least, keyword, .. }), Some((next, second))) = (reach(best), others.first()) {
            let most = reach(second).map_or(second.priority.get(), |reach| reach.most);
            if least > most {
                let text = format!(
                    "whatever fails, the priority stays at {least} or above, and {} has {most} at most: it does not take over",
                    nodes[*next].name
                );
                self.add(*first, Some(best), "weight-too-small", keyword, text);
            }
        }
        let group = router.members.iter().find_map(|(node, one)| torn.get(&(*node, one.name.as_str())));
        if let Some(group) = group {
            let text = format!("nobody can keep it, see never-master of its group `{group}`");
            self.roles.push(format!("{} (virtual router {}): {text}", best.name, best.vrid));
            return;
        }
        let followers = others.iter().map(|(node, one)| {
            let patience = master_down(one.priority, best.advert_interval, one.down_timer_adverts);
            format!("{} ({}) after {}", nodes[*node].name, one.priority, seconds(patience))
        });
        let followers: Vec<String> = followers.collect();
        let next = if followers.is_empty() {
            "nobody takes over".to_owned()
        } else {
            format!("then {}", followers.join(", "))
        };
        self.roles.push(format!(
            "{} (virtual router {}): {} serves with priority {}, {next}",
            best.name, best.vrid, nodes[*first].name, best.priority
        ));
    }

    /// Members that move together on one node must do so on each.
    fn groups(&mut self, nodes: &[Member<'_>]) {
        let of = |model: &Model| -> BTreeSet<BTreeSet<(Vrid, bool)>> {
            let number = |name: &String| {
                let instance = model.instances.iter().find(|instance| instance.name == *name)?;
                Some((instance.vrid, instance.family == Family::V6))
            };
            set_of(model.sync_groups.iter().map(|group| set_of(group.members.iter().filter_map(number))))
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

    /// A node serves a whole group or nothing of it: one must be the best for all members. `best` has the nodes with the
    /// highest priority for each instance of each node.
    fn torn_groups<'m>(
        &mut self,
        nodes: &[Member<'m>],
        best: &HashMap<(usize, &str), BTreeSet<usize>>,
    ) -> Torn<'m> {
        let mut torn = Torn::new();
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
                let serves_all = |other: usize| bests.iter().all(|(_, first)| first.contains(&other));
                if (0..nodes.len()).any(serves_all) {
                    continue;
                }
                let other = others.first().map_or("another one", |other| nodes[*other].name);
                let text = format!(
                    "this node has the highest priority for `{ours}`, {other} for `{theirs}`: nobody can keep both"
                );
                let (block, name) = ("vrrp_sync_group", group.name.clone());
                self.findings
                    .push((node, Finding { code: "never-master", block, name, keyword: "group", text }));
                torn.extend(group.members.iter().map(|name| ((node, name.as_str()), group.name.as_str())));
            }
        }
        torn
    }

    /// Clients find the same behind the address wherever it is.
    fn servers(&mut self, nodes: &[Member<'_>]) {
        let of = |model: &Model| -> BTreeMap<String, BTreeSet<(IpAddr, u16)>> {
            let real = |server: &vrrpd_model::config::virtual_server::VirtualServer| {
                set_of(server.real_servers.iter().map(|real| (real.address, real.port)))
            };
            let servers = model.virtual_servers.iter();
            map_of(servers.map(|server| (super::servers::name(&server.service), real(server))))
        };
        let Some((first, others)) = nodes.split_first() else { return };
        let theirs = of(first.model);
        for (node, member) in others.iter().enumerate() {
            let ours = of(member.model);
            let names = set_of(theirs.keys().chain(ours.keys()));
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
