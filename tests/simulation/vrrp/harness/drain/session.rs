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
    /// The first step in which the server has reset the connection. An idle client notices that only later.
    reset_by_server: Option<usize>,
    /// For each step, whether a segment would have reached the server.
    is_reachable: Vec<bool>,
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
            reset_by_server: None,
            is_reachable: Vec::new(),
            is_unanswered: Vec::new(),
            would_be_answered: Vec::new(),
        }
    }

    /// Like [`Self::act`], and records what a comparison of two runs needs.
    pub(super) fn advance(&mut self, lan: &mut Lan<impl Observer>, vip: IpAddr, step: usize) {
        let outcome = self.accepted.map(|accepted| lan.segment_outcome(accepted.connection));
        self.would_be_answered.push(outcome.is_some_and(|outcome| outcome != SegmentOutcome::Lost));
        self.is_reachable.push(outcome.is_none_or(|outcome| outcome == SegmentOutcome::Delivered));
        if self
            .accepted
            .is_some_and(|accepted| lan.reply_outcome(accepted.connection) == SegmentOutcome::Reset)
        {
            self.reset_by_server.get_or_insert(step);
        }

        let is_unanswered = self.act(lan, vip, step);
        self.is_unanswered.push(is_unanswered);
    }

    /// Returns the step in which a connection that has not completed was reset, or from which it was unreachable
    /// although its `control` was not.
    pub(super) fn broke_in(&self, control: &Self) -> usize {
        let reset_of_client = if let Fate::Reset(step) = self.fate { Some(step) } else { None };
        let first_reset = self.reset_by_server.into_iter().chain(reset_of_client).min();
        if let Some(step) = first_reset {
            return step;
        }

        let lost_from = self.is_reachable.iter().rposition(|is_reachable| *is_reachable).unwrap_or(0) + 1;
        (lost_from..control.is_reachable.len()).find(|step| control.is_reachable[*step]).unwrap_or(lost_from)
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
