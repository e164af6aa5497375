//! Judges the state of one virtual router across the nodes: who holds its VIPs, and who could take over.

use std::net::SocketAddr;

use vrrpd_proto::vrrp::State;

use super::finding::{Finding, FindingKind};
use super::report::InstanceReport;
use super::router::{Obstacle, VirtualRouter};
use super::view::{Contact, NodeView};

/// An instance, with the index of its node.
pub(super) type Member<'a> = (usize, &'a InstanceReport);

/// The nodes of a cluster, with their names in sentences.
pub(super) struct Cluster<'a> {
    views: &'a [NodeView],
    labels: Vec<String>,
}

impl<'a> Cluster<'a> {
    pub(super) fn new(views: &'a [NodeView]) -> Self {
        Self { views, labels: views.iter().map(|view| view.label(views)).collect() }
    }

    pub(super) fn label(&self, node: usize) -> &str {
        &self.labels[node]
    }

    pub(super) fn is_local(&self, node: usize) -> bool {
        self.views[node].is_local()
    }

    /// Whether every node has answered.
    pub(super) fn is_complete(&self) -> bool {
        self.unknown().next().is_none()
    }

    /// Returns the name of this node's instance among `members`.
    pub(super) fn local_name<'m>(&self, members: impl IntoIterator<Item = Member<'m>>) -> Option<String> {
        members.into_iter().find(|(node, _)| self.is_local(*node)).map(|(_, instance)| instance.name.clone())
    }

    /// Returns the address of the first of `nodes` that is not this node.
    pub(super) fn peer(&self, nodes: impl IntoIterator<Item = usize>) -> Option<SocketAddr> {
        nodes.into_iter().find(|node| !self.is_local(*node)).map(|node| self.views[node].address)
    }

    pub(super) fn unknown_nodes(&self) -> impl Iterator<Item = Finding> {
        self.views.iter().zip(&self.labels).filter_map(|(view, label)| {
            let Contact::Unknown { reason, since, .. } = &view.contact else { return None };
            Some(Finding {
                kind: FindingKind::UnknownNode,
                subject: label.clone(),
                instance: None,
                peer: Some(view.address),
                alerts: false,
                text: format!("{label} is unknown since {}: {reason}", since.local("%Y-%m-%d %H:%M:%S")),
            })
        })
    }

    /// Returns the findings for one virtual router. `is_held_elsewhere` is set if a virtual router with another VRID
    /// may hold its VIP.
    pub(super) fn assess(&self, router: &VirtualRouter<'_>, is_held_elsewhere: bool) -> Vec<Finding> {
        let masters: Vec<Member<'_>> = router.masters().collect();
        match masters[..] {
            [] if self.is_complete() && !is_held_elsewhere => self.no_master(router).into_iter().collect(),
            [] => self.degraded(router, None),
            [(node, master)] => {
                let mut findings = if router.standbys() == 0 {
                    vec![self.no_standby(router, (node, master))]
                } else {
                    self.degraded(router, Some(master))
                };
                if !master.holds_vip {
                    let text =
                        format!("is MASTER on {}, but a VIP or route is missing there", self.label(node));
                    findings.push(self.finding(FindingKind::NoMaster, router, [node], &text));
                }
                findings
            }
            _ => self.split_brain(router.name, &masters).into_iter().collect(),
        }
    }

    /// Returns a finding if several of `masters` have held the VIPs of `subject` at the same time.
    pub(super) fn split_brain(&self, subject: &str, masters: &[Member<'_>]) -> Option<Finding> {
        let overlaps = |one: &Member<'_>| {
            masters.iter().any(|other| other.0 != one.0 && self.are_simultaneous([*one, *other].into_iter()))
        };
        let masters: Vec<Member<'_>> = masters.iter().copied().filter(overlaps).collect();
        let holders = self.list(masters.iter())?;
        let advice = match self.list(masters.iter().filter(|(_, instance)| instance.adverts_blocked)) {
            Some(nodes) => format!("incoming adverts are dropped on {nodes}, so run `vrrpd doctor` there"),
            None => "run `vrrpd doctor` on these nodes".to_owned(),
        };
        let instance = self.local_name(masters.iter().copied());
        Some(Finding {
            kind: FindingKind::SplitBrain,
            subject: subject.to_owned(),
            alerts: instance.is_some(),
            instance,
            peer: self.peer(masters.iter().map(|(node, _)| *node)),
            text: format!("{subject} has a split brain: the VIP is on {holders}; {advice}"),
        })
    }

    fn no_master(&self, router: &VirtualRouter<'_>) -> Option<Finding> {
        self.are_simultaneous(router.members()).then(|| {
            let text = format!("is on no node: {}", self.why_no_master(router.members()));
            self.finding(FindingKind::NoMaster, router, router.members().map(|(node, _)| node), &text)
        })
    }

    /// Describes the state of each of `members`, none of which is MASTER.
    pub(super) fn why_no_master<'m>(&self, members: impl Iterator<Item = Member<'m>>) -> String {
        let describe =
            |(node, instance): Member<'_>| match (&instance.waits_for, Obstacle::of(instance, None)) {
                (Some(what), _) => format!("{} is waiting for {what}", self.label(node)),
                (None, Some(obstacle)) => obstacle.describe(self.label(node)),
                (None, None) => format!("{} is BACKUP", self.label(node)),
            };
        members.map(describe).collect::<Vec<_>>().join("; ")
    }

    fn no_standby(&self, router: &VirtualRouter<'_>, (holder, master): Member<'_>) -> Finding {
        let obstacles: Vec<_> = obstacles(router, Some(master)).collect();
        let is_planned = self.is_complete()
            && !obstacles.is_empty()
            && obstacles.iter().all(|(_, obstacle)| *obstacle == Obstacle::Maintenance);
        let mut reasons: Vec<(usize, String)> =
            obstacles.iter().map(|(node, obstacle)| (*node, obstacle.describe(self.label(*node)))).collect();
        reasons.extend(
            self.unknown().map(|(node, why)| (node, format!("{} is unknown ({why})", self.label(node)))),
        );
        let (nodes, mut reasons): (Vec<usize>, Vec<String>) = reasons.into_iter().unzip();
        if reasons.is_empty() {
            reasons.push("no other node has an instance with the same VRID and VIP".to_owned());
        }
        let kind = if is_planned { FindingKind::Maintenance } else { FindingKind::NoStandby };
        let finding = self.finding(kind, router, nodes, &format!("has no standby: {}", reasons.join("; ")));
        Finding { alerts: !is_planned && self.is_local(holder), ..finding }
    }

    /// Returns a finding for each node that could not take over from `master`, although another node can or may.
    fn degraded(&self, router: &VirtualRouter<'_>, master: Option<&InstanceReport>) -> Vec<Finding> {
        let finding = |(node, obstacle): (usize, Obstacle<'_>)| {
            let kind = if obstacle == Obstacle::Maintenance {
                FindingKind::Maintenance
            } else {
                FindingKind::NodeDegraded
            };
            let text =
                format!("cannot move to {}: {}", self.label(node), obstacle.describe(self.label(node)));
            self.finding(kind, router, [node], &text)
        };
        obstacles(router, master).map(finding).collect()
    }

    /// Creates a finding that raises no alert. Its sentence is the virtual router's name followed by `predicate`.
    fn finding(
        &self,
        kind: FindingKind,
        router: &VirtualRouter<'_>,
        nodes: impl IntoIterator<Item = usize>,
        predicate: &str,
    ) -> Finding {
        Finding {
            kind,
            subject: router.name.to_owned(),
            instance: self.local_name(router.members()),
            peer: self.peer(nodes),
            alerts: false,
            text: format!("{} {predicate}", router.name),
        }
    }

    /// Names the nodes of `members`, as in `lb1, lb2 and lb3`. Returns `None` if there are none.
    fn list<'m>(&self, members: impl Iterator<Item = &'m Member<'m>>) -> Option<String> {
        let labels: Vec<&str> = members.map(|(node, _)| self.label(*node)).collect();
        let (last, others) = labels.split_last()?;
        Some(if others.is_empty() { (*last).to_owned() } else { format!("{} and {last}", others.join(", ")) })
    }

    /// Iterates over the unknown nodes, each with the reason.
    fn unknown(&self) -> impl Iterator<Item = (usize, &str)> {
        self.views.iter().enumerate().filter_map(|(node, view)| match &view.contact {
            Contact::Unknown { reason, .. } => Some((node, reason.as_str())),
            Contact::Local(_) | Contact::Seen { .. } => None,
        })
    }

    /// Whether there was a moment at which all `members` were in their reported states. Reports are taken at different
    /// times, so those from before and after a failover would otherwise show two masters or none.
    fn are_simultaneous<'m>(&self, members: impl Iterator<Item = Member<'m>>) -> bool {
        let periods = members.filter_map(|(node, instance)| {
            let view = &self.views[node];
            let end = view.report()?.at;
            Some((view.local_time(instance.since.min(end)), view.local_time(end)))
        });
        let common = periods.reduce(|one, other| (one.0.max(other.0), one.1.min(other.1)));
        common.is_some_and(|(start, end)| start <= end)
    }
}

/// Iterates over the nodes that are not MASTER and could not take over from `master`.
fn obstacles<'r>(
    router: &VirtualRouter<'r>,
    master: Option<&InstanceReport>,
) -> impl Iterator<Item = (usize, Obstacle<'r>)> {
    let others = router.members().filter(|(_, instance)| !instance.is(State::Master));
    others.filter_map(move |(node, instance)| Some((node, Obstacle::of(instance, master)?)))
}
