//! What the program before this one has left for it in the same process, and the way back to that program, until the worker
//! of this one serves.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, OwnedFd, RawFd};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::waitpid;
use nix::unistd::Pid;
use tokio::net::UnixStream;
use tracing::{error, info, warn};
use vrrpd_control::{Changed, Outcome, tell_outcome};
use vrrpd_host::resources::blocking;
use vrrpd_sys::notify::FifoFiles;
use vrrpd_sys::os;

use super::bfd::Before;
use super::candidate::Found;
use super::doors::Doors;
use super::fallback;
use super::handover::{Handover, OpenBfd, VERSION};
use super::json;
use crate::cli::Options;
use crate::daemon::process::pid_files::PidFiles;
use crate::daemon::process::{exec, signals};

/// Time for the kernel to end a worker that was killed.
const LAST_BREATH: Duration = Duration::from_secs(1);

/// It, with everything that is still open.
pub(in crate::daemon) struct Heritage {
    pub(super) before: Handover,
    /// As it was written: there may be more in it than this version knows.
    text: Vec<u8>,
    open: HashMap<RawFd, OwnedFd>,
    /// What the worker of this program said when it could not begin.
    pub(super) complaint: Option<String>,
}

impl Heritage {
    /// That of this process, if there was a program before this one. Before anything else is opened.
    pub(in crate::daemon) fn left() -> Result<Option<Self>, String> {
        let Some(text) = exec::left_letter() else { return Ok(None) };
        let before = Handover::read(&text)?;
        let numbers = before.open.all().chain(before.fifos.iter().map(|fifo| fifo.open));
        let open = |number| Ok((number, os::left_open(number)?));
        let open = numbers.map(open).collect::<io::Result<_>>();
        let open = open.map_err(|error| format!("what was left open is not: {error}"))?;
        exec::close_letter().map_err(|error| error.to_string())?;
        Ok(Some(Self { before, text, open, complaint: None }))
    }

    /// A descriptor of ours for what was left open under this number.
    fn copy(&self, number: RawFd) -> io::Result<OwnedFd> {
        self.open.get(&number).ok_or(io::ErrorKind::NotFound)?.try_clone()
    }

    /// The configuration to run.
    pub(in crate::daemon) fn configuration(&self) -> io::Result<Found> {
        let open = &self.before.open;
        // What was refused is not for the program that goes on.
        let number = if self.before.failed.is_some() { open.running } else { open.found };
        let file = File::from(self.copy(number)?);
        let mut bytes = vec![0; usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?];
        file.read_exact_at(&mut bytes, 0)?;
        postcard::from_bytes(&bytes).map_err(io::Error::other)
    }

    /// The pid files, with their locks.
    pub(in crate::daemon) fn pid_files(&self, options: &Options) -> io::Result<PidFiles> {
        let open = &self.before.open;
        let [daemon, worker] = open.pid_files;
        let checkers = open.checkers.map(|number| self.copy(number)).transpose()?;
        let files = [self.copy(daemon)?, self.copy(worker)?];
        PidFiles::left_open(self.before.pid_files.clone(), files, checkers, options).map_err(io::Error::other)
    }

    /// What the process that speaks BFD leaves, and that process with its socket.
    pub(super) fn bfd(&self) -> Option<Before> {
        let OpenBfd { speaker, keepsakes } = self.before.open.bfd?;
        let [memory, inlet, outlet] = keepsakes.map(|number| self.copy(number));
        let speaker = speaker.and_then(|(pid, socket)| Some((Pid::from_raw(pid), self.copy(socket).ok()?)));
        Some(Before { keepsakes: [memory.ok()?, inlet.ok()?, outlet.ok()?], speaker })
    }

    /// Where people and programs ask.
    pub(super) fn doors(&self, path: PathBuf) -> Doors {
        let sockets = self.before.open.doors.iter().filter_map(|number| self.copy(*number).ok());
        Doors::left_open(path, sockets.collect())
    }

    /// Where orders come in.
    pub(super) fn steering(&self) -> Option<OwnedFd> {
        self.before.open.steering.and_then(|number| self.copy(number).ok())
    }

    /// The last changes that this version knows.
    pub(super) fn changes(&mut self) -> Vec<Changed> {
        let changes = std::mem::take(&mut self.before.changes);
        changes.into_iter().filter_map(|change| serde_json::from_value(change).ok()).collect()
    }

    /// Holds the FIFOs from now on.
    pub(in crate::daemon) fn hold(&self, fifos: &mut FifoFiles) -> io::Result<()> {
        for fifo in &self.before.fifos {
            fifos.hold_on(fifo.fifo.clone(), self.copy(fifo.open)?.into(), fifo.made);
        }
        Ok(())
    }

    /// Where the worker of the program before this one says what it does.
    pub(super) fn states(&self) -> io::Result<File> {
        Ok(self.copy(self.before.open.states)?.into())
    }

    /// Ends that worker, which would give everything up if it were told.
    pub(super) async fn end_worker(&mut self) {
        let Some((worker, socket)) = self.before.open.worker.take() else { return };
        let Some(socket) = self.open.remove(&socket) else { return };
        let worker = Pid::from_raw(worker);
        // Who holds the other end lives. One that is dead may have been the child of another process, and its number that of
        // a stranger.
        if !has_hung_up(&socket, Duration::ZERO) {
            let _ = kill(worker, Signal::SIGKILL);
        }
        let end = blocking::spawn_or_run(move || {
            // Polled first, because that has a timeout and this may run on the supervisor's own thread.
            let has_exited = has_hung_up(&socket, LAST_BREATH);
            if has_exited {
                // After a rollback it is not a child of this process.
                let _ = waitpid(worker, None);
            }
            has_exited
        });
        if tokio::time::timeout(LAST_BREATH, end).await != Ok(true) {
            warn!("the worker of {} is still there", self.before.version);
        }
    }

    /// Whether another program waits that goes on if this one dies.
    pub(super) fn has_fallback(&self) -> bool {
        self.before.open.fallback.is_some()
    }

    /// A copy of the socket to the rollback process, if there is one.
    pub(super) fn rollback_socket(&self) -> io::Result<Option<OwnedFd>> {
        self.before.open.fallback.map(|number| self.copy(number)).transpose()
    }

    /// Nobody needs to go on in the place of this process any more.
    pub(super) fn dismiss_fallback(&mut self) {
        let line = self.before.open.fallback.take().and_then(|number| self.open.remove(&number));
        line.into_iter().for_each(fallback::dismiss);
    }

    /// Whether there is another program that could go on.
    pub(in crate::daemon) fn can_go_back(&self) -> bool {
        self.before.failed.is_none()
    }

    /// Lets the program before this one go on. Returns when that cannot be.
    pub(in crate::daemon) fn go_back(&mut self, why: &str) {
        if !self.can_go_back() {
            return;
        }
        error!("{VERSION} cannot take over: {why}; {} goes on", self.before.version);
        signals::hold_back();
        let back = || {
            let mut text: serde_json::Value = serde_json::from_slice(&self.text)?;
            text["failed"] = format!("{VERSION} could not take over: {why}").into();
            if self.before.open.worker.is_none() {
                text["open"]["worker"] = serde_json::Value::Null;
            }
            let letter = exec::letter(&json::text(&text)?)?;
            self.open.values().try_for_each(|open| exec::keep_open(open, true))?;
            Err::<(), _>(exec::become_program(self.before.open.program, &letter))
        };
        let failed: io::Result<()> = back();
        drop(self.open.values().try_for_each(|open| exec::keep_open(open, false)));
        error!(
            "{} does not go on: {}",
            self.before.version,
            failed.err().map_or(String::new(), |error| error.to_string())
        );
    }

    /// This program serves: tells who has asked for it. Needs the runtime.
    pub(super) fn tell(mut self) {
        self.dismiss_fallback();
        let before = &self.before.version;
        let outcome = match &self.before.failed {
            None => Outcome::Done(format!("{VERSION} serves; it was {before}")),
            Some(why) => Outcome::NotDone(format!("{why}\n{VERSION} goes on")),
        };
        match &outcome {
            Outcome::Done(_) => info!("Upgrade complete: {VERSION} serves; it was {before}"),
            Outcome::NotDone(why) => warn!("No upgrade: {}", why.replace('\n', "; ")),
            _ => {}
        }
        let Some(line) = self.before.open.order.and_then(|order| self.open.remove(&order)) else { return };
        let line = std::os::unix::net::UnixStream::from(line);
        let line = line.set_nonblocking(true).and_then(|()| UnixStream::from_std(line));
        if let Ok(mut line) = line {
            tokio::spawn(async move { tell_outcome(&mut line, outcome).await });
        }
    }
}

/// Whether nobody holds the other end of this socket any more, after this time at the latest.
pub(super) fn has_hung_up(socket: &OwnedFd, patience: Duration) -> bool {
    let patience = PollTimeout::try_from(patience).unwrap_or(PollTimeout::ZERO);
    // What it has said and nobody reads is of no interest.
    let mut end = [PollFd::new(socket.as_fd(), PollFlags::empty())];
    poll(&mut end, patience).is_ok_and(|ended| ended > 0)
}
