//! A conclusion that is drawn from the reports of all nodes.

use std::cmp::Reverse;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use vrrpd_proto::health::{Code, Severity};
use vrrpd_proto::vrrp::NodeAlert;

use super::codes::FindingKind;

/// A conclusion from comparing the nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterFinding {
    /// The stable name of the finding, such as `no_standby`.
    pub kind: FindingKind,
    /// The severity of the finding.
    pub severity: Severity,
    /// What the finding is about: usually the name of an instance or node.
    pub subject: String,
    /// A one-sentence description that names the instance and the nodes.
    pub message: String,
    /// What the operator should do, if there is specific advice.
    #[serde(skip)]
    pub(crate) remedy: Option<String>,
    /// This node's name for the instance that is affected, if it has one.
    #[serde(skip)]
    pub(crate) instance: Option<String>,
    /// The other node that is involved, or the first of several.
    #[serde(skip)]
    pub(crate) peer: Option<SocketAddr>,
    /// The alert that this node raises if the finding lasts. It is not set for an outage, whose alert follows from the
    /// verdict and therefore needs no `nodes` line.
    #[serde(skip)]
    pub(crate) alert: Option<NodeAlert>,
}

impl ClusterFinding {
    /// Creates a finding that has the usual severity of its problem code, and raises no alert. `message` must be
    /// bounded and escaped, and has no full stop.
    pub(crate) fn new(kind: FindingKind, subject: String, message: String) -> Self {
        let severity = kind.code().map_or(Severity::Warning, Code::severity);
        Self { kind, severity, subject, message, remedy: None, instance: None, peer: None, alert: None }
    }

    #[must_use]
    pub(crate) fn with_severity(self, severity: Severity) -> Self {
        Self { severity, ..self }
    }

    #[must_use]
    pub(crate) fn with_remedy(self, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(remedy.into()), ..self }
    }

    /// Whether clients are affected now.
    pub(crate) fn is_outage(&self) -> bool {
        self.severity == Severity::Critical
    }

    /// Returns a key that sorts the most serious findings first. It depends only on the severity and the kind.
    pub(crate) fn rank(&self) -> (Reverse<Severity>, u8) {
        let position = match self.kind {
            FindingKind::SplitBrain => 0,
            FindingKind::NoMaster => 1,
            FindingKind::MasterFailing => 2,
            FindingKind::NoStandby => 3,
            FindingKind::MasterUnreachable => 4,
            FindingKind::AdvertsMissing => 5,
            FindingKind::ClientProbeFailed => 6,
            FindingKind::ConfigDrift => 7,
            FindingKind::UnknownNode => 8,
            FindingKind::NodeDegraded => 9,
            FindingKind::Maintenance => 10,
            FindingKind::Other(_) => 11,
        };
        (Reverse(self.severity), position)
    }
}
