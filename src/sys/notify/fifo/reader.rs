//! The script that reads a FIFO.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};
use vrrpd_model::config::Command;

use crate::script::{Leader, ScriptPermission, ScriptPermissions};

/// A script that reads one FIFO until it is told to end.
#[derive(Debug)]
pub(super) struct Reader {
    /// How long it may take to end by itself from now on.
    end: oneshot::Sender<Duration>,
    task: JoinHandle<()>,
}

impl Reader {
    /// What a script gets between SIGTERM and SIGKILL.
    const GRACE: Duration = Duration::from_secs(1);

    /// Starts `command` with `path` as its last argument. One that ends by itself is reported until the daemon `stops`. Needs
    /// the runtime.
    pub(super) fn start(
        command: &Command,
        path: &str,
        permissions: &mut ScriptPermissions,
        stops: Arc<AtomicBool>,
    ) -> Option<Self> {
        // Why it is disabled was told when that was decided.
        let permission = permissions.get(command).ok()?.clone();
        let configured = command.argv.iter().skip(1).cloned();
        let script = Script {
            words: command.argv.join(" "),
            permission,
            stops,
            arguments: configured.chain([path.to_owned()]).collect(),
        };
        let (end, told) = oneshot::channel();
        let task = tokio::spawn(async move { script.run(told).await });
        Some(Self { end, task })
    }

    /// Has it end: by itself within `patience`, then by SIGTERM, then by SIGKILL. The task is over when it has.
    pub(super) fn end_after(self, patience: Duration) -> JoinHandle<()> {
        // An error says that it has ended already.
        let _ = self.end.send(patience);
        self.task
    }
}

struct Script {
    words: String,
    permission: ScriptPermission,
    stops: Arc<AtomicBool>,
    arguments: Vec<String>,
}

impl Script {
    async fn run(&self, mut told: oneshot::Receiver<Duration>) {
        // A start that merely takes a moment is not cancelled: the script must still read the last lines.
        let cancelled = async {
            sleep(Reader::GRACE).await;
            (&mut told).await
        };
        let started = tokio::select! {
            biased;
            started = Leader::start(&self.permission, &self.arguments) => started,
            _ = cancelled => {
                return warn!("FIFO script {} could not be started before the reload or shutdown", self.words);
            }
        };
        let mut leader = match started {
            Ok(leader) => leader,
            Err(error) => return warn!("FIFO script {} cannot be started: {error}", self.words),
        };
        let group = leader.group();
        let patience = tokio::select! {
            ended = leader.ended() => {
                if self.stops.load(Ordering::Relaxed) {
                    // It has read of the stop.
                    return;
                }
                let how = ended.map_or_else(|error| error.to_string(), |status| status.to_string());
                return warn!("FIFO script {} ended by itself ({how}); nobody reads until the next reload", self.words);
            }
            patience = told => patience.unwrap_or_default(),
        };
        if !patience.is_zero() && timeout(patience, leader.ended()).await.is_ok() {
            return;
        }
        group.end(Signal::SIGTERM);
        if timeout(Reader::GRACE, leader.ended()).await.is_err() {
            info!("FIFO script {} ignores SIGTERM; killing it", self.words);
            group.end(Signal::SIGKILL);
            drop(leader.ended().await);
        }
    }
}
