//! Detaches the daemon from its terminal and reports the result of the start to the process that launched it.

use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::signal::SigSet;
use nix::unistd::daemon;
use vrrpd_sys::log::LogHandle;
use vrrpd_sys::os::{Forked, split};

use super::signals;
use crate::cli::exit;

/// Who started the daemon, and waits to hear how that went.
#[derive(Default)]
pub(in crate::daemon) struct Caller {
    /// The process that a daemon in the background came from.
    waits: Option<UnixStream>,
    /// Tells errors until then.
    log: Option<LogHandle>,
}

impl Caller {
    /// How long it may take to answer: somebody may have stopped it.
    const PATIENCE: Duration = Duration::from_secs(1);

    /// One that reads errors in this log.
    pub(in crate::daemon) fn reads(self, log: Option<&LogHandle>) -> Self {
        Self { log: log.cloned(), ..self }
    }

    /// Says why nothing runs, where the log has it from somebody else.
    pub(in crate::daemon) fn hear(&self, why: &str) {
        self.log.iter().for_each(|log| log.tell_caller(why));
    }

    /// Lets it go on with this exit status; only the first word counts. False when somebody has ended it before.
    pub(in crate::daemon) fn tell(&mut self, status: u8) -> bool {
        self.log.take().iter().for_each(LogHandle::leave_caller);
        self.waits.take().is_none_or(|caller| Self::hears(caller, status).unwrap_or(false))
    }

    fn hears(mut caller: UnixStream, status: u8) -> io::Result<bool> {
        caller.write_all(&[status])?;
        let mut answer = [PollFd::new(caller.as_fd(), PollFlags::POLLIN)];
        let stands_still = ppoll(&mut answer, Some(Self::PATIENCE.into()), Some(SigSet::all()))? == 0;
        Ok(stands_still || caller.read(&mut [0])? > 0)
    }
}

/// Leaves the terminal: returns in a child that has none, while the calling process waits for [`Caller::tell`] and ends.
pub(in crate::daemon) fn to_background() -> io::Result<Caller> {
    let (ours, theirs) = UnixStream::pair()?;
    if let Forked::Parent(_) = split()? {
        drop(ours);
        std::process::exit(until_told(theirs).unwrap_or(exit::FATAL).into());
    }
    drop(theirs);
    daemon(false, false)?;
    Ok(Caller { waits: Some(ours), log: None })
}

/// A signal may end us while there is nothing to hear, and not when we have answered: then the daemon serves. Without a
/// word it has died.
fn until_told(mut daemon: UnixStream) -> io::Result<u8> {
    let mut asked = [PollFd::new(daemon.as_fd(), PollFlags::POLLIN)];
    ppoll(&mut asked, None, Some(signals::all_but_ends()))?;
    let mut status = [exit::FATAL];
    daemon.read_exact(&mut status)?;
    // One that has waited for this for too long serves without it.
    let _served_already = daemon.write_all(&[0]);
    Ok(status[0])
}
