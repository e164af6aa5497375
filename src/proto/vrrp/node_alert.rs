//! The kinds of alert that result from polling the other nodes (`nodes`).

use serde::{Deserialize, Serialize};

use crate::health::Code;

/// A lasting condition of an instance that only the replies of the other nodes reveal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeAlert {
    /// Another node holds the VIPs too.
    SplitBrain,
    /// This node is MASTER, and no other node could take over.
    NoStandby,
    /// The running configurations differ.
    ConfigDrift,
}

impl NodeAlert {
    /// Returns the health problem that this alert amounts to.
    pub fn problem_code(self) -> Code {
        match self {
            Self::SplitBrain => Code::SplitBrain,
            Self::NoStandby => Code::NoStandby,
            Self::ConfigDrift => Code::ConfigDrift,
        }
    }

    /// Returns the code used in JSON output and notify scripts.
    pub fn code(self) -> &'static str {
        self.problem_code().as_str()
    }
}
