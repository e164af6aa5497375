//! A ring buffer of the last steps of a run, printed after a failure.

use std::collections::VecDeque;
use std::fmt;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Action;
use vrrpd_proto::track::ScriptAction;
use vrrpd_proto::vrrp::{self, NoticeKind, State};

use super::invariants::Cause;

/// Number of recent simulation steps that are kept to be printed after a failure.
const MAX_STEPS: usize = 60;

#[derive(Default)]
pub(crate) struct Trace {
    steps: VecDeque<Step>,
}

struct Step {
    at: Instant,
    node: usize,
    what: Entry,
}

enum Entry {
    Note(&'static str),
    Event { cause: Cause, state: Option<State>, kinds: Vec<ActionKind>, deadline: Option<Instant> },
}

/// A compact summary of one engine action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ActionKind {
    Listen,
    Unlisten,
    Send(u8),
    Block(usize),
    Unblock(usize),
    Add(usize),
    Remove(usize),
    AddRouting(usize),
    RemoveRouting(usize),
    Announce(u32),
    Notify(NoticeKind),
    Remember,
    Reject,
    Probe,
    SizeBuffer(u32),
    NameRemover,
    Run,
    Kill,
    Service,
}

impl ActionKind {
    pub(crate) fn from_action(action: &Action) -> Self {
        match action {
            Action::Listen(_) | Action::CreateInterface(_) => Self::Listen,
            Action::Unlisten(_) | Action::RemoveInterface(_) => Self::Unlisten,
            Action::ReceiveBuffer(_, bytes) => Self::SizeBuffer(*bytes),
            Action::ReportRemover(_) => Self::NameRemover,
            Action::AddStatics(statics) => Self::AddRouting(statics.routing.len()),
            Action::RemoveStatics(statics) => Self::RemoveRouting(statics.routing.len()),
            Action::Script(_, _, ScriptAction::Run { .. }) => Self::Run,
            Action::Script(_, _, ScriptAction::Kill(_)) => Self::Kill,
            Action::SaveCheck(..) => Self::Remember,
            Action::AnnounceByReply(_) | Action::RefreshClaimFilter | Action::ReadClaims => Self::Service,
            Action::Service(_) | Action::Fence(_) | Action::QueryEtcd(_) | Action::Expire(..) => {
                Self::Service
            }
            Action::Drain(..) | Action::SaveDrain(..) | Action::CountConnections(_) => {
                panic!("no node has `drain_connections`: {action:?}")
            }
            Action::MasterChanged(_) => panic!("no node has a `client_probe`: {action:?}"),
            Action::Vrrp(_, order) => match order {
                vrrp::Action::Send(sent) => Self::Send(sent.advert.priority.byte()),
                vrrp::Action::BlockPackets(list) => Self::Block(list.len()),
                vrrp::Action::UnblockPackets(list) => Self::Unblock(list.len()),
                vrrp::Action::AddAddresses(list) => Self::Add(list.len()),
                vrrp::Action::RemoveAddresses(list) => Self::Remove(list.len()),
                vrrp::Action::AddRouting(list) => Self::AddRouting(list.len()),
                vrrp::Action::RemoveRouting(list) => Self::RemoveRouting(list.len()),
                vrrp::Action::Announce { repeat, .. } => Self::Announce(*repeat),
                vrrp::Action::Notify(notice) => Self::Notify(notice.kind),
                vrrp::Action::SaveReplayState(..) => Self::Remember,
                vrrp::Action::Probe(_) => Self::Probe,
                vrrp::Action::Reject(_) => Self::Reject,
                other => panic!("no node has `fast_handover`, but one returned {other:?}"),
            },
        }
    }
}

impl Trace {
    pub(crate) fn note(&mut self, at: Instant, node: usize, said: &'static str) {
        self.push(Step { at, node, what: Entry::Note(said) });
    }

    pub(crate) fn record_event(
        &mut self,
        at: Instant,
        node: usize,
        cause: Cause,
        state: Option<State>,
        actions: &[ActionKind],
        deadline: Option<Instant>,
    ) {
        // Reuse the vector of the dropped step, so that a long run does not allocate here.
        let mut kinds = match (self.steps.len() >= MAX_STEPS).then(|| self.steps.pop_front()).flatten() {
            Some(Step { what: Entry::Event { mut kinds, .. }, .. }) => {
                kinds.clear();
                kinds
            }
            _ => Vec::new(),
        };
        kinds.extend(actions);
        self.push(Step { at, node, what: Entry::Event { cause, state, kinds, deadline } });
    }

    fn push(&mut self, step: Step) {
        if self.steps.len() >= MAX_STEPS {
            self.steps.pop_front();
        }
        self.steps.push_back(step);
    }
}

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Step { at, node, what } in &self.steps {
            write!(f, "{at}  node {node}  ")?;
            match what {
                Entry::Note(said) => writeln!(f, "--- {said}")?,
                Entry::Event { cause, state, kinds, deadline } => {
                    let state = state.map_or("none".to_owned(), |state| state.to_string());
                    write!(f, "{state:6} after {cause:?}: {kinds:?}")?;
                    match deadline {
                        Some(deadline) => writeln!(f, ", next at {deadline}")?,
                        None => writeln!(f, ", nothing next")?,
                    }
                }
            }
        }
        Ok(())
    }
}
