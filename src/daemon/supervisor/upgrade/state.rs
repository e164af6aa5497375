//! The state machine of an upgrade, in the old binary up to `execve` and in the new one until the upgrade is confirmed.

use std::convert::Infallible;
use std::fs::File;
use std::future::pending;
use std::io;
use std::os::fd::OwnedFd;
use std::path::PathBuf;

use tokio::task::{JoinError, JoinHandle};
use tracing::error;
use vrrpd_control::Outcome;
use vrrpd_plan::{Plan, PlanRejection, RejectionCode};

use super::handover::{UpgradeHandover, VERSION};
use super::inherited::InheritedState;
use super::preflight::{self, NewBinary, PreflightError, PreparedConfig};
use super::rollback;
use crate::daemon::process::exec::{self, InheritableFds};

/// Tracks the progress of `vrrpd upgrade`, which replaces the running binary.
pub(crate) struct Upgrade {
    stage: Stage,
    /// The ID of the pending `vrrpd upgrade` command, and the client connection on which the new binary replies.
    command: Option<(u32, Option<OwnedFd>)>,
    /// What the previous binary has handed over, until this binary's VRRP process is ready.
    inherited: Option<InheritedState>,
    /// The working directory at startup, against which the next binary must resolve relative paths on the command line.
    directory: Option<PathBuf>,
    /// The summary of the edits that the pending upgrade applies.
    plan: String,
}

#[derive(Default)]
enum Stage {
    #[default]
    Idle,
    /// An upgrade has been requested, and waits for a reload, a process start or another command to finish.
    Requested,
    /// The installed binary is checking whether it can take over.
    Preflight(JoinHandle<Result<NewBinary, PreflightError>>),
    /// The new vrrpd binary has confirmed in a trial run that it can take over from the running one.
    Checked(NewBinary),
    /// This binary is previewing the edits that the new one would apply.
    Previewing(NewBinary),
    Ready(NewBinary),
}

/// What the supervisor must do next for an upgrade.
pub(crate) enum Step {
    /// Check that the new binary can take over, by calling [`Upgrade::start_preflight`].
    Preflight,
    /// Preview a reload, and pass its plan to [`Upgrade::accept_plan`].
    Preview,
    /// Reload before upgrading, because the configuration file no longer has some of the running instances. Only the
    /// old binary can stop those cleanly.
    Reload,
    /// Pause the worker processes and switch to the new binary, by calling [`Upgrade::execute`].
    Execute(NewBinary),
}

/// Why an upgrade has failed while the old binary was still running.
#[derive(Debug, thiserror::Error)]
pub(crate) enum UpgradeError {
    #[error("cannot serialize the daemon's state for the upgrade: {0}")]
    Handover(#[from] serde_json::Error),
    #[error(transparent)]
    Preflight(#[from] PreflightError),
    #[error(transparent)]
    PreflightTask(#[from] JoinError),
    #[error("the configuration has been edited, and {0}")]
    Edited(PlanRejection),
    #[error(
        "the running version cannot check the configuration for dangerous edits: {0}. Undo any edit, upgrade, and then \
         apply it with `vrrpd reload`"
    )]
    Unchecked(PlanRejection),
    #[error(
        "etcd works only with the previous content of a password or TLS file, so an upgrade would lose the lease. \
         Complete the change in etcd or restore the file, and then run `vrrpd upgrade` again"
    )]
    EtcdFallback,
    #[error(
        "the maintenance file cannot be written, so an upgrade would undo the last operator command. Repair the disk, \
         and then run `vrrpd upgrade` again"
    )]
    UnsavedState,
    #[error("cannot execute {version}: {source}")]
    Execute { version: String, source: io::Error },
}

impl Upgrade {
    pub(crate) fn new(inherited: Option<InheritedState>, directory: Option<PathBuf>) -> Self {
        Self { stage: Stage::Idle, command: None, inherited, directory, plan: String::new() }
    }

    /// Whether no `vrrpd upgrade` to a newer binary is pending.
    pub(crate) fn is_idle(&self) -> bool {
        matches!(self.stage, Stage::Idle)
    }

    /// Whether the new binary of an upgrade has begun to read the configuration, and may therefore miss an
    /// edit made now.
    pub(crate) fn has_begun(&self) -> bool {
        !matches!(self.stage, Stage::Idle | Stage::Requested)
    }

    /// Accepts the `vrrpd upgrade` command with this id. No upgrade may be in progress.
    pub(crate) fn request(&mut self, id: u32, connection: Option<OwnedFd>) {
        self.command = Some((id, connection));
        self.stage = Stage::Requested;
    }

    /// Returns the next step of a requested upgrade, if one is due. Call this only while nothing is in
    /// progress that an upgrade would interrupt.
    pub(crate) fn next_step(&mut self) -> Option<Step> {
        let (stage, step) = match std::mem::take(&mut self.stage) {
            stage if self.inherited.is_some() => (stage, None),
            stage @ (Stage::Idle | Stage::Preflight(_) | Stage::Previewing(_)) => (stage, None),
            Stage::Requested => (Stage::Requested, Some(Step::Preflight)),
            Stage::Checked(binary) => (Stage::Previewing(binary), Some(Step::Preview)),
            Stage::Ready(binary) if binary.drops_instances => {
                (Stage::Ready(NewBinary { drops_instances: false, ..binary }), Some(Step::Reload))
            }
            Stage::Ready(binary) => (Stage::Idle, Some(Step::Execute(binary))),
        };
        self.stage = stage;
        step
    }

    /// Continues the upgrade, unless it may apply an edit that is unsafe now. The new binary has judged the errors, so a
    /// configuration that only this one cannot use matters only if there are takeovers to protect. After an error, the
    /// caller must end the upgrade with [`Self::fail`].
    pub(crate) fn accept_plan(&mut self, plan: Plan, has_takeovers: bool) -> Result<(), UpgradeError> {
        self.plan = plan.summary();
        match plan.rejection {
            Some(rejection) if rejection.code != RejectionCode::Configuration => {
                return Err(UpgradeError::Edited(rejection));
            }
            Some(rejection) if has_takeovers => return Err(UpgradeError::Unchecked(rejection)),
            _ => {}
        }
        if let Stage::Previewing(binary) = std::mem::take(&mut self.stage) {
            self.stage = Stage::Ready(binary);
        }
        Ok(())
    }

    /// Runs the installed binary as a child process, to check that it could take over the state in `handover`.
    pub(crate) fn start_preflight(&mut self, handover: &UpgradeHandover) -> Result<(), UpgradeError> {
        let check = preflight::check(serde_json::to_vec(handover)?, self.directory.clone());
        self.stage = Stage::Preflight(tokio::spawn(check));
        Ok(())
    }

    /// Waits until the new binary has checked that it can take over, or forever if no such check is running. After an
    /// error, the caller must end the upgrade with [`Self::fail`]. Cancel-safe.
    pub(crate) async fn preflight_finished(&mut self) -> Result<(), UpgradeError> {
        let Stage::Preflight(check) = &mut self.stage else { return pending().await };
        self.stage = Stage::Checked(check.await??);
        Ok(())
    }

    /// Logs `error` and aborts the upgrade. Returns the ID of the `vrrpd upgrade` command and the reply to send.
    pub(crate) fn fail(&mut self, error: &UpgradeError) -> Option<(u32, Outcome)> {
        error!("Upgrade failed: {error}");
        self.stage = Stage::Idle;
        let (id, _) = self.command.take()?;
        Some((id, Outcome::Failed(format!("{error}\nUpgrade failed; {VERSION} is still running"))))
    }

    /// Executes the new binary, and returns only if that fails. `running` is the configuration that a rollback resumes.
    /// `is_daemonized` is set if the process normally works in `/`.
    pub(crate) fn execute(
        &self,
        binary: &NewBinary,
        mut handover: UpgradeHandover,
        mut descriptors: InheritableFds,
        running: &PreparedConfig,
        is_daemonized: bool,
    ) -> io::Result<Infallible> {
        let running = exec::memory_file(&postcard::to_stdvec(running).map_err(io::Error::other)?)?;
        let connection = self.command.as_ref().and_then(|(_, connection)| connection.as_ref());
        handover.plan.clone_from(&self.plan);
        let open = &mut handover.open;
        open.new_binary = descriptors.add(&binary.file)?;
        open.old_binary = descriptors.add(File::open("/proc/self/exe")?)?;
        open.old_config = descriptors.add(running)?;
        open.new_config = descriptors.add(&binary.config)?;
        open.client = connection.map(|connection| descriptors.add(connection)).transpose()?;
        if let Some(directory) = &self.directory {
            std::env::set_current_dir(directory)?;
        }
        let error = match rollback::spawn(&mut handover, &mut descriptors, &binary.version) {
            Ok(file) => exec::execute(handover.open.new_binary, &file),
            Err(error) => error,
        };
        if let Some(socket) = handover.open.rollback.and_then(|socket| descriptors.take(socket)) {
            rollback::dismiss(socket);
        }
        if is_daemonized {
            std::env::set_current_dir("/")?;
        }
        Err(error)
    }

    /// Returns what the previous binary has handed over, while the upgrade to this binary is unconfirmed.
    pub(crate) fn inherited(&mut self) -> Option<&mut InheritedState> {
        self.inherited.as_mut()
    }

    /// Takes the state that the previous binary handed over in an upgrade, if any. After this call, the upgrade can no
    /// longer be rolled back.
    pub(crate) fn take_inherited(&mut self) -> Option<InheritedState> {
        self.inherited.take()
    }

    /// Whether a process is standing by to roll back the upgrade. Meanwhile systemd treats it as the main process.
    pub(crate) fn has_rollback_process(&self) -> bool {
        self.inherited.as_ref().is_some_and(InheritedState::has_rollback_process)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_configuration_that_cannot_be_compared_stops_an_upgrade_only_with_takeovers() {
        for has_takeovers in [false, true] {
            let plan = Plan::rejected(RejectionCode::Configuration, "timed out".to_owned());
            assert_eq!(Upgrade::new(None, None).accept_plan(plan, has_takeovers).is_err(), has_takeovers);
        }
    }
}
