//! `MISC_CHECK`: runs a script whose exit status gives the state, and optionally the weight, of the real
//! server.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use nix::sys::signal::Signal;
use vrrpd_host::resources::blocking;
use vrrpd_model::config::Command;
use vrrpd_model::text::Secret;
use vrrpd_proto::balancer::{CheckFailure, Outcome, ScriptEnd};

use super::deadline::Deadline;
use super::error::ProbeError;
use crate::script::{Group, Launch, Leader, ScriptPermission, ScriptPermissions, Starter, StderrCapture};

/// How long a script may take to exit after SIGTERM.
const GRACE: Duration = Duration::from_secs(2);
/// The exit status by which shells and the JVM report SIGTERM. After a timeout, `misc_dynamic` does not treat
/// this status as a weight.
const TERMINATED: i32 = 128 + Signal::SIGTERM as i32;

/// Starts `MISC_CHECK` scripts as their configured users, unless script validation has disabled them.
#[derive(Clone, Debug)]
pub(super) struct Programs {
    permissions: Arc<Mutex<ScriptPermissions>>,
    starter: Starter,
    /// `strict_script_exec`: a script that cannot be executed fails its check.
    is_strict: bool,
}

impl Programs {
    /// Creates the script starter. Commands that are not in `permissions` yet are validated when they first
    /// run.
    pub(super) fn new(permissions: ScriptPermissions) -> Self {
        let is_strict = permissions.is_exec_strict();
        Self { permissions: Arc::new(Mutex::new(permissions)), starter: Starter::default(), is_strict }
    }

    /// Resolves the program and user of `command`, and checks that it may run. Uses a helper thread, since
    /// that may query name services and file servers.
    async fn permission(&self, command: &Command) -> Result<ScriptPermission, ProbeError> {
        let (permissions, command) = (self.permissions.clone(), command.clone());
        let decide = move || {
            let mut permissions = permissions.lock().unwrap_or_else(PoisonError::into_inner);
            let allowed = permissions.get(&command).cloned();
            allowed.map_err(|error| ProbeError::Host(format!("{command} {error}")))
        };
        blocking::try_spawn(decide).map_err(|error| ProbeError::not_started(&error))?.await
    }
}

/// Kills the process group of a `MISC_CHECK` script when the probe is cancelled. Has no effect once the
/// script has exited.
struct KillOnDrop(Group);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        self.0.end(Signal::SIGKILL);
    }
}

/// Runs a `MISC_CHECK` script.
pub(super) async fn check(
    command: &Command,
    timeout: Duration,
    dynamic: bool,
    programs: &Programs,
) -> Result<Outcome, ProbeError> {
    let deadline = Deadline::after(timeout);
    let group = Group::default();
    let guard = KillOnDrop(group.clone());
    let (stderr, child_end) = StderrCapture::for_script();
    let start = async {
        let permission = programs.permission(command).await?;
        let args = command.argv.iter().skip(1).cloned().collect();
        let launch = Launch { stderr: child_end, ..Launch::new(permission, args) };
        let started = programs.starter.start(group.clone(), launch).await;
        started.map_err(|error| ProbeError::not_started(&error))
    };
    let late = || {
        Err(ProbeError::Host(format!("the script could not be started within {} s", timeout.as_secs_f64())))
    };
    let mut leader = deadline.limit(start).await.unwrap_or_else(late)?;
    // Dropped before `leader`, because the PID cannot be reused until then.
    let _guard = guard;
    let (result, output) = stderr.read_until(wait(&mut leader, &deadline, dynamic)).await;
    let failed_to_execute = leader.failed_to_execute(output.as_ref());
    if programs.is_strict && (failed_to_execute || leader.lacks_command()) {
        // As in keepalived, the status is 1, because `misc_dynamic` would take the shell's 127 for a weight.
        return Ok(Outcome::Failed(CheckFailure::Script { end: ScriptEnd::Exited(1), output }));
    }
    if failed_to_execute {
        // The script has not run, so the text is vrrpd's own.
        let reason = output.as_ref().map_or("cannot execute the script", Secret::reveal);
        return Err(ProbeError::Host(reason.to_owned()));
    }
    if leader.lacks_command() {
        return Ok(Outcome::CommandNotFound);
    }

    match result {
        Ok(weight) => Ok(Outcome::Passed { weight }),
        Err(ProbeError::Script(end)) => Ok(Outcome::Failed(CheckFailure::Script { end, output })),
        Err(error) => Err(error),
    }
}

/// Waits for a `MISC_CHECK` script to exit, and terminates it at the deadline.
async fn wait(leader: &mut Leader, deadline: &Deadline, dynamic: bool) -> Result<Option<u32>, ProbeError> {
    if let Some(ended) = deadline.limit(leader.ended()).await {
        return evaluate(
            ended.map_err(|error| ProbeError::host("cannot wait for the script", &error))?,
            dynamic,
        );
    }
    leader.group().end(Signal::SIGTERM);
    // As in keepalived, a program that handles SIGTERM and exits with a passing status passes. One that is still running
    // after the grace period is killed.
    let status = tokio::time::timeout(GRACE, leader.ended()).await.ok().and_then(Result::ok);
    let status = status.filter(|status| status.code() != Some(TERMINATED));
    let timed_out = ProbeError::Script(ScriptEnd::TimedOut(deadline.timeout()));
    status.and_then(|status| evaluate(status, dynamic).ok()).ok_or(timed_out)
}

fn evaluate(status: ExitStatus, dynamic: bool) -> Result<Option<u32>, ProbeError> {
    match status.code() {
        Some(0) => Ok(None),
        Some(code @ 2..) if dynamic => Ok(u32::try_from(code - 2).ok()),
        Some(code) => Err(ProbeError::Script(ScriptEnd::Exited(code))),
        None => Err(ProbeError::Script(ScriptEnd::Killed(status.signal().unwrap_or_default()))),
    }
}

#[cfg(test)]
mod tests;
