//! Sending and receiving adverts through raw sockets.

use std::net::IpAddr;
use std::os::fd::AsFd;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, poll};
use vrrpd::packet::{Addresses, Advert, Authentication, ChecksumForm};
use vrrpd::units::{AdvertInterval, Centiseconds, Family, IfIndex, Seconds, Vrid, WirePriority};
use vrrpd_proto::engine::{Listen, ListenTo};
use vrrpd_proto::vrrp::Transmission;
use vrrpd_sys::kernel::{Contents, VrrpSockets};

use super::fixtures::{Namespace, add_address, block_on, in_namespace, index, ip, with_link, with_peer};
use super::wire::{Wire, bytes, is_vrrp};

pub(crate) const GROUP4: &str = "224.0.0.18";
pub(crate) const GROUP6: &str = "ff02::12";

pub(crate) fn transmission(device: Option<&str>, source: &str, destination: &str) -> Transmission {
    let source: IpAddr = source.parse().unwrap();
    let (vrid, interval, addresses): (u8, _, &[&str]) = match Family::of(source) {
        Family::V4 => (51, AdvertInterval::V2(Seconds::new(1).unwrap()), &["10.0.0.100"]),
        Family::V6 => (
            61,
            AdvertInterval::V3(Centiseconds::new(100).unwrap()),
            &["fe80::100", "2001:db8::100", "2001:db8::101"],
        ),
    };
    let addresses = addresses.iter().map(|text| text.parse().unwrap());
    Transmission {
        advert: Advert {
            vrid: Vrid::new(vrid).unwrap(),
            priority: WirePriority::from_byte(if source.is_ipv4() { 150 } else { 200 }),
            interval,
            addresses: Addresses::new(Family::of(source), addresses).unwrap(),
        },
        authentication: Authentication::None,
        checksum: ChecksumForm::PseudoHeader,
        source,
        destination: destination.parse().unwrap(),
        interface: device.map(index),
        hop_limit: None,
        id: 1,
    }
}

pub(crate) fn group(device: &str, group: &str) -> Listen {
    let group: IpAddr = group.parse().unwrap();
    Listen {
        family: Family::of(group),
        uses_ah: false,
        interface: Some(index(device)),
        to: ListenTo::Group(group),
    }
}

/// Returns a listener for all local addresses of the same family as `address`.
fn unicast(interface: Option<IfIndex>, address: &str) -> Listen {
    let family = Family::of(address.parse().unwrap());
    Listen { family, uses_ah: false, interface, to: ListenTo::Unicast }
}

/// Sends one advert from the namespace `from`.
fn send(from: &Namespace, transmission: impl FnOnce() -> Transmission + Send + 'static) {
    from.inside(|| block_on(async { VrrpSockets::new().unwrap().send(&transmission()).unwrap() }));
}

/// The fields of a received packet that the tests inspect.
#[derive(Debug, PartialEq)]
pub(crate) struct ReceivedPacket {
    listen: Listen,
    source: String,
    destination: String,
    hop_limit: Option<u8>,
    claimed_len: usize,
    pub(crate) payload: Vec<u8>,
}

fn try_receive(sockets: &mut VrrpSockets) -> Option<ReceivedPacket> {
    let received = sockets.try_receive()?;
    let datagram = received.datagram().unwrap();
    Some(ReceivedPacket {
        listen: received.listen,
        source: datagram.source.to_string(),
        destination: datagram.destination.to_string(),
        hop_limit: datagram.hop_limit,
        claimed_len: datagram.claimed_len,
        payload: datagram.payload.to_vec(),
    })
}

pub(crate) fn receive(sockets: &mut VrrpSockets) -> ReceivedPacket {
    loop {
        if let Some(incoming) = try_receive(sockets) {
            return incoming;
        }
        let ready = poll(&mut [PollFd::new(sockets.as_fd(), PollFlags::POLLIN)], 20_000_u16);
        assert_eq!(ready, Ok(1), "no packet has arrived");
    }
}

/// Counts how often the sockets become readable during 50 ms in which nothing arrives.
async fn spurious_wake_ups(sockets: &mut VrrpSockets) -> u32 {
    let (mut woken, until) = (0, tokio::time::Instant::now() + Duration::from_millis(50));
    while tokio::time::timeout_at(until, sockets.readable()).await.is_ok() {
        assert_eq!(try_receive(sockets), None);
        woken += 1;
    }
    woken
}

#[test]
fn an_ipv4_advert_on_the_wire_is_keepalived_s_byte_by_byte() {
    with_peer(|peer| {
        let wire = peer.inside(Wire::tap);
        block_on(async {
            let advert = transmission(Some("hv0"), "10.0.0.1", GROUP4);
            VrrpSockets::new().unwrap().send(&advert).unwrap();
        });
        let captured = "01005e000012 020000000001 0800 45c0002800010000ff70d0910a000001e0000012 \
                        2133960100013e660a0000640000000000000000";
        assert_eq!(wire.next(is_vrrp), bytes(captured));
    });
}

#[test]
fn an_ipv6_advert_on_the_wire_is_keepalived_s_but_for_the_flow_label() {
    with_peer(|peer| {
        let wire = peer.inside(Wire::tap);
        block_on(async {
            let advert = transmission(Some("hv0"), "fe80::ff:fe00:1", GROUP6);
            VrrpSockets::new().unwrap().send(&advert).unwrap();
        });
        let captured = "333300000012 020000000001 86dd 6c01cbc1003870fffe80000000000000000000fffe000001 \
                        ff020000000000000000000000000012 313dc8030064ac27 fe800000000000000000000000000100 \
                        20010db8000000000000000000000100 20010db8000000000000000000000101";
        let (mut frame, mut want) = (wire.next(is_vrrp), bytes(captured));
        for label in [15, 16, 17] {
            frame[label] &= 0xf0 * u8::from(label == 15);
            want[label] &= 0xf0 * u8::from(label == 15);
        }
        assert_eq!(frame, want);
    });
}

#[test]
fn a_received_packet_has_its_addresses_and_hop_limit() {
    with_peer(|peer| {
        block_on(async {
            let mut sockets = VrrpSockets::new().unwrap();
            let (v4, v6) = (group("hv0", GROUP4), group("hv0", GROUP6));
            sockets.listen(&v4).unwrap();
            sockets.listen(&v6).unwrap();
            send(&peer, || transmission(Some("peer0"), "10.0.0.2", GROUP4));
            let incoming = receive(&mut sockets);
            assert_eq!(
                (incoming.listen, &*incoming.source, &*incoming.destination),
                (v4, "10.0.0.2", GROUP4)
            );
            assert_eq!(
                (incoming.hop_limit, incoming.claimed_len, incoming.payload.len()),
                (Some(255), 20, 20)
            );

            send(&peer, || transmission(Some("peer0"), "fe80::2", GROUP6));
            let incoming = receive(&mut sockets);
            assert_eq!((incoming.listen, &*incoming.source, &*incoming.destination), (v6, "fe80::2", GROUP6));
            assert_eq!(
                (incoming.hop_limit, incoming.claimed_len, incoming.payload.len()),
                (Some(255), 56, 56)
            );
            assert_eq!(incoming.payload[..4], [0x31, 61, 200, 3]);
        });
    });
}

#[test]
fn an_ipv4_packet_is_returned_with_its_header() {
    with_peer(|peer| {
        block_on(async {
            let mut sockets = VrrpSockets::new().unwrap();
            sockets.listen(&group("hv0", GROUP4)).unwrap();
            send(&peer, || transmission(Some("peer0"), "10.0.0.1", GROUP4));
            sockets.readable().await.unwrap();
            let received = sockets.try_receive().expect("a packet waits");
            let Contents::Ipv4(packet) = received.contents else { panic!("{received:?}") };
            let captured = "45c0002800010000ff70d0910a000001e00000122133960100013e660a0000640000000000000000";
            assert_eq!(packet, bytes(captured));
        });
    });
}

#[test]
fn packets_of_two_interfaces_are_distinguished() {
    in_namespace(|| {
        for (device, other) in [("left0", "left1"), ("right0", "right1")] {
            ip(&format!("link add {device} type veth peer name {other}"));
            ip(&format!("link set {device} up"));
            // The interface gets its carrier at once, so it can send immediately.
            ip(&format!("link set {other} up"));
        }
        block_on(async {
            let mut sockets = VrrpSockets::new().unwrap();
            let (left, right) = (group("left0", GROUP4), group("right0", GROUP4));
            sockets.listen(&left).unwrap();
            sockets.listen(&right).unwrap();
            for (device, want) in [("left1", left), ("right1", right), ("left1", left)] {
                sockets.send(&transmission(Some(device), "10.0.0.2", GROUP4)).unwrap();
                assert_eq!(receive(&mut sockets).listen, want, "sent into {device}");
                assert_eq!(try_receive(&mut sockets), None);
            }
        });
    });
}

#[test]
fn a_unicast_source_need_not_exist_yet() {
    for (address, source, length) in [("192.0.2.1", "192.0.2.2", 24), ("2001:db8::1", "2001:db8::2", 64)] {
        for bound in [true, false] {
            with_peer(move |peer| {
                block_on(async {
                    let mut sockets = VrrpSockets::new().unwrap();
                    let listen = unicast(bound.then(|| index("hv0")), address);
                    sockets.listen(&listen).unwrap();
                    add_address(address, length, "hv0");
                    peer.inside(move || add_address(source, length, "peer0"));
                    send(&peer, move || transmission(None, source, address));
                    let incoming = receive(&mut sockets);
                    assert_eq!(incoming.listen, listen);
                    assert_eq!((&*incoming.source, &*incoming.destination), (source, address));
                    // IPv4 unicast is sent with TTL 255, IPv6 unicast with the system's default hop limit.
                    assert_eq!(incoming.hop_limit, Some(if length == 24 { 255 } else { 64 }));

                    send(&peer, move || Transmission {
                        hop_limit: Some(17),
                        ..transmission(Some("peer0"), source, address)
                    });
                    assert_eq!(receive(&mut sockets).hop_limit, Some(17));
                });
            });
        }
    }
}

#[test]
fn a_unicast_socket_receives_for_every_local_address_and_no_group() {
    let cases = [
        (GROUP4, "192.0.2.9", ["192.0.2.1", "192.0.2.2", "198.51.100.1"], 24),
        (GROUP6, "fe80::9", ["2001:db8::1", "2001:db8::2", "fe80::1:1"], 64),
    ];
    for (group_address, from, own, length) in cases {
        with_peer(move |peer| {
            block_on(async {
                let mut sockets = VrrpSockets::new().unwrap();
                let listen = unicast(Some(index("hv0")), own[0]);
                sockets.listen(&listen).unwrap();
                // Join the group with another socket, or the host would not receive the multicast packet at
                // all.
                let mut others = VrrpSockets::new().unwrap();
                others.listen(&group("hv0", group_address)).unwrap();
                for address in own {
                    add_address(address, length, "hv0");
                    let route = format!("route replace {address} dev peer0");
                    peer.inside(move || ip(&route));
                    send(&peer, move || transmission(Some("peer0"), from, group_address));
                    assert_eq!(receive(&mut others).destination, group_address);
                    send(&peer, move || transmission(Some("peer0"), from, address));
                    assert_eq!(receive(&mut sockets).destination, address);
                }
            });
        });
    }
}

#[test]
fn an_advert_leaves_from_an_address_that_the_host_does_not_have() {
    for (foreign, receiver, length) in [("192.0.2.9", "192.0.2.1", 24), ("2001:db8::9", "2001:db8::1", 64)] {
        with_peer(move |peer| {
            block_on(async {
                let mut sockets = VrrpSockets::new().unwrap();
                let listen = unicast(Some(index("hv0")), receiver);
                sockets.listen(&listen).unwrap();
                add_address(receiver, length, "hv0");
                let route = format!("route add {receiver} dev peer0");
                peer.inside(move || ip(&route));
                send(&peer, move || transmission(Some("peer0"), foreign, receiver));
                assert_eq!(receive(&mut sockets).source, foreign);
            });
        });
    }
}

#[test]
fn our_own_multicast_is_not_received() {
    with_peer(|peer| {
        block_on(async {
            let mut sockets = VrrpSockets::new().unwrap();
            for (group_address, own, other) in
                [(GROUP4, "10.0.0.1", "10.0.0.2"), (GROUP6, "fe80::1", "fe80::2")]
            {
                sockets.listen(&group("hv0", group_address)).unwrap();
                sockets.send(&transmission(Some("hv0"), own, group_address)).unwrap();
                send(&peer, move || transmission(Some("peer0"), other, group_address));
                assert_eq!(receive(&mut sockets).source, other);
            }
        });
    });
}

#[test]
fn queued_packets_are_read_without_the_runtime_and_the_next_packet_wakes_it() {
    with_peer(|peer| {
        block_on(async {
            let mut sockets = VrrpSockets::new().unwrap();
            sockets.listen(&group("hv0", GROUP4)).unwrap();
            for round in 0..3 {
                let wire = Wire::tap();
                for _ in 0..5 {
                    send(&peer, || transmission(Some("peer0"), "10.0.0.2", GROUP4));
                    wire.next(is_vrrp);
                }
                // There is no await between the arrival of the packets and this point.
                let handed_out = std::iter::from_fn(|| try_receive(&mut sockets)).count();
                assert_eq!(handed_out, 5, "round {round}");
                send(&peer, || transmission(Some("peer0"), "10.0.0.3", GROUP4));
                sockets.readable().await.unwrap();
                assert_eq!(
                    try_receive(&mut sockets).map(|incoming| incoming.source).as_deref(),
                    Some("10.0.0.3")
                );
                assert_eq!(try_receive(&mut sockets), None);
                let woken = spurious_wake_ups(&mut sockets).await;
                assert!(woken < 5, "round {round}: woken {woken} times for nothing");
            }
        });
    });
}

#[test]
fn unlisten_stops_reception_and_listen_resumes_it() {
    with_peer(|peer| {
        block_on(async {
            let mut sockets = VrrpSockets::new().unwrap();
            let listen = group("hv0", GROUP4);
            sockets.listen(&listen).unwrap();
            sockets.listen(&listen).unwrap();
            sockets.unlisten(&listen);
            sockets.unlisten(&listen);
            let wire = Wire::tap();
            send(&peer, || transmission(Some("peer0"), "10.0.0.2", GROUP4));
            wire.next(is_vrrp);
            assert_eq!(try_receive(&mut sockets), None);
            sockets.listen(&listen).unwrap();
            send(&peer, || transmission(Some("peer0"), "10.0.0.3", GROUP4));
            assert_eq!(receive(&mut sockets).source, "10.0.0.3");
        });
    });
}

#[test]
fn a_deleted_link_causes_no_busy_loop_and_cannot_be_listened_to() {
    with_link(|| {
        block_on(async {
            let mut sockets = VrrpSockets::new().unwrap();
            let listen =
                [group("hv0", GROUP4), group("hv0", GROUP6), unicast(Some(index("hv0")), "192.0.2.1")];
            for listen in &listen {
                sockets.listen(listen).unwrap();
            }
            ip("link del hv0");
            let woken = spurious_wake_ups(&mut sockets).await;
            assert!(woken < 100, "woken {woken} times for nothing");
            for listen in &listen {
                sockets.unlisten(listen);
                assert!(sockets.listen(listen).is_err(), "{listen:?}");
            }
        });
    });
}

#[test]
fn a_failed_send_returns_an_error_without_blocking() {
    with_link(|| {
        block_on(async {
            let mut sockets = VrrpSockets::new().unwrap();
            let gone = IfIndex::new(4_000_000);
            for (source, destination) in [("10.0.0.1", GROUP4), ("fe80::1", GROUP6)] {
                let to_nowhere = Transmission { interface: gone, ..transmission(None, source, destination) };
                assert!(sockets.send(&to_nowhere).is_err(), "{destination}");
            }
            let unreachable = transmission(None, "10.0.0.1", "203.0.113.1");
            assert_eq!(
                sockets.send(&unreachable).unwrap_err().kind(),
                std::io::ErrorKind::NetworkUnreachable
            );
            let mixed = Transmission {
                destination: GROUP6.parse().unwrap(),
                ..transmission(Some("hv0"), "10.0.0.1", GROUP4)
            };
            assert_eq!(sockets.send(&mixed).unwrap_err().kind(), std::io::ErrorKind::InvalidInput);
        });
    });
}
