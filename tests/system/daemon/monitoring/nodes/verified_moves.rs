//! `switchover` and `maintenance` with `client_probe`: the verification of a move, and its undo.

use nix::sys::signal::{Signal, kill};

use super::client_probes::wait_for_status;
use super::pair::{
    BACK, Fault, OFF, ON, PROBE, Pair, SERVED_BY_LB1, SERVED_BY_LB2, SWITCHOVER, assert_run,
    assert_verification, instance,
};
use super::server::{Client, Server};
use super::site::{LIMIT, Site, VIP};
use crate::daemon::commands::control_process::control_processes;
use crate::harness::cli::{RunningCommand, run_command, spawn_command};
use crate::harness::node::Program;
use crate::harness::script::executable;

fn assert_move_away_is_undone(command: &[&str], fault: Fault, lines: &str) {
    let pair = Pair::start(lines);
    pair.serve_both(Some(fault));
    let mut earlier = Client::connect(&pair.site).unwrap();

    let error = match fault {
        Fault::ClosedPort => "the client probe from lb1 fails: http://10.0.0.100/ failed: timed out",
        Fault::BoundToLoopback => {
            "the client probe from lb1 fails: http://10.0.0.100/ failed: connection refused"
        }
    };
    assert_run(&pair.nodes[0], command, 1, &[error, "The command was undone", "this node (lb1) is MASTER"]);
    let instance = instance(&pair.nodes[0]);
    assert!(instance["maintenance"].is_null() && instance["hold"].is_null(), "{instance}");
    assert_eq!(instance["priority"], 150);
    pair.assert_served_by(1);
    assert!(earlier.is_answered());
}

#[test]
fn a_switchover_to_a_closed_port_is_undone() {
    assert_move_away_is_undone(SWITCHOVER, Fault::ClosedPort, "");
}

#[test]
fn a_switchover_to_a_service_on_loopback_is_undone_even_with_nopreempt() {
    assert_move_away_is_undone(SWITCHOVER, Fault::BoundToLoopback, "nopreempt");
}

#[test]
fn maintenance_with_a_closed_port_is_undone() {
    assert_move_away_is_undone(ON, Fault::ClosedPort, "fast_handover\nuse_vmac");
}

#[test]
fn maintenance_with_a_service_on_loopback_is_undone() {
    assert_move_away_is_undone(ON, Fault::BoundToLoopback, "fast_handover");
}

fn assert_return_is_undone(is_maintenance: bool, fault: Fault, lines: &str) {
    let pair = Pair::start(lines);
    pair.serve(1, Some(fault));
    pair.serve(2, None);
    let (leave, back, field) = if is_maintenance {
        ([ON, &["--reason", "new kernel"]].concat(), OFF, "maintenance")
    } else {
        (SWITCHOVER.to_vec(), BACK, "hold")
    };
    assert_run(&pair.nodes[0], &[&leave[..], &["--for", "1h"]].concat(), 0, &[SERVED_BY_LB2]);
    let before = instance(&pair.nodes[0])[field].clone();
    assert!(before["until"].is_string(), "{before}");
    let mut earlier = Client::connect(&pair.site).unwrap();

    let texts = [
        "lb1 took over, but the client probe from lb2 fails",
        "The command was undone",
        "web: lb2 is MASTER",
    ];
    assert_run(&pair.nodes[0], back, 1, &texts);
    assert_eq!(instance(&pair.nodes[0])[field], before);
    pair.assert_served_by(2);
    assert!(earlier.is_answered());
}

#[test]
fn the_end_of_a_maintenance_with_a_closed_port_is_undone() {
    assert_return_is_undone(true, Fault::ClosedPort, "");
}

#[test]
fn the_end_of_a_maintenance_with_a_service_on_loopback_is_undone() {
    assert_return_is_undone(true, Fault::BoundToLoopback, "fast_handover");
}

#[test]
fn a_switchover_back_to_a_closed_port_is_undone() {
    assert_return_is_undone(false, Fault::ClosedPort, "fast_handover");
}

#[test]
fn a_switchover_back_to_a_service_on_loopback_is_undone() {
    assert_return_is_undone(false, Fault::BoundToLoopback, "");
}

fn assert_waits_for_notify_master(leave: &[&str], back: &[&str]) {
    let pair = Pair::start_with(|site, number| {
        let commands = "sleep 9; nft delete table inet block";
        let script =
            executable(site.file("", number).parent().unwrap(), &format!("master{number}"), commands);
        site.configuration(number, "", &format!("{PROBE}\nnotify_master {}", script.display()))
    });
    pair.serve_both(Some(Fault::ClosedPort));
    assert_run(&pair.nodes[0], leave, 0, &[SERVED_BY_LB2]);
    pair.assert_served_by(2);

    pair.site.block_service(1, "drop");
    assert_run(&pair.nodes[0], back, 0, &[SERVED_BY_LB1]);
    pair.assert_served_by(1);
}

#[test]
fn a_switchover_waits_for_a_slow_notify_master() {
    assert_waits_for_notify_master(SWITCHOVER, BACK);
}

#[test]
fn maintenance_waits_for_a_slow_notify_master() {
    assert_waits_for_notify_master(ON, OFF);
}

#[test]
fn a_notify_master_that_breaks_the_service_fails_the_move_and_the_printed_undo_is_immediate() {
    let pair = Pair::start_with(|site, number| {
        let commands = "sleep 3; nft add rule inet block in tcp dport 80 drop";
        let script =
            executable(site.file("", number).parent().unwrap(), &format!("master{number}"), commands);
        let line = if number == 1 {
            "preempt_delay 300".to_owned()
        } else {
            format!("notify_master {}", script.display())
        };
        site.configuration(number, "", &format!("{PROBE}\n{line}"))
    });
    pair.serve_both(None);
    // This creates the chain for the script's rule.
    pair.site.block_service(2, "counter");

    let texts = ["not undone, because a notify script", "run `vrrpd switchover --release web` on lb2"];
    assert_run(&pair.nodes[0], SWITCHOVER, 1, &texts);
    assert!(pair.nodes[1].has_address(VIP));

    assert_run(&pair.nodes[1], &["switchover", "--release", "web"], 0, &[SERVED_BY_LB1]);
    pair.assert_served_by(1);
}

#[test]
fn without_nodes_a_failed_move_stays_and_its_repetition_fails_too() {
    let pair = Pair::start_with(|site, number| {
        site.unpolled_configuration(number, "", &format!("{PROBE}\nnopreempt"))
    });
    pair.serve(1, None);
    pair.serve(2, Some(Fault::ClosedPort));
    let undo =
        "run `vrrpd maintenance off web` on this node, and then `vrrpd switchover --release web` on 10.0.0.2";
    assert_run(&pair.nodes[0], ON, 1, &["no client probe was known to succeed", undo]);
    assert_run(&pair.nodes[0], ON, 1, &["an earlier command has moved web"]);
    assert_run(&pair.nodes[0], &[ON, &["--no-verify"]].concat(), 0, &[]);

    assert_run(&pair.nodes[0], &["maintenance", "off", "web"], 0, &[]);
    let (status, output) = run_command(&pair.nodes[1], &["switchover", "--release", "web"]);
    assert!(status == Some(0) && output.contains("web is served by 10.0.0.1 (verified by lb2)"), "{output}");
    assert!(!output.contains("not verified"), "{output}");
    pair.assert_served_by(1);
}

#[test]
fn no_verify_and_force_skip_the_verification() {
    let pair = Pair::start("fast_handover\nnopreempt");
    for (node, option) in [(0, "--no-verify"), (1, "--force")] {
        assert_verification(&pair.nodes[node], &[SWITCHOVER, &[option]].concat(), "unverified");
        assert!(!pair.nodes[node].has_address(VIP));
    }
}

#[test]
fn a_move_that_no_node_can_probe_is_unverified() {
    let pair =
        Pair::start_with(|site, number| site.configuration(number, "", if number == 1 { PROBE } else { "" }));
    pair.site.lab.host(1).ip("route add unreachable 10.0.0.100");
    let paused = "web: the move is unverified, because the client probe is paused: this node has no route";
    assert_run(&pair.nodes[0], SWITCHOVER, 0, &[paused]);
    assert_run(&pair.nodes[0], BACK, 0, &["the move is unverified, because no other node"]);
}

#[test]
fn a_later_command_prevents_the_undo_and_the_output_names_the_holder() {
    let pair = Pair::start("");
    pair.serve_both(Some(Fault::ClosedPort));
    let first = RunningCommand::start(&pair.nodes[0], SWITCHOVER);
    pair.site.lab.wait(LIMIT, "the switchover has ended", || instance(&pair.nodes[0])["hold"].is_object());
    assert_run(&pair.nodes[0], &[ON, &["--force"]].concat(), 0, &[]);

    let (_, error) = first.finish();
    assert!(error.contains("could not be undone"), "{error}");
    assert!(error.contains("web: lb2 is MASTER, and this node is in maintenance"), "{error}");
}

#[test]
fn a_crash_of_the_control_process_does_not_end_the_verification() {
    let pair = Pair::start("");
    pair.serve_both(Some(Fault::ClosedPort));
    let mut command = spawn_command(&pair.nodes[0], SWITCHOVER);
    wait_for_status(&pair.site, &pair.nodes[0], "not counted yet");
    kill(control_processes(&pair.nodes[0])[0], Signal::SIGKILL).unwrap();
    assert_eq!(command.wait().unwrap().code(), Some(1));
    pair.assert_served_by(1);
}

#[test]
fn all_instances_are_undone_together() {
    let pair = Pair::start_with(|site, number| {
        let text = site.configuration(number, "", PROBE);
        let web = &text[text.find("vrrp_instance").unwrap()..];
        let copy = |name: &str, id: usize, priority: usize| {
            web.replace("web", name)
                .replace(PROBE, "")
                .replace("router_id 51", &format!("router_id {id}"))
                .replace("10.0.0.100", &format!("10.0.0.{id}"))
                .replace(&format!("priority {}", 160 - 10 * number), &format!("priority {priority}"))
        };
        let [member, single, other] = [
            copy("member", 52, 160 - 10 * number),
            copy("single", 53, 160 - 10 * number),
            copy("other", 54, 100 + number),
        ];
        format!("{text}{member}{single}{other}vrrp_sync_group site {{\ngroup {{\nweb\nmember\n}}\n}}\n")
    });
    pair.serve_both(Some(Fault::ClosedPort));
    pair.site.lab.wait(LIMIT, "lb2 has its own VIP", || !pair.nodes[0].has_address("10.0.0.54/24"));

    assert_run(
        &pair.nodes[0],
        ON,
        1,
        &["site: this node (lb1) is MASTER", "single: this node (lb1) is MASTER"],
    );
    let held = [100, 52, 53, 54].map(|host| pair.nodes[0].has_address(&format!("10.0.0.{host}/24")));
    assert_eq!(held, [true, true, true, false]);
    assert!(!run_command(&pair.nodes[0], &["status"]).1.contains("maintenance"));
}

#[test]
fn a_third_node_verifies_at_once_for_an_old_master_that_cannot() {
    let site = Site::new(3);
    let _servers = [1, 2].map(|number| Server::start(&site, number));
    // No periodic run happens during the test.
    let probe = "client_probe http://10.0.0.100/ interval 300";
    let nodes = [1, 2, 3].map(|number| {
        site.start(number, &site.configuration(number, "", if number == 3 { probe } else { "" }))
    });
    assert_run(&nodes[0], SWITCHOVER, 0, &["web is served by lb2 (verified by lb3)"]);
}

#[test]
fn healthy_moves_are_verified_with_ipv6_a_vmac_and_unicast() {
    let ipv6 = "fe80::100/64\n2001:db8::100/64";
    let of_ipv6 =
        "client_probe http://[2001:db8::100]/\nclient_probe ping 2001:db8::100\ndrain_connections 300";
    for (vips, lines) in [
        (ipv6, format!("{of_ipv6}\nuse_vmac\nfast_handover")),
        (ipv6, of_ipv6.to_owned()),
        (VIP, format!("{PROBE}\nunicast_peer {{\nPEER\n}}")),
    ] {
        let site = Site::new(2);
        let _servers = [1, 2].map(|number| Server::start(&site, number));
        let nodes = [1, 2].map(|number| {
            let text =
                site.configuration(number, "", &lines.replace("PEER", &format!("10.0.0.{}", 3 - number)));
            site.lab
                .host(number)
                .start(Program::Subject, &text.replace(VIP, vips).replace("advert_int 1", "advert_int 0.5"))
        });
        wait_for_status(&site, &nodes[1], SERVED_BY_LB1);
        assert_run(&nodes[0], ON, 0, &[SERVED_BY_LB2]);
        assert_run(&nodes[0], OFF, 0, &[SERVED_BY_LB1]);
    }
}

#[test]
fn a_move_to_keepalived_is_verified_and_its_return_is_not() {
    let site = Site::new(2);
    let _servers = [1, 2].map(|number| Server::start(&site, number));
    let master = site.start(1, &site.configuration(1, "", PROBE));
    let peer = site.lab.host(2).start(Program::Peer, &site.configuration(2, "", PROBE));
    peer.wait_for_log("Entering BACKUP STATE");
    assert_run(&master, ON, 0, &["web is served by 10.0.0.2 (verified by lb1)"]);
    assert_run(&master, OFF, 0, &["the move is unverified"]);
    assert!(master.has_address(VIP));
}

mod last_release {
    use super::*;
    use crate::harness::downloads;

    #[test]
    fn moves_with_a_peer_on_the_last_release_are_verified() {
        let site = Site::new(2);
        let _servers = [1, 2].map(|number| Server::start(&site, number));
        let master = site.start(1, &site.configuration(1, "", PROBE));
        let binary = downloads::last_release();
        let peer = site.lab.host(2).start_copy_of(&binary, &site.configuration(2, "", PROBE), &[]);
        wait_for_status(&site, &peer, SERVED_BY_LB1);

        assert_run(&master, ON, 0, &[SERVED_BY_LB2]);
        let connection = Client::connect(&site);
        assert_run(&master, OFF, 0, &[SERVED_BY_LB1]);
        drop(connection);
        wait_for_status(&site, &peer, SERVED_BY_LB1);

        assert_run(&master, SWITCHOVER, 0, &[SERVED_BY_LB2]);
        assert_run(&master, BACK, 0, &[SERVED_BY_LB1]);
    }
}
