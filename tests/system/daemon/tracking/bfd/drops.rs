//! Tests that `vrrpd why` and the log explain why a BFD neighbor's packets are dropped.

use nix::sys::signal::Signal;
use serde_json::Value;

use super::{UP_TIMEOUT, frame, is_up, wait_until_up};
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::wire::Wire;

fn configuration(lines: &str) -> String {
    let instance = |name: &str, vrid: u8, tracks: &str| {
        let vip = format!("virtual_ipaddress {{\n10.0.0.{vrid}/24\n}}");
        format!("vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {vrid}\n{vip}\n{tracks}\n}}\n")
    };
    format!("bfd_instance uplink {{\nneighbor_ip 10.0.0.2\nmin_rx 300\nmin_tx 300\n{lines}\n}}\n")
        + &instance("web", 51, "track_bfd {\nuplink\n}")
        + &instance("other", 52, "")
}

/// The BFD problems in `vrrpd why --json`; empty while the daemon cannot answer.
fn problems(node: &Node, name: &str) -> Vec<Value> {
    let answer: Value =
        serde_json::from_str(&run_command(node, &["why", name, "--json"]).1).unwrap_or_default();
    answer["bfd_problems"].as_array().cloned().unwrap_or_default()
}

#[test]
fn a_low_ttl_is_explained_until_the_suggested_max_hops_is_configured() {
    let lab = Lab::new(2);
    let ours = lab.host(1).start(Program::Subject, &configuration(""));
    let neighbor = "bfd_instance uplink {\nneighbor_ip 10.0.0.1\nmin_rx 300\nmin_tx 300\nttl 64\n}\n";
    let theirs = lab.host(2).start(Program::Peer, neighbor);
    lab.wait(UP_TIMEOUT, "why shows the problem", || !problems(&ours, "web").is_empty());
    let problem = &problems(&ours, "web")[0];
    assert_eq!((&problem["session"], &problem["reason"]), (&"uplink".into(), &"ttl".into()));
    let advice = "set `max_hops` to at least 191";
    let (_, text) = run_command(&ours, &["why", "web"]);
    assert!(text.contains("BFD session uplink") && text.contains(advice), "{text}");
    let (status, text) = run_command(&ours, &["why", "other"]);
    assert!(status == Some(0) && !text.contains("BFD"), "{text}");
    ours.assert_logged(advice, 1);

    ours.write_configuration(&configuration("max_hops 191"));
    ours.signal(Signal::SIGHUP);
    wait_until_up(&lab, &[&ours, &theirs], &["uplink"]);
    lab.wait(UP_TIMEOUT, "why no longer shows the problem", || {
        let (status, text) = run_command(&ours, &["why", "web"]);
        status == Some(0) && !text.contains(advice)
    });
}

#[test]
fn a_padded_packet_with_an_unassigned_diagnostic_brings_a_session_up() {
    let lab = Lab::new(2);
    let ours = lab.host(1).start(Program::Subject, &configuration(""));
    lab.wait(UP_TIMEOUT, "the daemon starts", || ours.count_log("Startup complete") == 1);
    ours.signal(Signal::SIGUSR1);
    let mut discriminator = None;
    lab.wait(UP_TIMEOUT, "the dump shows our discriminator", || {
        let dump = std::fs::read_to_string(ours.directory().join("keepalived_bfd.data")).unwrap_or_default();
        let field = dump.lines().find_map(|line| line.split_once("local discriminator = 0x"));
        discriminator = field.and_then(|(_, hex)| u32::from_str_radix(hex, 16).ok());
        discriminator.is_some()
    });
    // Version 1, diagnostic 9, state Init, Detect Mult 30, Length 24, and intervals of one second.
    let text = [0x2980_1e18, 9, discriminator.unwrap(), 1_000_000, 1_000_000];
    let mut packet = text.map(u32::to_be_bytes).concat();
    packet.resize(1400, 0);
    Wire::new(&lab.bridge, "br0").send(&frame(2, 255, &packet));
    lab.wait(UP_TIMEOUT, "the session comes up", || is_up(&ours, "uplink"));
}
