//! Reachability between simulated hosts, and packet delay, loss and duplication.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use super::Random;

/// The network segments that connect the hosts' interfaces.
#[derive(Debug)]
pub struct Network {
    /// Packets lost per thousand.
    pub loss: u64,
    /// Selects further packets to lose.
    pub loss_model: Option<Box<dyn LossModel>>,
    /// Packets duplicated per thousand.
    pub duplication: u64,
    /// Minimum transit time of a packet.
    pub delay: Duration,
    /// Maximum random time added to a packet's transit time. It can reorder packets.
    pub jitter: Duration,
    /// Whether gratuitous ARP and neighbour advertisements are dropped, as in a cloud network.
    pub drops_announcements: bool,
    /// Whether hosts also capture adverts ahead of their firewalls. That never affects the election.
    pub is_tapped: bool,
    /// The hosts whose firewalls drop all incoming adverts.
    pub firewalls: Vec<usize>,
    hosts: usize,
    cuts: BTreeSet<Cut>,
}

/// Decides which packets are lost, for tests that need more control than a loss rate gives.
pub trait LossModel: fmt::Debug {
    /// Returns whether the next packet of `flow` is lost.
    fn loses(&mut self, flow: Flow) -> bool;
}

/// The packets of one kind from one sender to one receiver. The numbers are those of hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Flow {
    /// The adverts of one virtual router, except those with priority 0.
    Adverts {
        from: usize,
        to: usize,
        vrid: u8,
    },
    /// The priority 0 adverts of one virtual router.
    Releases {
        from: usize,
        to: usize,
        vrid: u8,
    },
    Bfd {
        from: usize,
        to: usize,
    },
    /// ARP or neighbor discovery between two hosts.
    Neighbor {
        from: usize,
        to: usize,
        address: IpAddr,
    },
    /// The signals of `drain_connections`.
    DrainSignals {
        from: usize,
        to: usize,
        vrid: u8,
    },
    FromClient {
        to: usize,
        vip: IpAddr,
    },
    ToClient {
        from: usize,
        vip: IpAddr,
    },
}

/// A path that drops all packets from host `from` to host `to`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Cut {
    segment: usize,
    from: usize,
    to: usize,
}

impl Network {
    /// Returns a lossless network with a delay of 0.1 ms.
    pub(super) fn new(hosts: usize) -> Self {
        Self {
            loss: 0,
            loss_model: None,
            duplication: 0,
            delay: Duration::from_micros(100),
            jitter: Duration::ZERO,
            drops_announcements: false,
            is_tapped: false,
            firewalls: Vec::new(),
            hosts,
            cuts: BTreeSet::new(),
        }
    }

    /// Drops packets from host `from` to host `to` on `segment`. The opposite direction is not affected.
    pub fn cut(&mut self, segment: usize, from: usize, to: usize) {
        self.cuts.insert(Cut { segment, from, to });
    }

    /// Delivers packets from host `from` to host `to` again, undoing [`Self::cut`].
    pub fn restore(&mut self, segment: usize, from: usize, to: usize) {
        self.cuts.remove(&Cut { segment, from, to });
    }

    /// Partitions a network segment. Two hosts reach each other only if one of the groups in `islands`
    /// contains both.
    pub fn partition(&mut self, segment: usize, islands: &[&[usize]]) {
        self.cuts.retain(|cut| cut.segment != segment);

        for from in 0..self.hosts {
            for to in 0..self.hosts {
                let share_island =
                    islands.iter().any(|island| island.contains(&from) && island.contains(&to));
                if !share_island {
                    self.cut(segment, from, to);
                }
            }
        }
    }

    /// Removes all cuts and partitions from the network.
    pub fn heal(&mut self) {
        self.cuts.clear();
    }

    /// Whether packets from host `from` reach host `to` on `segment`.
    pub fn reaches(&self, segment: usize, from: usize, to: usize) -> bool {
        !self.cuts.contains(&Cut { segment, from, to })
    }

    /// Returns random transit times for one packet: none if it is lost, two if it is duplicated.
    pub(super) fn transit_times(&mut self, flow: Flow, random: &mut Random) -> [Option<Duration>; 2] {
        if random.chance(self.loss) || self.loss_model.as_mut().is_some_and(|model| model.loses(flow)) {
            return [None, None];
        }
        let first = self.delay + random.up_to(self.jitter);
        let second = random.chance(self.duplication).then(|| self.delay + random.up_to(self.jitter));
        [Some(first), second]
    }
}
