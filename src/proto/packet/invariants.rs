//! Invariants of the packet codec for arbitrary input, shared by property tests and the fuzz target.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use vrrpd_model::units::{AdvertInterval, Centiseconds, Family, MacAddr, Seconds};

use super::neighbour::{gratuitous_arp, unsolicited_na};
use super::vrrp::{HEADER_LEN, decode, vrid};
use super::{
    Addresses, Advert, Authentication, ChecksumForm, Datagram, DecodeError, ReceivedAdvert,
    RequiredAuthentication, Requirements, ipv4_datagram,
};

const GROUP4: IpAddr = IpAddr::V4(Ipv4Addr::new(224, 0, 0, 18));
const PEER4: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
const GROUP6: IpAddr = IpAddr::V6(Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12));
const PEER6: IpAddr = IpAddr::V6(Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 1));

/// Checks the codec's invariants. The first byte selects the instance settings; the rest is decoded both as
/// an IPv4 packet and as a bare VRRP message.
///
/// # Panics
/// If a decoded advert does not survive a round trip, or a correct checksum is rejected.
pub fn check(bytes: &[u8]) {
    let Some((settings, packet)) = bytes.split_first() else { return };
    let requirements = requirements(*settings, packet.first().copied().unwrap_or_default());
    if let Ok(datagram) = ipv4_datagram(packet) {
        assert!(datagram.payload.len() < packet.len());
        let _ = decode(&datagram, &requirements);
    }
    let _ = vrid(packet);
    message(packet.to_vec(), &requirements);
    neighbours(packet);
}

fn requirements(settings: u8, interval: u8) -> Requirements<'static> {
    let bit = |bit: u8| settings >> bit & 1 == 1;
    let v2 = Seconds::new(interval).map(AdvertInterval::V2);
    let v3 = Centiseconds::new(u16::from(interval) * 16).map(AdvertInterval::V3);
    let standard = AdvertInterval::V2(Seconds::ONE);
    Requirements {
        family: if bit(0) { Family::V6 } else { Family::V4 },
        interval: if bit(1) { v2 } else { v3 }.unwrap_or(standard),
        proof: if bit(2) { RequiredAuthentication::Pass([1; 8]) } else { RequiredAuthentication::None },
        multicast: bit(3),
        old_group: None,
    }
}

/// Checks that a message rejected for its checksum passes that check once the checksum is corrected.
fn message(mut payload: Vec<u8>, requirements: &Requirements<'_>) {
    let first = decode(&datagram(&payload, requirements), requirements)
        .map(|received| assert_round_trip(&received, requirements));
    if let (Err(DecodeError::Checksum { want, .. }), true) = (first, payload.len() >= HEADER_LEN) {
        payload[6..HEADER_LEN].copy_from_slice(&want.to_be_bytes());
        match decode(&datagram(&payload, requirements), requirements) {
            Ok(received) => assert_round_trip(&received, requirements),
            Err(error) => assert!(!matches!(error, DecodeError::Checksum { .. }), "{error}"),
        }
    }
}

fn datagram<'a>(payload: &'a [u8], requirements: &Requirements<'_>) -> Datagram<'a> {
    let (source, destination) = endpoints(requirements);
    Datagram::new(source, destination, payload)
}

fn endpoints(requirements: &Requirements<'_>) -> (IpAddr, IpAddr) {
    match (requirements.family, requirements.multicast) {
        (Family::V4, true) => (PEER4, GROUP4),
        (Family::V4, false) => (PEER4, PEER4),
        (Family::V6, true) => (PEER6, GROUP6),
        (Family::V6, false) => (PEER6, PEER6),
    }
}

/// Checks that a decoded advert can be encoded and decodes to the same values.
fn assert_round_trip(received: &ReceivedAdvert<'_>, requirements: &Requirements<'_>) {
    let addresses =
        Addresses::new(requirements.family, received.listing.iter()).expect("addresses of the family");
    assert_eq!(addresses.len(), received.listing.count());
    let advert =
        Advert { vrid: received.vrid, priority: received.priority, interval: received.interval, addresses };
    let (source, destination) = endpoints(requirements);
    let mut sent = Vec::new();
    let authentication = match requirements.proof {
        RequiredAuthentication::Pass(password) => Authentication::Pass(password),
        _ => Authentication::None,
    };
    advert.encode(&authentication, received.form, source, destination, &mut sent);
    let again = decode(&datagram(&sent, requirements), requirements).expect("an encoded advert decodes");
    assert_eq!(
        (again.vrid, again.priority, again.interval),
        (received.vrid, received.priority, received.interval)
    );
    assert!(again.listing.iter().eq(received.listing.iter()));
    assert!(
        again.form == received.form || received.form == ChecksumForm::MessageOnly,
        "{again:?} {received:?}"
    );
}

/// Checks that ARP and neighbor announcements can be built for arbitrary addresses.
fn neighbours(bytes: &[u8]) {
    let Some((chunk, _)) = bytes.split_first_chunk::<22>() else { return };
    let (mac, address) = chunk.split_at(6);
    let mac = MacAddr(mac.try_into().expect("6 bytes"));
    let address: [u8; 16] = address.try_into().expect("16 bytes");
    let short: [u8; 4] = address[..4].try_into().expect("4 bytes");
    let arp = gratuitous_arp(mac, short.into());
    assert!(arp.windows(4).filter(|window| *window == short).count() >= 2, "as sender and as target");
    let na = unsolicited_na(mac, address.into(), bytes.len().is_multiple_of(2));
    assert!(na.windows(16).filter(|window| *window == address).count() >= 2, "as source and as target");
}
