//! Compares our IPVS messages with strace captures of keepalived 2.4.3's requests and of Linux 6.1's replies
//! to ipvsadm 1.31.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::virtual_server::{Checksum, Forwarding, Protocol, Tunnel};
use vrrpd_model::units::{Family, IfName};
use vrrpd_proto::balancer::{Selector, ServiceSettings};

use super::*;

fn bytes(hex: &str) -> Vec<u8> {
    let digits = hex.split_whitespace().collect::<String>();
    (0..digits.len() / 2).map(|at| u8::from_str_radix(&digits[2 * at..2 * at + 2], 16).unwrap()).collect()
}

fn service(protocol: Protocol, address: &str, port: u16) -> ServiceId {
    let address: IpAddr = address.parse().unwrap();
    ServiceId { family: Family::of(address), selector: Selector::Address { protocol, address, port } }
}

fn scheduled(by: &str) -> ServiceSettings {
    ServiceSettings {
        scheduler: by.to_owned(),
        scheduler_flags: [false; 3],
        one_packet: false,
        persistence: None,
        granularity: None,
        engine: None,
    }
}

fn persistent(by: &str, seconds: u64, granularity: Option<u32>) -> ServiceSettings {
    ServiceSettings { persistence: Some(Duration::from_secs(seconds)), granularity, ..scheduled(by) }
}

/// Test services, each with its encoding in `NEW_SERVICE` and in the kernel's reply to `GET_SERVICE`.
fn services() -> Vec<(ServiceId, ServiceSettings, &'static str, &'static str)> {
    vec![
        (
            service(Protocol::Tcp, "10.0.0.100", 80),
            scheduled("wrr"),
            "54000180 0600010002000000 0600020006000000 140003000a000064000000000000000000000000
             0600040000500000 0800060077727200
             0c00070000000000ffffffff 0800080000000000 08000900ffffffff",
            "2c010100 0600010002000000 0600020006000000 140003000a000064000000000000000000000000
             0600040000500000 0800060077727200
             0c00070002000000ffffffff 0800080000000000 08000900ffffffff",
        ),
        (
            service(Protocol::Tcp, "10.0.0.101", 81),
            ServiceSettings {
                scheduler_flags: [true, true, false],
                ..persistent("sh", 300, Some(0xffff_ff00))
            },
            "54000180 0600010002000000 0600020006000000 140003000a000065000000000000000000000000
             0600040000510000 0700060073680000
             0c00070019000000ffffffff 080008002c010000 08000900ffffff00",
            "2c010100 0600010002000000 0600020006000000 140003000a000065000000000000000000000000
             0600040000510000 0700060073680000
             0c0007001b000000ffffffff 080008002c010000 08000900ffffff00",
        ),
        (
            service(Protocol::Udp, "10.0.0.101", 5060),
            ServiceSettings {
                one_packet: true,
                engine: Some("sip".to_owned()),
                ..persistent("rr", 60, None)
            },
            "5c000180 0600010002000000 0600020011000000 140003000a000065000000000000000000000000
             0600040013c40000 0700060072720000 08000b0073697000
             0c00070005000000ffffffff 080008003c000000 08000900ffffffff",
            "34010100 0600010002000000 0600020011000000 140003000a000065000000000000000000000000
             0600040013c40000 0700060072720000 08000b0073697000
             0c00070007000000ffffffff 080008003c000000 08000900ffffffff",
        ),
        (
            service(Protocol::Sctp, "fd00::100", 80),
            persistent("rr", 100, Some(64)),
            "54000180 060001000a000000 0600020084000000 14000300fd000000000000000000000000000100
             0600040000500000 0700060072720000
             0c00070001000000ffffffff 0800080064000000 0800090040000000",
            "2c010100 060001000a000000 0600020084000000 14000300fd000000000000000000000000000100
             0600040000500000 0700060072720000
             0c00070003000000ffffffff 0800080064000000 0800090040000000",
        ),
        (
            ServiceId { family: Family::V4, selector: Selector::Fwmark(5) },
            scheduled("nq"),
            "38000180 0600010002000000 0800050005000000 070006006e710000
             0c00070000000000ffffffff 0800080000000000 08000900ffffffff",
            "10010100 0600010002000000 0800050005000000 070006006e710000
             0c00070002000000ffffffff 0800080000000000 08000900ffffffff",
        ),
    ]
}

/// The 32-bit and 64-bit statistics, all zero, that the kernel appends to each reply.
const STATISTICS: &str = "5c000a00 0800010000000000 0800020000000000 0800030000000000 0c0004000000000000000000
    0c0005000000000000000000 0800060000000000 0800070000000000 0800080000000000 0800090000000000 08000a0000000000
    7c000c00 0c0001000000000000000000 0c0002000000000000000000 0c0003000000000000000000 0c0004000000000000000000
    0c0005000000000000000000 0c0006000000000000000000 0c0007000000000000000000 0c0008000000000000000000
    0c0009000000000000000000 0c000a000000000000000000";

#[test]
fn services_match_captured_requests_and_replies() {
    for (id, settings, sent, reply) in services() {
        let change = Change::AddService(id, settings.clone());
        let messages: Vec<_> = messages(&change).collect();
        assert_eq!(messages.len(), 1);
        assert_eq!((messages[0].0, messages[0].1.as_bytes()), (constants::CMD_NEW_SERVICE, &bytes(sent)[..]));
        let reply = bytes(&format!("{reply} {STATISTICS}"));
        assert_eq!(decode::service(&reply), Some((id, settings)));
    }
}

fn real(address: &str, port: u16, forwarding: Forwarding) -> (DestinationId, DestinationSettings) {
    let id = DestinationId { address: address.parse().unwrap(), port };
    (id, DestinationSettings { forwarding, weight: 1, upper_threshold: 0, lower_threshold: 0 })
}

/// Test destinations, each with its encoding in `NEW_DEST` (after the service) and in the kernel's reply to
/// `GET_DEST`.
fn destinations() -> Vec<((DestinationId, DestinationSettings), &'static str, &'static str)> {
    let (id, settings) = real("10.1.1.2", 8080, Forwarding::Nat);
    let limited = DestinationSettings { weight: 9, upper_threshold: 100, lower_threshold: 50, ..settings };
    let gue = Tunnel::Gue { port: 6080, checksum: Checksum::Full };
    let gre = Tunnel::Gre { checksum: Checksum::None };
    vec![
        (
            (id, limited),
            "48000280 06000b0002000000 140001000a010102000000000000000000000000 060002001f900000
             0800030000000000 0800040009000000 0800050064000000 0800060032000000",
            "50010200 140001000a010102000000000000000000000000 060002001f900000 0800030000000000 0800040009000000
             05000d0000000000 06000e0000000000 06000f0000000000 0800050064000000 0800060032000000
             0800070000000000 0800080000000000 0800090000000000 06000b0002000000",
        ),
        (
            real("10.1.3.3", 80, Forwarding::Tunnel(gue)),
            "60000280 06000b0002000000 140001000a010303000000000000000000000000 0600020000500000
             0800030002000000 0800040001000000 05000d0001000000 06000e0017c00000 06000f0001000000
             0800050000000000 0800060000000000",
            "50010200 140001000a010303000000000000000000000000 0600020000500000 0800030002000000 0800040001000000
             05000d0001000000 06000e0017c00000 06000f0001000000 0800050000000000 0800060000000000
             0800070000000000 0800080000000000 0800090000000000 06000b0002000000",
        ),
        (
            real("10.1.3.5", 80, Forwarding::Tunnel(gre)),
            "58000280 06000b0002000000 140001000a010305000000000000000000000000 0600020000500000
             0800030002000000 0800040001000000 05000d0002000000 06000f0000000000
             0800050000000000 0800060000000000",
            "50010200 140001000a010305000000000000000000000000 0600020000500000 0800030002000000 0800040001000000
             05000d0002000000 06000e0000000000 06000f0000000000 0800050000000000 0800060000000000
             0800070000000000 0800080000000000 0800090000000000 06000b0002000000",
        ),
        (
            real("10.1.3.2", 80, Forwarding::Tunnel(Tunnel::Ipip)),
            "50000280 06000b0002000000 140001000a010302000000000000000000000000 0600020000500000
             0800030002000000 0800040001000000 05000d0000000000 0800050000000000 0800060000000000",
            "50010200 140001000a010302000000000000000000000000 0600020000500000 0800030002000000 0800040001000000
             05000d0000000000 06000e0000000000 06000f0000000000 0800050000000000 0800060000000000
             0800070000000000 0800080000000000 0800090000000000 06000b0002000000",
        ),
        (
            real("fd00:1::2", 80, Forwarding::Direct),
            "48000280 06000b000a000000 14000100fd000001000000000000000000000002 0600020000500000
             0800030003000000 0800040001000000 0800050000000000 0800060000000000",
            "50010200 14000100fd000001000000000000000000000002 0600020000500000 0800030003000000 0800040001000000
             05000d0000000000 06000e0000000000 06000f0000000000 0800050000000000 0800060000000000
             0800070000000000 0800080000000000 0800090000000000 06000b000a000000",
        ),
    ]
}

#[test]
fn destinations_match_captured_requests_and_replies() {
    let of = service(Protocol::Tcp, "10.0.0.100", 80);
    // The service attribute as ipvsadm sends it when it lists destinations.
    let named = bytes(
        "30000180 0600010002000000 0600020006000000 140003000a000064000000000000000000000000 0600040000500000",
    );
    for ((id, settings), sent, reply) in destinations() {
        let messages: Vec<_> = messages(&Change::AddDestination(of, id, settings)).collect();
        assert_eq!(messages.len(), 1);
        let expected = [&named[..], &bytes(sent)].concat();
        assert_eq!((messages[0].0, messages[0].1.as_bytes()), (constants::CMD_NEW_DEST, &expected[..]));
        let reply = bytes(&format!("{reply} {STATISTICS}"));
        assert_eq!(decode::destination(&reply, Family::V4), Some((id, settings)));
    }
}

#[test]
fn a_synchronisation_daemon_is_started_as_keepalived_does() {
    let daemon = SyncDaemon {
        interface: IfName::new("rs1").unwrap(),
        id: 7,
        max_length: 1300,
        port: 9000,
        ttl: 3,
        group: Some([224, 0, 0, 99].into()),
    };
    let about =
        |role| Attributes::default().nested(constants::ABOUT_DAEMON, &sync_daemon::whole(role, &daemon));
    for (role, state) in [(SyncRole::Master, 1), (SyncRole::Backup, 2)] {
        let sent = bytes(&format!(
            "3c000380 080001000{state}000000 0800020072733100 0800030007000000 0600040014050000 0600070028230000
             0500080003000000 08000500e0000063"
        ));
        assert_eq!(about(role).as_bytes(), sent);
    }
}

#[test]
fn timeouts_are_sent_as_keepalived_does() {
    let [tcp, tcp_fin, udp] = [1000, 60, 77].map(Duration::from_secs);
    let sent = bytes("08000400e8030000 080005003c000000 080006004d000000");
    assert_eq!(encode::timeouts(&Timeouts { tcp, tcp_fin, udp }).as_bytes(), sent);
}

#[test]
fn truncated_replies_are_skipped_without_a_panic() {
    let (_, _, _, service) = services().remove(0);
    let (_, _, destination) = destinations().remove(0);
    let whole = |reply: &str| bytes(&format!("{reply} {STATISTICS}"));
    for (about, reply) in
        [(constants::ABOUT_SERVICE, whole(service)), (constants::ABOUT_DEST, whole(destination))]
    {
        for end in 0..reply.len() {
            assert_eq!(decode::service(&reply[..end]), None, "{end} bytes");
            assert_eq!(decode::destination(&reply[..end], Family::V4), None, "{end} bytes");
            // The same truncation with a consistent outer length.
            let short = Attributes::default().bytes(about, reply.get(4..end).unwrap_or_default());
            let _no_panic =
                (decode::service(short.as_bytes()), decode::destination(short.as_bytes(), Family::V6));
        }
    }
}
