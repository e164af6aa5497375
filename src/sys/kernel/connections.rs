//! Connections that are being opened, all waited for together: a task for each would take more than the connection itself.

use std::collections::BTreeSet;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use rustc_hash::FxHashMap;
use socket2::SockRef;
use vrrpd_model::units::Instant;

use super::sys::Watched;

/// Connections that one look names.
const LOOK: usize = 64;
/// Nearly every connection is open by then. One look at all that began together costs less than to have each announced.
const SOON: Duration = Duration::from_millis(10);

/// Those that have begun and not ended, each with its number and whatever else is known of it.
pub struct Connections<T> {
    /// Those that nobody has looked at, and when to.
    young: Vec<(u32, Opening<T>)>,
    look_at: Option<Instant>,
    epoll: Watched<Epoll>,
    /// Those that take longer; the kernel announces them.
    slow: FxHashMap<u32, Opening<T>>,
    late: BTreeSet<(Instant, u32)>,
}

struct Opening<T> {
    socket: OwnedFd,
    until: Instant,
    known: T,
}

/// What became of a connection: open, refused or, without an error, not open in time.
pub(super) type Connected = Result<(), Option<io::Error>>;

impl<T> Connections<T> {
    /// None yet. Needs the runtime that will wait for them.
    ///
    /// # Errors
    /// The kernel's refusal: no descriptor left.
    pub fn new() -> io::Result<Self> {
        let epoll = Watched::new(Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?)?;
        let (slow, late) = (FxHashMap::default(), BTreeSet::new());
        Ok(Self { young: Vec::new(), look_at: None, epoll, slow, late })
    }

    /// Waits for a connection that has begun on `socket` too, until then. It is closed at its end. No other one may have
    /// this number.
    pub fn add(&mut self, now: Instant, number: u32, socket: OwnedFd, until: Instant, known: T) {
        self.young.push((number, Opening { socket, until, known }));
        let soon = until.min(now + SOON);
        self.look_at = Some(self.look_at.map_or(soon, |at| at.min(soon)));
    }

    /// Closes one.
    pub fn remove(&mut self, number: u32) {
        if self.take(number).is_none() {
            self.young.retain(|(young, _)| *young != number);
        }
    }

    /// When to call [`Self::ended`] at the latest.
    pub fn deadline(&self) -> Option<Instant> {
        let late = self.late.first().map(|(until, _)| *until);
        self.look_at.into_iter().chain(late).min()
    }

    /// Until one that takes long has ended. Cancel-safe.
    ///
    /// # Errors
    /// The runtime's when it shuts down.
    pub async fn ready(&self) -> io::Result<()> {
        self.epoll.readable().await
    }

    /// Those that have ended by now; they are closed.
    pub fn ended(&mut self, now: Instant) -> Vec<(u32, T, Connected)> {
        let mut ended = Vec::new();
        if self.look_at.is_some_and(|at| at <= now) {
            self.look_at_young(now, &mut ended);
        }
        self.look_at_slow(&mut ended);
        while let Some((_, number)) = self.late.first().copied().filter(|(until, _)| *until <= now) {
            ended.extend(self.take(number).map(|opening| (number, opening.known, Err(None))));
        }
        ended
    }

    fn look_at_young(&mut self, now: Instant, ended: &mut Vec<(u32, T, Connected)>) {
        self.look_at = None;
        let young = std::mem::take(&mut self.young);
        let sockets = young.iter().map(|(_, opening)| opening.socket.as_fd());
        let mut look: Vec<_> = sockets.map(|socket| PollFd::new(socket, PollFlags::POLLOUT)).collect();
        // Whatever it is that went wrong, the kernel tells of each by itself then.
        let _ = poll(&mut look, PollTimeout::ZERO);
        let seen: Vec<PollFlags> =
            look.iter().map(|one| one.revents().unwrap_or(PollFlags::empty())).collect();
        for ((number, opening), seen) in young.into_iter().zip(seen) {
            if !seen.is_empty() {
                let has_failed = seen.intersects(PollFlags::POLLERR | PollFlags::POLLHUP);
                ended.push((number, opening.known, outcome(&opening.socket, has_failed)));
                continue;
            }
            let event = EpollEvent::new(EpollFlags::EPOLLOUT, number.into());
            if self.epoll.get().add(&opening.socket, event).is_err() && opening.until > now {
                // There is no room for more; another look does as well.
                self.add(now, number, opening.socket, opening.until, opening.known);
                continue;
            }
            self.late.insert((opening.until, number));
            self.slow.insert(number, opening);
        }
    }

    fn look_at_slow(&mut self, ended: &mut Vec<(u32, T, Connected)>) {
        let mut ready = [EpollEvent::empty(); LOOK];
        loop {
            let found = match self.epoll.get().wait(&mut ready, EpollTimeout::ZERO) {
                Err(Errno::EINTR) => continue,
                found => found.unwrap_or(0),
            };
            if found == 0 {
                return self.epoll.drained();
            }
            for event in &ready[..found] {
                let Ok(number) = u32::try_from(event.data()) else { continue };
                let Some(Opening { socket, known, .. }) = self.take(number) else { continue };
                let has_failed = event.events().intersects(EpollFlags::EPOLLERR | EpollFlags::EPOLLHUP);
                ended.push((number, known, outcome(&socket, has_failed)));
            }
        }
    }

    /// Takes out one that takes long.
    fn take(&mut self, number: u32) -> Option<Opening<T>> {
        let opening = self.slow.remove(&number)?;
        self.late.remove(&(opening.until, number));
        // To close it is not enough: a program that is being started holds it too until it runs, which a dead file server
        // can make long, and it would be told of again and again.
        let _ = self.epoll.get().delete(&opening.socket);
        Some(opening)
    }
}

fn outcome(socket: &OwnedFd, has_failed: bool) -> Connected {
    let error = if has_failed { SockRef::from(socket).take_error() } else { Ok(None) };
    match error {
        Ok(None) => Ok(()),
        // It was open: some servers end at once what says nothing to them.
        Ok(Some(error)) if matches!(error.raw_os_error(), Some(libc::ECONNRESET | libc::EPIPE)) => Ok(()),
        Ok(Some(error)) | Err(error) => Err(Some(error)),
    }
}

#[cfg(test)]
mod tests {
    use std::net::{SocketAddr, TcpListener};
    use std::time::Duration;

    use socket2::{Domain, Socket, Type};

    use super::*;
    use crate::kernel::now;

    fn connect(to: SocketAddr) -> OwnedFd {
        let socket = Socket::new(Domain::for_address(to), Type::STREAM.nonblocking(), None).unwrap();
        // It is under way.
        let _ = socket.connect(&to.into());
        socket.into()
    }

    #[tokio::test]
    async fn one_that_somebody_else_holds_too_ends_once() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let here = listener.local_addr().unwrap();
        let mut connections = Connections::new().unwrap();
        let socket = connect(here);
        let _held = socket.try_clone().unwrap();
        connections.add(now(), 1, socket, now() + Duration::from_secs(60), ());
        let soon = connections.deadline().unwrap();
        assert!(matches!(connections.ended(soon)[..], [(1, (), Ok(()))]));
        assert!(connections.ended(soon).is_empty());
    }

    #[tokio::test]
    async fn each_connection_opens_is_refused_or_late() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let here = listener.local_addr().unwrap();
        let reserved = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        reserved.bind(&"127.0.0.1:0".parse::<SocketAddr>().unwrap().into()).unwrap();
        let nobody = reserved.local_addr().unwrap().as_socket().unwrap();
        let (mut connections, later) = (Connections::new().unwrap(), now() + Duration::from_secs(60));
        for number in 0..100 {
            let to = if number % 2 == 0 { here } else { nobody };
            connections.add(now(), number, connect(to), later, to);
        }
        connections.remove(98);
        let ended = connections.ended(connections.deadline().unwrap());
        assert_eq!(ended.len(), 99);
        for (number, to, connected) in ended {
            assert_eq!(to == here, number % 2 == 0);
            let error = connected.err().flatten().map(|error| error.kind());
            assert_eq!(error, (number % 2 == 1).then_some(io::ErrorKind::ConnectionRefused), "{number}");
        }
        assert_eq!(connections.deadline(), None);
    }

    #[tokio::test]
    async fn one_that_the_server_resets_at_once_was_open() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut connections = Connections::new().unwrap();
        let socket = connect(listener.local_addr().unwrap());
        let accepted = Socket::from(listener.accept().unwrap().0);
        accepted.set_linger(Some(Duration::ZERO)).unwrap();
        drop(accepted);
        connections.add(now(), 1, socket, now() + Duration::from_secs(60), ());
        assert!(matches!(connections.ended(connections.deadline().unwrap())[..], [(1, (), Ok(()))]));
    }

    #[tokio::test]
    async fn one_that_takes_long_is_announced_by_the_kernel_or_late() {
        // The kernel answers nobody while one waits to be accepted.
        let full = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        full.bind(&"127.0.0.1:0".parse::<SocketAddr>().unwrap().into()).unwrap();
        full.listen(0).unwrap();
        let to = full.local_addr().unwrap().as_socket().unwrap();
        let _first = connect(to);
        let mut connections = Connections::new().unwrap();
        let (begun, later) = (now(), now() + Duration::from_secs(60));
        connections.add(begun, 7, connect(to), begun, "late");
        connections.add(begun, 8, connect(to), later, "cancelled");
        connections.add(begun, 9, connect(to), later, "open in the end");
        assert_eq!(connections.deadline(), Some(begun));
        assert!(matches!(connections.ended(begun)[..], [(7, "late", Err(None))]));
        connections.remove(8);
        assert_eq!(connections.deadline(), Some(later));
        full.accept().unwrap();
        connections.ready().await.unwrap();
        assert!(matches!(connections.ended(now())[..], [(9, "open in the end", Ok(()))]));
        assert_eq!(connections.deadline(), None);
    }
}
