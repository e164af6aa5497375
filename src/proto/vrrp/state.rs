//! The identity, VRRP state and administrative state of an instance, and the state that it saves for a
//! restarted VRRP process.

use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::InstanceKey;
use vrrpd_model::units::{Instant, Priority};

use super::authenticator::ReplayState;

/// Identifies an instance or a sync group. The actions and notify scripts of one ID run in order, so an instance or
/// group that replaces a removed one takes over its ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InstanceId(pub u32);

/// The state of a VRRP instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum State {
    /// The instance has not joined the election, for example because a tracked script has no result yet.
    Init,
    /// The instance monitors the master, or waits for one.
    Backup,
    /// The instance sends adverts and holds the VIPs.
    Master,
    /// An interface or a tracked object has failed, so the instance cannot be MASTER.
    Fault,
}

/// Formats the state as keepalived does.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Init => "INIT",
            Self::Backup => "BACKUP",
            Self::Master => "MASTER",
            Self::Fault => "FAULT",
        })
    }
}

/// The administrative state of an instance, from least to most restrictive. In a sync group, the most
/// restrictive state of any member applies to all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AdminState {
    /// The instance takes part in the election as configured.
    #[default]
    Ordinary,
    /// After a switchover, or while automatic moves are paused: the instance does not preempt, as with `nopreempt`.
    Hold,
    /// During a switchover: the instance stays MASTER with the lowest priority until a peer preempts it.
    Yielding,
    /// Maintenance mode: the instance never becomes MASTER.
    Maintenance,
}

/// The last state of an instance in the previous VRRP process, from which a restarted VRRP process resumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResumeState {
    pub key: InstanceKey,
    /// The state that was last reported to the notify scripts.
    pub state: State,
    /// The instance sent its last advert at or after this time.
    pub last_advert: Instant,
    /// Whether the VRRP process had yet to start the notify scripts for `state` when it saved this record.
    pub is_notify_pending: bool,
    pub replay: ReplayState,
}

/// The source address and priority of another VRRP router.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    pub address: IpAddr,
    pub priority: Priority,
}

impl From<Peer> for (IpAddr, Priority) {
    fn from(peer: Peer) -> Self {
        (peer.address, peer.priority)
    }
}

/// How a member of a sync group leaves MASTER after another member has left it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepDown {
    /// Leave MASTER without a priority 0 advert, because a higher-priority router is MASTER already.
    Silent,
    /// The whole sync group resigns. Each member sends a priority 0 advert, and becomes MASTER again after its skew
    /// time unless a peer takes over.
    Resign,
}
