//! Runs the notify scripts of real servers and quorums, in the order set by a [`NotifyQueue`].

use std::collections::HashMap;
use std::io;
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};
use vrrpd_model::config::GlobalDefs;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{Balancer, NotifyId, NotifyQueue, NotifyScript, NotifySubject};
use vrrpd_proto::health::Problem;
use vrrpd_proto::notify::ScriptFailure;
use vrrpd_proto::track::RunResult;
use vrrpd_sys::kernel;
use vrrpd_sys::notify::NotifyRunner;
use vrrpd_sys::script::{Group, NotifyRun, ScriptPermissions, Starter};

use crate::daemon::ipc::checker_resume::{Resume, ResumeUpdate, RunningScript};
use crate::daemon::process::procfs::{ProcessId, Stat};
use crate::daemon::subprocess::supervised::sleep_until;

/// How often the time limits of scripts are checked at shutdown.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Interval between checks for the exit of a script that an earlier checker process started.
const ORPHAN_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a process that is being replaced waits for the scripts that it is spawning.
const SPAWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Limit on the failed scripts that are reported as health problems. Thousands of real servers may share one script.
const MAX_PROBLEMS: usize = 100;

/// The running and the queued notify scripts of real servers and quorums.
#[derive(Default)]
pub(super) struct Scripts {
    permissions: ScriptPermissions,
    starter: Starter,
    queue: NotifyQueue,
    spawns: JoinSet<(NotifyId, io::Result<NotifyRun>)>,
    /// A script of an earlier checker process has no result.
    exits: JoinSet<(NotifyId, Option<RunResult>)>,
    /// The scripts whose last run has failed, by server and [`NotifyScript::is_up`].
    failures: HashMap<(NotifySubject, bool), (NotifyScript, ScriptFailure)>,
    /// The value of `warn_on_notify_failure`.
    warns: bool,
    running: HashMap<NotifyId, Running>,
    /// The changes that have not been sent to the supervisor yet.
    updates: Vec<ResumeUpdate>,
    /// The value of the last [`ResumeUpdate::AwaitsDownScripts`].
    awaits_down_scripts: bool,
    is_stopping: bool,
}

struct Running {
    script: NotifyScript,
    group: Group,
    /// `None` while the script is being spawned.
    process: Option<ProcessId>,
    since: Instant,
}

impl Scripts {
    /// Applies a new configuration, and forgets earlier failures. Running scripts are not affected.
    pub(super) fn configure(&mut self, permissions: ScriptPermissions, global: &GlobalDefs) {
        self.permissions = permissions;
        self.warns = global.warn_on_notify_failure;
        self.failures.clear();
    }

    /// Returns the problems of the servers whose script for their current state has failed.
    pub(super) fn problems(&self, balancer: &Balancer) -> impl Iterator<Item = Problem> {
        self.failures
            .values()
            .filter_map(|(script, failure)| balancer.script_problem(script, failure))
            .take(MAX_PROBLEMS)
    }

    /// Takes over the running and the queued scripts of the previous checker process.
    pub(super) fn resume(&mut self, resume: &Resume) {
        for RunningScript { script, process, since } in resume.running().iter().cloned() {
            let is_awaited =
                move || kernel::now().since(since) < NotifyQueue::WAIT_TIMEOUT && process.is_running();
            if !is_awaited() {
                self.updates.push(ResumeUpdate::Ended(process));
                continue;
            }
            let (id, group) = (self.queue.add_running(since, &script), Group::led_by(process.pid));
            self.running.insert(id, Running { script, group, process: Some(process), since });
            self.exits.spawn(async move {
                while is_awaited() {
                    sleep(ORPHAN_POLL_INTERVAL).await;
                }
                (id, None)
            });
        }
        for script in resume.queued() {
            self.queue.push(script);
        }
        self.awaits_down_scripts = resume.awaits_down_scripts();
        if self.awaits_down_scripts {
            self.await_down_scripts();
        }
        self.start();
    }

    /// Returns the changes since the last call.
    pub(super) fn take_updates(&mut self) -> Vec<ResumeUpdate> {
        let awaits = self.queue.awaits_down_scripts();
        if std::mem::replace(&mut self.awaits_down_scripts, awaits) != awaits {
            self.updates.push(ResumeUpdate::AwaitsDownScripts(awaits));
        }
        std::mem::take(&mut self.updates)
    }

    /// Queues a notify script, and starts it unless it must wait for earlier ones.
    pub(super) fn run(&mut self, script: NotifyScript) {
        self.failures.remove(&(script.subject, script.is_up));
        self.updates.push(ResumeUpdate::Queued(script.clone()));
        if let Some(replaced) = self.queue.push(script) {
            info!("{replaced} is superseded by a newer state change - not run");
        }
        self.start();
    }

    /// Holds UP notify scripts back until the waiting and running DOWN scripts have exited.
    pub(super) fn await_down_scripts(&mut self) {
        self.queue.await_down_scripts(kernel::now());
    }

    fn start(&mut self) {
        while let Some((id, script)) = self.queue.next(kernel::now()) {
            let permission = match self.permissions.get(&script.command) {
                Ok(permission) => permission.clone(),
                Err(refusal) => {
                    warn!("{script} {refusal} - not run");
                    self.updates.push(ResumeUpdate::Dequeued(script));
                    self.queue.ended(id);
                    continue;
                }
            };
            if self.is_stopping {
                self.terminate_outdated(script.subject);
            }
            let (group, starter) = (Group::default(), self.starter.clone());
            let args = script.command.argv.iter().skip(1).cloned().collect();
            self.running
                .insert(id, Running { script, group: group.clone(), process: None, since: kernel::now() });
            self.spawns.spawn(async move {
                (id, NotifyRun::start(&starter, group, permission, args, Vec::new()).await)
            });
        }
    }

    fn record_spawn(&mut self, id: NotifyId, result: io::Result<NotifyRun>) {
        let Some(Running { script, process, since, .. }) = self.running.get_mut(&id) else { return };
        self.updates.push(ResumeUpdate::Dequeued(script.clone()));
        let run = match result {
            Ok(run) => run,
            Err(error) => {
                warn!("{script} cannot be started: {error}");
                return self.record_exit(id, None);
            }
        };
        *process = Stat::running(run.pid()).map(|stat| stat.id);
        let running = process.map(|process| RunningScript { script: script.clone(), process, since: *since });
        self.updates.extend(running.map(ResumeUpdate::Running));
        self.exits.spawn(async move { (id, Some(run.ended().await)) });
    }

    fn record_exit(&mut self, id: NotifyId, result: Option<RunResult>) {
        let Some(Running { script, process, .. }) = self.running.remove(&id) else { return };
        self.updates.extend(process.map(ResumeUpdate::Ended));
        self.queue.ended(id);
        let Some(result) = result else { return };
        let Some(failure) = ScriptFailure::of(&script.command, result.clone()) else { return };
        warn!("{script} {}", result.describe().reveal());
        if self.warns {
            self.failures.insert((script.subject, script.is_up), (script, failure));
        }
    }

    /// Sends SIGTERM to the running notify scripts of `subject`, so that a slow `quorum_up` cannot finish
    /// after the final `quorum_down` and undo it.
    fn terminate_outdated(&self, subject: NotifySubject) {
        for Running { script, group, .. } in
            self.running.values().filter(|running| running.script.subject == subject)
        {
            warn!("{script} reports an outdated state at shutdown; terminating it");
            group.end(Signal::SIGTERM);
        }
    }

    /// Waits for a notify script to start or exit, or for a queue deadline. Then starts the scripts that may run.
    /// Cancel-safe.
    pub(super) async fn next(&mut self) {
        // The tasks neither panic nor get cancelled.
        tokio::select! {
            biased;
            Some(Ok((id, result))) = self.spawns.join_next() => self.record_spawn(id, result),
            Some(Ok((id, result))) = self.exits.join_next() => self.record_exit(id, result),
            () = sleep_until(self.queue.deadline()) => {}
        }
        self.start();
    }

    /// Enters shutdown mode. Must be called before the final notify scripts are queued, which may start at
    /// once.
    pub(super) fn begin_stop(&mut self) {
        self.is_stopping = true;
    }

    /// Waits for the scripts that are being spawned, so that a replacement process does not start them again.
    pub(super) async fn finish_spawns(&mut self) {
        let all = async {
            while let Some(Ok((id, result))) = self.spawns.join_next().await {
                self.record_spawn(id, result);
            }
        };
        let _ = timeout(SPAWN_TIMEOUT, all).await;
    }

    /// Runs all remaining scripts at shutdown, and calls `heartbeat` regularly meanwhile.
    ///
    /// Each script gets `child_wait_time` from now or from its start, whichever is later, and is then killed.
    pub(super) async fn finish(&mut self, child_wait_time: Duration, heartbeat: impl Fn()) {
        let (stopped, limit) = (kernel::now(), child_wait_time.max(NotifyRunner::MIN_TIME_AT_STOP));
        self.begin_stop();
        self.queue.stop(stopped);
        while !self.running.is_empty() || !self.queue.is_empty() {
            heartbeat();
            let _ = timeout(STOP_POLL_INTERVAL, self.next()).await;
            let now = kernel::now();
            let is_overdue =
                |_: &NotifyId, script: &mut Running| now.since(script.since.max(stopped)) >= limit;
            for (id, Running { script, group, .. }) in self.running.extract_if(is_overdue) {
                warn!("{script} is still running after child_wait_time; killing it");
                group.end(Signal::SIGKILL);
                self.queue.ended(id);
            }
            self.start();
        }
    }
}
