//! One TCP connection of the client, from its first SYN to its end.

use std::net::IpAddr;

use vrrpd_simulate::lan::{Connection, Lan, Observer, SegmentOutcome};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Activity {
    /// The client sends nothing until its only request.
    Idle,
    /// The client sends a segment in every step.
    Busy,
    /// The client has sent its request, and waits for the reply.
    Waiting,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct SessionPlan {
    pub(super) activity: Activity,
    pub(super) opens: usize,
    /// The step of the last request or reply, which is repeated until it arrives.
    pub(super) finishes: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// The client is still waiting.
    Open,
    Refused,
    Completed,
    /// The client received a reset in this step.
    Reset(usize),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Accepted {
    pub(super) connection: Connection,
    pub(super) step: usize,
}

pub(super) struct Session {
    plan: SessionPlan,
    pub(super) accepted: Option<Accepted>,
    pub(super) fate: Fate,
    /// For each step, whether the client has sent a segment that got neither a reply nor a reset.
    pub(super) is_unanswered: Vec<bool>,
    /// For each step, whether a segment would have been answered, even if the connection has ended.
    pub(super) would_be_answered: Vec<bool>,
}

impl Session {
    pub(super) fn new(plan: SessionPlan) -> Self {
        Self {
            plan,
            accepted: None,
            fate: Fate::Open,
            is_unanswered: Vec::new(),
            would_be_answered: Vec::new(),
        }
    }

    /// Like [`Self::act`], and records what a comparison of two runs needs.
    pub(super) fn advance(&mut self, lan: &mut Lan<impl Observer>, vip: IpAddr, step: usize) {
        let outcome = self.accepted.map(|accepted| lan.segment_outcome(accepted.connection));
        self.would_be_answered.push(outcome.is_some_and(|outcome| outcome != SegmentOutcome::Lost));

        let is_unanswered = self.act(lan, vip, step);
        self.is_unanswered.push(is_unanswered);
    }

    /// Does what the client does in `step`. Returns whether it has sent a segment of its connection that was lost.
    pub(super) fn act(&mut self, lan: &mut Lan<impl Observer>, vip: IpAddr, step: usize) -> bool {
        if self.fate != Fate::Open || step < self.plan.opens {
            return false;
        }
        let Some(accepted) = self.accepted else {
            self.connect(lan, vip, step);
            return false;
        };
        self.exchange(lan, accepted.connection, step)
    }

    fn connect(&mut self, lan: &mut Lan<impl Observer>, vip: IpAddr, step: usize) {
        match lan.syn_outcome(vip) {
            SegmentOutcome::Delivered => {
                self.accepted = lan.connect(vip).map(|connection| Accepted { connection, step })
            }
            SegmentOutcome::Reset => self.fate = Fate::Refused,
            SegmentOutcome::Lost => {}
        }
    }

    /// Returns whether the client has sent a segment that was lost.
    fn exchange(&mut self, lan: &mut Lan<impl Observer>, connection: Connection, step: usize) -> bool {
        let is_finishing = step >= self.plan.finishes;
        let sends = match self.plan.activity {
            Activity::Idle => is_finishing,
            Activity::Busy => true,
            Activity::Waiting => false,
        };

        let outcome = if sends { lan.segment_outcome(connection) } else { lan.reply_outcome(connection) };
        match outcome {
            SegmentOutcome::Reset => self.fate = Fate::Reset(step),
            SegmentOutcome::Delivered if is_finishing => {
                self.fate = Fate::Completed;
                lan.disconnect(connection);
            }
            SegmentOutcome::Delivered | SegmentOutcome::Lost => {}
        }
        sends && outcome == SegmentOutcome::Lost
    }
}
