//! Why a virtual router is in its state, for people and for programs.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Priority;

/// What led to the last change of state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// The instance began: at the start of the daemon, or when a reload brought it.
    #[default]
    Start,
    /// It has ended.
    Stop,
    /// No master was heard for this long; the last one, if there was any.
    Silence(Duration, Option<IpAddr>),
    /// All that was heard for the time of a takeover was this router, whose priority loses.
    Preempted(IpAddr, Priority),
    /// This master gave its addresses up.
    Release(IpAddr),
    /// This router advertised a priority that wins.
    BetterMaster(IpAddr, Priority),
    /// Something that it needs is missing.
    Fault,
    /// That is back.
    Recovered,
    /// Another member of its sync group changed.
    Group,
    /// Somebody else took away what it held.
    AddressRemoved,
    /// This host did not run for so long that others serve.
    Stalled,
    /// An operator let another node take over: this one, if it was heard.
    Switchover(Option<(IpAddr, Priority)>),
    /// An operator took this node out of service.
    Maintenance,
    /// Services that its addresses need do not run here.
    Services,
    /// The store does not permit it any more to have its addresses.
    Lease,
}

impl Reason {
    /// The word for programs.
    pub fn word(self) -> &'static str {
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

/// What there is to say beyond the word; nothing for some.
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
