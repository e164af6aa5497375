//! Receives the adverts for this node's masters ahead of the firewall and of `rp_filter`, on a packet socket.
//!
//! Closing or rebinding a packet socket blocks for an RCU grace period, which would delay adverts, and so does the
//! exit of a process for each socket that it has. There are therefore at most two sockets, and they stay open: one
//! that is bound to the first interface with a master, and one for all interfaces if that is not enough.

use std::future::{pending, poll_fn};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{LinkAddr, recvfrom};
use socket2::{Domain, SockRef, Socket, Type};
use tracing::debug;
use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::engine::Tap;

use super::tap_filter::filter;
use crate::kernel::sys::{Watched, capture_address, enlarge_receive_buffer, ignore_outgoing};
use crate::kernel::{now, sleep_until};

/// Pause after the queued packets have been read. It limits the cost of a flood, whose excess the kernel drops
/// without copying it.
const READ_PAUSE: Duration = Duration::from_millis(100);
/// Number of packets that are read between two pauses, in addition to [`PACKETS_PER_TAP`].
const MIN_PACKETS: usize = 8;
const PACKETS_PER_TAP: usize = 2;
/// Socket buffer space for one queued advert. The kernel doubles it for its bookkeeping.
const BYTES_PER_PACKET: usize = 1024;
/// Size of the read buffer, enough for an IPv6 advert with 255 addresses and an HMAC trailer.
const BUFFER_SIZE: usize = 4352;

/// Captures the adverts of selected virtual routers as they enter the host.
#[derive(Default)]
pub struct AdvertTap {
    taps: Vec<Tap>,
    socket: Option<TapSocket>,
    /// The socket for a single interface, after one for all interfaces has replaced it.
    _replaced: Option<TapSocket>,
    /// Number of packets read since the last pause.
    packets: usize,
    paused_until: Option<Instant>,
    buffer: Vec<u8>,
}

struct TapSocket {
    socket: Watched<OwnedFd>,
    /// The interface to which the socket is bound; `None` for all.
    interface: Option<IfIndex>,
}

impl AdvertTap {
    /// Sets the adverts to capture. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// The kernel rejected the socket or its filter. Before Linux 4.20 it always does, because the socket would make
    /// the kernel copy every outgoing packet.
    pub fn listen_for(&mut self, taps: Vec<Tap>) -> io::Result<()> {
        if taps == self.taps {
            return Ok(());
        }

        if !taps.iter().all(|tap| self.can_capture(tap)) {
            let first = taps[0].interface;
            let is_one_enough = self.socket.is_none() && taps.iter().all(|tap| tap.interface == first);
            let interface = if is_one_enough { first } else { None };
            self.replace_socket(TapSocket::open(interface)?)?;
        }

        if let Some(open) = &self.socket {
            open.select(&taps)?;
        }
        self.taps = taps;
        Ok(())
    }

    /// Whether a socket is open that receives from the interface of `tap`.
    fn can_capture(&self, tap: &Tap) -> bool {
        let Some(open) = &self.socket else { return false };
        open.interface.is_none() || open.interface == tap.interface
    }

    fn replace_socket(&mut self, socket: TapSocket) -> io::Result<()> {
        self.buffer.resize(BUFFER_SIZE, 0);
        self.taps.clear();
        self._replaced = self.socket.replace(socket);
        if let Some(old) = &self._replaced {
            old.select(&[])?;
        }
        Ok(())
    }

    /// Waits until [`Self::try_receive`] may return a packet. Cancel-safe.
    pub async fn readable(&mut self) {
        let Some(open) = &self.socket else { return pending().await };
        if let Some(until) = self.paused_until {
            sleep_until(until).await;
            self.paused_until = None;
        }
        // This fails only when the runtime shuts down.
        if poll_fn(|context| open.socket.poll_readable(context)).await.is_err() {
            pending().await
        }
    }

    /// Reads the next captured packet without blocking. Returns its interface, and its bytes from the IP header on.
    pub fn try_receive(&mut self) -> Option<(IfIndex, &[u8])> {
        let open = self.socket.as_ref()?;
        while self.packets < packets_per_pause(&self.taps) {
            self.packets += 1;
            match recvfrom::<LinkAddr>(open.socket.get().as_raw_fd(), &mut self.buffer) {
                Ok((length, from)) => {
                    if let Some(from) = from
                        && let Ok(index) = u32::try_from(from.ifindex())
                        && let Some(interface) = IfIndex::new(index)
                    {
                        return Some((interface, self.buffer.get(..length)?));
                    }
                }
                Err(Errno::EAGAIN) => {
                    open.socket.drained();
                    break;
                }
                // For example, the link went down; the error is reported only once.
                Err(error) => debug!(%error, "cannot read from the packet socket for adverts"),
            }
        }

        self.packets = 0;
        self.paused_until = Some(now() + READ_PAUSE);
        None
    }
}

impl TapSocket {
    fn open(interface: Option<IfIndex>) -> io::Result<Self> {
        // With protocol 0 the socket receives nothing until it is bound, and neither binding nor an early close waits.
        let socket = Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), None)?;
        ignore_outgoing(&socket)?;
        socket.attach_filter(&filter(&[]))?;
        socket.bind(&capture_address(interface))?;
        Ok(Self { socket: Watched::new(socket.into())?, interface })
    }

    fn select(&self, taps: &[Tap]) -> io::Result<()> {
        let socket = self.socket.get();
        enlarge_receive_buffer(socket, packets_per_pause(taps) * BYTES_PER_PACKET)?;
        SockRef::from(socket).attach_filter(&filter(taps))
    }
}

fn packets_per_pause(taps: &[Tap]) -> usize {
    MIN_PACKETS + PACKETS_PER_TAP * taps.len()
}
