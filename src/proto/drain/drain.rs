//! One drain of an old master: how far its successor has come, and what ends it.

use std::fmt;
use std::time::Duration;

use tracing::info;
use vrrpd_model::units::Instant;

use super::action::{ConnectionCount, CountTarget, DrainAction, DrainEffect, RequestId};
use super::departure::{DrainStart, Successor};
use super::grace::Grace;
use super::health::Health;
use super::settings::DrainSettings;
use super::signal::{Signal, SignalKind};
use super::status::{DrainKind, DrainStatus};
use super::timing::{
    ANSWER_TIMEOUT, QUERY_GAP, QUERY_TIMEOUT, RENEWAL_INTERVAL, RESUMPTION_WAIT, SETTLE_TIME,
};
use super::warning::DrainWarning;

/// How long before the kernel ends a drain its connections are reset, which needs the VIPs as source addresses.
pub(super) const RESET_MARGIN: Duration = Duration::from_millis(250);
/// How long after the successor's priority 0 a shutdown waits for its next advert, which follows in an election call.
const RESIGNATION_MARGIN: Duration = Duration::from_millis(250);
/// How long after its master down interval a node that has recovered may need to be MASTER again.
const RETURN_MARGIN: Duration = Duration::from_millis(500);

/// The drain of one instance.
#[derive(Debug)]
pub(super) struct Drain {
    settings: DrainSettings,
    /// The request that has made the kernel accept segments for the VIPs.
    request: RequestId,
    began: Instant,
    /// When the kernel stops accepting them.
    until: Instant,
    term: Term,
    follows_failure: bool,
    succession: Succession,
    /// `None` once a command has given a healthy node its time limit. The service may then close its listening socket on
    /// purpose, which fails its check.
    grace: Option<Grace>,
    /// When the drain ends unless the successor's queries resume.
    unforwarded_until: Option<Instant>,
    shutdown: Option<Shutdown>,
    /// The result of the latest count.
    count: Option<ConnectionCount>,
}

/// How far another node has taken over.
#[derive(Clone, Copy, Debug)]
enum Succession {
    /// No other node is MASTER. The drain ends at this time unless one advertises. After a failure there is no such
    /// time, because this node may be the next master itself.
    Awaited { until: Option<Instant> },
    /// Another node is MASTER, and receives all new connections from `settled_at` on.
    Advertised { settled_at: Instant },
    /// That node has shown by a query that it forwards. This is its latest one.
    Queried { settled_at: Instant, query: Signal, queried_at: Instant },
}

/// What the end of a drain's kernel state means.
#[derive(Clone, Copy, Debug)]
enum Term {
    /// It is the end of a lease, which is renewed at this time.
    Leased { renew_at: Instant },
    /// It is the time limit that a command has started at this time.
    Limited { since: Instant },
}

/// The limits of a drain while the daemon stops. This node then cannot replace a master that fails.
#[derive(Clone, Copy, Debug)]
struct Shutdown {
    until: Instant,
    /// When the successor counts as gone, unless it advertises again.
    master_down_at: Instant,
}

/// Why a drain ends with a reset of the remaining connections. It is displayed as a clause for the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    NoConnectionLeft,
    TimeUp,
    Released,
    /// The grace period has passed.
    NotRecovered,
    NoSuccessor,
    NotForwarded,
    ShutdownTimeUp,
    ShutdownWithoutMaster,
    /// A reload has removed the keyword or the instance.
    Reconfigured,
}

/// When and why a drain ends at the latest.
#[derive(Clone, Copy)]
pub(super) struct Limit {
    pub(super) at: Instant,
    pub(super) end: End,
}

/// Beginning and end.
impl Drain {
    /// Makes the kernel keep the connections until the given time, which is a limit only after a command.
    pub(super) fn begin(
        now: Instant,
        settings: DrainSettings,
        request: RequestId,
        until: Instant,
        start: DrainStart,
        out: &mut Vec<DrainEffect>,
    ) -> Self {
        let advertised = Succession::Advertised { settled_at: now + SETTLE_TIME };
        let succession = match start {
            DrainStart::Commanded(successor) | DrainStart::Preempted(successor) => match successor {
                Successor::Present => advertised,
                Successor::DueWithin(time) => Succession::Awaited { until: Some(now + time) },
            },
            DrainStart::Failed { has_successor: true, .. } => advertised,
            DrainStart::Failed { has_successor: false, .. } => Succession::Awaited { until: None },
        };

        let leased = Term::Leased { renew_at: now + RENEWAL_INTERVAL };
        let (term, grace) = match start {
            DrainStart::Commanded(_) => (Term::Limited { since: now }, None),
            DrainStart::Preempted(_) => (leased, Some(Grace::healthy(now))),
            DrainStart::Failed { health, .. } => (leased, Some(Grace::after_failure(now, health))),
        };

        let drain = Self {
            settings,
            request,
            began: now,
            until,
            term,
            follows_failure: matches!(start, DrainStart::Failed { .. }),
            succession,
            grace,
            unforwarded_until: None,
            shutdown: None,
            count: None,
        };
        drain.keep(out);
        drain.drop_refusals(out);
        drain
    }

    /// Continues the drain of a previous VRRP process, which the kernel keeps until the given time.
    pub(super) fn resume(
        now: Instant,
        settings: DrainSettings,
        request: RequestId,
        until: Instant,
        kind: DrainKind,
        out: &mut Vec<DrainEffect>,
    ) -> Self {
        if kind == DrainKind::Commanded {
            return Self::begin(
                now,
                settings,
                request,
                until,
                DrainStart::Commanded(Successor::Present),
                out,
            );
        }

        let until = now + settings.lease();
        let drain =
            Self::begin(now, settings, request, until, DrainStart::Preempted(Successor::Present), out);
        Self { follows_failure: kind == DrainKind::AfterFailure, grace: Some(Grace::resume(now)), ..drain }
    }

    fn keep(&self, out: &mut Vec<DrainEffect>) {
        let target = self.settings.target().clone();
        out.push(self.settings.action(DrainAction::Keep {
            request: self.request,
            target,
            until: self.until,
        }));
    }

    fn drop_refusals(&self, out: &mut Vec<DrainEffect>) {
        let drops_syns = self.grace.is_some_and(|grace| !grace.is_healthy());
        let action = DrainAction::DropRefusals { target: self.settings.target().clone(), drops_syns };
        out.push(self.settings.action(action));
    }

    /// Removes the drain from the kernel.
    pub(super) fn release(&self, out: &mut Vec<DrainEffect>) {
        out.push(self.settings.action(DrainAction::Release(self.settings.target().clone())));
        out.push(self.settings.action(DrainAction::StopDroppingRefusals));
    }

    /// Ends the drain while another node may be MASTER, and lets that node stop forwarding.
    pub(super) fn end(self, resets: bool, out: &mut Vec<DrainEffect>) {
        // The resets need the VIPs as their source addresses, so they precede the release.
        if resets {
            out.push(self.settings.action(DrainAction::Reset(self.settings.target().clone())));
        }
        self.release(out);

        if let Some(query) = self.query() {
            let answer = self.settings.endpoint().answer(query, SignalKind::NotDraining);
            out.push(self.settings.action(DrainAction::SignalAfterResets(answer)));
        }
    }

    /// Returns the earliest of the drain's limits, if it has any. Of two at the same time, the first one here gives the
    /// reason.
    pub(super) fn limit(&self) -> Option<Limit> {
        let time_limit = self.has_time_limit().then(|| self.until - RESET_MARGIN);
        let (successor_limit, master_limit) = match self.succession {
            Succession::Awaited { until: Some(until) } => (Some(until), None),
            _ => (None, self.shutdown.map(|shutdown| shutdown.master_down_at)),
        };
        let limits = [
            (self.shutdown.map(|shutdown| shutdown.until - RESET_MARGIN), End::ShutdownTimeUp),
            (time_limit, End::TimeUp),
            (self.grace_deadline(), End::NotRecovered),
            (successor_limit, End::NoSuccessor),
            (master_limit, End::ShutdownWithoutMaster),
            (self.unforwarded_until, End::NotForwarded),
        ];

        let mut earliest: Option<Limit> = None;
        for (at, end) in limits {
            if let Some(at) = at
                && earliest.is_none_or(|limit| at < limit.at)
            {
                earliest = Some(Limit { at, end });
            }
        }
        earliest
    }

    /// Returns when the drain ends or renews its lease, whichever is earlier.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let renewal = if let Term::Leased { renew_at } = self.term { Some(renew_at) } else { None };
        Instant::earliest(&[renewal, self.limit().map(|limit| limit.at)])
    }

    pub(super) fn renew_if_due(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        if let Term::Leased { renew_at } = self.term
            && renew_at <= now
        {
            self.term = Term::Leased { renew_at: now + RENEWAL_INTERVAL };
            self.until = now + self.settings.lease();
            self.keep(out);
        }
    }

    /// Gives the drain `time` from now on, unless it has a time limit already.
    pub(super) fn start_limit(&mut self, now: Instant, time: Duration, out: &mut Vec<DrainEffect>) {
        if self.has_time_limit() {
            return;
        }
        info!(instance = %self.settings.name(), "limiting the drain of TCP connections to {} s", time.as_secs());
        self.term = Term::Limited { since: now };
        self.until = now + time;
        self.keep(out);

        // The limit must not prolong a failure that is running.
        self.grace.take_if(|grace| grace.is_healthy());
    }
}

/// Inputs.
impl Drain {
    /// Records that another node is MASTER, and must advertise again within `master_down_interval`.
    pub(super) fn record_master(&mut self, now: Instant, master_down_interval: Duration) {
        if let Succession::Awaited { .. } = self.succession {
            self.succession = Succession::Advertised { settled_at: now + SETTLE_TIME };
        }
        if let Some(shutdown) = &mut self.shutdown {
            shutdown.master_down_at = now + master_down_interval;
        }
    }

    /// Records a priority 0 advert. A shutdown then waits no longer, because a third node that takes over would not
    /// forward to this one. A running daemon keeps draining, because it may become MASTER itself.
    pub(super) fn record_resignation(&mut self, now: Instant) {
        if let Some(shutdown) = &mut self.shutdown {
            shutdown.master_down_at = shutdown.master_down_at.min(now + RESIGNATION_MARGIN);
        }
    }

    pub(super) fn record_query(&mut self, now: Instant, query: Signal) {
        let settled_at = match self.succession {
            // The successor's first advert may have been lost.
            Succession::Awaited { .. } => {
                self.record_master(now, self.settings.master_down_interval());
                now + SETTLE_TIME
            }
            Succession::Advertised { settled_at } => settled_at,
            // Another host cannot replace a successor that keeps asking. Its connections would no longer count.
            Succession::Queried { query: earlier, .. }
                if earlier.sender != query.sender && self.is_queried(now) =>
            {
                return;
            }
            Succession::Queried { settled_at, .. } => settled_at,
        };
        self.succession = Succession::Queried { settled_at, query, queried_at: now };
        self.unforwarded_until = None;
    }

    pub(super) fn record_health(&mut self, now: Instant, health: Health, out: &mut Vec<DrainEffect>) {
        if self.grace.as_mut().is_some_and(|grace| grace.record(now, health)) {
            self.drop_refusals(out);
        }
        if self.has_time_limit() {
            self.grace.take_if(|grace| grace.is_healthy());
        }
    }

    /// Records the successor's report that its own check fails.
    pub(super) fn record_failing_master(&mut self, now: Instant, report: Signal) {
        let is_from_successor = self.query().is_some_and(|query| query.cookie == report.cookie);
        if let Some(grace) = self.grace.as_mut().filter(|_| is_from_successor) {
            grace.record_failing_master(now);
        }
    }

    /// Limits the drain to the time for which a shutdown waits. A further call can only change that time.
    pub(super) fn record_shutdown(&mut self, now: Instant, until: Instant) {
        let master_down_at = now + self.settings.master_down_interval();
        self.shutdown.get_or_insert(Shutdown { until, master_down_at }).until = until;
    }

    /// Records the result of a count that began at `started`. Returns whether no connection is left, and none can follow.
    pub(super) fn record_count(
        &mut self,
        now: Instant,
        started: Instant,
        mut count: ConnectionCount,
    ) -> bool {
        if started < self.began {
            return false;
        }

        // The wait begins only now, because this node may have been paused, and may have queries yet to read.
        if self.query().is_some() && !self.is_queried(now) && !self.has_time_limit() {
            self.unforwarded_until.get_or_insert(now + RESUMPTION_WAIT);
        }

        if self.grace.is_some_and(|grace| grace.awaits_link(started)) {
            count.warnings.retain(|warning| !warning.concerns_routes());
        }
        self.count = Some(count);
        self.connections() == Some(0) && self.settled_at().is_some_and(|at| at <= started)
    }
}

/// Accessors.
impl Drain {
    pub(super) fn settings(&self) -> &DrainSettings {
        &self.settings
    }

    pub(super) fn request(&self) -> RequestId {
        self.request
    }

    pub(super) fn until(&self) -> Instant {
        self.until
    }

    pub(super) fn kind(&self) -> DrainKind {
        if self.has_time_limit() {
            DrainKind::Commanded
        } else if self.follows_failure {
            DrainKind::AfterFailure
        } else {
            DrainKind::Preempted
        }
    }

    pub(super) fn follows_failure(&self) -> bool {
        self.follows_failure
    }

    pub(super) fn has_time_limit(&self) -> bool {
        matches!(self.term, Term::Limited { .. })
    }

    /// Returns when the drain or its time limit has begun. A command may be waiting for its end soon afterwards.
    pub(super) fn awaited_since(&self) -> Instant {
        match self.term {
            Term::Leased { .. } => self.began,
            Term::Limited { since } => since,
        }
    }

    pub(super) fn depends_on_health(&self) -> bool {
        self.grace.is_some()
    }

    pub(super) fn is_failing(&self) -> bool {
        self.grace_deadline().is_some()
    }

    fn grace_deadline(&self) -> Option<Instant> {
        self.grace?.deadline()
    }

    fn connections(&self) -> Option<u64> {
        self.count.as_ref().map(|count| count.connections)
    }

    fn query(&self) -> Option<Signal> {
        if let Succession::Queried { query, .. } = self.succession { Some(query) } else { None }
    }

    /// Returns from when the successor receives all new connections. `None` until another node has taken over.
    pub(super) fn settled_at(&self) -> Option<Instant> {
        match self.succession {
            Succession::Awaited { .. } => None,
            Succession::Advertised { settled_at } | Succession::Queried { settled_at, .. } => {
                Some(settled_at)
            }
        }
    }

    /// Returns from when the VIPs are with the successor, and not about to return. `None` while this node is failing.
    pub(super) fn vips_gone_at(&self) -> Option<Instant> {
        self.postpone_for_return(self.settled_at()?)
    }

    /// Postpones `at` while the VIPs may still return after a failure.
    fn postpone_for_return(&self, at: Instant) -> Option<Instant> {
        match self.grace.filter(|_| self.follows_failure) {
            Some(grace) => Some(at.max(grace.stayed_away_at(return_time(&self.settings))?)),
            None => Some(at),
        }
    }

    /// Returns until when the successor's first query can be expected. `None` if it has arrived.
    pub(super) fn first_query_deadline(&self) -> Option<Instant> {
        match self.succession {
            Succession::Awaited { until } => until,
            Succession::Advertised { settled_at } => Some(settled_at),
            Succession::Queried { .. } => None,
        }
    }

    /// Whether the successor has sent a query recently.
    pub(super) fn is_queried(&self, now: Instant) -> bool {
        matches!(self.succession, Succession::Queried { queried_at, .. } if now < queried_at + QUERY_TIMEOUT)
    }

    /// Whether another node may be MASTER because of this node's failure. One whose queries have just stopped has failed.
    pub(super) fn may_have_interim_master(&self, now: Instant) -> bool {
        let have_queries_stopped = match self.succession {
            Succession::Queried { queried_at, .. } => queried_at + QUERY_GAP <= now,
            Succession::Awaited { .. } | Succession::Advertised { .. } => false,
        };
        self.follows_failure && !have_queries_stopped
    }

    /// Whether the adverts of other nodes bear on a limit.
    pub(super) fn needs_adverts(&self) -> bool {
        matches!(self.succession, Succession::Awaited { .. }) || self.shutdown.is_some()
    }

    /// Whether `signal` is from the node that has been sending queries, if any has.
    pub(super) fn is_from_successor(&self, signal: Signal) -> bool {
        self.query().is_none_or(|query| query.cookie == signal.cookie)
    }

    pub(super) fn answer(&self) -> SignalKind {
        if self.count.is_some() { SignalKind::Draining } else { SignalKind::Examining }
    }

    pub(super) fn count_target(&self) -> CountTarget {
        CountTarget {
            instance: self.settings.id(),
            target: self.settings.target().clone(),
            has_successor: self.settled_at().is_some(),
            successor_mac: self.query().map(|query| query.sender),
        }
    }

    /// Returns the gravest reason why connections break. Until the successor has sent a query, its kernel is assumed
    /// to be like this node's, which `has_egress_hook` describes.
    pub(super) fn warning(&self, now: Instant, has_egress_hook: bool) -> Option<DrainWarning> {
        let count = self.count.as_ref()?;
        let continues_source_nat = match self.query() {
            Some(query) => query.kind == SignalKind::Query { has_egress_hook: true },
            None => has_egress_hook,
        };

        let mut found = count.warnings.clone();
        if continues_source_nat {
            found.retain(|warning| !matches!(warning, DrainWarning::SourceNat(_)));
        }
        if count.connections > 0 {
            found.extend(self.missing_query(now));
        }
        found.into_iter().min_by_key(|warning| warning.lets_drain_continue())
    }

    fn missing_query(&self, now: Instant) -> Option<DrainWarning> {
        match self.succession {
            Succession::Awaited { .. } => None,
            Succession::Advertised { settled_at } => {
                // The connections need no forwarding if the VIPs return.
                let is_overdue = self.postpone_for_return(settled_at + ANSWER_TIMEOUT)? <= now;
                is_overdue.then_some(DrainWarning::Unconfirmed)
            }
            Succession::Queried { .. } => (!self.is_queried(now)).then_some(DrainWarning::NoLongerForwarded),
        }
    }

    /// Returns when the drain ends even if a successor forwards, as status output shows it.
    pub(super) fn latest_end(&self) -> Option<Instant> {
        let time_limit = self.has_time_limit().then_some(self.until);
        Instant::earliest(&[time_limit, self.shutdown.map(|shutdown| shutdown.until), self.grace_deadline()])
    }

    pub(super) fn status(&self) -> DrainStatus {
        let end = self.latest_end();
        DrainStatus::Draining {
            until: end.unwrap_or(self.until),
            has_limit: end.is_some(),
            connections: self.connections(),
            is_confirmed: self.query().is_some(),
        }
    }
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoConnectionLeft => "no connection is left",
            Self::TimeUp => "the time is up",
            Self::Released => "a command has the option `--release`",
            Self::NotRecovered => "this node has not recovered from its failure",
            Self::NoSuccessor => "no other node took over",
            Self::NotForwarded => "no master forwards its segments",
            Self::ShutdownTimeUp => "the daemon is stopping, and can wait no longer",
            Self::ShutdownWithoutMaster => "the daemon is stopping, and no master is left",
            Self::Reconfigured => "the configuration has changed",
        })
    }
}

/// Returns how long a node that has recovered needs to preempt, or to take over without a master.
fn return_time(settings: &DrainSettings) -> Duration {
    settings.master_down_interval() + RETURN_MARGIN
}
