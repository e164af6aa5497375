//! Decides for one takeover which nodes must be fenced, and whether services may start on this node.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{error, info, warn};
use vrrpd_model::config::Fences;
use vrrpd_model::text::nearest;
use vrrpd_model::units::Instant;

use super::attempt::{Ending, Shot};
use super::call::Call;
use super::self_check::Own;
use super::{Order, Remark, Task};
use crate::takeover::lease::{Answer, Finding, LeaseId, Mark, Question, QuestionId, Timeouts};
use crate::takeover::services::CallId;
use crate::track::Outcome;

/// How long a node that failed to fence leaves the lease to others, which may succeed.
//=> BACKOFF
const REST: Duration = Duration::from_secs(10);
/// Delay before a failed query for fencing records is repeated while a takeover or startup is waiting for it.
//=> RETRY_INTERVAL
const AGAIN: Duration = Duration::from_millis(100);
/// Delay before a query for fencing records is repeated when it is not urgent.
//=> SLOW_RETRY_INTERVAL
const SELDOM: Duration = Duration::from_secs(1);
/// Time after which a query to etcd counts as failed, at the default TTL.
const QUERY_TIMEOUT: Duration = Duration::from_secs(4);
/// How long `vrrpd fenced` waits for etcd to delete the fencing record.
//=> CONFIRMATION_TIMEOUT
const PATIENCE: Duration = Duration::from_secs(10);

/// The state of this node's lease and services, as input to fencing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
//=> NodeState
pub struct Situation {
    /// The lease that this node holds, if any.
    pub lease: Option<LeaseId>,
    /// etcd may know a lease of this node that is unconfirmed or being released.
    //=> has_unconfirmed_lease
    pub is_returning: bool,
    /// No service of the takeover can be running on this node.
    pub is_clean: bool,
}

/// The result of an operator's confirmation (`vrrpd fenced`) that a node is powered off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> ConfirmationResult
pub enum Confirmed {
    /// The node's fencing record has been deleted.
    Done,
    /// The node had no fencing record.
    Unmarked,
    /// No `fence` block has that name. Holds the most similar name, if any.
    Unknown(Option<String>),
    /// The node holds the lease, or held it until a moment ago.
    Serves,
    /// The named node is this node.
    Itself,
    /// etcd did not respond in time.
    Silence,
}

/// An operator's confirmation that a node is powered off, while its fencing record is being deleted.
#[derive(Clone, Debug)]
struct Confirmation {
    number: u32,
    node: String,
    /// A query that deletes the node's fencing record is in flight.
    //=> is_in_flight
    is_asked: bool,
    /// A deletion has been sent at least once and may have taken effect.
    //=> was_sent
    was_asked: bool,
    //=> deadline
    until: Instant,
}

/// The fencing state of one takeover.
#[derive(Clone, Debug)]
pub struct Fencing {
    /// Takeover name, used in log messages.
    takeover: String,
    settings: Arc<Fences>,
    //=> self_check
    own: Own,
    //=> node_state
    situation: Situation,
    /// The fencing records from the latest etcd response; `None` if they must be read again.
    //=> records
    marks: Option<Vec<Mark>>,
    /// etcd has returned the fencing records at least once. Until then this node may have a stale record, for
    /// which others would fence it.
    //=> has_read_records
    has_heard: bool,
    //=> in_flight
    asked: Option<(QuestionId, Question, Instant)>,
    //=> next_query_at
    ask_at: Instant,
    /// The lease under which no other node was found to be running services.
    cleared: Option<LeaseId>,
    //=> attempt
    shot: Option<Shot>,
    /// An agent that is still running although its result is no longer needed.
    //=> abandoned
    unwanted: Option<Call>,
    /// The lease IDs in the fencing records of nodes that have been fenced.
    //=> fenced
    off: Vec<LeaseId>,
    /// Until when this node leaves the lease to others, after it failed to fence.
    //=> backoff_until
    rests_until: Option<Instant>,
    /// This node has failed to fence the node that blocks its services.
    has_failed: bool,
    /// The node must abandon the takeover that it has not started yet.
    resigns: bool,
    /// The node that may still run services, with the lease ID in its fencing record. A different ID means a
    /// new failure of that node.
    //=> blocker
    obstacle: Option<(LeaseId, Remark)>,
    /// The etcd error that prevents reading the fencing records.
    //=> outage
    silence: Option<Remark>,
    query_timeout: Duration,
    confirmations: Vec<Confirmation>,
    confirmed: Vec<(u32, String, Confirmed)>,
}

impl Fencing {
    /// Creates the fencing state before any fencing record has been read.
    pub fn new(takeover: &str, settings: Arc<Fences>) -> Self {
        Self {
            takeover: takeover.to_owned(),
            settings,
            own: Own::new(),
            situation: Situation::default(),
            marks: None,
            has_heard: false,
            asked: None,
            ask_at: Instant::ZERO,
            cleared: None,
            shot: None,
            unwanted: None,
            off: Vec::new(),
            rests_until: None,
            has_failed: false,
            resigns: false,
            obstacle: None,
            silence: None,
            query_timeout: QUERY_TIMEOUT,
            confirmations: Vec::new(),
            confirmed: Vec::new(),
        }
    }

    /// Waits for etcd as long as a lease with this TTL allows.
    pub fn set_lease_ttl(&mut self, ttl: Duration) {
        self.query_timeout = QUERY_TIMEOUT + Timeouts::for_ttl(ttl).extension();
    }

    /// Applies a reload. An attempt in progress finishes with its old settings.
    pub fn reconfigure(&mut self, settings: &Arc<Fences>) {
        if self.settings != *settings {
            self.own.look_again();
            self.settings = settings.clone();
        }
    }

    /// Records that a previous VRRP process ran services under `lease`, so no fencing is needed for it.
    pub fn resume(&mut self, lease: LeaseId) {
        self.cleared = Some(lease);
    }

    /// Returns the name in this node's fencing record.
    pub fn node(&self) -> &str {
        &self.settings.own
    }

    /// Whether services may start here, because no other node can still be running them.
    pub fn is_clear(&self) -> bool {
        self.cleared.is_some() && self.cleared == self.situation.lease
    }

    /// Whether this node leaves the lease to others for a while, after it failed to fence.
    //=> is_backing_off
    pub fn rests(&self) -> bool {
        self.rests_until.is_some()
    }

    /// Returns true once after fencing has failed: the node must abandon the takeover that it has not started
    /// yet.
    pub fn take_resignation(&mut self) -> bool {
        std::mem::take(&mut self.resigns)
    }

    /// Whether fencing has failed while services wait for it, or this node's own fence device fails its
    /// check.
    pub fn is_stuck(&self) -> bool {
        let waits = self.situation.lease.is_some() || self.rests();
        self.trouble().is_some() || (self.has_failed && waits)
    }

    /// Returns the unfenced node or the etcd error that keeps services from starting here.
    //=> blocker
    pub fn obstacle(&self) -> Option<&Remark> {
        let waits = self.situation.lease.is_some() || self.rests();
        let obstacle = self.obstacle.as_ref().map(|(_, remark)| remark);
        self.silence.as_ref().or(obstacle).filter(|_| waits && !self.is_clear())
    }

    /// Returns why other nodes may be unable to fence this node.
    //=> self_check_problem
    pub fn trouble(&self) -> Option<&Remark> {
        self.own.trouble()
    }

    /// Starts processing operator command `number`, which confirms that `node` is powered off.
    pub fn confirm(&mut self, now: Instant, number: u32, node: &str) {
        if node == self.settings.own {
            return self.confirmed.push((number, node.to_owned(), Confirmed::Itself));
        }
        let until = now + PATIENCE;
        let (node, is_asked, was_asked) = (node.to_owned(), false, false);
        self.confirmations.push(Confirmation { number, node, is_asked, was_asked, until });
        // Only records that are read after the command are relevant.
        (self.marks, self.asked, self.ask_at) = (None, None, now);
    }

    /// Returns the numbers of the `vrrpd fenced` commands that are waiting for etcd.
    pub fn unconfirmed(&self) -> impl Iterator<Item = u32> {
        self.confirmations.iter().map(|one| one.number)
    }

    /// Returns the numbers of the `vrrpd fenced` commands that have a result.
    pub fn confirmed(&self) -> impl Iterator<Item = u32> {
        self.confirmed.iter().map(|(number, ..)| *number)
    }

    /// Removes and returns the result of command `number` for each node that it named.
    pub fn take_confirmed(&mut self, number: u32) -> Vec<(String, Confirmed)> {
        let theirs = self.confirmed.extract_if(.., |(known, ..)| *known == number);
        theirs.map(|(_, node, outcome)| (node, outcome)).collect()
    }

    /// Returns when [`Self::poll`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        let question = match self.asked {
            Some((.., since)) => Some(since + self.query_timeout),
            None => self.wanted().map(|_| self.ask_at),
        };
        let shot = self.shot.as_ref().and_then(Shot::deadline);
        let own = self.settings.of(self.node()).map(|_| self.own.deadline());
        let unwanted = self.unwanted.as_ref().map(|call| call.until());
        let confirmations = self.confirmations.iter().map(|one| one.until);
        [question, shot, own, unwanted, self.rests_until].into_iter().flatten().chain(confirmations).min()
    }

    /// Processes a reply from etcd, and returns whether it was for a fencing query. The caller must call
    /// [`Self::poll`] afterwards.
    //=> handle_reply
    pub fn hear(&mut self, now: Instant, answer: &Answer) -> bool {
        let Some((_, question, _)) = self.asked.take_if(|(id, ..)| *id == answer.to) else { return false };
        match &answer.finding {
            Finding::Marked(marks) => {
                (self.marks, self.silence, self.has_heard) = (Some(marks.clone()), None, true);
                self.off.retain(|lease| marks.iter().any(|mark| mark.lease == *lease));
                // A record cannot be deleted until its node's lease has expired, so deletions are retried.
                self.confirmations.iter_mut().for_each(|one| one.is_asked = false);
                // Repeating a query that changed nothing would not help yet.
                self.ask_at = if self.wanted() == Some(question) { now + SELDOM } else { now };
            }
            Finding::Unknown(reason) => {
                if self.silence.is_none() && self.situation.lease.is_some() && !self.is_clear() {
                    warn!(
                        "({}) the store does not say whose services may still run: {reason}",
                        self.takeover
                    );
                    let detail = format!("it does not say whose services may still run: {reason}");
                    self.silence = Some(Remark { since: now, node: "the store".to_owned(), detail });
                }
                self.miss(now);
            }
            // The etcd client never gives these responses to a query for fencing records.
            Finding::Free | Finding::HeldBy(_) | Finding::Ours(_) | Finding::Wanted(..) => self.miss(now),
        }
        true
    }

    /// Handles a failed query. It may have taken effect, so the records must be read again.
    //=> record_query_failure
    fn miss(&mut self, now: Instant) {
        let pause = if self.situation.lease.is_some() || !self.has_heard { AGAIN } else { SELDOM };
        (self.marks, self.asked, self.ask_at) = (None, None, now + pause);
        self.confirmations.iter_mut().for_each(|one| one.is_asked = false);
    }

    /// Processes the exit of a fence agent, and returns whether this takeover had started it. The caller must
    /// call [`Self::poll`] afterwards.
    //=> handle_exit
    pub fn ended(&mut self, now: Instant, id: CallId, outcome: Outcome) -> bool {
        let Self { takeover, settings, own, shot, unwanted, .. } = self;
        unwanted.take_if(|call| call.is(id)).is_some()
            || shot.as_mut().is_some_and(|shot| shot.ended(now, takeover, id, outcome))
            || settings.of(&settings.own).is_some_and(|node| own.ended(now, takeover, node, id, outcome))
    }

    /// An agent could not be started for lack of resources, and is called again later. Returns whether it was called here.
    pub fn postpone(&mut self, now: Instant, id: CallId) -> bool {
        self.unwanted.take_if(|call| call.is(id)).is_some()
            || self.shot.as_mut().is_some_and(|shot| shot.postpone(now, id))
            || self.own.postpone(now, id)
    }

    /// Advances fencing and returns the etcd query to send, if any. `next` holds the counters for query IDs
    /// and call IDs.
    //=> poll
    pub fn go_on(
        &mut self,
        now: Instant,
        situation: Situation,
        next: [&mut u32; 2],
        out: &mut Vec<Order>,
    ) -> Option<(QuestionId, Question)> {
        let [next_question, next_call] = next;
        if situation.lease != self.situation.lease {
            // Only the lease holder may fence.
            self.give_up_shot(now, false, out);
        }
        // Acquiring or releasing a lease changes the fencing records.
        let leases = |one: Situation| (one.lease, one.is_returning);
        if leases(situation) != leases(self.situation) {
            (self.marks, self.asked, self.ask_at) = (None, None, now);
        }
        self.situation = situation;
        self.rests_until.take_if(|until| *until <= now);
        if let Some(node) = self.settings.of(&self.settings.own) {
            self.own.go_on(now, &self.takeover, node, next_call, out);
        }
        self.unwanted.take_if(|call| call.is_given_up(now, out));
        if self.asked.is_some_and(|(.., since)| since + self.query_timeout <= now) {
            self.miss(now);
        }
        self.answer_operators(now);
        while self.clear(now, next_call, out) {}
        let question = self.wanted().filter(|_| self.asked.is_none() && self.ask_at <= now)?;
        let id = QuestionId::fresh(next_question);
        self.asked = Some((id, question, now));
        if let Question::Unmark(lease) = question {
            let node = self.marks.iter().flatten().find(|mark| mark.lease == lease).map(|mark| &mark.node);
            self.confirmations
                .iter_mut()
                .filter(|one| Some(&one.node) == node)
                .for_each(|one| (one.is_asked, one.was_asked) = (true, true));
        }
        Some((id, question))
    }

    /// Kills all fence agents at shutdown. The next lease holder starts fencing again.
    pub fn stop(&mut self, out: &mut Vec<Order>) {
        let shot = self.shot.take().and_then(Shot::into_call);
        shot.iter().chain(&self.unwanted).chain(self.own.call()).for_each(|call| call.kill(out));
    }

    /// Returns the fencing records of other nodes that have not been fenced.
    //=> unfenced_records
    fn foreign(&self) -> impl Iterator<Item = &Mark> {
        let marks = self.marks.iter().flatten();
        marks.filter(|mark| mark.node != self.settings.own && !self.off.contains(&mark.lease))
    }

    //=> own_record
    fn own_mark(&self) -> Option<LeaseId> {
        let own = self.marks.iter().flatten().find(|mark| mark.node == self.settings.own);
        own.map(|mark| mark.lease)
    }

    /// Returns the lease ID in this node's fencing record, if the record may still exist.
    //=> remaining_record
    pub fn left_behind(&self) -> Option<LeaseId> {
        if self.marks.is_some() { self.own_mark() } else { self.cleared }
    }

    /// Returns the next etcd query, if one is needed.
    //=> next_query
    fn wanted(&self) -> Option<Question> {
        let Some(marks) = &self.marks else { return Some(Question::Marks) };
        let is_confirmed =
            |mark: &&Mark| self.confirmations.iter().any(|one| one.node == mark.node && !one.is_asked);
        let is_off = |mark: &&Mark| self.off.contains(&mark.lease);
        if let Some(mark) = marks.iter().find(is_confirmed).or_else(|| marks.iter().find(is_off)) {
            return Some(Question::Unmark(mark.lease));
        }
        let Situation { lease, is_returning, is_clean } = self.situation;
        match (lease, self.own_mark()) {
            (Some(lease), own) if own != Some(lease) => Some(Question::Mark(lease)),
            // The other node may have deleted its record itself.
            (Some(_), _) => (!self.is_clear()).then_some(Question::Marks),
            (None, Some(own)) if is_clean && !is_returning => Some(Question::Unmark(own)),
            (None, _) => None,
        }
    }

    /// Permits services to start, or fences the next node that prevents it. Returns whether another step
    /// follows at once.
    //=> step
    fn clear(&mut self, now: Instant, next_call: &mut u32, out: &mut Vec<Order>) -> bool {
        let Some(lease) = self.situation.lease.filter(|_| !self.is_clear() && !self.rests()) else {
            return false;
        };
        // A list without this node's record for the current lease is out of date.
        if self.marks.is_none() || self.own_mark() != Some(lease) {
            return self.go_on_with_shot(now, next_call, out);
        }
        let Some(mark) = self.foreign().next().cloned() else {
            self.give_up_shot(now, true, out);
            if let Some((_, Remark { node, .. })) = self.obstacle.take() {
                info!("({}) nothing runs on {node} any more: services start here", self.takeover);
            }
            (self.cleared, self.has_failed) = (Some(lease), false);
            return false;
        };
        let Mark { node, lease: theirs } = mark;
        if self.shot.as_ref().is_some_and(|shot| shot.lease != theirs) {
            self.give_up_shot(now, true, out);
        }
        if self.shot.is_none() && self.unwanted.is_none() {
            if self.obstacle.as_ref().is_none_or(|(known, _)| *known != theirs) {
                warn!("({}) {node} may still run its services", self.takeover);
                let detail = "it may still run its services, and is being fenced".to_owned();
                self.obstacle = Some((theirs, Remark { since: now, node: node.clone(), detail }));
                self.has_failed = false;
            }
            let Some(entry) = self.settings.of(&node) else {
                self.resign(now, &format!("there is no `fence {node}`"));
                return false;
            };
            self.shot = Some(Shot::new(entry.clone(), theirs));
        }
        self.go_on_with_shot(now, next_call, out)
    }

    //=> poll_attempt
    fn go_on_with_shot(&mut self, now: Instant, next_call: &mut u32, out: &mut Vec<Order>) -> bool {
        let Some(shot) = &mut self.shot else { return false };
        shot.go_on(now, &self.takeover, next_call, out);
        match shot.ending() {
            None => return false,
            Some(Ending::Off) => {
                self.off.push(shot.lease);
                // The fenced node's record is deleted at once.
                self.ask_at = now;
            }
            Some(Ending::Failed) => self.resign(now, "its agent failed twice"),
        }
        self.shot = None;
        !self.rests()
    }

    /// Gives up fencing, so that another node can try.
    fn resign(&mut self, now: Instant, reason: &str) {
        (self.rests_until, self.resigns, self.has_failed) = (Some(now + REST), true, true);
        let Some((_, obstacle)) = &mut self.obstacle else { return };
        let detail = format!("it may still run its services, and cannot be fenced from here: {reason}");
        if obstacle.detail != detail {
            let node = &obstacle.node;
            error!(
                "({}) {node} cannot be fenced: {reason}. Services stay down until another node fences it, {node} returns, or an operator \
                 confirms that it is off with `vrrpd fenced {node}`",
                self.takeover
            );
            obstacle.detail = detail;
        }
    }

    /// Abandons the attempt in progress. While this node holds the lease a reboot runs to completion, because
    /// an interrupted one can leave the machine off.
    //=> abandon_attempt
    fn give_up_shot(&mut self, now: Instant, has_lease: bool, out: &mut Vec<Order>) {
        self.unwanted = self.shot.take().and_then(Shot::into_call).or_else(|| self.unwanted.take());
        if let Some(call) = self.unwanted.as_mut().filter(|call| !has_lease || call.task != Task::Reboot) {
            call.end(now, out);
        }
    }

    //=> resolve_confirmations
    fn answer_operators(&mut self, now: Instant) {
        let Self { marks, confirmations, confirmed, takeover, settings, rests_until, .. } = self;
        confirmations.retain(|one| {
            let is_marked = marks.as_ref().map(|marks| marks.iter().any(|mark| mark.node == one.node));
            let outcome = match is_marked {
                Some(false) if one.was_asked => Confirmed::Done,
                Some(false) if settings.of(&one.node).is_some() => Confirmed::Unmarked,
                Some(false) => {
                    let names = settings.nodes.iter().map(|node| node.name.as_str());
                    Confirmed::Unknown(nearest(&one.node, names).map(str::to_owned))
                }
                _ if now < one.until => return true,
                Some(true) if one.was_asked => Confirmed::Serves,
                _ => Confirmed::Silence,
            };
            if outcome == Confirmed::Done {
                info!("({takeover}) an operator says that {} is off", one.node);
                // The fencing that failed is no longer needed.
                *rests_until = None;
            }
            confirmed.push((one.number, one.node.clone(), outcome));
            false
        });
    }
}

#[cfg(test)]
#[path = "fencing_tests.rs"]
mod tests;
