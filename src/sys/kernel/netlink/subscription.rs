//! A netlink socket that receives multicast notifications.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, NetlinkAddr, SockFlag, SockProtocol, SockType, bind, recvfrom, socket,
};
use socket2::{SockFilter, SockRef};
use vrrpd_model::config::ReceiveBuffer;

use super::set_receive_buffer;
use crate::kernel::sys::{Watched, enlarge_receive_buffer};

/// Receive buffer size, enough for thousands of addresses that change at once. The kernel doubles it.
const RECEIVE_BUFFER: usize = 4 << 20;
/// Size of the read buffer, far larger than any notification.
const DATAGRAM: usize = 64 * 1024;
/// Maximum number of datagrams to discard: enough to drain a full buffer, but finite during a flood.
const MAX_DISCARD: usize = 100_000;

/// The result of one read from a socket for netlink notifications.
pub(crate) enum Notification<'a> {
    Datagram(&'a [u8]),
    /// The netlink socket's buffer overflowed, and kernel notifications were lost.
    Lost,
    Nothing,
}

/// A netlink socket that is used only for notifications, so that no replies can fill its buffer.
pub(crate) struct Subscription {
    socket: Watched<OwnedFd>,
    buffer: Box<[u8]>,
}

impl Subscription {
    /// Subscribes to these rtnetlink multicast groups (`RTMGRP_*`).
    pub(crate) fn new(groups: u32) -> io::Result<Self> {
        Self::of(SockProtocol::NetlinkRoute, groups)
    }

    /// Subscribes to these multicast groups of any netlink protocol.
    pub(crate) fn of(protocol: SockProtocol, groups: u32) -> io::Result<Self> {
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        let socket = socket(AddressFamily::Netlink, SockType::Raw, flags, protocol)?;
        enlarge_receive_buffer(&socket, RECEIVE_BUFFER)?;
        bind(socket.as_raw_fd(), &NetlinkAddr::new(0, groups))?;
        Ok(Self { socket: Watched::new(socket)?, buffer: vec![0; DATAGRAM].into() })
    }

    pub(crate) fn set_receive_buffer(&self, wanted: ReceiveBuffer) {
        set_receive_buffer(self.socket.get(), wanted);
    }

    pub(crate) fn attach_filter(&self, filter: &[SockFilter]) -> io::Result<()> {
        SockRef::from(self.socket.get()).attach_filter(filter)
    }

    pub(crate) async fn readable(&self) -> io::Result<()> {
        self.socket.readable().await
    }

    /// Reads one datagram without blocking.
    pub(crate) fn receive(&mut self) -> io::Result<Notification<'_>> {
        loop {
            match recvfrom::<NetlinkAddr>(self.socket.get().as_raw_fd(), &mut self.buffer) {
                // Accept only messages from the kernel, which has port 0.
                Ok((length, Some(sender))) if sender.pid() == 0 => {
                    return Ok(Notification::Datagram(self.buffer.get(..length).unwrap_or_default()));
                }
                Ok(_) | Err(Errno::EINTR) => {}
                Err(Errno::ENOBUFS) => return Ok(Notification::Lost),
                Err(Errno::EAGAIN) => {
                    self.socket.drained();
                    return Ok(Notification::Nothing);
                }
                Err(error) => {
                    // Clear the readiness, or the caller would spin on a persistent error.
                    self.socket.drained();
                    return Err(error.into());
                }
            }
        }
    }

    pub(crate) fn discard(&mut self) -> io::Result<()> {
        for _ in 0..MAX_DISCARD {
            if let Notification::Nothing = self.receive()? {
                break;
            }
        }
        Ok(())
    }
}
