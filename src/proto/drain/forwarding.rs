//! The new master's part: it forwards for as long as its predecessor answers that it drains.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::{Instant, MacAddr};

use super::action::{DrainAction, NextHop};
use super::settings::DrainSettings;
use super::signal::{Signal, SignalKind};
use super::status::DrainStatus;
use crate::engine::Action;

/// How long a master forwards without an answer. That covers a restart of the predecessor's VRRP process, and ends
/// before a client's retransmission at 3 s.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_millis(2500);
/// The time from an answer to the next query.
const QUERY_INTERVAL: Duration = Duration::from_millis(500);
/// The limits on the time after which an unanswered query is repeated. A predecessor answers only when it has left
/// MASTER, which `fast_handover` delays by some milliseconds.
const MIN_RETRY_INTERVAL: Duration = Duration::from_millis(20);
const MAX_RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// The forwarding of one instance.
#[derive(Debug)]
pub(super) struct Forwarding {
    settings: DrainSettings,
    to: NextHop,
    until: Instant,
    /// `None` until the rules are installed, which can take seconds on a busy host.
    queries: Option<Queries>,
    /// Whether the rules drop the segments, until the predecessor has found that its drain does no harm.
    needs_confirmation: bool,
    has_logged_stray_answer: bool,
}

#[derive(Clone, Copy, Debug)]
struct Queries {
    to: MacAddr,
    next_at: Instant,
    /// The time of the last answer, or else of the first query.
    confirmed_at: Instant,
}

impl Queries {
    fn timeout_at(self) -> Instant {
        self.confirmed_at + ANSWER_TIMEOUT
    }
}

impl Forwarding {
    pub(super) fn begin(
        settings: DrainSettings,
        to: NextHop,
        until: Instant,
        was_draining: bool,
        out: &mut Vec<Action>,
    ) -> Self {
        let target = settings.target().clone();
        out.push(settings.action(DrainAction::Forward { target, to, until, was_draining }));
        Self { settings, to, until, queries: None, needs_confirmation: false, has_logged_stray_answer: false }
    }

    /// Removes the rules. `why` is for the log.
    pub(super) fn end(self, why: &str, out: &mut Vec<Action>) {
        info!(instance = %self.settings.name(), "stopped forwarding TCP connections, because {why}");
        out.push(self.settings.action(DrainAction::StopForwarding));
    }

    /// Ends a forwarding that the host cannot perform, and has logged. The `predecessor` need not drain then.
    pub(super) fn fail(self, predecessor: Option<MacAddr>, out: &mut Vec<Action>) {
        out.push(self.settings.action(DrainAction::StopForwarding));
        out.extend(predecessor.map(|to| self.settings.signal(to, self.cookie(), SignalKind::CannotForward)));
    }

    pub(super) fn until(&self) -> Instant {
        self.until
    }

    /// The lower bits of the clock differ for each forwarding, and other hosts do not know them.
    fn cookie(&self) -> u32 {
        self.until.as_nanos() as u32
    }

    pub(super) fn record_rules(&mut self, now: Instant, to: MacAddr, needs_confirmation: bool) {
        if let NextHop::Address(predecessor) = self.to {
            let (name, seconds) = (self.settings.name(), self.settings.time().as_secs());
            info!(instance = %name, "forwarding the TCP connections of {predecessor} for at most {seconds} s");
        }
        self.queries = Some(Queries { to, next_at: now, confirmed_at: now });
        self.needs_confirmation = needs_confirmation;
    }

    /// Whether `answer` belongs to this forwarding. The first one that does not is logged.
    pub(super) fn accepts(&mut self, answer: &Signal) -> bool {
        let is_own = answer.cookie == self.cookie();
        if !is_own && !std::mem::replace(&mut self.has_logged_stray_answer, true) {
            warn!(
                instance = %self.settings.name(),
                "ignoring drain signals from {} that answer no query of this node", answer.sender
            );
        }
        is_own
    }

    /// Records the predecessor's answer that it drains.
    pub(super) fn confirm(&mut self, now: Instant, out: &mut Vec<Action>) {
        if std::mem::take(&mut self.needs_confirmation) {
            out.push(self.settings.action(DrainAction::ConfirmForwarding));
        }
        self.extend(now);
    }

    /// Records the predecessor's answer that it is still examining its connections. Segments are dropped for no longer
    /// than they would be forwarded without any answer.
    pub(super) fn confirm_provisionally(&mut self, now: Instant) {
        if !self.needs_confirmation {
            self.extend(now);
        }
    }

    fn extend(&mut self, now: Instant) {
        if let Some(queries) = &mut self.queries {
            queries.confirmed_at = now;
            queries.next_at = now + QUERY_INTERVAL;
        }
    }

    pub(super) fn deadline(&self) -> Instant {
        match self.queries {
            Some(queries) => self.until.min(queries.timeout_at()).min(queries.next_at),
            None => self.until,
        }
    }

    /// Returns why the forwarding must end now, if it must.
    pub(super) fn expiry(&self, now: Instant) -> Option<&'static str> {
        if self.until <= now {
            Some("the time is up")
        } else if self.queries.is_some_and(|queries| queries.timeout_at() <= now) {
            Some("the previous master does not confirm a drain")
        } else {
            None
        }
    }

    pub(super) fn query_if_due(&mut self, now: Instant, has_egress_hook: bool, out: &mut Vec<Action>) {
        let Some(queries) = self.queries.filter(|queries| queries.next_at <= now) else { return };
        out.push(self.settings.signal(queries.to, self.cookie(), SignalKind::Query { has_egress_hook }));

        let pause = now.since(queries.confirmed_at).clamp(MIN_RETRY_INTERVAL, MAX_RETRY_INTERVAL);
        self.queries = Some(Queries { next_at: now + pause, ..queries });
    }

    pub(super) fn status(&self) -> DrainStatus {
        let predecessor = match self.to {
            NextHop::Address(address) => Some(address),
            NextHop::Installed(_) => None,
        };
        DrainStatus::Forwarding { until: self.until, predecessor }
    }
}
