//! Tests the firewall with TCP segments of unknown connections, which are looped back inside the host.
//!
//! They are sent to the group of all hosts with a TTL of 0. A segment for a local address would enter through `lo`, which
//! firewalls accept.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::time::Duration;

use socket2::{Domain, Protocol, SockAddr, Socket, Type};
use vrrpd_doctor::{Endpoint, Listener, Plan, SegmentTests};
use vrrpd_host::random_u64;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::tickle::{Connection, Tickle};

use crate::kernel::sys::set_multicast_interface;

const ALL_HOSTS: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 1);
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
/// The port that is tested even if nothing listens on it.
const DEFAULT_PORT: u16 = 80;
const MAX_PORTS: usize = 32;
/// The kernel usually delivers a looped packet before the call that sends it returns.
const DELIVERY_TIMEOUT: Duration = Duration::from_millis(10);

/// An endpoint that cannot be tested is absent. The test packets for adverts fail for the same reasons, and report them.
pub(super) fn run(
    plan: &Plan,
    listeners: &BTreeSet<Listener>,
) -> BTreeMap<Endpoint, BTreeMap<u16, SegmentTests>> {
    let listening =
        listeners.iter().filter(|listener| listener.protocol == "tcp").map(|listener| listener.port);
    let ports: BTreeSet<u16> = listening.chain([DEFAULT_PORT]).collect();

    let mut results = BTreeMap::new();
    for endpoint in &plan.reset_tests {
        let (Some(interface), Some(source)) = (endpoint.interface, endpoint.source) else { continue };
        let Ok(mut tester) = Tester::open(interface, source) else { continue };
        let tests = ports.iter().take(MAX_PORTS).map(|port| Ok((*port, tester.test(*port)?)));
        if let Ok(tests) = tests.collect::<io::Result<_>>() {
            results.insert(endpoint.clone(), tests);
        }
    }
    results
}

struct Tester {
    sender: Socket,
    receiver: Socket,
    source: IpAddr,
    group: IpAddr,
    destination: SockAddr,
    /// Each segment has a client port of its own, so that connection tracking does not relate it to another.
    client_port: u16,
}

impl Tester {
    fn open(interface: IfIndex, source: IpAddr) -> io::Result<Self> {
        let destination = match source {
            IpAddr::V4(_) => SocketAddr::from((ALL_HOSTS, 0)),
            IpAddr::V6(_) => SocketAddrV6::new(ALL_NODES, 0, 0, interface.get()).into(),
        };
        let domain = Domain::for_address(destination);
        let sender = Socket::new(domain, Type::RAW, Some(Protocol::from(libc::IPPROTO_RAW)))?;
        if source.is_ipv4() {
            set_multicast_interface(&sender, Some(interface))?;
        }

        let receiver = Socket::new(domain, Type::RAW, Some(Protocol::TCP))?;
        receiver.bind(&destination.into())?;
        receiver.set_read_timeout(Some(DELIVERY_TIMEOUT))?;
        let client_port = 40_000 + (random_u64() % 20_000) as u16;
        Ok(Self {
            sender,
            receiver,
            source,
            group: destination.ip(),
            destination: destination.into(),
            client_port,
        })
    }

    fn test(&mut self, port: u16) -> io::Result<SegmentTests> {
        Ok(SegmentTests {
            admits_syn: self.is_admitted(Tickle::SYN, port)?,
            admits_ack: self.is_admitted(Tickle::ACK, port)?,
            passes_tickles: self.may_leave(Tickle::ACK, port)? && self.may_leave(Tickle::SYN_ACK, port)?,
        })
    }

    fn is_admitted(&mut self, segment: Tickle, port: u16) -> io::Result<bool> {
        self.client_port += 1;
        let ports = [self.client_port.to_be_bytes(), port.to_be_bytes()].concat();
        if !self.send(segment, self.client_port, port)? {
            return Ok(false);
        }

        // Only an IPv4 socket receives the IP header, which has no options here.
        let offset = if self.source.is_ipv4() { 20 } else { 0 };
        let mut packet = [0; 64];
        while let Ok(length) = self.receiver.read(&mut packet) {
            if packet[..length].get(offset..offset + ports.len()) == Some(&ports) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn may_leave(&mut self, segment: Tickle, port: u16) -> io::Result<bool> {
        self.client_port += 1;
        self.send(segment, port, self.client_port)
    }

    /// Returns false if an output chain drops the segment.
    fn send(&self, segment: Tickle, from_port: u16, to_port: u16) -> io::Result<bool> {
        let connection = Connection {
            local: SocketAddr::new(self.source, from_port),
            remote: SocketAddr::new(self.group, to_port),
        };
        let packet = segment.packet_with_hop_limit(connection, 0).ok_or(io::ErrorKind::InvalidInput)?;
        match self.sender.send_to(&packet, &self.destination) {
            Err(error) if error.raw_os_error() == Some(libc::EPERM) => Ok(false),
            sent => sent.map(|_| true),
        }
    }
}
