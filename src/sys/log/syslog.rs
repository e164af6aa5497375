//! Sends messages to `/dev/log` (RFC 3164), which is a datagram socket or, with syslog-ng's `unix-stream`, a
//! stream socket.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use nix::poll::PollTimeout;
use socket2::{Domain, SockAddr, Socket, Type};

use super::sink::{Sink, has_room};

/// A non-blocking connection to syslog, which reconnects after the syslog daemon restarts.
pub(super) struct Syslog {
    path: PathBuf,
    connection: Option<Connection>,
}

impl Syslog {
    pub(super) const PATH: &'static str = "/dev/log";

    pub(super) fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), connection: Connection::open(path).ok() }
    }

    fn send(&mut self, line: &[u8]) -> io::Result<()> {
        self.connection.as_mut().ok_or(ErrorKind::NotConnected)?.send(line)
    }
}

impl Sink for Syslog {
    fn offer(&mut self, line: &[u8]) -> bool {
        match self.send(line) {
            Ok(()) => true,
            // The daemon is alive but slow, so reconnecting would not help.
            Err(error) if is_full(&error) => false,
            // Reconnect; the daemon may now use the other socket type.
            Err(_) => {
                self.connection = Connection::open(&self.path).ok();
                self.send(line).is_ok()
            }
        }
    }

    fn wait(&self, timeout: PollTimeout) {
        if let Some(connection) = &self.connection {
            has_room(&connection.socket, timeout);
        }
    }
}

fn is_full(error: &io::Error) -> bool {
    error.kind() == ErrorKind::WouldBlock || error.raw_os_error() == Some(libc::ENOBUFS)
}

/// A connection to syslog, of the socket type that the daemon listens on.
struct Connection {
    socket: Socket,
    /// The unsent end of a partly written syslog message, which must precede any other. `None` for a datagram socket.
    rest: Option<Vec<u8>>,
}

impl Connection {
    /// The terminator of a message on a stream socket, as in syslog(3).
    const END: u8 = 0;

    fn open(path: &Path) -> io::Result<Self> {
        let connect = |kind: Type| {
            // `connect` must not block when the daemon's accept queue is full.
            let socket = Socket::new(Domain::UNIX, kind.nonblocking(), None)?;
            socket.connect(&SockAddr::unix(path)?)?;
            io::Result::Ok(Self { socket, rest: (kind == Type::STREAM).then(Vec::new) })
        };
        match connect(Type::DGRAM) {
            Err(error) if error.raw_os_error() == Some(libc::EPROTOTYPE) => connect(Type::STREAM),
            result => result,
        }
    }

    fn send(&mut self, line: &[u8]) -> io::Result<()> {
        let send = |bytes: &[u8]| self.socket.send_with_flags(bytes, libc::MSG_NOSIGNAL);
        let Some(rest) = &mut self.rest else { return send(line).map(drop) };
        while !rest.is_empty() {
            let written = send(rest)?;
            rest.drain(..written);
        }
        let message = [line, &[Self::END]].concat();
        *rest = message[send(&message)?..].to_vec();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::net::Shutdown;
    use std::os::unix::net::{UnixDatagram, UnixListener};

    use super::*;

    fn received(log: &UnixDatagram) -> String {
        let mut buffer = [0; 256];
        let length = log.recv(&mut buffer).unwrap();
        String::from_utf8(buffer[..length].to_vec()).unwrap()
    }

    #[test]
    fn a_restarted_log_is_found_again() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("log");
        let mut syslog = Syslog::new(&path);
        assert!(!syslog.offer(b"too early"), "no listener yet");
        let first = UnixDatagram::bind(&path).unwrap();
        assert!(syslog.offer(b"one"));
        assert_eq!(received(&first), "one");
        // Dropping the socket is not enough: a child of another test may briefly hold a copy.
        first.shutdown(Shutdown::Both).unwrap();
        std::fs::remove_file(&path).unwrap();
        assert!(!syslog.offer(b"no listener"));
        let second = UnixDatagram::bind(&path).unwrap();
        assert!(syslog.offer(b"two"));
        assert_eq!(received(&second), "two");
    }

    #[test]
    fn a_log_that_listens_with_a_stream_gets_whole_messages_and_may_change_its_kind() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("log");
        let datagrams = UnixDatagram::bind(&path).unwrap();
        let mut syslog = Syslog::new(&path);
        datagrams.shutdown(Shutdown::Both).unwrap();
        std::fs::remove_file(&path).unwrap();
        let log = UnixListener::bind(&path).unwrap();
        assert!(syslog.offer(b"0"), "it is found again");
        let (stream, _) = log.accept().unwrap();
        let line = [b'x'; 3000];
        let taken = (0..100_000).take_while(|_| syslog.offer(&line)).count();
        assert!((1..100_000).contains(&taken), "a stalled syslog does not block");
        let mut messages = BufReader::new(stream).split(0).map(Result::unwrap);
        assert_eq!(messages.next().unwrap(), b"0");
        assert!((0..taken / 2).all(|_| messages.next().unwrap() == line));
        assert!(syslog.offer(b"later"), "and works again once it is read");
        drop(syslog);
        let rest: Vec<Vec<u8>> = messages.collect();
        assert_eq!(rest.last().unwrap(), b"later");
        assert!(rest[..rest.len() - 1].iter().all(|message| *message == line), "none is torn");
        drop(log);
        std::fs::remove_file(&path).unwrap();
    }

    #[test]
    fn stalled_syslog_does_not_block() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("log");
        let log = UnixDatagram::bind(&path).unwrap();
        let mut syslog = Syslog::new(&path);
        let taken = (0..100_000).take_while(|_| syslog.offer(b"line")).count();
        assert!(taken < 100_000, "the queue of a socket is finite");
        assert_eq!(received(&log), "line");
        assert!(syslog.offer(b"line"), "and works again once it is read");
    }
}
