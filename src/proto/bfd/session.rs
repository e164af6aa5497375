//! One session as a state machine (RFC 5880 §6.8): time and packets in, packets and changes out.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::Instant;

use super::jitter::{EARLY, Jitter};
use super::packet::{Diagnostic, Packet, State};

/// Packets that a neighbour gets to come up after it was out of service, at the slower of both intervals.
const RETURN: u32 = 4;

/// What follows from an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Send this to the neighbour.
    Send(Packet),
    /// Whoever tracks the session is to know that it is up, or is not.
    Tell(bool),
}

/// What is known of the other end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// Its number of the session; 0 while nothing is heard.
    pub discriminator: u32,
    /// Its state.
    pub state: State,
    /// Why it left Up last.
    pub diagnostic: Diagnostic,
    /// Intervals after which it is lost.
    pub multiplier: u8,
    /// The interval at which it would send.
    pub desired_tx: Duration,
    /// The shortest at which it can receive.
    pub required_rx: Duration,
    /// It wants no periodic packets while both are up.
    pub demand: bool,
}

impl Peer {
    /// One of whom nothing is known (RFC 5880 §6.8.1).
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

/// What whoever tracks the session believes, where it is not what the session says: a neighbour that was taken out of service
/// says nothing of the path (RFC 5882 §4.2), but its silence does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Excuse {
    None,
    /// It is out of service, and says so.
    OutOfService,
    /// It is in service again, and has until then to come up.
    Returning(Instant),
}

/// One session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    config: BfdInstance,
    mine: u32,
    state: State,
    diagnostic: Diagnostic,
    peer: Peer,
    /// The intervals that count, where a change has yet to be acknowledged: those to send and to receive at.
    tx: Duration,
    rx: Duration,
    /// The neighbour has not answered the question that goes with a change of intervals.
    polls: bool,
    detection: Duration,
    believed_up: bool,
    excuse: Excuse,
    heard: Option<Instant>,
    /// Time was left out since then.
    #[serde(skip)]
    is_excused: bool,
    sent: Option<Instant>,
    /// How much of the interval passes before the next packet.
    pause: Option<Duration>,
    jitter: Jitter,
}

impl Session {
    /// One that begins now. `mine` is the number by which the neighbour will call it, not 0 and no other session's.
    pub fn new(config: BfdInstance, mine: u32, seed: u64) -> Self {
        let (tx, rx) = (config.idle_tx, config.min_rx);
        Self {
            config,
            mine,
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

    /// Goes on where a process was that has died: the neighbour gets a whole detection time from now, and hears of us at
    /// once.
    pub fn resume(&mut self, now: Instant) {
        self.heard = self.heard.map(|_| now);
        self.sent = None;
        if let Excuse::Returning(until) = &mut self.excuse {
            *until = (*until).max(now + self.detection);
        }
    }

    /// This process could not run for this time until now. Where that was long enough for a packet, the neighbour may be
    /// silent for so much longer, once; answers whether it may.
    pub(super) fn excuse(&mut self, now: Instant, late: Duration) -> bool {
        let heard = self.heard.filter(|_| late >= self.rx_interval() && !self.is_excused);
        if let Some(heard) = heard {
            self.is_excused = true;
            self.heard = Some(heard.max(now.min(heard + late)));
        }
        heard.is_some()
    }

    /// Its block of the file.
    pub fn config(&self) -> &BfdInstance {
        &self.config
    }

    /// By which the neighbour calls it.
    pub fn discriminator(&self) -> u32 {
        self.mine
    }

    /// How it is.
    pub fn state(&self) -> State {
        self.state
    }

    /// Why it left Up last.
    pub fn diagnostic(&self) -> Diagnostic {
        self.diagnostic
    }

    /// The other end.
    pub fn peer(&self) -> &Peer {
        &self.peer
    }

    /// What a successor has to know of it beside its block and its number.
    pub(super) fn essence(&self) -> impl PartialEq + use<> {
        (self.state, self.peer, self.polls, self.detection, self.believed_up)
    }

    /// What whoever tracks it is to believe.
    pub fn is_believed_up(&self) -> bool {
        self.believed_up
    }

    /// When the neighbour was heard last.
    pub fn heard(&self) -> Option<Instant> {
        self.heard
    }

    /// A question is under way.
    pub fn polls(&self) -> bool {
        self.polls
    }

    /// The interval at which it sends, with the neighbour's wish.
    pub fn tx_interval(&self) -> Duration {
        self.tx.max(self.peer.required_rx)
    }

    /// The interval at which the neighbour sends.
    pub fn rx_interval(&self) -> Duration {
        self.rx.max(self.peer.desired_tx)
    }

    /// How long the neighbour may be silent.
    pub fn detection(&self) -> Duration {
        self.detection
    }

    /// When something is due.
    pub fn deadline(&self) -> Instant {
        let returning = match self.excuse {
            Excuse::Returning(until) => until,
            Excuse::None | Excuse::OutOfService => Instant::MAX,
        };
        self.sends_at().min(self.expires_at()).min(returning)
    }

    /// Whether the neighbour has said nothing for too long.
    pub(super) fn is_silent(&self, now: Instant) -> bool {
        self.expires_at() <= now
    }

    fn expires_at(&self) -> Instant {
        self.heard.map_or(Instant::MAX, |heard| heard + self.detection)
    }

    /// When the next packet is due; [`Instant::MAX`] while the neighbour wants none.
    fn sends_at(&self) -> Instant {
        let peer = &self.peer;
        let is_mute = self.config.passive && peer.discriminator == 0;
        let is_spared = peer.demand && self.is_up_at_both_ends() && !self.polls;
        if is_mute || is_spared || peer.required_rx.is_zero() || self.state == State::AdminDown {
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

    /// Time has passed; every packet that has arrived until now was told before.
    pub fn due(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.expires_at() <= now {
            self.expire(now, out);
        }
        if let Excuse::Returning(until) = self.excuse
            && until <= now
        {
            self.believe(false, out);
        }
        // Who wakes up for one packet sends others that are nearly due.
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
                // With the neighbour's number: it may hear us.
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

    /// A packet of the neighbour.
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

    /// What whoever tracks the session is to make of that.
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

    fn believe(&mut self, up: bool, out: &mut Vec<Action>) {
        self.excuse = Excuse::None;
        if self.believed_up != up {
            self.believed_up = up;
            out.push(Action::Tell(up));
        }
    }

    fn rise(&mut self) {
        info!("({}) Entering Up state", self.config.name);
        self.state = State::Up;
        self.diagnostic = Diagnostic::None;
        self.polls = self.config.idle_tx != self.config.min_tx;
        self.agree();
    }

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

    /// From now on what the file says counts at both ends.
    fn agree(&mut self) {
        (self.tx, self.rx) = (self.desired_tx(), self.config.min_rx);
    }

    fn desired_tx(&self) -> Duration {
        if self.state == State::Up { self.config.min_tx } else { self.config.idle_tx }
    }

    /// How long the neighbour may be silent now. One that has yet to hear that we know of its shorter interval may still keep
    /// to the longer one.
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

    /// The interval may have become shorter, or longer, since the last packet.
    fn hurry(&mut self) {
        let interval = self.tx_interval();
        if self.pause.is_some_and(|pause| pause > interval || pause < interval - interval / 4) {
            self.pause = Some(self.jitter.shorten(interval, self.config.multiplier.get()));
        }
    }

    /// The file says something else of it now; its neighbour is the same.
    pub fn reload(&mut self, config: BfdInstance) {
        let intervals = |config: &BfdInstance| (config.min_tx, config.min_rx);
        let changed = intervals(&config) != intervals(&self.config);
        self.config = config;
        if self.state != State::Up {
            self.agree();
        } else if changed {
            // What is slower counts when the neighbour knows of it (RFC 5880 §6.8.3).
            self.tx = self.tx.min(self.config.min_tx);
            self.rx = self.rx.max(self.config.min_rx);
            self.detection = self.detection.max(self.rx_interval() * u32::from(self.peer.multiplier));
            self.polls = true;
        }
        self.hurry();
    }

    /// Nobody speaks for it any more: the neighbour is to know that at once. Down and not AdminDown, of which keepalived
    /// tells nobody.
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
