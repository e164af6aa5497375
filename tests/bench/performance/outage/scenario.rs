//! What one trial measures: an event, the daemons and their network.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::pair::{Network, Node, Program};

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Scenario {
    event: Event,
    setup: Setup,
    network: Network,
    backup: Program,
}

impl Scenario {
    /// Returns a scenario with IPv4 multicast and the same program on both nodes.
    pub(super) fn new(event: Event, setup: Setup) -> Self {
        Self { event, setup, network: Network::Ipv4, backup: setup.program() }
    }

    /// Returns a scenario whose master is vrrpd with `fast_handover`.
    pub(super) fn variant(event: Event, network: Network, backup: Program) -> Self {
        Self { event, setup: Setup::FastHandover, network, backup }
    }

    pub(super) fn event(self) -> Event {
        self.event
    }

    pub(super) fn setup(self) -> Setup {
        self.setup
    }

    pub(super) fn network(self) -> Network {
        self.network
    }

    pub(super) fn program(self, node: Node) -> Program {
        match node {
            Node::Master => self.setup.program(),
            Node::Backup => self.backup,
        }
    }

    pub(super) fn priority(self, node: Node) -> u8 {
        match (self.event, node) {
            (Event::WeightedCheckAtHighPriority, Node::Master) => 254,
            (Event::WeightedCheckAtHighPriority, Node::Backup) => 253,
            (_, Node::Master) => 150,
            (_, Node::Backup) => 100,
        }
    }

    pub(super) fn advert_interval(self) -> Duration {
        Duration::from_millis(if self.setup == Setup::TunedKeepalived { 10 } else { 1000 })
    }

    /// The host's kernel may lack IPVS.
    pub(super) fn needs_guest(self) -> bool {
        self.network == Network::Ipvs
    }

    pub(super) fn reason_to_skip(self) -> Option<&'static str> {
        if self.event.is_command() && self.setup.program() == Program::Keepalived {
            return Some("no command");
        }
        if matches!(self.event, Event::HealedPartition { .. }) && self.setup == Setup::TunedKeepalived {
            return Some("not measured: the order of the adverts cannot be controlled");
        }
        None
    }

    pub(super) fn variant_name(self) -> String {
        format!("{}, {} backup", self.network.name(), self.backup.name())
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}; {})", self.event.name(), self.setup.name(), self.variant_name())
    }
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Event {
    Stop,
    Restart,
    Switchover,
    Maintenance,
    WeightedCheck,
    WeightedCheckAtHighPriority,
    UnweightedCheck,
    PowerLoss,
    /// The master is reconnected during a split brain. If its advert comes first, the backup may release the VIP
    /// without sending another one, and then nothing prompts the master to send a gratuitous ARP.
    HealedPartition {
        first_advert: Node,
    },
    Pause,
}

impl Event {
    pub(super) const ALL: [Self; 11] = [
        Self::Stop,
        Self::Restart,
        Self::Switchover,
        Self::Maintenance,
        Self::WeightedCheck,
        Self::WeightedCheckAtHighPriority,
        Self::UnweightedCheck,
        Self::PowerLoss,
        Self::HealedPartition { first_advert: Node::Master },
        Self::HealedPartition { first_advert: Node::Backup },
        Self::Pause,
    ];
    /// The events that `fast_handover` affects.
    pub(super) const FAST_HANDOVERS: [Self; 6] = [
        Self::Stop,
        Self::Restart,
        Self::Switchover,
        Self::Maintenance,
        Self::WeightedCheck,
        Self::WeightedCheckAtHighPriority,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Stop => "Daemon stops",
            Self::Restart => "Daemon restarts and preempts",
            Self::Switchover => "Switchover with nopreempt",
            Self::Maintenance => "Maintenance with nopreempt",
            Self::WeightedCheck => "Weighted check fails, 150/100",
            Self::WeightedCheckAtHighPriority => "Weighted check fails, 254/253",
            Self::UnweightedCheck => "Unweighted check fails",
            Self::PowerLoss => "Master loses power",
            Self::HealedPartition { first_advert: Node::Master } => "Partition heals, master's advert first",
            Self::HealedPartition { first_advert: Node::Backup } => "Partition heals, backup's advert first",
            Self::Pause => "Master pauses for 40 ms",
        }
    }

    pub(super) fn is_command(self) -> bool {
        matches!(self, Self::Switchover | Self::Maintenance)
    }

    pub(super) fn causes_failover(self) -> bool {
        !matches!(self, Self::HealedPartition { .. } | Self::Pause)
    }

    /// Returns the weight of the health check, if the event needs one.
    pub(super) fn check_weight(self) -> Option<i16> {
        match self {
            Self::WeightedCheck | Self::WeightedCheckAtHighPriority => Some(-60),
            Self::UnweightedCheck => Some(0),
            _ => None,
        }
    }

    /// Returns the node that must hold the VIPs after the event.
    pub(super) fn final_holder(self) -> Node {
        match self {
            Self::Restart | Self::HealedPartition { .. } | Self::Pause => Node::Master,
            _ => Node::Backup,
        }
    }
}

/// A program and the setting that distinguishes it from the others in the comparison.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Setup {
    Keepalived,
    Vrrpd,
    FastHandover,
    TunedKeepalived,
}

impl Setup {
    pub(super) const ALL: [Self; 4] =
        [Self::Keepalived, Self::Vrrpd, Self::FastHandover, Self::TunedKeepalived];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Keepalived => "keepalived",
            Self::Vrrpd => "vrrpd",
            Self::FastHandover => "vrrpd, fast_handover",
            Self::TunedKeepalived => "keepalived, advert_int 0.01",
        }
    }

    fn program(self) -> Program {
        match self {
            Self::Keepalived | Self::TunedKeepalived => Program::Keepalived,
            Self::Vrrpd | Self::FastHandover => Program::Vrrpd,
        }
    }
}
