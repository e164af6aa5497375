//! Watches one host: every frame with the kernel's own time stamp, and every address that comes or goes.

use std::io::{self, IoSliceMut};
use std::net::{IpAddr, Ipv4Addr};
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

use super::{Host, now};

/// Bytes for frames that wait.
const ROOM: usize = 16 << 20;
/// RTMGRP_IPV4_IFADDR of rtnetlink(7).
const IPV4_ADDRESSES: u32 = 0x10;

/// What was seen, and when (since the epoch).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Seen {
    pub(crate) at: Duration,
    pub(crate) what: What,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum What {
    Advert {
        from: Ipv4Addr,
        vrid: u8,
        priority: u8,
    },
    /// A gratuitous ARP for this address.
    Announced(Ipv4Addr),
    /// The answer of the host of this number to who asked for an address by ARP.
    Answer {
        host: u8,
        address: Ipv4Addr,
    },
    AddressCame(Ipv4Addr),
    AddressWent(Ipv4Addr),
}

impl What {
    pub(crate) fn is_advert_of(&self, host: &Host) -> bool {
        matches!(self, Self::Advert { from, .. } if *from == host.address())
    }
}

/// Watches `eth0` of one host on a thread of its own.
pub(crate) struct Observer {
    seen: Receiver<Seen>,
    /// A socket that sends whole frames out of the same interface.
    wire: OwnedFd,
}

impl Observer {
    pub(crate) fn new(host: &Host) -> io::Result<Self> {
        let (frames, wire, addresses) = host.inside(|| {
            let mut addresses = Socket::new(NETLINK_ROUTE)?;
            addresses.bind(&SocketAddr::new(0, IPV4_ADDRESSES))?;
            Ok((listening("eth0")?, packet_socket("eth0")?, addresses))
        })?;
        let (sender, seen) = channel();
        thread::spawn(move || watch(&frames, &addresses, &sender));
        Ok(Self { seen, wire })
    }

    /// Waits for the first thing that `wanted` accepts, dropping what comes before it.
    pub(crate) fn wait(&self, limit: Duration, wanted: impl Fn(&What) -> bool) -> io::Result<Seen> {
        self.collect(limit, wanted)?.pop().ok_or_else(|| io::Error::other("nothing was seen"))
    }

    /// All that is seen up to the first thing that `last` accepts.
    pub(crate) fn collect(&self, limit: Duration, last: impl Fn(&What) -> bool) -> io::Result<Vec<Seen>> {
        let (deadline, mut all) = (Instant::now() + limit, Vec::new());
        while let Some(seen) = self.next(deadline) {
            all.push(seen);
            if last(&seen.what) {
                return Ok(all);
            }
        }
        Err(io::Error::other(format!("not seen within {limit:?}; seen: {all:?}")))
    }

    /// The next thing that is seen, or what is already waiting after the deadline.
    pub(crate) fn next(&self, deadline: Instant) -> Option<Seen> {
        self.seen.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok()
    }

    /// Sends a whole Ethernet frame.
    pub(crate) fn send(&self, frame: &[u8]) -> io::Result<()> {
        send(self.wire.as_raw_fd(), frame, MsgFlags::empty())?;
        Ok(())
    }
}

/// One link of a host, whose frames wait until somebody asks: who looked at the first of many would keep a daemon on the same
/// processor from sending the others.
pub(crate) struct Tap(OwnedFd);

impl Tap {
    pub(crate) fn on(host: &Host, link: &str) -> io::Result<Self> {
        host.inside(|| listening(link)).map(Self)
    }

    /// All since the last time.
    pub(crate) fn seen(&self) -> Vec<Seen> {
        let (mut bytes, mut seen) = ([0; 1514], Vec::new());
        while let Ok((at, length)) = receive(&self.0, &mut bytes) {
            seen.extend(judge_frame(&bytes[..length]).map(|what| Seen { at, what }));
        }
        seen
    }

    /// Sends a whole Ethernet frame.
    pub(crate) fn send(&self, frame: &[u8]) -> io::Result<()> {
        send(self.0.as_raw_fd(), frame, MsgFlags::empty())?;
        Ok(())
    }
}

fn listening(link: &str) -> io::Result<OwnedFd> {
    let frames = packet_socket(link)?;
    setsockopt(&frames, ReceiveTimestampns, &true)?;
    let _only_for_root = setsockopt(&frames, RcvBufForce, &ROOM);
    Ok(frames)
}

fn watch(frames: &OwnedFd, addresses: &Socket, sender: &Sender<Seen>) {
    let mut bytes = vec![0; 65536];
    loop {
        let mut waiting =
            [frames.as_fd(), addresses.as_fd()].map(|socket| PollFd::new(socket, PollFlags::POLLIN));
        let Ok(_) = poll(&mut waiting, PollTimeout::NONE) else { return };
        let [frame, address] = waiting.map(|socket| socket.any() == Some(true));
        let mut seen = Vec::new();
        if address && let Ok((message, _)) = addresses.recv_from_full() {
            seen.extend(judge_message(&message).map(|what| Seen { at: now(), what }));
        }
        if frame {
            while let Ok((at, length)) = receive(frames, &mut bytes) {
                seen.extend(judge_frame(&bytes[..length]).map(|what| Seen { at, what }));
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

/// Adverts and ARP, but for questions; nothing else counts here.
fn judge_frame(frame: &[u8]) -> Option<What> {
    let address =
        |at: usize| frame.get(at..at + 4).map(|four| Ipv4Addr::new(four[0], four[1], four[2], four[3]));
    match (frame.get(12..14)?, frame.get(23)?) {
        ([0x08, 0x00], 112) => {
            Some(What::Advert { from: address(26)?, vrid: *frame.get(35)?, priority: *frame.get(36)? })
        }
        ([0x08, 0x06], _) if address(28) == address(38) => Some(What::Announced(address(28)?)),
        ([0x08, 0x06], _) if frame.get(20..22)? == [0, 2] => {
            Some(What::Answer { host: *frame.get(27)?, address: address(28)? })
        }
        _ => None,
    }
}

fn judge_message(bytes: &[u8]) -> Option<What> {
    match NetlinkMessage::<RouteNetlinkMessage>::deserialize(bytes).ok()?.payload {
        NetlinkPayload::InnerMessage(RouteNetlinkMessage::NewAddress(message)) => {
            Some(What::AddressCame(local(&message)?))
        }
        NetlinkPayload::InnerMessage(RouteNetlinkMessage::DelAddress(message)) => {
            Some(What::AddressWent(local(&message)?))
        }
        _ => None,
    }
}

fn local(message: &AddressMessage) -> Option<Ipv4Addr> {
    message.attributes.iter().find_map(|attribute| match attribute {
        AddressAttribute::Local(IpAddr::V4(address)) => Some(*address),
        _ => None,
    })
}

/// A socket for all frames of a link.
fn packet_socket(name: &str) -> io::Result<OwnedFd> {
    let links = getifaddrs()?.filter(|found| found.interface_name == name).filter_map(|found| found.address);
    let link: Option<LinkAddr> = links.filter_map(|address| address.as_link_addr().copied()).next();
    let socket = socket(AddressFamily::Packet, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::EthAll)?;
    bind(socket.as_raw_fd(), &link.ok_or_else(|| io::Error::other(format!("no {name}")))?)?;
    // Until now it heard every link.
    while receive(&socket, &mut []).is_ok() {}
    Ok(socket)
}
