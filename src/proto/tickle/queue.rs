//! Decides when the connections of a VIP get a round of tickles.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::units::Instant;

use super::SILENCE_TIME;
use super::list::VipClients;

/// Packets are lost, for example while a client's MAC address is resolved.
const ROUNDS: u8 = 3;
/// A backup first lets the master's rules settle, which may withhold unknown segments after a hiccup.
const SETTLE_TIME: Duration = Duration::from_secs(1);
/// How long the list of a silent node waits for this node to become the only master.
const LIST_LIFETIME: Duration = Duration::from_secs(600);

/// What this node knows about the holder of a VIP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VipState {
    /// The instance has no link or has not started, so the silence of other nodes means nothing.
    Offline,
    /// `is_alone` is set if no other node has advertised or drained for [`SILENCE_TIME`].
    Master { is_alone: bool },
    /// Another node is MASTER, and this one does not drain. `may_preempt` is set if it will take over once it is healthy.
    Backup { may_preempt: bool },
    /// This node drains, or knows no master.
    Undecided,
}

/// The VIPs whose clients wait for a node that will not answer them.
#[derive(Debug, Default)]
pub struct TickleQueue {
    entries: Vec<Entry>,
    /// The number of entries with which the running round has started.
    round_len: usize,
}

#[derive(Debug)]
struct Entry {
    vip: IpAddr,
    source: Source,
    rounds_left: u8,
    /// The last time at which the state of the VIP has restarted the wait.
    disturbed_at: Option<Instant>,
    is_in_round: bool,
}

/// Where the connections are.
#[derive(Debug)]
enum Source {
    SilentNode {
        node: SocketAddr,
        clients: Arc<VipClients>,
        expires_at: Instant,
    },
    /// This node had no link when it gave up the VIP.
    OwnSockets,
}

/// The connections that get tickles together.
#[derive(Debug, Default)]
pub struct Round {
    /// The clients of silent nodes. Those connections that this node has too are left out.
    pub listed: Vec<Arc<VipClients>>,
    /// The VIPs on which this node's own sockets are the connections.
    pub stranded: FxHashSet<IpAddr>,
    /// Whether it is the first round for any VIP.
    pub is_first: bool,
}

impl TickleQueue {
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Sets the VIPs for which `node` does not answer polls. Those for which it was silent before keep their progress.
    pub fn set_silent(&mut self, now: Instant, node: SocketAddr, silent: Vec<VipClients>) {
        let mut added: FxHashMap<IpAddr, VipClients> =
            silent.into_iter().map(|one| (one.vip(), one)).collect();
        self.entries.retain(|entry| !entry.is_of(node) || added.remove(&entry.vip).is_some());
        for (vip, clients) in added {
            let source =
                Source::SilentNode { node, clients: Arc::new(clients), expires_at: now + LIST_LIFETIME };
            self.entries.push(Entry::new(vip, source, None));
        }
    }

    /// Adds VIPs whose connections this node could not reset.
    pub fn add_stranded(&mut self, now: Instant, vips: FxHashSet<IpAddr>) {
        if vips.is_empty() {
            return;
        }
        self.entries
            .retain(|entry| !(matches!(entry.source, Source::OwnSockets) && vips.contains(&entry.vip)));
        self.entries.extend(vips.into_iter().map(|vip| Entry::new(vip, Source::OwnSockets, Some(now))));
    }

    /// Applies the `states` of the VIPs that have a keyword. Returns whether a running round may continue.
    pub fn update(&mut self, now: Instant, states: &FxHashMap<IpAddr, VipState>) -> bool {
        self.entries
            .retain_mut(|entry| states.get(&entry.vip).is_some_and(|state| entry.update(now, *state)));
        let continuing = self.entries.iter().filter(|entry| entry.is_in_round && entry.is_ready(now, states));
        continuing.count() == self.round_len
    }

    /// Starts a round for the VIPs that are ready, if there are any. [`Self::update`] must precede.
    pub fn start_round(&mut self, now: Instant, states: &FxHashMap<IpAddr, VipState>) -> Option<Round> {
        let mut round = Round::default();
        for entry in self.entries.iter_mut().filter(|entry| entry.is_ready(now, states)) {
            round.is_first |= entry.rounds_left == ROUNDS;
            entry.rounds_left -= 1;
            entry.is_in_round = true;
            match &entry.source {
                Source::SilentNode { clients, .. } => round.listed.push(Arc::clone(clients)),
                Source::OwnSockets => round.stranded.extend([entry.vip]),
            }
        }
        self.round_len = round.listed.len() + round.stranded.len();
        (self.round_len > 0).then_some(round)
    }

    /// Ends the running round. Returns the VIPs whose sockets this node should now close.
    pub fn end_round(&mut self) -> FxHashSet<IpAddr> {
        let mut finished = FxHashSet::default();
        for entry in self.entries.extract_if(.., |entry| entry.rounds_left == 0) {
            if matches!(entry.source, Source::OwnSockets) {
                finished.insert(entry.vip);
            }
        }
        for entry in &mut self.entries {
            entry.is_in_round = false;
        }
        finished
    }
}

impl Entry {
    fn new(vip: IpAddr, source: Source, disturbed_at: Option<Instant>) -> Self {
        Self { vip, source, rounds_left: ROUNDS, disturbed_at, is_in_round: false }
    }

    fn is_of(&self, silent: SocketAddr) -> bool {
        matches!(self.source, Source::SilentNode { node, .. } if node == silent)
    }

    /// Returns whether the entry is still needed.
    fn update(&mut self, now: Instant, state: VipState) -> bool {
        match (&self.source, state) {
            (Source::SilentNode { expires_at, .. }, _) if *expires_at <= now => return false,
            // The connections continue.
            (Source::OwnSockets, VipState::Master { .. }) => return false,
            (_, VipState::Offline) | (Source::OwnSockets, VipState::Undecided) => {
                self.disturbed_at = Some(now)
            }
            _ => {}
        }
        true
    }

    fn is_ready(&self, now: Instant, states: &FxHashMap<IpAddr, VipState>) -> bool {
        let wait = match (&self.source, states.get(&self.vip)) {
            (Source::SilentNode { .. }, Some(VipState::Master { is_alone: true }))
            | (Source::OwnSockets, Some(VipState::Backup { may_preempt: true })) => SILENCE_TIME,
            (Source::OwnSockets, Some(VipState::Backup { may_preempt: false })) => SETTLE_TIME,
            _ => return false,
        };
        self.disturbed_at.is_none_or(|at| at + wait <= now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tickle::{Connection, ConnectionList};

    const VIP: [u8; 4] = [192, 0, 2, 100];
    const NODE: ([u8; 4], u16) = ([192, 0, 2, 1], 9165);

    fn with_silent_node() -> TickleQueue {
        let connection = Connection { remote: ([192, 0, 2, 9], 4000).into(), local: (VIP, 80).into() };
        let mut queue = TickleQueue::default();
        queue.set_silent(
            Instant::ZERO,
            NODE.into(),
            ConnectionList::new(1, Vec::new(), &[connection]).into_vips(),
        );
        queue
    }

    fn with_own_sockets() -> TickleQueue {
        let mut queue = TickleQueue::default();
        queue.add_stranded(Instant::ZERO, FxHashSet::from_iter([VIP.into()]));
        queue
    }

    fn states(letter: char) -> FxHashMap<IpAddr, VipState> {
        let state = match letter {
            'M' | 'm' => VipState::Master { is_alone: letter == 'M' },
            'B' | 'b' => VipState::Backup { may_preempt: letter == 'b' },
            '?' => VipState::Undecided,
            _ => VipState::Offline,
        };
        FxHashMap::from_iter([(VIP.into(), state)])
    }

    /// Returns the seconds in which a round starts. `timeline` has the state in each second.
    fn rounds(mut queue: TickleQueue, timeline: &str) -> Vec<usize> {
        let mut seconds = Vec::new();
        for (second, letter) in timeline.chars().enumerate() {
            let now = Instant::ZERO + Duration::from_secs(second as u64);
            queue.update(now, &states(letter));
            seconds.extend(queue.start_round(now, &states(letter)).map(|_| second));
            queue.end_round();
        }
        seconds
    }

    #[test]
    fn only_a_master_that_has_heard_nothing_for_10_s_resets_the_clients_of_a_silent_node() {
        assert_eq!(rounds(with_silent_node(), "MMMMM"), [0, 1, 2]);
        assert_eq!(rounds(with_silent_node(), "Bb?mmMMMM"), [5, 6, 7]);
        assert_eq!(rounds(with_silent_node(), "--MMMMMMMMMM"), [11]);
    }

    #[test]
    fn an_old_master_resets_its_clients_only_if_it_stays_a_backup() {
        assert_eq!(rounds(with_own_sockets(), "---??BBBBB"), [5, 6, 7]);
        assert_eq!(rounds(with_own_sockets(), "--bbbbbbbbbb"), [11]);
        assert_eq!(rounds(with_own_sockets(), "--bbbbmBBBBBBBBBBBBB"), [0_usize; 0]);
    }

    #[test]
    fn a_round_ends_at_an_advert_and_when_the_node_answers_again() {
        let now = Instant::ZERO;
        let mut queue = with_silent_node();
        queue.start_round(now, &states('M')).unwrap();
        assert!(queue.update(now, &states('M')));
        assert!(!queue.update(now, &states('m')));

        queue.set_silent(now, NODE.into(), Vec::new());
        assert!(!queue.update(now, &states('M')) && queue.is_empty());
    }
}
