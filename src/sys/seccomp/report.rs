//! The socket on which processes report blocked system calls to the main process.
//!
//! All processes share one sending end. A report therefore needs no forwarding, and arrives even if its sender, such as
//! an etcd client, has already exited.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::sync::OnceLock;

use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, send};
use tokio::net::UnixDatagram;

use super::profile::Profile;

/// The sending end of the report socket. It is global because a signal handler uses it.
static SOCKET: OnceLock<OwnedFd> = OnceLock::new();

/// Stands in for the profile in an encoded [`Report::Unavailable`].
const NO_PROFILE: i32 = -1;

/// Two 32-bit integers: the profile and the system call, or [`NO_PROFILE`] and the error number.
type Encoded = [[u8; 4]; 2];

/// Sets the socket on which this process sends its reports. Only the first call has an effect.
pub fn set_report_socket(socket: OwnedFd) {
    drop(SOCKET.set(socket));
}

/// Returns the socket on which this process sends its reports, so that it can be passed to a child process.
pub fn report_socket() -> Option<BorrowedFd<'static>> {
    SOCKET.get().map(AsFd::as_fd)
}

/// A message about a seccomp filter. Its sender is unprivileged, so the content is untrusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Report {
    /// The filter of a process has blocked the system call with this number.
    Blocked(Profile, i32),
    /// The kernel has refused to install a filter.
    Unavailable(Errno),
}

impl Report {
    /// Sends the report without blocking, and returns whether that succeeded. Async-signal-safe.
    pub(super) fn send(self) -> bool {
        let flags = MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL;
        SOCKET
            .get()
            .is_some_and(|socket| send(socket.as_raw_fd(), self.encode().as_flattened(), flags).is_ok())
    }

    fn encode(self) -> Encoded {
        let fields = match self {
            Self::Blocked(profile, call) => [profile as i32, call],
            Self::Unavailable(error) => [NO_PROFILE, error as i32],
        };
        fields.map(i32::to_ne_bytes)
    }

    pub(super) fn decode(encoded: Encoded) -> Option<Self> {
        match encoded.map(i32::from_ne_bytes) {
            [NO_PROFILE, error] => Some(Self::Unavailable(Errno::from_raw(error))),
            [profile, call] => Some(Self::Blocked(Profile::from_number(profile)?, call)),
        }
    }
}

/// The receiving end of the report socket.
#[derive(Debug)]
pub struct Reports(UnixDatagram);

impl Reports {
    /// Creates the report socket, and returns its sending end for [`set_report_socket`]. Requires a tokio runtime.
    pub fn open() -> io::Result<(Self, OwnedFd)> {
        let (receiver, sender) = std::os::unix::net::UnixDatagram::pair()?;
        receiver.set_nonblocking(true)?;
        Ok((Self(UnixDatagram::from_std(receiver)?), sender.into()))
    }

    /// Waits for the next datagram. Returns `None` if it is not a valid report. Cancel-safe.
    pub async fn next(&self) -> Option<Report> {
        let mut encoded = Encoded::default();
        let len = self.0.recv(encoded.as_flattened_mut()).await.ok()?;
        Report::decode(encoded).filter(|_| len == size_of::<Encoded>())
    }
}
