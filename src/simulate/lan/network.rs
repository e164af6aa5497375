//! Who reaches whom, and what happens to a packet on its way.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Random;

/// The segments that the interfaces of the hosts are on.
#[derive(Clone, Debug)]
pub struct Network {
    /// Of a thousand packets, how many get lost.
    pub loss: u64,
    /// Of a thousand packets, how many come twice.
    pub duplication: u64,
    /// How long a packet takes.
    pub delay: Duration,
    /// Added to the delay at random, so packets may overtake each other.
    pub jitter: Duration,
    /// Gratuitous ARP and neighbour advertisements are not delivered, as in a cloud network.
    pub drops_announcements: bool,
    hosts: usize,
    /// Segment, sender, receiver.
    cuts: BTreeSet<(usize, usize, usize)>,
}

impl Network {
    /// Loses nothing; a packet takes 0.1 ms.
    pub(super) fn new(hosts: usize) -> Self {
        Self {
            loss: 0,
            duplication: 0,
            delay: Duration::from_micros(100),
            jitter: Duration::ZERO,
            drops_announcements: false,
            hosts,
            cuts: BTreeSet::new(),
        }
    }

    /// What host `from` sends on `segment` no longer reaches host `to`; the other way is not touched.
    pub fn cut(&mut self, segment: usize, from: usize, to: usize) {
        self.cuts.insert((segment, from, to));
    }

    /// Mends that way.
    pub fn mend(&mut self, segment: usize, from: usize, to: usize) {
        self.cuts.remove(&(segment, from, to));
    }

    /// Only hosts that stand together in one of `islands` reach each other on `segment`.
    pub fn partition(&mut self, segment: usize, islands: &[&[usize]]) {
        self.cuts.retain(|(other, ..)| *other != segment);
        let together = |a, b| islands.iter().any(|island| island.contains(&a) && island.contains(&b));
        let pairs = (0..self.hosts).flat_map(|from| (0..self.hosts).map(move |to| (from, to)));
        let apart = pairs.filter(|&(from, to)| !together(from, to));
        self.cuts.extend(apart.map(|(from, to)| (segment, from, to)));
    }

    /// Mends everything that was cut.
    pub fn heal(&mut self) {
        self.cuts.clear();
    }

    /// Whether nothing is cut on that way.
    pub fn reaches(&self, segment: usize, from: usize, to: usize) -> bool {
        !self.cuts.contains(&(segment, from, to))
    }

    /// How long each copy of a packet takes that is sent now; none when it is lost.
    pub(super) fn journeys(&self, random: &mut Random) -> [Option<Duration>; 2] {
        let first = (!random.chance(self.loss)).then(|| self.delay + random.up_to(self.jitter));
        let second = first.filter(|_| random.chance(self.duplication));
        [first, second.map(|_| self.delay + random.up_to(self.jitter))]
    }
}
