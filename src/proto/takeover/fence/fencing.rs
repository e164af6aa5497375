//! Decides for one `vrrp_takeover` block which nodes must be fenced, and whether services may start on this
//! node.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{error, info, warn};
use vrrpd_model::config::Fences;
use vrrpd_model::text::nearest;
use vrrpd_model::units::Instant;

use super::abandoned::Abandoned;
use super::attempt::{Attempt, AttemptResult};
use super::peer_checks::{DeviceUse, PeerChecks};
use super::self_check::SelfCheck;
use super::{ETCD, FenceCommand, FenceProblem};
use crate::takeover::lease::{FencingRecord, LeaseId, Query, QueryId, QueryReply, Response, Timeouts};
use crate::takeover::services::CallId;
use crate::track::Outcome;

/// How long a node that failed to fence a peer refrains from acquiring the etcd lease, so that other nodes
/// can try.
const BACKOFF: Duration = Duration::from_secs(10);
/// Delay before a failed etcd query for the nodes to fence is repeated, while a failover or startup is
/// waiting for it.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Delay before an etcd query for the nodes to fence is repeated, if nothing is waiting for it.
const SLOW_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Time after which an etcd query for the nodes to fence counts as failed, at the default lease TTL.
const QUERY_TIMEOUT: Duration = Duration::from_secs(4);
/// How long `vrrpd fenced` waits for etcd to delete the fencing record.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(10);

/// The state of this node's lease and services, as input to fencing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeState {
    /// The etcd lease that this node holds, if any.
    pub lease: Option<LeaseId>,
    /// etcd may still have a lease of this node that is unconfirmed or being released.
    pub has_unconfirmed_lease: bool,
    /// No service of the `vrrp_takeover` block can be running on this node.
    pub is_clean: bool,
    /// While a service may run here because its stop failed, an unused ID for this node's fencing record.
    pub failed_stop: Option<LeaseId>,
}

/// The result of an operator's confirmation (`vrrpd fenced`) that a node is powered off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConfirmationResult {
    /// The node's fencing record has been deleted from etcd.
    Done,
    /// etcd does not record the node as possibly running services, so it did not need to be fenced.
    NoRecord,
    /// No `fence` block has the given node name. Contains the most similar name, if any.
    Unknown(Option<String>),
    /// The node that the operator reported as powered off holds the etcd lease, or held it until a moment
    /// ago.
    HoldsLease,
    /// The operator reported the local node as powered off, which cannot be true.
    LocalNode,
    /// etcd did not respond in time.
    TimedOut,
}

/// An operator's confirmation that a node is powered off, pending until the node's record is deleted from
/// etcd.
#[derive(Clone, Debug)]
struct Confirmation {
    number: u32,
    node: String,
    /// An etcd query that deletes the fenced node's record is in flight.
    is_in_flight: bool,
    /// An etcd query that deletes the fenced node's record has been sent at least once, and may have taken
    /// effect.
    was_sent: bool,
    deadline: Instant,
}

/// The fencing state of one `vrrp_takeover` block.
#[derive(Clone, Debug)]
pub struct Fencing {
    /// Name of the `vrrp_takeover` block, used in log messages.
    takeover: String,
    settings: Arc<Fences>,
    self_check: SelfCheck,
    peer_checks: PeerChecks,
    /// A fence agent of this or another `vrrp_takeover` block is switching a node off or on.
    is_switching_power: bool,
    node_state: NodeState,
    /// The nodes that may be running services according to the latest etcd response; `None` if the list must
    /// be read again.
    records: Option<Vec<FencingRecord>>,
    /// The list of nodes to fence has been read from etcd at least once. Until then this node may have a
    /// stale entry, for which other nodes would fence it.
    has_read_records: bool,
    in_flight: Option<(QueryId, Query, Instant)>,
    next_query_at: Instant,
    /// The ID of the etcd lease under which this node found that no other node runs the services. It may
    /// start them while it holds that lease.
    cleared: Option<LeaseId>,
    attempt: Option<Attempt>,
    abandoned: Abandoned,
    /// For each node that has been fenced, the ID of its last etcd lease.
    fenced: Vec<LeaseId>,
    /// Until when this node refrains from acquiring the etcd lease, because it failed to fence a peer.
    backoff_until: Option<Instant>,
    /// This node has failed to fence a peer that may still run the services.
    has_failed: bool,
    /// Fencing has failed, so this node must leave MASTER without starting its services.
    resigns: bool,
    /// The peer that may still run services, with the ID of the etcd lease that it last held. A different ID
    /// means a new failure of that peer.
    blocker: Option<(LeaseId, FenceProblem)>,
    /// The etcd error that prevents reading which nodes must be fenced.
    outage: Option<FenceProblem>,
    query_timeout: Duration,
    confirmations: Vec<Confirmation>,
    confirmed: Vec<(u32, String, ConfirmationResult)>,
}

impl Fencing {
    /// Creates the fencing state of a `vrrp_takeover` block, before anything has been read from etcd.
    pub fn new(takeover: &str, settings: Arc<Fences>) -> Self {
        Self {
            takeover: takeover.to_owned(),
            peer_checks: PeerChecks::new(&settings),
            settings,
            self_check: SelfCheck::default(),
            is_switching_power: false,
            node_state: NodeState::default(),
            records: None,
            has_read_records: false,
            in_flight: None,
            next_query_at: Instant::ZERO,
            cleared: None,
            attempt: None,
            abandoned: Abandoned::default(),
            fenced: Vec::new(),
            backoff_until: None,
            has_failed: false,
            resigns: false,
            blocker: None,
            outage: None,
            query_timeout: QUERY_TIMEOUT,
            confirmations: Vec::new(),
            confirmed: Vec::new(),
        }
    }

    /// Scales the timeout of etcd queries with the lease TTL.
    pub fn set_lease_ttl(&mut self, ttl: Duration) {
        self.query_timeout = QUERY_TIMEOUT + Timeouts::for_ttl(ttl).extension();
    }

    /// Records whether a fence agent of any `vrrp_takeover` block is switching a node off or on.
    pub fn set_switching_power(&mut self, is_switching_power: bool) {
        self.is_switching_power = is_switching_power;
    }

    /// Applies reloaded `fence` blocks. A fencing attempt in progress finishes with its old settings.
    pub fn reconfigure(&mut self, settings: &Arc<Fences>) {
        if self.settings != *settings {
            self.self_check.check_now();
            self.peer_checks.reconfigure(settings);
            self.settings = settings.clone();
        }
    }

    /// Records that a previous VRRP worker already ran the services under the etcd lease `lease`, so they may
    /// continue without fencing.
    pub fn resume(&mut self, lease: LeaseId) {
        self.cleared = Some(lease);
    }

    /// Whether services may start here, because no other node can still be running them.
    pub fn is_clear(&self) -> bool {
        self.cleared.is_some() && self.cleared == self.node_state.lease
    }

    /// Whether a fence agent is running that may cut the power of a peer, even if that peer has returned.
    pub fn is_agent_running(&self) -> bool {
        self.attempt.is_some() || self.abandoned.is_running()
    }

    /// Whether a peer could be left powered off if the daemon exited now.
    pub fn is_rebooting_peer(&self) -> bool {
        self.attempt.as_ref().is_some_and(Attempt::is_rebooting) || self.abandoned.is_restoring_power()
    }

    /// Whether this node temporarily refrains from acquiring the etcd lease, because it failed to fence a
    /// peer.
    pub fn is_backing_off(&self) -> bool {
        self.backoff_until.is_some()
    }

    /// Returns `true` once after fencing has failed: this node must leave MASTER without starting its
    /// services.
    pub fn take_resignation(&mut self) -> bool {
        std::mem::take(&mut self.resigns)
    }

    /// Whether fencing has failed while services wait for it, or this node's own fence device fails its
    /// check.
    pub fn is_stuck(&self) -> bool {
        let is_waiting = self.node_state.lease.is_some() || self.is_backing_off();
        self.self_check_problem().is_some() || (self.has_failed && is_waiting)
    }

    /// Returns the unfenced node or the etcd error that keeps services from starting here.
    pub fn blocker(&self) -> Option<&FenceProblem> {
        let is_waiting = self.node_state.lease.is_some() || self.is_backing_off();
        let problem = self.blocker.as_ref().map(|(_, problem)| problem);
        self.outage.as_ref().or(problem).filter(|_| is_waiting && !self.is_clear())
    }

    /// Returns why other nodes may be unable to fence this node.
    pub fn self_check_problem(&self) -> Option<&FenceProblem> {
        self.self_check.problem()
    }

    /// Returns the peers that this node may be unable to fence, with the reasons.
    pub fn peer_check_problems(&self) -> impl Iterator<Item = &FenceProblem> {
        self.peer_checks.problems()
    }

    /// Starts processing the `vrrpd fenced` command with ID `number`, which confirms that `node` is powered
    /// off.
    pub fn confirm(&mut self, now: Instant, number: u32, node: &str) {
        if node == self.settings.own {
            return self.confirmed.push((number, node.to_owned(), ConfirmationResult::LocalNode));
        }
        let (node, deadline) = (node.to_owned(), now + CONFIRMATION_TIMEOUT);
        self.confirmations.push(Confirmation {
            number,
            node,
            is_in_flight: false,
            was_sent: false,
            deadline,
        });
        // Only records that are read after the command are relevant.
        self.reread_records(now);
    }

    /// Returns the IDs of the `vrrpd fenced` commands that are waiting for etcd.
    pub fn unconfirmed(&self) -> impl Iterator<Item = u32> {
        self.confirmations.iter().map(|one| one.number)
    }

    /// Returns the IDs of the `vrrpd fenced` commands that have a result.
    pub fn confirmed(&self) -> impl Iterator<Item = u32> {
        self.confirmed.iter().map(|(number, ..)| *number)
    }

    /// Returns the IDs of the `vrrpd fenced` commands that have not been replied to.
    pub fn command_ids(&self) -> impl Iterator<Item = u32> {
        self.unconfirmed().chain(self.confirmed())
    }

    /// Removes and returns the per-node results of the `vrrpd fenced` command with ID `number`.
    pub fn take_confirmed(&mut self, number: u32) -> Vec<(String, ConfirmationResult)> {
        let results = self.confirmed.extract_if(.., |(other, ..)| *other == number);
        results.map(|(_, node, outcome)| (node, outcome)).collect()
    }

    /// Returns when [`Self::poll`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        let query = match self.in_flight {
            Some((.., since)) => Some(since + self.query_timeout),
            None => self.next_query().map(|_| self.next_query_at),
        };
        let attempt = self.attempt.as_ref().and_then(Attempt::deadline);
        let own = self.settings.of(&self.settings.own).map(|_| self.self_check.deadline());
        let peers = self.peer_checks.deadline();
        let abandoned = self.abandoned.deadline();
        let confirmations = self.confirmations.iter().map(|one| one.deadline);
        Instant::earliest(&[query, attempt, own, peers, abandoned, self.backoff_until, confirmations.min()])
    }

    /// Processes a reply from etcd, and returns whether it was for a fencing query. The caller must call
    /// [`Self::poll`] afterwards.
    pub fn handle_reply(&mut self, now: Instant, reply: &QueryReply) -> bool {
        let Some((_, query, _)) = self.in_flight.take_if(|(id, ..)| *id == reply.query_id) else {
            return false;
        };
        match &reply.response {
            Response::Records(records) => {
                self.records = Some(records.clone());
                self.outage = None;
                self.has_read_records = true;
                self.fenced.retain(|lease| records.iter().any(|record| record.lease == *lease));
                // A record cannot be deleted until its node's lease has expired, so deletions are retried.
                self.confirmations.iter_mut().for_each(|one| one.is_in_flight = false);
                // Repeating a query that changed nothing would not help yet.
                self.next_query_at =
                    if self.next_query() == Some(query) { now + SLOW_RETRY_INTERVAL } else { now };
            }
            Response::Failed(reason) => {
                if self.outage.is_none() && self.node_state.lease.is_some() && !self.is_clear() {
                    warn!("({}) cannot read the fencing records from etcd: {reason}", self.takeover);
                    let detail = format!("the fencing records cannot be read: {reason}");
                    self.outage = Some(FenceProblem { since: now, node: ETCD.to_owned(), detail });
                }
                self.record_query_failure(now);
            }
            // The etcd client never gives these responses to a query for fencing records.
            _ => self.record_query_failure(now),
        }
        true
    }

    /// Handles a failed etcd query. It may have taken effect, so the fencing records must be read again.
    fn record_query_failure(&mut self, now: Instant) {
        let is_urgent = self.node_state.lease.is_some() || !self.has_read_records;
        self.reread_records(now + if is_urgent { RETRY_INTERVAL } else { SLOW_RETRY_INTERVAL });
        self.confirmations.iter_mut().for_each(|one| one.is_in_flight = false);
    }

    /// Discards the cached list of nodes to fence and any pending etcd query, so that the list is read again at `at`.
    fn reread_records(&mut self, at: Instant) {
        self.records = None;
        self.in_flight = None;
        self.next_query_at = at;
    }

    /// Processes the exit of a fence agent, and returns whether this `vrrp_takeover` block had started it.
    /// The caller must call [`Self::poll`] afterwards.
    pub fn handle_exit(&mut self, now: Instant, id: CallId, outcome: Outcome) -> bool {
        let Self { takeover, settings, self_check, peer_checks, attempt, abandoned, .. } = self;
        let own = settings.of(&settings.own);
        abandoned.handle_exit(takeover, id, Some(outcome))
            || attempt.as_mut().is_some_and(|attempt| attempt.handle_exit(now, takeover, id, outcome))
            || own.is_some_and(|node| self_check.handle_exit(now, takeover, node, id, outcome))
            || peer_checks.handle_exit(now, takeover, id, outcome)
    }

    /// Schedules a retry of a fence agent that could not be started for lack of resources. Returns whether
    /// this `vrrp_takeover` block had requested the agent.
    pub fn postpone(&mut self, now: Instant, id: CallId) -> bool {
        self.abandoned.handle_exit(&self.takeover, id, None)
            || self.attempt.as_mut().is_some_and(|attempt| attempt.postpone(now, id))
            || self.self_check.postpone(now, id)
            || self.peer_checks.postpone(id)
    }

    /// Advances fencing and returns the etcd query to send, if any. `next_query` and `next_call` are the
    /// counters for etcd query IDs and agent call IDs.
    pub fn poll(
        &mut self,
        now: Instant,
        node_state: NodeState,
        [next_query, next_call]: [&mut u32; 2],
        out: &mut Vec<FenceCommand>,
    ) -> Option<(QueryId, Query)> {
        if node_state.lease != self.node_state.lease {
            // Only the lease holder may fence.
            self.abandon_attempt(now, false, out);
        }
        // Acquiring or releasing a lease changes the fencing records.
        if node_state.lease != self.node_state.lease
            || node_state.has_unconfirmed_lease != self.node_state.has_unconfirmed_lease
        {
            self.reread_records(now);
        }
        self.node_state = node_state;

        self.backoff_until.take_if(|until| *until <= now);
        if let Some(node) = self.settings.of(&self.settings.own) {
            self.self_check.poll(now, &self.takeover, node, next_call, out);
        }
        self.abandoned.poll(now, &self.takeover, next_call, out);
        if self.in_flight.is_some_and(|(.., since)| since + self.query_timeout <= now) {
            self.record_query_failure(now);
        }

        self.resolve_confirmations(now);
        while self.step(now, next_call, out) {}
        self.peer_checks.poll(now, &self.takeover, self.device_use(now), next_call, out);

        self.begin_query(now, next_query)
    }

    fn device_use(&self, now: Instant) -> DeviceUse {
        let is_fencing =
            self.is_agent_running() || self.abandoned.is_restoring_power() || self.is_backing_off();
        if is_fencing || self.is_switching_power {
            DeviceUse::Fencing
        } else if self.self_check.needs_device(now) {
            DeviceUse::SelfCheck
        } else {
            DeviceUse::Free
        }
    }

    /// Returns the etcd query that is due, if any, and records it as in flight.
    fn begin_query(&mut self, now: Instant, next_id: &mut u32) -> Option<(QueryId, Query)> {
        if self.in_flight.is_some() || now < self.next_query_at {
            return None;
        }

        let query = self.next_query()?;
        let id = QueryId::allocate(next_id);
        self.in_flight = Some((id, query, now));
        if let Query::DeleteRecord(lease) = query {
            self.mark_confirmations_sent(lease);
        }
        Some((id, query))
    }

    /// Marks the confirmations for the node whose fencing record, that of `lease`, is being deleted.
    fn mark_confirmations_sent(&mut self, lease: LeaseId) {
        let Some(record) = self.records.iter().flatten().find(|record| record.lease == lease) else { return };
        for confirmation in &mut self.confirmations {
            if confirmation.node == record.node {
                confirmation.is_in_flight = true;
                confirmation.was_sent = true;
            }
        }
    }

    /// Kills all fence agents at shutdown. The next lease holder starts fencing again.
    pub fn stop(&mut self, out: &mut Vec<FenceCommand>) {
        let attempt = self.attempt.take().and_then(Attempt::into_call);
        attempt
            .iter()
            .chain(self.abandoned.calls())
            .chain(self.self_check.call())
            .chain(self.peer_checks.call())
            .for_each(|call| call.kill(out));
    }

    /// Returns the etcd records of the peers that may still run services and have not been fenced.
    fn unfenced_records(&self) -> impl Iterator<Item = &FencingRecord> {
        let records = self.records.iter().flatten();
        records.filter(|record| record.node != self.settings.own && !self.fenced.contains(&record.lease))
    }

    fn own_record(&self) -> Option<LeaseId> {
        let own = self.records.iter().flatten().find(|record| record.node == self.settings.own);
        own.map(|record| record.lease)
    }

    /// Returns the lease ID in the etcd record that marks this node as running services, if that record may
    /// still exist.
    pub fn remaining_record(&self) -> Option<LeaseId> {
        if self.records.is_some() { self.own_record() } else { self.cleared }
    }

    /// Returns the next etcd query that fencing needs, if any.
    fn next_query(&self) -> Option<Query> {
        let Some(records) = &self.records else { return Some(Query::ListRecords) };
        let is_confirmed = |record: &&FencingRecord| {
            self.confirmations.iter().any(|one| one.node == record.node && !one.is_in_flight)
        };
        let is_fenced = |record: &&FencingRecord| self.fenced.contains(&record.lease);
        if let Some(record) = records.iter().find(is_confirmed).or_else(|| records.iter().find(is_fenced)) {
            return Some(Query::DeleteRecord(record.lease));
        }
        let NodeState { lease, has_unconfirmed_lease, is_clean, failed_stop } = self.node_state;
        match (lease, self.own_record()) {
            (Some(lease), own) if own != Some(lease) => Some(Query::WriteRecord(lease)),
            // The other node may have deleted its record itself.
            (Some(_), _) => (!self.is_clear()).then_some(Query::ListRecords),
            (None, Some(own)) if is_clean && !has_unconfirmed_lease => Some(Query::DeleteRecord(own)),
            // A service that was started outside vrrpd has no record from an acquisition of the lease.
            (None, None) if !has_unconfirmed_lease => failed_stop.map(Query::CreateRecord),
            (None, _) => None,
        }
    }

    /// Fences the next peer that may still run the services, or permits the services to start if there is
    /// none. Returns whether to call this method again at once.
    fn step(&mut self, now: Instant, next_call: &mut u32, out: &mut Vec<FenceCommand>) -> bool {
        let Some(lease) = self.node_state.lease.filter(|_| !self.is_clear() && !self.is_backing_off()) else {
            return false;
        };
        // A list without this node's record for the current lease is out of date.
        if self.records.is_none() || self.own_record() != Some(lease) {
            return self.poll_attempt(now, next_call, out);
        }
        let Some(record) = self.unfenced_records().next().cloned() else {
            self.abandon_attempt(now, true, out);
            if let Some((_, FenceProblem { node, .. })) = self.blocker.take() {
                info!("({}) {node} no longer runs the services; starting them on this node", self.takeover);
            }
            (self.cleared, self.has_failed) = (Some(lease), false);
            return false;
        };
        let FencingRecord { node, lease: peer_lease } = record;
        if self.attempt.as_ref().is_some_and(|attempt| attempt.lease != peer_lease) {
            self.abandon_attempt(now, true, out);
        }
        if self.attempt.is_none() && !self.abandoned.is_running() {
            if self.blocker.as_ref().is_none_or(|(other, _)| *other != peer_lease) {
                warn!("({}) {node} may still be running the services and must be fenced", self.takeover);
                let detail = "the node may still be running the services and is being fenced".to_owned();
                self.blocker = Some((peer_lease, FenceProblem { since: now, node: node.clone(), detail }));
                self.has_failed = false;
            }
            let Some(entry) = self.settings.of(&node) else {
                self.resign(now, &format!("the configuration has no `fence {node}` block"));
                return false;
            };
            self.attempt = Some(Attempt::new(entry.clone(), peer_lease));
            self.abandoned.leave_to_attempt(now, &node, out);
        }
        self.poll_attempt(now, next_call, out)
    }

    fn poll_attempt(&mut self, now: Instant, next_call: &mut u32, out: &mut Vec<FenceCommand>) -> bool {
        let Some(attempt) = &mut self.attempt else { return false };
        attempt.poll(now, &self.takeover, next_call, out);
        match attempt.result() {
            None => return false,
            Some(AttemptResult::Fenced) => {
                self.fenced.push(attempt.lease);
                // The fenced node's record is deleted at once.
                self.next_query_at = now;
            }
            Some(AttemptResult::Failed) => self.resign(now, "the fence agent failed twice"),
        }
        self.attempt = None;
        !self.is_backing_off()
    }

    /// Gives up fencing, so that another node can try.
    fn resign(&mut self, now: Instant, reason: &str) {
        (self.backoff_until, self.resigns, self.has_failed) = (Some(now + BACKOFF), true, true);
        let Some((_, problem)) = &mut self.blocker else { return };
        let detail = format!(
            "the node may still be running the services and cannot be fenced from this node: {reason}"
        );
        if problem.detail != detail {
            let node = &problem.node;
            error!(
                "({}) {node} cannot be fenced: {reason}. Services stay down until another node fences it, {node} returns, or an operator \
                 confirms that it is powered off with `vrrpd fenced {node}`",
                self.takeover
            );
            problem.detail = detail;
        }
    }

    fn abandon_attempt(&mut self, now: Instant, has_lease: bool, out: &mut Vec<FenceCommand>) {
        let call = self.attempt.take().and_then(Attempt::into_call);
        self.abandoned.adopt(now, call, has_lease, out);
    }

    fn resolve_confirmations(&mut self, now: Instant) {
        let Self { records, confirmations, confirmed, takeover, settings, backoff_until, .. } = self;
        confirmations.retain(|one| {
            let has_record = records.as_ref().map(|all| all.iter().any(|record| record.node == one.node));
            let outcome = match has_record {
                Some(false) if one.was_sent => ConfirmationResult::Done,
                Some(false) if settings.of(&one.node).is_some() => ConfirmationResult::NoRecord,
                Some(false) => {
                    let names = settings.nodes.iter().map(|node| node.name.as_str());
                    ConfirmationResult::Unknown(nearest(&one.node, names).map(str::to_owned))
                }
                _ if now < one.deadline => return true,
                Some(true) if one.was_sent => ConfirmationResult::HoldsLease,
                _ => ConfirmationResult::TimedOut,
            };
            if outcome == ConfirmationResult::Done {
                info!("({takeover}) an operator confirmed that {} is powered off", one.node);
                // The fencing that failed is no longer needed.
                *backoff_until = None;
            }
            confirmed.push((one.number, one.node.clone(), outcome));
            false
        });
    }
}

#[cfg(test)]
mod tests;
