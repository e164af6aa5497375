//! The JSON types for the verdict on the VIPs of an instance.

use serde::{Deserialize, Serialize};

use super::codes::FindingKind;
use super::common::Timestamp;
use super::finding::ClusterFinding;
use super::states::Verification;
use super::verdict::Verdict;

/// The state of an instance's VIPs in the whole cluster, as far as this node can observe it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VipStatus {
    /// The name of the instance.
    pub name: String,
    /// Which nodes hold the VIPs, and whether another could take over.
    pub verdict: VipVerdict,
    /// `critical` if clients are affected now. `warning` if clients may be affected, or if one more failure would
    /// affect them.
    pub severity: Verdict,
    /// The name or address of the node that holds the VIPs, if exactly one such node is known.
    pub holder: Option<String>,
    /// A one-sentence description that names the instance and the nodes.
    pub message: String,
    /// What the operator should do, if the verdict has a specific remedy.
    pub remedy: Option<String>,
    /// Whether a `client_probe` gets an answer from the VIP. Only `verified` shows that clients are served.
    #[serde(default)]
    pub verification: Verification,
    /// The node that ran the client probe, if `verification` is `verified` or `failed`.
    #[serde(default)]
    pub observer: Option<String>,
    /// The last completed outage that a client probe has observed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_outage: Option<Box<EndedOutage>>,
    /// Whether a client probe fails, and its observer is not known to be at fault.
    #[serde(skip)]
    pub(crate) is_unanswered: bool,
    /// Whether another node reports that the instance is flapping there.
    #[serde(skip)]
    pub(crate) is_peer_flapping: bool,
    /// The findings that are listed among this node's problems too. Each has a problem code.
    #[serde(skip)]
    pub(crate) problems: Vec<ClusterFinding>,
}

impl VipStatus {
    /// Whether the verdict shows an outage, or a difference between the nodes that predicts a split brain.
    pub(crate) fn is_alarming(&self) -> bool {
        self.severity == Verdict::Critical
            || self.problems.iter().any(|problem| problem.kind == FindingKind::ConfigDrift)
    }

    /// Returns what is known about the node `holder`, as in `served by lb1 (verified by lb2)` or `held by lb1`.
    pub fn holder_phrase(&self, holder: &str) -> String {
        match (&self.verification, &self.observer) {
            (Verification::Verified, Some(observer)) => {
                format!("served by {holder} (verified by {observer})")
            }
            _ => format!("held by {holder}"),
        }
    }
}

/// A time in which a client probe was failing. An observer keeps its last one until it is restarted or upgraded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedOutage {
    /// The name or address of the node that held the VIPs.
    pub holder: String,
    /// The node that ran the probe.
    pub observer: String,
    /// When the probe's first failed run began.
    pub since: Timestamp,
    /// When the probe succeeded again, the master changed, or the probe paused.
    pub until: Timestamp,
    /// The probe's last error.
    pub error: String,
}

/// The verdict on the VIPs of an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum VipVerdict {
    /// One node holds the VIPs, and another could take over.
    Served,
    /// One node holds the VIPs, and it is not known whether another could take over.
    StandbyUnknown,
    /// One node holds the VIPs, and no other could take over.
    NoStandby,
    /// A check or another tracked object is failing on the node that holds the VIPs, or the client probe fails.
    MasterFailing,
    /// The VIPs are on no node.
    NoMaster,
    /// The VIPs are on several nodes.
    SplitBrain,
    /// This node cannot observe the VIPs.
    #[serde(other)]
    Unknown,
}

impl VipVerdict {
    /// Returns the name used in JSON and in metric labels. It never changes.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Served => "served",
            Self::StandbyUnknown => "standby_unknown",
            Self::NoStandby => "no_standby",
            Self::MasterFailing => "master_failing",
            Self::NoMaster => "no_master",
            Self::SplitBrain => "split_brain",
            Self::Unknown => "unknown",
        }
    }
}
