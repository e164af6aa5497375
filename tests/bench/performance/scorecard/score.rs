//! The figures of one run, and their comparison between vrrpd and keepalived.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};
use std::{fmt, io};

use serde::{Deserialize, Serialize};

use super::clients::{Kind, Records, SPACING, Schedule};

/// A short request counts as unanswered if its response takes longer.
const PROMPT: Duration = Duration::from_millis(250);
/// In seconds. A smaller difference between two times is noise.
const TOLERANCE: f64 = 1.0;

/// The moment from which no daemon could save the connections of a node.
#[derive(Clone, Copy)]
pub(super) struct Loss {
    pub(super) node: Ipv4Addr,
    pub(super) at: Instant,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Score {
    /// The seconds in which short requests got no prompt and good response.
    unanswered: f64,
    /// The long connections that have ended or hang, although their proxy has survived.
    broken: usize,
    /// For each kind of connection, the longest wait in seconds for the error after the loss of its proxy.
    waits: [f64; Kind::ALL.len()],
}

impl Score {
    pub(super) fn of(records: &Records, schedule: Schedule, losses: &[Loss]) -> io::Result<Self> {
        let is_early = |at: Instant| at + Duration::from_millis(500) < schedule.event;
        let early_connections = records.connections.iter().filter(|one| one.opened < schedule.event).count();
        if records.requests.iter().any(|one| is_early(one.began) && one.answered.is_none())
            || early_connections < 2 * Kind::ALL.len()
        {
            return Err(io::Error::other("clients have failed before the event"));
        }

        let mut score = Self::default();
        for request in &records.requests {
            if request.answered.is_none_or(|at| at - request.began > PROMPT) {
                score.unanswered += SPACING.as_secs_f64();
            }
        }
        for connection in &records.connections {
            let of_proxy =
                losses.iter().filter(|loss| loss.node == connection.node && loss.at > connection.opened);
            if let Some(lost_at) = of_proxy.map(|loss| loss.at).min() {
                let last_use =
                    if connection.kind == Kind::Idle { schedule.tail() } else { connection.progress };
                let wait =
                    connection.ended.unwrap_or(schedule.end).saturating_duration_since(lost_at.max(last_use));
                let longest = &mut score.waits[connection.kind as usize];
                *longest = longest.max(wait.as_secs_f64());
            } else if connection.ended.is_some() || connection.progress < schedule.tail() {
                score.broken += 1;
            }
        }
        Ok(score)
    }

    pub(super) fn unanswered(self) -> f64 {
        self.unanswered
    }

    pub(super) fn broken(self) -> usize {
        self.broken
    }

    fn is_worse_than(self, other: Self) -> bool {
        self.broken > other.broken
            || self.unanswered > other.unanswered + TOLERANCE
            || self.waits.iter().zip(other.waits).any(|(own, other)| *own > other + TOLERANCE)
    }

    fn add(&mut self, other: Self) {
        self.unanswered += other.unanswered;
        self.broken += other.broken;
        for (own, other) in self.waits.iter_mut().zip(other.waits) {
            *own = own.max(other);
        }
    }
}

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let wait = self.waits.into_iter().fold(0.0, f64::max);
        write!(f, "unanswered {:5.1} s, broken {:2}, wait {wait:4.1} s", self.unanswered, self.broken)
    }
}

pub(super) struct Comparison {
    event: &'static str,
    vrrpd: Score,
    keepalived: Score,
}

impl Comparison {
    pub(super) fn new(event: &'static str, vrrpd: Score, keepalived: Score) -> Self {
        Self { event, vrrpd, keepalived }
    }

    pub(super) fn total(all: &[Self]) -> Self {
        let mut total = Self::new("total", Score::default(), Score::default());
        for comparison in all {
            total.vrrpd.add(comparison.vrrpd);
            total.keepalived.add(comparison.keepalived);
        }
        total
    }

    pub(super) fn event(&self) -> &'static str {
        self.event
    }

    pub(super) fn vrrpd(&self) -> Score {
        self.vrrpd
    }

    pub(super) fn keepalived(&self) -> Score {
        self.keepalived
    }

    pub(super) fn unanswered_ratio(&self) -> f64 {
        self.vrrpd.unanswered / self.keepalived.unanswered.max(SPACING.as_secs_f64())
    }

    pub(super) fn is_worse(&self) -> bool {
        self.vrrpd.is_worse_than(self.keepalived)
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verdict = if self.is_worse() {
            "WORSE"
        } else if self.keepalived.is_worse_than(self.vrrpd) {
            "better"
        } else {
            "same"
        };
        write!(f, "{:33} {verdict:6}  vrrpd: {} | keepalived: {}", self.event, self.vrrpd, self.keepalived)
    }
}
