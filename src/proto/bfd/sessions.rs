//! All BFD sessions of this node: demultiplexes received packets and schedules timers.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::{IfIndex, Instant};

use super::drops::{DropReason, Dropped, Drops};
use super::packet::{Packet, PacketError, State};
use super::scope::{Arrival, Scope, needs_interface};
use super::session::{Action, Session};
use super::status::{SessionError, SessionStatus};

/// The VRF, interface and source address of a BFD session's neighbor. They are not saved, so a restarted BFD
/// process determines them again.
#[derive(Clone, Copy, Debug)]
struct Path {
    /// The BFD session's VRF and interface; `None` while the configured interface does not exist.
    scope: Option<Scope>,
    /// The source address of the last accepted packet.
    source: Option<IpAddr>,
    /// For a link-local session, the interface of the last accepted packet.
    interface: Option<IfIndex>,
}

impl Default for Path {
    fn default() -> Self {
        Self { scope: Some(Scope::default()), source: None, interface: None }
    }
}

/// BFD sessions that are due within this time are handled in the same wakeup.
const BATCH_WINDOW: Duration = Duration::from_millis(1);

/// A packet to send or a state change to report, with the index of its BFD session.
pub type SessionAction = (usize, Action);

/// Why a BFD packet is discarded, with the index of its session if the packet's header identifies one.
type Rejection = (PacketError, Option<usize>);

/// All BFD sessions, in configuration order.
#[derive(Debug, Default)]
pub struct Sessions {
    all: Vec<Session>,
    /// The deadline of each BFD session, by index.
    deadlines: Vec<Instant>,
    /// The deadlines of the BFD sessions with their indices, sorted by time.
    next: BTreeSet<(Instant, usize)>,
    /// The VRF, interface and neighbor address of each session, by index.
    paths: Vec<Path>,
    /// When each BFD session was last reported up or down, by index.
    reported_at: Vec<Instant>,
    by_discriminator: HashMap<u32, usize>,
    by_neighbor: HashMap<IpAddr, Vec<usize>>,
    discarded: BTreeMap<PacketError, u64>,
    drops: Drops,
    /// The BFD sessions have changed since they were last saved for a restart of the BFD process.
    changed: bool,
    /// A reusable buffer for the actions of one BFD session; empty between calls.
    actions: Vec<Action>,
    /// When the BFD process is due to wake up next. A much later wakeup shows that the process was stalled.
    expected_wakeup: Option<Instant>,
}

impl Sessions {
    /// Replaces the BFD configuration. Running sessions, and those `restored` from a previous BFD process,
    /// continue without the neighbor noticing. `random` supplies discriminators and jitter seeds.
    pub fn reload(
        &mut self,
        now: Instant,
        blocks: Vec<BfdInstance>,
        restored: Vec<Session>,
        mut random: impl FnMut() -> u64,
    ) {
        let kept = self.paths.drain(..).zip(self.reported_at.drain(..));
        let kept: HashMap<u32, (Path, Instant)> =
            self.all.iter().map(Session::discriminator).zip(kept).collect();
        let existing = restored.into_iter().map(|mut session| {
            session.resume(now);
            session
        });
        let existing = std::mem::take(&mut self.all).into_iter().chain(existing);
        let mut existing: HashMap<String, Session> =
            existing.map(|session| (session.config().name.clone(), session)).collect();
        let mut taken: HashSet<u32> = existing.values().map(Session::discriminator).collect();
        for block in blocks {
            let same =
                existing.remove(&block.name).filter(|existing| is_same_path(existing.config(), &block));
            let session = match same {
                Some(mut existing) if *existing.config() != block => {
                    existing.reload(block);
                    existing
                }
                Some(existing) => existing,
                None => {
                    let numbers = std::iter::repeat_with(|| (random() >> 32) as u32);
                    let own = numbers.into_iter().find(|number| *number != 0 && taken.insert(*number));
                    Session::new(block, own.unwrap_or(1), random())
                }
            };
            let (path, reported_at) =
                kept.get(&session.discriminator()).copied().unwrap_or((Path::default(), now));
            self.paths.push(path);
            self.reported_at.push(reported_at);
            self.all.push(session);
        }
        self.rebuild_indexes();
    }

    /// Notifies the neighbors of the BFD sessions that a reload removes, which are those missing from
    /// `blocks`.
    pub fn end_removed(&mut self, now: Instant, blocks: &[BfdInstance], out: &mut Vec<SessionAction>) {
        let mut actions = Vec::new();
        for (index, session) in self.all.iter_mut().enumerate() {
            let config = session.config();
            if !blocks.iter().any(|block| block.name == config.name && is_same_path(config, block)) {
                session.end(now, &mut actions);
                out.extend(actions.drain(..).map(|action| (index, action)));
            }
        }
    }

    fn rebuild_indexes(&mut self) {
        self.drops.clear_all();
        self.deadlines = self.all.iter().map(Session::deadline).collect();
        self.next = self.deadlines.iter().copied().zip(0..).collect();
        self.by_discriminator = self.all.iter().map(Session::discriminator).zip(0..).collect();
        self.by_neighbor.clear();
        for (index, session) in self.all.iter().enumerate() {
            self.by_neighbor.entry(session.config().neighbor).or_default().push(index);
        }
    }

    pub fn all(&self) -> &[Session] {
        &self.all
    }

    /// Returns the number of discarded BFD packets for each reason.
    pub fn discarded(&self) -> &BTreeMap<PacketError, u64> {
        &self.discarded
    }

    /// Returns the last packet that the BFD session at `index` dropped while it was not up, unless it has
    /// accepted a packet since.
    pub fn last_dropped(&self, index: usize) -> Option<&Dropped> {
        self.drops.get(index)
    }

    /// Returns the status of all sessions. `scope_error` returns why the interface or VRF of the named session is
    /// unknown, if it is.
    pub fn statuses(&self, scope_error: impl Fn(&str) -> Option<SessionError>) -> Vec<SessionStatus> {
        let status = |(index, session): (usize, &Session)| {
            let mut errors = Vec::new();
            if session.state() != State::Up {
                errors.extend(scope_error(&session.config().name));
                errors.extend(self.last_dropped(index).map(|dropped| SessionError {
                    code: dropped.reason.code().to_owned(),
                    detail: dropped.to_string(),
                    at: dropped.at,
                }));
            }
            SessionStatus::new(session, self.reported_at[index], errors)
        };
        self.all.iter().enumerate().map(status).collect()
    }

    /// Whether [`Self::last_dropped`] has changed for any session since the last call.
    pub fn take_drops_changed(&mut self) -> bool {
        self.drops.take_changed()
    }

    /// Confines the BFD session at `index` to the VRF and interface in `scope`. With `None` it accepts no
    /// packets.
    pub fn set_scope(&mut self, index: usize, scope: Option<Scope>) {
        let path = &mut self.paths[index];
        path.scope = scope;
        if self.all[index].last_received().is_none() {
            // The interface of a lost neighbor may have been deleted.
            path.interface = None;
        }
    }

    /// Returns the VRF and interface of the BFD session at `index`. A link-local session without a configured
    /// interface uses the interface on which its neighbor's packets arrive.
    pub fn scope(&self, index: usize) -> Option<Scope> {
        let path = &self.paths[index];
        path.scope.map(|scope| Scope { interface: scope.interface.or(path.interface), ..scope })
    }

    /// Returns when [`Self::handle_timeout`] is due, or [`Instant::MAX`] if never.
    pub fn deadline(&self) -> Instant {
        self.next.first().map_or(Instant::MAX, |(at, _)| *at)
    }

    /// Whether the detection time of any BFD session has expired.
    pub fn has_expired_session(&self, now: Instant) -> bool {
        self.next.iter().take_while(|(at, _)| *at <= now).any(|(_, index)| self.all[*index].has_expired(now))
    }

    /// Runs the timers that are due. All packets that arrived before `now` must have been handled.
    ///
    /// Returns for how long this process was stalled, if that has extended a detection time.
    pub fn handle_timeout(&mut self, now: Instant, out: &mut Vec<SessionAction>) -> Option<Duration> {
        let late = self.expected_wakeup.map_or(Duration::ZERO, |expected| now.since(expected));
        let is_compensated = late > BATCH_WINDOW && self.compensate_stall(now, late);
        self.run_due_sessions(now, out);
        self.expected_wakeup = Some(now.max(self.deadline()));
        is_compensated.then_some(late)
    }

    /// Extends the detection times after this process was stalled, because the stall is not a failure of the
    /// neighbors. Often the whole machine was paused, as with a throttled VM, along with any neighbors on the
    /// same host.
    fn compensate_stall(&mut self, now: Instant, late: Duration) -> bool {
        let mut any = false;
        for index in 0..self.all.len() {
            if self.all[index].compensate_stall(now, late) {
                self.schedule(index);
                any = true;
            }
        }
        any
    }

    fn run_due_sessions(&mut self, now: Instant, out: &mut Vec<SessionAction>) {
        if self.deadline() > now {
            return;
        }
        let soon = (now + BATCH_WINDOW, usize::MAX);
        let indexes: Vec<usize> = self.next.range(..=soon).map(|(_, index)| *index).collect();
        for index in indexes {
            self.update_session(now, index, out, |session, actions| session.handle_timeout(now, actions));
        }
    }

    /// Processes a received packet. A dropped packet is counted and changes no session; if it is from a configured
    /// neighbor, the reason is logged.
    pub fn handle_packet(
        &mut self,
        now: Instant,
        arrival: &Arrival,
        bytes: &[u8],
        out: &mut Vec<SessionAction>,
    ) {
        match self.accept(arrival, bytes) {
            Ok((index, packet)) => {
                self.update_session(now, index, out, |session, actions| {
                    session.handle_packet(now, &packet, actions)
                });
                let path = &mut self.paths[index];
                path.source = Some(arrival.source);
                path.interface =
                    arrival.scope.interface.filter(|_| needs_interface(self.all[index].config()));
                self.drops.clear(index);
            }
            Err((error, index)) => {
                *self.discarded.entry(error).or_default() += 1;
                if let Some((index, reason)) = self.explain((error, index), arrival) {
                    let dropped = Dropped { at: now, from: arrival.source, reason };
                    self.drops.record(index, &self.all[index], dropped);
                }
            }
        }
    }

    /// Validates a BFD packet and finds the index of its session.
    fn accept(&self, arrival: &Arrival, bytes: &[u8]) -> Result<(usize, Packet), Rejection> {
        let (packet, is_authenticated) = Packet::decode(bytes).map_err(|error| (error, None))?;
        let index = if packet.your_discriminator == 0 {
            self.of_neighbor(arrival)
        } else {
            self.by_discriminator.get(&packet.your_discriminator).copied()
        };
        let index = index.ok_or((PacketError::NoSession, None))?;
        let error = if packet.your_discriminator != 0 && self.path_mismatch(index, arrival).is_some() {
            PacketError::NoSession
        } else if arrival.ttl < self.all[index].config().least_ttl {
            PacketError::TooFar
        } else if is_authenticated {
            PacketError::Authenticated
        } else {
            return Ok((index, packet));
        };
        Err((error, Some(index)))
    }

    /// Returns the BFD session that a dropped packet was meant for and why it was dropped, or `None` for an
    /// unknown sender.
    fn explain(&self, (error, index): Rejection, arrival: &Arrival) -> Option<(usize, DropReason)> {
        let (index, mismatch) = match index.or_else(|| self.of_neighbor(arrival)) {
            Some(index) if error == PacketError::NoSession => (index, self.path_mismatch(index, arrival)),
            Some(index) => (index, None),
            None => {
                let candidates = self.by_neighbor.get(&arrival.source)?.iter().copied();
                let index = candidates.min_by_key(|index| self.all[*index].state() == State::Up)?;
                (index, self.address_mismatch(index, arrival))
            }
        };
        Some((index, mismatch.unwrap_or_else(|| DropReason::new(error, self.all[index].config(), arrival))))
    }

    /// Finds a BFD session by the packet's addresses. A session that is bound to the receiving interface
    /// takes precedence.
    fn of_neighbor(&self, arrival: &Arrival) -> Option<usize> {
        let candidates = self.by_neighbor.get(&arrival.source)?.iter().copied();
        candidates
            .filter(|index| self.address_mismatch(*index, arrival).is_none())
            .min_by_key(|index| self.paths[*index].scope.and_then(|scope| scope.interface).is_none())
    }

    /// Returns why a BFD packet that was matched to a session by its source address must be dropped, if it
    /// must.
    fn address_mismatch(&self, index: usize, arrival: &Arrival) -> Option<DropReason> {
        let is_misaddressed = self.all[index].config().source.is_some_and(|own| own != arrival.destination);
        self.socket_mismatch(index, arrival)
            .or(is_misaddressed.then_some(DropReason::Destination(arrival.destination)))
    }

    /// Returns why a BFD packet that was matched to a session by its discriminator must be dropped, if it
    /// must. The neighbor may send from any of its addresses, but may not change the address while the
    /// session is up.
    fn path_mismatch(&self, index: usize, arrival: &Arrival) -> Option<DropReason> {
        let has_moved = self.all[index].state() == State::Up
            && self.paths[index].source.is_some_and(|source| source != arrival.source);
        self.socket_mismatch(index, arrival).or(has_moved.then_some(DropReason::Source))
    }

    /// Returns the drop reason if a BFD packet arrived on the wrong port, VRF or interface for its session.
    fn socket_mismatch(&self, index: usize, arrival: &Arrival) -> Option<DropReason> {
        let session = &self.all[index];
        // While the session is up, a host with the same link-local address on another link must not take it over.
        let scope = if session.state() == State::Up { self.scope(index) } else { self.paths[index].scope };
        if !scope.is_some_and(|scope| scope.contains(arrival.scope)) {
            return Some(DropReason::Interface);
        }
        (session.config().multihop != arrival.multihop).then(|| DropReason::port(arrival))
    }

    /// Whether the BFD sessions have changed since the last call and must be saved again.
    pub fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    /// Applies `event` to one BFD session, collects its actions, records whether it must be saved again, and
    /// reschedules it.
    fn update_session(
        &mut self,
        now: Instant,
        index: usize,
        out: &mut Vec<SessionAction>,
        event: impl FnOnce(&mut Session, &mut Vec<Action>),
    ) {
        let session = &mut self.all[index];
        let before = session.persistent_state();
        let was_up = session.is_reported_up();
        event(session, &mut self.actions);
        if session.is_reported_up() != was_up {
            self.reported_at[index] = now;
        }
        self.changed |= before != session.persistent_state();
        out.extend(self.actions.drain(..).map(|action| (index, action)));
        self.schedule(index);
    }

    fn schedule(&mut self, index: usize) {
        let (deadline, existing) = (self.all[index].deadline(), self.deadlines[index]);
        if deadline != existing {
            self.next.remove(&(existing, index));
            self.next.insert((deadline, index));
            self.deadlines[index] = deadline;
        }
    }
}

/// Whether two `bfd_instance` blocks monitor the same path, regardless of their names.
fn is_same_path(one: &BfdInstance, two: &BfdInstance) -> bool {
    (one.neighbor, one.source, one.multihop) == (two.neighbor, two.source, two.multihop)
}

/// The status of one BFD session. It is sent on every change, at startup, after a reload and to a restarted
/// process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionUpdate {
    /// The name of the session's `bfd_instance`.
    pub name: String,
    /// Whether the BFD session counts as up. Init and AdminDown count as down, as in keepalived.
    pub up: bool,
    /// When the BFD process sent the update.
    pub sent: Instant,
}
