//! Reachability between simulated hosts, and packet delay, loss and duplication.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use super::Random;

/// The network segments that connect the hosts' interfaces.
#[derive(Clone, Debug)]
pub struct Network {
    /// Packets lost per thousand.
    pub loss: u64,
    /// Whether the packet after a lost one always arrives, among the packets of one host to another that concern the
    /// same virtual router or address. Loss alone then never causes a failover.
    pub loses_single_packets: bool,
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
    /// The flows whose last packet was lost, with [`Self::loses_single_packets`].
    after_loss: BTreeSet<Flow>,
}

/// The packets from one sender to one receiver that have the same subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Flow {
    Adverts { from: usize, to: usize, vrid: u8 },
    Bfd { from: usize, to: usize },
    Neighbor { from: usize, to: usize, address: IpAddr },
    FromClient { to: usize, vip: IpAddr },
    ToClient { from: usize, vip: IpAddr },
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
            loses_single_packets: false,
            duplication: 0,
            delay: Duration::from_micros(100),
            jitter: Duration::ZERO,
            drops_announcements: false,
            is_tapped: false,
            firewalls: Vec::new(),
            hosts,
            cuts: BTreeSet::new(),
            after_loss: BTreeSet::new(),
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
        if self.loses(flow, random) {
            return [None, None];
        }
        let first = self.delay + random.up_to(self.jitter);
        let second = random.chance(self.duplication).then(|| self.delay + random.up_to(self.jitter));
        [Some(first), second]
    }

    fn loses(&mut self, flow: Flow, random: &mut Random) -> bool {
        let is_lost = !self.after_loss.remove(&flow) && random.chance(self.loss);
        if is_lost && self.loses_single_packets {
            self.after_loss.insert(flow);
        }
        is_lost
    }
}
