//! The nodes of a cluster: their names in sentences, which are unknown, and whether their reports are simultaneous.

use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::time::Duration;

use chrono::TimeDelta;

use super::report::{NodeReport, escape};
use super::router::{Member, VirtualRouter};
use super::view::{Contact, NodeView};
use crate::api::{ClusterFinding, FindingKind, Timestamp};

/// How long states must overlap to count as simultaneous. This node's own status may be cached for half as long.
const MIN_OVERLAP: TimeDelta = TimeDelta::milliseconds(500);

/// The nodes of a cluster. A node is identified by the index of its view.
#[derive(Debug)]
pub(super) struct Cluster<'a> {
    views: &'a [NodeView],
    labels: Vec<String>,
    /// Whether `views` come from a `nodes` line. Otherwise there may be any number of other nodes.
    is_listed: bool,
}

/// A node that cannot take over.
pub(super) struct UnavailableNode {
    pub(super) node: usize,
    /// A clause that names the node and the reason.
    pub(super) description: String,
    /// Whether the node is in maintenance or has another role.
    pub(super) is_planned: bool,
}

impl<'a> Cluster<'a> {
    pub(super) fn new(views: &'a [NodeView]) -> Self {
        Self { views, labels: views.iter().map(|view| view.label(views)).collect(), is_listed: true }
    }

    /// Creates the cluster of a node without a `nodes` line.
    pub(super) fn unlisted(own: &'a NodeView) -> Self {
        Self { is_listed: false, ..Self::new(std::slice::from_ref(own)) }
    }

    pub(super) fn is_listed(&self) -> bool {
        self.is_listed
    }

    /// Whether every node has answered.
    pub(super) fn is_complete(&self) -> bool {
        self.views.iter().all(|view| view.report().is_some())
    }

    pub(super) fn nodes(&self) -> Range<usize> {
        0..self.views.len()
    }

    pub(super) fn local(&self) -> Option<usize> {
        self.views.iter().position(NodeView::is_local)
    }

    pub(super) fn is_local(&self, node: usize) -> bool {
        self.views[node].is_local()
    }

    pub(super) fn report(&self, node: usize) -> Option<&'a NodeReport> {
        self.views[node].report()
    }

    /// Returns when the current report of another node first arrived.
    pub(super) fn received_at(&self, node: usize) -> Option<Timestamp> {
        if let Contact::Seen { at, .. } = self.views[node].contact { Some(at) } else { None }
    }

    pub(super) fn has_ever_answered(&self, node: usize) -> bool {
        self.views[node].name().is_some()
    }

    pub(super) fn label(&self, node: usize) -> &str {
        &self.labels[node]
    }

    /// Converts a time in the report of `node` to this node's clock.
    pub(super) fn local_time(&self, node: usize, reported: Timestamp) -> Timestamp {
        self.views[node].local_time(reported)
    }

    /// Returns when the report of `node` was made, by this node's clock.
    pub(super) fn reported_at(&self, node: usize) -> Option<Timestamp> {
        Some(self.local_time(node, self.report(node)?.at))
    }

    /// Returns how long ago a time in the report of `node` was. The newest report gives the current time.
    pub(super) fn age(&self, node: usize, reported: Timestamp) -> Duration {
        let now = self.nodes().filter_map(|node| self.reported_at(node)).max().unwrap_or(reported);
        (now.0 - self.local_time(node, reported).0).to_std().unwrap_or_default()
    }

    /// Names the nodes of `members`, as in `lb1, lb2 and lb3`.
    pub(super) fn list(&self, members: &[Member<'_>]) -> String {
        let labels: Vec<&str> = members.iter().map(|member| self.label(member.node)).collect();
        match labels.split_last() {
            Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
            _ => labels.concat(),
        }
    }

    /// Returns the source address of a member's adverts. If it reports none, that is the polled address.
    pub(super) fn source(&self, member: Member<'_>) -> IpAddr {
        member.report.source.unwrap_or(self.views[member.node].address.ip())
    }

    /// Returns this node's instance of `router`.
    pub(super) fn local_member<'m>(&self, router: &VirtualRouter<'m>) -> Option<Member<'m>> {
        router.member(self.local()?)
    }

    /// Returns the name of this node's instance among `members`.
    pub(super) fn local_name<'m>(&self, mut members: impl Iterator<Item = Member<'m>>) -> Option<String> {
        let local = members.find(|member| self.is_local(member.node))?;
        Some(local.report.name.clone())
    }

    /// Returns the address of the first of `nodes` that is not this node.
    pub(super) fn peer(&self, nodes: impl IntoIterator<Item = usize>) -> Option<SocketAddr> {
        let peer = nodes.into_iter().find(|node| !self.is_local(*node))?;
        Some(self.views[peer].address)
    }

    /// Creates a finding that raises no alert. Its sentence is the virtual router's name followed by `predicate`.
    pub(super) fn finding(
        &self,
        kind: FindingKind,
        router: &VirtualRouter<'_>,
        nodes: impl IntoIterator<Item = usize>,
        predicate: &str,
    ) -> ClusterFinding {
        let message = format!("{} {predicate}", router.name());
        ClusterFinding {
            instance: self.local_name(router.members()),
            peer: self.peer(nodes),
            ..ClusterFinding::new(kind, router.name().to_owned(), message)
        }
    }

    /// Returns the only node that has this name, or this address in the `nodes` line.
    pub(super) fn find_by_name(&self, name: &str) -> Option<usize> {
        self.only_node(|view| {
            view.name() == Some(&escape(name))
                || name.parse() == Ok(view.address)
                || name.parse() == Ok(view.address.ip())
        })
    }

    /// Returns the only other node that advertises from `source`.
    pub(super) fn find_by_source(&self, source: IpAddr) -> Option<usize> {
        self.only_node(|view| !view.is_local() && view.has_address(source))
    }

    fn only_node(&self, matches: impl Fn(&NodeView) -> bool) -> Option<usize> {
        let nodes: Vec<usize> = self.nodes().filter(|node| matches(&self.views[*node])).collect();
        if let [only] = nodes[..] { Some(only) } else { None }
    }

    /// Returns the node that sends adverts from `source`, if it used to answer polls and no longer does.
    pub(super) fn silent_advertiser(&self, source: IpAddr) -> Option<UnavailableNode> {
        let mut unknown = self.unknown_nodes();
        // Polls and adverts may use different networks. A single unknown node is then the only candidate.
        if unknown.len() > 1 {
            unknown.retain(|one| self.views[one.node].address.ip() == source);
        }
        unknown.pop().filter(|one| self.has_ever_answered(one.node))
    }

    /// Returns the nodes that give no report.
    pub(super) fn unknown_nodes(&self) -> Vec<UnavailableNode> {
        let mut unknown = Vec::new();
        for (node, view) in self.views.iter().enumerate() {
            let Contact::Unknown { reason, in_maintenance, .. } = &view.contact else { continue };
            let state = if *in_maintenance { "was in maintenance and is unknown" } else { "is unknown" };
            let description = format!("{} {state} ({reason})", self.label(node));
            unknown.push(UnavailableNode { node, description, is_planned: *in_maintenance });
        }
        unknown
    }

    /// Returns what to do about the first node that gives no report and is not in maintenance.
    pub(super) fn unknown_node_remedy(&self) -> Option<String> {
        let is_unplanned =
            |view: &NodeView| matches!(view.contact, Contact::Unknown { in_maintenance: false, .. });
        let view = self.views.iter().find(|view| is_unplanned(view))?;
        let (address, ip, port) = (view.address, view.address.ip(), view.address.port());
        if view.is_host_silent() {
            return Some(format!(
                "Check that the host {ip} is powered on and connected to the network. If it is, check that its firewall \
                 allows TCP port {port} from this node, and run `vrrpd status` there."
            ));
        }
        Some(format!(
            "Start vrrpd on {ip} if it is not running. Otherwise, check that it listens at {address} (`ss -ltn`), and \
             that its firewall allows TCP port {port} from this node."
        ))
    }

    pub(super) fn unknown_node_findings(&self) -> Vec<ClusterFinding> {
        let mut findings = Vec::new();
        for (view, label) in self.views.iter().zip(&self.labels) {
            let Contact::Unknown { reason, since, .. } = &view.contact else { continue };
            let message = format!("{label} is unknown since {}: {reason}", since.local("%Y-%m-%d %H:%M:%S"));
            let finding = ClusterFinding::new(FindingKind::UnknownNode, label.clone(), message);
            findings.push(ClusterFinding { peer: Some(view.address), ..finding });
        }
        findings
    }

    /// Whether there was a moment at which all `members` were in their reported states. Reports are taken at different
    /// times, so those from before and after a failover would otherwise show two masters or none.
    pub(super) fn are_simultaneous<'m>(&self, members: impl IntoIterator<Item = Member<'m>>) -> bool {
        let mut starts = Vec::new();
        let mut ends = Vec::new();
        for member in members {
            let view = &self.views[member.node];
            let Some(report) = view.report() else { continue };
            starts.push(view.local_time(member.report.since.min(report.at)));
            ends.push(view.local_time(report.at));
        }

        match (starts.iter().max(), ends.iter().min()) {
            (Some(start), Some(end)) => end.0 - start.0 >= MIN_OVERLAP,
            _ => false,
        }
    }
}
