//! What this node knows about each entry of the `nodes` line.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use super::report::NodeReport;
use crate::api::Timestamp;

/// One node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeView {
    /// The node's metrics listener.
    pub address: SocketAddr,
    pub contact: Contact,
}

/// The result of the last poll of a node. Times are by this node's clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Contact {
    /// The node is this one.
    Local(Arc<NodeReport>),
    /// The node answered at the time `at`.
    Seen { report: Arc<NodeReport>, at: Timestamp },
    /// The node is unreachable, or runs keepalived.
    Unknown {
        /// A few words, bounded and escaped, such as `connection refused`.
        reason: String,
        since: Timestamp,
        /// The name in the node's last report, if it has ever answered.
        name: Option<String>,
        /// When the node last answered.
        last_seen: Option<Timestamp>,
        /// Whether all its instances were in maintenance then, and that was recent enough for a planned reboot.
        in_maintenance: bool,
    },
}

impl NodeView {
    /// Returns the node's report, or `None` if the node is unknown.
    pub fn report(&self) -> Option<&NodeReport> {
        match &self.contact {
            Contact::Local(report) | Contact::Seen { report, .. } => Some(report),
            Contact::Unknown { .. } => None,
        }
    }

    /// Returns the node's name, or `None` if it has never answered.
    pub fn name(&self) -> Option<&str> {
        match &self.contact {
            Contact::Local(report) | Contact::Seen { report, .. } => Some(&report.node),
            Contact::Unknown { name, .. } => name.as_deref(),
        }
    }

    pub fn is_local(&self) -> bool {
        matches!(self.contact, Contact::Local(_))
    }

    /// Whether not even the node's kernel has answered the last poll. A running host without vrrpd refuses the connection.
    pub(super) fn is_host_silent(&self) -> bool {
        let Contact::Unknown { reason, .. } = &self.contact else { return false };
        let silent = [ErrorKind::TimedOut, ErrorKind::HostUnreachable, ErrorKind::NetworkUnreachable];
        silent.iter().any(|kind| reason.starts_with(&kind.to_string()))
    }

    /// Whether the node is polled at `address`, or advertises from it.
    pub(super) fn has_address(&self, address: IpAddr) -> bool {
        let mut instances = self.report().into_iter().flat_map(|report| &report.instances);
        self.address.ip() == address || instances.any(|instance| instance.source == Some(address))
    }

    /// Converts a time in the node's report to this node's clock, so that the clocks need not be synchronized.
    pub(super) fn local_time(&self, reported: Timestamp) -> Timestamp {
        let Contact::Seen { report, at } = &self.contact else { return reported };
        Timestamp(at.0.checked_sub_signed(report.at.0.signed_duration_since(reported.0)).unwrap_or(at.0))
    }

    /// Names the node in a sentence. Nodes often share a `router_id`, and then the address tells them apart.
    pub(super) fn label(&self, all: &[Self]) -> String {
        let shares_host = all.iter().filter(|other| other.address.ip() == self.address.ip()).count() > 1;
        let address = if shares_host { self.address.to_string() } else { self.address.ip().to_string() };
        match self.name().filter(|name| !name.is_empty()) {
            None => address,
            Some(name) if all.iter().filter(|other| other.name() == Some(name)).count() > 1 => {
                format!("{name} ({address})")
            }
            Some(name) => name.to_owned(),
        }
    }
}
