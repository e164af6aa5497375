//! Options that change the adverts on the wire, and which peers accept them.

use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::harness::bench::{Bench, HIGHEST};
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::pair::{Pair, SubjectIs, wait_for_vip};
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::tap::Tap;

/// Returns the frames with adverts from node 1.
fn adverts(tap: &Tap) -> Vec<Vec<u8>> {
    tap.frames().into_iter().filter(|frame| frame[23] == 112 && frame[11] == 1).collect()
}

/// Starts a single node with extra instance lines and returns its first advert.
fn first_advert(protocol: Protocol, lines: &[&str], change: impl Fn(String) -> String) -> Vec<u8> {
    let lab = Lab::new(1);
    let tap = Tap::new(&lab);
    // A unicast advert is sent only if the peer's MAC address is known.
    lab.host(1).ip("neighbour replace 10.0.0.2 lladdr 02:00:00:00:00:02 dev eth0");
    let text = change(protocol.configuration(1, HIGH, lines));
    let _node = lab.host(1).start(Program::Subject, &text);
    lab.wait(Duration::from_secs(8), "an advert", || !adverts(&tap).is_empty());
    adverts(&tap).swap_remove(0)
}

/// Verifies the checksum (RFC 1071), with a pseudo-header for `destination` if one is given.
fn has_valid_checksum(frame: &[u8], destination: Option<[u8; 4]>) -> bool {
    let mut covered = Vec::new();
    if let Some(destination) = destination {
        let len = u8::try_from(frame.len() - 34).unwrap();
        covered.extend([&frame[26..30], &destination, &[0, 112, 0, len]].concat());
    }
    covered.extend(&frame[34..]);
    let text = covered.chunks(2).map(|pair| u64::from(pair[0]) << 8 | u64::from(pair[1]));
    text.sum::<u64>() % 0xffff == 0
}

const GROUP: [u8; 4] = [224, 0, 0, 18];
const PEER: [u8; 4] = [10, 0, 0, 2];

#[test]
fn the_checksum_has_the_form_that_is_configured() {
    let same = |text| text;
    let unicast = |lines: &[&str]| first_advert(Protocol::V3Unicast, lines, same);
    assert!(has_valid_checksum(&unicast(&[]), Some(PEER)));
    assert!(has_valid_checksum(&unicast(&["old_unicast_checksum never"]), Some(PEER)));
    assert!(has_valid_checksum(&unicast(&["old_unicast_checksum"]), Some(GROUP)));
    assert!(has_valid_checksum(&unicast(&["v3_checksum_as_v2"]), None));
    assert!(has_valid_checksum(&first_advert(Protocol::V3, &["v3_checksum_as_v2"], same), None));
    let globally = |text: String| text.replace("global_defs {", "global_defs {\n    v3_checksum_as_v2");
    assert!(has_valid_checksum(&first_advert(Protocol::V3, &[], globally), None));
    let other_group =
        |text: String| text.replace("global_defs {", "global_defs {\n    vrrp_mcast_group4 224.0.0.99");
    let advert = first_advert(Protocol::V3Unicast, &["old_unicast_checksum"], other_group);
    assert!(has_valid_checksum(&advert, Some([224, 0, 0, 99])));
}

#[test]
fn source_group_and_ttl_are_those_configured() {
    let same = |text| text;
    let advert = first_advert(Protocol::V3, &["mcast_src_ip 10.0.0.77"], same);
    assert_eq!((&advert[26..30], &advert[30..34], advert[22]), (&[10, 0, 0, 77][..], &GROUP[..], 255));
    let advert = first_advert(Protocol::V3, &["mcast_dst_ip 224.0.0.99"], same);
    assert_eq!((&advert[30..34], advert[5]), (&[224, 0, 0, 99][..], 99));
    let group =
        |text: String| text.replace("global_defs {", "global_defs {\n    vrrp_mcast_group4 224.0.0.98");
    assert_eq!(first_advert(Protocol::V2, &[], group)[30..34], [224, 0, 0, 98]);
    assert_eq!(first_advert(Protocol::V2Unicast, &["unicast_ttl 64"], same)[22], 64);
    assert_eq!(first_advert(Protocol::V2Unicast, &[], same)[22], 255);
}

/// Starts two nodes with these configurations. Returns whether node 2 accepts the adverts of node 1 and stays
/// BACKUP.
fn accepts_adverts(subject: SubjectIs, protocol: Protocol, texts: [String; 2]) -> bool {
    let lab = Lab::new(2);
    let [one, two] = subject.programs_at_least_2_4();
    let first = lab.host(1).start(one, &texts[0]);
    wait_for_vip(&lab, &first, protocol);
    let second = lab.host(2).start(two, &texts[1]);
    lab.wait(Duration::from_secs(5), "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);
    let claims = || second.count_log("Entering MASTER STATE") > 0;
    lab.notifier.wait(protocol.master_down(LOW) * 3 / 2, claims).is_none()
}

fn configurations(protocol: Protocol, first: &[&str], second: &[&str]) -> [String; 2] {
    [protocol.configuration(1, HIGH, first), protocol.configuration(2, LOW, second)]
}

#[test]
fn nodes_with_and_without_an_option_accept_each_other_as_keepalived_does() {
    use Protocol::{V3, V3Ipv6, V3Unicast};
    let old = "old_unicast_checksum";
    let own_ttl = ["unicast_ttl 64"];
    let global =
        |text: String, line: &str| text.replace("global_defs {", &format!("global_defs {{\n    {line}"));
    let ranged = |range: &str| {
        let [first, second] = configurations(V3Unicast, &own_ttl, &[]);
        [first, second.replace("        10.0.0.1\n", &format!("        10.0.0.1 {range}\n"))]
    };
    let group6 = configurations(V3Ipv6, &[], &[]).map(|text| global(text, "vrrp_mcast_group6 ff02::99"));
    let one_group = configurations(V3, &[], &["mcast_dst_ip 224.0.0.99"]);
    let unlisted = configurations(V3Unicast, &[], &["check_unicast_src"])
        .map(|text| text.replace("        10.0.0.1\n", "        10.0.0.9\n"));
    let checked = configurations(V3Unicast, &["check_unicast_src"], &["check_unicast_src"]);
    let cases = [
        ("old form on both", V3Unicast, configurations(V3Unicast, &[old], &[old]), true),
        ("old form on the better", V3Unicast, configurations(V3Unicast, &[old], &[]), true),
        (
            "never on both",
            V3Unicast,
            configurations(V3Unicast, &["old_unicast_checksum never"], &["old_unicast_checksum never"]),
            true,
        ),
        (
            "old form to never",
            V3Unicast,
            configurations(V3Unicast, &[old], &["old_unicast_checksum never"]),
            false,
        ),
        (
            "message only on both",
            V3,
            configurations(V3, &["v3_checksum_as_v2"], &["v3_checksum_as_v2"]),
            true,
        ),
        (
            "another group on both",
            V3,
            configurations(V3, &["mcast_dst_ip 224.0.0.99"], &["mcast_dst_ip 224.0.0.99"]),
            true,
        ),
        ("another group on one", V3, one_group, false),
        ("another IPv6 group on both", V3Ipv6, group6, true),
        ("TTL 64 within the range", V3Unicast, ranged("min_ttl 60 max_ttl 70"), true),
        ("TTL 64 below the range", V3Unicast, ranged("min_ttl 65"), false),
        ("TTL 64 above the range", V3Unicast, ranged("max_ttl 63"), false),
        ("a peer where peers are checked", V3Unicast, checked, true),
        ("an unlisted sender where peers are checked", V3Unicast, unlisted, false),
        ("strict mode on both", V3, configurations(V3, &["strict_mode"], &["strict_mode"]), true),
        ("native_ipv6 on both", V3Ipv6, configurations(V3Ipv6, &["native_ipv6"], &["native_ipv6"]), true),
    ];
    for (what, protocol, texts, is_accepted) in cases {
        for subject in [SubjectIs::Master, SubjectIs::Backup] {
            assert_eq!(accepts_adverts(subject, protocol, texts.clone()), is_accepted, "{what}, {subject:?}");
        }
    }
}

#[test]
fn a_master_with_other_addresses_is_accepted() {
    for protocol in [Protocol::V2, Protocol::V3, Protocol::V3Ipv6] {
        let bench = Bench::new(protocol);
        let mut master = bench.advert(HIGHEST);
        master.addresses.reverse();
        master.addresses[0] = if bench.is_ipv6() { "2001:db8::101" } else { "10.0.0.101" }.parse().unwrap();
        let _node = bench.start_backup_of(&master, LOW, &[]);
        bench.advertise(&master, 5);
    }
}

#[test]
fn vrrpv2_over_ipv6_interoperates_with_keepalived() {
    let older =
        |text: String| text.replace("version 3", "version 2").replace("advert_int 0.3", "advert_int 1");
    for subject in [SubjectIs::Master, SubjectIs::Backup] {
        let texts = configurations(Protocol::V3Ipv6, &[], &[]).map(older);
        let lab = Lab::new(2);
        let [one, two] = subject.programs();
        let first = lab.host(1).start(one, &texts[0]);
        let vip = Protocol::V3Ipv6.vip();
        lab.wait(Duration::from_secs(8), "node 1 holds the VIP", || first.has_address(vip));
        let second = lab.host(2).start(two, &texts[1]);
        let alone = || second.count_log("Entering MASTER STATE") == 0;
        lab.assert_holds(Duration::from_secs(6), "node 2 accepts the adverts of node 1", alone);
        first.kill();
        lab.wait(Duration::from_secs(6), "node 2 holds the VIP", || second.has_address(vip));
    }
}

#[test]
fn unicast_fault_no_peer_causes_fault_without_peers() {
    let lab = Lab::new(1);
    let text = Protocol::V2Unicast.configuration(1, HIGH, &["unicast_fault_no_peer"]);
    let text = text.replace("        10.0.0.2\n", "");
    let node = lab.host(1).start(Program::Subject, &text);
    // keepalived starts in FAULT without logging the transition.
    let holds_no_vip = || !node.has_address("10.0.0.100/24") && node.count_log("Entering MASTER STATE") == 0;
    let limit = Protocol::V2Unicast.master_down(HIGH) + Duration::from_secs(3);
    lab.assert_holds(limit, "the node holds no VIP", holds_no_vip);
    assert!(node.exit_status().is_none(), "the process runs");
}

/// Stops the VRRP process of `node` until its peer has taken over, and then resumes it.
fn pause_until_takeover(pair: &Pair, node: &Node) {
    let worker = node.worker().expect("the vrrp pid file names a process");
    kill(worker, Signal::SIGSTOP).unwrap();
    pair.wait_for_takeover();
    let longer = Duration::from_millis(300);
    pair.lab.assert_holds(longer, "node 2 holds the VIP", || pair.backup.has_address(pair.protocol.vip()));
    kill(worker, Signal::SIGCONT).unwrap();
}

#[test]
fn a_stalled_master_steps_down_silently_with_timer_expired_backup() {
    let lines = ["nopreempt", "timer_expired_backup 100"];
    let pair = Pair::settled_with(Protocol::V3, SubjectIs::Master, &lines, &[]);
    let entered = pair.master.count_log("Entering BACKUP STATE");
    pause_until_takeover(&pair, &pair.master);
    let has_resigned = || {
        pair.master.count_log("Entering BACKUP STATE") > entered
            && !pair.master.has_address(pair.protocol.vip())
    };
    pair.lab.wait(Duration::from_secs(2), "node 1 is BACKUP and has no address", has_resigned);
    pair.lab.assert_holds(pair.master_down() * 2, "node 2 keeps the VIP", || {
        pair.backup.has_address(pair.protocol.vip()) && !pair.master.has_address(pair.protocol.vip())
    });
    let frames = pair.validated_frames();
    let taken = frames.of(2).next().expect("node 2 advertised").at;
    assert_eq!(frames.of(1).filter(|advert| advert.at > taken).count(), 0, "{frames:#?}");
}
