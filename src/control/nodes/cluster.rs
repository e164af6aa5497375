//! The nodes of a cluster: their names in sentences, which are unknown, and whether their reports are simultaneous.

use std::collections::{BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};

use chrono::TimeDelta;
use vrrpd_model::cluster::{GroupSettings, InstanceSettings};

use super::finding::{Finding, FindingKind};
use super::missing_servers::MissingServers;
use super::report::InstanceReport;
use super::router::{Obstacle, VirtualRouter, shorten};
use super::view::{Contact, NodeView};

/// How long states must overlap to count as simultaneous. This node's own status may be cached for half as long.
const MIN_OVERLAP: TimeDelta = TimeDelta::milliseconds(500);

/// An instance, with the index of its node.
pub(super) type Member<'a> = (usize, &'a InstanceReport);

/// The nodes of a cluster, with their names in sentences.
#[derive(Debug)]
pub(super) struct Cluster<'a> {
    views: &'a [NodeView],
    labels: Vec<String>,
    /// For each node, the settings of each instance by its name.
    settings: Vec<HashMap<&'a str, &'a InstanceSettings>>,
    /// The virtual servers that are lost in a move, by the nodes `(from, to)`.
    missing_servers: HashMap<(usize, usize), MissingServers>,
    /// Whether `views` come from a `nodes` line. Otherwise there may be any number of other nodes.
    is_listed: bool,
}

impl<'a> Cluster<'a> {
    pub(super) fn new(views: &'a [NodeView]) -> Self {
        let labels = views.iter().map(|view| view.label(views)).collect();
        let settings = views.iter().map(|view| {
            let instances = view.report().into_iter().flat_map(|report| &report.settings.instances);
            instances.map(|one| (one.name.as_str(), one)).collect::<HashMap<_, _>>()
        });
        let known =
            || views.iter().enumerate().filter_map(|(node, view)| Some((node, &view.report()?.settings)));
        let missing_servers = known().flat_map(|(from, wanted)| {
            let others = known().filter(move |(to, _)| *to != from);
            others.filter_map(move |(to, held)| Some(((from, to), MissingServers::between(wanted, held)?)))
        });
        Self {
            views,
            labels,
            settings: settings.collect(),
            missing_servers: missing_servers.collect(),
            is_listed: true,
        }
    }

    /// Creates the cluster of a node without a `nodes` line.
    pub(super) fn unlisted(own: &'a NodeView) -> Self {
        Self { is_listed: false, ..Self::new(std::slice::from_ref(own)) }
    }

    pub(super) fn is_listed(&self) -> bool {
        self.is_listed
    }

    pub(super) fn label(&self, node: usize) -> &str {
        &self.labels[node]
    }

    pub(super) fn is_local(&self, node: usize) -> bool {
        self.views[node].is_local()
    }

    /// Returns the source address of a member's adverts. Reports of 0.1.0 lack it, but it is usually the polled address.
    pub(super) fn source(&self, (node, instance): Member<'_>) -> IpAddr {
        instance.source.unwrap_or(self.views[node].address.ip())
    }

    pub(super) fn settings(&self, (node, instance): Member<'_>) -> Option<&'a InstanceSettings> {
        self.settings[node].get(instance.name.as_str()).copied()
    }

    /// Describes the VIPs of `other` that are on no node while `master` is MASTER. Returns `None` if there are none, or
    /// if either node marks the difference as intended.
    pub(super) fn missing_vips(&self, master: Member<'_>, other: Member<'_>) -> Option<String> {
        let allows = |(node, instance): Member<'_>| {
            let report = self.views[node].report();
            let blocks = report.and_then(|report| report.settings.allowed_lints.get("addresses-differ"));
            blocks.is_some_and(|blocks| blocks.contains(&instance.name))
        };
        let (held, wanted) = (self.settings(master)?, self.settings(other)?);
        if held.vips().eq(wanted.vips()) || allows(master) || allows(other) {
            return None;
        }
        let held: BTreeSet<IpAddr> = held.vips().collect();
        let missing: Vec<String> =
            wanted.vips().filter(|vip| !held.contains(vip)).map(|vip| vip.to_string()).collect();
        (!missing.is_empty())
            .then(|| format!("the configuration of {} lacks {}", self.label(master.0), shorten(&missing)))
    }

    /// Describes the VIPs of `router` that are on no node once its sync group has moved from the node `from` to `to`,
    /// because `to` lacks that member. Returns `None` if there are none, or if either node allows the difference.
    pub(super) fn missing_member(
        &self,
        router: &VirtualRouter<'_>,
        from: usize,
        to: usize,
    ) -> Option<String> {
        let instance = router.instances[from].filter(|_| router.instances[to].is_none())?;
        let allows = |node: usize| {
            self.views[node]
                .report()
                .is_some_and(|one| one.settings.allowed_lints.contains_key("groups-differ"))
        };
        let takes_it_alone = |member: Member<'_>| {
            (member.1.is_electable() || member.1.holds_vip) && self.sync_group(member).is_none()
        };
        if allows(from) || allows(to) || router.members().any(takes_it_alone) {
            return None;
        }
        // The VIPs may have been moved to another instance.
        let is_missing =
            |vip: &IpAddr| self.settings[to].values().all(|one| one.vips().all(|held| held != *vip));
        let missing: Vec<String> =
            self.settings((from, instance))?.vips().filter(is_missing).map(|vip| vip.to_string()).collect();
        (!missing.is_empty()).then(|| {
            format!("the configuration of {} lacks {} ({})", self.label(to), instance.name, shorten(&missing))
        })
    }

    /// Describes the virtual servers that may be on a VIP of `other`, and that the node `master` lacks.
    pub(super) fn missing_servers(&self, master: usize, other: Member<'_>) -> Option<String> {
        let names = self.missing_servers.get(&(other.0, master))?.on(self.settings(other)?.vips());
        (!names.is_empty()).then(|| {
            format!("the configuration of {} lacks virtual server {}", self.label(master), shorten(&names))
        })
    }

    pub(super) fn sync_group(&self, (node, instance): Member<'_>) -> Option<&'a GroupSettings> {
        let groups = &self.views[node].report()?.settings.sync_groups;
        groups.iter().find(|group| group.members.contains(&instance.name))
    }

    /// Whether every node has answered.
    pub(super) fn is_complete(&self) -> bool {
        self.views.iter().all(|view| view.report().is_some())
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

    /// Describes the state of each of `members`, none of which is MASTER.
    pub(super) fn why_no_master<'m>(&self, members: impl Iterator<Item = Member<'m>>) -> String {
        let describe =
            |(node, instance): Member<'_>| match (&instance.waits_for, Obstacle::of(instance, None)) {
                (Some(what), _) => format!("{} is waiting for {what}", self.label(node)),
                (None, None | Some(Obstacle::NoAdverts(_))) => format!("{} is BACKUP", self.label(node)),
                (None, Some(obstacle)) => obstacle.describe(self.label(node)),
            };
        members.map(describe).collect::<Vec<_>>().join("; ")
    }

    /// Names the nodes of `members`, as in `lb1, lb2 and lb3`. Returns `None` if there are none.
    pub(super) fn list<'m>(&self, members: impl Iterator<Item = &'m Member<'m>>) -> Option<String> {
        let labels: Vec<&str> = members.map(|(node, _)| self.label(*node)).collect();
        let (last, others) = labels.split_last()?;
        Some(if others.is_empty() { (*last).to_owned() } else { format!("{} and {last}", others.join(", ")) })
    }

    /// Iterates over the unknown nodes, each with a clause that describes it and whether its absence is planned.
    pub(super) fn unknown(&self) -> impl Iterator<Item = (usize, String, bool)> {
        self.views.iter().enumerate().filter_map(|(node, view)| {
            let Contact::Unknown { reason, in_maintenance, .. } = &view.contact else { return None };
            let state = if *in_maintenance { "was in maintenance and is unknown" } else { "is unknown" };
            Some((node, format!("{} {state} ({reason})", self.label(node)), *in_maintenance))
        })
    }

    /// Whether there was a moment at which all `members` were in their reported states. Reports are taken at different
    /// times, so those from before and after a failover would otherwise show two masters or none.
    pub(super) fn are_simultaneous<'m>(&self, members: impl Iterator<Item = Member<'m>>) -> bool {
        let periods = members.filter_map(|(node, instance)| {
            let view = &self.views[node];
            let end = view.report()?.at;
            Some((view.local_time(instance.since.min(end)), view.local_time(end)))
        });
        let common = periods.reduce(|one, other| (one.0.max(other.0), one.1.min(other.1)));
        common.is_some_and(|(start, end)| end.0 - start.0 >= MIN_OVERLAP)
    }
}
