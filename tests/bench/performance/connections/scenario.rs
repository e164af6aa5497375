//! What one trial measures: a kind of move, the daemons and their network.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::pair::{Network, Node, Program};

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Scenario {
    variant: Variant,
    kind: Move,
    setup: Setup,
}

impl Scenario {
    pub(super) fn new(variant: Variant, kind: Move, setup: Setup) -> Self {
        Self { variant, kind, setup }
    }

    pub(super) fn variant(self) -> Variant {
        self.variant
    }

    pub(super) fn kind(self) -> Move {
        self.kind
    }

    pub(super) fn setup(self) -> Setup {
        self.setup
    }

    pub(super) fn priority(self, node: Node) -> u8 {
        let preferred = if self.kind == Move::Failback { Node::Backup } else { Node::Master };
        let (higher, lower) = if self.variant == Variant::HighPriorities { (254, 253) } else { (150, 100) };
        if node == preferred { higher } else { lower }
    }
}

/// Shows the names that select this scenario on the command line.
impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.variant.name(), self.kind.name(), self.setup.name())
    }
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Move {
    Switchover,
    /// The master enters maintenance mode, and is powered off as soon as the command has returned.
    Maintenance,
    /// A node with a higher priority starts and preempts the master.
    Failback,
    /// The master's daemon stops, starts again and preempts. HAProxy keeps running.
    Restart,
    /// Like a restart, but the node is powered off after its daemon has exited.
    Reboot,
    /// A switchover that is reverted while the master's downloads are still running.
    Back,
}

impl Move {
    pub(super) const ALL: [Self; 6] =
        [Self::Switchover, Self::Maintenance, Self::Failback, Self::Restart, Self::Reboot, Self::Back];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Switchover => "switchover",
            Self::Maintenance => "maintenance",
            Self::Failback => "failback",
            Self::Restart => "restart",
            Self::Reboot => "reboot",
            Self::Back => "move-back",
        }
    }
}

/// A program and the keyword that distinguishes it from the others in the comparison.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Setup {
    Keepalived,
    Vrrpd,
    Drain,
}

impl Setup {
    pub(super) const ALL: [Self; 3] = [Self::Keepalived, Self::Vrrpd, Self::Drain];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Keepalived => "keepalived",
            Self::Vrrpd => "vrrpd",
            Self::Drain => "drain_connections",
        }
    }

    pub(super) fn program(self) -> Program {
        match self {
            Self::Keepalived => Program::Keepalived,
            Self::Vrrpd | Self::Drain => Program::Vrrpd,
        }
    }
}

/// Each variant differs from IPv4 multicast with priorities 150 and 100 in one respect.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Variant {
    Ipv4,
    Ipv6,
    Vmac,
    Unicast,
    SyncGroup,
    /// The nodes drop TCP segments that neither open a connection nor belong to a tracked one.
    Firewall,
    /// HAProxy runs in a container behind each node, with a published port.
    Dnat,
    /// The client runs in a container behind the master, which translates its source address to the VIP.
    Snat,
    HighPriorities,
    /// keepalived lacks this keyword, so it runs as in [`Self::Ipv4`].
    FastHandover,
}

impl Variant {
    pub(super) const ALL: [Self; 10] = [
        Self::Ipv4,
        Self::Ipv6,
        Self::Vmac,
        Self::Unicast,
        Self::SyncGroup,
        Self::Firewall,
        Self::Dnat,
        Self::Snat,
        Self::HighPriorities,
        Self::FastHandover,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Ipv4 => "ipv4",
            Self::Ipv6 => "ipv6",
            Self::Vmac => "vmac",
            Self::Unicast => "unicast",
            Self::SyncGroup => "sync-group",
            Self::Firewall => "firewall",
            Self::Dnat => "dnat",
            Self::Snat => "snat",
            Self::HighPriorities => "254/253",
            Self::FastHandover => "fast_handover",
        }
    }

    pub(super) fn network(self) -> Network {
        match self {
            Self::Ipv6 => Network::Ipv6,
            Self::Vmac => Network::Vmac,
            Self::Unicast => Network::Unicast,
            Self::SyncGroup => Network::SyncGroup,
            _ => Network::Ipv4,
        }
    }
}
