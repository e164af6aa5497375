//! What the clients of one trial have seen.

use std::io;
use std::ops::Range;
use std::time::{Duration, Instant};

use crate::connections::trial::offset;

/// A new client that has no complete response after this time counts as unanswered.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Kind {
    /// The client only receives, so it sends no segment that a new master could answer with a reset.
    Download,
    KeepAlive,
}

/// A lasting connection whose handshake has completed.
pub(super) struct Connection {
    kind: Kind,
    opened: Instant,
    last_progress: Option<Instant>,
    longest_pause: Duration,
    breakage: Option<Breakage>,
}

struct Breakage {
    time: Instant,
    reason: io::ErrorKind,
}

impl Connection {
    pub(super) fn kind(&self) -> Kind {
        self.kind
    }

    /// Returns the longest wait for data that has ended.
    pub(super) fn longest_pause(&self) -> Duration {
        self.longest_pause
    }

    pub(super) fn broken_at(&self) -> Option<Instant> {
        self.breakage.as_ref().map(|breakage| breakage.time)
    }

    /// Returns whether the connection is open, but has received nothing `since` that time.
    pub(super) fn hangs(&self, since: Instant) -> bool {
        self.breakage.is_none() && self.last_progress < Some(since)
    }

    /// Describes a connection that broke or hangs. Times are in seconds since the event `began`.
    pub(super) fn describe(&self, began: Instant) -> String {
        let kind = match self.kind {
            Kind::Download => "download",
            Kind::KeepAlive => "keep-alive connection",
        };
        let fate = match &self.breakage {
            Some(Breakage { time, reason }) => format!("broke at {:+.3} s: {reason}", offset(*time, began)),
            None => format!("hangs since {:+.3} s", offset(self.last_progress.unwrap_or(self.opened), began)),
        };
        format!("the {kind} from {:+.3} s {fate}\n", offset(self.opened, began))
    }
}

#[derive(Default)]
pub(super) struct Record {
    /// When each new client started.
    attempts: Vec<Instant>,
    /// When each new client started that then got its response in time.
    answers: Vec<Instant>,
    connections: Vec<Connection>,
}

impl Record {
    pub(super) fn add_attempt(&mut self, began: Instant) {
        self.attempts.push(began);
    }

    pub(super) fn add_answer(&mut self, began: Instant) {
        self.answers.push(began);
    }

    /// Returns the index of the new connection.
    pub(super) fn add_connection(&mut self, kind: Kind) -> usize {
        self.connections.push(Connection {
            kind,
            opened: Instant::now(),
            last_progress: None,
            longest_pause: Duration::ZERO,
            breakage: None,
        });
        self.connections.len() - 1
    }

    pub(super) fn add_progress(&mut self, index: usize) {
        let connection = &mut self.connections[index];
        let pause = connection.last_progress.unwrap_or(connection.opened).elapsed();
        connection.longest_pause = connection.longest_pause.max(pause);
        connection.last_progress = Some(Instant::now());
    }

    pub(super) fn add_breakage(&mut self, index: usize, error: &io::Error) {
        self.connections[index].breakage = Some(Breakage { time: Instant::now(), reason: error.kind() });
    }

    pub(super) fn connections(&self) -> &[Connection] {
        &self.connections
    }

    pub(super) fn has_answer(&self, since: Instant) -> bool {
        self.answers.last() > Some(&since)
    }

    /// Returns whether a new client was answered `since` that time, and no connection hangs.
    pub(super) fn is_settled(&self, since: Instant) -> bool {
        self.has_answer(since) && !self.connections.iter().any(|connection| connection.hangs(since))
    }

    /// Returns the longest time between the starts of two answered clients, from `began` until now.
    pub(super) fn longest_outage(&self, began: Instant) -> Duration {
        length(&self.outage_period(began))
    }

    /// Returns the longest time between two new clients in the longest outage, which limits its precision.
    pub(super) fn resolution(&self, began: Instant) -> Duration {
        length(&longest_gap(&self.attempts, self.outage_period(began)))
    }

    fn outage_period(&self, began: Instant) -> Range<Instant> {
        // The latest clients may still get their response.
        let ended = (Instant::now() - ANSWER_TIMEOUT).max(self.answers.last().copied().unwrap_or(began));
        longest_gap(&self.answers, began..ended)
    }
}

/// Returns the longest part of `period` that contains none of the `times`.
fn longest_gap(times: &[Instant], period: Range<Instant>) -> Range<Instant> {
    let mut bounds: Vec<Instant> = times.iter().copied().filter(|time| period.contains(time)).collect();
    bounds.extend([period.start, period.end]);
    bounds.sort();
    bounds.windows(2).map(|pair| pair[0]..pair[1]).max_by_key(length).unwrap_or(period)
}

fn length(period: &Range<Instant>) -> Duration {
    period.end - period.start
}
