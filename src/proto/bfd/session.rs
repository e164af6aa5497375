//! The state machine of one BFD session (RFC 5880 §6.8).

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::Instant;

use super::jitter::{EARLY_DIVISOR, Jitter};
use super::packet::{Diagnostic, Packet, State};

/// A BFD neighbor that leaves AdminDown must bring the session up within this many packet intervals of the
/// slower direction.
const RECOVERY_INTERVALS: u32 = 4;

/// An output of the BFD state machine: a packet to send or a state change to report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Send this packet to the neighbor.
    Send(Packet),
    /// Report the BFD session as up (true) or down to the VRRP instances and real servers that track it.
    Report(bool),
}

/// The neighbor's parameters, from its latest BFD packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// The neighbor's identifier for the session; 0 while no packets arrive.
    pub discriminator: u32,
    pub state: State,
    /// Why the neighbor's session last left the Up state.
    pub diagnostic: Diagnostic,
    /// The number of missed intervals after which the neighbor is considered down.
    pub multiplier: u8,
    /// The neighbor's Desired Min TX Interval.
    pub desired_tx: Duration,
    /// The BFD neighbor's Required Min RX Interval: the shortest interval at which it can receive packets.
    pub required_rx: Duration,
    /// Whether the neighbor is in Demand mode, in which it wants no periodic packets while both ends are Up.
    pub demand: bool,
}

impl Peer {
    /// The initial values for a neighbor that has sent nothing (RFC 5880 §6.8.1).
    const UNKNOWN: Self = Self {
        discriminator: 0,
        state: State::Down,
        diagnostic: Diagnostic::None,
        multiplier: 0,
        desired_tx: Duration::ZERO,
        required_rx: Duration::from_micros(1),
        demand: false,
    };
}

/// Why a BFD session that is not Up is still reported as up. A neighbor's AdminDown does not indicate a path
/// failure (RFC 5882 §4.2), but the expiry of the detection time does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Grace {
    None,
    /// The neighbor is sending AdminDown.
    AdminDown,
    /// The neighbor has left AdminDown and must bring the session up before this time.
    Recovering(Instant),
}

/// One BFD session. It is serialized with postcard to survive a restart of the BFD process, so the order of
/// its fields must not change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    config: BfdInstance,
    discriminator: u32,
    /// The local session state. It is never AdminDown, because vrrpd cannot disable a session.
    state: State,
    diagnostic: Diagnostic,
    peer: Peer,
    /// The BFD session's transmit and receive intervals in effect. After a reload they differ from the
    /// configuration until the neighbor acknowledges the change.
    tx: Duration,
    rx: Duration,
    /// A BFD Poll Sequence for changed intervals is in progress.
    is_polling: bool,
    detection_time: Duration,
    is_reported_up: bool,
    grace: Grace,
    last_received: Option<Instant>,
    /// The BFD detection time has already been extended for a stall of this process since the last received
    /// packet.
    #[serde(skip)]
    is_stall_compensated: bool,
    last_sent: Option<Instant>,
    /// The jittered delay from the last sent packet to the next.
    tx_delay: Option<Duration>,
    jitter: Jitter,
}

impl Session {
    /// Creates a session in state Down. `discriminator` must be nonzero and unique on this node.
    pub fn new(config: BfdInstance, discriminator: u32, seed: u64) -> Self {
        let (tx, rx) = (config.idle_tx, config.min_rx);
        Self {
            config,
            discriminator,
            state: State::Down,
            diagnostic: Diagnostic::None,
            peer: Peer::UNKNOWN,
            tx,
            rx,
            is_polling: false,
            detection_time: Duration::ZERO,
            is_reported_up: false,
            grace: Grace::None,
            last_received: None,
            is_stall_compensated: false,
            last_sent: None,
            tx_delay: None,
            jitter: Jitter::new(seed),
        }
    }

    /// Resumes a session of a previous BFD process: restarts the detection timer and sends a packet at once.
    pub fn resume(&mut self, now: Instant) {
        self.last_received = self.last_received.map(|_| now);
        self.last_sent = None;
        if let Grace::Recovering(until) = &mut self.grace {
            *until = (*until).max(now + self.detection_time);
        }
    }

    /// Extends the BFD detection time by `late`, the time for which this process was stalled, and returns
    /// whether it did. The stall must have lasted at least one receive interval, and only one extension is
    /// granted per received packet.
    pub(super) fn compensate_stall(&mut self, now: Instant, late: Duration) -> bool {
        let at = self.last_received.filter(|_| late >= self.rx_interval() && !self.is_stall_compensated);
        if let Some(at) = at {
            self.is_stall_compensated = true;
            self.last_received = Some(at.max(now.min(at + late)));
        }
        at.is_some()
    }

    pub fn config(&self) -> &BfdInstance {
        &self.config
    }

    /// Returns the local discriminator, by which the neighbor addresses this session.
    pub fn discriminator(&self) -> u32 {
        self.discriminator
    }

    pub fn state(&self) -> State {
        self.state
    }

    /// Returns why the session last left the Up state.
    pub fn diagnostic(&self) -> Diagnostic {
        self.diagnostic
    }

    pub fn peer(&self) -> &Peer {
        &self.peer
    }

    /// Returns the fields whose change requires the BFD session to be saved again.
    pub(super) fn persistent_state(&self) -> impl PartialEq + use<> {
        (self.state, self.peer, self.is_polling, self.detection_time, self.is_reported_up)
    }

    /// Whether the instances and real servers that track the session treat it as up.
    pub fn is_reported_up(&self) -> bool {
        self.is_reported_up
    }

    /// Returns when the last packet from the neighbor was accepted.
    pub fn last_received(&self) -> Option<Instant> {
        self.last_received
    }

    /// Whether a BFD Poll Sequence is in progress.
    pub fn is_polling(&self) -> bool {
        self.is_polling
    }

    /// Returns the negotiated interval at which this node sends.
    pub fn tx_interval(&self) -> Duration {
        self.tx.max(self.peer.required_rx)
    }

    /// Returns the negotiated interval at which the neighbor sends.
    pub fn rx_interval(&self) -> Duration {
        self.rx.max(self.peer.desired_tx)
    }

    /// Returns how long the session survives without a packet from the neighbor.
    pub fn detection_time(&self) -> Duration {
        self.detection_time
    }

    /// Returns when [`Self::handle_timeout`] is due.
    pub fn deadline(&self) -> Instant {
        let recovery = if let Grace::Recovering(until) = self.grace { until } else { Instant::MAX };
        self.sends_at().min(self.expires_at()).min(recovery)
    }

    /// Whether the BFD detection time has expired.
    pub(super) fn has_expired(&self, now: Instant) -> bool {
        self.expires_at() <= now
    }

    fn expires_at(&self) -> Instant {
        self.last_received.map_or(Instant::MAX, |at| at + self.detection_time)
    }

    /// Returns when the next periodic packet is due, or [`Instant::MAX`] if none is to be sent.
    fn sends_at(&self) -> Instant {
        let peer = &self.peer;
        let is_passive = self.config.passive && peer.discriminator == 0;
        let is_in_demand_mode = peer.demand && self.is_up_at_both_ends() && !self.is_polling;
        if is_passive || is_in_demand_mode || peer.required_rx.is_zero() {
            return Instant::MAX;
        }
        match (self.last_sent, self.tx_delay) {
            (Some(sent), Some(pause)) => sent + pause,
            _ => Instant::ZERO,
        }
    }

    fn is_up_at_both_ends(&self) -> bool {
        self.state == State::Up && self.peer.state == State::Up
    }

    /// Runs the timers that are due. All packets that arrived before `now` must have been handled.
    pub fn handle_timeout(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.expires_at() <= now {
            self.expire(now, out);
        }
        if let Grace::Recovering(until) = self.grace
            && until <= now
        {
            self.report(false, out);
        }
        // Packets that are nearly due are sent in the same wakeup.
        if self.sends_at() <= now + self.tx_interval() / EARLY_DIVISOR {
            self.send(now, false, out);
        }
    }

    fn expire(&mut self, now: Instant, out: &mut Vec<Action>) {
        let overdue = now.since(self.expires_at());
        match self.state {
            State::Up | State::Init => {
                let (name, after) = (&self.config.name, self.detection_time.as_millis());
                if self.state == State::Up {
                    warn!("({name}) Expired after {after} ms ({} usec overdue)", overdue.as_micros());
                }
                self.enter_down(Diagnostic::Expired);
                // Sent while the neighbor's discriminator is still known, because the other direction may
                // still work.
                self.send(now, false, out);
            }
            State::Down if self.is_reported_up => {
                let name = &self.config.name;
                warn!(
                    "({name}) The BFD neighbor stopped sending after AdminDown; the session is now treated as down"
                );
            }
            State::Down | State::AdminDown => {}
        }
        self.last_received = None;
        self.peer = Peer { diagnostic: self.peer.diagnostic, ..Peer::UNKNOWN };
        self.report(false, out);
    }

    /// Processes a valid packet from the neighbor (RFC 5880 §6.8.6).
    pub fn handle_packet(&mut self, now: Instant, packet: &Packet, out: &mut Vec<Action>) {
        self.peer = Peer {
            discriminator: packet.my_discriminator,
            state: packet.state,
            diagnostic: packet.diagnostic,
            multiplier: packet.multiplier,
            desired_tx: packet.desired_tx,
            required_rx: packet.required_rx,
            demand: packet.demand,
        };
        (self.last_received, self.is_stall_compensated) = (Some(now), false);
        if packet.is_final && self.is_polling {
            self.is_polling = false;
            self.apply_intervals();
        }
        let before = self.state;
        match (self.state, packet.state) {
            (State::Down, State::Down) => self.state = State::Init,
            (State::Down, State::Init) | (State::Init, State::Init | State::Up) => self.enter_up(),
            (State::Up, State::Down) | (State::Init | State::Up, State::AdminDown) => {
                self.enter_down(Diagnostic::NeighborDown);
            }
            (State::Down, State::Up | State::AdminDown)
            | (State::Init, State::Down)
            | (State::Up, State::Init | State::Up)
            | (State::AdminDown, _) => {}
        }
        self.update_detection_time(packet);
        self.update_reported_state(now, out);
        if packet.poll {
            self.send(now, true, out);
        } else if self.state != before {
            self.send(now, false, out);
        } else {
            self.reschedule_tx();
        }
    }

    /// Decides whether to report the session as up or down after a received packet.
    fn update_reported_state(&mut self, now: Instant, out: &mut Vec<Action>) {
        match (self.state, self.peer.state, self.grace) {
            (State::Up, ..) => self.report(true, out),
            _ if !self.is_reported_up => {}
            (_, State::AdminDown, _) => self.grace = Grace::AdminDown,
            (.., Grace::AdminDown) => {
                let slower = self.tx_interval().max(self.rx_interval());
                self.grace = Grace::Recovering(now + slower.saturating_mul(RECOVERY_INTERVALS));
            }
            (.., Grace::Recovering(_)) => {}
            (.., Grace::None) => self.report(false, out),
        }
    }

    fn report(&mut self, up: bool, out: &mut Vec<Action>) {
        self.grace = Grace::None;
        if self.is_reported_up != up {
            self.is_reported_up = up;
            out.push(Action::Report(up));
        }
    }

    fn enter_up(&mut self) {
        info!("({}) Entering Up state", self.config.name);
        self.state = State::Up;
        self.diagnostic = Diagnostic::None;
        self.is_polling = self.config.idle_tx != self.config.min_tx;
        self.apply_intervals();
    }

    fn enter_down(&mut self, diagnostic: Diagnostic) {
        if self.state == State::Up {
            warn!(
                "({}) Entering Down state (Local diagnostic - {diagnostic}, Remote diagnostic - {})",
                self.config.name, self.peer.diagnostic
            );
        }
        self.state = State::Down;
        self.diagnostic = diagnostic;
        self.is_polling = false;
        self.apply_intervals();
    }

    /// Puts the configured BFD transmit and receive intervals into effect.
    fn apply_intervals(&mut self) {
        (self.tx, self.rx) = (self.desired_tx(), self.config.min_rx);
    }

    fn desired_tx(&self) -> Duration {
        if self.state == State::Up { self.config.min_tx } else { self.config.idle_tx }
    }

    /// Recomputes the detection time. It is not shortened during a Poll Sequence, when the neighbor may still
    /// send at its previous interval.
    fn update_detection_time(&mut self, packet: &Packet) {
        let detection = self.rx_interval().saturating_mul(self.peer.multiplier.into());
        let is_settled = !(packet.poll || packet.is_final) || self.state != State::Up;
        let detection = if is_settled { detection } else { detection.max(self.detection_time) };
        let before = std::mem::replace(&mut self.detection_time, detection);
        if before != detection && self.state == State::Up {
            let (name, now, before) = (&self.config.name, detection.as_micros(), before.as_micros());
            info!("{:width$} Detection time is {now} us (was {before} us)", "", width = name.len() + 2);
        }
    }

    fn send(&mut self, now: Instant, is_final: bool, out: &mut Vec<Action>) {
        out.push(Action::Send(Packet {
            diagnostic: self.diagnostic,
            state: self.state,
            poll: self.is_polling && !is_final,
            is_final,
            demand: false,
            multiplier: self.config.multiplier.get(),
            my_discriminator: self.discriminator,
            your_discriminator: self.peer.discriminator,
            desired_tx: self.desired_tx(),
            required_rx: self.config.min_rx,
        }));
        if !is_final || self.last_sent.is_none() {
            self.last_sent = Some(now);
            self.tx_delay = Some(self.jitter.shorten(self.tx_interval(), self.config.multiplier.get()));
        } else {
            self.reschedule_tx();
        }
    }

    /// Reschedules the next packet if the transmit interval has changed since the last packet was sent.
    fn reschedule_tx(&mut self) {
        let interval = self.tx_interval();
        if self.tx_delay.is_some_and(|pause| pause > interval || pause < interval - interval / 4) {
            self.tx_delay = Some(self.jitter.shorten(interval, self.config.multiplier.get()));
        }
    }

    /// Applies reloaded settings to a BFD session whose neighbor is unchanged.
    pub fn reload(&mut self, config: BfdInstance) {
        let intervals = |config: &BfdInstance| (config.min_tx, config.min_rx);
        let changed = intervals(&config) != intervals(&self.config);
        self.config = config;
        if self.state != State::Up {
            self.apply_intervals();
        } else if changed {
            // A slower interval takes effect only after the neighbor acknowledges it (RFC 5880 §6.8.3).
            self.tx = self.tx.min(self.config.min_tx);
            self.rx = self.rx.max(self.config.min_rx);
            self.detection_time =
                self.detection_time.max(self.rx_interval().saturating_mul(self.peer.multiplier.into()));
            self.is_polling = true;
        }
        self.reschedule_tx();
    }

    /// Notifies the neighbor at once that the session is being removed. Sends Down rather than AdminDown,
    /// because keepalived does not report AdminDown to the instances that track a session.
    pub fn end(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.peer.discriminator == 0 {
            return;
        }
        self.state = State::Down;
        self.diagnostic = Diagnostic::AdminDown;
        self.is_polling = false;
        self.send(now, false, out);
    }
}
