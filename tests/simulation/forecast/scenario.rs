//! Derives a cluster, one fault and one command from a seed.

use vrrpd_simulate::lan::Random;

use crate::vrrp::harness::conf::pick;

/// How one node differs from the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    None,
    MissingVip,
    /// The first instance has no VIP in common with the other nodes.
    OtherVips,
    MissingMember,
    MissingServer,
    MissingServerBesideMark,
    AdditionalMark,
    MissingService,
    MissingLease,
    OtherVrid,
    OtherInterval,
    OtherVersion,
    OtherPassword,
    WrongUnicastPeer,
    OtherPreemption,
    PreemptDelay,
    FailingCheck,
    FailingWeightedCheck,
    LinkDown,
    /// The node drops all incoming adverts.
    Firewall,
    Maintenance,
    Stopped,
    PowerLoss,
    /// A service exits if it is running, and cannot be started.
    BrokenService,
    UnmanagedService,
    EtcdUnreachable,
    RealServersUnreachable,
}

impl Fault {
    pub(super) const ALL: [Self; 27] = [
        Self::None,
        Self::MissingVip,
        Self::OtherVips,
        Self::MissingMember,
        Self::MissingServer,
        Self::MissingServerBesideMark,
        Self::AdditionalMark,
        Self::MissingService,
        Self::MissingLease,
        Self::OtherVrid,
        Self::OtherInterval,
        Self::OtherVersion,
        Self::OtherPassword,
        Self::WrongUnicastPeer,
        Self::OtherPreemption,
        Self::PreemptDelay,
        Self::FailingCheck,
        Self::FailingWeightedCheck,
        Self::LinkDown,
        Self::Firewall,
        Self::Maintenance,
        Self::Stopped,
        Self::PowerLoss,
        Self::BrokenService,
        Self::UnmanagedService,
        Self::EtcdUnreachable,
        Self::RealServersUnreachable,
    ];

    pub(super) fn ends_daemon(self) -> bool {
        matches!(self, Self::Stopped | Self::PowerLoss)
    }
}

/// The operator's command. The first two run on the master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Command {
    Switchover { release: bool, to: Option<usize> },
    MaintenanceOn { release: bool },
    MaintenanceOff { node: usize },
}

impl Command {
    pub(super) fn has_release(self) -> bool {
        matches!(self, Self::Switchover { release: true, .. } | Self::MaintenanceOn { release: true })
    }

    pub(super) fn target(self) -> Option<usize> {
        match self {
            Self::Switchover { to, .. } => to,
            Self::MaintenanceOn { .. } | Self::MaintenanceOff { .. } => None,
        }
    }
}

/// The settings that all nodes share, apart from the fault.
#[derive(Debug)]
pub(super) struct Layout {
    pub(super) priorities: &'static [u8],
    /// The number of instances. Several form a sync group.
    pub(super) instances: u8,
    pub(super) vips_per_instance: u8,
    pub(super) version: u8,
    pub(super) advert_int: u64,
    /// The weight of the check, which may or may not suffice for a failover.
    pub(super) weight: i8,
    pub(super) preempts: bool,
    pub(super) is_unicast: bool,
    pub(super) has_fast_handover: bool,
    pub(super) has_lease: bool,
    pub(super) has_services: bool,
    pub(super) has_servers: bool,
}

impl Layout {
    fn random(random: &mut Random) -> Self {
        let priorities: [&[u8]; 4] = [&[150, 100], &[150, 100], &[150, 120, 100], &[150, 100, 100]];
        Self {
            priorities: pick(random, &priorities),
            instances: pick(random, &[1, 1, 2, 3]),
            vips_per_instance: pick(random, &[1, 2]),
            version: pick(random, &[2, 3]),
            advert_int: pick(random, &[1, 1, 2, 5]),
            weight: pick(random, &[-60, -10, 60]),
            preempts: random.chance(600),
            is_unicast: random.chance(300),
            has_fast_handover: random.chance(300),
            has_lease: random.chance(250),
            has_services: random.chance(250),
            has_servers: random.chance(300),
        }
    }

    /// Enables the feature that `fault` affects.
    fn prepare_for(&mut self, fault: Fault) {
        match fault {
            Fault::MissingVip => self.vips_per_instance = 2,
            Fault::MissingMember => self.instances = self.instances.max(2),
            Fault::MissingServer
            | Fault::MissingServerBesideMark
            | Fault::AdditionalMark
            | Fault::RealServersUnreachable => self.has_servers = true,
            Fault::MissingService | Fault::BrokenService | Fault::UnmanagedService => {
                self.has_services = true
            }
            Fault::MissingLease | Fault::EtcdUnreachable => self.has_lease = true,
            Fault::OtherPassword => self.version = 2,
            Fault::WrongUnicastPeer => self.is_unicast = true,
            Fault::PreemptDelay => self.preempts = true,
            Fault::FailingCheck => self.weight = 0,
            _ => {}
        }
    }

    pub(super) fn nodes(&self) -> usize {
        self.priorities.len()
    }

    /// Returns the name of the sync group, or of the only instance.
    pub(super) fn unit(&self) -> &'static str {
        if self.instances > 1 { "G" } else { "VI_0" }
    }
}

#[derive(Debug)]
pub(super) struct Scenario {
    pub(super) seed: u64,
    pub(super) fault: Fault,
    pub(super) faulty_node: usize,
    pub(super) command: Command,
    pub(super) layout: Layout,
}

impl Scenario {
    pub(super) fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let fault = Fault::ALL[usize::try_from(seed).unwrap() % Fault::ALL.len()];
        let mut layout = Layout::random(&mut random);
        layout.prepare_for(fault);

        let nodes = layout.nodes();
        let faulty_node = random.below(nodes);
        let release = random.chance(300);
        let command = match random.below(6) {
            0 | 1 => Command::Switchover { release, to: None },
            2 => Command::Switchover { release, to: Some(1 + random.below(nodes - 1)) },
            3 => Command::MaintenanceOn { release },
            _ if fault.ends_daemon() => Command::MaintenanceOff { node: (faulty_node + 1) % nodes },
            // Only the node with the highest priority preempts.
            4 => Command::MaintenanceOff { node: 0 },
            _ => Command::MaintenanceOff { node: random.below(nodes) },
        };
        Self { seed, fault, faulty_node, command, layout }
    }

    pub(super) fn fault_of(&self, node: usize) -> Fault {
        if node == self.faulty_node { self.fault } else { Fault::None }
    }
}
