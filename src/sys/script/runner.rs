//! The runs of checks: at most one of each at a time.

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

use super::complaint::{Complaint, Excerpt, FirstLine};
use super::permission::executed;
use super::spawn::Group;
use super::starter::Starter;
use super::{ScriptPermission, ScriptPermissions};

/// What becomes of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// Its process is there.
    Started(ScriptId),
    /// The host lacks the resources to start it, so it has no outcome.
    Postponed(ScriptId),
    /// It is over.
    Ended(ScriptId, Outcome),
}

/// Runs checks and says how they ended.
#[derive(Debug)]
pub struct Runner {
    permissions: ScriptPermissions,
    /// The process groups of the runs that are under way.
    runs: HashMap<ScriptId, Group>,
    starter: Starter,
    /// For first runs that are listened to.
    listeners: Arc<Semaphore>,
    started: (UnboundedSender<ScriptId>, UnboundedReceiver<ScriptId>),
    ended: JoinSet<(ScriptId, Result<Outcome, NotStarted>)>,
    /// Checks of which the operator knows that they cannot be started.
    told: HashSet<ScriptId>,
    ready: VecDeque<(ScriptId, Outcome)>,
}

impl Default for Runner {
    fn default() -> Self {
        Self::new(ScriptPermissions::default())
    }
}

impl Runner {
    /// First runs that are listened to at a time: each takes two descriptors more.
    const LISTENERS: usize = 64;

    /// Runs what `permissions` allows.
    pub fn new(permissions: ScriptPermissions) -> Self {
        Self {
            permissions,
            runs: HashMap::new(),
            starter: Starter::default(),
            listeners: Arc::new(Semaphore::new(Self::LISTENERS)),
            started: unbounded_channel(),
            ended: JoinSet::new(),
            told: HashSet::new(),
            ready: VecDeque::new(),
        }
    }

    /// The decisions of a new configuration; runs under way go on.
    pub fn set_permissions(&mut self, permissions: ScriptPermissions) {
        self.permissions = permissions;
        self.told.clear();
    }

    /// Starts a run; [`Self::next`] tells how it ended. What the `first` one complains of is logged when it fails.
    ///
    /// While the previous run of the same check is alive nothing is started and nothing will be told. Must be called
    /// within a runtime.
    pub fn run(&mut self, id: ScriptId, script: &VrrpScript, first: bool) {
        if self.runs.contains_key(&id) {
            warn!("Track script {} is already running: previous run still alive - skipping run", script.name);
            return;
        }
        let group = Group::default();
        if let Some(command) = executed(&script.test) {
            // What may not run was told when that was decided.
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
            let listener = first.then(|| self.listeners.clone().try_acquire_owned().ok()).flatten();
            self.ended.spawn(async move {
                let outcome =
                    if first { run.watched(&starter, listener).await } else { run.alone(&starter).await };
                (id, outcome)
            });
        } else if let Test::Readable(path) = &script.test {
            let (path, name) = (path.clone(), script.name.clone());
            let opened = async { blocking::try_spawn(move || readable(&path))?.await };
            self.ended.spawn(async move { (id, opened.await.map_err(|error| NotStarted { name, error })) });
        }
        self.runs.insert(id, group);
    }

    /// Signals the process group of the run that is under way, if there is one.
    pub fn kill(&self, id: ScriptId, signal: Signal) {
        if let Some(group) = self.runs.get(&id) {
            group.end(match signal {
                Signal::Term => Number::SIGTERM,
                Signal::Kill => Number::SIGKILL,
            });
        }
    }

    /// Kills every run that is under way: the daemon stops.
    pub fn kill_all(&self) {
        self.runs.values().for_each(|group| group.end(Number::SIGKILL));
    }

    /// Whether no run is under way and every end was told.
    #[cfg(test)]
    pub fn is_idle(&self) -> bool {
        self.ready.is_empty() && self.runs.is_empty()
    }

    /// Waits for the next start or end of a run; for ever while none is under way. Cancel-safe.
    pub async fn next(&mut self) -> Progress {
        if let Some((id, outcome)) = self.ready.pop_front() {
            return Progress::Ended(id, outcome);
        }
        loop {
            tokio::select! {
                biased;
                Some(id) = self.started.1.recv() => return Progress::Started(id),
                Some(ended) = self.ended.join_next() => {
                    // A task that panicked or was cancelled has no outcome; none of ours does either.
                    let Ok((id, ended)) = ended else { continue };
                    self.runs.remove(&id);
                    return self.progress_of(id, ended);
                }
            }
        }
    }

    /// Logs why a check cannot be started, without repeating that for every attempt.
    fn progress_of(&mut self, id: ScriptId, ended: Result<Outcome, NotStarted>) -> Progress {
        match ended {
            Ok(outcome) => {
                self.told.remove(&id);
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
                if self.told.insert(id) {
                    warn!("Track script {name} cannot be started: {error}");
                }
                Progress::Ended(id, Outcome::NotStarted)
            }
        }
    }
}

/// There is no process.
struct NotStarted {
    name: String,
    error: io::Error,
}

/// One run of a check that executes a program.
struct Run {
    group: Group,
    permission: ScriptPermission,
    args: Vec<String>,
    name: String,
    /// Hears of the start.
    started: (ScriptId, UnboundedSender<ScriptId>),
}

impl Run {
    async fn alone(self, starter: &Starter) -> Result<Outcome, NotStarted> {
        let name = self.name;
        match starter.start(self.group, self.permission, self.args, None).await {
            Ok(mut leader) => {
                tell(&self.started);
                Ok(leader.ended().await.map_or(Outcome::NotStarted, outcome))
            }
            Err(error) => Err(NotStarted { name, error }),
        }
    }

    /// Listens to what it complains of, and tells the operator when it fails.
    async fn watched(
        self,
        starter: &Starter,
        listener: Option<OwnedSemaphorePermit>,
    ) -> Result<Outcome, NotStarted> {
        let name = self.name;
        let complaint = listener.as_ref().and_then(|_| Complaint::<FirstLine>::open().ok());
        let errors = complaint.as_ref().and_then(Complaint::writer);
        let started = starter.start(self.group, self.permission, self.args, errors).await;
        let mut leader = match started {
            Ok(leader) => leader,
            Err(error) => return Err(NotStarted { name, error }),
        };
        tell(&self.started);
        let (status, line) = heard_out(leader.ended(), complaint).await;
        let outcome = status.map_or(Outcome::NotStarted, outcome);
        if outcome != Outcome::Exited(0) {
            let said = line
                .map_or_else(|| "it wrote nothing to stderr".to_owned(), |line| format!("stderr: {line}"));
            warn!("Track script {name} fails from its first run on: {outcome}; {said}");
        }
        Ok(outcome)
    }
}

/// An error says that the runner is gone.
fn tell((id, runner): &(ScriptId, UnboundedSender<ScriptId>)) {
    let _ = runner.send(*id);
}

/// Waits for the exit of a process while reading its standard error, if there is a pipe. Returns the selected line too.
pub(super) async fn heard_out<T>(
    exit: impl Future<Output = T>,
    complaint: Option<Complaint<impl Excerpt>>,
) -> (T, Option<String>) {
    match complaint {
        Some(complaint) => complaint.read_until(exit).await,
        None => (exit.await, None),
    }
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
