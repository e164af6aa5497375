//! Runs track scripts (`vrrp_script`), at most one run of each at a time.

use std::collections::{HashMap, HashSet, VecDeque};
use std::fmt::Display;
use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use nix::sys::signal::Signal as Number;
use tracing::warn;
use vrrpd_host::resources::{blocking, shortage};
use vrrpd_model::config::{Test, VrrpScript};
use vrrpd_model::text::{Redacted, Secret, visible_within};
use vrrpd_model::units::any_bytes::path_of;
use vrrpd_proto::engine::ScriptId;
use vrrpd_proto::track::{Outcome, Signal};

use super::ScriptPermissions;
use super::group::Group;
use super::permission::executed;
use super::spawn::Launch;
use super::starter::Starter;
use super::stderr::StderrCapture;
use super::tasks::{TaskEvent, Tasks};

/// Limit on the length of the reason why a script cannot be started, in bytes.
const MAX_REASON_LEN: usize = 400;

/// How a run of a track script ended, and the output that explains a failure.
type Ended = (Outcome, Option<Redacted>);

/// The progress of one run of a track script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    Started(ScriptId),
    /// The host lacks the resources to start the script, so the run has no outcome.
    Postponed(ScriptId),
    /// The last field explains a failure: an excerpt of standard error, or why the script could not be started.
    Ended(ScriptId, Outcome, Option<Redacted>),
}

/// Runs track scripts and reports their outcomes.
#[derive(Debug, Default)]
pub struct Runner {
    permissions: ScriptPermissions,
    /// The process groups of the running track scripts.
    runs: HashMap<ScriptId, Group>,
    starter: Starter,
    /// One task per run of a track script. It reports progress when the process has started.
    tasks: Tasks<ScriptId, (ScriptId, Result<Ended, NotStarted>)>,
    /// Scripts whose failure to start has been logged.
    logged: HashSet<ScriptId>,
    /// The runs that were not allowed to start and have not been reported yet, each with the reason.
    ready: VecDeque<(ScriptId, Redacted)>,
}

impl Runner {
    /// Creates a runner for the track scripts that passed validation in `permissions`.
    pub fn new(permissions: ScriptPermissions) -> Self {
        Self { permissions, ..Self::default() }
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
            let is_strict = self.permissions.is_exec_strict();
            // The reason for a disabled script has already been logged.
            let permission = match self.permissions.get(&command) {
                Ok(permission) => permission,
                Err(why) => {
                    return self.ready.push_back((id, reason(format_args!("{command} {why}"))));
                }
            };
            let mut launch = Launch::new(permission.clone(), command.argv.iter().skip(1).cloned().collect());
            let (starter, group, name) = (self.starter.clone(), group.clone(), script.name.clone());
            let report_start = self.tasks.reporter();
            self.tasks.spawn(async move {
                let (stderr, child_end) = StderrCapture::for_script();
                launch.stderr = child_end;
                let mut leader = match starter.start(group, launch).await {
                    Ok(leader) => leader,
                    Err(error) => return (id, Err(NotStarted { name, error })),
                };
                report_start(id);
                let (status, output) = stderr.read_until(leader.ended()).await;
                let outcome = status.map_or(Outcome::NotStarted, outcome);
                let has_failed = outcome != Outcome::Exited(0);
                let output = output.filter(|_| has_failed);
                let outcome =
                    if leader.failed_to_execute(output.as_ref()) { Outcome::Refused } else { outcome };
                if first && has_failed {
                    let detail = output
                        .as_ref()
                        .map(|line| format!("; stderr: {}", line.reveal()))
                        .unwrap_or_default();
                    warn!("Track script {name} failed on its first run: {outcome}{detail}");
                }
                if leader.lacks_command() && !is_strict {
                    return (id, Ok((Outcome::CommandNotFound, None)));
                }
                let output = output.map(|output| classify(outcome, output));
                // Unlike a refused run, one that has not started counts as a failure.
                let outcome =
                    if is_strict && outcome == Outcome::Refused { Outcome::NotStarted } else { outcome };
                (id, Ok((outcome, output)))
            });
        } else if let Test::Readable(path) = &script.test {
            let (path, name) = (path.clone(), script.name.clone());
            let opened = async { blocking::try_spawn(move || readable(&path))?.await };
            self.tasks.spawn(async move { (id, opened.await.map_err(|error| NotStarted { name, error })) });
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
        for group in self.runs.values() {
            group.end(Number::SIGKILL);
        }
    }

    /// Waits until a track script starts or exits; forever while none is running. Cancel-safe.
    pub async fn next(&mut self) -> Progress {
        if let Some((id, why)) = self.ready.pop_front() {
            return Progress::Ended(id, Outcome::Refused, Some(why));
        }
        match self.tasks.next().await {
            TaskEvent::Progress(id) => Progress::Started(id),
            TaskEvent::Finished((id, result)) => self.progress_of(id, result),
        }
    }

    /// Converts the result of a track script to an event. Logs why a script cannot be started, but not for
    /// every attempt.
    fn progress_of(&mut self, id: ScriptId, ended: Result<Ended, NotStarted>) -> Progress {
        self.runs.remove(&id);
        match ended {
            Ok((outcome, output)) => {
                self.logged.remove(&id);
                Progress::Ended(id, outcome, output)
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
                Progress::Ended(id, Outcome::NotStarted, Some(reason(error)))
            }
        }
    }
}

/// A track script whose process could not be started.
#[derive(Debug)]
struct NotStarted {
    name: String,
    error: io::Error,
}

/// Standard error is secret, unless the script has not run and vrrpd has written the reason there.
fn classify(outcome: Outcome, stderr: Secret) -> Redacted {
    if outcome == Outcome::Refused { stderr.reveal().into() } else { stderr.into() }
}

fn reason(text: impl Display) -> Redacted {
    visible_within(&text.to_string(), MAX_REASON_LEN).into()
}

pub(super) fn outcome(status: ExitStatus) -> Outcome {
    match (status.code(), status.signal()) {
        (Some(code), _) => Outcome::Exited(code),
        (None, Some(signal)) => Outcome::Killed(signal),
        (None, None) => Outcome::NotStarted,
    }
}

/// Checks that a file can be opened, without blocking on a FIFO that has no writer. Fails only in a resource shortage.
fn readable(path: &str) -> io::Result<Ended> {
    let mut options = OpenOptions::new();
    let opened = options.read(true).custom_flags(libc::O_NONBLOCK | libc::O_NOCTTY).open(path_of(path));
    match opened {
        Err(error) if shortage::is_shortage(&error) => Err(error),
        Err(error) => {
            let output = Secret::new(&*reason(format_args!("cannot open {path}: {error}")));
            Ok((Outcome::Exited(1), Some(output.into())))
        }
        Ok(_) => Ok((Outcome::Exited(0), None)),
    }
}

#[cfg(test)]
mod tests;
