//! The administrative state of an instance, which `vrrpd switchover` and `vrrpd maintenance` set.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The administrative state of an instance, from least to most restrictive. In a sync group, the most
/// restrictive state of any member applies to all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AdminState {
    /// The instance takes part in the election as configured.
    #[default]
    Ordinary,
    /// After a switchover: the instance does not preempt, as with `nopreempt`, until the master fails or
    /// resigns.
    Hold,
    /// During a switchover: the instance stays MASTER with the lowest priority until a peer preempts it.
    Yielding,
    /// Maintenance mode: the instance never becomes MASTER.
    Maintenance,
}

impl fmt::Display for AdminState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ordinary => "nothing",
            Self::Hold => "to leave its addresses to another node",
            Self::Yielding => "to let another node take over",
            Self::Maintenance => "maintenance",
        })
    }
}
