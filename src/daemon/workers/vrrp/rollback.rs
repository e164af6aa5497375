//! The VRRP process's connection to the rollback process while an upgrade is unconfirmed.
//!
//! If the supervisor dies, exactly one of these two processes must take care of the VIPs. The rollback
//! process acts when every copy of this socket is closed and it has not been dismissed, so the VRRP process
//! alone decides: it either dismisses the rollback process and shuts down cleanly, or exits and leaves
//! everything in place.

use std::io::Write;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;

use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, recv};

use crate::daemon::ipc::vrrp::DISMISS_ROLLBACK;

/// A copy of the supervisor's socket to the process that rolls back a failed upgrade.
pub(super) struct Rollback(UnixStream);

impl Rollback {
    pub(super) fn new(socket: OwnedFd) -> Self {
        Self(socket.into())
    }

    /// Whether the rollback process is alive and will take over when this process exits.
    pub(super) fn is_waiting(&self) -> bool {
        recv(self.0.as_raw_fd(), &mut [0], MsgFlags::MSG_PEEK | MsgFlags::MSG_DONTWAIT) == Err(Errno::EAGAIN)
    }

    /// Tells the process that would roll back a failed upgrade to exit without doing so.
    pub(super) fn dismiss(mut self) {
        // The supervisor may have dismissed it already.
        let _ = self.0.write_all(&DISMISS_ROLLBACK);
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[test]
    fn the_rollback_process_waits_for_the_decision_of_the_worker() {
        for (is_confirmed, expected) in [(true, &DISMISS_ROLLBACK[..]), (false, &[])] {
            let (supervisor, mut process) = UnixStream::pair().unwrap();
            let rollback = Rollback::new(supervisor.try_clone().unwrap().into());
            drop(supervisor);
            assert!(rollback.is_waiting());
            if is_confirmed {
                rollback.dismiss()
            } else {
                drop(rollback)
            }
            let mut received = Vec::new();
            process.read_to_end(&mut received).unwrap();
            assert_eq!(received, expected);
        }
    }

    #[test]
    fn a_dead_rollback_process_is_not_relied_on() {
        let (socket, process) = UnixStream::pair().unwrap();
        process.shutdown(std::net::Shutdown::Both).unwrap();
        assert!(!Rollback::new(socket.into()).is_waiting());
    }
}
