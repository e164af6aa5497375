//! The packet sockets for the signals between a draining node and its successor. They also show from which MAC
//! addresses the adverts come.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{LinkAddr, recvfrom};
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tracing::debug;
use vrrpd_model::units::{Family, IfIndex, Instant, MacAddr};
use vrrpd_proto::drain::{AdvertSender, DrainEvent, OutgoingSignal, Signal};
use vrrpd_proto::packet::captured_datagram;

use super::signal_filter;
use crate::kernel::send_priority::prioritize;
use crate::kernel::sys::{Watched, enlarge_receive_buffer, ether_type, packet_address};
use crate::kernel::{now, sleep_until};

/// Enough for the signals of some thousand instances that move together.
const RECEIVE_BUFFER: usize = 2 << 20;
/// Enough for an advert with 255 IPv6 addresses.
const MAX_PACKET: usize = 4608;
/// These limit the cost of a flood, whose excess the kernel drops.
const MAX_MESSAGES: usize = 256;
const READ_PAUSE: Duration = Duration::from_millis(5);

/// Sends and receives signals on all interfaces.
pub struct SignalSockets {
    ipv4: SignalSocket,
    ipv6: SignalSocket,
}

impl SignalSockets {
    /// Opens the sockets. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// The kernel rejects a socket or its filter.
    pub fn open() -> io::Result<Self> {
        Ok(Self { ipv4: SignalSocket::open(Family::V4)?, ipv6: SignalSocket::open(Family::V6)? })
    }

    /// Sends a signal. A lost one is harmless, because the successor repeats its query.
    pub fn send(&self, outgoing: &OutgoingSignal) {
        match outgoing.signal.source {
            IpAddr::V4(_) => self.ipv4.send(outgoing),
            IpAddr::V6(_) => self.ipv6.send(outgoing),
        }
    }

    /// Waits for a signal, or for an advert from a new sender. Cancel-safe.
    pub async fn next(&mut self) -> DrainEvent {
        tokio::select! {
            event = self.ipv4.next() => event,
            event = self.ipv6.next() => event,
        }
    }
}

/// The socket of one family.
struct SignalSocket {
    socket: Watched<OwnedFd>,
    family: Family,
    /// The senders that have been reported. The filter drops their adverts, so that a backup reads each advert once.
    senders: HashMap<(IfIndex, IpAddr), AdvertSender>,
    received: VecDeque<DrainEvent>,
    /// Whether the socket has been read since the last pause began.
    needs_pause: bool,
    paused_until: Instant,
}

impl SignalSocket {
    fn open(family: Family) -> io::Result<Self> {
        let protocol = Protocol::from(i32::from(ether_type(family).to_be()));
        let socket = Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), Some(protocol))?;
        socket.attach_filter(&signal_filter::program(family, [].iter()))?;
        enlarge_receive_buffer(&socket, RECEIVE_BUFFER)?;
        prioritize(&socket);
        Ok(Self {
            socket: Watched::new(socket.into())?,
            family,
            senders: HashMap::new(),
            received: VecDeque::new(),
            needs_pause: false,
            paused_until: Instant::ZERO,
        })
    }

    fn send(&self, outgoing: &OutgoingSignal) {
        let to = packet_address(outgoing.interface, ether_type(self.family), outgoing.to);
        if let Err(error) = SockRef::from(self.socket.get()).send_to(&outgoing.signal.encode(), &to) {
            debug!(to = %outgoing.to, %error, "cannot send a drain signal");
        }
    }

    async fn next(&mut self) -> DrainEvent {
        loop {
            if let Some(event) = self.received.pop_front() {
                return event;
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
            if self.received.iter().any(|event| matches!(event, DrainEvent::AdvertSender(_))) {
                self.update_filter();
            }
        }
    }

    fn read(&mut self) {
        self.needs_pause = true;
        let mut packet = [0; MAX_PACKET];
        for _ in 0..MAX_MESSAGES {
            match recvfrom::<LinkAddr>(self.socket.get().as_raw_fd(), &mut packet) {
                Ok((length, from)) => {
                    let event = from.and_then(|from| self.interpret(from, &packet[..length]));
                    self.received.extend(event);
                }
                Err(Errno::EAGAIN) => return self.socket.drained(),
                Err(error) => debug!(%error, "cannot receive a drain signal"),
            }
        }
    }

    fn interpret(&mut self, from: LinkAddr, packet: &[u8]) -> Option<DrainEvent> {
        let interface = IfIndex::new(u32::try_from(from.ifindex()).ok()?)?;
        let mac = MacAddr(from.addr()?);
        if let Some(signal) = Signal::decode(mac, packet) {
            return Some(DrainEvent::Signal(interface, signal));
        }

        let sender = AdvertSender::new(interface, mac, &captured_datagram(packet)?)?;
        if self.senders.len() >= AdvertSender::LIMIT {
            self.senders.clear();
        }
        let previous = self.senders.insert((interface, sender.address()), sender);
        (previous != Some(sender)).then_some(DrainEvent::AdvertSender(sender))
    }

    fn update_filter(&self) {
        let program = signal_filter::program(self.family, self.senders.values());
        if let Err(error) = SockRef::from(self.socket.get()).attach_filter(&program) {
            debug!(%error, "cannot update the filter of the socket for drain signals");
        }
    }
}
