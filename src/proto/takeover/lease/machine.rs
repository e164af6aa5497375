//! Acquires, renews and releases the etcd lease of one instance or sync group.
//!
//! A higher-priority node preempts the lease holder by writing a request (a challenge) to etcd, not by
//! sending adverts. A node that may not hold the VIP therefore never advertises, so switches and peers are
//! not misled, and a node that cannot reach etcd cannot preempt.

use std::mem::discriminant;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_model::config::{LeaseStore, StoreLoss};
use vrrpd_model::units::{Instant, Priority};

use super::candidacy::Candidacy;
use super::state::{Extension, Hold, State};
use super::{Challenge, Challenger, LeaseId, Query, QueryId, QueryReply, Response, Timeouts};

/// Lease TTL used when the configuration sets none.
const DEFAULT_TTL: Duration = Duration::from_secs(6);
/// Upper limit on the TTL accepted from etcd. No configuration requests more, and a bogus TTL must not pin the VIP for ever.
const MAX_TTL: Duration = Duration::from_secs(LeaseStore::LONGEST as u64);
/// The VIP is removed this long before etcd can grant the lease to another node.
const SAFETY_MARGIN: Duration = Duration::from_secs(2);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
/// Delay before the next etcd query after a response that did not grant the lease.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Delay between etcd queries while a live node holds the VIP, when no failover depends on them.
const SLOW_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Interval at which a preemption request is rewritten to etcd. It is shorter than the request's TTL.
const CHALLENGE_INTERVAL: Duration = Duration::from_secs(2);
/// How long after its TTL etcd may still keep an expired lease.
const EXPIRY_SLACK: Duration = Duration::from_secs(5);
/// With `on_store_loss keep` or `vrrp`, how long after the last etcd lease renewal the node extends the VIP's lifetime
/// without etcd.
const LOCAL_EXTENSION_INTERVAL: Duration = Duration::from_millis(1_200);
/// Minimum lifetime of a VIP that is kept without etcd by `on_store_loss keep`. No other node can take over then, so the VIP
/// should survive a stall of this host for a few seconds.
const MIN_KEPT_LIFETIME: Duration = Duration::from_secs(8);
/// With `on_store_loss vrrp`, how long etcd must fail before a node takes the VIP without a lease. An etcd
/// leader election is over by then.
const LEADER_ELECTION_TIME: Duration = Duration::from_secs(2);

/// The error message for an etcd query that has timed out.
pub(super) const NO_RESPONSE: &str = "the etcd client process does not respond";

/// Whether this node should acquire, keep or release its etcd lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// Acquire and hold the etcd lease, competing with this priority. When the lease becomes free, first wait this
    /// long, so that higher-priority nodes can acquire it.
    Acquire(Duration, Priority),
    /// The master has resigned, and this node's skew time is running. Announce this priority already, so that the
    /// comparison with other backups does not delay the takeover. Otherwise the same as `Release`.
    Prepare(Priority),
    /// Ask the lower-priority master, through etcd, to step down, and then acquire the etcd lease.
    Preempt(Duration, Challenge),
    /// Keep renewing the etcd lease while services are still running here, even after the VIP is gone, but do
    /// not acquire a new lease.
    Keep,
    /// Release the etcd lease, so that other nodes can acquire it.
    Release,
}

impl Intent {
    /// Whether the node tries to acquire the etcd lease.
    pub fn is_acquiring(self) -> bool {
        matches!(self, Self::Acquire(..) | Self::Preempt(..))
    }

    fn is_releasing(self) -> bool {
        matches!(self, Self::Release | Self::Prepare(_))
    }
}

/// Why a node that needs the etcd lease does not have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum BlockedBy {
    /// etcd has not responded to the first query yet.
    #[error("etcd has not responded yet")]
    FirstQuery,
    /// The named node holds the etcd lease.
    #[error("{0} holds the lease")]
    Holder(String),
    /// The named lower-priority node holds the lease and has been requested to step down.
    #[error("{0} holds the lease and has been requested to release it")]
    ChallengedHolder(String),
    /// A lower-priority node is MASTER although the etcd lease is free. The flag is true if this node takes
    /// over after a delay.
    #[error("the lease is free, but a lower-priority node is MASTER without it{}", if *.0 { "" } else { " and must step down first" })]
    UnleasedMaster(bool),
    /// Queries to etcd fail with this error.
    #[error("etcd is unavailable: {0}")]
    Outage(String),
    /// The lease is free, and this node is waiting so that higher-priority nodes can acquire it first.
    #[error("the lease is free, and higher-priority nodes may acquire it first")]
    PriorityDelay,
}

/// The state of a node that is waiting for etcd to grant it the lease.
#[derive(Clone, Debug)]
struct Wait {
    since: Instant,
    blocked_by: BlockedBy,
    /// Another node has held the etcd lease for longer than a dead node could, and a warning about that has
    /// been logged.
    is_holder_alive: bool,
    /// Since when a lower-priority node has been MASTER while the etcd lease is free.
    unleased_since: Option<Instant>,
}

impl Wait {
    fn new(since: Instant) -> Self {
        Self { since, blocked_by: BlockedBy::FirstQuery, is_holder_alive: false, unleased_since: None }
    }
}

/// The etcd query that awaits its reply.
#[derive(Clone, Copy, Debug)]
struct InFlight {
    id: QueryId,
    query: Query,
    sent: Instant,
}

/// The state machine for the etcd lease of one `vrrp_takeover` block.
#[derive(Clone, Debug)]
pub struct Lease {
    /// Name of the `vrrp_takeover` block, used in log messages.
    name: String,
    /// The configured TTL, which applies to the next etcd lease that is acquired.
    ttl: Duration,
    /// The TTL of the current etcd lease. A reload does not change it.
    granted_ttl: Duration,
    on_loss: StoreLoss,
    intent: Intent,
    state: State,
    wait: Wait,
    candidacy: Candidacy,
    in_flight: Option<InFlight>,
    next_query_at: Instant,
    /// The timeouts of the latest etcd query.
    timeouts: Timeouts,
    /// When the latest successful lease renewal was sent to etcd. While the VIP is held without etcd, failed
    /// attempts count too.
    renewed: Instant,
    /// Since when requests to etcd have failed, and the latest error. A successful read does not end the
    /// outage, because a full etcd still serves reads.
    outage: Option<(Instant, String)>,
    /// When the first of the consecutive failed etcd queries was sent. `on_store_loss vrrp` counts its delay
    /// from then.
    failing_since: Option<Instant>,
    /// An advert from another master has been received since the latest reply from etcd.
    has_rival: bool,
    challenger: Option<Challenger>,
}

impl Lease {
    /// Creates the state of an etcd lease that this node neither holds nor needs.
    pub fn new(name: &str, ttl: Duration, on_loss: StoreLoss) -> Self {
        Self {
            name: name.to_owned(),
            ttl,
            granted_ttl: ttl,
            on_loss,
            intent: Intent::Release,
            state: State::Idle,
            wait: Wait::new(Instant::ZERO),
            candidacy: Candidacy::default(),
            in_flight: None,
            next_query_at: Instant::ZERO,
            timeouts: Timeouts::for_ttl(ttl),
            renewed: Instant::ZERO,
            outage: None,
            failing_since: None,
            has_rival: false,
            challenger: None,
        }
    }

    /// Applies a reload. `ttl` takes effect with the next lease and `on_loss` at once: after a change to
    /// `on_store_loss release`, the VIP may be held only as long as etcd has granted.
    pub fn reconfigure(&mut self, ttl: Duration, on_loss: StoreLoss) {
        if on_loss == StoreLoss::Release && self.on_loss != on_loss {
            match &mut self.state {
                State::Held { hold, grant_expires } => hold.until = hold.until.min(*grant_expires),
                State::HeldWithoutEtcd(_) => self.state.give_up(),
                State::Idle | State::Unconfirmed(_) | State::Lapsed(_) => {}
            }
        }
        self.ttl = ttl;
        self.on_loss = on_loss;
    }

    /// Adopts the etcd lease of the previous VRRP process, which was allowed to hold the VIP until `until`. `until` is
    /// capped at one TTL from now, because that process may have extended it without etcd.
    pub fn resume(&mut self, now: Instant, id: LeaseId, until: Option<Instant>) {
        self.granted_ttl = self.ttl.min(DEFAULT_TTL);
        let latest = now + self.ttl.saturating_sub(SAFETY_MARGIN);
        self.state = until.map_or(State::Unconfirmed(id), |until| State::granted(id, until.min(latest)));
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn ttl(&self) -> Duration {
        self.ttl
    }

    /// Returns until when this node may hold the VIP, or `None` if it must not hold it.
    pub fn valid_until(&self) -> Option<Instant> {
        self.state.hold().map(|hold| hold.until)
    }

    /// Returns the earliest time at which etcd can grant this node's lease to another node.
    pub fn expires(&self) -> Option<Instant> {
        self.valid_until().map(|until| until + SAFETY_MARGIN)
    }

    /// Returns the lease ID and expiry time that the next VRRP worker passes to [`Self::resume`].
    pub fn resume_state(&self) -> Option<(LeaseId, Option<Instant>)> {
        self.state.id().map(|id| (id, self.valid_until()))
    }

    /// Returns since when and why this node is waiting for etcd to grant it the lease.
    pub fn blocked_by(&self) -> Option<(Instant, &BlockedBy)> {
        (self.intent.is_acquiring() && !self.is_granted()).then_some((self.wait.since, &self.wait.blocked_by))
    }

    /// Whether the node needs etcd and its queries are failing.
    pub fn is_failing(&self) -> bool {
        self.outage.is_some() && self.needs_etcd()
    }

    /// Whether etcd has granted the lease to this node, and the grant is still valid.
    pub fn is_granted(&self) -> bool {
        matches!(self.state, State::Held { .. })
    }

    /// Whether the node holds the VIP without a valid grant from etcd.
    pub fn is_held_without_etcd(&self) -> bool {
        matches!(self.state, State::HeldWithoutEtcd(_))
    }

    /// Whether a live node holds the etcd lease although its adverts do not arrive here.
    pub fn is_held_by_unreachable_node(&self) -> bool {
        self.wait.is_holder_alive && self.blocked_by().is_some()
    }

    /// Whether a lower-priority node is MASTER although no node holds the etcd lease.
    pub fn has_unleased_master(&self) -> bool {
        matches!(self.blocked_by(), Some((_, BlockedBy::UnleasedMaster(_))))
    }

    /// Returns the higher-priority node that requests the etcd lease. Returns `None` during an etcd outage,
    /// when that node could not acquire the lease.
    pub fn challenger(&self) -> Option<Challenger> {
        self.challenger.filter(|_| self.is_granted() && !self.is_failing())
    }

    /// Returns the etcd error that keeps this node from holding the lease, and when the errors began.
    pub fn outage(&self) -> Option<&(Instant, String)> {
        self.outage.as_ref().filter(|_| self.needs_etcd() && !self.is_granted())
    }

    /// Returns since when and why the etcd queries that this node needs have been failing, even if its lease is still
    /// valid.
    pub fn failure(&self) -> Option<&(Instant, String)> {
        self.outage.as_ref().filter(|_| self.needs_etcd())
    }

    /// Returns since when a lower-priority node has been MASTER although no node holds the etcd lease.
    pub fn unleased_master_since(&self) -> Option<Instant> {
        self.wait.unleased_since.filter(|_| self.has_unleased_master())
    }

    /// Returns the timeouts of the query that [`Self::poll`] returned last.
    pub fn timeouts(&self) -> Timeouts {
        self.timeouts
    }

    /// Returns when [`Self::poll`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        let next = match self.in_flight {
            Some(InFlight { sent, .. }) => Some(sent + self.timeouts.response()),
            None => self.needs_etcd().then_some(self.next_query_at),
        };
        self.valid_until().into_iter().chain(next).chain(self.local_extension_at()).min()
    }

    fn needs_etcd(&self) -> bool {
        match self.intent {
            Intent::Acquire(..) | Intent::Preempt(..) => true,
            Intent::Keep => !matches!(self.state, State::Idle | State::Unconfirmed(_)),
            Intent::Prepare(_) => self.state.id().is_some() || !self.candidacy.is_announced(),
            Intent::Release => self.state.id().is_some(),
        }
    }

    /// Adjusts the etcd lease's deadlines after a system suspend, during which the monotonic clock stood still. The
    /// query in flight is abandoned, because a renewal would be timed from before the suspend.
    pub fn account_for_suspend(&mut self, time: Duration) {
        if let Some(hold) = self.state.hold_mut() {
            hold.until = hold.until - time;
        }
        if let State::Held { grant_expires, .. } = &mut self.state {
            *grant_expires = *grant_expires - time;
        }
        self.in_flight = None;
        self.failing_since = None;
    }

    /// Marks the lease as expired if it was not renewed in time. Returns `true` if the VIP must be removed at
    /// once.
    pub fn expire_if_due(&mut self, now: Instant) -> bool {
        let is_due = self.valid_until().is_some_and(|until| until <= now);
        if is_due {
            warn!("({}) the lease was not renewed in time; removing the VIPs", self.name);
            self.lose(now);
            self.state = self.state.id().map_or(State::Idle, State::Lapsed);
        }
        is_due
    }

    /// Stops waiting for the reply to the current etcd query, so that the next query is sent at once.
    ///
    /// This is used at shutdown, when no more replies are read. Queries still run in order, so a release of the lease
    /// cannot overtake its acquisition.
    pub fn abandon_query(&mut self, now: Instant) {
        self.in_flight = None;
        self.next_query_at = now;
    }

    /// Records an advert from another master, and renews the etcd lease early to learn which node holds it.
    pub fn record_rival(&mut self) {
        self.has_rival = true;
        self.next_query_at = self.next_query_at.min(self.renewed + RETRY_INTERVAL);
    }

    /// Acquires, renews or releases the etcd lease, and returns the query to send, if any. `new_id` returns a
    /// lease ID that has never been used.
    pub fn poll(
        &mut self,
        now: Instant,
        intent: Intent,
        next_id: &mut u32,
        mut new_id: impl FnMut() -> LeaseId,
    ) -> Option<(QueryId, Query)> {
        self.set_intent(now, intent);
        let timeout = self.timeouts.response();
        if let Some(InFlight { query, sent, .. }) =
            self.in_flight.take_if(|query| query.sent + timeout <= now)
        {
            warn!("({}) the etcd query {query:?} timed out", self.name);
            self.record_failure(now, sent, NO_RESPONSE.to_owned());
            self.next_query_at = now;
        }
        if self.local_extension_at().is_some_and(|at| at <= now) {
            self.extend_locally(now, &mut new_id);
        }
        if self.in_flight.is_some() || !self.needs_etcd() || now < self.next_query_at {
            return None;
        }
        let query = self.next_query(now, new_id);
        // After a reload, the lease that is held may be much shorter than the configured TTL.
        let timeouts = Timeouts::for_ttl(self.ttl);
        self.timeouts = self.valid_until().map_or(timeouts, |until| timeouts.within(until.since(now)));
        let id = QueryId::allocate(next_id);
        self.in_flight = Some(InFlight { id, query, sent: now });
        Some((id, query))
    }

    fn set_intent(&mut self, now: Instant, intent: Intent) {
        let is_held = self.state.hold().is_some();
        if intent.is_acquiring() && discriminant(&intent) != discriminant(&self.intent) && !is_held {
            self.wait = Wait::new(now);
            self.candidacy.end_wait();
            self.next_query_at = now;
            if matches!(self.state, State::Idle) {
                // No query has been sent lately, so earlier failures are stale.
                self.failing_since = None;
                self.outage.take_if(|_| self.intent.is_releasing());
            }
        }
        match (self.intent, intent) {
            (Intent::Preempt(..), Intent::Prepare(_)) => self.next_query_at = now,
            (_, Intent::Release) => self.candidacy = Candidacy::default(),
            _ => {}
        }
        self.intent = intent;
        let has_lapsed = matches!(self.state, State::Lapsed(_));
        if (is_held && intent.is_releasing()) || (has_lapsed && intent != Intent::Keep) {
            info!("({}) releasing the lease", self.name);
            self.state.give_up();
            self.abandon_query(now);
        }
    }

    fn next_query(&mut self, now: Instant, new_id: impl FnOnce() -> LeaseId) -> Query {
        match &mut self.state {
            State::Held { hold, .. } | State::HeldWithoutEtcd(hold) => match &mut hold.extension {
                Extension::Renew(id) => Query::Renew(*id),
                Extension::Acquire(id) => Query::Acquire(*id.get_or_insert_with(new_id)),
            },
            State::Lapsed(id) => Query::Renew(*id),
            State::Unconfirmed(id) => Query::Release(*id),
            State::Idle => self.next_query_without_lease(now, new_id),
        }
    }

    fn next_query_without_lease(&mut self, now: Instant, new_id: impl FnOnce() -> LeaseId) -> Query {
        let is_waiting = self.candidacy.is_waiting();
        let priority_to_announce = match self.intent {
            Intent::Prepare(priority) => Some(priority),
            Intent::Acquire(_, priority) if is_waiting && !self.candidacy.is_announced() => Some(priority),
            Intent::Acquire(..) | Intent::Preempt(..) | Intent::Keep | Intent::Release => None,
        };
        if let Some(priority) = priority_to_announce {
            self.candidacy.record_announcement(now);
            return Query::Announce(new_id(), priority);
        }

        if self.wait.blocked_by == BlockedBy::PriorityDelay && !is_waiting {
            let id = new_id();
            self.state = State::Unconfirmed(id);
            return Query::Acquire(id);
        }
        match self.intent {
            Intent::Preempt(_, challenge) => Query::Challenge(new_id(), challenge),
            Intent::Acquire(..) | Intent::Prepare(_) | Intent::Keep | Intent::Release => Query::ReadHolder,
        }
    }

    /// Whether the node holds the VIP and `on_store_loss` lets it keep the VIP while etcd is unavailable.
    fn may_continue_without_etcd(&self) -> bool {
        self.on_loss != StoreLoss::Release
            && self.state.hold().is_some()
            && matches!(self.intent, Intent::Acquire(..))
    }

    /// Returns when the node next takes the VIP, or extends its lifetime, without a grant from etcd.
    fn local_extension_at(&self) -> Option<Instant> {
        match self.valid_until() {
            Some(_) if !self.may_continue_without_etcd() => None,
            Some(until) => Some(until - self.local_lifetime() + LOCAL_EXTENSION_INTERVAL),
            None => {
                let may_start = self.on_loss == StoreLoss::Vrrp && matches!(self.intent, Intent::Acquire(..));
                self.failing_since.filter(|_| may_start).map(|since| since + LEADER_ELECTION_TIME)
            }
        }
    }

    /// Returns the lifetime that the VIP gets each time it is extended without etcd.
    fn local_lifetime(&self) -> Duration {
        let lifetime = self.granted_ttl.saturating_sub(SAFETY_MARGIN);
        let is_kept = self.is_held_without_etcd() && self.on_loss == StoreLoss::Keep;
        if is_kept { lifetime.max(MIN_KEPT_LIFETIME) } else { lifetime }
    }

    /// Takes the VIP or extends its lifetime without etcd. The lifetime stays finite, so the VIP expires if this process dies.
    fn extend_locally(&mut self, now: Instant, new_id: impl FnOnce() -> LeaseId) {
        match self.state {
            State::Idle | State::Unconfirmed(_) | State::Lapsed(_) => {
                warn!(
                    "({}) etcd is unavailable; becoming MASTER without a lease (`on_store_loss vrrp`)",
                    self.name
                );
                let extension = Extension::Acquire(Some(new_id()));
                self.state = State::HeldWithoutEtcd(Hold { until: now, extension, contested_since: None });
                self.granted_ttl = self.ttl;
                // The query in flight concerns another lease ID.
                self.in_flight = None;
                self.next_query_at = now + SLOW_RETRY_INTERVAL;
            }
            State::Held { hold, grant_expires } if grant_expires <= now => {
                warn!(
                    "({}) the lease was not renewed in time; keeping the VIPs without it (`on_store_loss`)",
                    self.name
                );
                self.state = State::HeldWithoutEtcd(hold);
                self.wait.since = now;
            }
            State::Held { .. } | State::HeldWithoutEtcd(_) => {}
        }
        let until = now + self.local_lifetime();
        if let Some(hold) = self.state.hold_mut() {
            hold.until = until;
        }
    }

    /// Processes a reply from etcd. The caller must call [`Self::poll`] afterwards.
    pub fn handle_reply(&mut self, now: Instant, reply: QueryReply) {
        let in_flight = self.in_flight.take_if(|query| query.id == reply.query_id);
        let Some(InFlight { query, sent, .. }) = in_flight else { return };
        self.next_query_at = now + RETRY_INTERVAL;
        let (response, challenger) = match reply.response {
            Response::Challenged(ttl, challenger) => (Response::Granted(ttl), Some(challenger)),
            other => (other, None),
        };
        self.challenger = challenger;
        // Reading a free lease proves nothing: a full etcd does that too, and then grants it to no node.
        if matches!((query, &response), (_, Response::HeldBy(_)) | (Query::Release(_), Response::Free)) {
            self.failing_since = None;
        }
        let has_lapsed = matches!(self.state, State::Lapsed(_));
        let is_preempting = matches!(self.intent, Intent::Preempt(..));
        match (query, response) {
            // The grant is no longer needed, and the next query releases it.
            (Query::Acquire(_), Response::Granted(_)) if !self.intent.is_acquiring() => {}
            // The renewal keeps other nodes out while services stop, but does not bring the VIP back.
            (Query::Renew(_), Response::Granted(_)) if has_lapsed => {
                self.next_query_at = reply.sent + RENEWAL_INTERVAL;
            }
            (Query::Renew(_), Response::Free | Response::HeldBy(_)) if has_lapsed => self.state = State::Idle,
            (Query::Acquire(id) | Query::Renew(id), Response::Granted(ttl)) => {
                self.record_grant(now, id, reply.sent, ttl.min(MAX_TTL));
            }
            (Query::Renew(_), Response::Free) if self.may_continue_without_etcd() => self.reacquire(now),
            (Query::Renew(_), Response::Free | Response::HeldBy(_)) => {
                warn!("({}) this node no longer holds the lease in etcd; removing the VIPs", self.name);
                self.lose(now);
            }
            (Query::Release(_), Response::Free | Response::HeldBy(_)) => {
                self.state = State::Idle;
                self.next_query_at = now;
            }
            (Query::Challenge(..), Response::Free) if is_preempting => self.record_unleased_master(now),
            (Query::Challenge(..), Response::HeldBy(node)) if is_preempting => {
                self.record_challenge(now, node)
            }
            (Query::ReadHolder | Query::Challenge(..), Response::Free) => self.record_free(now, false),
            (Query::ReadHolder, Response::Outranked) => self.record_free(now, true),
            (Query::Announce(..), Response::Announced) => {
                // The other candidates need about as long as this node for their announcements.
                self.candidacy.record_announcement(now);
                self.next_query_at = now;
            }
            (Query::Acquire(_), Response::HeldBy(node)) if self.state.hold().is_some() => {
                self.contest(now, node)
            }
            (Query::ReadHolder | Query::Acquire(_) | Query::Challenge(..), Response::HeldBy(node)) => {
                self.record_holder(now, node);
            }
            (_, Response::Failed(error)) => {
                if self.outage.is_none() {
                    warn!("({}) etcd is unavailable: {error}", self.name);
                }
                self.record_failure(now, sent, error);
                if self.is_held_without_etcd() {
                    self.renewed = reply.sent;
                }
                if self.is_held_without_etcd() || matches!(query, Query::Challenge(..)) {
                    self.next_query_at = now + SLOW_RETRY_INTERVAL;
                }
            }
            // The etcd client never gives these responses to these queries.
            (Query::Acquire(_), Response::Free)
            | (Query::ReadHolder | Query::Challenge(..) | Query::Release(_), Response::Granted(_))
            | (Query::Announce(..), _)
            | (
                _,
                Response::Challenged(..) | Response::Records(_) | Response::Outranked | Response::Announced,
            ) => {}
            // The lease never sends these queries.
            (
                Query::ListRecords
                | Query::WriteRecord(_)
                | Query::CreateRecord(_)
                | Query::DeleteRecord(_)
                | Query::Probe(_),
                _,
            ) => {}
        }
        self.has_rival = false;
    }

    fn record_grant(&mut self, now: Instant, id: LeaseId, sent: Instant, ttl: Duration) {
        let until = sent + ttl.saturating_sub(SAFETY_MARGIN);
        if until <= now {
            return;
        }
        if !self.is_granted() {
            info!("({}) acquired the lease", self.name);
        }
        self.state = State::granted(id, until);
        self.granted_ttl = ttl;
        self.wait.blocked_by = BlockedBy::PriorityDelay;
        self.wait.is_holder_alive = false;
        self.outage = None;
        self.failing_since = None;
        self.renewed = sent;
        self.next_query_at = sent + RENEWAL_INTERVAL;
    }

    fn record_failure(&mut self, now: Instant, sent: Instant, error: String) {
        let since = self.outage.as_ref().map_or(now, |(since, _)| *since);
        self.outage = Some((since, error.clone()));
        self.wait.blocked_by = BlockedBy::Outage(error);
        self.candidacy.end_wait();
        // An announcement can precede the wait. Counting from it would lose the order of the skew times.
        self.failing_since.get_or_insert(sent.max(self.wait.since));
        // When etcd recovers it restarts the TTL of every lease, including that of a dead node.
        if let Some(hold) = self.state.hold_mut() {
            hold.contested_since = None;
        }
    }

    /// Schedules the acquisition of a free etcd lease, after higher-priority nodes have had their turn. The skew time
    /// does not apply on the first query to etcd, because it has just elapsed in the VRRP election.
    fn record_free(&mut self, now: Instant, is_outranked: bool) {
        self.next_query_at = now;
        if let Intent::Acquire(skew, _) = self.intent {
            let skew = if self.wait.blocked_by == BlockedBy::FirstQuery { Duration::ZERO } else { skew };
            self.next_query_at = self.candidacy.record_free(now, skew, is_outranked);
        }
        self.wait.blocked_by = BlockedBy::PriorityDelay;
    }

    fn record_holder(&mut self, now: Instant, node: String) {
        self.candidacy.end_wait();
        // The polling does not slow down, or a lower-priority backup could find the lease free long before this node.
        if matches!(self.intent, Intent::Acquire(..))
            && self.outlasts_a_lease(now, self.wait.since)
            && !std::mem::replace(&mut self.wait.is_holder_alive, true)
        {
            warn!(
                "({}) {node} holds the lease, but its adverts do not reach this node; either they are lost, or {node} \
                 belongs to another cluster with the same `vrrp_takeover` name",
                self.name
            );
        }
        self.wait.blocked_by = BlockedBy::Holder(node);
        self.outage = None;
    }

    /// Records that etcd has stored this node's request to preempt the lease holder `node`.
    fn record_challenge(&mut self, now: Instant, node: String) {
        if !matches!(self.wait.blocked_by, BlockedBy::ChallengedHolder(_)) {
            info!("({}) {node} holds the lease; requesting that it steps down", self.name);
        }
        self.wait.blocked_by = BlockedBy::ChallengedHolder(node);
        self.wait.unleased_since = None;
        self.outage = None;
        self.next_query_at = now + CHALLENGE_INTERVAL;
    }

    /// Handles a lower-priority master that has no lease. It may have just lost the lease, be cut off from
    /// etcd, or use another `vrrp_takeover` name or etcd cluster. It is preempted only with
    /// `on_store_loss vrrp`, which tolerates a brief split brain.
    fn record_unleased_master(&mut self, now: Instant) {
        let since = *self.wait.unleased_since.get_or_insert(now);
        let may_preempt = self.on_loss == StoreLoss::Vrrp;
        if may_preempt && self.outlasts_a_lease(now, since) {
            self.wait.blocked_by = BlockedBy::PriorityDelay;
            self.next_query_at = now;
        } else {
            self.wait.blocked_by = BlockedBy::UnleasedMaster(may_preempt);
            self.next_query_at = now + SLOW_RETRY_INTERVAL;
        }
        self.outage = None;
    }

    /// Keeps the VIP and acquires a new lease, after the old lease expired during an etcd outage and no other
    /// node took over.
    fn reacquire(&mut self, now: Instant) {
        info!("({}) the lease expired during the etcd outage; acquiring a new one", self.name);
        if let Some(hold) = self.state.hold_mut() {
            hold.extension = Extension::Acquire(None);
        }
        self.next_query_at = now;
    }

    /// Handles a reply from etcd that another node holds the lease while this node has the VIP.
    ///
    /// With `on_store_loss vrrp`, that node may have died during the etcd outage. This node then gives up the
    /// VIP only if it receives adverts or the other lease is being renewed.
    fn contest(&mut self, now: Instant, node: String) {
        let since = self.state.hold_mut().map_or(now, |hold| *hold.contested_since.get_or_insert(now));
        self.next_query_at = now + SLOW_RETRY_INTERVAL;
        if self.on_loss != StoreLoss::Vrrp || self.has_rival || self.outlasts_a_lease(now, since) {
            warn!("({}) {node} holds the lease in etcd; removing the VIPs", self.name);
            self.lose(now);
        }
        self.wait.blocked_by = BlockedBy::Holder(node);
    }

    /// Whether the etcd lease of a node that was already dead at `since` would have expired by now.
    fn outlasts_a_lease(&self, now: Instant, since: Instant) -> bool {
        now.since(since) > self.ttl + EXPIRY_SLACK
    }

    fn lose(&mut self, now: Instant) {
        self.state.give_up();
        self.wait.since = now;
        self.abandon_query(now);
    }
}

#[cfg(test)]
mod tests;
