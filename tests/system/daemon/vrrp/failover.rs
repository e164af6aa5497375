//! Failover timing when the master is killed, stopped or disconnected, for every protocol variant, with the
//! program under test as master and as backup.

use std::time::Duration;

use crate::harness::capture::Frames;
use crate::harness::pair::{Pair, SLACK, SubjectIs, assert_due};
use crate::harness::protocol::{HIGH, Protocol};

/// Time limit for a new master's five gratuitous ARPs or neighbour advertisements, which normally follow each
/// other within microseconds.
const BURST: Duration = Duration::from_millis(300);

macro_rules! with_role {
    ($module:ident, $protocol:ident, $role:ident) => {
        mod $module {
            use crate::harness::{pair::SubjectIs::$role, protocol::Protocol::$protocol};

            #[test]
            fn a_killed_master_is_replaced_after_the_master_down_interval() {
                super::super::kill($protocol, $role);
            }

            #[test]
            fn a_master_that_is_stopped_hands_over_by_priority_0_within_the_skew_time() {
                super::super::stop($protocol, $role);
            }

            #[test]
            fn a_master_that_loses_its_link_is_replaced_and_preempts_on_recovery() {
                super::super::link_failure($protocol, $role);
            }

            #[test]
            fn only_the_master_advertises_in_the_steady_state() {
                super::super::steady_state($protocol, $role);
            }
        }
    };
}

macro_rules! with_protocol {
    ($module:ident, $protocol:ident) => {
        mod $module {
            with_role!(subject_is_master, $protocol, Master);
            with_role!(subject_is_backup, $protocol, Backup);
        }
    };
}

with_protocol!(v2, V2);
with_protocol!(v2_pass, V2Pass);
with_protocol!(v2_unicast, V2Unicast);
with_protocol!(v2_ah, V2Ah);
with_protocol!(v2_ah_unicast, V2AhUnicast);
with_protocol!(v2_hmac, V2Hmac);
with_protocol!(v3, V3);
with_protocol!(v3_ipv6, V3Ipv6);
with_protocol!(v3_unicast, V3Unicast);
with_protocol!(v3_ipv6_unicast, V3Ipv6Unicast);
with_protocol!(v3_hmac, V3Hmac);
with_protocol!(v3_hmac_ipv6, V3HmacIpv6);
with_protocol!(v3_hmac_unicast, V3HmacUnicast);

fn kill(protocol: Protocol, subject: SubjectIs) {
    let pair = Pair::settled(protocol, subject);
    pair.master.kill();
    pair.wait_for_takeover();
    pair.lab.assert_holds(BURST, "node 2 holds the VIP", || pair.backup.has_address(protocol.vip()));

    let frames = pair.validated_frames();
    let received = frames.last_of(1).at;
    let first = frames.of(2).next().expect("node 2 advertises").at;
    assert!(first > received, "node 2 sent before node 1 had died: {frames:#?}");
    assert_due(first - received, pair.master_down(), "the first advert");
    assert_announced(&frames, protocol, first);
}

fn stop(protocol: Protocol, subject: SubjectIs) {
    let pair = Pair::settled(protocol, subject);
    let status = pair.master.stop(Duration::from_secs(8));
    assert!(status.success(), "{status}");
    assert!(!pair.master.has_address(protocol.vip()), "the address stayed on the node that stopped");
    pair.wait_for_takeover();

    let frames = pair.validated_frames();
    let release = frames.last_of(1);
    assert_eq!(release.priority, 0, "{release:?}");
    let first_release = frames.of(1).find(|advert| advert.priority == 0).expect("found above").at;
    assert_due(frames.first_after(2, first_release).at - first_release, pair.skew(), "the first advert");
}

fn link_failure(protocol: Protocol, subject: SubjectIs) {
    let pair = Pair::settled(protocol, subject);
    pair.master.host().unplug();
    pair.wait_for_takeover();
    let has_resigned =
        || pair.master.count_log("Entering FAULT STATE") > 0 && !pair.master.has_address(protocol.vip());
    pair.lab.wait(Duration::from_secs(2), "node 1 is in FAULT and has no address", has_resigned);

    pair.master.host().plug();
    let back = protocol.master_down(HIGH) + SLACK;
    pair.lab.wait(back, "node 1 holds the VIP again", || pair.master.has_address(protocol.vip()));
    pair.lab.wait(SLACK, "node 2 gives way", || !pair.backup.has_address(protocol.vip()));

    let frames = pair.validated_frames();
    let took = frames.of(2).next().expect("node 2 advertised").at;
    let received = frames.of(1).rfind(|advert| advert.at < took).expect("node 1 advertised").at;
    assert_due(took - received, pair.master_down(), "the first advert of node 2");
    assert_eq!(frames.last_of(1).priority, HIGH);
}

fn steady_state(protocol: Protocol, subject: SubjectIs) {
    let pair = Pair::settled(protocol, subject);
    let has_one_master =
        || pair.master.has_address(protocol.vip()) && !pair.backup.has_address(protocol.vip());
    pair.lab.assert_holds(
        protocol.interval() * 5,
        "node 1 holds the VIP and node 2 does not",
        has_one_master,
    );

    let frames = pair.validated_frames();
    assert_eq!(frames.of(2).count(), 0, "{frames:#?}");
    assert!(frames.longest_gap(1) < protocol.interval() * 2, "an advert is missing: {frames:#?}");
}

/// Asserts that announcements of the VIP follow the first advert (RFC 9568 §6.4.2). keepalived's default is
/// five.
fn assert_announced(frames: &Frames, protocol: Protocol, first_advert: Duration) {
    let by_node_2 =
        frames.announcements.iter().filter(|sent| sent.node == 2 && sent.address == protocol.bare_vip());
    let sent: Vec<_> = by_node_2.filter(|sent| sent.at > first_advert).collect();
    assert_eq!(sent.len(), 5, "{frames:#?}");
    assert!(sent.iter().all(|sent| sent.well_formed), "{sent:#?}");
    assert!(sent[0].at < first_advert + BURST, "{sent:#?}");
}
