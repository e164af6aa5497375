//! Connections in a failure from which the master recovers at once.

use std::fs;
use std::io::ErrorKind;
use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;
use vrrpd_proto::drain::CHECK_TOLERANCE;

use super::super::connections::{Connection, LIMIT, command};
use super::pair::{FIRST_MAC, KEYWORD, Pair, Settings, nft};
use crate::harness::lab::Lab;
use crate::harness::protocol::{HIGH, Protocol};

const DROP_ADVERTS: &str =
    "add table inet cut { chain in { type filter hook input priority 0; meta l4proto vrrp drop; }; }";
const PASS_ADVERTS: &str = "delete table inet cut";

/// Waits until the backup has taken over, whether or not the master still has the VIP.
pub(super) fn wait_for_takeover(pair: &Pair) {
    pair.lab.wait(LIMIT, "node 2 holds the VIP", || pair.nodes[1].has_address(pair.protocol.vip()));
    // The node adds the VIP before it announces it.
    command(&pair.nodes[1], &["wait", "VI_1", "master"]);
}

/// Asserts that the connections of both nodes work once `master` holds the VIP, and that nothing is left when they end.
#[track_caller]
fn assert_all_continue(pair: &Pair, master: usize, mut connections: [Connection; 2]) {
    pair.wait_for_master(master);
    for connection in &mut connections {
        connection.assert_works();
    }
    pair.connect(master).assert_works();

    drop(connections);
    pair.wait_until_restored(0);
    pair.wait_until_restored(1);
}

#[track_caller]
fn assert_explains(pair: &Pair, node: usize, detail: &str) {
    let why = command(&pair.nodes[node], &["why"]);
    assert!(why.contains("VI_1  hiccup") && why.contains(detail), "{why}");
}

/// A check that passes on the second node, and on the first one while a file exists.
struct Check(TempDir);

impl Check {
    fn new() -> Self {
        let check = Self(TempDir::new().unwrap());
        check.pass();
        check
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("healthy")
    }

    fn pass(&self) {
        fs::write(self.path(), "").unwrap();
    }

    fn fail(&self) {
        fs::remove_file(self.path()).unwrap();
    }

    /// Starts a pair whose first node tracks the check with the further `settings`.
    fn start_pair(&self, settings: &str, lines: &str) -> Pair {
        let script = format!(
            "vrrp_script service {{\nscript \"/usr/bin/test -e {}\"\ninterval 0.1\ntimeout 10\n{settings}\n}}\n",
            self.path().display()
        );
        let tracked = format!("{KEYWORD}\ntrack_script {{\nservice\n}}\n{lines}");
        Pair::start_edited(Lab::new(2), Protocol::V3, &[KEYWORD], |number, text| {
            if number == 1 { script.clone() + &text.replace(KEYWORD, &tracked) } else { text }
        })
    }
}

#[test]
fn why_names_a_pause_that_has_changed_no_state_even_without_the_keyword() {
    let pair = Pair::start(Protocol::V3, &[]);
    assert!(!command(&pair.nodes[0], &["why"]).contains("paused"));

    let worker = pair.nodes[0].worker().unwrap();
    kill(worker, Signal::SIGSTOP).unwrap();
    wait_for_takeover(&pair);
    // If the process was stopped with an advert still unsent, it measures a pause that is one interval shorter.
    let is_replaced = || pair.nodes[1].has_address(pair.protocol.vip());
    pair.lab.assert_holds(pair.protocol.interval(), "node 2 holds the VIP", is_replaced);
    kill(worker, Signal::SIGCONT).unwrap();
    pair.wait_for_master(0);

    for arguments in [&["why"][..], &["why", "VI_1"]] {
        let why = command(&pair.nodes[0], arguments);
        assert!(why.contains("this host or vrrpd was paused, and sent no advert for "), "{why}");
    }
}

#[test]
fn after_a_reload_has_lowered_the_priority_a_failing_check_ends_no_drain_even_across_an_upgrade() {
    let check = Check::new();
    let pair = check.start_pair("", "");
    let mut connection = pair.connect(0);
    let configuration = fs::read_to_string(pair.nodes[0].directory().join("daemon.conf")).unwrap();
    pair.nodes[0].write_configuration(&configuration.replace(&format!("priority {HIGH}"), "priority 50"));
    command(&pair.nodes[0], &["reload"]);
    pair.wait_for_master(1);
    command(&pair.nodes[0], &["upgrade"]);

    check.fail();
    command(&pair.nodes[0], &["wait", "VI_1", "fault"]);
    let is_draining = || Settings::of(pair.nodes[0].host()) != pair.original[0];
    pair.lab.assert_holds(CHECK_TOLERANCE + Duration::from_secs(1), "node 1 drains", is_draining);
    connection.assert_works();
}

/// A hiccup must end within seconds, so these tests run alone.
mod exclusive {
    use super::*;

    #[test]
    fn connections_survive_a_pause_of_the_vrrp_process() {
        for (protocol, line, master) in [(Protocol::V3, "", 0), (Protocol::V3Ipv6, "nopreempt", 1)] {
            let pair = Pair::start(protocol, &[KEYWORD, line]);
            let mut of_first = pair.connect(0);
            let worker = pair.nodes[0].worker().unwrap();

            kill(worker, Signal::SIGSTOP).unwrap();
            wait_for_takeover(&pair);
            of_first.assert_works();
            let of_second = pair.connect(1);
            kill(worker, Signal::SIGCONT).unwrap();

            assert_all_continue(&pair, master, [of_first, of_second]);
            assert_explains(&pair, 0, "this host or vrrpd was paused");
            assert_explains(&pair, 1, "this node took over from ");
        }
    }

    #[test]
    fn a_master_that_never_noticed_its_replacement_forwards_the_connections_of_the_other() {
        for protocol in [Protocol::V3, Protocol::V3Unicast] {
            let pair = Pair::start(protocol, &[KEYWORD]);
            let of_first = pair.connect(0);
            for node in &pair.nodes {
                nft(node.host(), DROP_ADVERTS);
            }
            wait_for_takeover(&pair);
            let of_second = pair.connect(1);

            // The second node yields while its last advert is still lost.
            nft(pair.nodes[1].host(), PASS_ADVERTS);
            pair.wait_for_master(0);
            nft(pair.nodes[0].host(), PASS_ADVERTS);

            assert_all_continue(&pair, 0, [of_first, of_second]);
            assert_explains(&pair, 0, "this node's adverts did not reach it");
        }
    }

    #[test]
    fn connections_survive_a_link_flap() {
        for (protocol, line) in [(Protocol::V3, "use_vmac"), (Protocol::V3Ipv6, "")] {
            let pair = Pair::start(protocol, &[KEYWORD, "@vrrpd reset_connections", line]);
            let of_first = pair.connect(0);
            pair.nodes[0].host().unplug();
            wait_for_takeover(&pair);
            let of_second = pair.connect(1);
            pair.nodes[0].host().plug();

            assert_all_continue(&pair, 0, [of_first, of_second]);
            assert_explains(&pair, 0, "interface eth0 was down for ");
        }
    }

    #[test]
    fn connections_survive_duplicate_address_detection_beyond_the_grace_period() {
        let pair = Pair::start(Protocol::V3Ipv6, &[KEYWORD]);
        let master = pair.nodes[0].host();
        for setting in ["keep_addr_on_down", "accept_dad"] {
            master.set_sysctl(&format!("net/ipv6/conf/eth0/{setting}"), "1");
        }
        // The link-local address is then tentative for at least 3 s.
        master.set_sysctl("net/ipv6/conf/eth0/dad_transmits", "3");
        let of_first = pair.connect(0);

        master.ip("link set eth0 down");
        wait_for_takeover(&pair);
        let of_second = pair.connect(1);
        master.ip("link set eth0 up");
        assert_all_continue(&pair, 0, [of_first, of_second]);
    }

    #[test]
    fn one_passed_run_turns_the_grace_period_into_a_drain() {
        let check = Check::new();
        let notified = check.0.path().join("notified");
        let notify = format!("@vrrpd notify_drain \"/usr/bin/touch {}\"", notified.display());
        let pair = check.start_pair("rise 1000", &format!("@vrrpd reset_connections\n{notify}"));
        let of_first = pair.connect(0);

        check.fail();
        pair.wait_for_master(1);
        let of_second = pair.connect(1);
        check.pass();
        pair.lab.wait(LIMIT, "notify_drain runs", || notified.exists());

        assert_all_continue(&pair, 1, [of_first, of_second]);
        assert_explains(&pair, 0, "check service failed, and passed again after ");
    }

    #[test]
    fn a_failing_node_accepts_no_connection_and_resets_the_others_after_the_grace_period() {
        let check = Check::new();
        let pair = check.start_pair("", "");
        let mut connection = pair.connect(0);
        check.fail();
        pair.wait_for_master(1);
        connection.assert_works();

        pair.lab
            .bridge
            .ip(&format!("neighbor replace {} lladdr {FIRST_MAC} dev br0 nud permanent", pair.vip()));
        let service = pair.service();
        let attempt =
            pair.lab.bridge.inside(move || TcpStream::connect_timeout(&service, Duration::from_millis(300)));
        assert_eq!(attempt.err().map(|error| error.kind()), Some(ErrorKind::TimedOut));

        connection.assert_reset();
        pair.wait_until_restored(0);
        assert!(!command(&pair.nodes[0], &["why"]).contains("hiccup"));
    }
}
