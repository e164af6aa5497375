//! A conclusion that is drawn from the reports of all nodes.

use std::net::SocketAddr;

use crate::api::ReportedFindingKind;
use vrrpd_proto::health::{Code, Severity};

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
    /// What to do, if the usual remedy of the alert does not apply.
    pub remedy: Option<String>,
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
    /// The client probe fails on every node that runs it.
    ClientProbeFailed,
    /// Something else that the master tracks is failing, a failover may still follow, or only backups have a VIP or a
    /// virtual server.
    MasterFailing,
    /// No other node could take over from the master.
    NoStandby,
    /// The master still advertises, but no longer answers polls.
    MasterUnreachable,
    /// A member of a sync group does not hear the master that the other members hear.
    AdvertsMissing,
    /// The client probe fails on one node, but succeeds on another.
    ObserverFailing,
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
            FindingKind::ClientProbeFailed | FindingKind::ObserverFailing => Self::ClientProbeFailed,
            FindingKind::MasterUnreachable => Self::MasterUnreachable,
            FindingKind::AdvertsMissing => Self::AdvertsMissing,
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
        if self.outage_code().is_some() { Severity::Critical } else { Severity::Warning }
    }

    /// Returns the problem code of a finding that means that clients are affected.
    pub(super) fn outage_code(self) -> Option<Code> {
        match self {
            Self::SplitBrain => Some(Code::SplitBrain),
            Self::NoMaster => Some(Code::NoMaster),
            Self::ServiceDown => Some(Code::MasterFailing),
            Self::ClientProbeFailed => Some(Code::ClientProbeFailed),
            _ => None,
        }
    }
}
