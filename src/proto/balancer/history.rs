//! What happened to virtual servers lately, for who asks why they are as they are.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

use super::pool::Pool;
use super::{Action, names};

/// Turns that are kept of one virtual server, and of all of them together.
const MOST: usize = 32;
const MOST_OF_ALL: usize = 4096;

/// A real server or a quorum that is up or down since then.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    /// When.
    pub at: Instant,
    /// The virtual server, as people call it.
    pub server: String,
    /// The real server; `None` when it is about the quorum.
    pub real: Option<String>,
    /// How it was before.
    pub from: Serving,
    /// How it is since.
    pub to: Serving,
    /// What it comes from.
    pub cause: Cause,
    /// What there is to say beyond that.
    pub detail: String,
}

/// How a real server or a quorum is to people who watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Serving {
    /// It gets traffic.
    Up,
    /// It does not.
    Down,
    /// It could, but somebody ordered that it gets no new connections.
    Drained,
}

impl Serving {
    /// In one word.
    pub fn word(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Down => "down",
            Self::Drained => "drained",
        }
    }
}

/// What turns something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// A check found out.
    Check,
    /// The real servers that are left, or back.
    Quorum,
    /// Another configuration.
    Reload,
    /// Somebody ordered it, or took that back.
    Order,
}

impl Cause {
    /// In one word.
    pub fn word(self) -> &'static str {
        match self {
            Self::Check => "check",
            Self::Quorum => "quorum",
            Self::Reload => "reload",
            Self::Order => "order",
        }
    }
}

/// How something was when it was looked at last, and since when.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Seen(Option<(Instant, Serving)>);

impl Seen {
    /// Answers how it was before if it has turned; the first look is no news.
    fn turns(&mut self, now: Instant, is: Serving) -> Option<Serving> {
        let before = self.0.map(|(_, was)| was);
        if before != Some(is) {
            self.0 = Some((now, is));
        }
        before.filter(|was| *was != is)
    }

    pub(super) fn since(self) -> Instant {
        self.0.map_or(Instant::ZERO, |(since, _)| since)
    }
}

/// The last turns of a virtual server.
#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) quorum: Seen,
    /// The oldest first.
    pub(super) turns: VecDeque<Turn>,
}

impl Pool {
    /// Takes down which of the real servers in `places` have turned, and the quorum. It is one virtual server of `pools`.
    pub(super) fn look_back(
        &mut self,
        now: Instant,
        places: impl IntoIterator<Item = usize>,
        cause: Cause,
        pools: usize,
        out: &mut Vec<Action>,
    ) {
        let before = out.len();
        let plan = &self.plan;
        let turn = |real, from, to, cause, detail| {
            Action::Turned(Turn { at: now, server: plan.title(), real, from, to, cause, detail })
        };
        for place in places {
            let real = &mut self.reals[place];
            let to = real.serving();
            if let Some(from) = real.seen.turns(now, to) {
                let order = real.plan.order.as_ref().filter(|_| cause == Cause::Order);
                let detail = order.map_or_else(|| real.why(), ToString::to_string);
                let member = &real.plan.member;
                let name = names::title_of_member(&self.plan.key, member.address, member.port);
                out.push(turn(Some(name), from, to, cause, detail));
            }
        }
        let to = if self.has_quorum { Serving::Up } else { Serving::Down };
        if let Some(from) = self.history.quorum.turns(now, to) {
            let detail = format!("weight {} is up, quorum {}", self.alive(), self.plan.quorum);
            out.push(turn(None, from, to, Cause::Quorum, detail));
        }
        let turns = out[before..].iter().filter_map(|action| match action {
            Action::Turned(turn) => Some(turn.clone()),
            _ => None,
        });
        self.history.turns.extend(turns);
        let room = (MOST_OF_ALL / pools.max(1)).clamp(1, MOST);
        let excess = self.history.turns.len().saturating_sub(room);
        self.history.turns.drain(..excess);
    }
}
