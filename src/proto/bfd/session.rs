//! The state machine of one BFD session (RFC 5880 §6.8).

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::Instant;

use super::jitter::{EARLY, Jitter};
use super::packet::{Diagnostic, Packet, State};

/// Number of packet intervals within which a neighbor that leaves AdminDown must bring the session up. The
/// slower direction's interval is used.
//=> RECOVERY_INTERVALS
const RETURN: u32 = 4;

/// What a BFD session requires its caller to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Send this packet to the neighbor.
    Send(Packet),
    /// Report the session as up (true) or down to the instances and real servers that track it.
    //=> Report
    Tell(bool),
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
    /// The neighbor's Required Min RX Interval.
    pub required_rx: Duration,
    /// Whether the neighbor is in Demand mode, in which it wants no periodic packets while both ends are Up.
    pub demand: bool,
}

impl Peer {
    /// The initial values for a neighbor that has sent nothing (RFC 5880 §6.8.1).
    //=> UNKNOWN
    const NOBODY: Self = Self {
        discriminator: 0,
        state: State::Down,
        diagnostic: Diagnostic::None,
        multiplier: 0,
        desired_tx: Duration::ZERO,
        required_rx: Duration::from_micros(1),
        demand: false,
    };
}

/// Why a session that is not Up is still reported as up. A neighbor's AdminDown does not indicate a path
/// failure (RFC 5882 §4.2), but the expiry of the detection time does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> Grace
enum Excuse {
    None,
    /// The neighbor is sending AdminDown.
    //=> AdminDown
    OutOfService,
    /// The neighbor has left AdminDown and must bring the session up before this time.
    //=> Recovering
    Returning(Instant),
}

/// One BFD session. It is saved in the session store with postcard, so the order of its fields must not
/// change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    config: BfdInstance,
    //=> discriminator
    mine: u32,
    state: State,
    diagnostic: Diagnostic,
    peer: Peer,
    /// The local transmit and receive intervals in effect. They differ from the configuration until the
    /// neighbor acknowledges a change.
    tx: Duration,
    rx: Duration,
    /// A Poll Sequence for changed intervals is in progress.
    //=> is_polling
    polls: bool,
    //=> detection_time
    detection: Duration,
    //=> is_reported_up
    believed_up: bool,
    //=> grace
    excuse: Excuse,
    //=> last_received
    heard: Option<Instant>,
    /// The detection time has already been extended for a local stall since the last received packet.
    #[serde(skip)]
    //=> is_stall_compensated
    is_excused: bool,
    //=> last_sent
    sent: Option<Instant>,
    /// The jittered delay from the last sent packet to the next.
    //=> tx_delay
    pause: Option<Duration>,
    jitter: Jitter,
}

impl Session {
    /// Creates a session in state Down. `discriminator` must be nonzero and unique on this node.
    pub fn new(config: BfdInstance, discriminator: u32, seed: u64) -> Self {
        let (tx, rx) = (config.idle_tx, config.min_rx);
        Self {
            config,
            mine: discriminator,
            state: State::Down,
            diagnostic: Diagnostic::None,
            peer: Peer::NOBODY,
            tx,
            rx,
            polls: false,
            detection: Duration::ZERO,
            believed_up: false,
            excuse: Excuse::None,
            heard: None,
            is_excused: false,
            sent: None,
            pause: None,
            jitter: Jitter::new(seed),
        }
    }

    /// Continues a session of a previous BFD process: restarts the detection time and sends a packet at once.
    pub fn resume(&mut self, now: Instant) {
        self.heard = self.heard.map(|_| now);
        self.sent = None;
        if let Excuse::Returning(until) = &mut self.excuse {
            *until = (*until).max(now + self.detection);
        }
    }

    /// Extends the detection time by `late`, for which this process was not scheduled. Applies only if the
    /// stall lasted a receive interval, and once per received packet. Returns whether it applied.
    //=> grace
    pub(super) fn compensate_stall(&mut self, now: Instant, late: Duration) -> bool {
        let heard = self.heard.filter(|_| late >= self.rx_interval() && !self.is_excused);
        if let Some(heard) = heard {
            self.is_excused = true;
            self.heard = Some(heard.max(now.min(heard + late)));
        }
        heard.is_some()
    }

    pub fn config(&self) -> &BfdInstance {
        &self.config
    }

    /// Returns the local discriminator, by which the neighbor addresses this session.
    pub fn discriminator(&self) -> u32 {
        self.mine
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

    /// Returns the values whose change must be written to the session store.
    //=> persistent_state
    pub(super) fn essence(&self) -> impl PartialEq + use<> {
        (self.state, self.peer, self.polls, self.detection, self.believed_up)
    }

    /// Whether the instances and real servers that track the session treat it as up.
    //=> is_reported_up
    pub fn is_believed_up(&self) -> bool {
        self.believed_up
    }

    /// Returns when the last packet from the neighbor was accepted.
    //=> last_received
    pub fn heard(&self) -> Option<Instant> {
        self.heard
    }

    /// Whether a Poll Sequence is in progress.
    //=> is_polling
    pub fn polls(&self) -> bool {
        self.polls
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
    //=> detection_time
    pub fn detection(&self) -> Duration {
        self.detection
    }

    /// Returns when [`Self::handle_timeout`] is due.
    pub fn deadline(&self) -> Instant {
        let returning = match self.excuse {
            Excuse::Returning(until) => until,
            Excuse::None | Excuse::OutOfService => Instant::MAX,
        };
        self.sends_at().min(self.expires_at()).min(returning)
    }

    /// Whether the detection time has expired.
    //=> has_expired
    pub(super) fn is_silent(&self, now: Instant) -> bool {
        self.expires_at() <= now
    }

    fn expires_at(&self) -> Instant {
        self.heard.map_or(Instant::MAX, |heard| heard + self.detection)
    }

    /// Returns when the next periodic packet is due, or [`Instant::MAX`] if none is to be sent.
    fn sends_at(&self) -> Instant {
        let peer = &self.peer;
        let is_passive = self.config.passive && peer.discriminator == 0;
        let is_in_demand_mode = peer.demand && self.is_up_at_both_ends() && !self.polls;
        if is_passive || is_in_demand_mode || peer.required_rx.is_zero() || self.state == State::AdminDown {
            return Instant::MAX;
        }
        match (self.sent, self.pause) {
            (Some(sent), Some(pause)) => sent + pause,
            _ => Instant::ZERO,
        }
    }

    fn is_up_at_both_ends(&self) -> bool {
        self.state == State::Up && self.peer.state == State::Up
    }

    /// Runs the timers that are due. All packets that arrived before `now` must have been handled.
    //=> handle_timeout
    pub fn due(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.expires_at() <= now {
            self.expire(now, out);
        }
        if let Excuse::Returning(until) = self.excuse
            && until <= now
        {
            self.believe(false, out);
        }
        // Packets that are nearly due are sent in the same wakeup.
        if self.sends_at() <= now + self.tx_interval() / EARLY {
            self.send(now, false, out);
        }
    }

    fn expire(&mut self, now: Instant, out: &mut Vec<Action>) {
        let overdue = now.since(self.expires_at());
        match self.state {
            State::Up | State::Init => {
                let (name, after) = (&self.config.name, self.detection.as_millis());
                if self.state == State::Up {
                    warn!("({name}) Expired after {after} ms ({} usec overdue)", overdue.as_micros());
                }
                self.leave(Diagnostic::Expired);
                // Sent while the neighbor's discriminator is still known, because the other direction may
                // still work.
                self.send(now, false, out);
            }
            State::Down if self.believed_up => {
                let name = &self.config.name;
                warn!(
                    "({name}) The neighbour was taken out of service and is silent: the path counts as down"
                );
            }
            State::Down | State::AdminDown => {}
        }
        self.heard = None;
        self.peer = Peer { diagnostic: self.peer.diagnostic, ..Peer::NOBODY };
        self.believe(false, out);
    }

    /// Processes a valid packet from the neighbor (RFC 5880 §6.8.6).
    //=> handle_packet
    pub fn hear(&mut self, now: Instant, packet: &Packet, out: &mut Vec<Action>) {
        if self.state == State::AdminDown {
            return;
        }
        self.peer = Peer {
            discriminator: packet.mine,
            state: packet.state,
            diagnostic: packet.diagnostic,
            multiplier: packet.multiplier,
            desired_tx: packet.desired_tx,
            required_rx: packet.required_rx,
            demand: packet.demand,
        };
        (self.heard, self.is_excused) = (Some(now), false);
        if packet.is_final && self.polls {
            self.polls = false;
            self.agree();
        }
        let before = self.state;
        match (self.state, packet.state) {
            (State::Down, State::Down) => self.state = State::Init,
            (State::Down, State::Init) | (State::Init, State::Init | State::Up) => self.rise(),
            (State::Up, State::Down) | (State::Init | State::Up, State::AdminDown) => {
                self.leave(Diagnostic::NeighborDown);
            }
            (State::Down, State::Up | State::AdminDown)
            | (State::Init, State::Down)
            | (State::Up, State::Init | State::Up)
            | (State::AdminDown, _) => {}
        }
        self.detect(packet);
        self.judge(now, out);
        if packet.poll {
            self.send(now, true, out);
        } else if self.state != before {
            self.send(now, false, out);
        } else {
            self.hurry();
        }
    }

    /// Decides whether to report the session as up or down after a received packet.
    //=> update_reported_state
    fn judge(&mut self, now: Instant, out: &mut Vec<Action>) {
        match (self.state, self.peer.state, self.excuse) {
            (State::Up, ..) => self.believe(true, out),
            _ if !self.believed_up => {}
            (_, State::AdminDown, _) => self.excuse = Excuse::OutOfService,
            (.., Excuse::OutOfService) => {
                let slower = self.tx_interval().max(self.rx_interval());
                self.excuse = Excuse::Returning(now + slower * RETURN);
            }
            (.., Excuse::Returning(_)) => {}
            (.., Excuse::None) => self.believe(false, out),
        }
    }

    //=> report
    fn believe(&mut self, up: bool, out: &mut Vec<Action>) {
        self.excuse = Excuse::None;
        if self.believed_up != up {
            self.believed_up = up;
            out.push(Action::Tell(up));
        }
    }

    //=> enter_up
    fn rise(&mut self) {
        info!("({}) Entering Up state", self.config.name);
        self.state = State::Up;
        self.diagnostic = Diagnostic::None;
        self.polls = self.config.idle_tx != self.config.min_tx;
        self.agree();
    }

    //=> enter_down
    fn leave(&mut self, diagnostic: Diagnostic) {
        if self.state == State::Up {
            warn!(
                "({}) Entering Down state (Local diagnostic - {diagnostic}, Remote diagnostic - {})",
                self.config.name, self.peer.diagnostic
            );
        }
        self.state = State::Down;
        self.diagnostic = diagnostic;
        self.polls = false;
        self.agree();
    }

    /// Puts the configured intervals into effect.
    //=> apply_intervals
    fn agree(&mut self) {
        (self.tx, self.rx) = (self.desired_tx(), self.config.min_rx);
    }

    fn desired_tx(&self) -> Duration {
        if self.state == State::Up { self.config.min_tx } else { self.config.idle_tx }
    }

    /// Recomputes the detection time. It is not shortened during a Poll Sequence, when the neighbor may still
    /// send at its previous interval.
    //=> update_detection_time
    fn detect(&mut self, packet: &Packet) {
        let detection = self.rx_interval() * u32::from(self.peer.multiplier);
        let is_settled = !(packet.poll || packet.is_final) || self.state != State::Up;
        let detection = if is_settled { detection } else { detection.max(self.detection) };
        let before = std::mem::replace(&mut self.detection, detection);
        if before != detection && self.state == State::Up {
            let (name, now, before) = (&self.config.name, detection.as_micros(), before.as_micros());
            info!("{:width$} Detection time is {now} us (was {before} us)", "", width = name.len() + 2);
        }
    }

    fn send(&mut self, now: Instant, is_final: bool, out: &mut Vec<Action>) {
        out.push(Action::Send(Packet {
            diagnostic: self.diagnostic,
            state: self.state,
            poll: self.polls && !is_final,
            is_final,
            demand: false,
            multiplier: self.config.multiplier.get(),
            mine: self.mine,
            yours: self.peer.discriminator,
            desired_tx: self.desired_tx(),
            required_rx: self.config.min_rx,
        }));
        if !is_final || self.sent.is_none() {
            self.sent = Some(now);
            self.pause = Some(self.jitter.shorten(self.tx_interval(), self.config.multiplier.get()));
        } else {
            self.hurry();
        }
    }

    /// Reschedules the next packet if the transmit interval has changed since the last one.
    //=> reschedule_tx
    fn hurry(&mut self) {
        let interval = self.tx_interval();
        if self.pause.is_some_and(|pause| pause > interval || pause < interval - interval / 4) {
            self.pause = Some(self.jitter.shorten(interval, self.config.multiplier.get()));
        }
    }

    /// Applies new settings for the same neighbor.
    pub fn reload(&mut self, config: BfdInstance) {
        let intervals = |config: &BfdInstance| (config.min_tx, config.min_rx);
        let changed = intervals(&config) != intervals(&self.config);
        self.config = config;
        if self.state != State::Up {
            self.agree();
        } else if changed {
            // A slower interval takes effect only after the neighbor acknowledges it (RFC 5880 §6.8.3).
            self.tx = self.tx.min(self.config.min_tx);
            self.rx = self.rx.max(self.config.min_rx);
            self.detection = self.detection.max(self.rx_interval() * u32::from(self.peer.multiplier));
            self.polls = true;
        }
        self.hurry();
    }

    /// Notifies the neighbor at once that the session is being removed. Sends Down rather than AdminDown,
    /// which keepalived does not pass on to its trackers.
    pub fn end(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.peer.discriminator == 0 {
            return;
        }
        self.state = State::Down;
        self.diagnostic = Diagnostic::AdminDown;
        self.polls = false;
        self.send(now, false, out);
    }
}
