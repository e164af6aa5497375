//! The sockets of the VRRP process. The receive sockets share one epoll instance that is registered with tokio.
//!
//! tokio's readiness information is only as recent as its last poll. This epoll instance can be queried at any time, so every
//! queued packet can be handled before a timer fires, however many sockets there are.

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::io;
use std::net::IpAddr;
use std::ops::Range;
use std::os::fd::{AsFd, BorrowedFd};

use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use rustc_hash::FxHashMap;
use tracing::{debug, warn};
use vrrpd_model::units::{Instant, Vrid};
use vrrpd_proto::engine::Listen;
use vrrpd_proto::vrrp::Transmission;

use super::receive_socket::{Arrival, ReceiveSocket};
use super::received::Received;
use super::send_ipv4::SendIpv4;
use super::send_ipv6::SendIpv6;
use super::unwanted::{WINDOW, Wanted};
use crate::kernel::clock;
use crate::kernel::sys::Watched;

/// Size of the receive buffer, enough for the largest IP packet.
const BUFFER_SIZE: usize = 64 * 1024;
/// Maximum number of ready sockets that one `epoll_wait` returns. The next call returns the others.
const MAX_EVENTS: usize = 64;
/// Number of packets that may be read from a socket without calling `epoll_wait` again. It applies during a burst of
/// adverts, if no other socket is ready.
const BURST_READS: u8 = 32;
/// Number of consecutive errors after which a socket is closed, because it would keep the process busy forever.
const MAX_ERRORS: u32 = 16;

/// All sockets that send and receive VRRP adverts.
pub struct VrrpSockets {
    ipv4: SendIpv4,
    /// The IPv6 send socket; `None` on a host without IPv6.
    ipv6: Option<SendIpv6>,
    epoll: Watched<Epoll>,
    sockets: FxHashMap<u64, ReceiveSocket>,
    tokens: FxHashMap<Listen, u64>,
    /// The epoll token for the next socket. Tokens are never reused, so a stale event cannot refer to another socket.
    next_token: u64,
    /// The VRIDs configured on this host; `None` while they may change, which disables the flood filters.
    wanted: Option<Wanted>,
    /// When the flood filters are removed again.
    filtered_until: Option<Instant>,
    /// Sockets that were closed after errors and have not been reported yet.
    broken: Vec<Listen>,
    events: [EpollEvent; MAX_EVENTS],
    /// Index range of the events from the last `epoll_wait` whose sockets have not been read yet.
    unread: Range<usize>,
    /// How many more packets may be read from the only ready socket before the next `epoll_wait`; see
    /// [`BURST_READS`].
    burst_reads: u8,
    buffer: Box<[u8]>,
}

impl VrrpSockets {
    /// Opens the sockets that send adverts. Must be called within the tokio runtime.
    ///
    /// # Errors
    /// The process lacks `CAP_NET_RAW` or is out of file descriptors. A host without IPv6 is not an error.
    pub fn new() -> io::Result<Self> {
        let ipv6 = match SendIpv6::new() {
            Err(error) if error.raw_os_error() == Some(libc::EAFNOSUPPORT) => None,
            other => Some(other?),
        };
        Ok(Self {
            ipv4: SendIpv4::new()?,
            ipv6,
            epoll: Watched::new(Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?)?,
            sockets: FxHashMap::default(),
            tokens: FxHashMap::default(),
            next_token: 0,
            wanted: None,
            filtered_until: None,
            broken: Vec::new(),
            events: [EpollEvent::empty(); MAX_EVENTS],
            unread: 0..0,
            burst_reads: 0,
            buffer: vec![0; BUFFER_SIZE].into(),
        })
    }

    /// Sends one advert without blocking.
    ///
    /// # Errors
    /// The kernel's error, including [`io::ErrorKind::WouldBlock`] for a full queue.
    /// [`io::ErrorKind::InvalidInput`] for mixed address families or an oversized advert.
    #[inline]
    pub fn send(&mut self, transmission: &Transmission) -> io::Result<()> {
        match (transmission.source, transmission.destination, &mut self.ipv6) {
            (IpAddr::V4(from), IpAddr::V4(to), _) => self.ipv4.send(transmission, from, to),
            (IpAddr::V6(from), IpAddr::V6(to), Some(ipv6)) => ipv6.send(transmission, from, to),
            (IpAddr::V6(_), IpAddr::V6(_), None) => Err(Errno::EAFNOSUPPORT.into()),
            _ => Err(io::ErrorKind::InvalidInput.into()),
        }
    }

    /// Opens the receive socket for `listen`, unless it is already open.
    ///
    /// # Errors
    /// The interface is gone, the multicast group cannot be joined, or the process is out of file descriptors.
    pub fn listen(&mut self, listen: &Listen) -> io::Result<()> {
        if self.tokens.contains_key(listen) {
            return Ok(());
        }

        let socket = ReceiveSocket::open(*listen)?;
        let token = self.next_token;
        self.epoll.get().add(&socket, EpollEvent::new(EpollFlags::EPOLLIN, token))?;

        self.next_token += 1;
        self.sockets.insert(token, socket);
        self.tokens.insert(*listen, token);
        Ok(())
    }

    /// Closes the receive socket for `listen`. Its queued packets are lost.
    pub fn unlisten(&mut self, listen: &Listen) {
        if let Some(token) = self.tokens.remove(listen) {
            self.close(token);
        }
    }

    /// Sets the buffer size of the receive socket for `listen`, if it is open.
    pub fn set_receive_buffer(&self, listen: &Listen, bytes: u32) -> io::Result<()> {
        if let Some(token) = self.tokens.get(listen)
            && let Some(socket) = self.sockets.get(token)
        {
            socket.set_buffer(bytes)?;
        }
        Ok(())
    }

    /// Sets the local VRIDs, so that a flood for any other VRID can be filtered. `None` disables filtering, as
    /// during a reload.
    pub fn set_local_vrids(&mut self, vrids: Option<BTreeSet<Vrid>>) {
        self.remove_flood_filters();
        self.wanted = vrids.map(Wanted::of);
    }

    fn remove_flood_filters(&mut self) {
        if self.filtered_until.take().is_some() {
            for socket in self.sockets.values_mut() {
                socket.remove_flood_filter();
            }
        }
    }

    /// Returns when the socket filters against a packet flood expire. Call [`Self::try_receive`] then to remove them.
    pub fn deadline(&self) -> Option<Instant> {
        self.filtered_until
    }

    /// Takes the next receive socket that was closed because of repeated errors.
    pub fn take_broken(&mut self) -> Option<Listen> {
        self.broken.pop()
    }

    /// Waits until a VRRP socket may be readable. Readiness is cleared only when [`Self::try_receive`] returns `None`.
    /// Cancel-safe.
    ///
    /// # Errors
    /// The runtime is shutting down.
    pub fn readable(&self) -> impl Future<Output = io::Result<()>> {
        poll_fn(|context| self.epoll.poll_readable(context))
    }

    /// Reads the next queued packet without blocking. The sockets are read round-robin.
    ///
    /// `None` means that every packet that arrived before the call has been returned.
    pub fn try_receive(&mut self) -> Option<Received<'_>> {
        let (listen, arrival) = self.receive_next()?;
        Some(arrival.with_bytes(listen, self.buffer.get(..arrival.length)?))
    }

    /// Reads one packet into the buffer. Every ready socket is read once before any is read again.
    fn receive_next(&mut self) -> Option<(Listen, Arrival)> {
        loop {
            while let Some(index) = self.unread.next() {
                if let Some(received) = self.receive_from(self.events[index].data()) {
                    return Some(received);
                }
            }

            if self.burst_reads > 0 {
                self.burst_reads -= 1;
                if let Some(received) = self.receive_from(self.events[0].data()) {
                    return Some(received);
                }
            }

            if self.filtered_until.is_some_and(|until| until <= clock::now()) {
                self.remove_flood_filters();
            }

            let count = self.poll();
            // A single advert is more common than a burst, so reading ahead starts only with the second packet.
            self.burst_reads = if count == 1 && self.unread.end == 1 { BURST_READS } else { 0 };
            self.unread = 0..count;
            if count == 0 {
                self.epoll.drained();
                return None;
            }
        }
    }

    /// Fills `events` with the ready sockets without blocking, and returns their number.
    fn poll(&mut self) -> usize {
        match self.epoll.get().wait(&mut self.events, EpollTimeout::ZERO) {
            Ok(count) => count,
            Err(error) => {
                debug!(%error, "cannot poll the advert sockets");
                0
            }
        }
    }

    /// Reads one packet from a socket. Returns `None` if it is empty or on an error, after which the next read may succeed.
    fn receive_from(&mut self, token: u64) -> Option<(Listen, Arrival)> {
        let socket = self.sockets.get_mut(&token)?;
        match socket.receive(&mut self.buffer) {
            Ok(arrival) => {
                socket.errors = 0;
                if let Some(wanted) = &self.wanted
                    && socket.detect_flood(&self.buffer[..arrival.length], &arrival, wanted)
                {
                    self.filtered_until = Some(clock::now() + WINDOW);
                }
                Some((socket.listen, arrival))
            }
            Err(Errno::EAGAIN | Errno::EINTR) => None,
            Err(error) => {
                debug!(listen = ?socket.listen, %error, "cannot receive an advert");
                socket.errors += 1;
                if socket.errors >= MAX_ERRORS {
                    self.close_broken(token);
                }
                None
            }
        }
    }

    fn close_broken(&mut self, token: u64) {
        if let Some(socket) = self.close(token) {
            warn!(listen = ?socket.listen, "closing an advert socket after repeated receive errors");
            self.tokens.remove(&socket.listen);
            self.broken.push(socket.listen);
        }
    }

    fn close(&mut self, token: u64) -> Option<ReceiveSocket> {
        let socket = self.sockets.remove(&token)?;
        if let Err(error) = self.epoll.get().delete(&socket) {
            debug!(listen = ?socket.listen, %error, "cannot remove an advert socket from epoll");
        }
        Some(socket)
    }
}

/// A descriptor that is readable while a VRRP packet is queued, for waiting without tokio.
impl AsFd for VrrpSockets {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.get().0.as_fd()
    }
}
