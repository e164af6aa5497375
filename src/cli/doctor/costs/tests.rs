//! Tests of the figures and the advice for typical configurations.

use std::fs;

use vrrpd_config::{FileSource, Request, read_offline, read_text};

use super::*;

const KILLALL: &str = "vrrp_script proxy {\nscript \"/usr/bin/killall -0 haproxy\"\ninterval 2\n}\n";
const TRACKED: &str = "track_script {\nproxy\n}";

fn instance(vrid: u8, lines: &str) -> String {
    format!(
        "vrrp_instance VI_{vrid} {{\ninterface eth0\nvirtual_router_id {vrid}\npriority 150\n{lines}\n\
         virtual_ipaddress {{\n192.0.2.{vrid}/24\n}}\n}}\n"
    )
}

fn costs_of(model: &Model, peer: Option<u8>) -> Costs {
    let peer_priorities = peer.and_then(Priority::new).map(|priority| ("VI_1".to_owned(), priority));
    let find_probe = |url: Option<&str>| Some(url.unwrap_or("http://127.0.0.1/").to_owned());
    Costs::of(
        model,
        &Site { peer_priorities: peer_priorities.into_iter().collect(), find_probe: &find_probe },
    )
}

fn costs(text: &str, peer: Option<u8>) -> Costs {
    costs_of(&read_text(text).for_start().unwrap(), peer)
}

fn proposed(costs: &Costs) -> Vec<&str> {
    let proposals = costs.tables.iter().flat_map(|table| &table.estimate.proposals);
    proposals.flat_map(|proposal| &proposal.lines).map(String::as_str).collect()
}

/// Returns `result` of the JSON for a crash and for a hang.
fn service_results(costs: &Costs) -> String {
    let events = &json(costs)[0]["events"];
    format!("{} {}", events[1]["result"], events[2]["result"]).replace('"', "")
}

#[test]
fn a_plain_pair_gets_its_figures_and_the_lines_that_lower_them() {
    let password = "authentication {\nauth_type PASS\nauth_pass secret\n}";
    let costs = costs(&(KILLALL.to_owned() + &instance(1, &format!("{TRACKED}\n{password}"))), Some(100));
    insta::assert_snapshot!(text(&costs, false).join("\n"), @r"

    What an event on the master costs the clients of VI_1
      EVENT          NO ANSWER FOR  OPEN CONNECTIONS  COULD BE              WITH
      power loss     2.6 to 3.6 s   broken            0.2 to 0.4 s, broken  version, advert_int
      service crash  0.6 to 2.6 s   reset             0.0 to 0.4 s, reset   version, advert_int, probe
      service hang   not detected   hanging           0.3 to 0.5 s, reset   version, advert_int, probe
      planned move   0.0 to 0.7 s   broken            0.0 s, kept           version, advert_int, drain_connections
      set in the vrrp_instance on all nodes together (`vrrpd maintenance on --all` on the backup; edit and reload the backup, then the master; `vrrpd maintenance off --all`):
          version 3
          advert_int 0.1
      add to the vrrp_instance on each node, and reload:
          probe http://127.0.0.1/
          drain_connections 60
      note: VRRPv3 has no password, so delete the `authentication` block with that change
      note: keep `advert_int 1` on a link that loses packets
      note: `man vrrpd-recommended` has these steps in a safe order, and adds `nodes` and `client_probe`
    ");
}

#[test]
fn the_shipped_pairs_get_no_proposal_and_no_note() {
    for pair in ["haproxy", "nginx", "dns", "tcp"] {
        let path = fs::canonicalize(format!("examples/{pair}-pair/keepalived.conf")).unwrap();
        let request = Request { config_id: "lb1", ..Request::offline(&path) };
        let costs = costs_of(&read_offline(&request, &FileSource::default()).for_start().unwrap(), None);
        let lines = text(&costs, false).join("\n");
        assert!(proposed(&costs).is_empty() && !lines.contains("note:"), "{pair}: {lines}");
        assert_eq!(service_results(&costs), "failover failover", "{pair}: {lines}");
    }
}

#[test]
fn only_a_check_that_vrrpd_understands_gets_a_figure() {
    for (test, expected) in [
        ("script \"/usr/bin/pidof nginx\"", "failover not_detected"),
        ("script \"/bin/sh -c 'pgrep nginx || exit 1'\"", "failover not_detected"),
        ("script \"/usr/bin/nc -z localhost 6443\"", "failover not_detected"),
        ("probe tcp 127.0.0.1:80", "failover not_detected"),
        ("script \"/usr/bin/curl -fs http://localhost/\"", "failover failover"),
        ("probe http://127.0.0.1/", "failover failover"),
        ("script \"/bin/ping -c1 192.0.2.254\"", "not_detected not_detected"),
        ("script \"/bin/sh -c 'pidof nginx || true'\"", "not_detected not_detected"),
        ("script /etc/keepalived/check_nginx.sh", "unknown unknown"),
        ("script \"/bin/sh -c 'pidof nginx || systemctl start nginx'\"", "unknown unknown"),
        ("script \"/usr/bin/curl -fs http://192.0.2.7/\"", "unknown unknown"),
    ] {
        let costs = costs(&(format!("vrrp_script proxy {{\n{test}\n}}\n") + &instance(1, TRACKED)), None);
        assert_eq!(service_results(&costs), expected, "{test}");
    }
}

#[test]
fn a_weight_is_compared_with_the_priority_of_the_peer() {
    for (lines, peer, expected, note) in [
        ("", Some(140), "failover not_detected", ""),
        ("", Some(100), "not_detected not_detected", "its weight does not move the VIP"),
        ("nopreempt", Some(140), "not_detected not_detected", "its weight does not move the VIP"),
        ("", None, "failover not_detected", "differ by less than 20"),
    ] {
        let tracked = format!("track_script {{\nproxy weight -20\n}}\n{lines}");
        let costs = costs(&(KILLALL.to_owned() + &instance(1, &tracked)), peer);
        assert_eq!(service_results(&costs), expected, "{lines} {peer:?}");
        assert!(text(&costs, false).concat().contains(note), "{lines} {peer:?}");
    }
}

#[test]
fn no_line_is_proposed_against_which_the_manual_warns() {
    let database = "vrrp_script proxy {\nscript \"/usr/bin/pidof mysqld\"\n}\n";
    let server = "virtual_server 192.0.2.1 80 {\nprotocol TCP\nreal_server 192.0.2.7 80 {\n}\n}\n";
    let fast = "version 3, advert_int 0.1";
    for (blocks, lines, expected) in [
        ("", "notify_master /etc/start.sh", String::new()),
        (database, TRACKED, String::new()),
        ("", "nopreempt", format!("{fast}, drain_connections 60")),
        ("", "virtual_routes {\n0.0.0.0/0 via 192.0.2.254\n}", fast.to_owned()),
        (server, "", format!("{fast}, lvs_sync_daemon eth0")),
    ] {
        assert_eq!(
            proposed(&costs(&(blocks.to_owned() + &instance(1, lines)), None)).join(", "),
            expected,
            "{lines}"
        );
    }

    let many: String = (1..=250).map(|vrid| instance(vrid, "")).collect();
    assert!(!proposed(&costs(&many, None)).contains(&"version 3"));
}

#[test]
fn instances_with_the_same_result_share_a_table() {
    let text = [instance(1, ""), instance(2, "advert_int 3"), instance(3, "").replace("150", "151")].concat();
    let tables: Vec<_> = costs(&text, None).tables.iter().map(|table| table.instances.join(" ")).collect();
    assert_eq!(tables, ["VI_1 VI_3", "VI_2"]);
}
