//! One run of a notify script, with its standard error captured.

use std::io;

use vrrpd_model::text::Redacted;
use vrrpd_proto::track::{Outcome, RunResult};

use super::head_and_tail::HeadAndTail;
use super::runner::outcome;
use super::spawn::{Launch, Leader};
use super::stderr::StderrCapture;
use super::{Group, ScriptPermission, Starter};
use crate::kernel;

/// A notify script that has been started.
#[derive(Debug)]
pub struct NotifyRun {
    leader: Leader,
    stderr: StderrCapture<HeadAndTail>,
}

impl NotifyRun {
    /// Starts a script as the leader of `group`. Retries while the host lacks the resources.
    ///
    /// # Errors
    /// The script cannot be started for another reason.
    pub async fn start(
        starter: &Starter,
        group: Group,
        permission: ScriptPermission,
        args: Vec<String>,
        variables: Vec<(String, String)>,
    ) -> io::Result<Self> {
        let attempt = || async {
            let (stderr, child_end) = StderrCapture::for_script();
            let launch = Launch {
                variables: variables.clone(),
                stderr: child_end,
                ..Launch::new(permission.clone(), args.clone())
            };
            Ok(Self { leader: starter.start(group.clone(), launch).await?, stderr })
        };
        starter.retry(&permission, attempt).await
    }

    pub fn pid(&self) -> i32 {
        self.leader.pid()
    }

    /// Waits for the script to exit, but not for the processes that it leaves behind.
    pub async fn ended(mut self) -> RunResult {
        let (status, output) = self.stderr.read_until(self.leader.ended()).await;
        RunResult {
            at: kernel::now(),
            end: status.map_or(Outcome::NotStarted, outcome).into(),
            output: output.map(Redacted::from),
        }
    }
}
