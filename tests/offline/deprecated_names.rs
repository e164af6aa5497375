//! Code that was written for the library of 0.1.0 still compiles and works.

#![expect(deprecated, unused_qualifications, reason = "each path of the old names is under test")]

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use vrrpd::packet::Proof::Pass;
use vrrpd::packet::{
    Addresses, Advert, Authentication, ChecksumForm, Datagram, DecodeError, Demands, Freshness, HeaderSeal,
    Heard, Proof, SealedPacket, Stamp, TrailerKey, TrailerProof, authentication_header, hmac_trailer,
    in_words, ipv4_datagram, vrrp,
};
use vrrpd::units::{AdvertInterval, Family, Seconds, Vrid, WirePriority};

const SOURCE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
const GROUP: IpAddr = IpAddr::V4(Ipv4Addr::new(224, 0, 0, 18));
const INTERVAL: AdvertInterval = AdvertInterval::V2(Seconds::ONE);
const PASSWORD: [u8; 8] = *b"password";

fn encode(authentication: &Authentication) -> Vec<u8> {
    let advert = Advert {
        vrid: Vrid::new(51).unwrap(),
        priority: WirePriority::from_byte(150),
        interval: INTERVAL,
        addresses: Addresses::new(Family::V4, [[10, 0, 0, 100].into()]).unwrap(),
    };
    let mut message = Vec::new();
    advert.encode(authentication, ChecksumForm::PseudoHeader, SOURCE, GROUP, &mut message);
    message
}

fn decode<'a>(datagram: &Datagram<'a>, proof: Proof<'_>) -> Result<vrrp::Heard<'a>, DecodeError> {
    let requirements: vrrp::Demands<'_> =
        Demands { family: Family::V4, interval: INTERVAL, proof, multicast: true, old_group: None };
    vrrp::decode(datagram, &requirements)
}

#[test]
fn an_advert_with_a_password_is_decoded() {
    let message = encode(&Authentication::Pass(PASSWORD));
    let datagram = Datagram::new(SOURCE, GROUP, &message);
    let Heard { priority, listing, .. } = decode(&datagram, Pass(PASSWORD)).unwrap();
    assert_eq!(priority.byte(), 150);
    assert_eq!(in_words(listing.iter()), "10.0.0.100");
    assert_eq!(vrrp::glance(&datagram), Some((priority, listing)));
    assert_eq!(decode(&datagram, Proof::Pass([0; 8])), Err(DecodeError::Password));
}

#[test]
fn an_advert_with_an_authentication_header_is_decoded() {
    let signer: authentication_header::HeaderSeal = HeaderSeal { password: PASSWORD, sequence: 7 };
    let ip_header = [0x45, 0, 0, 64, 0, 0, 0, 0, 255, 51, 0, 0, 10, 0, 0, 1, 224, 0, 0, 18];
    let sent = encode(&Authentication::Header(signer));
    let mut packet = [&ip_header[..], &[0; authentication_header::LEN], &sent].concat();
    HeaderSeal::fill(&signer, &mut packet);
    let datagram = ipv4_datagram(&packet).unwrap();
    let SealedPacket { message, .. }: authentication_header::SealedPacket<'_> = datagram.sealed.unwrap();
    assert_eq!(message, sent);
    let received = decode(&datagram, Proof::Header { password: PASSWORD, after: 6 }).unwrap();
    assert_eq!(received.freshness, Freshness::Sequence(7));
}

#[test]
fn an_advert_with_an_hmac_trailer_is_decoded() {
    let (key, unix) = (Arc::new(TrailerKey::new(1, &[7; 32])), Duration::from_secs(1000));
    let message = encode(&Authentication::Trailer(key.clone(), Stamp::at(unix)));
    let required: hmac_trailer::TrailerProof<'_> =
        TrailerProof { keys: &[key], unix, window: None, after: None, may_be_missing: false };
    let received = decode(&Datagram::new(SOURCE, GROUP, &message), Proof::Trailer(required)).unwrap();
    assert_eq!(received.freshness, Freshness::Stamp(Stamp::at(unix)));
}
