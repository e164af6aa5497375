//! Runs as pid 1 in a container.
//!
//! Pid 1 inherits orphaned processes and must reap them, or every notify script that starts a background job
//! leaves a zombie. The daemon therefore runs as a child of pid 1, which forwards signals to it and exits
//! with its status.

use std::process::ExitCode;

use crate::exit::Exit;
use nix::errno::Errno;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, alarm, getpid};
use tracing::error;
use vrrpd_sys::os::{self, Forked};

/// Seconds that pid 1 stays alive after the supervisor was killed, so that the VRRP process can release its
/// VIPs before the container ends.
const RELEASE_SECONDS: u32 = 5;

/// If this process is pid 1, forks, reaps processes until the child exits and returns the child's exit
/// status. Returns `None` in the child and in any process other than pid 1.
pub(super) fn run_as_init() -> Option<ExitCode> {
    if getpid() != Pid::from_raw(1) {
        return None;
    }
    match os::fork_process() {
        Ok(Forked::Parent(daemon)) => {
            Some(reap_until_exit(daemon).map_or(Exit::Failure.into(), ExitCode::from))
        }
        Ok(Forked::Child) => None,
        Err(error) => {
            error!("cannot start the daemon as a child of PID 1: {error}");
            Some(Exit::Failure.into())
        }
    }
}

/// Forwards signals to the daemon and reaps all processes. Returns the daemon's exit status, or 128 plus the number of the
/// signal that killed it.
fn reap_until_exit(daemon: Pid) -> Option<u8> {
    let mut status = None;
    loop {
        let signal = os::next_signal();
        if signal != libc::SIGCHLD {
            if status.is_some() && signal == libc::SIGALRM {
                return status;
            }
            os::send_signal(signal, daemon);
            continue;
        }
        loop {
            match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
                Ok(WaitStatus::Exited(pid, code)) if pid == daemon => return u8::try_from(code).ok(),
                Ok(WaitStatus::Signaled(pid, signal, _)) if pid == daemon => {
                    status = u8::try_from(128 + signal as i32).ok();
                    alarm::set(RELEASE_SECONDS);
                }
                Ok(WaitStatus::StillAlive) => break,
                Ok(_) | Err(Errno::EINTR) => {}
                // No children are left.
                Err(_) => return status,
            }
        }
    }
}
