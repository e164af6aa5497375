//! A resource agent or fence agent that a previous worker process started, and that is therefore not a child
//! of this process.

use std::fs::File;
use std::process::ExitStatus;

use futures_util::future::BoxFuture;
use vrrpd_proto::takeover::services::CallResult;

use super::exit_reason::ExitReason;
use super::group::Group;
use super::runner::outcome;
use super::stderr::StderrCapture;

/// A running resource agent or fence agent that a previous worker process started.
pub struct Orphan {
    group: Group,
    stderr: StderrCapture<ExitReason>,
    exit: BoxFuture<'static, Option<ExitStatus>>,
}

impl Orphan {
    /// Adopts the running agent with this PID. `stderr` is the agent's end of its standard error pipe. `exit`
    /// completes when the agent has exited, with its status if the kernel provides it. Needs a tokio runtime.
    pub fn new(
        pid: i32,
        stderr: Option<File>,
        exit: impl Future<Output = Option<ExitStatus>> + Send + 'static,
    ) -> Self {
        let stderr = StderrCapture::adopt(stderr);
        Self { group: Group::led_by(pid), stderr, exit: Box::pin(exit) }
    }

    pub(super) fn group(&self) -> Group {
        self.group.clone()
    }

    /// Waits for the exit of the agent, and reads its standard error meanwhile so that it never blocks.
    pub(super) async fn result(self) -> CallResult {
        let (status, reason) = self.stderr.read_until(self.exit).await;
        self.group.leader_exited();
        status.map_or(CallResult::Unknown, |status| CallResult::Ended(outcome(status), reason))
    }
}
