//! VRRP, ARP and neighbor discovery packets, through to the elections and to the diagnosis of `vrrpd doctor`.
//!
//! | Message | Content |
//! |--|--|
//! | `c` | The input of the packet codec's invariants |
//! | `p` | An IPv4 or IPv6 packet |
//! | `v` | The fields of an advert, which gets a valid checksum, password, AH or HMAC trailer |
//! | `a`, `n` | An ARP or a neighbor discovery message |
//! | `s` | A drain signal |
//! | `t` | A pause in tenths of a second |

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use vrrpd_doctor::{Examination, Observation, Shell};
use vrrpd_model::units::{
    AdvertInterval, Centiseconds, Family, Instant, MacAddr, Seconds, Vrid, WirePriority,
};
use vrrpd_proto::drain::{DrainEvent, Signal};
use vrrpd_proto::engine::{Event, ListenTo};
use vrrpd_proto::packet::vrrp::decode;
use vrrpd_proto::packet::{
    Addresses, Advert, AhSigner, Authentication, ChecksumForm, Datagram, NeighborMessage,
    RequiredAuthentication, Requirements, Stamp, TrailerKey, TrailerRequirements, authentication_header,
    captured_datagram, ipv4_datagram,
};

use super::node::{BOOT, ETH0, MODEL, Node, OWN, START, assert_status_is_printable};
use super::support::{assert_printable, messages};

/// The secrets in `node.conf`.
const PASSWORD: [u8; 8] = *b"secret\0\0";
const KEY: &[u8] = b"thirty-two bytes of a shared key";
/// Limit on the messages of one input, because pauses are slow.
const MAX_MESSAGES: usize = 32;

pub(super) fn run(input: &[u8]) {
    let mut host = Host { node: Node::start(&MODEL), observation: Observation::default() };
    for (kind, bytes) in messages(input).take(MAX_MESSAGES) {
        match (kind, bytes) {
            (b'c', _) => vrrpd_proto::check_packet_invariants(bytes),
            (b'p', _) => host.receive(captured_datagram(bytes).or(ipv4_datagram(bytes).ok())),
            (b'v', _) => _ = send_advert(&mut host, bytes),
            (b'a', _) => host.claim(NeighborMessage::from_arp(bytes)),
            (b's', _) => host.signal(bytes),
            (b'n', _) => host.claim(NeighborMessage::from_icmpv6(bytes)),
            (b't', [tenths, ..]) => host.node.advance(Duration::from_millis(100) * u32::from(tenths % 64)),
            _ => {}
        }
    }
    host.render();
}

/// A node on which `vrrpd doctor` runs.
struct Host {
    node: Node,
    observation: Observation,
}

impl Host {
    fn receive(&mut self, datagram: Option<Datagram<'_>>) {
        let Some(datagram) = datagram else { return };
        self.observation.arrived.record(self.node.now.since(START), ETH0, &datagram);
        self.node.handle(Event::Tapped(ETH0, datagram));
        let Datagram { source, destination, sealed, .. } = datagram;
        let to = if destination.is_multicast() { ListenTo::Group(destination) } else { ListenTo::Unicast };
        let wanted = (Family::of(source), sealed.is_some(), to);
        let socket =
            self.node.sockets.iter().find(|socket| (socket.family, socket.uses_ah, socket.to) == wanted);
        if let Some(&socket) = socket {
            self.node.handle(Event::Packet(socket, datagram));
        }
    }

    fn claim(&mut self, claim: Option<NeighborMessage>) {
        if let Some(claim) = claim {
            self.node.handle(Event::Claimed(ETH0, claim));
        }
    }

    fn signal(&mut self, message: &[u8]) {
        let sender = MacAddr([2, 0, 0, 0, 0, 2]);
        if let Some(signal) = Signal::decode(sender, message) {
            assert_eq!(Signal::decode(sender, &signal.encode()), Some(signal));
            self.node.handle(Event::Drain(DrainEvent::Signal(ETH0, signal)));
        }
    }

    fn render(mut self) {
        assert_status_is_printable(&self.node.service());
        self.observation.duration = self.node.now.since(START);
        let interfaces = self.node.engine.view().snapshot().interfaces;
        let shell = Shell { namespace: None, has_program: |_| true };
        let report = Examination::new(&MODEL, &interfaces, None).diagnose(&self.observation, shell, shell);
        for finding in report.instances.iter().flat_map(|instance| &instance.findings) {
            assert_printable(&finding.message);
        }
    }
}

/// Builds a valid advert from `fields`, which the fuzzer could not authenticate itself, and passes it to the host.
fn send_advert(host: &mut Host, fields: &[u8]) -> Option<()> {
    let (&[vrid, priority, interval, sender, sequence, damage], addresses) = fields.split_first_chunk()?;
    let keys = [Arc::new(TrailerKey::new(1, KEY))];
    let unix = BOOT + host.node.now.since(Instant::ZERO);
    let signer = AhSigner { password: PASSWORD, sequence: u32::from_be_bytes([sequence.max(1); 4]) };
    let v2 = Seconds::new(interval).map(AdvertInterval::V2);
    let v3 = Centiseconds::new(u16::from(interval) * 16).map(AdvertInterval::V3);
    let (interval, authentication, proof) = match vrid {
        51 => (v2?, Authentication::Pass(PASSWORD), RequiredAuthentication::Pass(PASSWORD)),
        53 => (
            v2?,
            Authentication::Header(signer),
            RequiredAuthentication::Header { password: PASSWORD, after: 0 },
        ),
        54 => {
            let stamp = Stamp::at(unix + Duration::from_millis(50) * u32::from(sequence));
            let proof =
                TrailerRequirements { keys: &keys, unix, window: None, after: None, may_be_missing: false };
            (v3?, Authentication::Trailer(keys[0].clone(), stamp), RequiredAuthentication::Trailer(proof))
        }
        _ => (v3?, Authentication::None, RequiredAuthentication::None),
    };
    let (source, destination, addresses) = endpoints(vrid, sender, addresses)?;
    let (family, multicast) = (addresses.family(), destination.is_multicast());
    let advert =
        Advert { vrid: Vrid::new(vrid)?, priority: WirePriority::from_byte(priority), interval, addresses };
    let mut message = Vec::new();
    advert.encode(&authentication, ChecksumForm::PseudoHeader, source, destination, &mut message);
    let uses_ah = matches!(proof, RequiredAuthentication::Header { .. });
    let mut packet = if uses_ah { with_authentication_header(signer, sender, &message) } else { message };
    let requirements = Requirements { family, interval, proof, multicast, old_group: None };

    let parse = |packet| {
        if uses_ah { ipv4_datagram(packet).ok() } else { Some(Datagram::new(source, destination, packet)) }
    };
    let original = packet.clone();
    let heard = decode(&parse(&original).unwrap(), &requirements).unwrap();
    assert_eq!((heard.vrid, heard.priority, heard.interval), (advert.vrid, advert.priority, interval));
    assert!(heard.listing.iter().eq(advert.addresses.iter()));
    host.receive(parse(&original));

    if matches!(proof, RequiredAuthentication::Header { .. } | RequiredAuthentication::Trailer(_)) {
        // The checksum does not cover the check value of the AH, or the trailer.
        let at =
            if uses_ah { 32 + usize::from(damage) % 12 } else { packet.len() - 1 - usize::from(damage) % 28 };
        packet[at] ^= 1 << (damage >> 5);
        assert!(decode(&parse(&packet).unwrap(), &requirements).is_err(), "a forged advert is accepted");
    }
    Some(())
}

/// Returns the source, the destination and the address list for the instance in `node.conf` that has this VRID.
fn endpoints(vrid: u8, sender: u8, list: &[u8]) -> Option<(IpAddr, IpAddr, Addresses)> {
    if vrid == 52 {
        let list =
            Addresses::new(Family::V6, list.as_chunks::<16>().0.iter().map(|bytes| IpAddr::from(*bytes)))?;
        let source = Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, sender.into());
        return Some((source.into(), Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12).into(), list));
    }
    let list = Addresses::new(Family::V4, list.as_chunks::<4>().0.iter().map(|bytes| IpAddr::from(*bytes)))?;
    let destination = if vrid == 55 { OWN } else { Ipv4Addr::new(224, 0, 0, 18).into() };
    Some(([192, 0, 2, sender].into(), destination, list))
}

/// Returns a multicast IPv4 packet with an authentication header.
fn with_authentication_header(signer: AhSigner, sender: u8, message: &[u8]) -> Vec<u8> {
    use authentication_header::{IP_HEADER, LEN, PROTOCOL};
    let [high, low] = u16::try_from(IP_HEADER + LEN + message.len()).unwrap().to_be_bytes();
    let header = [0x45, 0, high, low, 0, 0, 0, 0, 255, PROTOCOL, 0, 0, 192, 0, 2, sender, 224, 0, 0, 18];
    let mut packet = [&header[..], &[0; LEN], message].concat();
    signer.fill(&mut packet);
    packet
}
