//! Gratuitous ARP and unsolicited neighbour advertisements, as captured at the other end of the link.

use std::cell::Cell;
use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::pin;
use std::time::Duration;

use vrrpd::packet::{Claim, ClaimKind, ReceivedClaim};
use vrrpd::units::{IfIndex, MacAddr};
use vrrpd_proto::vrrp::Announcement;
use vrrpd_sys::kernel::{Announcer, Claims, now};

use super::fixtures::{block_on, index, with_peer, write};
use super::wire::{Wire, bytes};

const ARP: &str =
    "ffffffffffff 020000000001 0806 0001080006040001 020000000001 0a000064 ffffffffffff 0a000064";
const NA: &str = "333300000001 020000000001 86dd 6000000000203aff fe800000000000000000000000000100 \
                  ff020000000000000000000000000001 8800559d20000000 fe800000000000000000000000000100 \
                  0201020000000001";
/// Frame offset and first bytes of the ICMPv6 header that is expected in a router's neighbour advertisement.
const FORWARDING: (usize, [u8; 8]) = (54, [0x88, 0x00, 0xd5, 0x9c, 0xa0, 0x00, 0x00, 0x00]);

fn announcement(address: &str) -> Announcement {
    let mac = MacAddr([2, 0, 0, 0, 0, 1]);
    Announcement { interface: index("hv0"), mac, address: address.parse().unwrap() }
}

fn is_announcement(frame: &[u8]) -> bool {
    frame.get(12..14) == Some(&[0x08, 0x06]) || frame.get(54) == Some(&0x88)
}

#[test]
fn rounds_of_announcements_reach_the_link_byte_by_byte_and_in_order() {
    with_peer(|peer| {
        let wire = peer.inside(Wire::tap);
        let list = [announcement("fe80::100"), announcement("10.0.0.100")];
        assert_eq!(Announcer::new().unwrap().announce(&list, 2, now()), 0);
        for want in [NA, ARP, NA, ARP] {
            assert_eq!(wire.next(is_announcement), bytes(want));
        }
    });
}

#[test]
fn the_router_flag_follows_forwarding_within_five_seconds() {
    with_peer(|peer| {
        let wire = peer.inside(Wire::tap);
        let (mut announcer, list, start) = (Announcer::new().unwrap(), [announcement("fe80::100")], now());
        let mut announced = |at| {
            assert_eq!(announcer.announce(&list, 1, at), 0);
            wire.next(is_announcement)
        };
        assert_eq!(announced(start), bytes(NA));
        write("/proc/sys/net/ipv6/conf/hv0/forwarding", "1");
        assert_eq!(announced(start + Duration::from_millis(4_999)), bytes(NA));
        let mut want = bytes(NA);
        want[FORWARDING.0..FORWARDING.0 + 8].copy_from_slice(&FORWARDING.1);
        assert_eq!(announced(start + Duration::from_secs(5)), want);
    });
}

#[test]
fn each_frame_for_a_link_that_is_gone_is_a_failure() {
    with_peer(|_peer| {
        let gone = IfIndex::new(4_000_000).unwrap();
        let mut list = [announcement("10.0.0.100"), announcement("10.0.0.101"), announcement("fe80::100")];
        list[0].interface = gone;
        list[2].interface = gone;
        assert_eq!(Announcer::new().unwrap().announce(&list, 3, now()), 6);
    });
}

const FOREIGN_MAC: MacAddr = MacAddr([2, 0, 0, 0, 0, 7]);

/// Counts in `poll_count` how often `future` is polled.
async fn counting<T>(poll_count: &Cell<u32>, future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    poll_fn(|context| {
        poll_count.set(poll_count.get() + 1);
        future.as_mut().poll(context)
    })
    .await
}

#[test]
fn a_claim_to_a_vip_is_received_and_other_traffic_causes_no_wake_up() {
    with_peer(|peer| {
        let hv0 = index("hv0");
        let vips: [IpAddr; 2] = ["10.0.0.100".parse().unwrap(), "fe80::100".parse().unwrap()];
        block_on(async {
            let mut claims = Claims::default();
            claims.listen_for(vips.map(|address| (hv0, address)).into()).unwrap();
            let poll_count = Cell::new(0);
            for address in vips {
                peer.inside(move || {
                    let (mut announcer, interface) = (Announcer::new().unwrap(), index("peer0"));
                    let claim = |address: &str| {
                        let address = address.parse().unwrap();
                        Announcement { interface, mac: FOREIGN_MAC, address }
                    };
                    let others =
                        [claim("10.0.0.99"), claim("10.0.0.101"), claim("fe80::101"), claim("2001:db8::99")];
                    assert_eq!(announcer.announce(&others, 100, now()), 0);
                    assert_eq!(announcer.announce(&[claim(&address.to_string())], 3, now()), 0);
                });
                poll_count.set(0);
                let claim = ReceivedClaim {
                    claim: Claim { address, mac: FOREIGN_MAC },
                    kind: ClaimKind::Announcement,
                };
                assert_eq!(counting(&poll_count, claims.next()).await, (hv0, claim.into()));
                // The first poll, one to clear the previous readiness, and the wake-up by the socket.
                assert!(poll_count.get() <= 4, "polled {} times", poll_count.get());
            }
            // An empty set of addresses must be accepted too.
            claims.listen_for(Box::default()).unwrap();
        });
    });
}
