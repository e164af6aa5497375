//! A conclusion that is drawn from the reports of all nodes.

use std::net::SocketAddr;

use crate::api::ReportedFindingKind;
use vrrpd_proto::health::Severity;

/// Something that is wrong with the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub kind: FindingKind,
    /// What the finding is about: the name of a virtual router, sync group or node, or a virtual server.
    pub subject: String,
    /// This node's name for the instance that is affected, if it has one.
    pub instance: Option<String>,
    /// The other node that is involved, or the first of several.
    pub peer: Option<SocketAddr>,
    /// Whether this node raises an alert if the finding lasts.
    pub alerts: bool,
    /// One sentence without a full stop, bounded and escaped.
    pub text: String,
}

/// The kinds of [`Finding`], the most serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FindingKind {
    /// A VIP is on several nodes.
    SplitBrain,
    /// No node holds the VIP.
    NoMaster,
    /// A check has been failing on the master, and no failover has followed.
    ServiceDown,
    /// Something else that the master tracks is failing, a failover may still follow, or only backups have a VIP or a
    /// virtual server.
    MasterFailing,
    /// No other node could take over from the master.
    NoStandby,
    /// The running configurations differ in a way that `vrrpd check --cluster` reports.
    ConfigDrift,
    /// A node does not answer.
    UnknownNode,
    /// A switchover to a node would be refused, but a standby is not known to be missing.
    NodeDegraded,
    /// A node is in maintenance.
    Maintenance,
}

impl From<FindingKind> for ReportedFindingKind {
    fn from(kind: FindingKind) -> Self {
        match kind {
            FindingKind::SplitBrain => Self::SplitBrain,
            FindingKind::NoMaster => Self::NoMaster,
            FindingKind::ServiceDown | FindingKind::MasterFailing => Self::MasterFailing,
            FindingKind::NoStandby => Self::NoStandby,
            FindingKind::ConfigDrift => Self::ConfigDrift,
            FindingKind::UnknownNode => Self::UnknownNode,
            FindingKind::NodeDegraded => Self::NodeDegraded,
            FindingKind::Maintenance => Self::Maintenance,
        }
    }
}

impl FindingKind {
    pub fn severity(self) -> Severity {
        if matches!(self, Self::SplitBrain | Self::NoMaster | Self::ServiceDown) {
            Severity::Critical
        } else {
            Severity::Warning
        }
    }
}
