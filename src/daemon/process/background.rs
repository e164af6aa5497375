//! Detaches the daemon from its terminal and reports the result of the start to the process that launched it.

use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::signal::SigSet;
use nix::unistd::daemon;
use vrrpd_sys::log::LogHandle;
use vrrpd_sys::os::{Forked, fork_process};

use super::signals;
use crate::exit::Exit;

/// A handle to the foreground process that launched the daemon and waits for the result of its startup.
#[derive(Default)]
pub(crate) struct Caller {
    /// The socket to the foreground process, if the daemon has forked into the background.
    socket: Option<UnixStream>,
    /// The log, which copies errors to the launching terminal until the startup is complete.
    log: Option<LogHandle>,
}

impl Caller {
    /// Timeout for the foreground process to acknowledge the startup status; that process may have been
    /// suspended.
    const ACK_TIMEOUT: Duration = Duration::from_secs(1);

    /// Sets the log whose errors are copied to the launching terminal during the startup.
    pub(crate) fn with_log(self, log: Option<&LogHandle>) -> Self {
        Self { log: log.cloned(), ..self }
    }

    /// Prints a startup error on the launching terminal. Another process has already logged it.
    pub(crate) fn show_error(&self, message: &str) {
        if let Some(log) = &self.log {
            log.write_to_caller(message);
        }
    }

    /// Makes the foreground process exit with `status`; only the first call has an effect. Returns false if
    /// that process has been killed.
    pub(crate) fn report_status(&mut self, status: Exit) -> bool {
        if let Some(log) = self.log.take() {
            log.detach_caller();
        }
        self.socket.take().is_none_or(|caller| Self::send_status(caller, status).unwrap_or(false))
    }

    fn send_status(mut caller: UnixStream, status: Exit) -> io::Result<bool> {
        caller.write_all(&[status.code()])?;
        let mut acknowledgement = [PollFd::new(caller.as_fd(), PollFlags::POLLIN)];
        let is_suspended =
            ppoll(&mut acknowledgement, Some(Self::ACK_TIMEOUT.into()), Some(SigSet::all()))? == 0;
        Ok(is_suspended || caller.read(&mut [0])? > 0)
    }
}

/// Forks into the background and returns in the child, which has no terminal. The parent waits for the status
/// of the startup and exits with it.
pub(crate) fn to_background() -> io::Result<Caller> {
    let (ours, theirs) = UnixStream::pair()?;
    if let Forked::Parent(_) = fork_process()? {
        drop(ours);
        std::process::exit(wait_for_status(theirs).unwrap_or(Exit::Failure.code()).into());
    }
    drop(theirs);
    daemon(false, false)?;
    Ok(Caller { socket: Some(ours), log: None })
}

/// Waits in the foreground process for the status of the startup. An error means that the daemon has died.
///
/// SIGTERM and SIGINT can terminate this process only during the wait, not after it has acknowledged the
/// status.
fn wait_for_status(mut daemon: UnixStream) -> io::Result<u8> {
    let mut readable = [PollFd::new(daemon.as_fd(), PollFlags::POLLIN)];
    ppoll(&mut readable, None, Some(signals::all_but_termination()))?;
    let mut status = [Exit::Failure.code()];
    daemon.read_exact(&mut status)?;
    // A write error means that the daemon has stopped waiting for the acknowledgement.
    let _ignored = daemon.write_all(&[0]);
    Ok(status[0])
}
