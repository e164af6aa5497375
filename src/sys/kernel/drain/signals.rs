//! The packet socket for the signals between a draining node and its successor.

use std::collections::VecDeque;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{LinkAddr, recvfrom, setsockopt, sockopt};
use socket2::{Domain, Protocol, SockFilter, SockRef, Socket, Type};
use tracing::debug;
use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::drain::{OutgoingSignal, Signal};

use crate::kernel::bpf::{DROP, IF_EQUAL, LOAD_WORD, PASS, load_metadata, operation};
use crate::kernel::sys::{Watched, packet_address};
use crate::kernel::{now, sleep_until};

const ETHER_TYPE: u16 = libc::ETH_P_ARP as u16;
/// The offset of the target protocol address in an ARP message.
const ARP_TARGET: u32 = 24;
/// Passes the signals that are addressed to this host. An interface in promiscuous mode also shows flooded ones.
const FILTER: [SockFilter; 6] = [
    load_metadata(libc::SKF_AD_PKTTYPE),
    operation(IF_EQUAL, 0, 3, libc::PACKET_HOST as u32),
    operation(LOAD_WORD, 0, 0, ARP_TARGET),
    operation(IF_EQUAL, 0, 1, Signal::TARGET.to_bits()),
    PASS,
    DROP,
];
/// Enough for the signals of some thousand instances that move together.
const RECEIVE_BUFFER: usize = 2 << 20;
/// These limit the cost of a flood, whose excess the kernel drops.
const MAX_MESSAGES: usize = 256;
const READ_PAUSE: Duration = Duration::from_millis(5);

/// Sends and receives signals on all interfaces.
pub struct SignalSocket {
    socket: Watched<OwnedFd>,
    received: VecDeque<(IfIndex, Signal)>,
    /// Whether the socket has been read since the last pause began.
    needs_pause: bool,
    paused_until: Instant,
}

impl SignalSocket {
    /// Opens the socket. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// The kernel rejects the socket or its filter.
    pub fn open() -> io::Result<Self> {
        let protocol = Protocol::from(i32::from(ETHER_TYPE.to_be()));
        let socket = Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), Some(protocol))?;
        socket.attach_filter(&FILTER)?;
        // A user namespace cannot exceed `net.core.rmem_max`.
        if setsockopt(&socket, sockopt::RcvBufForce, &RECEIVE_BUFFER).is_err() {
            socket.set_recv_buffer_size(RECEIVE_BUFFER)?;
        }
        let socket = Watched::new(socket.into())?;
        Ok(Self { socket, received: VecDeque::new(), needs_pause: false, paused_until: Instant::ZERO })
    }

    /// Sends a signal. A lost one is harmless, because the successor repeats its query.
    pub fn send(&self, outgoing: &OutgoingSignal) {
        let to = packet_address(outgoing.interface, ETHER_TYPE, outgoing.to);
        if let Err(error) = SockRef::from(self.socket.get()).send_to(&outgoing.signal.encode(), &to) {
            debug!(to = %outgoing.to, %error, "cannot send a drain signal");
        }
    }

    /// Waits for a signal, and returns it with its interface. Cancel-safe.
    pub async fn next(&mut self) -> (IfIndex, Signal) {
        loop {
            if let Some(signal) = self.received.pop_front() {
                return signal;
            }
            if std::mem::take(&mut self.needs_pause) {
                self.paused_until = now() + READ_PAUSE;
            }
            if now() < self.paused_until {
                sleep_until(self.paused_until).await;
            }
            // This fails only when the runtime shuts down.
            if self.socket.readable().await.is_err() {
                return std::future::pending().await;
            }
            self.read();
        }
    }

    fn read(&mut self) {
        self.needs_pause = true;
        let mut message = [0; 64];
        for _ in 0..MAX_MESSAGES {
            match recvfrom::<LinkAddr>(self.socket.get().as_raw_fd(), &mut message) {
                Ok((length, from)) => {
                    let interface = from.and_then(|from| IfIndex::new(u32::try_from(from.ifindex()).ok()?));
                    self.received.extend(interface.zip(message.get(..length).and_then(Signal::decode)));
                }
                Err(Errno::EAGAIN) => return self.socket.drained(),
                Err(error) => debug!(%error, "cannot receive a drain signal"),
            }
        }
    }
}
