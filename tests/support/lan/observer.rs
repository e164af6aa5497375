//! Records the VRRP and ARP frames of a host, with kernel timestamps, and the changes of its addresses.

use std::io::{self, IoSliceMut};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::os::fd::{AsFd as _, AsRawFd as _, OwnedFd};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use nix::ifaddrs::getifaddrs;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::sockopt::{RcvBufForce, ReceiveTimestampns};
use nix::sys::socket::{
    AddressFamily, ControlMessageOwned, LinkAddr, MsgFlags, SockFlag, SockProtocol, SockType, bind, recvmsg,
    send, setsockopt, socket,
};
use rtnetlink::packet_core::{NetlinkMessage, NetlinkPayload};
use rtnetlink::packet_route::RouteNetlinkMessage;
use rtnetlink::packet_route::address::{AddressAttribute, AddressMessage};
use rtnetlink::sys::{Socket, SocketAddr, protocols::NETLINK_ROUTE};

use super::host::{Host, now};

/// Size of the receive buffer of a packet socket, in bytes.
const RECEIVE_BUFFER: usize = 16 << 20;
/// `RTMGRP_IPV4_IFADDR` from rtnetlink(7).
const IPV4_ADDRESSES: u32 = 0x10;
/// `RTMGRP_IPV6_IFADDR` from rtnetlink(7).
const IPV6_ADDRESSES: u32 = 0x100;

/// An event and its time since the Unix epoch.
#[derive(Clone, Copy, Debug)]
pub struct Observation {
    pub at: Duration,
    pub event: NetworkEvent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NetworkEvent {
    Advert {
        from: Ipv4Addr,
        vrid: u8,
        priority: u8,
    },
    /// A gratuitous ARP for this address.
    GratuitousArp(Ipv4Addr),
    /// An ARP reply for `address` from the host with the number `host`.
    ArpReply {
        host: u8,
        address: Ipv4Addr,
    },
    AddressAdded(Ipv4Addr),
    AddressRemoved(Ipv4Addr),
    /// An IPv6 advert from the host with the number `host`, which is the last byte of its link-local address.
    Ipv6Advert {
        host: u8,
    },
    Ipv6AddressAdded(Ipv6Addr),
    Ipv6AddressRemoved(Ipv6Addr),
}

impl NetworkEvent {
    /// Returns whether this is an IPv4 advert from `host`.
    pub fn is_advert_of(&self, host: &Host) -> bool {
        matches!(self, Self::Advert { from, .. } if *from == host.address())
    }
}

/// Observes `eth0` of one host on a background thread.
pub struct Observer {
    events: Receiver<Observation>,
    /// Packet socket for sending frames on the same interface.
    wire: OwnedFd,
}

impl Observer {
    pub fn new(host: &Host) -> io::Result<Self> {
        let (frames, wire, addresses) = host.inside(|| {
            let mut addresses = Socket::new(NETLINK_ROUTE)?;
            addresses.bind(&SocketAddr::new(0, IPV4_ADDRESSES | IPV6_ADDRESSES))?;
            Ok((capture_socket("eth0")?, packet_socket("eth0")?, addresses))
        })?;
        let (sender, seen) = channel();
        thread::spawn(move || watch(&frames, &addresses, &sender));
        Ok(Self { events: seen, wire })
    }

    /// Waits for the first event that matches `wanted`, and discards earlier events.
    pub fn wait(&self, limit: Duration, wanted: impl Fn(&NetworkEvent) -> bool) -> io::Result<Observation> {
        self.collect(limit, wanted)?.pop().ok_or_else(|| io::Error::other("no event was observed"))
    }

    /// Returns all events up to and including the first that matches `last`.
    pub fn collect(
        &self,
        limit: Duration,
        last: impl Fn(&NetworkEvent) -> bool,
    ) -> io::Result<Vec<Observation>> {
        let (deadline, mut all) = (Instant::now() + limit, Vec::new());
        while let Some(seen) = self.next(deadline) {
            all.push(seen);
            if last(&seen.event) {
                return Ok(all);
            }
        }
        Err(io::Error::other(format!("the expected event did not occur within {limit:?}; observed: {all:?}")))
    }

    /// Returns the next event. After `deadline`, only events that are already queued are returned.
    pub fn next(&self, deadline: Instant) -> Option<Observation> {
        self.events.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok()
    }

    /// Sends a complete Ethernet frame.
    pub fn send(&self, frame: &[u8]) -> io::Result<()> {
        send(self.wire.as_raw_fd(), frame, MsgFlags::empty())?;
        Ok(())
    }
}

/// Captures the frames of one interface without a reader thread.
///
/// A thread that woke up for the first frame of a burst would delay the rest of the burst if it shared a CPU
/// with the daemon.
pub struct Tap(OwnedFd);

impl Tap {
    pub fn on(host: &Host, link: &str) -> io::Result<Self> {
        host.inside(|| capture_socket(link)).map(Self)
    }

    /// Returns the events captured since the previous call.
    pub fn drain(&self) -> Vec<Observation> {
        let (mut bytes, mut seen) = ([0; 1514], Vec::new());
        while let Ok((at, length)) = receive(&self.0, &mut bytes) {
            seen.extend(decode_frame(&bytes[..length]).map(|what| Observation { at, event: what }));
        }
        seen
    }

    /// Sends a complete Ethernet frame.
    pub fn send(&self, frame: &[u8]) -> io::Result<()> {
        send(self.0.as_raw_fd(), frame, MsgFlags::empty())?;
        Ok(())
    }
}

fn capture_socket(link: &str) -> io::Result<OwnedFd> {
    let frames = packet_socket(link)?;
    setsockopt(&frames, ReceiveTimestampns, &true)?;
    let _needs_root = setsockopt(&frames, RcvBufForce, &RECEIVE_BUFFER);
    Ok(frames)
}

fn watch(frames: &OwnedFd, addresses: &Socket, sender: &Sender<Observation>) {
    let mut bytes = vec![0; 65536];
    loop {
        let mut waiting =
            [frames.as_fd(), addresses.as_fd()].map(|socket| PollFd::new(socket, PollFlags::POLLIN));
        let Ok(_) = poll(&mut waiting, PollTimeout::NONE) else { return };
        let [frame, address] = waiting.map(|socket| socket.any() == Some(true));
        let mut seen = Vec::new();
        if address && let Ok((message, _)) = addresses.recv_from_full() {
            seen.extend(decode_address_message(&message).map(|what| Observation { at: now(), event: what }));
        }
        if frame {
            while let Ok((at, length)) = receive(frames, &mut bytes) {
                seen.extend(decode_frame(&bytes[..length]).map(|what| Observation { at, event: what }));
            }
        }
        if seen.into_iter().any(|seen| sender.send(seen).is_err()) {
            return;
        }
    }
}

fn receive(socket: &OwnedFd, bytes: &mut [u8]) -> io::Result<(Duration, usize)> {
    let (mut slices, mut space) = ([IoSliceMut::new(bytes)], nix::cmsg_space!(nix::sys::time::TimeSpec));
    let message =
        recvmsg::<LinkAddr>(socket.as_raw_fd(), &mut slices, Some(&mut space), MsgFlags::MSG_DONTWAIT)?;
    let stamp = message.cmsgs()?.find_map(|control| match control {
        ControlMessageOwned::ScmTimestampns(stamp) => Some(Duration::from(stamp)),
        _ => None,
    });
    Ok((stamp.unwrap_or_else(now), message.bytes))
}

/// Decodes VRRP adverts, gratuitous ARPs and ARP replies. Other frames are ignored.
fn decode_frame(frame: &[u8]) -> Option<NetworkEvent> {
    let address =
        |at: usize| frame.get(at..at + 4).map(|four| Ipv4Addr::new(four[0], four[1], four[2], four[3]));
    match (frame.get(12..14)?, frame.get(23)?) {
        ([0x08, 0x00], 112) => Some(NetworkEvent::Advert {
            from: address(26)?,
            vrid: *frame.get(35)?,
            priority: *frame.get(36)?,
        }),
        ([0x86, 0xdd], _) if frame[20] == 112 => Some(NetworkEvent::Ipv6Advert { host: *frame.get(37)? }),
        ([0x08, 0x06], _) if address(28) == address(38) => Some(NetworkEvent::GratuitousArp(address(28)?)),
        ([0x08, 0x06], _) if frame.get(20..22)? == [0, 2] => {
            Some(NetworkEvent::ArpReply { host: *frame.get(27)?, address: address(28)? })
        }
        _ => None,
    }
}

fn decode_address_message(bytes: &[u8]) -> Option<NetworkEvent> {
    match NetlinkMessage::<RouteNetlinkMessage>::deserialize(bytes).ok()?.payload {
        NetlinkPayload::InnerMessage(RouteNetlinkMessage::NewAddress(message)) => {
            match local_address(&message)? {
                IpAddr::V4(address) => Some(NetworkEvent::AddressAdded(address)),
                IpAddr::V6(address) => Some(NetworkEvent::Ipv6AddressAdded(address)),
            }
        }
        NetlinkPayload::InnerMessage(RouteNetlinkMessage::DelAddress(message)) => {
            match local_address(&message)? {
                IpAddr::V4(address) => Some(NetworkEvent::AddressRemoved(address)),
                IpAddr::V6(address) => Some(NetworkEvent::Ipv6AddressRemoved(address)),
            }
        }
        _ => None,
    }
}

fn local_address(message: &AddressMessage) -> Option<IpAddr> {
    message.attributes.iter().find_map(|attribute| match attribute {
        AddressAttribute::Local(address) => Some(*address),
        // An IPv6 address without a peer has no `Local` attribute.
        AddressAttribute::Address(address) if address.is_ipv6() => Some(*address),
        _ => None,
    })
}

/// Opens a packet socket that receives all frames of the interface `name`.
fn packet_socket(name: &str) -> io::Result<OwnedFd> {
    let links = getifaddrs()?.filter(|found| found.interface_name == name).filter_map(|found| found.address);
    let link: Option<LinkAddr> = links.filter_map(|address| address.as_link_addr().copied()).next();
    let socket = socket(AddressFamily::Packet, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::EthAll)?;
    bind(socket.as_raw_fd(), &link.ok_or_else(|| io::Error::other(format!("no interface {name}")))?)?;
    // Discard the frames of other interfaces that arrived before `bind`.
    while receive(&socket, &mut []).is_ok() {}
    Ok(socket)
}
