//! The JSON types for the verdict on the VIPs of an instance.

use serde::{Deserialize, Serialize};

use super::verdict::Verdict;

/// The state of an instance's VIPs in the whole cluster, as far as this node can observe it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VipStatus {
    /// The name of the instance.
    pub name: String,
    /// Whether the VIPs are served.
    pub verdict: VipVerdict,
    /// `critical` if clients are affected now, and `warning` if they may be, or would be by one more failure.
    pub severity: Verdict,
    /// The name or address of the node that holds the VIPs, if that is known and there is only one.
    pub holder: Option<String>,
    /// One sentence that names the instance and the nodes.
    pub message: String,
    /// What the operator should do, if the severity is `critical`.
    pub remedy: Option<String>,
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
    /// A check or another tracked object is failing on the node that holds the VIPs.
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
