//! Sends gratuitous ARP and unsolicited neighbour advertisements for virtual IPs, and detects conflicting
//! ones from other hosts.

mod claims;
mod filter;
mod forwarding;

use std::io;
use std::net::IpAddr;

pub use claims::Claims;
use forwarding::Forwarding;
use socket2::{Domain, Socket, Type};
use tracing::debug;
use vrrpd_model::units::{IfIndex, Instant, MacAddr};
use vrrpd_proto::packet::neighbour::{
    arp_probe, gratuitous_arp, marked_arp_probe, marked_solicitation, readiness_arp, readiness_na,
    solicitation, unsolicited_na,
};
use vrrpd_proto::vrrp::{AddressProbe, Announcement};

use super::send_priority::prioritize;
use super::sys::packet_address;

/// Sends gratuitous ARP and unsolicited neighbour advertisements through a packet socket.
pub struct Announcer {
    socket: Socket,
    forwarding: Forwarding,
}

impl Announcer {
    /// Opens the packet socket, which requires CAP_NET_RAW.
    pub fn new() -> io::Result<Self> {
        // With protocol 0 the socket receives no frames.
        let socket = Socket::new(Domain::PACKET, Type::RAW.nonblocking(), None)?;
        prioritize(&socket);
        Ok(Self { socket, forwarding: Forwarding::default() })
    }

    /// Announces all addresses in order, `repeat` times without a pause. Returns the number of frames that
    /// could not be sent.
    pub fn announce(&mut self, addresses: &[Announcement], repeat: u32, now: Instant) -> usize {
        let mut failed = 0;
        for _ in 0..repeat {
            for announcement in addresses {
                if let Err(error) = self.announce_once(announcement, now) {
                    debug!(address = %announcement.address, interface = announcement.interface.get(), %error,
                        "cannot send a gratuitous ARP or neighbor advertisement");
                    failed += 1;
                }
            }
        }
        failed
    }

    /// Sends the ARP message or neighbour advertisement that signals that all services of a `vrrp_takeover`
    /// block have started on this node.
    ///
    /// # Errors
    /// The kernel did not accept the frame.
    pub fn announce_ready(&mut self, announcement: &Announcement, now: Instant) -> io::Result<()> {
        let Announcement { interface, mac, address } = *announcement;
        match address {
            IpAddr::V4(address) => self.send(&readiness_arp(mac, address), interface, libc::ETH_P_ARP),
            IpAddr::V6(address) => {
                let router = self.forwarding.is_on(interface, now);
                self.send(&readiness_na(mac, address, router), interface, libc::ETH_P_IPV6)
            }
        }
    }

    /// Sends a duplicate address probe. A lost probe is harmless, because probes are repeated.
    pub fn probe(&self, probe: &AddressProbe) {
        if let Err(error) = self.try_probe(probe) {
            debug!(target = %probe.target, interface = probe.interface.get(), %error,
                "cannot send a duplicate address probe");
        }
    }

    /// Sends a duplicate address probe, and returns the kernel's error.
    pub(crate) fn try_probe(&self, probe: &AddressProbe) -> io::Result<()> {
        let AddressProbe { interface, mac, source, target, mark } = *probe;
        match (source, target) {
            (_, IpAddr::V4(target)) => {
                let frame = match mark {
                    Some(mark) => marked_arp_probe(mac, target, mark),
                    None => arp_probe(mac, target),
                };
                self.send(&frame, interface, libc::ETH_P_ARP)
            }
            (IpAddr::V6(source), IpAddr::V6(target)) => {
                let frame = match mark {
                    Some(mark) => marked_solicitation(mac, source, target, mark),
                    None => solicitation(mac, source, target).to_vec(),
                };
                self.send(&frame, interface, libc::ETH_P_IPV6)
            }
            (IpAddr::V4(_), IpAddr::V6(_)) => Err(io::ErrorKind::InvalidInput.into()),
        }
    }

    fn announce_once(&mut self, announcement: &Announcement, now: Instant) -> io::Result<()> {
        let Announcement { interface, mac, address } = *announcement;
        match address {
            IpAddr::V4(address) => self.send(&gratuitous_arp(mac, address), interface, libc::ETH_P_ARP),
            IpAddr::V6(address) => {
                let router = self.forwarding.is_on(interface, now);
                self.send(&unsolicited_na(mac, address, router), interface, libc::ETH_P_IPV6)
            }
        }
    }

    fn send(&self, frame: &[u8], interface: IfIndex, ether_type: i32) -> io::Result<()> {
        let destination = frame.first_chunk().map_or(MacAddr::BROADCAST, |bytes| MacAddr(*bytes));
        let to = packet_address(interface, u16::try_from(ether_type).unwrap_or(0), destination);
        self.socket.send_to(frame, &to).map(|_| ())
    }
}
