//! The first process of a container inherits every process that its parent left, and has to take note of its end: else
//! each hook that starts something in the background leaves a zombie.
//!
//! The daemon therefore runs as a child of that process, which passes signals on to it and ends as it does.

use nix::errno::Errno;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, alarm, getpid};
use tracing::error;
use vrrpd_sys::os::{self, Forked};

use crate::cli::exit;

/// Seconds for a worker whose supervisor was killed to give everything up: the container ends with us.
const LAST_WORDS: u32 = 5;

/// As the first process, lets a child go on and answers its exit status when it has ended; `None` for everybody else.
pub(super) fn look_after_daemon() -> Option<u8> {
    if getpid() != Pid::from_raw(1) {
        return None;
    }
    match os::split() {
        Ok(Forked::Parent(daemon)) => Some(until_it_ends(daemon)),
        Ok(Forked::Child) => None,
        Err(error) => {
            error!("cannot start a process: {error}");
            Some(exit::FATAL)
        }
    }
}

fn until_it_ends(daemon: Pid) -> u8 {
    let mut status = None;
    loop {
        let signal = os::next_signal();
        if signal != libc::SIGCHLD {
            if status.is_some() && signal == libc::SIGALRM {
                break;
            }
            os::pass_on(signal, daemon);
            continue;
        }
        loop {
            match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
                Ok(WaitStatus::Exited(pid, code)) if pid == daemon => {
                    return u8::try_from(code).unwrap_or(exit::FATAL);
                }
                Ok(WaitStatus::Signaled(pid, signal, _)) if pid == daemon => {
                    status = u8::try_from(128 + signal as i32).ok();
                    alarm::set(LAST_WORDS);
                }
                Ok(WaitStatus::StillAlive) => break,
                Ok(_) | Err(Errno::EINTR) => {}
                // Nobody is left.
                Err(_) => return status.unwrap_or(exit::FATAL),
            }
        }
    }
    status.unwrap_or(exit::FATAL)
}
