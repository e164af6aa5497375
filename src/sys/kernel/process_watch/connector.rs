//! The kernel's process connector, which notifies every fork, exec, rename and exit on the host.

use std::io;
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::{MsgFlags, NetlinkAddr, bind, recv, send};
use socket2::{Domain, Protocol, Socket, Type};
use vrrpd_model::config::ReceiveBuffer;

use crate::kernel::sys::enlarge_receive_buffer;
use crate::kernel::{clock, netlink::set_receive_buffer};

/// The netlink protocol `NETLINK_CONNECTOR`.
const CONNECTOR: i32 = 11;
/// The process connector's ID (`CN_IDX_PROC` and `CN_VAL_PROC` are equal), which is also its multicast group.
const PROCESSES: u32 = 1;
/// `PROC_CN_MCAST_LISTEN`: the operation that subscribes to process events.
const LISTEN: u32 = 1;
/// Combined length of the `nlmsghdr` and `cn_msg` headers that start a process connector message.
const HEADERS: usize = 16 + 20;
const EVENT: usize = 16;
/// Offset of the `ack` field of `cn_msg`.
const ACKNOWLEDGED: usize = 16 + 12;
/// Receive buffer size, enough for a burst of forks. The kernel doubles it.
const RECEIVE_BUFFER: usize = 1 << 20;

/// A notification from the process connector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProcessEvent {
    Forked {
        parent: u32,
        child: u32,
    },
    /// The process has called `exec` or changed its name.
    Changed(u32),
    Exited(u32),
    /// The kernel's reply to a process connector subscription, which `number` identifies; `error` is 0 if it
    /// was accepted.
    Acknowledged {
        number: u32,
        error: i32,
    },
    /// The socket buffer overflowed, and process events were lost.
    Lost,
    /// A process connector event that does not affect process counts, such as one about a thread.
    Other,
}

/// A subscription to the process connector.
pub(super) struct Connector {
    socket: Socket,
    /// The number that identifies our process connector subscription, to tell its reply from other subscribers'.
    number: u32,
}

impl Connector {
    /// Subscribes to process events.
    ///
    /// # Errors
    /// The process is not in the initial network namespace, or lacks CAP_NET_ADMIN.
    pub(super) fn open(buffer_size: ReceiveBuffer) -> io::Result<Self> {
        let kind = Type::DGRAM.cloexec().nonblocking();
        let socket = Socket::new(Domain::from(libc::AF_NETLINK), kind, Some(Protocol::from(CONNECTOR)))?;
        enlarge_receive_buffer(&socket, RECEIVE_BUFFER)?;
        set_receive_buffer(&socket, buffer_size);
        bind(socket.as_raw_fd(), &NetlinkAddr::new(0, PROCESSES))?;
        let number = clock::unix_time().subsec_nanos();
        send(socket.as_raw_fd(), &subscription(number), MsgFlags::empty())?;
        Ok(Self { socket, number })
    }

    /// Discards notifications until the kernel acknowledges the subscription. Outside the initial PID and
    /// user namespaces the request is silently ignored, and any events that arrive are for other subscribers,
    /// with PIDs from another namespace.
    ///
    /// # Errors
    /// The kernel's error, or [`io::ErrorKind::TimedOut`] if no reply arrives within `timeout`.
    pub(super) fn await_ack(&self, timeout: Duration) -> io::Result<()> {
        let until = clock::now() + timeout;
        loop {
            match self.receive() {
                Some(ProcessEvent::Acknowledged { number, error }) if number == self.number => {
                    return if error == 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(error)) };
                }
                Some(_) => {}
                None => self.wait(until.since(clock::now()))?,
            }
            if clock::now() >= until {
                return Err(io::ErrorKind::TimedOut.into());
            }
        }
    }

    /// Blocks until a notification is queued, for at most `limit`.
    pub(super) fn wait(&self, limit: Duration) -> io::Result<()> {
        let limit = PollTimeout::try_from(limit).unwrap_or(PollTimeout::MAX);
        match poll(&mut [PollFd::new(self.socket.as_fd(), PollFlags::POLLIN)], limit) {
            Ok(_) | Err(Errno::EINTR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Reads the next event from the kernel's process connector without blocking.
    pub(super) fn receive(&self) -> Option<ProcessEvent> {
        let mut buffer = [0; 4096];
        match recv(self.socket.as_raw_fd(), &mut buffer, MsgFlags::empty()) {
            Ok(length) => Some(parse_event(buffer.get(..length)?)),
            Err(Errno::ENOBUFS) => Some(ProcessEvent::Lost),
            Err(_) => None,
        }
    }
}

fn subscription(number: u32) -> Vec<u8> {
    const DONE: u16 = 3;
    let words = |words: &[u32]| words.iter().flat_map(|word| word.to_ne_bytes()).collect::<Vec<u8>>();
    let halves = |halves: &[u16]| halves.iter().flat_map(|half| half.to_ne_bytes()).collect::<Vec<u8>>();
    let operation = words(&[LISTEN]);
    let length = HEADERS + operation.len();
    [
        words(&[u32::try_from(length).unwrap_or(0)]),
        halves(&[DONE, 0]),
        words(&[0, std::process::id()]),
        words(&[PROCESSES, PROCESSES, 0, number]),
        halves(&[u16::try_from(operation.len()).unwrap_or(0), 0]),
        operation,
    ]
    .concat()
}

/// Parses a datagram, which contains exactly one notification.
fn parse_event(datagram: &[u8]) -> ProcessEvent {
    const ACK: u32 = 0;
    const FORK: u32 = 0x1;
    const EXEC: u32 = 0x2;
    const COMM: u32 = 0x200;
    const EXIT: u32 = 0x8000_0000;
    let word = |at: usize| {
        let bytes = datagram.get(HEADERS + at..HEADERS + at + 4)?;
        Some(u32::from_ne_bytes(bytes.try_into().ok()?))
    };
    let data = |index: usize| word(EVENT + 4 * index).unwrap_or(0);
    let ack = datagram.get(ACKNOWLEDGED..ACKNOWLEDGED + 4).and_then(|bytes| bytes.try_into().ok());
    let (thread, process) = (data(0), data(1));
    match word(0) {
        // The kernel increments the number in its reply.
        Some(ACK) => ProcessEvent::Acknowledged {
            number: ack.map_or(0, u32::from_ne_bytes).wrapping_sub(1),
            error: data(0).cast_signed(),
        },
        // A fork event has the parent's thread ID and PID, then the child's.
        Some(FORK) if data(2) == data(3) => ProcessEvent::Forked { parent: process, child: data(3) },
        Some(EXEC) => ProcessEvent::Changed(process),
        Some(COMM) if thread == process => ProcessEvent::Changed(process),
        Some(EXIT) if thread == process => ProcessEvent::Exited(process),
        Some(_) | None => ProcessEvent::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_events_are_distinguished_from_thread_events() {
        let datagram = |words: [u32; 5]| {
            let [kind, data @ ..] = words;
            let head = [0_u8; HEADERS].to_vec();
            let event = [kind, 0, 0, 0].into_iter().chain(data).flat_map(u32::to_ne_bytes);
            head.into_iter().chain(event).collect::<Vec<u8>>()
        };
        let cases = [
            ([1, 7, 7, 8, 8], ProcessEvent::Forked { parent: 7, child: 8 }),
            ([1, 9, 7, 8, 7], ProcessEvent::Other),
            ([2, 9, 9, 0, 0], ProcessEvent::Changed(9)),
            ([0x200, 9, 9, 0, 0], ProcessEvent::Changed(9)),
            ([0x200, 10, 9, 0, 0], ProcessEvent::Other),
            ([0x8000_0000, 9, 9, 0, 0], ProcessEvent::Exited(9)),
            ([0x8000_0000, 10, 9, 0, 0], ProcessEvent::Other),
            ([0, 0, 0, 0, 0], ProcessEvent::Acknowledged { number: u32::MAX, error: 0 }),
            ([0, 1, 0, 0, 0], ProcessEvent::Acknowledged { number: u32::MAX, error: 1 }),
            ([4, 0, 0, 0, 0], ProcessEvent::Other),
        ];
        for (words, wanted) in cases {
            assert_eq!(parse_event(&datagram(words)), wanted, "{words:?}");
        }
        for length in 0..HEADERS + EVENT {
            assert_eq!(parse_event(&vec![0xff; length]), ProcessEvent::Other, "{length} bytes");
        }
    }
}
