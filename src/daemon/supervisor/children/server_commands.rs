//! The `vrrpd server` commands in progress, and their replies.
//!
//! The checker process reviews an override before it is saved. It reviews one at a time, so that two concurrent commands
//! cannot drain the last two real servers.

use std::collections::VecDeque;
use std::time::Duration;

use vrrpd_control::{Outcome, RealServerAction, RealServerCommand};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{OverrideKind, RealServerOverride};

/// The reply to a command whose override has been saved, but that no checker process can apply now.
const DEFERRED: &str =
    "Override saved. It takes effect when the checker process can update the IPVS table again";
const NOT_REVIEWED: &str = "The checker process has exited, so nothing was changed; run the command again";

/// One command, with the canonical names of its servers.
#[derive(Debug)]
pub(super) struct ServerCommand {
    pub(super) id: u32,
    pub(super) server: String,
    pub(super) real: String,
    /// `None` for `ready`.
    pub(super) entry: Option<RealServerOverride>,
    is_forced: bool,
}

impl ServerCommand {
    /// `by` is the user who gave the command.
    pub(super) fn new(
        now: Instant,
        id: u32,
        (server, real): (String, String),
        command: &RealServerCommand,
        by: String,
    ) -> Self {
        let task = match command.task {
            RealServerAction::Drain => Some(OverrideKind::Drain),
            RealServerAction::Weight(weight) => Some(OverrideKind::Weight(weight)),
            RealServerAction::Ready => None,
        };
        let entry = task.map(|task| RealServerOverride {
            server: server.clone(),
            real: real.clone(),
            task,
            by,
            reason: command.reason.clone(),
            since: now,
            until: command.seconds.map(|seconds| now + Duration::from_secs(seconds.into())),
        });
        Self { id, server, real, entry, is_forced: command.force }
    }
}

/// What the supervisor must do for the next command.
pub(super) enum ServerStep {
    /// Ask the checker process, and pass its answer to [`ServerCommands::record_review`].
    Review(RealServerOverride),
    Apply(ServerCommand),
}

#[derive(Debug, Default)]
pub(super) struct ServerCommands {
    /// The commands that have not been applied, the oldest first.
    queued: VecDeque<ServerCommand>,
    /// Whether the checker process is reviewing the first of `queued`.
    is_reviewing: bool,
    /// The IDs of the applied commands whose result the checker process has not described yet.
    applied: Vec<u32>,
    replies: VecDeque<(u32, Outcome)>,
}

impl ServerCommands {
    pub(super) fn is_busy(&self) -> bool {
        !self.queued.is_empty() || !self.applied.is_empty() || !self.replies.is_empty()
    }

    pub(super) fn push(&mut self, command: ServerCommand) {
        self.queued.push_back(command);
    }

    /// Returns the next step, unless a review is in progress. `can_review` is set if a checker process manages IPVS.
    pub(super) fn next_step(&mut self, can_review: bool) -> Option<ServerStep> {
        if self.is_reviewing {
            return None;
        }

        let next = self.queued.front()?;
        if can_review
            && !next.is_forced
            && let Some(entry) = &next.entry
        {
            self.is_reviewing = true;
            return Some(ServerStep::Review(entry.clone()));
        }
        self.queued.pop_front().map(ServerStep::Apply)
    }

    /// Refuses the reviewed command if it would cause an `outage`, and otherwise returns it.
    pub(super) fn record_review(&mut self, outage: Option<String>) -> Option<ServerCommand> {
        if !std::mem::take(&mut self.is_reviewing) {
            return None;
        }

        let command = self.queued.pop_front()?;
        let Some(outage) = outage else { return Some(command) };
        let message = format!(
            "{outage}. Nothing was changed. Repair another real server, or add --force to go ahead anyway."
        );
        self.reply(command.id, Outcome::Failed(message));
        None
    }

    /// Records that the checker process has been asked for the result of an applied command.
    pub(super) fn await_result(&mut self, id: u32) {
        self.applied.push(id);
    }

    /// Replies to an applied command. Without a `result`, it takes effect later.
    pub(super) fn record_result(&mut self, id: u32, result: Option<String>) {
        self.applied.retain(|applied| *applied != id);
        self.reply(id, Outcome::Done(result.unwrap_or_else(|| DEFERRED.to_owned())));
    }

    /// Replies to all commands that were waiting for the checker process.
    pub(super) fn record_exit(&mut self) {
        for id in std::mem::take(&mut self.applied) {
            self.record_result(id, None);
        }

        self.is_reviewing = false;
        for command in std::mem::take(&mut self.queued) {
            self.reply(command.id, Outcome::Failed(NOT_REVIEWED.to_owned()));
        }
    }

    pub(super) fn reply(&mut self, id: u32, outcome: Outcome) {
        self.replies.push_back((id, outcome));
    }

    pub(super) fn take_reply(&mut self) -> Option<(u32, Outcome)> {
        self.replies.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drain(id: u32, force: bool) -> ServerCommand {
        let (virtual_server, real_server) = ("10.0.0.1:80/tcp".to_owned(), format!("10.1.0.{id}:80"));
        let names = (virtual_server.clone(), real_server.clone());
        let task = RealServerAction::Drain;
        let command =
            RealServerCommand { virtual_server, real_server, task, seconds: None, reason: None, force };
        ServerCommand::new(Instant::ZERO, id, names, &command, "alice".to_owned())
    }

    #[test]
    fn concurrent_commands_are_reviewed_in_turn_and_a_refused_one_is_not_applied() {
        let mut commands = ServerCommands::default();
        for (id, force) in [(1, false), (2, false), (3, true)] {
            commands.push(drain(id, force));
        }

        assert!(
            matches!(commands.next_step(true), Some(ServerStep::Review(entry)) if entry.real == "10.1.0.1:80")
        );
        assert!(commands.next_step(true).is_none());
        assert_eq!(commands.record_review(None).map(|command| command.id), Some(1));

        assert!(
            matches!(commands.next_step(true), Some(ServerStep::Review(entry)) if entry.real == "10.1.0.2:80")
        );
        assert!(commands.record_review(Some("the last one".to_owned())).is_none());
        assert!(
            matches!(commands.take_reply(), Some((2, Outcome::Failed(text))) if text.contains("--force"))
        );

        assert!(matches!(commands.next_step(true), Some(ServerStep::Apply(command)) if command.id == 3));
        assert!(!commands.is_busy());
    }

    #[test]
    fn an_exit_of_the_checker_process_fails_only_the_commands_that_were_not_applied() {
        let mut commands = ServerCommands::default();
        commands.await_result(1);
        commands.push(drain(2, false));
        commands.next_step(true);

        commands.record_exit();
        assert!(matches!(commands.take_reply(), Some((1, Outcome::Done(_)))));
        assert!(matches!(commands.take_reply(), Some((2, Outcome::Failed(_)))));
        assert!(!commands.is_busy());
    }
}
