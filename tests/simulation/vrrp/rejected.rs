//! Tests that a flood of invalid packets has no effect. A keepalived master stops advertising under such a flood.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::{self, HmacMode};
use vrrpd_model::units::{AdvertInterval, Centiseconds, Instant, Seconds, Vrid, WirePriority};
use vrrpd_proto::packet::{Addresses, Advert, AhSigner, Authentication, ChecksumForm, Stamp, TrailerKey};
use vrrpd_proto::vrrp::State;
use vrrpd_simulate::lan::Packet;

use super::harness::conf::{Conf, HMAC_SECRET, ms, own_address, prio, secs};
use super::harness::lan::Lan;

/// Returns the simulated wall-clock time, which equals the monotonic time.
fn unix(lan: &Lan) -> Duration {
    lan.now().since(Instant::ZERO)
}

/// Returns a valid packet with priority 254 for node `to`, which tests then corrupt.
fn valid_packet(lan: &Lan, to: usize) -> Packet {
    let conf = &lan.nodes[to].conf;
    let source = own_address(conf.family, 9);
    let destination = if conf.unicast {
        own_address(conf.family, to)
    } else if source.is_ipv4() {
        IpAddr::from([224, 0, 0, 18])
    } else {
        IpAddr::from([0xff02, 0, 0, 0, 0, 0, 0, 0x12])
    };
    packet((conf, unix(lan)), conf.interval, 51, source, destination)
}

fn advert(conf: &Conf, interval: AdvertInterval, vrid: u8) -> Advert {
    Advert {
        vrid: Vrid::new(vrid).unwrap(),
        priority: WirePriority::from_byte(254),
        interval,
        addresses: Addresses::new(conf.family, conf.virtual_addresses()).unwrap(),
    }
}

/// Returns a packet that is authenticated for `conf` at the wall-clock time `unix`.
fn packet(
    (conf, unix): (&Conf, Duration),
    interval: AdvertInterval,
    vrid: u8,
    source: IpAddr,
    destination: IpAddr,
) -> Packet {
    let advert = advert(conf, interval, vrid);
    encode(advert, &authentic(conf, interval, unix), [source, destination], unix)
}

fn encode(advert: Advert, authentication: &Authentication, way: [IpAddr; 2], unix: Duration) -> Packet {
    let now = Instant::ZERO + unix;
    Packet::new(advert, authentication, ChecksumForm::PseudoHeader, way, Some(255), now)
}

/// Returns authentication data that the instance accepts, unless it is a replay.
fn authentic(conf: &Conf, interval: AdvertInterval, unix: Duration) -> Authentication {
    match &conf.authentication {
        config::Authentication::None => Authentication::None,
        _ if interval != conf.interval && interval.version() != conf.interval.version() => {
            Authentication::None
        }
        config::Authentication::Pass(password) => Authentication::Pass(*password.wire_bytes()),
        config::Authentication::Ah(password) => {
            Authentication::Header(AhSigner { password: *password.wire_bytes(), sequence: 1_000_000 })
        }
        config::Authentication::Hmac(_) => signed(unix, 7),
    }
}

fn signed(unix: Duration, id: u8) -> Authentication {
    Authentication::Trailer(TrailerKey::new(id, HMAC_SECRET).into(), Stamp::at(unix))
}

/// Returns one packet for each defect that applies to the node's configuration.
fn invalid_packets(lan: &Lan, to: usize) -> Vec<(&'static str, Packet)> {
    let conf = &lan.nodes[to].conf;
    let valid_packet = valid_packet(lan, to);
    let corrupted = |corrupt: &dyn Fn(&mut Packet)| {
        let mut packet = valid_packet.clone();
        corrupt(&mut packet);
        packet
    };
    let mut all = vec![
        ("checksum", corrupted(&|packet| packet.payload[7] ^= 1)),
        ("type", corrupted(&|packet| packet.payload[0] ^= 3)),
        ("cut short", corrupted(&|packet| packet.payload.truncate(9))),
        ("no header", corrupted(&|packet| packet.payload.truncate(3))),
        ("nothing", corrupted(&|packet| packet.payload.clear())),
        ("too long", corrupted(&|packet| packet.payload.extend([0; 12]))),
        ("count", corrupted(&|packet| packet.payload[3] += 1)),
        ("version 4", corrupted(&|packet| packet.payload[0] = 0x41)),
        ("virtual router 0", corrupted(&|packet| packet.payload[1] = 0)),
        (
            "another virtual router",
            packet((conf, unix(lan)), conf.interval, 52, valid_packet.source, valid_packet.destination),
        ),
    ];
    if !conf.unicast {
        all.push(("TTL 254", corrupted(&|packet| packet.hop_limit = Some(254))));
        let to_us = own_address(conf.family, to);
        all.push((
            "unicast to a multicast instance",
            packet((conf, unix(lan)), conf.interval, 51, valid_packet.source, to_us),
        ));
    }
    if conf.check_source {
        all.push(("an unknown sender", valid_packet.clone()));
    }
    let other_version = match conf.interval {
        AdvertInterval::V2(_) => AdvertInterval::V3(Centiseconds::new(100).unwrap()),
        AdvertInterval::V3(_) => AdvertInterval::V2(Seconds::new(1).unwrap()),
    };
    all.push((
        "the other version",
        packet((conf, unix(lan)), other_version, 51, valid_packet.source, valid_packet.destination),
    ));
    if let AdvertInterval::V2(_) = conf.interval {
        let longer = AdvertInterval::V2(Seconds::new(3).unwrap());
        all.push((
            "interval",
            packet((conf, unix(lan)), longer, 51, valid_packet.source, valid_packet.destination),
        ));
        all.push(("authentication type", corrupted(&|packet| packet.payload[4] ^= 2)));
    } else {
        all.push(("interval 0", corrupted(&|packet| packet.payload[4..6].fill(0))));
    }
    if conf.authentication != config::Authentication::None {
        all.push(("last byte", corrupted(&|packet| *packet.payload.last_mut().unwrap() ^= 1)));
        let open = Conf { authentication: config::Authentication::None, ..conf.clone() };
        all.push((
            "no proof",
            packet((&open, unix(lan)), conf.interval, 51, valid_packet.source, valid_packet.destination),
        ));
    }
    all.extend(authenticated_otherwise(conf, &valid_packet, unix(lan)));
    all
}

/// Returns variants of `valid_packet` whose authentication is invalid.
fn authenticated_otherwise(
    conf: &Conf,
    valid_packet: &Packet,
    unix: Duration,
) -> Vec<(&'static str, Packet)> {
    let with = |authentication: &Authentication| {
        let bare = Conf { authentication: config::Authentication::None, ..conf.clone() };
        let advert = advert(&bare, conf.interval, 51);
        encode(advert, authentication, [valid_packet.source, valid_packet.destination], unix)
    };
    match &conf.authentication {
        config::Authentication::None | config::Authentication::Pass(_) => Vec::new(),
        config::Authentication::Ah(password) => {
            let signed = |password, sequence| with(&Authentication::Header(AhSigner { password, sequence }));
            let own = *password.wire_bytes();
            let mut reflected = signed(own, 1_000_000);
            reflected.source = own_address(conf.family, 5);
            reflected.headers.as_mut().unwrap().0[15] ^= 5;
            vec![
                ("another password", signed([9; 8], 1_000_000)),
                ("sequence number 0", signed(own, 0)),
                ("a sequence number that was already received", signed(own, 1)),
                ("from another source", reflected),
            ]
        }
        config::Authentication::Hmac(_) => {
            let other = Authentication::Trailer(TrailerKey::new(7, &[1; 32]).into(), Stamp::at(unix));
            vec![
                ("another secret", with(&other)),
                ("an unknown key", with(&signed(unix, 8))),
                ("an old one", with(&signed(unix - secs(6), 7))),
                ("one of the future", with(&signed(unix + secs(11), 7))),
                (
                    "from another source",
                    Packet { source: own_address(conf.family, 5), ..with(&signed(unix, 7)) },
                ),
            ]
        }
    }
}

fn confs() -> Vec<Conf> {
    vec![
        prio(150),
        prio(150).v2(1),
        prio(150).v2(1).password("secret"),
        prio(150).v2(1).ah("secret"),
        prio(150).v2(1).ah("secret").unicast(),
        prio(150).hmac(HmacMode::Enforce),
        prio(150).v2(1).hmac(HmacMode::Enforce),
        prio(150).ipv6().hmac(HmacMode::Enforce),
        prio(150).unicast().hmac(HmacMode::Enforce),
        prio(150).ipv6(),
        prio(150).unicast().check_source(),
        prio(150).nopreempt(),
    ]
}

#[test]
fn the_uncorrupted_packet_is_accepted() {
    for conf in confs() {
        let mut lan = Lan::new(1, [conf.clone(), conf.priority(100)]);
        lan.run_for(secs(10));
        let mut packet = valid_packet(&lan, 0);
        packet.source = own_address(lan.nodes[0].conf.family, 1);
        packet = reencode(&lan, packet);
        lan.inject(0, packet);
        assert_eq!(lan.state(0), Some(State::Backup));
    }
}

/// Re-encodes an advert whose addresses a test has changed, so that its checksum is valid again.
fn reencode(lan: &Lan, changed: Packet) -> Packet {
    let conf = &lan.nodes[0].conf;
    packet((conf, unix(lan)), conf.interval, 51, changed.source, changed.destination)
}

#[test]
fn a_flood_of_each_kind_of_invalid_packet_changes_nothing() {
    for conf in confs() {
        let mut lan = Lan::new(1, [conf.clone(), conf.clone().priority(100)]);
        lan.run_for(secs(10));
        for kind in 0..invalid_packets(&lan, 0).len() {
            let (name, to_master) = invalid_packets(&lan, 0).swap_remove(kind);
            let (_, to_backup) = invalid_packets(&lan, 1).swap_remove(kind);
            let (before, claims) = (lan.now(), lan.claims.len());
            // One packet every 0.4 s silences keepalived. This sends 50 in that time.
            for _ in 0..600 {
                lan.inject_invalid(0, to_master.clone());
                lan.inject_invalid(1, to_backup.clone());
                lan.run_for(ms(8));
            }
            lan.expect(lan.masters() == [0] && lan.claims.len() == claims, name);
            let sent = lan.sent_since(0, before);
            assert!((4..=5).contains(&sent.len()), "{name}: {} adverts in 4.8 s, {conf:?}", sent.len());
            assert_eq!(lan.sent_since(1, before), []);
        }
    }
}

#[test]
fn a_flood_does_not_delay_a_takeover() {
    for conf in confs() {
        let mut lan = Lan::new(1, [conf.clone().priority(200), conf]);
        lan.run_for(secs(10));
        let kinds = invalid_packets(&lan, 1);
        let died = lan.crash(0);
        for _ in 0..500 {
            for (_, packet) in &kinds {
                lan.inject_invalid(1, packet.clone());
            }
            lan.run_for(ms(8));
        }
        let [claim] = lan.claims_since(died)[..] else { panic!("one claim") };
        // The invariant checks verify the exact time of the takeover.
        assert_eq!(claim.node, 1);
    }
}

#[test]
fn a_router_in_fault_ignores_adverts() {
    for conf in confs() {
        let mut lan = Lan::new(1, [conf.clone(), conf.priority(100)]);
        lan.run_for(secs(10));
        lan.set_link(0, false);
        let packet = reencode(&lan, valid_packet(&lan, 0));
        lan.inject_invalid(0, packet);
        assert_eq!(lan.state(0), Some(State::Fault));
    }
}
