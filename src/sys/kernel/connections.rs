//! Waits for many non-blocking TCP connects at once. A task per `TCP_CHECK` would cost more than the
//! connection itself.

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

/// Maximum number of events per `epoll_wait` call.
const MAX_EVENTS: usize = 64;
/// Delay before new connections are polled. Nearly all are established by then, and one `poll` for all is
/// cheaper than registering each with epoll.
const FIRST_POLL_DELAY: Duration = Duration::from_millis(10);

/// TCP connections in progress, each with an ID and caller data of type `T`.
pub struct Connections<T> {
    /// TCP connects in progress that have not been polled for completion yet; their first poll is at `poll_at`.
    unpolled: Vec<(u32, Connecting<T>)>,
    poll_at: Option<Instant>,
    epoll: Watched<Epoll>,
    /// TCP connects that had not completed when they were first polled, and are now watched with epoll.
    slow: FxHashMap<u32, Connecting<T>>,
    timeouts: BTreeSet<(Instant, u32)>,
}

struct Connecting<T> {
    socket: OwnedFd,
    until: Instant,
    data: T,
}

/// The result of a connect: `Ok` if established, `Err(Some)` if it failed, `Err(None)` on timeout.
pub(super) type Connected = Result<(), Option<io::Error>>;

impl<T> Connections<T> {
    /// Creates an empty set of TCP connections. Must be called within a tokio runtime.
    pub fn new() -> io::Result<Self> {
        let epoll = Watched::new(Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?)?;
        let (slow, late) = (FxHashMap::default(), BTreeSet::new());
        Ok(Self { unpolled: Vec::new(), poll_at: None, epoll, slow, timeouts: late })
    }

    /// Adds a socket whose connect is in progress and times out at `until`. `number` must be unique. The
    /// socket is closed on completion.
    pub fn add(&mut self, now: Instant, number: u32, socket: OwnedFd, until: Instant, data: T) {
        self.unpolled.push((number, Connecting { socket, until, data }));
        let soon = until.min(now + FIRST_POLL_DELAY);
        self.poll_at = Some(self.poll_at.map_or(soon, |at| at.min(soon)));
    }

    pub fn remove(&mut self, number: u32) {
        if self.take(number).is_none() {
            self.unpolled.retain(|(unpolled, _)| *unpolled != number);
        }
    }

    /// The next time at which TCP connections must be polled or timed out by [`Self::take_completed`].
    pub fn deadline(&self) -> Option<Instant> {
        let late = self.timeouts.first().map(|(until, _)| *until);
        self.poll_at.into_iter().chain(late).min()
    }

    /// Waits until a connection that is registered with epoll completes. Cancel-safe.
    ///
    /// # Errors
    /// The runtime is shutting down.
    pub async fn ready(&self) -> io::Result<()> {
        self.epoll.readable().await
    }

    /// Closes and returns the connections that have completed or timed out.
    pub fn take_completed(&mut self, now: Instant) -> Vec<(u32, T, Connected)> {
        let mut completed = Vec::new();
        if self.poll_at.is_some_and(|at| at <= now) {
            self.poll_new(now, &mut completed);
        }
        self.poll_slow(&mut completed);
        while let Some((_, number)) = self.timeouts.first().copied().filter(|(until, _)| *until <= now) {
            completed.extend(self.take(number).map(|connecting| (number, connecting.data, Err(None))));
        }
        completed
    }

    fn poll_new(&mut self, now: Instant, completed: &mut Vec<(u32, T, Connected)>) {
        self.poll_at = None;
        let unpolled = std::mem::take(&mut self.unpolled);
        let sockets = unpolled.iter().map(|(_, connecting)| connecting.socket.as_fd());
        let mut fds: Vec<_> = sockets.map(|socket| PollFd::new(socket, PollFlags::POLLOUT)).collect();
        // If `poll` fails, every socket is registered with epoll below.
        let _ = poll(&mut fds, PollTimeout::ZERO);
        let seen: Vec<PollFlags> =
            fds.iter().map(|one| one.revents().unwrap_or(PollFlags::empty())).collect();
        for ((number, connecting), seen) in unpolled.into_iter().zip(seen) {
            if !seen.is_empty() {
                let has_failed = seen.intersects(PollFlags::POLLERR | PollFlags::POLLHUP);
                completed.push((number, connecting.data, outcome(&connecting.socket, has_failed)));
                continue;
            }
            let event = EpollEvent::new(EpollFlags::EPOLLOUT, number.into());
            if self.epoll.get().add(&connecting.socket, event).is_err() && connecting.until > now {
                // epoll cannot take more sockets, so poll this one again later.
                self.add(now, number, connecting.socket, connecting.until, connecting.data);
                continue;
            }
            self.timeouts.insert((connecting.until, number));
            self.slow.insert(number, connecting);
        }
    }

    fn poll_slow(&mut self, completed: &mut Vec<(u32, T, Connected)>) {
        let mut ready = [EpollEvent::empty(); MAX_EVENTS];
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
                let Some(Connecting { socket, data, .. }) = self.take(number) else { continue };
                let has_failed = event.events().intersects(EpollFlags::EPOLLERR | EpollFlags::EPOLLHUP);
                completed.push((number, data, outcome(&socket, has_failed)));
            }
        }
    }

    /// Removes a connection that is registered with epoll.
    fn take(&mut self, number: u32) -> Option<Connecting<T>> {
        let connecting = self.slow.remove(&number)?;
        self.timeouts.remove(&(connecting.until, number));
        // Closing the socket is not enough. A child process holds a copy until it calls `exec`, which a dead
        // file server can delay, and epoll would keep reporting the socket.
        let _ = self.epoll.get().delete(&connecting.socket);
        Some(connecting)
    }
}

fn outcome(socket: &OwnedFd, has_failed: bool) -> Connected {
    let error = if has_failed { SockRef::from(socket).take_error() } else { Ok(None) };
    match error {
        Ok(None) => Ok(()),
        // The connection was established: some servers reset it at once if the client sends nothing.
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
        // The connect continues in the background.
        let _ = socket.connect(&to.into());
        socket.into()
    }

    /// Waits for a socket event. Under load the kernel may defer even the packets of a loopback connection.
    fn wait_for(socket: &impl AsFd, events: PollFlags) {
        let mut fds = [PollFd::new(socket.as_fd(), events)];
        let result =
            std::iter::repeat_with(|| poll(&mut fds, 20_000_u16)).find(|result| *result != Err(Errno::EINTR));
        assert_eq!(result, Some(Ok(1)));
    }

    /// A socket whose connect has succeeded or failed.
    fn completed(to: SocketAddr) -> OwnedFd {
        let socket = connect(to);
        wait_for(&socket, PollFlags::POLLOUT);
        socket
    }

    #[tokio::test]
    async fn duplicated_socket_completes_once() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let here = listener.local_addr().unwrap();
        let mut connections = Connections::new().unwrap();
        let socket = completed(here);
        let _held = socket.try_clone().unwrap();
        connections.add(now(), 1, socket, now() + Duration::from_secs(60), ());
        let soon = connections.deadline().unwrap();
        assert!(matches!(connections.take_completed(soon)[..], [(1, (), Ok(()))]));
        assert!(connections.take_completed(soon).is_empty());
    }

    #[tokio::test]
    async fn each_connection_opens_is_refused_or_late() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let here = listener.local_addr().unwrap();
        let reserved = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        reserved.bind(&"127.0.0.1:0".parse::<SocketAddr>().unwrap().into()).unwrap();
        let closed = reserved.local_addr().unwrap().as_socket().unwrap();
        let (mut connections, later) = (Connections::new().unwrap(), now() + Duration::from_secs(60));
        for number in 0..100 {
            let to = if number % 2 == 0 { here } else { closed };
            connections.add(now(), number, completed(to), later, to);
        }
        connections.remove(98);
        let completed = connections.take_completed(connections.deadline().unwrap());
        assert_eq!(completed.len(), 99);
        for (number, to, connected) in completed {
            assert_eq!(to == here, number % 2 == 0);
            let error = connected.err().flatten().map(|error| error.kind());
            assert_eq!(error, (number % 2 == 1).then_some(io::ErrorKind::ConnectionRefused), "{number}");
        }
        assert_eq!(connections.deadline(), None);
    }

    #[tokio::test]
    async fn immediate_reset_counts_as_established() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut connections = Connections::new().unwrap();
        let socket = connect(listener.local_addr().unwrap());
        let accepted = Socket::from(listener.accept().unwrap().0);
        accepted.set_linger(Some(Duration::ZERO)).unwrap();
        drop(accepted);
        connections.add(now(), 1, socket, now() + Duration::from_secs(60), ());
        assert!(matches!(connections.take_completed(connections.deadline().unwrap())[..], [(1, (), Ok(()))]));
    }

    #[tokio::test]
    async fn slow_connection_completes_through_epoll_or_times_out() {
        // With a full accept queue, the kernel does not answer further SYNs.
        let full = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        full.bind(&"127.0.0.1:0".parse::<SocketAddr>().unwrap().into()).unwrap();
        full.listen(0).unwrap();
        let to = full.local_addr().unwrap().as_socket().unwrap();
        let _first = connect(to);
        wait_for(&full, PollFlags::POLLIN);
        let mut connections = Connections::new().unwrap();
        let (started, later) = (now(), now() + Duration::from_secs(60));
        connections.add(started, 7, connect(to), started, "late");
        connections.add(started, 8, connect(to), later, "cancelled");
        connections.add(started, 9, connect(to), later, "open in the end");
        assert_eq!(connections.deadline(), Some(started));
        assert!(matches!(connections.take_completed(started)[..], [(7, "late", Err(None))]));
        connections.remove(8);
        assert_eq!(connections.deadline(), Some(later));
        full.accept().unwrap();
        connections.ready().await.unwrap();
        assert!(matches!(connections.take_completed(now())[..], [(9, "open in the end", Ok(()))]));
        assert_eq!(connections.deadline(), None);
    }
}
