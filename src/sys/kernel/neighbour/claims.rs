//! Detects other hosts that claim our virtual IPs through ARP or neighbour advertisements.
//!
//! ARP arrives on a packet socket. Neighbour advertisements arrive on a raw ICMPv6 socket, which does not see
//! forwarded traffic. Each socket opens with the first address and then stays open, with a filter that drops
//! everything if no address is held: closing a packet socket blocks for milliseconds (an RCU grace period),
//! which could delay adverts.

use std::collections::VecDeque;
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{LinkAddr, recvfrom, setsockopt, sockopt};
use socket2::{Domain, Protocol, SockFilter, SockRef, Socket, Type};
use tracing::debug;
use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::packet::NeighborMessage;

use super::filter::{arp_filter, na_filter};
use crate::kernel::sys::{self, Watched};
use crate::kernel::{now, sleep_until};

/// Pause between reads of the ARP and ICMPv6 sockets. It limits the cost of a flood, whose excess the kernel drops.
const READ_PAUSE: Duration = Duration::from_millis(20);
/// Maximum number of messages per socket in one read.
const MAX_MESSAGES: usize = 256;
/// Buffer size for one ARP message or neighbour advertisement. A longer message loses only trailing options.
const MESSAGE: usize = 512;

/// Listens for conflicting address claims on the links where this node holds virtual IPs.
#[derive(Default)]
pub struct Claims {
    /// The watched addresses in ascending order.
    held: Box<[(IfIndex, IpAddr)]>,
    arp: Option<Watched<OwnedFd>>,
    na: Option<Watched<OwnedFd>>,
    received: VecDeque<(IfIndex, NeighborMessage)>,
    /// The time before which the ARP and ICMPv6 sockets are not read again, which limits the cost of a flood.
    paused_until: Option<Instant>,
}

impl Claims {
    /// Sets the addresses and interfaces to watch. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// The kernel rejected a socket or its filter. Missing IPv6 support is not an error.
    pub fn listen_for(&mut self, mut held: Box<[(IfIndex, IpAddr)]>) -> io::Result<()> {
        held.sort_unstable();
        if held == self.held {
            return Ok(());
        }
        self.held = held;
        let (v4, v6): (Vec<IpAddr>, Vec<IpAddr>) =
            self.held.iter().map(|(_, address)| *address).partition(IpAddr::is_ipv4);
        filter(&mut self.arp, !v4.is_empty(), &arp_filter(v4.into_iter()), open_arp)?;
        filter(&mut self.na, !v6.is_empty(), &na_filter(v6.into_iter()), open_na)
    }

    /// Waits until another host claims a watched address through ARP or a neighbour advertisement.
    /// Cancel-safe.
    pub async fn next(&mut self) -> (IfIndex, NeighborMessage) {
        loop {
            if let Some(claim) = self.received.pop_front() {
                return claim;
            }
            if let Some(until) = self.paused_until {
                sleep_until(until).await;
                self.paused_until = None;
            }
            tokio::select! {
                () = readable(&self.arp) => {}
                () = readable(&self.na) => {}
            }
            self.read_sockets();
        }
    }

    /// Lets [`Self::next`] read the sockets again at once.
    pub fn end_pause(&mut self) {
        self.paused_until = None;
    }

    fn read_sockets(&mut self) {
        let Self { held, arp, na, received, paused_until } = self;
        let mut on_claim = |interface, claim: Option<NeighborMessage>| {
            let ours =
                |new: &NeighborMessage| held.binary_search(&(interface, new.received.claim.address)).is_ok();
            let new = claim.filter(ours).map(|claim| (interface, claim));
            received.extend(new.filter(|claim| !received.contains(claim)));
        };
        read(arp, (receive_arp, NeighborMessage::from_arp), &mut on_claim);
        read(na, (receive_na, NeighborMessage::from_icmpv6), &mut on_claim);
        *paused_until = Some(now() + READ_PAUSE);
    }
}

/// Attaches a BPF filter to a socket. If the socket is not open yet, it is opened only if `needed`.
fn filter(
    socket: &mut Option<Watched<OwnedFd>>,
    needed: bool,
    filter: &[SockFilter],
    open: fn() -> io::Result<Socket>,
) -> io::Result<()> {
    match socket {
        Some(socket) => SockRef::from(socket.get()).attach_filter(filter),
        None if !needed => Ok(()),
        None => {
            let opened = match open() {
                Err(error) if error.raw_os_error() == Some(libc::EAFNOSUPPORT) => return Ok(()),
                other => other?,
            };
            opened.set_nonblocking(true)?;
            opened.attach_filter(filter)?;
            *socket = Some(Watched::new(opened.into())?);
            Ok(())
        }
    }
}

fn open_arp() -> io::Result<Socket> {
    let protocol = i32::from((libc::ETH_P_ARP as u16).to_be());
    Socket::new(Domain::PACKET, Type::DGRAM, Some(Protocol::from(protocol)))
}

fn open_na() -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV6, Type::RAW, Some(Protocol::ICMPV6))?;
    setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?;
    Ok(socket)
}

async fn readable(socket: &Option<Watched<OwnedFd>>) {
    match socket {
        // This fails only when the runtime shuts down.
        Some(socket) if socket.readable().await.is_ok() => {}
        Some(_) | None => std::future::pending().await,
    }
}

/// Receives one message, and returns its interface and length.
type Receive = fn(&OwnedFd, &mut [u8]) -> nix::Result<(Option<IfIndex>, usize)>;

/// A function that parses an ARP message or a neighbour advertisement, and returns the address that its sender claims.
type ClaimOf = fn(&[u8]) -> Option<NeighborMessage>;

/// Reads up to [`MAX_MESSAGES`] queued ARP messages or neighbour advertisements.
fn read(
    socket: &Option<Watched<OwnedFd>>,
    (receive, claim_of): (Receive, ClaimOf),
    on_claim: &mut impl FnMut(IfIndex, Option<NeighborMessage>),
) {
    let Some(socket) = socket else { return };
    let mut message = [0; MESSAGE];
    for _ in 0..MAX_MESSAGES {
        match receive(socket.get(), &mut message) {
            Ok((Some(interface), length)) => {
                on_claim(interface, message.get(..length).and_then(claim_of));
            }
            Ok((None, _)) | Err(Errno::EINTR) => {}
            Err(Errno::EAGAIN) => return socket.drained(),
            // For example, a link went down; the error is reported only once.
            Err(error) => debug!(%error, "cannot receive ARP or neighbor advertisements"),
        }
    }
}

fn receive_arp(socket: &OwnedFd, message: &mut [u8]) -> nix::Result<(Option<IfIndex>, usize)> {
    let (length, from) = recvfrom::<LinkAddr>(socket.as_raw_fd(), message)?;
    let interface = from.and_then(|from| IfIndex::new(u32::try_from(from.ifindex()).ok()?));
    Ok((interface, length))
}

fn receive_na(socket: &OwnedFd, message: &mut [u8]) -> nix::Result<(Option<IfIndex>, usize)> {
    sys::receive(socket, message).map(|received| (IfIndex::new(received.interface), received.length))
}
