//! The nodes of one takeover: what the store says of them, who is to be switched off, and whether services may start here.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{error, info, warn};
use vrrpd_model::config::Fences;
use vrrpd_model::text::nearest;
use vrrpd_model::units::Instant;

use super::call::Call;
use super::own::Own;
use super::shot::{Ending, Shot};
use super::{Order, Remark, Task};
use crate::takeover::lease::{Answer, Finding, LeaseId, Mark, Question, QuestionId, Timeouts};
use crate::takeover::services::CallId;
use crate::track::Outcome;

/// How long another node may try that could do what this one cannot.
const REST: Duration = Duration::from_secs(10);
/// From an answer that does not help to the next question.
const AGAIN: Duration = Duration::from_millis(100);
/// The same when nobody waits for it.
const SELDOM: Duration = Duration::from_secs(1);
/// Time after which a query to etcd counts as failed, at the default TTL.
const QUERY_TIMEOUT: Duration = Duration::from_secs(4);
/// How long an operator waits to hear that the store knows.
const PATIENCE: Duration = Duration::from_secs(10);

/// How this node is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Situation {
    /// The lease by which it may serve.
    pub lease: Option<LeaseId>,
    /// The store may know of another one that was to be ours.
    pub is_returning: bool,
    /// No service runs here or may.
    pub is_clean: bool,
}

/// What came of an operator's word that a node is off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Confirmed {
    /// Nobody waits for it any more.
    Done,
    /// Nobody did.
    Unmarked,
    /// There is no such node; this one may have been meant.
    Unknown(Option<String>),
    /// It has the lease at this moment, or had it until a moment ago.
    Serves,
    /// It is this node.
    Itself,
    /// The store does not answer.
    Silence,
}

/// That word, on its way to the store.
#[derive(Clone, Debug)]
struct Confirmation {
    number: u32,
    node: String,
    /// The store is being asked to delete its mark.
    is_asked: bool,
    /// It was asked before, and may have done so.
    was_asked: bool,
    until: Instant,
}

/// The `fence` blocks of a takeover at work.
#[derive(Clone, Debug)]
pub struct Fencing {
    /// For people.
    takeover: String,
    settings: Arc<Fences>,
    own: Own,
    situation: Situation,
    /// What the store said last; it is asked when nobody knows.
    marks: Option<Vec<Mark>>,
    /// It has said so before. Until then a mark of ours may be there, for which others would switch us off.
    has_heard: bool,
    asked: Option<(QuestionId, Question, Instant)>,
    ask_at: Instant,
    /// By this lease services may start.
    cleared: Option<LeaseId>,
    shot: Option<Shot>,
    /// A call that nobody waits for any more.
    unwanted: Option<Call>,
    /// These marks are of nodes that were switched off since.
    off: Vec<LeaseId>,
    /// Another node may try.
    rests_until: Option<Instant>,
    /// This one could not do it.
    has_failed: bool,
    /// The node gives up what it has not begun yet.
    resigns: bool,
    /// Whose services may still run, and the lease that his mark came with: by another one it is another failure.
    obstacle: Option<(LeaseId, Remark)>,
    /// The store does not say that.
    silence: Option<Remark>,
    query_timeout: Duration,
    confirmations: Vec<Confirmation>,
    confirmed: Vec<(u32, String, Confirmed)>,
}

impl Fencing {
    /// Nothing is known yet.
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

    /// Goes on with other settings. A try that is under way ends by those it began with.
    pub fn reconfigure(&mut self, settings: &Arc<Fences>) {
        if self.settings != *settings {
            self.own.look_again();
            self.settings = settings.clone();
        }
    }

    /// A process that has died served by this lease, so it had looked.
    pub fn resume(&mut self, lease: LeaseId) {
        self.cleared = Some(lease);
    }

    /// The name of this node, under which it has its mark.
    pub fn node(&self) -> &str {
        &self.settings.own
    }

    /// Whether nothing that another node may still run keeps services from starting here.
    pub fn is_clear(&self) -> bool {
        self.cleared.is_some() && self.cleared == self.situation.lease
    }

    /// Whether another node is to have the lease, which may be able to do what this one cannot.
    pub fn rests(&self) -> bool {
        self.rests_until.is_some()
    }

    /// Whether the node has to give up what it has not begun yet; answers so once.
    pub fn take_resignation(&mut self) -> bool {
        std::mem::take(&mut self.resigns)
    }

    /// Whether a node cannot be switched off for which services here wait, or this one could not be.
    pub fn is_stuck(&self) -> bool {
        let waits = self.situation.lease.is_some() || self.rests();
        self.trouble().is_some() || (self.has_failed && waits)
    }

    /// Which node keeps services from starting here, or that nobody says which.
    pub fn obstacle(&self) -> Option<&Remark> {
        let waits = self.situation.lease.is_some() || self.rests();
        let obstacle = self.obstacle.as_ref().map(|(_, remark)| remark);
        self.silence.as_ref().or(obstacle).filter(|_| waits && !self.is_clear())
    }

    /// Why others may not be able to switch this node off.
    pub fn trouble(&self) -> Option<&Remark> {
        self.own.trouble()
    }

    /// An operator says that this node is off.
    pub fn confirm(&mut self, now: Instant, number: u32, node: &str) {
        if node == self.settings.own {
            return self.confirmed.push((number, node.to_owned(), Confirmed::Itself));
        }
        let until = now + PATIENCE;
        let (node, is_asked, was_asked) = (node.to_owned(), false, false);
        self.confirmations.push(Confirmation { number, node, is_asked, was_asked, until });
        // What the store says from now on counts.
        (self.marks, self.asked, self.ask_at) = (None, None, now);
    }

    /// The numbers of such words that the store has yet to hear.
    pub fn unconfirmed(&self) -> impl Iterator<Item = u32> {
        self.confirmations.iter().map(|one| one.number)
    }

    /// The numbers of those of which it is known what came of them.
    pub fn confirmed(&self) -> impl Iterator<Item = u32> {
        self.confirmed.iter().map(|(number, ..)| *number)
    }

    /// What came of the one with this number, for each node.
    pub fn take_confirmed(&mut self, number: u32) -> Vec<(String, Confirmed)> {
        let theirs = self.confirmed.extract_if(.., |(known, ..)| *known == number);
        theirs.map(|(_, node, outcome)| (node, outcome)).collect()
    }

    /// When to call [`Self::go_on`] again.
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

    /// The store has answered; whether it was asked here. [`Self::go_on`] is to follow.
    pub fn hear(&mut self, now: Instant, answer: &Answer) -> bool {
        let Some((_, question, _)) = self.asked.take_if(|(id, ..)| *id == answer.to) else { return false };
        match &answer.finding {
            Finding::Marked(marks) => {
                (self.marks, self.silence, self.has_heard) = (Some(marks.clone()), None, true);
                self.off.retain(|lease| marks.iter().any(|mark| mark.lease == *lease));
                // Nobody can say that a node is off whose lease has not ended: that takes its time.
                self.confirmations.iter_mut().for_each(|one| one.is_asked = false);
                // What has not helped does not help at once.
                self.ask_at = if self.wanted() == Some(question) { now + SELDOM } else { now };
            }
            Finding::Unknown(why) => {
                if self.silence.is_none() && self.situation.lease.is_some() && !self.is_clear() {
                    warn!("({}) the store does not say whose services may still run: {why}", self.takeover);
                    let detail = format!("it does not say whose services may still run: {why}");
                    self.silence = Some(Remark { since: now, node: "the store".to_owned(), detail });
                }
                self.miss(now);
            }
            // Nobody answers so.
            Finding::Free | Finding::HeldBy(_) | Finding::Ours(_) | Finding::Wanted(..) => self.miss(now),
        }
        true
    }

    /// Whatever was asked may have happened or not.
    fn miss(&mut self, now: Instant) {
        let pause = if self.situation.lease.is_some() || !self.has_heard { AGAIN } else { SELDOM };
        (self.marks, self.asked, self.ask_at) = (None, None, now + pause);
        self.confirmations.iter_mut().for_each(|one| one.is_asked = false);
    }

    /// An agent has ended; whether it was called here. [`Self::go_on`] is to follow.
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

    /// Takes the next steps; what the store is to be asked, if anything. `next` are the numbers of the next question and of the next
    /// call.
    pub fn go_on(
        &mut self,
        now: Instant,
        situation: Situation,
        next: [&mut u32; 2],
        out: &mut Vec<Order>,
    ) -> Option<(QuestionId, Question)> {
        let [next_question, next_call] = next;
        if situation.lease != self.situation.lease {
            // Who has no lease switches nobody off.
            self.give_up_shot(now, false, out);
        }
        // Marks come and go with them.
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

    /// The daemon ends, and what it has begun with it: the next node begins anew.
    pub fn stop(&mut self, out: &mut Vec<Order>) {
        let shot = self.shot.take().and_then(Shot::into_call);
        shot.iter().chain(&self.unwanted).chain(self.own.call()).for_each(|call| call.kill(out));
    }

    /// The marks of other nodes that may still run something.
    fn foreign(&self) -> impl Iterator<Item = &Mark> {
        let marks = self.marks.iter().flatten();
        marks.filter(|mark| mark.node != self.settings.own && !self.off.contains(&mark.lease))
    }

    fn own_mark(&self) -> Option<LeaseId> {
        let own = self.marks.iter().flatten().find(|mark| mark.node == self.settings.own);
        own.map(|mark| mark.lease)
    }

    /// The lease with which a mark of this node came that may still be there without it.
    pub fn left_behind(&self) -> Option<LeaseId> {
        if self.marks.is_some() { self.own_mark() } else { self.cleared }
    }

    /// What to ask the store next.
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
            // It may have left by itself.
            (Some(_), _) => (!self.is_clear()).then_some(Question::Marks),
            (None, Some(own)) if is_clean && !is_returning => Some(Question::Unmark(own)),
            (None, _) => None,
        }
    }

    /// Looks whether services may start, and what is to be done about that; whether there is more to do at once.
    fn clear(&mut self, now: Instant, next_call: &mut u32, out: &mut Vec<Order>) -> bool {
        let Some(lease) = self.situation.lease.filter(|_| !self.is_clear() && !self.rests()) else {
            return false;
        };
        // Only a list with our own mark is about this lease.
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

    fn go_on_with_shot(&mut self, now: Instant, next_call: &mut u32, out: &mut Vec<Order>) -> bool {
        let Some(shot) = &mut self.shot else { return false };
        shot.go_on(now, &self.takeover, next_call, out);
        match shot.ending() {
            None => return false,
            Some(Ending::Off) => {
                self.off.push(shot.lease);
                // The store is to know at once.
                self.ask_at = now;
            }
            Some(Ending::Failed) => self.resign(now, "its agent failed twice"),
        }
        self.shot = None;
        !self.rests()
    }

    /// This node cannot do it: another one may try.
    fn resign(&mut self, now: Instant, why: &str) {
        (self.rests_until, self.resigns, self.has_failed) = (Some(now + REST), true, true);
        let Some((_, obstacle)) = &mut self.obstacle else { return };
        let detail = format!("it may still run its services, and cannot be fenced from here: {why}");
        if obstacle.detail != detail {
            let node = &obstacle.node;
            error!(
                "({}) {node} cannot be fenced: {why}. Nobody serves until another node can, {node} is back, or somebody who \
                 knows that it is off says `vrrpd fenced {node}`",
                self.takeover
            );
            obstacle.detail = detail;
        }
    }

    /// Nobody waits for it any more. While the node has the lease a reboot goes on to its end: half of one leaves a machine off.
    fn give_up_shot(&mut self, now: Instant, has_lease: bool, out: &mut Vec<Order>) {
        self.unwanted = self.shot.take().and_then(Shot::into_call).or_else(|| self.unwanted.take());
        if let Some(call) = self.unwanted.as_mut().filter(|call| !has_lease || call.task != Task::Reboot) {
            call.end(now, out);
        }
    }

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
                // What could not be done need not be any more.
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
