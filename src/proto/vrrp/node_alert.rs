//! The kinds of alert that result from the verdicts on the VIPs, and from polling the other nodes (`nodes`).

use serde::{Deserialize, Serialize};

use crate::health::Code;

/// A lasting condition of an instance that the control process detects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeAlert {
    /// Another node holds the VIPs too.
    SplitBrain,
    /// This node is MASTER, and no other node could take over.
    NoStandby,
    /// The running configurations differ.
    ConfigDrift,
    /// No node holds the VIPs.
    NoMaster,
    /// A check has been failing on the master, and no failover has followed.
    MasterFailing,
    /// The client probe fails on every node that runs it.
    ClientProbeFailed,
    /// The master still advertises, but no longer answers polls.
    MasterUnreachable,
}

impl NodeAlert {
    /// The alerts that mean that clients are not served. Unlike the others, they need no `nodes` line.
    pub const OUTAGES: [Self; 3] = [Self::NoMaster, Self::MasterFailing, Self::ClientProbeFailed];

    /// Returns the alert for an outage that is reported as the problem `code`.
    pub fn of_outage(code: Code) -> Option<Self> {
        Self::OUTAGES.into_iter().find(|alert| alert.problem_code() == code)
    }

    pub fn is_outage(self) -> bool {
        Self::OUTAGES.contains(&self)
    }

    /// Returns the health problem that this alert amounts to.
    pub fn problem_code(self) -> Code {
        match self {
            Self::SplitBrain => Code::SplitBrain,
            Self::NoStandby => Code::NoStandby,
            Self::ConfigDrift => Code::ConfigDrift,
            Self::NoMaster => Code::NoMaster,
            Self::MasterFailing => Code::MasterFailing,
            Self::ClientProbeFailed => Code::ClientProbeFailed,
            Self::MasterUnreachable => Code::MasterUnreachable,
        }
    }

    /// Returns the code used in JSON output and notify scripts.
    pub fn code(self) -> &'static str {
        self.problem_code().as_str()
    }
}
