//! The last replies of the nodes that `nodes` lists, and which of the addresses belong to the same daemon.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use chrono::{TimeDelta, Utc};
use vrrpd_host::random_u64;

use crate::api::Timestamp;
use crate::nodes::{Contact, NodeReport, NodeView};

/// Time after which a reply that is repeated with the same timestamp, as by a cache, counts as stale: two polls.
const MAX_REPORT_AGE: TimeDelta = TimeDelta::seconds(9);
/// How long a node that was in maintenance may be unknown before its absence counts as a failure.
const MAX_PLANNED_ABSENCE: TimeDelta = TimeDelta::hours(1);

/// The result of the last poll of each address in `nodes`.
#[derive(Debug)]
pub struct PolledNodes {
    /// A random identifier that this process puts into its reports.
    daemon_id: String,
    /// This node's `metrics` addresses.
    listeners: Vec<SocketAddr>,
    entries: Vec<Entry>,
}

#[derive(Debug)]
struct Entry {
    view: NodeView,
    /// Whether the address belongs to this daemon, and is therefore not polled.
    is_own: bool,
    /// Whether this node has changed since the address was last polled.
    is_uninformed: bool,
    /// The last report, and when it first arrived.
    last: Option<(Arc<NodeReport>, Timestamp)>,
}

impl Default for PolledNodes {
    fn default() -> Self {
        let daemon_id = format!("{:016x}", random_u64());
        Self { daemon_id, listeners: Vec::new(), entries: Vec::new() }
    }
}

impl PolledNodes {
    /// Applies the `nodes` and `metrics` lines of a configuration. An address that stays keeps its last reply.
    pub(super) fn configure(&mut self, nodes: &[SocketAddr], listeners: &[SocketAddr]) {
        let mut previous = std::mem::take(&mut self.entries);
        let entry = |address: &SocketAddr| {
            let kept = previous.iter().position(|entry| entry.view.address == *address);
            kept.map_or_else(|| Entry::new(*address), |index| previous.swap_remove(index))
        };
        self.entries = nodes.iter().map(entry).collect();
        self.listeners = listeners.to_vec();
    }

    pub fn is_enabled(&self) -> bool {
        !self.entries.is_empty()
    }

    pub(super) fn daemon_id(&self) -> &str {
        &self.daemon_id
    }

    /// Whether there are addresses, and none is known to be this daemon's.
    pub fn lacks_own_address(&self) -> bool {
        self.is_enabled() && !self.entries.iter().any(|entry| entry.is_own)
    }

    /// Recognizes this daemon's addresses without a connection, which a firewall or `control off` may prevent.
    /// `is_assigned` tells whether this host has an IP address. A listener alone proves nothing, because it may be
    /// bound to an address of another node.
    pub fn find_own_addresses(&mut self, is_assigned: impl Fn(IpAddr) -> bool) {
        for entry in &mut self.entries {
            let address = entry.view.address;
            let accepts = |listener: &SocketAddr| {
                let is_wildcard = listener.ip().is_unspecified() && listener.is_ipv4() == address.is_ipv4();
                listener.port() == address.port() && (is_wildcard || listener.ip() == address.ip())
            };
            entry.is_own |= is_assigned(address.ip())
                && (self.listeners.is_empty() || self.listeners.iter().any(accepts));
        }
    }

    /// Returns the addresses to poll.
    pub fn others(&self) -> Vec<SocketAddr> {
        self.entries.iter().filter(|entry| !entry.is_own).map(|entry| entry.view.address).collect()
    }

    /// Returns the address from which to poll `address`, unless the kernel may choose it. A node without `metrics` answers
    /// only the listed addresses, and the kernel may prefer a VIP.
    pub fn source_for(&self, address: SocketAddr) -> Option<IpAddr> {
        self.listed_source_for(address).filter(|_| self.listeners.is_empty())
    }

    /// Returns this node's address in `nodes` from which it can reach `address`, if there is exactly one.
    pub fn listed_source_for(&self, address: SocketAddr) -> Option<IpAddr> {
        let own = self.entries.iter().filter(|entry| entry.is_own).map(|entry| entry.view.address.ip());
        let sources: Vec<IpAddr> = own.filter(|own| own.is_ipv4() == address.is_ipv4()).collect();
        match sources[..] {
            [only] if only.is_loopback() == address.ip().is_loopback() => Some(only),
            _ => None,
        }
    }

    /// Records that a command or an outage has changed this node, which the next poll of each other node must announce.
    pub fn record_change(&mut self) {
        for entry in &mut self.entries {
            entry.is_uninformed = true;
        }
    }

    /// Returns whether this poll of `address` must announce a change.
    pub fn take_announcement(&mut self, address: SocketAddr) -> bool {
        let entry = self.entries.iter_mut().find(|entry| entry.view.address == address);
        entry.is_some_and(|entry| std::mem::take(&mut entry.is_uninformed))
    }

    /// Records a node's report, or why there is none. The reason must be bounded and escaped.
    pub fn record(&mut self, address: SocketAddr, result: Result<NodeReport, String>) {
        self.record_at(address, result, Timestamp(Utc::now()));
    }

    /// Like [`Self::record`], for a result that has arrived at `now`.
    pub fn record_at(&mut self, address: SocketAddr, result: Result<NodeReport, String>, now: Timestamp) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.view.address == address) {
            entry.record(result, now);
        }
    }

    /// Returns the view of this node if it is not listed.
    pub(super) fn own_view(&self, own: NodeReport) -> NodeView {
        let address = self.listeners.first().copied().unwrap_or((Ipv4Addr::UNSPECIFIED, 0).into());
        NodeView { address, contact: Contact::Local(Arc::new(own)) }
    }

    /// Returns one view for each daemon, in the order of `nodes`. `own` is this node's report. This node comes first if
    /// it is not listed.
    pub(super) fn views(&self, own: NodeReport) -> Vec<NodeView> {
        let own = self.own_view(own);
        let own_daemon = own.report().and_then(daemon_of);
        let mut daemons: Vec<(_, NodeView)> = Vec::new();
        for entry in &self.entries {
            let daemon = entry.last.as_ref().and_then(|(report, _)| daemon_of(report));
            let (daemon, view) = if entry.is_own || daemon == own_daemon {
                (own_daemon, NodeView { address: entry.view.address, ..own.clone() })
            } else {
                (daemon, entry.view.clone())
            };
            match daemons.iter_mut().find(|(other, _)| daemon.is_some() && *other == daemon) {
                Some((_, first)) if first.report().is_none() && view.report().is_some() => *first = view,
                Some(_) => {}
                None => daemons.push((daemon, view)),
            }
        }
        let mut views: Vec<NodeView> = daemons.into_iter().map(|(_, view)| view).collect();
        if !views.iter().any(NodeView::is_local) {
            views.insert(0, own);
        }
        views
    }
}

impl Entry {
    fn new(address: SocketAddr) -> Self {
        let (reason, since) = ("not polled yet".to_owned(), Timestamp(Utc::now()));
        let contact = Contact::Unknown { reason, since, last_seen: None, name: None, in_maintenance: false };
        Self { view: NodeView { address, contact }, is_own: false, is_uninformed: false, last: None }
    }

    fn record(&mut self, result: Result<NodeReport, String>, now: Timestamp) {
        self.view.contact =
            result.and_then(|report| self.accept(report, now)).unwrap_or_else(|reason| Contact::Unknown {
                reason,
                since: if let Contact::Unknown { since, .. } = self.view.contact { since } else { now },
                name: self.view.name().map(str::to_owned),
                last_seen: self.last.as_ref().map(|(_, at)| *at),
                in_maintenance: self.last.as_ref().is_some_and(|(report, at)| {
                    let instances = &report.instances;
                    now.0 - at.0 < MAX_PLANNED_ABSENCE
                        && !instances.is_empty()
                        && instances.iter().all(|one| one.maintenance)
                }),
            });
    }

    fn accept(&mut self, report: NodeReport, now: Timestamp) -> Result<Contact, String> {
        self.last.take_if(|(last, _)| **last != report);
        let (report, at) = self.last.get_or_insert_with(|| (Arc::new(report), now)).clone();
        match now.0 - at.0 {
            age if age > MAX_REPORT_AGE => Err(format!("its report is {} s old", age.num_seconds())),
            _ => Ok(Contact::Seen { report, at }),
        }
    }
}

/// Returns the identifier and the name of the daemon that has made a report.
fn daemon_of(report: &NodeReport) -> Option<(&str, &str)> {
    (!report.daemon_id.is_empty()).then_some((&report.daemon_id, &report.node))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn address(host: u8) -> SocketAddr {
        ([10, 0, 0, host], 9165).into()
    }

    fn report(name: &str, id: &str) -> NodeReport {
        let at = "2026-01-01T00:00:00Z";
        let report = json!({
            "schema": 1, "node": name, "version": "1", "daemon_id": id, "at": at, "instances": [], "settings": {},
        });
        serde_json::from_value(report).unwrap()
    }

    fn nodes(hosts: &[u8], listeners: &[SocketAddr]) -> PolledNodes {
        let mut nodes = PolledNodes::default();
        nodes.configure(&hosts.iter().copied().map(address).collect::<Vec<_>>(), listeners);
        nodes
    }

    /// Returns the last byte of each view's address, with `L` for this node, `S` for a reply and `?` for none.
    fn summary(nodes: &PolledNodes) -> String {
        let describe = |view: NodeView| {
            let contact = match view.contact {
                Contact::Local(_) => 'L',
                Contact::Seen { .. } => 'S',
                Contact::Unknown { .. } => '?',
            };
            format!("{}{contact}", view.address.ip().to_string().rsplit('.').next().unwrap())
        };
        nodes.views(report("lb", "own")).into_iter().map(describe).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn this_node_is_recognized_by_its_listeners_or_by_its_reply() {
        let wildcard = |port| SocketAddr::from(([0, 0, 0, 0], port));
        for (listeners, expected) in [
            (vec![wildcard(9165)], "1? 2L"),
            (vec![address(1), address(2)], "1? 2L"),
            (vec![wildcard(9166)], "0L 1? 2?"),
        ] {
            let mut nodes = nodes(&[1, 2], &listeners);
            nodes.find_own_addresses(|ip| ip == address(2).ip());
            assert_eq!(summary(&nodes), expected, "{listeners:?}");
        }
        let mut nodes = nodes(&[1, 2, 3], &[]);
        for (host, id) in [(1, "other"), (2, "own"), (3, "own")] {
            nodes.record(address(host), Ok(report("lb", id)));
        }
        assert_eq!(summary(&nodes), "1S 2L");
    }

    #[test]
    fn a_node_with_two_addresses_is_unknown_only_if_both_fail() {
        let mut nodes = nodes(&[2, 3], &[address(1)]);
        for host in [2, 3] {
            nodes.record(address(host), Ok(report("lb2", "other")));
        }
        assert_eq!(summary(&nodes), "1L 2S");
        nodes.record(address(2), Err("refused".to_owned()));
        assert_eq!(summary(&nodes), "1L 3S");
        nodes.record(address(3), Err("refused".to_owned()));
        assert_eq!(summary(&nodes), "1L 2?");
    }

    #[test]
    fn a_repeated_report_becomes_stale_and_its_maintenance_expires() {
        let (mut entry, mut report) = (Entry::new(address(2)), report("lb2", "other"));
        let instance =
            json!({"name": "web", "state": "backup", "since": report.at, "priority": 1, "maintenance": true});
        report.instances.push(serde_json::from_value(instance).unwrap());
        for (seconds, expected) in [
            (0, "Seen"),
            (5, "Seen"),
            (10, "10 s old"),
            (60, "maintenance: true"),
            (3600, "maintenance: false"),
        ] {
            entry.record(Ok(report.clone()), Timestamp(report.at.0 + TimeDelta::seconds(seconds)));
            let contact = format!("{:?}", entry.view.contact);
            assert!(contact.contains(expected), "{seconds}: {contact}");
        }
    }

    #[test]
    fn an_unknown_node_keeps_its_name_and_time_across_polls_and_reloads() {
        let mut nodes = nodes(&[2], &[]);
        nodes.record(address(2), Ok(report("lb2", "other")));
        nodes.record(address(2), Err("refused".to_owned()));
        let first = nodes.entries[0].view.clone();
        nodes.configure(&[address(3), address(2)], &[]);
        nodes.record(address(2), Err("refused".to_owned()));
        assert_eq!((&nodes.entries[1].view, first.name()), (&first, Some("lb2")));
    }
}
