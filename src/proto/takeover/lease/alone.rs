//! What `on_store_loss keep` and `vrrp` permit beyond the word of the store: to go on without it, or to begin.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::StoreLoss;
use vrrpd_model::units::Instant;

use super::lease::{LATENESS, Lease, MARGIN, SELDOM, Wish};
use super::{LeaseId, Obstacle};

/// The end of the addresses is put off when the store has not done that for so long: a little later than it usually does.
const PUT_OFF: Duration = Duration::from_millis(1_200);
/// So far ahead the end is set with `keep` when the word of the store is over: nobody else can take over then, so a machine that
/// stands still for a few seconds had better find its addresses again.
const STALL: Duration = Duration::from_secs(8);
/// An etcd that elects a leader is back by then: who does not hear the master begins without the store no earlier.
const ELECTION: Duration = Duration::from_secs(2);

/// How a node stands without the store.
#[derive(Clone, Copy, Debug)]
pub(super) struct Alone {
    pub(super) on_loss: StoreLoss,
    /// It serves, and the last word of the store is over.
    is_alone: bool,
    /// Until when that word counts.
    word_ends: Instant,
    /// Since when the store has been asked in vain.
    silent: Option<Instant>,
    /// The store has yet to grant the lease by which this node serves.
    is_asking: bool,
    /// Since when another node has had the lease that this one asks for while it serves.
    contested: Option<Instant>,
    /// Another master has been heard since the last answer.
    pub(super) hears_another: bool,
}

impl Alone {
    pub(super) fn new(on_loss: StoreLoss) -> Self {
        Self {
            on_loss,
            is_alone: false,
            word_ends: Instant::ZERO,
            silent: None,
            is_asking: false,
            contested: None,
            hears_another: false,
        }
    }

    /// The store permits the addresses until then.
    pub(super) fn is_granted(&mut self, until: Instant) {
        *self = Self { word_ends: until, hears_another: self.hears_another, ..Self::new(self.on_loss) };
    }

    /// For so long, which no clock has counted.
    pub(super) fn slept(&mut self, time: Duration) {
        (self.word_ends, self.silent) = (self.word_ends - time, None);
    }

    /// The store was asked in vain at that time. A lease of somebody who is dead may begin anew when it is back.
    pub(super) fn is_missed(&mut self, asked: Instant) {
        self.silent.get_or_insert(asked);
        self.contested = None;
    }

    /// It is of use. One that is full says that a lease is free, and gives it to nobody.
    pub(super) fn is_heard(&mut self) {
        self.silent = None;
    }
}

impl Lease {
    /// Whether it serves without the word of the store.
    pub fn is_alone(&self) -> bool {
        self.until.is_some() && self.alone.is_alone
    }

    /// A reload has changed what is done without the store: with `release` only its word counts.
    pub(super) fn change_what_follows(&mut self, on_loss: StoreLoss) {
        if on_loss == StoreLoss::Release && self.alone.on_loss != on_loss {
            let (is_alone, word_ends) = (self.is_alone(), self.alone.word_ends);
            self.until = self.until.filter(|_| !is_alone).map(|until| until.min(word_ends));
        }
        self.alone.on_loss = on_loss;
    }

    /// Whether it has the addresses, and may have them without the store.
    pub(super) fn may_go_on(&self) -> bool {
        self.alone.on_loss != StoreLoss::Release
            && self.until.is_some()
            && matches!(self.wish, Wish::Serve(_))
    }

    /// When the store is done without next.
    pub(super) fn alone_at(&self) -> Option<Instant> {
        if self.may_go_on() {
            return self.until.map(|until| until - self.ahead() + PUT_OFF);
        }
        let may_begin = self.alone.on_loss == StoreLoss::Vrrp && matches!(self.wish, Wish::Serve(_));
        self.alone.silent.filter(|_| may_begin && self.until.is_none()).map(|since| since + ELECTION)
    }

    /// How far ahead the end is set without the store.
    fn ahead(&self) -> Duration {
        let is_kept = self.alone.is_alone && self.alone.on_loss == StoreLoss::Keep;
        self.granted.saturating_sub(MARGIN).max(if is_kept { STALL } else { Duration::ZERO })
    }

    /// Does without the store if that is due: whoever looks after the addresses lives, which is what their end is for.
    pub(super) fn do_without(&mut self, now: Instant, fresh: impl FnOnce() -> LeaseId) {
        if self.alone_at().is_none_or(|at| now < at) {
            return;
        }
        let begins = self.until.is_none();
        if begins {
            warn!("({}) the store does not answer: serving without a lease", self.name);
            // Whatever is under way is about another lease.
            (self.id, self.asked, self.ask_at) = (Some(fresh()), None, now + SELDOM);
            (self.alone.is_alone, self.alone.is_asking, self.alone.contested) = (true, true, None);
            self.granted = self.ttl;
        } else if self.alone.word_ends <= now && !std::mem::replace(&mut self.alone.is_alone, true) {
            warn!("({}) the lease was not renewed in time: serving on without it", self.name);
            self.since = now;
        }
        self.until = Some(now + self.ahead());
    }

    /// Whether the store has yet to grant the lease by which this node serves.
    pub(super) fn asks_while_it_serves(&self) -> bool {
        self.until.is_some() && self.alone.is_asking
    }

    /// The lease has ended while the store was away, and nobody else has taken it.
    pub(super) fn take_again(&mut self, now: Instant) {
        info!("({}) the lease has ended meanwhile: taking another one", self.name);
        (self.id, self.ask_at, self.alone.is_asking) = (None, now, true);
    }

    /// The store is back, and says that another node has the lease. With `vrrp` that may be a master that has died meanwhile:
    /// it is given the time in which its lease would end. Answers whether the addresses are to go.
    pub(super) fn gives_way(&mut self, now: Instant, node: &str) -> bool {
        let since = *self.alone.contested.get_or_insert(now);
        let is_alive = self.alone.hears_another || now.since(since) > self.ttl + LATENESS;
        let goes = self.alone.on_loss != StoreLoss::Vrrp || is_alive;
        if goes {
            warn!("({}) the store says that {node} has the lease: the addresses go", self.name);
        }
        (self.obstacle, self.ask_at) = (Obstacle::Holder(node.to_owned()), now + SELDOM);
        goes
    }
}
