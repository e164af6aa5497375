//! `track_bfd`: a session that goes down causes FAULT or a lower priority, also for a sync group. Node 3 is
//! the BFD neighbor of node 1.

use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::daemon::tracking::bfd::restart_killed_peer;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, LOW, Protocol};

const VIP: &str = "10.0.0.100/24";
/// Time limit for a BFD session to come up and for node 1 to become MASTER again.
const LIMIT: Duration = Duration::from_secs(15);
/// Time limit for BFD to detect a failure (five packets at 200 ms) and for an election on a busy machine.
const DETECTION: Duration = Duration::from_secs(8);

fn session(name: &str, other: u8) -> String {
    format!("bfd_instance {name} {{\nneighbor_ip 10.0.0.{other}\nmin_rx 200\nmin_tx 200\nmultiplier 5\n}}\n")
}

struct BfdSetup {
    ours: Node,
    other: Node,
    router: Node,
    lab: Lab,
}

impl BfdSetup {
    /// Starts the BFD neighbor, node 1 with the configuration `ours` as MASTER, and node 2 as its backup.
    fn settled(ours: &str) -> Self {
        let lab = Lab::new(3);
        let router = lab.host(3).start(Program::Peer, &session("to1", 1));
        let ours = lab.host(1).start(Program::Subject, &format!("{}{ours}", session("up", 3)));
        lab.wait(LIMIT, "node 1 holds the VIP", || ours.has_address(VIP));
        let other = lab.host(2).start(Program::Peer, &Protocol::V3.configuration(2, LOW, &[]));
        lab.wait(LIMIT, "node 2 is there", || other.count_log("Entering BACKUP STATE") > 0);
        Self { ours, other, router, lab }
    }

    /// Kills and restarts the BFD neighbor, and asserts that the VIP moves to node 2 and back.
    fn follows_the_router(&self) {
        self.router.kill();
        self.lab.wait(DETECTION, "node 2 holds the VIP", || {
            self.other.has_address(VIP) && !self.ours.has_address(VIP)
        });
        self.ours.assert_logged("VRRP_Instance(VI_1) Tracked BFD instance up is DOWN", 1);
        restart_killed_peer(&self.router);
        let is_back = || self.ours.has_address(VIP) && !self.other.has_address(VIP);
        self.lab.wait(LIMIT, "node 1 alone holds the VIP again", is_back);
        self.ours.assert_logged("VRRP_Instance(VI_1) Tracked BFD instance up is UP", 2);
    }
}

#[test]
fn a_lost_session_causes_fault_and_an_immediate_failover() {
    let tracks = Protocol::V3.configuration(1, HIGH, &["track_bfd {", "up", "}"]);
    let watching = BfdSetup::settled(&tracks);
    let faults = watching.ours.count_log("(VI_1) Entering FAULT STATE");
    watching.follows_the_router();
    watching.ours.assert_logged("(VI_1) Entering FAULT STATE", faults + 1);
}

#[test]
fn a_session_with_a_weight_lowers_the_priority_below_that_of_the_other_node() {
    let tracks = Protocol::V3.configuration(1, HIGH, &["track_bfd {", "up weight -150", "}"]);
    let watching = BfdSetup::settled(&tracks);
    watching.follows_the_router();
    assert_eq!(watching.ours.count_log("(VI_1) Entering FAULT STATE"), 0);
    watching.ours.wait_for_log("(VI_1) Changing effective priority from 200 to 50");
}

#[test]
fn a_session_of_a_sync_group_moves_all_members() {
    let one = Protocol::V3.configuration(1, HIGH, &[]);
    let (_, instance) = one.split_once("vrrp_instance").unwrap();
    let another = instance
        .replace("VI_1", "VI_2")
        .replace("virtual_router_id 51", "virtual_router_id 52")
        .replace("10.0.0.100", "10.0.0.101");
    let group = "vrrp_sync_group G {\ngroup {\nVI_1\nVI_2\n}\ntrack_bfd {\nup\n}\n}";
    let watching = BfdSetup::settled(&format!("{one}vrrp_instance{another}{group}\n"));
    watching.follows_the_router();
    let fault = "VRRP_Group(G) Syncing instances to FAULT state";
    watching.ours.assert_logged(fault, 1);
    let both = || watching.ours.has_address(VIP) && watching.ours.has_address("10.0.0.101/24");
    watching.lab.wait(LIMIT, "both are back", both);
}

#[test]
fn replacing_a_process_keeps_the_session_states_and_moves_no_vip() {
    fails_in_keepalived("replacing_a_process_keeps_the_session_states_and_moves_no_vip", || {
        let lines = ["track_bfd {", "up", "}"];
        let (fault, weight) =
            (Protocol::V3.configuration(1, HIGH, &lines), ["track_bfd {", "up weight 150", "}"]);
        for tracks in [fault, Protocol::V3.configuration(1, 50, &weight)] {
            let watching = BfdSetup::settled(&tracks);
            let BfdSetup { ours, other, lab, .. } = &watching;
            let reported = || {
                (
                    ours.count_log("is DOWN"),
                    ours.count_log("Entering FAULT"),
                    other.count_log("Entering MASTER"),
                )
            };
            let before = reported();
            let dead = ours.worker().unwrap();
            kill(dead, Signal::SIGKILL).unwrap();
            lab.wait(LIMIT, "another worker", || ours.worker().is_some_and(|worker| worker != dead));
            lab.assert_holds(Protocol::V3.master_down(LOW) * 2, "node 1 holds the VIP", || {
                ours.has_address(VIP) && reported() == before
            });
            ours.signal(Signal::SIGHUP);
            lab.wait(LIMIT, "reloaded", || ours.count_log("Reload complete") > 0);
            lab.assert_holds(Protocol::V3.master_down(LOW) * 2, "node 1 holds the VIP", || {
                ours.has_address(VIP) && reported() == before
            });
        }
    });
}

#[test]
fn a_stopping_master_ends_its_session_before_it_resigns() {
    let lab = Lab::new(2);
    let start = |number: u8, program, priority, tracked| {
        let instance = Protocol::V2.configuration(number.into(), priority, &["track_bfd {", tracked, "}"]);
        lab.host(number.into()).start(program, &(session("peer", 3 - number) + &instance))
    };
    let backup = start(2, Program::Peer, LOW, "peer weight -3");
    let master = start(1, Program::Subject, HIGH, "peer");
    lab.wait(LIMIT, "node 1 alone holds the VIP", || master.has_address(VIP) && !backup.has_address(VIP));
    backup.wait_for_log("Tracked BFD instance peer is UP");
    let faults = master.count_log("Entering FAULT STATE");

    // As with `killall`, the VRRP process gets the signal too.
    for process in [master.supervisor(), master.worker().unwrap()] {
        kill(process, Signal::SIGTERM).unwrap();
    }
    lab.wait(LIMIT, "node 1 releases the VIP", || !master.has_address(VIP));
    let outage = lab.wait(LIMIT, "node 2 holds the VIP", || backup.has_address(VIP));
    assert!(outage < Protocol::V2.interval() * 3, "the backup waited for {outage:?}");
    assert_eq!(master.count_log("Entering FAULT STATE"), faults);
}

#[test]
fn with_fast_handover_the_session_ends_after_the_takeover() {
    let lab = Lab::new(2);
    let start = |number: u8, program, priority| {
        let lines = ["@vrrpd fast_handover", "track_bfd {", "peer weight -3", "}"];
        let instance = Protocol::V2.configuration(number.into(), priority, &lines);
        lab.host(number.into()).start(program, &(session("peer", 3 - number) + &instance))
    };
    let master = start(1, Program::Vrrpd, HIGH);
    let backup = start(2, Program::Peer, LOW);
    backup.wait_for_log("Tracked BFD instance peer is UP");
    lab.wait(LIMIT, "node 1 alone holds the VIP", || master.has_address(VIP) && !backup.has_address(VIP));

    let down = "Tracked BFD instance peer is DOWN";
    let before = backup.count_log(down);
    master.signal(Signal::SIGTERM);
    lab.wait(LIMIT, "the session ends", || backup.count_log(down) > before);
    assert!(!master.has_address(VIP));
}
