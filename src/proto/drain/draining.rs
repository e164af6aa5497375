//! The old master's part: it keeps its connections until the last one has closed, and tells its successor so.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::action::{ConnectionCount, CountTarget, DrainAction, DrainEffect};
use super::forwarding::{ANSWER_TIMEOUT, QUERY_INTERVAL};
use super::grace::{GRACE_PERIOD, Grace, Health};
use super::settings::DrainSettings;
use super::signal::{Signal, SignalKind};
use super::status::DrainStatus;
use super::warning::DrainWarning;

/// How long before the kernel ends a drain its connections are reset, which needs the VIPs as source addresses.
pub(super) const RESET_MARGIN: Duration = Duration::from_millis(250);
/// How long after the successor's first advert new connections can still arrive here.
const SETTLE_TIME: Duration = Duration::from_millis(500);
/// How long after the successor's priority 0 a shutdown waits for its next advert, which follows in an election call.
const RESIGNATION_MARGIN: Duration = Duration::from_millis(250);
/// How long after its last query the successor is assumed to have stopped forwarding.
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);
/// How long after its master down interval a node that has recovered may need to be MASTER again.
const RETURN_MARGIN: Duration = Duration::from_millis(500);

/// How the VIPs pass from a node that begins to drain to its successor.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Succession {
    /// Another node is MASTER already.
    Complete,
    /// Another node must advertise within this time.
    Within(Duration),
    /// This node has failed or was stalled, and may take the VIPs back. `has_successor` is set if another is MASTER.
    AfterFailure { health: Health, has_successor: bool },
}

/// The drain of one instance.
#[derive(Debug)]
pub(super) struct Drain {
    settings: DrainSettings,
    began: Instant,
    /// When the kernel stops accepting segments for the VIPs.
    until: Instant,
    /// When a shutdown ends the drain.
    stop_deadline: Option<Instant>,
    /// When the drain ends unless a master advertises. It applies before the takeover, and during a shutdown.
    advert_deadline: Option<Instant>,
    /// From when the successor receives all new connections. `None` until another node has taken over.
    settled_at: Option<Instant>,
    /// Whether `notify_drain` is still to run.
    is_notify_pending: bool,
    /// The successor's latest query.
    query: Option<Signal>,
    /// When that query arrived.
    queried_at: Instant,
    connections: Option<u64>,
    /// The warnings of the latest count.
    found: Vec<DrainWarning>,
    /// `None` in a planned move. The service may then have been told to stop listening, which fails its check.
    grace: Option<Grace>,
}

/// When and why a drain ends at the latest.
pub(super) struct Limit {
    pub(super) at: Instant,
    pub(super) why: &'static str,
}

impl Drain {
    pub(super) fn begin(
        now: Instant,
        settings: DrainSettings,
        until: Instant,
        succession: Succession,
        out: &mut Vec<DrainEffect>,
    ) -> Self {
        let successor_timeout = match succession {
            Succession::Complete | Succession::AfterFailure { has_successor: true, .. } => None,
            Succession::Within(timeout) => Some(timeout),
            Succession::AfterFailure { .. } => Some(GRACE_PERIOD + return_time(&settings)),
        };
        let grace = match succession {
            Succession::AfterFailure { health, .. } => Some(Grace::begin(now, health)),
            Succession::Complete | Succession::Within(_) => None,
        };

        out.push(settings.action(DrainAction::Keep { target: settings.target().clone(), until }));
        let drain = Self {
            settings,
            began: now,
            until,
            stop_deadline: None,
            advert_deadline: successor_timeout.map(|timeout| now + timeout),
            settled_at: successor_timeout.is_none().then_some(now + SETTLE_TIME),
            is_notify_pending: true,
            query: None,
            queried_at: now,
            connections: None,
            found: Vec::new(),
            grace,
        };
        drain.drop_refusals(out);
        drain
    }

    /// Continues the drain of a previous VRRP process. Unless a command explains it, it may follow a failure.
    pub(super) fn resume(
        now: Instant,
        settings: DrainSettings,
        until: Instant,
        is_commanded: bool,
        out: &mut Vec<DrainEffect>,
    ) -> Self {
        let drain = Self::begin(now, settings, until, Succession::Complete, out);
        Self { is_notify_pending: false, grace: (!is_commanded).then(|| Grace::resume(now)), ..drain }
    }

    fn drop_refusals(&self, out: &mut Vec<DrainEffect>) {
        let drops_syns = self.grace.is_some_and(|grace| !grace.is_healthy());
        let action = DrainAction::DropRefusals { target: self.settings.target().clone(), drops_syns };
        out.push(self.settings.action(action));
    }

    /// Whether the drain lasts only while the node is healthy, or within a grace period.
    pub(super) fn depends_on_health(&self) -> bool {
        self.grace.is_some()
    }

    /// Whether another node may be MASTER because of this node's failure. One whose queries have just stopped has failed.
    pub(super) fn may_have_interim_master(&self, now: Instant) -> bool {
        self.depends_on_health() && (self.query.is_none() || now < self.queried_at + QUERY_INTERVAL * 2)
    }

    pub(super) fn record_health(&mut self, now: Instant, health: Health, out: &mut Vec<DrainEffect>) {
        if self.grace.as_mut().is_some_and(|grace| grace.record(now, health)) {
            self.drop_refusals(out);
        }
    }

    /// Removes the drain from the kernel.
    pub(super) fn release(&self, out: &mut Vec<DrainEffect>) {
        out.push(self.settings.action(DrainAction::Release(self.settings.target().clone())));
        out.push(self.settings.action(DrainAction::StopDroppingRefusals));
    }

    /// Ends the drain while another node may be MASTER, and lets that node stop forwarding.
    pub(super) fn end(self, resets: bool, out: &mut Vec<DrainEffect>) {
        if resets {
            out.push(self.settings.action(DrainAction::Reset(self.settings.target().clone())));
        }
        self.release(out);
        if let Some(query) = self.query {
            let answer = self.settings.endpoint().answer(query, SignalKind::NotDraining);
            out.push(self.settings.action(DrainAction::SignalAfterResets(answer)));
        }
    }

    pub(super) fn settings(&self) -> &DrainSettings {
        &self.settings
    }

    pub(super) fn until(&self) -> Instant {
        self.until
    }

    pub(super) fn settled_at(&self) -> Option<Instant> {
        self.settled_at
    }

    /// Returns when `notify_drain` runs. Clients that it disconnects must reconnect to the successor.
    pub(super) fn notify_at(&self) -> Option<Instant> {
        self.postpone_for_return(self.settled_at.filter(|_| self.is_notify_pending)?)
    }

    /// Postpones `at` while the VIPs may still return after a failure. `None` while the node is failing.
    fn postpone_for_return(&self, at: Instant) -> Option<Instant> {
        let Some(grace) = self.grace else { return Some(at) };
        Some(at.max(grace.stayed_away_at(return_time(&self.settings))?))
    }

    pub(super) fn record_notified(&mut self) {
        self.is_notify_pending = false;
    }

    /// Returns until when the successor's first query can be expected. `None` if it has arrived.
    pub(super) fn first_query_deadline(&self) -> Option<Instant> {
        if self.query.is_some() { None } else { self.settled_at.or(self.advert_deadline) }
    }

    /// Limits the drain, because a node that is stopping cannot replace a master that fails.
    pub(super) fn begin_stop(&mut self, now: Instant, deadline: Instant) {
        self.stop_deadline = Some(deadline);
        self.advert_deadline.get_or_insert(now + self.settings.master_down_interval());
    }

    pub(super) fn needs_adverts(&self) -> bool {
        self.advert_deadline.is_some()
    }

    /// Records that another node is MASTER, and must advertise within `master_down_interval`.
    pub(super) fn record_master(&mut self, now: Instant, master_down_interval: Duration) {
        self.advert_deadline = self.stop_deadline.map(|_| now + master_down_interval);
        self.settled_at.get_or_insert(now + SETTLE_TIME);
    }

    /// Records a priority 0 advert. A third node that takes over would not forward to this one.
    pub(super) fn record_resignation(&mut self, now: Instant) {
        if self.settled_at.is_some()
            && let Some(deadline) = &mut self.advert_deadline
        {
            *deadline = (*deadline).min(now + RESIGNATION_MARGIN);
        }
    }

    /// Another host cannot replace a successor that keeps asking. Its connections would no longer count.
    pub(super) fn record_query(&mut self, now: Instant, query: Signal) {
        if self.is_queried(now) && self.query.is_some_and(|earlier| earlier.sender != query.sender) {
            return;
        }
        self.query = Some(query);
        self.queried_at = now;
        // The successor's first advert may have been lost.
        if self.settled_at.is_none() {
            self.record_master(now, self.settings.master_down_interval());
        }
    }

    /// Whether `signal` is from the node that has been sending queries, if any has.
    pub(super) fn is_from_successor(&self, signal: Signal) -> bool {
        self.query.is_none_or(|query| query.cookie == signal.cookie)
    }

    pub(super) fn answer(&self) -> SignalKind {
        if self.connections.is_some() { SignalKind::Draining } else { SignalKind::Examining }
    }

    pub(super) fn count_target(&self) -> CountTarget {
        let (instance, target) = (self.settings.id(), self.settings.target().clone());
        let successor_mac = self.query.map(|query| query.sender);
        CountTarget { instance, target, has_successor: self.settled_at.is_some(), successor_mac }
    }

    /// Records the result of a count that began at `started`. Returns whether the drain is complete.
    pub(super) fn record_count(&mut self, started: Instant, count: ConnectionCount) -> bool {
        if started < self.began {
            return false;
        }
        self.connections = Some(count.connections);
        self.found = count.warnings;
        if self.grace.is_some_and(|grace| grace.is_running(started)) {
            self.found.retain(|warning| !warning.concerns_routes());
        }
        count.connections == 0 && self.settled_at.is_some_and(|at| at <= started)
    }

    /// Returns the gravest reason why connections break. Until the successor has sent a query, its kernel is assumed
    /// to be like this node's, which `has_egress_hook` describes.
    pub(super) fn warning(&self, now: Instant, has_egress_hook: bool) -> Option<DrainWarning> {
        let continues_source_nat = match self.query {
            Some(query) => query.kind == SignalKind::Query { has_egress_hook: true },
            None => has_egress_hook,
        };
        let mut found = self.found.clone();
        found.retain(|warning| !(continues_source_nat && matches!(warning, DrainWarning::SourceNat(_))));

        if self.connections > Some(0) {
            found.extend(self.missing_query(now));
        }
        found.into_iter().min_by_key(|warning| warning.is_partial())
    }

    /// Whether the successor has sent a query recently.
    pub(super) fn is_queried(&self, now: Instant) -> bool {
        self.query.is_some() && now < self.queried_at + QUERY_TIMEOUT
    }

    fn missing_query(&self, now: Instant) -> Option<DrainWarning> {
        if self.query.is_some() {
            (!self.is_queried(now)).then_some(DrainWarning::NoLongerForwarded)
        } else {
            // The connections need no forwarding if the VIPs return.
            (self.postpone_for_return(self.settled_at? + ANSWER_TIMEOUT)? <= now)
                .then_some(DrainWarning::Unconfirmed)
        }
    }

    pub(super) fn limit(&self) -> Limit {
        let mut limit = Limit { at: self.until - RESET_MARGIN, why: "the time is up" };
        if let Some(at) = self.stop_deadline.filter(|at| *at <= self.until) {
            limit = Limit { at: at - RESET_MARGIN, why: "the daemon is stopping, and can wait no longer" };
        }
        if let Some(at) = self.grace_deadline().filter(|at| *at < limit.at) {
            limit = Limit { at, why: "this node has not recovered from its failure" };
        }
        match self.advert_deadline.filter(|at| *at < limit.at) {
            Some(at) if self.settled_at.is_none() => Limit { at, why: "no other node took over" },
            Some(at) => Limit { at, why: "the daemon is stopping, and no master is left" },
            None => limit,
        }
    }

    fn grace_deadline(&self) -> Option<Instant> {
        self.grace?.deadline()
    }

    pub(super) fn status(&self) -> DrainStatus {
        let earlier = Instant::earliest(&[self.stop_deadline, self.grace_deadline()]);
        let until = self.until.min(earlier.unwrap_or(Instant::MAX));
        DrainStatus::Draining { until, connections: self.connections }
    }
}

/// Returns how long a node that has recovered needs to preempt, or to take over without a master.
fn return_time(settings: &DrainSettings) -> Duration {
    settings.master_down_interval() + RETURN_MARGIN
}
