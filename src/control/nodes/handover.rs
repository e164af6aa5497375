//! Judges from the other nodes' reports whether `switchover` or `maintenance` may begin, and whether it has succeeded.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_proto::takeover::services::ServiceState;
use vrrpd_proto::vrrp::State;

use super::assessment::Assessment;
use super::cluster::{Cluster, Member};
use super::holder::Holder;
use super::report::{InstanceReport, escape};
use super::router::{Obstacle, VirtualRouter};
use super::succession::{Forecast, Succession};
use super::view::NodeView;

/// Limit on the instances and sync groups that a refusal names.
const MAX_REFUSALS_SHOWN: usize = 20;

/// What a command needs to know about the other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HandoverQuery {
    /// Whether another node can take over.
    Before {
        /// The instances and sync groups. An empty list means all.
        names: Vec<String>,
        /// The value of `--to`.
        to: Option<String>,
        /// Whether the command has `--release`.
        release: bool,
    },
    /// Whether another node has taken over.
    After {
        /// The sync groups and ungrouped instances that this node has handed over.
        moved: Vec<String>,
        /// The value of `--to`.
        to: Option<String>,
        /// The source addresses of adverts whose nodes the reply must name.
        peers: Vec<IpAddr>,
    },
    /// Whether this node can end its maintenance or switchover hold without interrupting the master's clients.
    Rejoin {
        /// The instances and sync groups. An empty list means all.
        names: Vec<String>,
    },
}

/// The answer to a [`HandoverQuery`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HandoverAnswer {
    /// The command must not run. The text is the message for the operator.
    Refused(String),
    /// `--to` matches no node, or several. The text is the message for the operator.
    UnknownNode(String),
    /// Every node has answered, and those that will win the elections are standbys.
    Verified,
    /// The reports neither rule out the handover nor show that it will go well.
    Unverified,
    /// The progress of each takeover, in the order of [`HandoverQuery::After`], and the names of the peers.
    Progress(Vec<Progress>, PeerNames),
}

/// The names of other nodes, by the source address of their adverts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerNames(HashMap<IpAddr, String>);

impl PeerNames {
    /// Returns the name of the node that advertises from `address`, or else the address.
    pub(crate) fn of(&self, address: IpAddr) -> String {
        self.0.get(&address).cloned().unwrap_or_else(|| address.to_string())
    }
}

/// How far another node has got with taking over an instance or sync group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Progress {
    /// The named node holds the VIPs and runs all services.
    Complete(String),
    /// The takeover is complete, but the new master has the failures or lacks the VIPs that the text describes.
    Failing(String),
    /// The new master may be a node that does not answer.
    Unknown,
    /// A node is working on the takeover. The text says what it is waiting for.
    Waiting(String),
    /// The takeover is incomplete for this reason, and no node is working on it.
    Stuck(String),
}

/// A sync group, or an instance that is in none. Commands move each as a whole.
struct Unit<'a> {
    name: &'a str,
    routers: Vec<&'a VirtualRouter<'a>>,
}

impl HandoverQuery {
    /// Answers the query from the latest reports.
    pub fn answer(&self, views: &[NodeView]) -> HandoverAnswer {
        let local = views.iter().position(NodeView::is_local);
        let Some((local, report)) = local.and_then(|local| Some((local, views[local].report()?))) else {
            return HandoverAnswer::Unverified;
        };
        let Assessment { mut routers, latent_splits, rivals, cluster, .. } = Assessment::of(views);
        add_election_peers(&mut routers, &cluster, local);
        let own = routers.iter().filter(|router| router.instances[local].is_some());
        let mut ungrouped: HashMap<&str, _> = own.clone().map(|router| (router.name, router)).collect();
        let mut units = Vec::new();
        for group in &report.settings.sync_groups {
            let members = group.members.iter().filter_map(|name| ungrouped.remove(name.as_str()));
            units.push(Unit { name: &group.name, routers: members.collect() });
        }
        let single = own.filter(|router| ungrouped.contains_key(router.name));
        units.extend(single.map(|router| Unit { name: router.name, routers: vec![router] }));

        let handover = HandoverReview { cluster, views, local };
        let target = match self {
            Self::Before { to, .. } | Self::After { to, .. } => {
                to.as_deref().and_then(|name| find_node(views, name))
            }
            Self::Rejoin { .. } => None,
        };
        match self {
            Self::Rejoin { names } => {
                let succession =
                    Succession::new(&handover.cluster, views, local, false, latent_splits, rivals);
                let foreign: Vec<_> =
                    routers.iter().filter(|router| router.instances[local].is_none()).collect();
                conclude(&select(&units, names), false, |unit| {
                    succession.forecast_rejoin(&unit.routers, &foreign)
                })
            }
            Self::Before { to: Some(name), .. } if target.is_none() => handover.unknown_node(name),
            Self::Before { names, release, .. } => handover.check(
                &units,
                names,
                target,
                &Succession::new(&handover.cluster, views, local, *release, latent_splits, rivals),
            ),
            Self::After { moved, peers, .. } => {
                let units: HashMap<&str, &Unit<'_>> = units.iter().map(|unit| (unit.name, unit)).collect();
                let progress = |name: &String| {
                    let unit = units.get(escape(name).as_str());
                    unit.map_or(Progress::Unknown, |unit| handover.progress(unit, target))
                };
                HandoverAnswer::Progress(moved.iter().map(progress).collect(), handover.names(peers))
            }
        }
    }
}

/// Returns the units that `names` select. An empty list selects all.
fn select<'a>(units: &'a [Unit<'a>], names: &[String]) -> Vec<&'a Unit<'a>> {
    let names: HashSet<String> = names.iter().map(|name| escape(name)).collect();
    let is_named = |unit: &&Unit<'_>| {
        names.is_empty()
            || names.contains(unit.name)
            || unit.routers.iter().any(|one| names.contains(one.name))
    };
    units.iter().filter(is_named).collect()
}

/// Combines the forecasts for `units`. One refusal stops the whole command.
fn conclude(
    units: &[&Unit<'_>],
    mut is_verified: bool,
    forecast: impl Fn(&Unit<'_>) -> Forecast,
) -> HandoverAnswer {
    let (mut lines, mut first_remedy) = (Vec::new(), None);
    for unit in units {
        match forecast(unit) {
            Forecast::Standby => {}
            Forecast::Unknown => is_verified = false,
            Forecast::Refused { reason, remedy } => {
                lines.push(format!("{}: {reason}", unit.name));
                first_remedy.get_or_insert(remedy);
            }
        }
    }
    let Some(remedy) = first_remedy else {
        return if is_verified { HandoverAnswer::Verified } else { HandoverAnswer::Unverified };
    };
    if let more @ 1.. = lines.len().saturating_sub(MAX_REFUSALS_SHOWN) {
        lines.truncate(MAX_REFUSALS_SHOWN);
        lines.push(format!("and {more} more"));
    }
    lines.push(format!("Nothing was changed. {remedy}."));
    HandoverAnswer::Refused(lines.join("\n"))
}

/// Adds to this node's virtual routers the instances that share no VIP with them, but have the same VRID and master.
/// They take part in the same election, so they can win it.
fn add_election_peers(routers: &mut [VirtualRouter<'_>], cluster: &Cluster<'_>, local: usize) {
    let election = |member: Member<'_>| {
        let master = if member.1.is(State::Master) { cluster.source(member) } else { member.1.master? };
        Some((cluster.settings(member)?.vrid, master))
    };
    let mut unmatched = HashMap::new();
    for router in routers.iter().filter(|router| router.instances[local].is_none()) {
        for (node, instance) in router.members() {
            if let Some(theirs) = election((node, instance)) {
                unmatched.insert((node, theirs), instance);
            }
        }
    }
    for router in routers {
        let Some(ours) = router.instances[local].and_then(|own| election((local, own))) else { continue };
        for (node, instance) in router.instances.iter_mut().enumerate() {
            *instance = instance.or_else(|| unmatched.get(&(node, ours)).copied());
        }
    }
}

/// Returns the index of the node that has this name, or this address in the `nodes` line.
fn find_node(views: &[NodeView], name: &str) -> Option<usize> {
    only_node(views, |view| {
        view.name() == Some(&escape(name))
            || name.parse() == Ok(view.address)
            || name.parse() == Ok(view.address.ip())
    })
}

/// Returns the index of the node that `matches`, unless several do.
fn only_node(views: &[NodeView], matches: impl Fn(&NodeView) -> bool) -> Option<usize> {
    let mut nodes = (0..views.len()).filter(|node| matches(&views[*node]));
    nodes.next().filter(|_| nodes.next().is_none())
}

/// The cluster as seen by the node that gives up its VIPs.
struct HandoverReview<'a> {
    cluster: Cluster<'a>,
    views: &'a [NodeView],
    local: usize,
}

impl HandoverReview<'_> {
    fn check(
        &self,
        units: &[Unit<'_>],
        names: &[String],
        target: Option<usize>,
        succession: &Succession<'_>,
    ) -> HandoverAnswer {
        let mut moved = select(units, names);
        moved.retain(|unit| unit.routers.iter().any(|router| self.is_held_here(router)));
        // `--to` runs only if it is verified, and the VRRP process has the best reply if there is nothing to move.
        let is_verified = !moved.is_empty() || target.is_some();
        conclude(&moved, is_verified, |unit| succession.forecast(&unit.routers, target))
    }

    fn is_held_here(&self, router: &VirtualRouter<'_>) -> bool {
        router.masters().any(|(node, _)| node == self.local)
    }

    fn unknown_node(&self, name: &str) -> HandoverAnswer {
        let labels: Vec<&str> = (0..self.views.len()).map(|node| self.cluster.label(node)).collect();
        HandoverAnswer::UnknownNode(format!(
            "\"{}\" is not the name or address of exactly one node; the nodes are {}",
            escape(name),
            labels.join(", ")
        ))
    }

    fn names(&self, peers: &[IpAddr]) -> PeerNames {
        let named = peers.iter().filter_map(|peer| {
            let node = only_node(self.views, |view| {
                let mut instances = view.report().into_iter().flat_map(|report| &report.instances);
                !view.is_local()
                    && (view.address.ip() == *peer || instances.any(|one| one.source == Some(*peer)))
            })?;
            Some((*peer, self.cluster.label(node).to_owned()))
        });
        PeerNames(named.collect())
    }

    /// Returns the progress of the member of `unit` that is furthest behind.
    fn progress(&self, unit: &Unit<'_>, target: Option<usize>) -> Progress {
        let rank = |progress: &Progress| match progress {
            Progress::Complete(_) => 0,
            Progress::Unknown => 1,
            Progress::Failing(_) => 2,
            Progress::Stuck(_) => 3,
            // Other members may be stuck only until this one has finished.
            Progress::Waiting(_) => 4,
        };
        let members = unit.routers.iter().map(|router| self.router_progress(router, target));
        let master = unit.routers.iter().find_map(|router| router.masters().next());
        let missing = master.and_then(|(node, _)| {
            unit.routers.iter().find_map(|router| self.cluster.missing_member(router, self.local, node))
        });
        members.chain(missing.map(Progress::Failing)).max_by_key(rank).unwrap_or(Progress::Unknown)
    }

    fn router_progress(&self, router: &VirtualRouter<'_>, target: Option<usize>) -> Progress {
        if self.is_held_here(router) {
            return Progress::Stuck("this node is MASTER".to_owned());
        }
        let masters: Vec<_> = router.masters().collect();
        if let Some(nodes) = self.cluster.list(masters.iter()).filter(|_| masters.len() > 1) {
            return Progress::Stuck(format!("{nodes} are MASTER at the same time"));
        }
        let mut peers = router.members().filter(|(node, _)| *node != self.local);
        let master = masters.first().copied();
        let is_waiting = |(_, instance): &(usize, &InstanceReport)| instance.waits_for.is_some();
        let Some((node, instance)) = master.or_else(|| peers.find(is_waiting)) else {
            if !self.cluster.is_complete() || matches!(Holder::of(router, &self.cluster), Holder::Address(_))
            {
                return Progress::Unknown;
            }
            let reasons =
                self.cluster.why_no_master(router.members().filter(|(node, _)| *node != self.local));
            return if reasons.is_empty() {
                Progress::Unknown
            } else {
                Progress::Stuck(format!("no node holds the VIP: {reasons}"))
            };
        };
        if let Some(target) = target.filter(|target| *target != node) {
            let [node, target] = [node, target].map(|node| self.cluster.label(node));
            return Progress::Stuck(format!("{node} took over instead of {target}"));
        }
        let own = router.instances[self.local];
        let missing = own.and_then(|own| self.cluster.missing_vips((node, instance), (self.local, own)));
        let node = self.cluster.label(node);
        let service = instance.services.iter().find(|service| !service.is(ServiceState::Running));
        match (&instance.waits_for, service) {
            (Some(what), _) => Progress::Waiting(format!("{node} is waiting for {what}")),
            (None, Some(service)) => {
                let text = format!("service {} is {} on {node}", service.name, service.state);
                if service.is(ServiceState::Starting) {
                    Progress::Waiting(text)
                } else {
                    Progress::Stuck(text)
                }
            }
            (None, None) if !instance.holds_vip => {
                Progress::Stuck(format!("a VIP or route is missing on {node}"))
            }
            (None, None) if instance.failing.is_empty() => {
                missing.map_or_else(|| Progress::Complete(node.to_owned()), Progress::Failing)
            }
            (None, None) => {
                let failing = instance.failing.iter().map(String::as_str).collect();
                Progress::Failing(Obstacle::Failing(failing).describe(node))
            }
        }
    }
}
