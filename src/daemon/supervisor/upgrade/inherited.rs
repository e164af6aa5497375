//! The new binary's side of an upgrade: the state and descriptors that it has inherited, and the rollback to
//! the old binary.

use std::collections::HashMap;
use std::convert::Infallible;
use std::fs::File;
use std::io;
use std::os::fd::{OwnedFd, RawFd};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::sys::wait::waitpid;
use nix::unistd::Pid;
use tokio::net::UnixStream;
use tracing::{error, info, warn};
use vrrpd_control::{InstanceTransition, Outcome, write_outcome};
use vrrpd_host::resources::blocking;
use vrrpd_model::config::{Model, VrrpInstance};
use vrrpd_proto::vrrp::State;
use vrrpd_sys::notify::FifoFiles;
use vrrpd_sys::{kernel, os, script};

use super::handover::{HandoverError, OpenBfd, UpgradeHandover, VERSION};
use super::preflight::PreparedConfig;
use super::{cutover, rollback};
use crate::cli::Options;
use crate::daemon::ipc::state_records::{Records, read_whole};
use crate::daemon::process::pid_files::PidFiles;
use crate::daemon::process::procfs::Stat;
use crate::daemon::process::{exec, signals};
use crate::daemon::subprocess::child::has_hung_up;
use crate::daemon::subprocess::supervised::KILL_TIMEOUT;

/// The state and the open file descriptors that the previous binary has passed to this one in an upgrade.
pub(crate) struct InheritedState {
    handover: UpgradeHandover,
    /// The serialized state from the previous binary, kept verbatim so that a rollback returns even unknown fields.
    text: Vec<u8>,
    descriptors: HashMap<RawFd, OwnedFd>,
    /// The unreaped children of the previous binary, of which this binary has no other record.
    children: Vec<Pid>,
    /// The error with which this binary's VRRP process failed to start.
    start_error: Option<String>,
}

/// The BFD session store and BFD process inherited from the previous binary in an upgrade.
pub(crate) struct InheritedBfd {
    pub(crate) session_store: [OwnedFd; 3],
    /// Pid and socket of the previous binary's BFD process, which is still running.
    pub(crate) process: Option<(Pid, OwnedFd)>,
}

impl InheritedState {
    /// Reads the previous binary's state from standard input, if this binary was executed by an upgrade or a
    /// rollback. Call this before any file is opened.
    pub(crate) fn receive() -> Result<Option<Self>, HandoverError> {
        let Some(text) = exec::read_handover(io::stdin()) else { return Ok(None) };
        let handover = UpgradeHandover::read(&text)?;
        let numbers = handover.open.all().chain(handover.fifos.iter().map(|fifo| fifo.open));
        let descriptors =
            numbers.map(|number| Ok((number, os::adopt_descriptor(number)?))).collect::<io::Result<_>>();
        let descriptors = descriptors.map_err(HandoverError::MissingDescriptor)?;
        exec::close_handover_file().map_err(HandoverError::Close)?;
        let own = Pid::this().as_raw();
        let children =
            Stat::all().filter(|stat| stat.parent == own).map(|stat| Pid::from_raw(stat.id.pid)).collect();
        Ok(Some(Self { handover, text, descriptors, children, start_error: None }))
    }

    pub(crate) fn handover(&self) -> &UpgradeHandover {
        &self.handover
    }

    /// Duplicates the inherited descriptor with this number. The original stays open for a rollback.
    fn duplicate(&self, number: RawFd) -> io::Result<OwnedFd> {
        self.descriptors.get(&number).ok_or(io::ErrorKind::NotFound)?.try_clone()
    }

    /// Returns the configuration to run: the one from the preflight check, or after a rollback the one that ran before.
    pub(crate) fn configuration(&self) -> io::Result<PreparedConfig> {
        let open = &self.handover.open;
        let file = self.duplicate(if self.is_rollback() { open.old_config } else { open.new_config })?;
        postcard::from_bytes(&read_whole(&file.into())?).map_err(io::Error::other)
    }

    /// Returns the pid files inherited in an upgrade, which are still locked.
    pub(crate) fn pid_files(&self, options: &Options) -> io::Result<PidFiles> {
        let open = &self.handover.open;
        let [daemon, vrrp] = open.pid_files;
        let checker = open.checker_pid_file.map(|number| self.duplicate(number)).transpose()?;
        let files = [self.duplicate(daemon)?, self.duplicate(vrrp)?];
        PidFiles::inherit(self.handover.pid_files.clone(), files, checker, options).map_err(io::Error::other)
    }

    pub(crate) fn bfd(&self) -> Option<InheritedBfd> {
        let OpenBfd { process, session_store } = self.handover.open.bfd?;
        let [memory, inlet, outlet] = session_store.map(|number| self.duplicate(number));
        let process =
            process.and_then(|(pid, socket)| Some((Pid::from_raw(pid), self.duplicate(socket).ok()?)));
        Some(InheritedBfd { session_store: [memory.ok()?, inlet.ok()?, outlet.ok()?], process })
    }

    /// Returns the listening sockets for status and metrics requests.
    pub(crate) fn listeners(&self) -> Vec<OwnedFd> {
        self.handover.open.listeners.iter().filter_map(|number| self.duplicate(*number).ok()).collect()
    }

    /// Returns the listening socket for operator commands.
    pub(crate) fn command_socket(&self) -> Option<OwnedFd> {
        self.duplicate(self.handover.open.command_socket?).ok()
    }

    /// Removes and returns the history of state changes, without the entries that this version cannot parse.
    pub(crate) fn take_changes(&mut self) -> Vec<InstanceTransition> {
        self.handover.take_changes()
    }

    /// Adds the inherited notify FIFOs to `fifos`.
    pub(crate) fn restore_fifos(&self, fifos: &mut FifoFiles) -> io::Result<()> {
        for fifo in &self.handover.fifos {
            fifos.adopt(fifo.fifo.clone(), self.duplicate(fifo.open)?.into(), fifo.made);
        }
        Ok(())
    }

    /// Waits for a gap between the adverts of the instances of `model`, then kills the previous binary's VRRP process. Returns
    /// the states that it recorded last.
    pub(crate) async fn cut_over(&mut self, model: &Model) -> Records {
        let states = match self.duplicate(self.handover.open.states) {
            Ok(states) => File::from(states),
            Err(error) => {
                error!("cannot read the state file of the previous binary: {error}");
                self.kill_vrrp_process().await;
                return Records::default();
            }
        };
        let records = self.records(&states);
        let master = |instance: &Arc<VrrpInstance>| {
            let record = records.instance(&instance.key()).filter(|record| record.state == State::Master)?;
            Some((record.last_advert, instance.advert_interval.duration()))
        };
        let masters: Vec<_> = model.instances.iter().filter_map(master).collect();
        tokio::time::sleep(cutover::delay(kernel::now(), &masters)).await;
        self.kill_vrrp_process().await;
        self.records(&states)
    }

    fn records(&self, states: &File) -> Records {
        let hashes = self.handover.instances.iter().map(|saved| (saved.instance.clone(), saved.number));
        Records::handed_over(states, hashes)
    }

    /// Kills the previous binary's VRRP process with SIGKILL, because an orderly stop would release the VIPs.
    async fn kill_vrrp_process(&mut self) {
        let Some((pid, socket)) = self.handover.open.worker.take() else { return };
        let Some(socket) = self.descriptors.remove(&socket) else { return };
        let pid = Pid::from_raw(pid);
        // The process is alive as long as its socket is open. Otherwise another parent may have reaped it, and its pid may
        // have been reused.
        if !has_hung_up(&socket, Duration::ZERO) {
            let _ = kill(pid, Signal::SIGKILL);
        }
        let exit = blocking::spawn_or_run(move || {
            // Polled first, because that has a timeout and this may run on the supervisor's own thread.
            let has_exited = has_hung_up(&socket, KILL_TIMEOUT);
            if has_exited {
                // After a rollback it is not a child of this process.
                let _ = waitpid(pid, None);
            }
            has_exited
        });
        if tokio::time::timeout(KILL_TIMEOUT, exit).await == Ok(true) {
            self.children.retain(|child| *child != pid);
        } else {
            warn!("the VRRP process of {} has not exited after SIGKILL", self.handover.version);
        }
    }

    pub(super) fn has_rollback_process(&self) -> bool {
        self.handover.open.rollback.is_some()
    }

    /// Returns a duplicate of the socket to the rollback process, if there is one.
    pub(crate) fn rollback_socket(&self) -> io::Result<Option<OwnedFd>> {
        self.handover.open.rollback.map(|number| self.duplicate(number)).transpose()
    }

    /// Makes the rollback process exit without taking over.
    pub(crate) fn dismiss_rollback_process(&mut self) {
        let number = self.handover.open.rollback.take();
        if let Some(socket) = number.and_then(|number| self.descriptors.remove(&number)) {
            rollback::dismiss(socket);
        }
    }

    /// Whether this binary was executed by a rollback, in which case there is no further binary to go back to.
    pub(crate) fn is_rollback(&self) -> bool {
        self.handover.failed.is_some()
    }

    /// Records why this binary's VRRP process could not start, as the reason for the rollback that follows.
    pub(crate) fn set_start_error(&mut self, error: String) {
        self.start_error = Some(error);
    }

    /// Rolls an upgrade back by executing the previous binary; returns only if that is impossible. The logged cause is
    /// the VRRP process's startup error if there was one, or else `reason`.
    pub(crate) fn roll_back(&mut self, reason: &str) {
        if self.is_rollback() {
            return;
        }
        let reason = self.start_error.take().unwrap_or_else(|| reason.to_owned());
        let previous = &self.handover.version;
        error!("{VERSION} failed to start: {reason}; rolling back to {previous}");
        signals::block_all();
        let Err(error) = self.execute_previous(&reason);
        drop(self.descriptors.values().try_for_each(|descriptor| exec::keep_open(descriptor, false)));
        error!("cannot roll back to {previous}: {error}");
    }

    fn execute_previous(&self, reason: &str) -> io::Result<Infallible> {
        let mut handover: serde_json::Value = serde_json::from_slice(&self.text)?;
        handover["failed"] = format!("{VERSION} failed to start: {reason}").into();
        if self.handover.open.worker.is_none() {
            handover["open"]["worker"] = serde_json::Value::Null;
        }
        let file = exec::handover_file(&serde_json::to_vec(&handover)?)?;
        self.descriptors.values().try_for_each(|descriptor| exec::keep_open(descriptor, true))?;
        Err(exec::execute(self.handover.open.old_binary, &file))
    }

    /// Completes the upgrade or rollback: dismisses the rollback process and replies to `vrrpd upgrade`. Requires a tokio
    /// runtime.
    pub(crate) fn complete(mut self) {
        self.dismiss_rollback_process();
        self.children.drain(..).for_each(script::reap_in_background);
        let outcome = if let Some(reason) = &self.handover.failed {
            let text = format!("{reason}\nRolled back to {VERSION}");
            warn!("Upgrade failed: {}", text.replace('\n', "; "));
            Outcome::Failed(text)
        } else {
            let text = format!("Now running {VERSION} (previously {})", self.handover.version);
            info!("Upgrade complete: {text}");
            Outcome::Done(format!("{}{text}", self.handover.plan))
        };
        let client = self.handover.open.client.and_then(|number| self.descriptors.remove(&number));
        let Some(client) = client else { return };
        let client = std::os::unix::net::UnixStream::from(client);
        if let Ok(mut client) = client.set_nonblocking(true).and_then(|()| UnixStream::from_std(client)) {
            tokio::spawn(async move { write_outcome(&mut client, outcome).await });
        }
    }
}
