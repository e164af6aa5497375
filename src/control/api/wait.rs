//! The conditions of `vrrpd wait` and `/v1/wait`.

use super::states::InstanceState;

/// A condition that `vrrpd wait` can wait for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitCondition {
    /// The instance is in this VRRP state.
    State(InstanceState),
    /// This node is MASTER, or receives adverts from a MASTER.
    Held,
    /// The VIPs are held, and no client probe shows that clients get no answer.
    Served,
    /// Some node is MASTER, and this node has no maintenance, switchover or notify script in progress.
    Settled,
    /// A client probe gets an answer from the VIPs.
    Verified,
}

impl WaitCondition {
    /// The names of all conditions that `vrrpd wait` accepts.
    pub const NAMES: [&'static str; 7] =
        ["master", "backup", "fault", "held", "served", "settled", "verified"];

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        match Self::NAMES.into_iter().find(|candidate| *candidate == name)? {
            "held" => Some(Self::Held),
            "served" => Some(Self::Served),
            "settled" => Some(Self::Settled),
            "verified" => Some(Self::Verified),
            state => Some(Self::State(state.to_owned().into())),
        }
    }
}

/// Longest accepted timeout of `/v1/wait`, in seconds.
pub const MAX_WAIT_SECONDS: f64 = 86_400.0;
