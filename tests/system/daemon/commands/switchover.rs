//! `vrrpd switchover` with a keepalived peer: the VIP moves there and back while a client pings it.

mod with_checks;
mod with_services;

use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::pair::{Pair, SubjectIs};
use crate::harness::protocol::{HIGH, Protocol};

const LIMIT: Duration = Duration::from_secs(10);

/// Pings the VIP every millisecond while `work` runs, and returns the number of lost pings.
fn count_lost_pings(lab: &Lab, protocol: Protocol, work: impl FnOnce()) -> u32 {
    // Resolve the address first, or the first pings would wait for that.
    assert!(lab.resolve_mac(protocol.bare_vip()).is_some());
    let mut ping = Command::new("ping");
    ping.args(["-q", "-i", "0.001", protocol.bare_vip()]).stdout(Stdio::piped());
    let ping = lab.bridge.inside(move || ping.spawn()).expect("ping of iputils is needed");
    work();
    kill(Pid::from_raw(ping.id().cast_signed()), Signal::SIGINT).unwrap();
    let output = String::from_utf8(ping.wait_with_output().unwrap().stdout).unwrap();
    // `4711 packets transmitted, 4700 received, ...`
    let line = output.lines().find(|line| line.contains("transmitted")).expect("ping prints its statistics");
    let mut counts = line.split_whitespace().filter_map(|word| word.parse::<u32>().ok());
    let (sent, received) = (counts.next().unwrap(), counts.next().unwrap());
    assert!(received > 0, "{output}");
    sent - received
}

/// Starts two nodes with `lines` added to their `vrrp_instance` blocks. The program under test is the master.
fn pair(protocol: Protocol, lines: &[&str]) -> Pair {
    Pair::settled_with(protocol, SubjectIs::Master, lines, lines)
}

fn there_and_back(protocol: Protocol) {
    let (pair, vip) = (pair(protocol, &[]), protocol.vip());
    let lost = count_lost_pings(&pair.lab, protocol, || {
        let (status, output) = run_command(&pair.master, &["switchover", "VI_1"]);
        assert_eq!(status, Some(0), "{output}");
        assert!(output.contains("before this node released the VIP"), "{output}");
        pair.lab.wait(LIMIT, "node 2 holds the VIP alone", || {
            pair.backup.has_address(vip) && !pair.master.has_address(vip)
        });
        let (status, output) = run_command(&pair.master, &["switchover", "VI_1"]);
        assert_eq!(status, Some(1), "{output}");
        assert!(output.contains("run the command on the MASTER"), "{output}");
        let stays = || pair.backup.has_address(vip) && !pair.master.has_address(vip);
        pair.lab.assert_holds(protocol.master_down(HIGH) * 2, "the VIP stays on the peer", stays);
        assert!(run_command(&pair.master, &["status"]).1.contains("not preempting after a switchover"));
        let (status, output) = run_command(&pair.master, &["switchover", "--back", "VI_1"]);
        assert_eq!((status, output.as_str()), (Some(0), "VI_1: this node is MASTER\n"));
        pair.lab.wait(LIMIT, "node 1 holds the VIP alone", || {
            pair.master.has_address(vip) && !pair.backup.has_address(vip)
        });
    });
    // Only the few pings are lost that were sent before the client learnt the new MAC address.
    assert!(lost < 50, "{lost} questions without an answer");
    let lowest = pair.validated_frames().of(1).filter(|advert| advert.priority == 1).count();
    assert!(lowest >= 2, "{lowest} adverts with the lowest priority");
}

#[test]
fn a_vrrpv2_switchover_to_keepalived_and_back_keeps_the_vip_reachable() {
    fails_in_keepalived("a_vrrpv2_switchover_to_keepalived_and_back_keeps_the_vip_reachable", || {
        there_and_back(Protocol::V2);
    });
}

#[test]
fn a_vrrpv3_switchover_to_keepalived_and_back_keeps_the_vip_reachable() {
    fails_in_keepalived("a_vrrpv3_switchover_to_keepalived_and_back_keeps_the_vip_reachable", || {
        there_and_back(Protocol::V3);
        there_and_back(Protocol::V3Ipv6);
    });
}

#[test]
fn peers_that_never_preempt_get_a_release_and_take_over_within_an_interval() {
    fails_in_keepalived("peers_that_never_preempt_get_a_release_and_take_over_within_an_interval", || {
        let protocol = Protocol::V2;
        let (pair, vip) = (pair(protocol, &["state BACKUP", "nopreempt"]), protocol.vip());
        let lost = count_lost_pings(&pair.lab, protocol, || {
            let (status, output) = run_command(&pair.master, &["switchover", "VI_1"]);
            assert_eq!(status, Some(0), "{output}");
            assert!(output.contains("the handover took 0."), "{output}");
            pair.lab.wait(LIMIT, "node 2 holds the VIP", || {
                pair.backup.has_address(vip) && !pair.master.has_address(vip)
            });
        });
        assert!(lost < 1000, "{lost} questions without an answer");
        pair.backup.kill();
        pair.lab.wait(LIMIT, "node 1 holds the VIP again", || pair.master.has_address(vip));
        let (status, output) = run_command(&pair.master, &["switchover", "VI_1"]);
        assert_eq!(status, Some(1), "{output}");
        assert!(output.contains("no node took over"), "{output}");
        pair.lab.wait(LIMIT, "without a peer, node 1 keeps the VIP", || pair.master.has_address(vip));
    });
}
