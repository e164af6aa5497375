//! One drain of an old master: how far its successor has come, and what ends it.

use std::fmt;
use std::time::Duration;

use vrrpd_model::units::Instant;

use super::action::{ConnectionCount, CountTarget, DrainAction, DrainEffect, RequestId};
use super::departure::DrainStart;
use super::grace::{Grace, Health};
use super::settings::DrainSettings;
use super::signal::{Signal, SignalKind};
use super::status::{DrainKind, DrainStatus};
use super::timing::{ANSWER_TIMEOUT, GRACE_PERIOD, QUERY_GAP, QUERY_TIMEOUT, SETTLE_TIME};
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
    succession: Succession,
    tolerance: Tolerance,
    shutdown: Option<Shutdown>,
    /// The result of the latest count.
    count: Option<ConnectionCount>,
}

/// How far another node has taken over.
#[derive(Clone, Copy, Debug)]
enum Succession {
    /// No other node is MASTER. The drain ends at this time unless one advertises.
    Awaited { until: Instant },
    /// Another node is MASTER, and receives all new connections from `settled_at` on.
    Advertised { settled_at: Instant },
    /// That node has shown by a query that it forwards. This is its latest one.
    Queried { settled_at: Instant, query: Signal, queried_at: Instant },
}

/// Whether the drain depends on this node's health.
#[derive(Clone, Copy, Debug)]
enum Tolerance {
    /// It does not in a planned move. The service may have been told to stop listening, which fails its check.
    Planned,
    /// After a failure, it lasts only while the node is healthy, or within a grace period.
    AfterFailure(Grace),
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
    /// The grace period has passed.
    NotRecovered,
    NoSuccessor,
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
    /// Makes the kernel keep the connections until the given time.
    pub(super) fn begin(
        now: Instant,
        settings: DrainSettings,
        request: RequestId,
        until: Instant,
        start: DrainStart,
        out: &mut Vec<DrainEffect>,
    ) -> Self {
        let succession = match start {
            DrainStart::Resigned(timeout) => Succession::Awaited { until: now + timeout },
            // This node may be the next master itself.
            DrainStart::Failed { has_successor: false, .. } => {
                Succession::Awaited { until: now + GRACE_PERIOD + return_time(&settings) }
            }
            DrainStart::Replaced | DrainStart::Failed { .. } => {
                Succession::Advertised { settled_at: now + SETTLE_TIME }
            }
        };
        let tolerance = match start {
            DrainStart::Failed { health, .. } => Tolerance::AfterFailure(Grace::begin(now, health)),
            DrainStart::Replaced | DrainStart::Resigned(_) => Tolerance::Planned,
        };

        out.push(settings.action(DrainAction::Keep { request, target: settings.target().clone(), until }));
        let drain =
            Self { settings, request, began: now, until, succession, tolerance, shutdown: None, count: None };
        drain.drop_refusals(out);
        drain
    }

    /// Continues the drain of a previous VRRP process.
    pub(super) fn resume(
        now: Instant,
        settings: DrainSettings,
        request: RequestId,
        until: Instant,
        kind: DrainKind,
        out: &mut Vec<DrainEffect>,
    ) -> Self {
        let mut drain = Self::begin(now, settings, request, until, DrainStart::Replaced, out);
        if kind == DrainKind::AfterFailure {
            drain.tolerance = Tolerance::AfterFailure(Grace::resume(now));
        }
        drain
    }

    fn drop_refusals(&self, out: &mut Vec<DrainEffect>) {
        let drops_syns = self.grace().is_some_and(|grace| !grace.is_healthy());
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

    /// Returns the earliest of the drain's limits. Of two at the same time, the first one here gives the reason.
    pub(super) fn limit(&self) -> Limit {
        let mut limit = Limit { at: self.until - RESET_MARGIN, end: End::TimeUp };
        if let Some(shutdown) = self.shutdown
            && shutdown.until <= self.until
        {
            limit = Limit { at: shutdown.until - RESET_MARGIN, end: End::ShutdownTimeUp };
        }

        if let Some(at) = self.grace_deadline() {
            limit.shorten_to(at, End::NotRecovered);
        }

        if let Succession::Awaited { until } = self.succession {
            limit.shorten_to(until, End::NoSuccessor);
        } else if let Some(shutdown) = self.shutdown {
            limit.shorten_to(shutdown.master_down_at, End::ShutdownWithoutMaster);
        }
        limit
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
    }

    pub(super) fn record_health(&mut self, now: Instant, health: Health, out: &mut Vec<DrainEffect>) {
        if let Tolerance::AfterFailure(grace) = &mut self.tolerance
            && grace.record(now, health)
        {
            self.drop_refusals(out);
        }
    }

    /// Limits the drain to the time for which a shutdown waits. A further call can only change that time.
    pub(super) fn record_shutdown(&mut self, now: Instant, until: Instant) {
        let master_down_at = now + self.settings.master_down_interval();
        self.shutdown.get_or_insert(Shutdown { until, master_down_at }).until = until;
    }

    /// Records the result of a count that began at `started`. Returns whether no connection is left, and none can follow.
    pub(super) fn record_count(&mut self, started: Instant, mut count: ConnectionCount) -> bool {
        if started < self.began {
            return false;
        }

        // The link may still come back.
        if self.grace().is_some_and(|grace| grace.is_running(started)) {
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
        match self.tolerance {
            Tolerance::Planned => DrainKind::Planned,
            Tolerance::AfterFailure(_) => DrainKind::AfterFailure,
        }
    }

    fn grace(&self) -> Option<Grace> {
        if let Tolerance::AfterFailure(grace) = self.tolerance { Some(grace) } else { None }
    }

    fn grace_deadline(&self) -> Option<Instant> {
        self.grace()?.deadline()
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
        match self.tolerance {
            Tolerance::Planned => Some(at),
            Tolerance::AfterFailure(grace) => {
                Some(at.max(grace.stayed_away_at(return_time(&self.settings))?))
            }
        }
    }

    /// Returns until when the successor's first query can be expected. `None` if it has arrived.
    pub(super) fn first_query_deadline(&self) -> Option<Instant> {
        match self.succession {
            Succession::Awaited { until } => Some(until),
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
        self.kind() == DrainKind::AfterFailure && !have_queries_stopped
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
    pub(super) fn latest_end(&self) -> Instant {
        let shutdown = self.shutdown.map(|shutdown| shutdown.until);
        Instant::earliest(&[shutdown, self.grace_deadline()]).map_or(self.until, |at| at.min(self.until))
    }

    pub(super) fn status(&self) -> DrainStatus {
        DrainStatus::Draining { until: self.latest_end(), connections: self.connections() }
    }
}

impl Limit {
    fn shorten_to(&mut self, at: Instant, end: End) {
        if at < self.at {
            *self = Self { at, end };
        }
    }
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoConnectionLeft => "no connection is left",
            Self::TimeUp => "the time is up",
            Self::NotRecovered => "this node has not recovered from its failure",
            Self::NoSuccessor => "no other node took over",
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
