//! The reason for an instance's state, as status output and notify scripts report it.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Priority;

/// The cause of an instance's last state change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// The instance started, with the daemon or in a reload.
    #[default]
    Start,
    /// The instance was shut down.
    Stop,
    /// No advert was accepted for this long. The address is that of the last master, if there was one.
    Silence(Duration, Option<IpAddr>),
    /// The instance preempted this master, which has this lower priority.
    Preempted(IpAddr, Priority),
    /// This master sent priority 0.
    Release(IpAddr),
    /// This router advertised this priority, and won the election.
    BetterMaster(IpAddr, Priority),
    /// An interface or a tracked object failed.
    Fault,
    /// The last fault has cleared.
    Recovered,
    /// Another member of the sync group changed its state.
    Group,
    /// Another program removed a VIP, route or rule of the instance.
    AddressRemoved,
    /// This host was stalled for so long that a peer has taken over.
    Stalled,
    /// An operator moved the VIPs to a peer, which is named if it has advertised.
    Switchover(Option<(IpAddr, Priority)>),
    /// An operator put this node into maintenance mode.
    Maintenance,
    /// The services of the instance's takeover cannot run on this node.
    Services,
    /// The etcd lease has ended.
    Lease,
}

impl Reason {
    /// Returns the code used in JSON output and notify scripts.
    pub fn code(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Silence(..) => "silence",
            Self::Preempted(..) => "preempted",
            Self::Release(_) => "release",
            Self::BetterMaster(..) => "better_master",
            Self::Fault => "fault",
            Self::Recovered => "recovered",
            Self::Group => "group",
            Self::AddressRemoved => "address_removed",
            Self::Stalled => "stalled",
            Self::Switchover(_) => "switchover",
            Self::Maintenance => "maintenance",
            Self::Services => "services",
            Self::Lease => "lease",
        }
    }
}

/// Formats the details that [`Reason::code`] lacks. They are empty for some reasons.
impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silence(silent, Some(from)) => {
                write!(f, "no advert of {from} for {:.3} s", silent.as_secs_f64())
            }
            Self::Silence(silent, None) => write!(f, "no master was heard for {:.3} s", silent.as_secs_f64()),
            Self::Preempted(from, priority) => write!(f, "{from} has the lower priority, {priority}"),
            Self::Release(from) => write!(f, "{from} gave the address up"),
            Self::BetterMaster(from, priority) | Self::Switchover(Some((from, priority))) => {
                write!(f, "{from}, priority {priority}")
            }
            Self::Start
            | Self::Stop
            | Self::Fault
            | Self::Recovered
            | Self::Group
            | Self::AddressRemoved
            | Self::Stalled
            | Self::Switchover(None)
            | Self::Maintenance
            | Self::Services
            | Self::Lease => Ok(()),
        }
    }
}
