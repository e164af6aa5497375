//! Advert authentication: AH sequence numbers, HMAC timestamps, replays, and peers with different settings.

use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::pair::{Pair, SubjectIs, wait_for_vip};
use crate::harness::protocol::{HIGH, HMAC_SECRET, LOW, Protocol};
use crate::harness::tap::Tap;
use crate::harness::wire::Wire;

/// Returns the sequence number of a frame with an IPsec authentication header (AH).
fn sequence(frame: &[u8]) -> u32 {
    u32::from_be_bytes(frame[42..46].try_into().unwrap())
}

/// Returns the frames with an authentication header that `node` has sent.
fn ah_frames_from(tap: &Tap, node: u8) -> Vec<Vec<u8>> {
    tap.frames().into_iter().filter(|frame| frame[23] == 51 && frame[29] == node).collect()
}

fn signed_by(tap: &Tap, node: u8) -> Vec<Vec<u8>> {
    let of_node = |frame: &Vec<u8>| frame[12..14] == [8, 0] && frame[23] == 112 && frame[29] == node;
    tap.frames().into_iter().filter(of_node).collect()
}

#[test]
fn a_new_master_continues_the_received_sequence_numbers() {
    for subject in [SubjectIs::Master, SubjectIs::Backup] {
        let pair = Pair::settled(Protocol::V2Ah, subject);
        let tap = Tap::new(&pair.lab);
        let interval = Protocol::V2Ah.interval();
        pair.lab.wait(interval * 3, "an advert", || !ah_frames_from(&tap, 1).is_empty());
        pair.master.kill();
        pair.wait_for_takeover();
        let (before, after) = (ah_frames_from(&tap, 1), ah_frames_from(&tap, 2));
        assert_eq!(sequence(&after[0]), sequence(before.last().unwrap()) + 1, "{subject:?}");
    }
}

#[test]
fn sequence_numbers_continue_after_a_reload() {
    let pair = Pair::settled(Protocol::V2Ah, SubjectIs::Master);
    let tap = Tap::new(&pair.lab);
    pair.lab.wait(Duration::from_secs(3), "an advert", || !ah_frames_from(&tap, 1).is_empty());
    pair.master.write_configuration(&Protocol::V2Ah.configuration(1, HIGH - 1, &[]));
    pair.master.signal(Signal::SIGHUP);
    let reported = |frame: &Vec<u8>| frame[60] == HIGH - 1;
    pair.lab.wait(Duration::from_secs(4), "an advert after the reload", || {
        ah_frames_from(&tap, 1).iter().any(reported)
    });
    pair.lab.assert_holds(pair.master_down(), "node 2 accepts the adverts", || {
        pair.backup.count_log("Entering MASTER") == 0
    });
    let numbers: Vec<u32> = ah_frames_from(&tap, 1).iter().map(|frame| sequence(frame)).collect();
    assert!(numbers.windows(2).all(|pair| pair[1] == pair[0] + 1), "{numbers:?}");
}

#[test]
fn adverts_of_a_replacement_worker_are_accepted() {
    fails_in_keepalived("adverts_of_a_replacement_worker_are_accepted", || {
        for protocol in [Protocol::V2Ah, Protocol::V2AhUnicast, Protocol::V2Hmac] {
            let pair = Pair::settled(protocol, SubjectIs::Master);
            let worker = pair.master.worker().expect("the vrrp pid file names a process");
            kill(worker, Signal::SIGKILL).unwrap();
            let holds_vip = || {
                pair.master.has_address(protocol.vip()) && pair.backup.count_log("Entering MASTER STATE") == 0
            };
            pair.lab.assert_holds(
                pair.master_down() * 2,
                "node 2 accepts the adverts of the new worker",
                holds_vip,
            );
            assert_eq!(pair.validated_frames().of(2).count(), 0, "{protocol:?}");
        }
    });
}

#[test]
fn a_restarted_node_is_accepted_by_peers_that_know_its_sequence_numbers() {
    for subject in [SubjectIs::Master, SubjectIs::Backup] {
        let protocol = Protocol::V2Ah;
        let pair = Pair::settled(protocol, subject);
        let program = subject.programs()[0];
        // A master that restarts within its peer's master down interval starts at sequence number 1, below
        // what the peer has seen.
        pair.lab.assert_holds(protocol.interval() * 3, "node 2 is BACKUP", || {
            pair.backup.count_log("Entering MASTER STATE") == 0
        });
        pair.master.kill();
        pair.master.host().ip("address del 10.0.0.100/24 dev eth0");
        let again = pair.lab.host(1).start(program, &protocol.configuration(1, HIGH, &[]));
        let agreed = || again.has_address(protocol.vip()) && !pair.backup.has_address(protocol.vip());
        pair.lab.wait(protocol.master_down(LOW) * 3, "node 1 holds the VIP, node 2 does not", agreed);
        // A node that reuses old sequence numbers is rejected until it has received an advert from its peer.
        let _settling = pair.lab.notifier.wait(protocol.master_down(LOW), || false);
        pair.lab.assert_holds(protocol.master_down(LOW), "only node 1 holds the VIP", agreed);
    }
}

#[test]
fn a_master_that_restarts_immediately_is_accepted_immediately() {
    fails_in_keepalived("a_master_that_restarts_immediately_is_accepted_immediately", || {
        let protocol = Protocol::V2Ah;
        let pair = Pair::settled(protocol, SubjectIs::Master);
        let claims = || pair.backup.count_log("Entering MASTER STATE") > 0;
        pair.lab.assert_holds(protocol.interval() * 3, "node 2 is BACKUP", || !claims());
        pair.master.kill();
        pair.master.host().ip("address del 10.0.0.100/24 dev eth0");
        let again = pair.lab.host(1).start(Program::Subject, &protocol.configuration(1, HIGH, &[]));
        let holds_vip = || again.has_address(protocol.vip());
        pair.lab.wait(protocol.master_down(HIGH) + Duration::from_secs(2), "node 1 holds the VIP", holds_vip);
        // Node 2 waits longer than node 1 only by the difference in skew time, which a slow start may use up.
        let claimed_before = claims();
        pair.lab.assert_holds(protocol.master_down(LOW) * 2, "node 2 accepts the adverts", || {
            claims() == claimed_before && again.has_address(protocol.vip())
        });
        assert!(!pair.backup.has_address(protocol.vip()));
    });
}

/// Kills node 1 and replays its recorded adverts continuously. Node 2 must still take over in time.
fn replay(protocol: Protocol, recorded: impl Fn(&Tap) -> Vec<Vec<u8>>) {
    let pair = Pair::settled(protocol, SubjectIs::Backup);
    let tap = Tap::new(&pair.lab);
    pair.lab.wait(Duration::from_secs(4), "two adverts", || recorded(&tap).len() > 1);
    let frames = recorded(&tap);
    pair.master.kill();
    let wire = Wire::new(&pair.lab.bridge, "br0");
    let mut sent = 0;
    let limit = pair.master_down() + crate::harness::pair::SLACK;
    pair.lab.wait(limit, "node 2 takes over despite the replayed adverts", || {
        frames.iter().for_each(|frame| wire.send(frame));
        sent += 1;
        pair.backup.has_address(protocol.vip())
    });
    assert!(sent > 0);
}

#[test]
fn replayed_ah_adverts_do_not_delay_a_takeover() {
    replay(Protocol::V2Ah, |tap| ah_frames_from(tap, 1));
}

#[test]
fn replayed_signed_adverts_do_not_delay_a_takeover() {
    replay(Protocol::V3Hmac, |tap| signed_by(tap, 1));
}

#[test]
fn replays_are_known_after_a_reload() {
    fails_in_keepalived("replays_are_known_after_a_reload", || {
        let protocol = Protocol::V3Hmac;
        let pair = Pair::settled(protocol, SubjectIs::Backup);
        let tap = Tap::new(&pair.lab);
        pair.lab.wait(Duration::from_secs(4), "adverts", || signed_by(&tap, 1).len() > 1);
        pair.master.kill();
        pair.wait_for_takeover();
        let frames = signed_by(&tap, 1);
        pair.backup.write_configuration(&protocol.configuration(2, LOW + 1, &[]));
        pair.backup.signal(Signal::SIGHUP);
        let reloaded = |frame: &Vec<u8>| frame[36] == LOW + 1;
        pair.lab.wait(Duration::from_secs(3), "the reload has taken effect", || {
            signed_by(&tap, 2).iter().any(reloaded)
        });
        let wire = Wire::new(&pair.lab.bridge, "br0");
        frames.iter().for_each(|frame| wire.send(frame));
        let holds_vip =
            || pair.backup.has_address(protocol.vip()) && pair.backup.count_log("Entering BACKUP") == 1;
        pair.lab.assert_holds(protocol.interval() * 2, "node 2 keeps the VIP", holds_vip);
    });
}

/// Returns the configuration of `node` with `auth_hmac` in the given mode.
fn in_mode(mode: &str, node: usize, priority: u8) -> String {
    let text = Protocol::V3Hmac.configuration(node, priority, &[]);
    text.replace("active_key 7", &format!("active_key 7\n        mode {mode}"))
}

fn start(lab: &Lab, node: usize, program: Program, text: &str) -> Node {
    lab.host(node).start(program, text)
}

#[test]
fn modes_go_together_as_an_operator_turns_them_on_node_by_node() {
    let plain = |node, priority| Protocol::V3.configuration(node, priority, &[]);
    // (higher-priority node, lower-priority node, whether the second accepts adverts from the first)
    let cases = [
        (in_mode("enforce", 1, HIGH), in_mode("enforce", 2, LOW), true),
        (in_mode("enforce", 1, HIGH), in_mode("permissive", 2, LOW), true),
        (in_mode("enforce", 1, HIGH), in_mode("receive-only", 2, LOW), true),
        (in_mode("receive-only", 1, HIGH), in_mode("permissive", 2, LOW), true),
        (in_mode("receive-only", 1, HIGH), plain(2, LOW), true),
        (plain(1, HIGH), in_mode("permissive", 2, LOW), true),
        (plain(1, HIGH), in_mode("enforce", 2, LOW), false),
        (in_mode("permissive", 1, HIGH), plain(2, LOW), false),
    ];
    for (high, low, is_accepted) in cases {
        for programs in [SubjectIs::Master, SubjectIs::Backup].map(SubjectIs::programs_at_least_2_4) {
            let lab = Lab::new(2);
            let first = start(&lab, 1, programs[0], &high);
            wait_for_vip(&lab, &first, Protocol::V3Hmac);
            let second = start(&lab, 2, programs[1], &low);
            lab.wait(Duration::from_secs(5), "node 2 is BACKUP", || {
                second.count_log("Entering BACKUP STATE") > 0
            });
            let claimed = || second.count_log("Entering MASTER STATE") > 0;
            if is_accepted {
                let span = Protocol::V3Hmac.master_down(LOW) * 3 / 2;
                lab.assert_holds(span, "node 2 accepts the adverts of node 1", || !claimed());
            } else {
                lab.wait(Duration::from_secs(5), "node 2 rejects the adverts of node 1", claimed);
            }
        }
    }
}

#[test]
fn no_secret_is_logged_by_nodes_that_disagree_on_it() {
    for protocol in [Protocol::V2Pass, Protocol::V2Ah, Protocol::V2Hmac] {
        let lab = Lab::new(2);
        let theirs = protocol.configuration(1, HIGH, &[]);
        let ours =
            theirs.replace("secret", "geheim").replace(HMAC_SECRET, "geheimgeheimgeheimgeheimgeheimgeheim");
        assert_ne!(ours, theirs);
        let _first = start(&lab, 1, Program::Peer, &theirs);
        let node = start(&lab, 2, Program::Subject, &ours);
        let limit = protocol.master_down(HIGH) + Duration::from_secs(3);
        let claims = || node.count_log("Entering MASTER STATE") > 0;
        lab.wait(limit, "the nodes reject each other's adverts", claims);
        assert!(!node.log().contains("geheim"), "{}", node.log());
    }
}

#[test]
fn an_instance_whose_key_is_unusable_never_advertises_without_authentication() {
    const LIMIT: Duration = Duration::from_secs(20);
    let lab = Lab::new(1);
    let directory = tempfile::tempdir().unwrap();
    let key = directory.path().join("key");
    let signing = Protocol::V3Hmac.configuration(1, HIGH, &[]);
    let signing = signing.replace(HMAC_SECRET, &format!("file:{}", key.display()));
    let with_other = |vip: &str| {
        format!(
            "{signing}vrrp_instance OTHER {{\ninterface eth0\nvirtual_router_id 52\nversion 3\nadvert_int 0.1\n\
             virtual_ipaddress {{\n{vip}\n}}\n}}\n"
        )
    };
    let tap = Tap::new(&lab);
    let node = lab.host(1).start_copy(&with_other("10.0.0.101/24"), &[]);
    lab.wait(LIMIT, "the other instance holds its VIP", || node.has_address("10.0.0.101/24"));
    assert!(run_command(&node, &["why", "VI_1"]).1.contains("authentication is unusable"));

    node.write_configuration(&with_other("10.0.0.102/24"));
    node.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "the missing key does not block a reload", || node.has_address("10.0.0.102/24"));
    assert!(signed_by(&tap, 1).iter().all(|frame| frame[35] == 52), "an advert of VI_1 was sent");

    std::fs::write(&key, format!("hex:{} \r\n", "5a".repeat(32))).unwrap();
    node.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "VI_1 holds its VIP with the key", || node.has_address("10.0.0.100/24"));

    std::fs::write(&key, "truncated").unwrap();
    for command in ["reload", "upgrade"] {
        let (status, output) = run_command(&node, &[command]);
        assert_eq!(status, Some(1), "{output}");
        assert!(
            output.contains("the authentication settings of vrrp_instance `VI_1` are invalid"),
            "{output}"
        );
    }
    assert_eq!(node.host().count_removals("10.0.0.100/24"), 0);
}
