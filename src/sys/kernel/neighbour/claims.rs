//! Hearing who else claims addresses that we serve.
//!
//! ARP comes by a packet socket, neighbour advertisements by a raw ICMPv6 one, which sees nothing of what a router only
//! passes on. Both exist from the first address on; without any their filters let nothing through. Closing a packet
//! socket would wait until every processor has seen it gone, for milliseconds in which adverts may be due.

use std::collections::{HashSet, VecDeque};
use std::io::{self, IoSliceMut};
use std::net::IpAddr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{
    ControlMessageOwned, LinkAddr, MsgFlags, SockaddrIn6, recvfrom, recvmsg, setsockopt, sockopt,
};
use socket2::{Domain, Protocol, SockFilter, SockRef, Socket, Type};
use tracing::debug;
use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::packet::ReceivedClaim;

use super::filter::{arp_filter, na_filter};
use crate::kernel::sys::Watched;
use crate::kernel::{now, rest_until};

/// Time between two looks: what a flood brings meanwhile is more than anybody needs, and the kernel drops it.
const REST: Duration = Duration::from_millis(20);
/// Messages read in one look.
const MOST: usize = 256;
/// Larger than any message that matters; what is cut off is options.
const MESSAGE: usize = 512;

/// Listens for others on the links on which addresses are served.
#[derive(Default)]
pub struct Claims {
    held: HashSet<(IfIndex, IpAddr)>,
    arp: Option<Watched<OwnedFd>>,
    na: Option<Watched<OwnedFd>>,
    heard: VecDeque<(IfIndex, ReceivedClaim)>,
    /// When to look again, after a look that found something.
    rests_until: Option<Instant>,
}

impl Claims {
    /// From now on these addresses on these interfaces matter, and no others. Needs the runtime.
    ///
    /// # Errors
    /// The kernel's refusal of a socket or of its filter; a host without IPv6 is none.
    pub fn listen_for(&mut self, held: HashSet<(IfIndex, IpAddr)>) -> io::Result<()> {
        if held == self.held {
            return Ok(());
        }
        self.held = held;
        let (v4, v6): (Vec<IpAddr>, Vec<IpAddr>) =
            self.held.iter().map(|(_, address)| *address).partition(IpAddr::is_ipv4);
        filter(&mut self.arp, !v4.is_empty(), &arp_filter(v4.into_iter()), open_arp)?;
        filter(&mut self.na, !v6.is_empty(), &na_filter(v6.into_iter()), open_na)
    }

    /// Waits for the next claim to one of the addresses. Cancel-safe.
    pub async fn next(&mut self) -> (IfIndex, ReceivedClaim) {
        loop {
            if let Some(claim) = self.heard.pop_front() {
                return claim;
            }
            if let Some(until) = self.rests_until {
                rest_until(until).await;
                self.rests_until = None;
            }
            tokio::select! {
                () = readable(&self.arp) => {}
                () = readable(&self.na) => {}
            }
            self.look();
        }
    }

    fn look(&mut self) {
        let Self { held, arp, na, heard, rests_until } = self;
        let mut hear = |interface, claim: Option<ReceivedClaim>| {
            let ours = |received: &ReceivedClaim| held.contains(&(interface, received.claim.address));
            let new = claim.filter(ours).map(|claim| (interface, claim));
            heard.extend(new.filter(|claim| !heard.contains(claim)));
        };
        read(arp, (receive_arp, ReceivedClaim::from_arp), &mut hear);
        read(na, (receive_na, ReceivedClaim::from_na), &mut hear);
        *rests_until = Some(now() + REST);
    }
}

/// Has a socket let through what `filter` says; it is opened when it is first `needed`.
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
        // Only a runtime that ends has an error here.
        Some(socket) if socket.readable().await.is_ok() => {}
        Some(_) | None => std::future::pending().await,
    }
}

/// Reads one message: where it came in, and its length.
type Receive = fn(i32, &mut [u8]) -> nix::Result<(Option<IfIndex>, usize)>;

/// What a message claims.
type ClaimOf = fn(&[u8]) -> Option<ReceivedClaim>;

/// Reads what waits, up to [`MOST`] messages.
fn read(
    socket: &Option<Watched<OwnedFd>>,
    (receive, claim_of): (Receive, ClaimOf),
    hear: &mut impl FnMut(IfIndex, Option<ReceivedClaim>),
) {
    let Some(socket) = socket else { return };
    let mut message = [0; MESSAGE];
    for _ in 0..MOST {
        match receive(socket.get().as_raw_fd(), &mut message) {
            Ok((Some(interface), length)) => {
                hear(interface, message.get(..length).and_then(claim_of));
            }
            Ok((None, _)) | Err(Errno::EINTR) => {}
            Err(Errno::EAGAIN) => return socket.drained(),
            // A link that went down, told once.
            Err(error) => debug!(%error, "cannot hear who claims addresses"),
        }
    }
}

fn receive_arp(socket: i32, message: &mut [u8]) -> nix::Result<(Option<IfIndex>, usize)> {
    let (length, from) = recvfrom::<LinkAddr>(socket, message)?;
    let interface = from.and_then(|from| IfIndex::new(u32::try_from(from.ifindex()).ok()?));
    Ok((interface, length))
}

fn receive_na(socket: i32, message: &mut [u8]) -> nix::Result<(Option<IfIndex>, usize)> {
    let mut control = nix::cmsg_space!(libc::in6_pktinfo);
    let mut parts = [IoSliceMut::new(message)];
    let message = recvmsg::<SockaddrIn6>(socket, &mut parts, Some(&mut control), MsgFlags::MSG_DONTWAIT)?;
    let interface = message.cmsgs()?.find_map(|control| match control {
        ControlMessageOwned::Ipv6PacketInfo(info) => IfIndex::new(info.ipi6_ifindex),
        _ => None,
    });
    Ok((interface, message.bytes))
}
