//! Judges from the other nodes' reports whether `switchover` or `maintenance` may begin, and whether it has succeeded.

use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};
use vrrpd_proto::takeover::services::ServiceState;
use vrrpd_proto::vrrp::State;

use super::assessment::Assessment;
use super::cluster::Cluster;
use super::report::{InstanceReport, escape};
use super::router::{Obstacle, VirtualRouter};
use super::view::NodeView;

/// Limit on the instances and sync groups that a refusal names.
const MAX_REFUSALS_SHOWN: usize = 20;

/// What a command needs to know about the other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HandoverQuery {
    /// Whether another node can take over these instances and sync groups. An empty list means all.
    Before(Vec<String>),
    /// Whether another node has taken over these sync groups and ungrouped instances.
    After(Vec<String>),
}

/// The answer to a [`HandoverQuery`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HandoverAnswer {
    /// No other node can take over. The text is the message for the operator.
    Refused(String),
    /// Every node has answered, and those that will win the elections are standbys.
    Verified,
    /// The reports neither rule out the handover nor show that it will go well.
    Unverified,
    /// The progress of each takeover, in the order of [`HandoverQuery::After`].
    Progress(Vec<Progress>),
}

/// How far another node has got with taking over an instance or sync group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Progress {
    /// The named node holds the VIPs and runs all services.
    Complete(String),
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
        let routers = Assessment::of(views).routers;
        let own = routers.iter().filter(|router| router.instances[local].is_some());
        let mut ungrouped: HashMap<&str, _> = own.clone().map(|router| (router.name, router)).collect();
        let mut units = Vec::new();
        for group in &report.settings.sync_groups {
            let members = group.members.iter().filter_map(|name| ungrouped.remove(name.as_str()));
            units.push(Unit { name: &group.name, routers: members.collect() });
        }
        let single = own.filter(|router| ungrouped.contains_key(router.name));
        units.extend(single.map(|router| Unit { name: router.name, routers: vec![router] }));

        let handover = Handover { cluster: Cluster::new(views), local, count: views.len() };
        match self {
            Self::Before(names) => handover.check(&units, names),
            Self::After(names) => {
                let units: HashMap<&str, &Unit<'_>> = units.iter().map(|unit| (unit.name, unit)).collect();
                let progress = |name: &String| {
                    units.get(escape(name).as_str()).map_or(Progress::Unknown, |unit| handover.progress(unit))
                };
                HandoverAnswer::Progress(names.iter().map(progress).collect())
            }
        }
    }
}

/// The cluster as seen by the node that gives up its VIPs.
struct Handover<'a> {
    cluster: Cluster<'a>,
    local: usize,
    count: usize,
}

impl Handover<'_> {
    fn check(&self, units: &[Unit<'_>], names: &[String]) -> HandoverAnswer {
        if !self.cluster.is_complete() {
            return HandoverAnswer::Unverified;
        }
        let names: HashSet<String> = names.iter().map(|name| escape(name)).collect();
        let is_named = |unit: &&Unit<'_>| {
            names.is_empty()
                || names.contains(unit.name)
                || unit.routers.iter().any(|one| names.contains(one.name))
        };
        let is_held = |unit: &&Unit<'_>| unit.routers.iter().any(|router| self.is_held_here(router));
        let moved: Vec<&Unit<'_>> = units.iter().filter(is_named).filter(is_held).collect();
        let mut lines: Vec<String> = moved.iter().filter_map(|unit| self.refusal(unit)).collect();
        if lines.is_empty() {
            let mut routers = moved.iter().flat_map(|unit| &unit.routers);
            let is_verified = !moved.is_empty() && routers.all(|router| self.is_successor_a_standby(router));
            return if is_verified { HandoverAnswer::Verified } else { HandoverAnswer::Unverified };
        }
        if let more @ 1.. = lines.len().saturating_sub(MAX_REFUSALS_SHOWN) {
            lines.truncate(MAX_REFUSALS_SHOWN);
            lines.push(format!("and {more} more"));
        }
        lines.push("Nothing was changed. Repair another node, or add --force to go ahead anyway.".to_owned());
        HandoverAnswer::Refused(lines.join("\n"))
    }

    fn is_held_here(&self, router: &VirtualRouter<'_>) -> bool {
        router.masters().any(|(node, _)| node == self.local)
    }

    /// Returns why no other node can take over `unit`, or `None` if one may. If no listed node has the instance, the
    /// partner may be one that is not listed.
    fn refusal(&self, unit: &Unit<'_>) -> Option<String> {
        let has_unit = |node: &usize| unit.routers.iter().any(|router| router.instances[*node].is_some());
        let partners = (0..self.count).filter(|node| *node != self.local).filter(has_unit);
        let reasons = partners.map(|node| {
            let mut obstacles = unit
                .routers
                .iter()
                .filter_map(|router| Obstacle::of(router.instances[node]?, router.instances[self.local]));
            // A node that is starting may be ready in time, and one that is MASTER too already has the VIP.
            let lasting =
                obstacles.find(|obstacle| !matches!(obstacle, Obstacle::State(one) if !one.is(State::Fault)));
            Some(lasting?.describe(self.cluster.label(node)))
        });
        let reasons: Vec<String> = reasons.collect::<Option<_>>()?;
        (!reasons.is_empty())
            .then(|| format!("{}: no other node can take over: {}", unit.name, reasons.join("; ")))
    }

    /// Whether the backups with the highest priority, of which one wins the election, are standbys.
    fn is_successor_a_standby(&self, router: &VirtualRouter<'_>) -> bool {
        let candidates = || {
            let instances = router.members().map(|(_, instance)| instance);
            instances.filter(|one| one.is(State::Backup) && !one.maintenance && !one.abstains)
        };
        let Some(highest) = candidates().map(|one| one.priority).max() else { return false };
        let mut successors = candidates().filter(|one| one.priority == highest);
        successors.all(|one| Obstacle::of(one, router.instances[self.local]).is_none())
    }

    /// Returns the progress of the member of `unit` that is furthest behind.
    fn progress(&self, unit: &Unit<'_>) -> Progress {
        let rank = |progress: &Progress| match progress {
            Progress::Complete(_) => 0,
            Progress::Unknown => 1,
            Progress::Stuck(_) => 2,
            // Other members may be stuck only until this one has finished.
            Progress::Waiting(_) => 3,
        };
        let members = unit.routers.iter().map(|router| self.router_progress(router));
        members.max_by_key(rank).unwrap_or(Progress::Unknown)
    }

    fn router_progress(&self, router: &VirtualRouter<'_>) -> Progress {
        if self.is_held_here(router) {
            return Progress::Stuck("this node is MASTER".to_owned());
        }
        let mut peers = router.members().filter(|(node, _)| *node != self.local);
        let master = router.masters().next();
        let is_waiting = |(_, instance): &(usize, &InstanceReport)| instance.waits_for.is_some();
        let Some((node, instance)) = master.or_else(|| peers.find(is_waiting)) else {
            if !self.cluster.is_complete() {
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
            (None, None) if instance.holds_vip => Progress::Complete(node.to_owned()),
            (None, None) => Progress::Stuck(format!("a VIP or route is missing on {node}")),
        }
    }
}
