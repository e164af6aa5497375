//! IPVS services and destinations of every kind, each with its expected `ipvsadm -Sn` output.

use std::net::SocketAddr;
use std::time::Duration;

use vrrpd::config::model::virtual_server::{Checksum, Forwarding, Protocol, Tunnel};
use vrrpd::units::Family;
pub(crate) use vrrpd_proto::balancer::DestinationSettings;
use vrrpd_proto::balancer::{DestinationId, Selector, ServiceId, ServiceSettings, TableEntry};

/// Returns a TCP service with the round-robin scheduler.
pub(crate) fn service(address: &str) -> (ServiceId, ServiceSettings) {
    (service_id(Protocol::Tcp, address), scheduled("rr"))
}

/// Returns a NAT destination.
pub(crate) fn destination(address: &str) -> (DestinationId, DestinationSettings) {
    let address: SocketAddr = address.parse().unwrap();
    let forwarding = Forwarding::Nat;
    let settings = DestinationSettings { forwarding, weight: 1, upper_threshold: 0, lower_threshold: 0 };
    (DestinationId { address: address.ip(), port: address.port() }, settings)
}

fn service_id(protocol: Protocol, address: &str) -> ServiceId {
    let address: SocketAddr = address.parse().unwrap();
    let selector = Selector::Address { protocol, address: address.ip(), port: address.port() };
    ServiceId { family: Family::of(address.ip()), selector }
}

fn marked(family: Family, mark: u32) -> ServiceId {
    ServiceId { family, selector: Selector::Fwmark(mark) }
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

fn flagged(by: &str, scheduler_flags: [bool; 3]) -> ServiceSettings {
    ServiceSettings { scheduler_flags, ..scheduled(by) }
}

fn persistent(by: &str, seconds: u64, granularity: Option<u32>) -> ServiceSettings {
    ServiceSettings { persistence: Some(Duration::from_secs(seconds)), granularity, ..scheduled(by) }
}

fn forwarded(address: &str, forwarding: Forwarding) -> (DestinationId, DestinationSettings) {
    let (id, settings) = destination(address);
    (id, DestinationSettings { forwarding, ..settings })
}

fn tunnel(address: &str, tunnel: Tunnel) -> (DestinationId, DestinationSettings) {
    forwarded(address, Forwarding::Tunnel(tunnel))
}

pub(crate) fn every_kind() -> Vec<(TableEntry, &'static str)> {
    let with = |id, settings, destinations| TableEntry { id, settings, destinations };
    let alone = |id, settings| with(id, settings, Vec::new());
    let limited = |address: &str| {
        let (id, settings) = destination(address);
        (id, DestinationSettings { weight: 9, upper_threshold: 100, lower_threshold: 50, ..settings })
    };
    let (full, none, remote) = (Checksum::Full, Checksum::None, Checksum::Remote);
    vec![
        (
            with(
                service_id(Protocol::Tcp, "10.0.0.100:80"),
                scheduled("wrr"),
                vec![
                    limited("10.1.1.2:8080"),
                    forwarded("10.1.2.2:80", Forwarding::Direct),
                    tunnel("10.1.3.2:80", Tunnel::Ipip),
                    tunnel("10.1.3.3:80", Tunnel::Gue { port: 6080, checksum: full }),
                    tunnel("10.1.3.4:80", Tunnel::Gue { port: 6080, checksum: remote }),
                    tunnel("10.1.3.5:80", Tunnel::Gre { checksum: none }),
                    tunnel("10.1.3.6:80", Tunnel::Gre { checksum: full }),
                ],
            ),
            "-A -t 10.0.0.100:80 -s wrr
             -a -t 10.0.0.100:80 -r 10.1.1.2:8080 -m -w 9
             -a -t 10.0.0.100:80 -r 10.1.2.2:80 -g -w 1
             -a -t 10.0.0.100:80 -r 10.1.3.2:80 -i -w 1 --tun-type ipip
             -a -t 10.0.0.100:80 -r 10.1.3.3:80 -i -w 1 --tun-type gue --tun-port 6080 --tun-csum
             -a -t 10.0.0.100:80 -r 10.1.3.4:80 -i -w 1 --tun-type gue --tun-port 6080 --tun-remcsum
             -a -t 10.0.0.100:80 -r 10.1.3.5:80 -i -w 1 --tun-type gre --tun-nocsum
             -a -t 10.0.0.100:80 -r 10.1.3.6:80 -i -w 1 --tun-type gre --tun-csum",
        ),
        (
            alone(
                service_id(Protocol::Udp, "10.0.0.100:53"),
                ServiceSettings { one_packet: true, ..scheduled("rr") },
            ),
            "-A -u 10.0.0.100:53 -s rr -o",
        ),
        (
            alone(service_id(Protocol::Sctp, "10.0.0.100:2905"), scheduled("lc")),
            "-A --sctp-service 10.0.0.100:2905 -s lc",
        ),
        (
            alone(service_id(Protocol::Tcp, "10.0.0.101:0"), persistent("wlc", 300, Some(0xffff_ff00))),
            "-A -t 10.0.0.101:0 -s wlc -p 300 -M 255.255.255.0",
        ),
        (
            alone(service_id(Protocol::Tcp, "10.0.0.101:81"), persistent("wlc", 360, None)),
            "-A -t 10.0.0.101:81 -s wlc -p 360",
        ),
        (
            alone(service_id(Protocol::Tcp, "10.0.0.101:82"), flagged("sh", [true, false, false])),
            "-A -t 10.0.0.101:82 -s sh -b sh-fallback",
        ),
        (
            alone(service_id(Protocol::Tcp, "10.0.0.101:83"), flagged("sh", [false, true, false])),
            "-A -t 10.0.0.101:83 -s sh -b sh-port",
        ),
        (
            alone(service_id(Protocol::Tcp, "10.0.0.101:84"), flagged("wlc", [false, false, true])),
            "-A -t 10.0.0.101:84 -s wlc -b flag-3",
        ),
        (
            alone(
                service_id(Protocol::Udp, "10.0.0.101:5060"),
                ServiceSettings { engine: Some("sip".to_owned()), ..persistent("rr", 60, None) },
            ),
            "-A -u 10.0.0.101:5060 -s rr -p 60 --pe sip",
        ),
        (
            with(
                service_id(Protocol::Tcp, "[fd00::100]:80"),
                persistent("rr", 100, Some(64)),
                vec![destination("[fd00:1::2]:80"), tunnel("10.1.3.2:80", Tunnel::Ipip)],
            ),
            "-A -t [fd00::100]:80 -s rr -p 100 -M 64
             -a -t [fd00::100]:80 -r [fd00:1::2]:80 -m -w 1
             -a -t [fd00::100]:80 -r 10.1.3.2:80 -i -w 1 --tun-type ipip",
        ),
        (
            with(marked(Family::V4, 5), scheduled("rr"), vec![destination("10.1.1.2:80")]),
            "-A -f 5 -s rr
             -a -f 5 -r 10.1.1.2:80 -m -w 1",
        ),
        (
            with(
                marked(Family::V6, 6),
                scheduled("rr"),
                vec![forwarded("[fd00:1::2]:0", Forwarding::Direct)],
            ),
            "-A -f 6 -6 -s rr
             -a -f 6 -6 -r [fd00:1::2]:0 -g -w 1",
        ),
    ]
}
