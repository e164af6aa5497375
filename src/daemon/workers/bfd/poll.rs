//! Waits for several sockets with one `ppoll` call.

use std::io;
use std::os::fd::BorrowedFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, ppoll};

/// Waits at most `timeout` for one of the sockets. Returns for each of them whether it is ready.
pub(super) fn wait<'s>(
    sockets: impl Iterator<Item = (BorrowedFd<'s>, PollFlags)>,
    timeout: Duration,
) -> io::Result<Vec<bool>> {
    let mut watched: Vec<_> = sockets.map(|(socket, flags)| PollFd::new(socket, flags)).collect();
    match ppoll(&mut watched, Some(timeout.into()), None) {
        Ok(_) | Err(Errno::EINTR) => Ok(watched.iter().map(|socket| socket.any().unwrap_or(true)).collect()),
        Err(error) => Err(error.into()),
    }
}
