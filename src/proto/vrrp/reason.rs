//! The reason for an instance's state, as status output and notify scripts report it.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Priority;

/// The cause of an instance's last state change. Its JSON names are part of the upgrade handover and the history file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// The instance started, with the daemon or in a reload.
    #[default]
    Start,
    Stop,
    /// No advert was accepted for the given time. The address is that of the last master, if there was one.
    #[serde(rename = "Silence", alias = "MasterDown")]
    MasterDown(Duration, Option<IpAddr>),
    /// The instance preempted a master. The fields are that master's address and priority.
    Preempted(IpAddr, Priority),
    /// The master with the given address sent a priority 0 advert.
    Release(IpAddr),
    /// Another router won the election. The fields are its address and priority.
    #[serde(rename = "BetterMaster", alias = "HigherPriority")]
    HigherPriority(IpAddr, Priority),
    /// An interface or a tracked object failed.
    Fault,
    /// The instance left FAULT, because all causes of that state have cleared.
    Recovered,
    /// Another member of the sync group changed its state.
    Group,
    /// Another program removed a VIP, route or rule of the instance.
    AddressRemoved,
    /// The instance returned to BACKUP because this host was stalled for so long that a peer took over.
    Stalled,
    /// An operator moved the VIPs to a peer. The field is the peer's address and priority, if it has
    /// advertised.
    Switchover(Option<(IpAddr, Priority)>),
    /// An operator put this node into maintenance mode.
    Maintenance,
    /// The services in the instance's `vrrp_takeover` block cannot run on this node.
    Services,
    /// The etcd lease has ended.
    Lease,
    /// An operator put this node into maintenance mode, and the peer with this address and priority took over.
    #[serde(rename = "MaintenanceHandover")]
    MaintenanceMove(IpAddr, Priority),
    /// This node switched over by itself, because a client probe with `failover` was failing. The field is as in
    /// [`Self::Switchover`].
    ClientProbe(Option<(IpAddr, Priority)>),
}

impl Reason {
    /// The codes of the reasons for which an instance that is already running becomes MASTER.
    pub const TAKEOVER_CODES: [&str; 4] = ["group", "preempted", "release", "silence"];

    /// The codes of the reasons for which a command makes a master enter BACKUP. In a sync group, one member leads.
    pub const COMMANDED_CODES: [&str; 3] = ["group", "maintenance", "switchover"];

    /// Returns the code used in JSON output and notify scripts.
    pub fn code(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Stop => "stop",
            Self::MasterDown(..) => "silence",
            Self::Preempted(..) => "preempted",
            Self::Release(_) => "release",
            Self::HigherPriority(..) => "better_master",
            Self::Fault => "fault",
            Self::Recovered => "recovered",
            Self::Group => "group",
            Self::AddressRemoved => "address_removed",
            Self::Stalled => "stalled",
            Self::Switchover(_) => "switchover",
            Self::Maintenance | Self::MaintenanceMove(..) => "maintenance",
            Self::ClientProbe(_) => "client_probe",
            Self::Services => "services",
            Self::Lease => "lease",
        }
    }
}

/// Formats the details of a state change that [`Reason::code`] lacks. Some reasons have none.
impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MasterDown(silent, Some(from)) => {
                write!(f, "no valid advert from {from} for {:.3} s", silent.as_secs_f64())
            }
            Self::MasterDown(silent, None) => {
                write!(f, "no valid advert from a master for {:.3} s", silent.as_secs_f64())
            }
            // The undo of a move also preempts a master with a higher priority.
            Self::Preempted(from, priority) => write!(f, "preempted {from}, which had priority {priority}"),
            Self::Release(from) => write!(f, "{from} resigned with priority 0"),
            Self::HigherPriority(from, priority)
            | Self::Switchover(Some((from, priority)))
            | Self::ClientProbe(Some((from, priority)))
            | Self::MaintenanceMove(from, priority) => {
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
            | Self::ClientProbe(None)
            | Self::Maintenance
            | Self::Services
            | Self::Lease => Ok(()),
        }
    }
}
