//! A client that sends requests to one VIP without a pause, and its neighbor cache entry for that VIP.
//!
//! The requests are not simulated one by one. Their outcome is determined again whenever something on their path changes.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::switch::Station;

/// How long Linux keeps sending to a neighbor that does not reply: `base_reachable_time`, `delay_first_probe_time`,
/// and three unicast probes.
const NEIGHBOR_TIMEOUT: Duration = Duration::from_secs(30 + 5 + 3);
/// The time between two broadcast requests for an unresolved address: `retrans_time`.
const RESOLUTION_INTERVAL: Duration = Duration::from_secs(1);

/// What happens to a client's requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestOutcome {
    Answered,
    /// No host that is running and has a link holds the VIP.
    NoHolder,
    /// A host holds the VIP, but the neighbor cache or the switch does not lead to it.
    Misdirected,
    /// The requests reach a host that drops the packets to the VIP, because it is not in accept mode.
    Dropped {
        host: usize,
    },
    /// The requests reach a host on which a check of the service fails.
    CheckFails {
        host: usize,
        check: String,
    },
    /// The requests reach a host that lacks the exclusive resource.
    NoResource {
        host: usize,
    },
}

/// A client of one VIP. It has a link to every host, which neither cuts nor partitions affect.
#[derive(Debug)]
pub struct Client {
    /// The names of the checks that show whether a host can answer.
    checks: Vec<String>,
    neighbor: Option<Station>,
    /// Since when the requests have not reached a holder of the VIP.
    unreachable_since: Option<Instant>,
    last_resolution: Option<Instant>,
    next_resolution: Option<Instant>,
    timeline: Vec<(Instant, RequestOutcome)>,
}

impl Client {
    pub(super) fn new(checks: Vec<String>) -> Self {
        Self {
            checks,
            neighbor: None,
            unreachable_since: None,
            last_resolution: None,
            next_resolution: None,
            timeline: Vec::new(),
        }
    }

    /// Returns the outcomes so far. Each applies from its time until the next one.
    pub fn timeline(&self) -> &[(Instant, RequestOutcome)] {
        &self.timeline
    }

    /// Returns for how long the client was unanswered between `from` and `to`.
    pub fn unanswered_between(&self, from: Instant, to: Instant) -> Duration {
        let mut total = Duration::ZERO;
        let mut end = to;
        for (start, outcome) in self.timeline.iter().rev() {
            if *outcome != RequestOutcome::Answered {
                total += end.since(from.max(*start));
            }
            end = end.min(*start);
        }
        total
    }

    pub(super) fn checks(&self) -> &[String] {
        &self.checks
    }

    pub(super) fn neighbor(&self) -> Option<Station> {
        self.neighbor
    }

    /// Handles an announcement of the VIP, which overrides the cache entry.
    pub(super) fn receive_announcement(&mut self, source: Station) {
        self.neighbor = Some(source);
    }

    /// Handles a reply to the client's own request. As in Linux, the first of several replies wins.
    pub(super) fn receive_reply(&mut self, source: Station) {
        self.neighbor.get_or_insert(source);
    }

    /// Records the current outcome. Returns the time for [`Self::begin_resolution`], if that has just been scheduled.
    pub(super) fn record(&mut self, now: Instant, outcome: RequestOutcome) -> Option<Instant> {
        let is_misdirected = outcome == RequestOutcome::Misdirected;
        if is_misdirected || outcome == RequestOutcome::NoHolder {
            self.unreachable_since.get_or_insert(now);
        } else {
            self.unreachable_since = None;
        }

        self.timeline.pop_if(|(since, _)| *since == now);
        if self.timeline.last().is_none_or(|(_, last)| *last != outcome) {
            self.timeline.push((now, outcome));
        }

        // Requests that no host would answer are left out.
        if !is_misdirected {
            self.next_resolution = None;
        } else if self.next_resolution.is_none() {
            self.next_resolution = Some(self.earliest_resolution().max(now));
            return self.next_resolution;
        }
        None
    }

    fn earliest_resolution(&self) -> Instant {
        match (self.neighbor, self.unreachable_since) {
            (Some(_), Some(since)) => since + NEIGHBOR_TIMEOUT,
            _ => self.last_resolution.map_or(Instant::ZERO, |last| last + RESOLUTION_INTERVAL),
        }
    }

    pub(super) fn is_resolution_due(&self, now: Instant) -> bool {
        self.next_resolution.is_some_and(|at| at <= now)
    }

    /// Removes the cache entry. The caller broadcasts the request for the VIP's MAC address.
    pub(super) fn begin_resolution(&mut self, now: Instant) {
        self.neighbor = None;
        self.last_resolution = Some(now);
        self.next_resolution = None;
    }
}
