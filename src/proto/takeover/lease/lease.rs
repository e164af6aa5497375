//! The lease of one address, or of those of a sync group.

use std::mem::discriminant;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::{LeaseStore, StoreLoss};
use vrrpd_model::units::Instant;

use super::alone::Alone;
use super::{Answer, Asker, Claim, Finding, LeaseId, Obstacle, Question, QuestionId, Timeouts};

/// What a store is asked for where nothing else is said.
const USUAL: Duration = Duration::from_secs(6);
/// No configuration asks for more, so a store that says more is not believed: the addresses would outlive everything.
const LONGEST: Duration = Duration::from_secs(LeaseStore::LONGEST as u64);
/// The address is to be gone so long before the store gives it to others.
pub(super) const MARGIN: Duration = Duration::from_secs(2);
/// Between two renewals.
const RENEWAL: Duration = Duration::from_secs(1);
/// From an answer that does not help to the next question.
const AGAIN: Duration = Duration::from_millis(100);
/// The same when somebody has had the lease for longer than one that is dead could.
pub(super) const SELDOM: Duration = Duration::from_secs(1);
/// How much later than promised a store may forget a lease.
pub(super) const LATENESS: Duration = Duration::from_secs(5);

/// The error for a query that has timed out.
pub(super) const NO_RESPONSE: &str = "the etcd client process does not respond";

/// What the node wants of its lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wish {
    /// To serve. Where the lease becomes free, better nodes take it within this time.
    Serve(Duration),
    /// The same in the place of a worse node that serves, which is to leave in order first.
    Replace(Duration, Claim),
    /// To keep others away for as long as something runs that must not run twice, if the lease is ours, or was until it could not
    /// be renewed in time.
    Keep,
    /// Nothing: others may have it.
    Leave,
}

impl Wish {
    /// Whether the node is to have the lease, now or later.
    pub fn is_to_serve(self) -> bool {
        matches!(self, Self::Serve(_) | Self::Replace(..))
    }
}

/// A lease, ours or not.
#[derive(Clone, Debug)]
pub struct Lease {
    /// For people.
    pub(super) name: String,
    /// How long the store is to keep it for one that falls silent.
    pub(super) ttl: Duration,
    /// For how long it keeps the one that we have, whatever a reload has asked for since.
    pub(super) granted: Duration,
    pub(super) wish: Wish,
    /// Lease of ours that the store may know of.
    pub(super) id: Option<LeaseId>,
    /// Until when the address may be here; `None` when it must not be.
    pub(super) until: Option<Instant>,
    /// It was not renewed in time, though the store may keep it yet.
    has_lapsed: bool,
    pub(super) asked: Option<(QuestionId, Question, Instant)>,
    /// When to ask next.
    pub(super) ask_at: Instant,
    /// When the store was asked that said last that it is ours.
    renewed: Instant,
    /// Since when the node has wanted to serve without the lease.
    pub(super) since: Instant,
    pub(super) obstacle: Obstacle,
    /// People were told that another node has the lease for so long.
    is_told: bool,
    /// Since when requests to etcd have failed, and the latest error. A read alone does not end it: etcd may be full.
    pub(super) outage: Option<(Instant, String)>,
    /// The timeouts of the latest query.
    timeouts: Timeouts,
    pub(super) alone: Alone,
    /// Who asks for it.
    pub(super) asker: Option<Asker>,
    /// Since when it has been free although a worse node serves.
    pub(super) unused: Option<Instant>,
}

impl Lease {
    /// One that is not ours.
    pub fn new(name: &str, ttl: Duration, on_loss: StoreLoss) -> Self {
        Self {
            name: name.to_owned(),
            ttl,
            granted: ttl,
            wish: Wish::Leave,
            id: None,
            until: None,
            has_lapsed: false,
            asked: None,
            ask_at: Instant::ZERO,
            renewed: Instant::ZERO,
            since: Instant::ZERO,
            obstacle: Obstacle::Unasked,
            is_told: false,
            outage: None,
            timeouts: Timeouts::for_ttl(ttl),
            alone: Alone::new(on_loss),
            asker: None,
            unused: None,
        }
    }

    /// Another time from the next lease on, and what is done without the store from now on.
    pub fn reconfigure(&mut self, ttl: Duration, on_loss: StoreLoss) {
        self.ttl = ttl;
        self.change_what_follows(on_loss);
    }

    /// A process that has died had asked for this lease, and had it until then, or for longer than any store says if it did
    /// without. For how long the store keeps it is known with the next answer.
    pub fn resume(&mut self, now: Instant, id: LeaseId, until: Option<Instant>) {
        self.granted = self.ttl.min(USUAL);
        let until = until.map(|until| until.min(now + self.ttl.saturating_sub(MARGIN)));
        (self.id, self.until) = (Some(id), until);
        until.into_iter().for_each(|until| self.alone.is_granted(until));
    }

    /// Until when the address may be here.
    pub fn until(&self) -> Option<Instant> {
        self.until
    }

    /// When the store gives it to others, at the earliest.
    pub fn ends(&self) -> Option<Instant> {
        self.until.map(|until| until + MARGIN)
    }

    /// What a successor must know: a lease that the store may know of, and until when it is ours.
    pub fn known(&self) -> Option<(LeaseId, Option<Instant>)> {
        self.id.map(|id| (id, self.until))
    }

    /// Why a node that is to serve, or does without the store, has no lease, and since when.
    pub fn obstacle(&self) -> Option<(Instant, &Obstacle)> {
        let waits = self.wish.is_to_serve() && (self.until.is_none() || self.is_alone());
        waits.then_some((self.since, &self.obstacle))
    }

    /// Whether the store is needed and has not been of use.
    pub fn is_silent(&self) -> bool {
        self.outage.is_some() && self.wants_to_ask()
    }

    /// Whether etcd has granted the lease to this node, and the grant is still valid.
    pub fn is_granted(&self) -> bool {
        self.until.is_some() && !self.is_alone()
    }

    /// Returns the etcd error that keeps this node from holding the lease, and when the errors began.
    pub fn outage(&self) -> Option<&(Instant, String)> {
        self.outage.as_ref().filter(|_| self.wants_to_ask() && !self.is_granted())
    }

    /// Returns the timeouts of the query that [`Self::go_on`] returned last.
    pub fn timeouts(&self) -> Timeouts {
        self.timeouts
    }

    /// Records that the query sent at `asked` has failed.
    fn record_failure(&mut self, now: Instant, asked: Instant, error: String) {
        let since = self.outage.as_ref().map_or(now, |(since, _)| *since);
        self.outage = Some((since, error.clone()));
        self.obstacle = Obstacle::Silence(error);
        self.alone.is_missed(asked);
    }

    /// Whether another node has had it for longer than one that is dead could, and is not heard here.
    pub fn is_elsewhere(&self) -> bool {
        self.is_told && self.obstacle().is_some()
    }

    /// When to call [`Self::go_on`] again.
    pub fn deadline(&self) -> Option<Instant> {
        let next = match self.asked {
            Some((.., since)) => Some(since + self.timeouts.response()),
            None => self.wants_to_ask().then_some(self.ask_at),
        };
        self.until.into_iter().chain(next).chain(self.alone_at()).min()
    }

    fn wants_to_ask(&self) -> bool {
        match self.wish {
            Wish::Serve(_) | Wish::Replace(..) => true,
            Wish::Keep => self.until.is_some() || (self.has_lapsed && self.id.is_some()),
            Wish::Leave => self.id.is_some(),
        }
    }

    /// The machine was suspended for so long, which its clock left out and that of the store did not. An answer to what was
    /// asked before would count from the wrong time.
    pub fn slept(&mut self, time: Duration) {
        (self.until, self.asked) = (self.until.map(|until| until - time), None);
        self.alone.slept(time);
    }

    /// Whether the time is over for which the address may be here: then it must go at once.
    pub fn ends_now(&mut self, now: Instant) -> bool {
        let is_over = self.until.is_some_and(|until| until <= now);
        if is_over {
            warn!("({}) the lease was not renewed in time: its addresses go", self.name);
            self.lose(now);
            self.has_lapsed = true;
        }
        is_over
    }

    /// The daemon ends and hears no answer any more. What it asked last may have been granted; whoever asks hears that it is
    /// returned after that.
    pub fn hear_no_more(&mut self, now: Instant) {
        (self.asked, self.ask_at) = (None, now);
    }

    /// Another node speaks as if it were master: the store is to say at once whose the lease is.
    pub fn doubt(&mut self) {
        self.alone.hears_another = true;
        self.ask_at = self.ask_at.min(self.renewed + AGAIN);
    }

    /// Whatever is under way is about a lease that will not be ours again.
    fn lose(&mut self, now: Instant) {
        (self.until, self.asked, self.ask_at, self.since) = (None, None, now, now);
    }

    /// The store has answered. [`Self::go_on`] is to follow.
    pub fn hear(&mut self, now: Instant, answer: Answer) {
        let Some((_, question, asked)) = self.asked.take_if(|(id, ..)| *id == answer.to) else { return };
        self.ask_at = now + AGAIN;
        let is_late = matches!(question, Question::Take(_)) && !self.wish.is_to_serve();
        let finding = self.note_asker(answer.finding);
        if matches!((question, &finding), (_, Finding::HeldBy(_)) | (Question::Return(_), Finding::Free)) {
            self.alone.is_heard();
        }
        match (question, finding) {
            // It is returned.
            (_, Finding::Ours(_)) if is_late => {}
            // The address is gone. Others wait until what went with it has stopped.
            (Question::Renew(_), Finding::Ours(_)) if self.has_lapsed => self.ask_at = answer.sent + RENEWAL,
            (Question::Renew(_), Finding::Free | Finding::HeldBy(_)) if self.has_lapsed => self.id = None,
            (Question::Take(_) | Question::Renew(_), Finding::Ours(ttl)) => {
                let ttl = ttl.min(LONGEST);
                let until = answer.sent + ttl.saturating_sub(MARGIN);
                if until > now {
                    if self.until.is_none() || self.is_alone() {
                        info!("({}) the lease is ours", self.name);
                    }
                    (self.until, self.granted) = (Some(until), ttl);
                    (self.obstacle, self.outage) = (Obstacle::Turn, None);
                    (self.renewed, self.ask_at) = (answer.sent, answer.sent + RENEWAL);
                    self.is_told = false;
                    self.alone.is_granted(until);
                }
            }
            (Question::Renew(_), Finding::Free) if self.may_go_on() => self.take_again(now),
            (Question::Renew(_), Finding::Free | Finding::HeldBy(_)) => {
                warn!("({}) the store says that the lease is not ours: its addresses go", self.name);
                self.lose(now);
            }
            (Question::Return(_), Finding::Free | Finding::HeldBy(_)) => (self.id, self.ask_at) = (None, now),
            (Question::Look, Finding::Free) => self.is_free(now),
            (Question::Take(_), Finding::HeldBy(node)) if self.until.is_some() => {
                if self.gives_way(now, &node) {
                    self.lose(now);
                }
            }
            (Question::Look | Question::Take(_), Finding::HeldBy(node)) => self.is_held(now, node),
            (Question::Request(..), Finding::HeldBy(node)) => self.is_requested(now, node),
            (Question::Request(..), Finding::Free) => self.is_unused(now),
            (_, Finding::Unknown(why)) => {
                if self.outage.is_none() {
                    warn!("({}) the store does not answer: {why}", self.name);
                }
                self.record_failure(now, asked, why);
                if self.is_alone() {
                    (self.ask_at, self.renewed) = (now + SELDOM, answer.sent);
                } else if matches!(question, Question::Request(..)) {
                    // Somebody serves meanwhile.
                    self.ask_at = now + SELDOM;
                }
            }
            // Nobody answers so.
            (Question::Take(_), Finding::Free)
            | (Question::Look | Question::Request(..) | Question::Return(_), Finding::Ours(_))
            | (_, Finding::Wanted(..)) => {}
            // Those are no questions of a lease.
            (Question::Marks | Question::Mark(_) | Question::Unmark(_) | Question::Probe(_), _)
            | (_, Finding::Marked(_)) => {}
        }
        self.alone.hears_another = false;
    }

    /// Who asks for the first time has waited already, for a master that has fallen silent or has left.
    pub(super) fn is_free(&mut self, now: Instant) {
        let wait = match self.wish {
            Wish::Serve(wait) if self.obstacle != Obstacle::Unasked => wait,
            Wish::Serve(_) | Wish::Replace(..) | Wish::Keep | Wish::Leave => Duration::ZERO,
        };
        (self.obstacle, self.ask_at) = (Obstacle::Turn, now + wait);
    }

    pub(super) fn is_held(&mut self, now: Instant, node: String) {
        if matches!(self.wish, Wish::Serve(_)) && now.since(self.since) > self.ttl + LATENESS {
            self.ask_at = now + SELDOM;
            if !std::mem::replace(&mut self.is_told, true) {
                warn!("({}) {node} has the lease, and its adverts are not heard here", self.name);
            }
        }
        (self.obstacle, self.outage) = (Obstacle::Holder(node), None);
    }

    /// Takes the next step; what is to be asked, if anything. `fresh` makes a number that no lease has ever had.
    pub fn go_on(
        &mut self,
        now: Instant,
        wish: Wish,
        next: &mut u32,
        mut fresh: impl FnMut() -> LeaseId,
    ) -> Option<(QuestionId, Question)> {
        let is_new = discriminant(&wish) != discriminant(&self.wish);
        if wish.is_to_serve() && is_new && self.until.is_none() {
            (self.since, self.ask_at, self.obstacle) = (now, now, Obstacle::Unasked);
            (self.is_told, self.unused) = (false, None);
            if self.id.is_none() {
                // Nobody has asked it lately.
                self.alone.is_heard();
            }
        }
        self.wish = wish;
        let was_kept = wish != Wish::Keep && std::mem::take(&mut self.has_lapsed) && self.id.is_some();
        if (wish == Wish::Leave && self.until.take().is_some()) || was_kept {
            info!("({}) returning the lease", self.name);
            (self.asked, self.ask_at) = (None, now);
        }
        let timeout = self.timeouts.response();
        if let Some((_, question, asked)) = self.asked.take_if(|(.., since)| *since + timeout <= now) {
            warn!("({}) no answer to {question:?}", self.name);
            self.record_failure(now, asked, NO_RESPONSE.to_owned());
            self.ask_at = now;
        }
        self.do_without(now, &mut fresh);
        if self.asked.is_some() || !self.wants_to_ask() || now < self.ask_at {
            return None;
        }
        let question = match (self.id, self.until) {
            (known, Some(_)) if self.asks_while_it_serves() => {
                Question::Take(*self.id.insert(known.unwrap_or_else(fresh)))
            }
            (Some(id), Some(_)) => Question::Renew(id),
            (Some(id), None) if self.has_lapsed => Question::Renew(id),
            // Whatever has become of it.
            (Some(id), None) => Question::Return(id),
            (None, _) if self.obstacle == Obstacle::Turn => Question::Take(*self.id.insert(fresh())),
            (None, _) => match wish {
                Wish::Replace(_, claim) => Question::Request(fresh(), claim),
                Wish::Serve(_) | Wish::Keep | Wish::Leave => Question::Look,
            },
        };
        // After a reload, the lease that is held may be much shorter than the configured TTL.
        let timeouts = Timeouts::for_ttl(self.ttl);
        self.timeouts = self.until.map_or(timeouts, |until| timeouts.within(until.since(now)));
        let number = QuestionId::fresh(next);
        self.asked = Some((number, question, now));
        Some((number, question))
    }
}

#[cfg(test)]
#[path = "lease_tests.rs"]
mod tests;
