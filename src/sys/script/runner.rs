//! Runs track scripts (`vrrp_script`), at most one run of each at a time.

use std::collections::{HashMap, HashSet, VecDeque};
use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::Arc;

use nix::sys::signal::Signal as Number;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tracing::warn;
use vrrpd_host::resources::{blocking, shortage};
use vrrpd_model::config::{Test, VrrpScript};
use vrrpd_model::units::any_bytes::path_of;
use vrrpd_proto::engine::ScriptId;
use vrrpd_proto::track::{Outcome, Signal};

use super::permission::executed;
use super::spawn::Group;
use super::starter::Starter;
use super::stderr::{FirstLine, StderrCapture, wait_capturing};
use super::{ScriptPermission, ScriptPermissions};

/// The progress of one run of a track script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The track script's process has started.
    Started(ScriptId),
    /// The host lacks the resources to start the script, so the run has no outcome.
    Postponed(ScriptId),
    /// The track script has finished with this outcome.
    Ended(ScriptId, Outcome),
}

/// Runs track scripts and reports their outcomes.
#[derive(Debug)]
pub struct Runner {
    permissions: ScriptPermissions,
    /// The process groups of the running track scripts.
    runs: HashMap<ScriptId, Group>,
    starter: Starter,
    /// Limits how many track scripts have the standard error of their first run captured at once.
    capture_permits: Arc<Semaphore>,
    started: (UnboundedSender<ScriptId>, UnboundedReceiver<ScriptId>),
    ended: JoinSet<(ScriptId, Result<Outcome, NotStarted>)>,
    /// Scripts whose failure to start has been logged.
    logged: HashSet<ScriptId>,
    ready: VecDeque<(ScriptId, Outcome)>,
}

impl Default for Runner {
    fn default() -> Self {
        Self::new(ScriptPermissions::default())
    }
}

impl Runner {
    /// Maximum number of runs whose standard error is captured at once, at two extra descriptors each.
    const MAX_CAPTURES: usize = 64;

    /// Creates a runner for the scripts that `permissions` allows.
    pub fn new(permissions: ScriptPermissions) -> Self {
        Self {
            permissions,
            runs: HashMap::new(),
            starter: Starter::default(),
            capture_permits: Arc::new(Semaphore::new(Self::MAX_CAPTURES)),
            started: unbounded_channel(),
            ended: JoinSet::new(),
            logged: HashSet::new(),
            ready: VecDeque::new(),
        }
    }

    /// Applies the script permissions of a new configuration. Running track scripts continue.
    pub fn set_permissions(&mut self, permissions: ScriptPermissions) {
        self.permissions = permissions;
        self.logged.clear();
    }

    /// Starts a track script, whose result [`Self::next`] reports. If this is its `first` run and it fails,
    /// its standard error is logged.
    ///
    /// While the previous run of the script is alive, nothing is started or reported. Must be called within a
    /// runtime.
    pub fn run(&mut self, id: ScriptId, script: &VrrpScript, first: bool) {
        if self.runs.contains_key(&id) {
            warn!("Track script {} is already running: previous run still alive - skipping run", script.name);
            return;
        }
        let group = Group::default();
        if let Some(command) = executed(&script.test) {
            // The reason for a disabled script has already been logged.
            let Ok(permission) = self.permissions.get(&command) else {
                self.ready.push_back((id, Outcome::Refused));
                return;
            };
            let run = Run {
                group: group.clone(),
                permission: permission.clone(),
                args: command.argv.iter().skip(1).cloned().collect(),
                name: script.name.clone(),
                started: (id, self.started.0.clone()),
            };
            let starter = self.starter.clone();
            let permit = first.then(|| self.capture_permits.clone().try_acquire_owned().ok()).flatten();
            self.ended.spawn(async move {
                let outcome = if first {
                    run.execute_capturing(&starter, permit).await
                } else {
                    run.execute(&starter).await
                };
                (id, outcome)
            });
        } else if let Test::Readable(path) = &script.test {
            let (path, name) = (path.clone(), script.name.clone());
            let opened = async { blocking::try_spawn(move || readable(&path))?.await };
            self.ended.spawn(async move { (id, opened.await.map_err(|error| NotStarted { name, error })) });
        }
        self.runs.insert(id, group);
    }

    /// Signals the process group of the script's current run, if there is one.
    pub fn kill(&self, id: ScriptId, signal: Signal) {
        if let Some(group) = self.runs.get(&id) {
            group.end(match signal {
                Signal::Term => Number::SIGTERM,
                Signal::Kill => Number::SIGKILL,
            });
        }
    }

    /// Kills all running track scripts, at shutdown.
    pub fn kill_all(&self) {
        self.runs.values().for_each(|group| group.end(Number::SIGKILL));
    }

    /// Whether no track script is running and every result has been reported.
    #[cfg(test)]
    pub fn is_idle(&self) -> bool {
        self.ready.is_empty() && self.runs.is_empty()
    }

    /// Waits until a track script starts or exits; forever while none is running. Cancel-safe.
    pub async fn next(&mut self) -> Progress {
        if let Some((id, outcome)) = self.ready.pop_front() {
            return Progress::Ended(id, outcome);
        }
        loop {
            tokio::select! {
                biased;
                Some(id) = self.started.1.recv() => return Progress::Started(id),
                Some(ended) = self.ended.join_next() => {
                    // These tasks neither panic nor get cancelled.
                    let Ok((id, ended)) = ended else { continue };
                    self.runs.remove(&id);
                    return self.progress_of(id, ended);
                }
            }
        }
    }

    /// Converts the result of a track script to an event. Logs why a script cannot be started, but not for
    /// every attempt.
    fn progress_of(&mut self, id: ScriptId, ended: Result<Outcome, NotStarted>) -> Progress {
        match ended {
            Ok(outcome) => {
                self.logged.remove(&id);
                Progress::Ended(id, outcome)
            }
            Err(NotStarted { name, error }) if shortage::is_shortage(&error) => {
                shortage::report(
                    format_args!("Cannot start track script {name}, keeping its last result"),
                    &error,
                );
                Progress::Postponed(id)
            }
            Err(NotStarted { name, error }) => {
                if self.logged.insert(id) {
                    warn!("Track script {name} cannot be started: {error}");
                }
                Progress::Ended(id, Outcome::NotStarted)
            }
        }
    }
}

/// A track script whose process could not be started.
struct NotStarted {
    name: String,
    error: io::Error,
}

/// One run of a track script that executes a program.
struct Run {
    group: Group,
    permission: ScriptPermission,
    args: Vec<String>,
    name: String,
    /// The script's ID, and the channel on which the start of its process is reported.
    started: (ScriptId, UnboundedSender<ScriptId>),
}

impl Run {
    async fn execute(self, starter: &Starter) -> Result<Outcome, NotStarted> {
        let name = self.name;
        match starter.start(self.group, self.permission, self.args, None).await {
            Ok(mut leader) => {
                report_start(&self.started);
                Ok(leader.ended().await.map_or(Outcome::NotStarted, outcome))
            }
            Err(error) => Err(NotStarted { name, error }),
        }
    }

    /// Runs the script with its standard error captured, and logs a failure.
    async fn execute_capturing(
        self,
        starter: &Starter,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Result<Outcome, NotStarted> {
        let name = self.name;
        let stderr = permit.as_ref().and_then(|_| StderrCapture::<FirstLine>::open().ok());
        let errors = stderr.as_ref().and_then(StderrCapture::writer);
        let started = starter.start(self.group, self.permission, self.args, errors).await;
        let mut leader = match started {
            Ok(leader) => leader,
            Err(error) => return Err(NotStarted { name, error }),
        };
        report_start(&self.started);
        let (status, line) = wait_capturing(leader.ended(), stderr).await;
        let outcome = status.map_or(Outcome::NotStarted, outcome);
        if outcome != Outcome::Exited(0) {
            let detail = line
                .map_or_else(|| "it wrote nothing to stderr".to_owned(), |line| format!("stderr: {line}"));
            warn!("Track script {name} fails from its first run on: {outcome}; {detail}");
        }
        Ok(outcome)
    }
}

/// Reports that a track script has started. A send error means that the runner has been dropped.
fn report_start((id, runner): &(ScriptId, UnboundedSender<ScriptId>)) {
    let _ = runner.send(*id);
}

pub(super) fn outcome(status: ExitStatus) -> Outcome {
    match (status.code(), status.signal()) {
        (Some(code), _) => Outcome::Exited(code),
        (None, Some(signal)) => Outcome::Killed(signal),
        (None, None) => Outcome::NotStarted,
    }
}

/// Checks that a file can be opened, without blocking on a FIFO that has no writer. Fails only in a resource shortage.
fn readable(path: &str) -> io::Result<Outcome> {
    let mut options = OpenOptions::new();
    let opened = options.read(true).custom_flags(libc::O_NONBLOCK | libc::O_NOCTTY).open(path_of(path));
    match opened {
        Err(error) if shortage::is_shortage(&error) => Err(error),
        opened => Ok(Outcome::Exited(i32::from(opened.is_err()))),
    }
}

#[cfg(test)]
#[path = "runner_tests.rs"]
mod tests;
