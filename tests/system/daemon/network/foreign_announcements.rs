//! Tests the master's response when another host announces its VIP: neighbours must learn the master's MAC address
//! again, but only when that host no longer has the VIP.

use std::time::Duration;

use crate::harness::capture::{Announcement, Capture};
use crate::harness::frames::{FOREIGN_MAC_TEXT, arp_claim, foreign_advert, losing_advert, na_claim};
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::wire::Wire;

const LIMIT: Duration = Duration::from_secs(5);
/// Configuration line that disables the delayed second burst of gratuitous ARP. A test could mistake that burst for the
/// master's response to an address conflict.
const ONE_BURST: &str = "garp_master_delay 0";

/// Starts a master on node 1 and returns a raw socket on node 2, the conflicting host. The bridge acts as
/// their neighbour.
fn start_master(protocol: Protocol, lines: &[&str]) -> (Node, Wire, Lab) {
    let lab = Lab::new(2);
    let lines = [&[ONE_BURST], lines].concat();
    let node = lab.host(1).start(Program::Subject, &protocol.configuration(1, HIGH, &lines));
    wait_for_vip(&lab, &node, protocol);
    let foreign = Wire::new(lab.host(2).namespace(), "eth0");
    (node, foreign, lab)
}

/// Returns the bridge's neighbour table entry for `address`.
fn neighbour(lab: &Lab, address: &str) -> String {
    lab.bridge.ip_output(&format!("neigh show {address} dev br0"))
}

fn assert_repairs_cache(protocol: Protocol, lines: &[&str], mac: &str, claim: &[u8]) {
    let (_node, foreign, lab) = start_master(protocol, lines);
    let address = protocol.bare_vip();
    // Otherwise the kernel ignores an ARP reply during the first second of an entry.
    lab.bridge.ip("ntable change name arp_cache dev br0 locktime 0");
    lab.bridge.ip(&format!("neigh replace {address} lladdr {mac} dev br0 nud reachable"));
    let capture = Capture::start(&lab);
    // keepalived sends five announcements when it briefly becomes MASTER.
    (0..5).for_each(|_| foreign.send(claim));
    lab.wait(LIMIT, "the host follows the claim", || neighbour(&lab, address).contains(FOREIGN_MAC_TEXT));
    lab.wait(LIMIT, "the host finds the master again", || neighbour(&lab, address).contains(mac));
    let frames = capture.frames();
    let last = |mac: &str| {
        let matching = frames.announcements.iter().filter(|sent| sent.mac == mac && sent.address == address);
        matching.map(|sent| sent.at).next_back()
    };
    assert!(last(mac) > last(FOREIGN_MAC_TEXT), "{frames:#?}");
}

#[test]
fn an_ipv4_master_announces_its_vip_after_a_foreign_claim_has_ended() {
    fails_in_keepalived("an_ipv4_master_announces_its_vip_after_a_foreign_claim_has_ended", || {
        assert_repairs_cache(Protocol::V3, &[], "02:00:00:00:00:01", &arp_claim(false));
        assert_repairs_cache(Protocol::V3, &[], "02:00:00:00:00:01", &arp_claim(true));
    });
}

#[test]
fn an_ipv6_master_announces_its_vip_after_a_foreign_claim_has_ended() {
    fails_in_keepalived("an_ipv6_master_announces_its_vip_after_a_foreign_claim_has_ended", || {
        assert_repairs_cache(Protocol::V3Ipv6, &[], "02:00:00:00:00:01", &na_claim());
    });
}

#[test]
fn a_master_with_a_vmac_announces_its_vip_after_a_foreign_claim_has_ended() {
    fails_in_keepalived("a_master_with_a_vmac_announces_its_vip_after_a_foreign_claim_has_ended", || {
        assert_repairs_cache(Protocol::V3, &["use_vmac"], "00:00:5e:00:01:33", &arp_claim(false));
        assert_repairs_cache(Protocol::V3Ipv6, &["use_vmac"], "00:00:5e:00:02:33", &na_claim());
    });
}

#[test]
fn repeated_foreign_announcements_get_no_response_and_one_log_line() {
    fails_in_keepalived("repeated_foreign_announcements_get_no_response_and_one_log_line", || {
        let (node, foreign, lab) = start_master(Protocol::V3, &[]);
        let capture = Capture::start(&lab);
        let address = Protocol::V3.bare_vip();
        lab.assert_holds(Duration::from_secs(5), "the node keeps the VIP", || {
            foreign.send(&arp_claim(false));
            node.has_address(Protocol::V3.vip()) && node.count_log("Entering") == 2
        });
        let sent = capture.frames().announcements;
        let claims: Vec<_> = sent.iter().filter(|sent| sent.mac == FOREIGN_MAC_TEXT).collect();
        let conflict = claims[0].at..claims[claims.len() - 1].at;
        let is_answer = |sent: &Announcement| sent.node == 1 && conflict.contains(&sent.at);
        assert!(!sent.iter().any(is_answer), "{sent:#?}");
        node.assert_logged(&format!("{FOREIGN_MAC_TEXT} on eth0 claims {address}"), 1);
    });
}

#[test]
fn a_master_that_ignores_our_adverts_is_logged() {
    fails_in_keepalived("a_master_that_ignores_our_adverts_is_logged", || {
        let (node, _, lab) = start_master(Protocol::V3, &[]);
        let wire = Wire::new(&lab.bridge, "br0");
        let text = "10.0.0.77 stays MASTER with priority 1 although ours is 200";
        lab.wait(LIMIT, "the other router is logged", || {
            wire.send(&losing_advert(1));
            node.count_log(text) == 1
        });
        lab.assert_holds(Duration::from_secs(1), "the other router is logged once", || {
            wire.send(&losing_advert(1));
            node.count_log(text) == 1
        });
    });
}

#[test]
fn a_virtual_router_with_our_vrid_or_our_vips_is_logged() {
    fails_in_keepalived("a_virtual_router_with_our_vrid_or_our_vips_is_logged", || {
        let (node, _, lab) = start_master(Protocol::V3, &[]);
        let wire = Wire::new(&lab.bridge, "br0");
        // An advert with neither our VRID nor our VIP must be ignored.
        wire.send(&foreign_advert(1, 53, [10, 0, 0, 200]));
        for _ in 0..5 {
            wire.send(&foreign_advert(1, 52, [10, 0, 0, 100]));
            wire.send(&foreign_advert(1, 51, [10, 0, 0, 200]));
        }
        for text in [
            "VRID mismatch: 10.0.0.77 advertises our VIP 10.0.0.100 with VRID 52 (ours is 51)",
            "not present in advert from 10.0.0.77: 10.0.0.100; it has priority 1 and lists 10.0.0.200",
        ] {
            lab.wait(LIMIT, text, || node.count_log(text) == 1);
        }
        assert_eq!(node.count_log("VRID 53"), 0);
    });
}
