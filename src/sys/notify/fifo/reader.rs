//! Runs the script that reads a notify FIFO (`notify_fifo_script`).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};
use vrrpd_model::config::Command;

use crate::script::{Group, Launch, ScriptPermission, ScriptPermissions, Starter};

/// The handle of a running FIFO reader script.
#[derive(Debug)]
pub(super) struct Reader {
    /// The channel for stopping the FIFO reader script. The value is how long the script may take to exit by itself.
    end: oneshot::Sender<Duration>,
    task: JoinHandle<()>,
}

impl Reader {
    /// The time between SIGTERM and SIGKILL.
    const GRACE: Duration = Duration::from_secs(1);

    /// Starts the script that reads a notify FIFO, with the FIFO's `path` as its last argument. If the script
    /// exits by itself, that is logged unless the shutdown flag `stops` is set. Needs a tokio runtime.
    pub(super) fn start(
        command: &Command,
        path: &str,
        permissions: &mut ScriptPermissions,
        stops: Arc<AtomicBool>,
    ) -> Option<Self> {
        // The reason for a disabled script has already been logged.
        let permission = permissions.get(command).ok()?.clone();
        let configured = command.argv.iter().skip(1).cloned();
        let script = Script {
            name: format!("{command} of {path}"),
            permission,
            stops,
            arguments: configured.chain([path.to_owned()]).collect(),
        };
        let (end, stop_request) = oneshot::channel();
        let task = tokio::spawn(async move { script.run(stop_request).await });
        Some(Self { end, task })
    }

    /// Gives the script `exit_timeout` to exit by itself, then sends SIGTERM, then SIGKILL. The returned task
    /// completes when it has exited.
    pub(super) fn end_after(self, exit_timeout: Duration) -> JoinHandle<()> {
        // An error means that the script has already exited.
        let _ = self.end.send(exit_timeout);
        self.task
    }
}

struct Script {
    /// The program and its FIFO, for the log. The arguments may be secret.
    name: String,
    permission: ScriptPermission,
    stops: Arc<AtomicBool>,
    arguments: Vec<String>,
}

impl Script {
    async fn run(&self, mut stop_request: oneshot::Receiver<Duration>) {
        // A start that merely takes a moment is not cancelled: the script must still read the last lines.
        let cancelled = async {
            sleep(Reader::GRACE).await;
            (&mut stop_request).await
        };
        let (starter, group) = (Starter::default(), Group::default());
        let launch = || Launch::new(self.permission.clone(), self.arguments.clone());
        let start = starter.retry(&self.permission, || starter.start(group.clone(), launch()));
        let started = tokio::select! {
            biased;
            started = start => started,
            _ = cancelled => {
                group.end(Signal::SIGKILL);
                return warn!("FIFO script {} could not be started before the reload or shutdown", self.name);
            }
        };
        let mut leader = match started {
            Ok(leader) => leader,
            Err(error) => return warn!("FIFO script {} cannot be started: {error}", self.name),
        };
        let exit_timeout = tokio::select! {
            ended = leader.ended() => {
                if self.stops.load(Ordering::Relaxed) {
                    // The script has read the STOP line.
                    return;
                }
                let how = ended.map_or_else(|error| error.to_string(), |status| status.to_string());
                return warn!("FIFO script {} exited unexpectedly ({how}); the FIFO has no reader until the next reload", self.name);
            }
            exit_timeout = stop_request => exit_timeout.unwrap_or_default(),
        };
        if !exit_timeout.is_zero() && timeout(exit_timeout, leader.ended()).await.is_ok() {
            return;
        }
        group.end(Signal::SIGTERM);
        if timeout(Reader::GRACE, leader.ended()).await.is_err() {
            info!("FIFO script {} did not exit after SIGTERM; sending SIGKILL", self.name);
            group.end(Signal::SIGKILL);
            drop(leader.ended().await);
        }
    }
}
