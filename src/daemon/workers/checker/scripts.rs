//! Runs the notify scripts of real servers and quorums, in the order set by a [`NotifyQueue`].

use std::collections::HashMap;
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::task::{Id, JoinSet};
use tracing::{info, warn};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{NotifyId, NotifyQueue, NotifyScript, NotifySubject};
use vrrpd_sys::kernel;
use vrrpd_sys::notify::NotifyRunner;
use vrrpd_sys::script::{Group, ScriptPermissions, Starter};

use crate::daemon::process::supervised::sleep_until;

/// How often the time limits of scripts are checked at shutdown.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a process that is being replaced waits for its queued notify scripts to start.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);
/// The time after which a notify script is assumed to have been spawned.
const SPAWN_TIME: Duration = Duration::from_secs(1);

/// The running and the queued notify scripts of real servers and quorums.
#[derive(Default)]
pub(super) struct Scripts {
    permissions: ScriptPermissions,
    starter: Starter,
    queue: NotifyQueue,
    tasks: JoinSet<()>,
    running: HashMap<Id, Running>,
    is_stopping: bool,
    /// The process is being replaced, so its exit must not end any script.
    leaves_running: bool,
}

struct Running {
    id: NotifyId,
    subject: NotifySubject,
    command_line: String,
    group: Group,
    started: Instant,
}

impl Scripts {
    /// Applies the script permissions of a new configuration. Running scripts are not affected.
    pub(super) fn set_permissions(&mut self, permissions: ScriptPermissions) {
        self.permissions = permissions;
    }

    /// Queues a notify script, and starts it unless it must wait for earlier ones.
    pub(super) fn run(&mut self, script: NotifyScript) {
        if let Some(replaced) = self.queue.push(script) {
            info!(
                "Script {} is superseded by a newer state change - not run",
                replaced.command.argv.join(" ")
            );
        }
        self.start();
    }

    /// Holds UP notify scripts back until the waiting and running DOWN scripts have exited.
    pub(super) fn await_down_scripts(&mut self) {
        self.queue.await_down_scripts(kernel::now());
    }

    fn start(&mut self) {
        while let Some((id, NotifyScript { subject, command, .. })) = self.queue.next(kernel::now()) {
            let command_line = command.argv.join(" ");
            let permission = match self.permissions.get(&command) {
                Ok(permission) => permission.clone(),
                Err(refusal) => {
                    warn!("Script {command_line} {refusal} - not run");
                    self.queue.ended(id);
                    continue;
                }
            };
            if self.is_stopping {
                self.terminate_outdated(subject);
            }
            let (group, starter) = (Group::default(), self.starter.clone());
            let (task_group, script) = (group.clone(), command_line.clone());
            let args = command.argv.iter().skip(1).cloned().collect();
            let task = self.tasks.spawn(async move {
                match starter.start_retrying(task_group, permission, args, Vec::new()).await {
                    // The exit status is not used.
                    Ok(mut leader) => drop(leader.ended().await),
                    Err(error) => warn!("Script {script} cannot be started: {error}"),
                }
            });
            self.running
                .insert(task.id(), Running { id, subject, command_line, group, started: kernel::now() });
        }
    }

    /// Sends SIGTERM to the running notify scripts of `subject`, so that a slow `quorum_up` cannot finish
    /// after the final `quorum_down` and undo it.
    fn terminate_outdated(&self, subject: NotifySubject) {
        for script in self.running.values().filter(|script| script.subject == subject) {
            warn!("Script {} reports an outdated state at shutdown; terminating it", script.command_line);
            script.group.end(Signal::SIGTERM);
        }
    }

    /// Waits for a notify script to exit or a queue deadline, then starts the scripts that may run. Cancel-safe.
    pub(super) async fn next(&mut self) {
        let ended = tokio::select! {
            Some(ended) = self.tasks.join_next_with_id() => ended,
            () = sleep_until(self.queue.deadline()) => return self.start(),
        };
        if let Some(script) = self.running.remove(&ended.map_or_else(|error| error.id(), |(id, ())| id)) {
            self.queue.ended(script.id);
        }
        self.start();
    }

    /// Enters shutdown mode. Must be called before the final notify scripts are queued, which may start at
    /// once.
    pub(super) fn begin_stop(&mut self) {
        self.is_stopping = true;
    }

    /// Makes [`Self::finish`] wait only until the remaining scripts have started.
    pub(super) fn leave_running(&mut self) {
        self.leaves_running = true;
    }

    async fn start_remaining(&mut self, heartbeat: impl Fn()) {
        let deadline = kernel::now() + HANDOVER_TIMEOUT;
        let is_spawning = |script: &Running| kernel::now().since(script.started) < SPAWN_TIME;
        self.queue.stop(kernel::now());
        while kernel::now() < deadline && (!self.queue.is_empty() || self.running.values().any(is_spawning)) {
            heartbeat();
            let _ = tokio::time::timeout(STOP_POLL_INTERVAL, self.next()).await;
        }
    }

    /// Runs all remaining scripts at shutdown, and calls `heartbeat` regularly meanwhile.
    ///
    /// Each script gets `child_wait_time` from now or from its start, whichever is later, and is then killed.
    pub(super) async fn finish(&mut self, child_wait_time: Duration, heartbeat: impl Fn()) {
        if self.leaves_running {
            return self.start_remaining(heartbeat).await;
        }
        let (stopped, limit) = (kernel::now(), child_wait_time.max(NotifyRunner::MIN_TIME_AT_STOP));
        self.begin_stop();
        self.queue.stop(stopped);
        while !self.running.is_empty() || !self.queue.is_empty() {
            heartbeat();
            let _ = tokio::time::timeout(STOP_POLL_INTERVAL, self.next()).await;
            let now = kernel::now();
            let is_overdue = |_: &Id, script: &mut Running| now.since(script.started.max(stopped)) >= limit;
            for (_, script) in self.running.extract_if(is_overdue) {
                warn!("Script {} is still running after child_wait_time; killing it", script.command_line);
                script.group.end(Signal::SIGKILL);
                self.queue.ended(script.id);
            }
            self.start();
        }
    }
}
