//! The way back from a program that dies before it serves: while that one takes over in the process of the supervisor, the
//! program before it waits in a process of its own, with everything that is handed over open, and goes on from there.
//!
//! For systemd this process is the service meanwhile: else the end of the other one would be the end of the service.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::Stdio;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::unistd::{Pid, dup2_stdout};
use serde::{Deserialize, Serialize};
use vrrpd_sys::os::{self, Forked};

use super::handover::Handover;
use super::heritage::has_hung_up;
use super::json;
use crate::cli::exit;
use crate::daemon::ipc::channel;
use crate::daemon::ipc::vrrp::DISMISS_ROLLBACK;
use crate::daemon::process::exec;
use crate::daemon::process::role::{self, Role};
use crate::daemon::process::signals::end_ourselves;
use crate::daemon::systemd;

/// Time for this process to be there.
const START: Duration = Duration::from_secs(5);
/// Time for the other program to serve: its worker alone may take a minute to begin.
const PATIENCE: Duration = Duration::from_secs(120);
/// Between two signs of life for systemd.
const SIGN: u16 = 1000;
/// Time for this process to end.
const LAST_BREATH: Duration = Duration::from_secs(1);

/// Whom it waits for.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) struct Successor {
    /// The process of the supervisor.
    process: i32,
    version: String,
}

/// Lets one wait while `version` takes over, which is told the same as `handover`; answers the text of that.
pub(super) fn post(handover: &mut Handover, left: &mut exec::LeftOpen, version: &str) -> io::Result<File> {
    let successor = Successor { process: Pid::this().as_raw(), version: version.to_owned() };
    let ((mut child, letter), mut line) = Role::Fallback(successor).start(|mut command, line| {
        handover.open.fallback = Some(left.leave(line)?);
        let letter = exec::letter(&json::text(handover)?)?;
        Ok((command.as_std_mut().stdout(Stdio::from(letter.try_clone()?)).spawn()?, letter))
    })?;
    // Its own child is who waits, so that systemd sees the end of that one if it comes to serve.
    child.wait()?;
    line.set_read_timeout(Some(START))?;
    systemd::is_served_by(channel::read(&mut line)?);
    Ok(letter)
}

/// Ends the one at the other end: nobody has to go on in the place of this process. For systemd that is the service again.
pub(super) fn dismiss(line: OwnedFd) {
    let mut line = UnixStream::from(line);
    let told = line.set_read_timeout(Some(LAST_BREATH)).and_then(|()| line.write_all(&DISMISS_ROLLBACK));
    // Until it has told systemd, which listens to nobody else.
    drop(told.and_then(|()| line.read(&mut [0])));
}

/// Waits until the other program serves, or goes on if that one ends before.
pub(in crate::daemon) fn run(successor: &Successor) -> u8 {
    match os::split() {
        Ok(Forked::Child) => {}
        Ok(Forked::Parent(_)) => return exit::OK,
        Err(_) => return exit::FATAL,
    }
    let Some(letter) = exec::letter_in(io::stdout()) else { return exit::FATAL };
    let waited = role::supervisor().and_then(|line| wait(line, &letter, successor));
    let Ok(Some(why)) = waited else { return exit::OK };
    // It only comes back when it fails. The worker has lost its last supervisor then, and gives everything up in order.
    drop(go_on(&letter, &why));
    exit::FATAL
}

/// Answers why the other program does not serve, if somebody has to.
fn wait(mut line: UnixStream, letter: &[u8], successor: &Successor) -> io::Result<Option<String>> {
    if let Ok(Handover { open, .. }) = Handover::read(letter)
        && let Some(other_end) = open.fallback
    {
        // It was left open for the other program alone.
        drop(os::left_open(other_end));
    }
    channel::write(&mut line, &std::process::id())?;
    let signals = SignalFd::with_flags(&SigSet::all(), SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?;
    let process = Pid::from_raw(successor.process);
    let (until, mut is_to_end) = (Instant::now() + PATIENCE, false);
    loop {
        let mut woken = [&line.as_fd(), &signals.as_fd()].map(|open| PollFd::new(*open, PollFlags::POLLIN));
        match poll(&mut woken, PollTimeout::from(SIGN)) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
        let has_news = woken[0].any().unwrap_or(false);
        systemd::alive();
        while let Ok(Some(signal)) = signals.read_signal() {
            // systemd sends them to the process that it takes for the service.
            let number = signal.ssi_signo.cast_signed();
            is_to_end |= [libc::SIGTERM, libc::SIGINT].contains(&number);
            os::pass_on(number, process);
        }
        if has_news {
            let is_dismissed = line.read(&mut [0]).is_ok_and(|read| read > 0);
            if is_dismissed {
                systemd::is_served_by(successor.process.cast_unsigned());
                return Ok(None);
            }
            if is_to_end {
                // There may be no worker left to release the VIPs. The signal stays pending for the old version, which does.
                end_ourselves();
            }
            return Ok(Some(format!("{} ended before it served", successor.version)));
        }
        if Instant::now() >= until {
            let _ = kill(process, Signal::SIGKILL);
            // Its worker must find this process still waiting, or it would release the VIPs.
            has_hung_up(&line.into(), LAST_BREATH);
            return Ok(Some(format!("{} did not serve in {} s", successor.version, PATIENCE.as_secs())));
        }
    }
}

/// Becomes the program from before.
fn go_on(letter: &[u8], why: &str) -> io::Result<()> {
    let Handover { open, .. } = Handover::read(letter).map_err(io::Error::other)?;
    let mut text: serde_json::Value = serde_json::from_slice(letter)?;
    text["failed"] = format!("{why}; the daemon is process {} now", std::process::id()).into();
    text["open"]["fallback"] = serde_json::Value::Null;
    dup2_stdout(File::open("/dev/null")?)?;
    Err(exec::become_program(open.program, &exec::letter(&json::text(&text)?)?))
}
