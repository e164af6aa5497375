//! `switchover` and `maintenance` poll the other nodes before and after they move a VIP.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use super::site::{LIMIT, Site, VIP};
use crate::harness::cli::run_command;
use crate::harness::node::Node;

#[track_caller]
pub(super) fn assert_command(node: &Node, command: &str, status: i32, expected: &str) {
    let (code, output) = run_command(node, &command.split(' ').collect::<Vec<_>>());
    assert!(code == Some(status) && output.contains(expected), "{command}: {code:?}: {output}");
}

/// Waits until `vrrpd nodes` on `node` prints `text`.
fn wait_for_view(site: &Site, node: &Node, text: &str) {
    site.lab.wait(LIMIT, text, || run_command(node, &["nodes"]).1.contains(text));
}

/// Starts two nodes with their configurations changed by `edit`, and waits until the second is a standby.
pub(super) fn start_pair(site: &Site, edit: impl Fn(usize, String) -> String) -> [Node; 2] {
    let nodes = [1, 2].map(|number| site.start(number, &edit(number, site.configuration(number, "", ""))));
    site.lab.wait(LIMIT, "lb2 is a standby", || run_command(&nodes[0], &["nodes"]).0 == Some(0));
    nodes
}

#[test]
fn a_handover_to_a_node_in_fault_is_refused_unless_it_is_forced() {
    let site = Site::new(2);
    let [first, second] = start_pair(&site, |_, text| text);
    site.set_check(2, false);
    wait_for_view(&site, &first, "lb2 is in FAULT");
    let reason = "web: no other node can take over: lb2 is in FAULT (check haproxy)";
    for command in ["switchover web --release", "maintenance on --all", "switchover --all --json"] {
        assert_command(&first, command, 1, reason);
    }
    assert_eq!(first.host().count_removals(VIP), 0);
    assert_command(&first, "switchover --back web", 1, "no switchover to undo");

    assert_command(&second, "maintenance on web", 0, "web is in maintenance; lb1 is MASTER");
    wait_for_view(&site, &first, "lb2 is in maintenance");
    assert_command(&first, "switchover web", 1, "no other node can take over: lb2 is in maintenance");
    assert_command(&first, "maintenance on web --force --release", 0, "web is in maintenance");
    site.lab.wait(LIMIT, "lb1 releases the VIP", || !first.has_address(VIP));
}

#[test]
fn a_weighted_check_prevents_a_handover_only_if_it_passes_on_this_node() {
    let site = Site::new(2);
    let [first, second] = start_pair(&site, |_, text| text.replace("haproxy\n}", "haproxy weight -60\n}"));
    site.set_check(2, false);
    wait_for_view(&site, &first, "check haproxy is failing on lb2");
    assert_command(
        &first,
        "switchover web",
        1,
        "no other node can take over: check haproxy is failing on lb2",
    );

    // Without `nodes`, the priority 80 of the new master would be taken as a reason to undo the command.
    site.set_check(1, false);
    wait_for_view(&site, &first, "MASTER 90");
    assert_command(&first, "switchover web", 0, "handed the VIP over, but check haproxy is failing on lb2");
    assert!(second.has_address(VIP));
}

#[test]
fn a_node_does_not_return_to_preempt_while_a_weighted_interface_is_down() {
    let site = Site::new(2);
    for number in [1, 2] {
        site.lab.host(number).ip("link add uplink up type veth peer name switch");
        site.lab.host(number).ip("link set switch up");
    }
    let tracking = "track_interface {\nuplink weight -5\n}\nvirtual_ipaddress";
    let [first, _second] = start_pair(&site, |_, text| text.replace("virtual_ipaddress", tracking));
    assert_command(&first, "maintenance on web", 0, "lb2 is MASTER");
    first.host().ip("link set switch down");
    site.lab.wait(LIMIT, "lb1 sees the failure", || {
        run_command(&first, &["status"]).1.contains("uplink is down")
    });
    assert_command(&first, "maintenance off web", 1, "interface uplink is failing on lb1");
}

#[test]
fn a_node_does_not_return_to_drop_a_vip_that_the_master_has_just_added() {
    let site = Site::new(2);
    let [first, second] = start_pair(&site, |_, text| text);
    assert_command(&first, "switchover web", 0, "lb2 is MASTER");
    second.write_configuration(&site.configuration(2, "", "").replace(VIP, &format!("{VIP}\n10.0.0.101/24")));
    assert_command(&second, "reload", 0, "");
    assert_command(&first, "switchover --back web", 1, "the configuration of lb1 lacks 10.0.0.101");
}

#[test]
fn the_end_of_maintenance_is_judged_by_the_password_that_was_just_loaded() {
    let site = Site::new(2);
    let configuration = |number, password| {
        let lines = format!("version 2\nauthentication {{\nauth_type PASS\nauth_pass {password}\n}}");
        site.configuration(number, "", &lines)
    };
    let nodes = start_pair(&site, |number, _| configuration(number, "right"));
    for edited in [2, 1] {
        assert_command(&nodes[1], "maintenance on web", 0, "lb1 is MASTER");
        for (password, status, expected) in
            [("wrong", 1, "would become MASTER too"), ("right", 0, "lb1 is MASTER")]
        {
            nodes[edited - 1].write_configuration(&configuration(edited, password));
            assert_command(&nodes[edited - 1], "reload", 0, "");
            assert_command(&nodes[1], "maintenance off web", status, expected);
        }
    }
}

#[test]
fn a_node_without_adverts_polls_the_others_before_it_leaves_maintenance() {
    let site = Site::new(2);
    let [first, second] = start_pair(&site, |_, text| text);
    assert_command(&second, "maintenance on web", 0, "lb1 is MASTER");
    assert_command(&first, "maintenance on web --force --release", 0, "");
    first.write_configuration(&site.configuration(1, "", "").replace("router_id 51", "router_id 61"));
    assert_command(&first, "reload", 0, "");
    wait_for_view(&site, &second, "web is on no node");

    assert_command(&first, "maintenance off web", 0, "");
    assert_command(&second, "maintenance off web", 1, "could become MASTER too");
}

#[test]
fn a_backup_is_not_critical_once_the_master_has_recovered() {
    let site = Site::new(2);
    let [first, second] = start_pair(&site, |_, text| text.replace("haproxy\n}", "haproxy weight -5\n}"));
    let check = |node| run_command(node, &["status", "--check"]).0;
    site.set_check(1, false);
    site.lab.wait(LIMIT, "lb2 reports the outage", || check(&second) == Some(2));
    site.set_check(1, true);
    site.lab.wait(LIMIT, "lb1 recovers", || check(&first) == Some(0));
    assert_command(&second, "status --check", 0, "OK");
}

/// Starts a pair in which lb2 has a service whose start runs the shell command `start`. The service is running while
/// `$file` exists.
fn start_pair_with_service(site: &Site, start: &str) -> [Node; 2] {
    let (agent, running) = (site.file("agent", 2), site.file("running", 2));
    let script = format!(
        "#!/bin/sh\nfile={}\ncase $1 in\nstart) {start};;\nstop) rm -f $file;;\n\
             monitor) test -e $file || exit 7;;\nesac\n",
        running.display()
    );
    fs::write(&agent, script).unwrap();
    fs::set_permissions(&agent, fs::Permissions::from_mode(0o755)).unwrap();
    // Only lb2 has the service, so nothing but its report makes lb1 wait for it.
    let service = format!(
        "vrrp_service db {{\nagent {}\non_fail retry\n}}\nvrrp_takeover web {{\nservices {{\naddress\ndb\n}}\n}}\n",
        agent.display()
    );
    start_pair(site, |number, text| {
        let text = text.replace("vrrp_instance", "# vrrpd: allow services-differ\nvrrp_instance");
        if number == 2 { text + &service } else { text }
    })
}

#[test]
fn a_handover_returns_when_the_services_run_on_the_new_master() {
    let site = Site::new(2);
    let [first, _second] = start_pair_with_service(&site, "sleep 2; touch $file");
    assert_command(&first, "maintenance on web", 0, "lb2 is MASTER");
    assert!(site.file("running", 2).exists());
}

#[test]
fn a_handover_fails_if_a_service_does_not_start_on_the_new_master() {
    let site = Site::new(2);
    let [first, _second] = start_pair_with_service(&site, "exit 1");
    assert_command(&first, "switchover web", 1, "but service db is retrying on lb2");
}

#[test]
fn a_handover_to_an_unknown_node_proceeds_as_without_nodes() {
    let site = Site::new(2);
    let [first, second] = start_pair(&site, |_, text| text);
    second.host().unplug_second();
    assert_command(&first, "switchover web", 0, "That node's health was not verified");
    site.lab.wait(LIMIT, "lb2 holds the VIP", || second.has_address(VIP));
}

#[test]
fn a_handover_is_judged_by_the_node_that_would_win_the_election() {
    let site = Site::new(3);
    let [first, second, third] = [1, 2, 3].map(|number| {
        site.start(number, &site.configuration(number, "", "").replace("haproxy\n}", "haproxy weight -5\n}"))
    });
    site.set_check(2, false);
    wait_for_view(&site, &first, "check haproxy is failing on lb2");
    assert_command(
        &first,
        "maintenance on web",
        1,
        "lb2 is next in the election, but check haproxy is failing",
    );
    assert_command(&first, "switchover web --to lb3", 1, "lb2 has the same or a higher priority");
    assert_command(&first, "switchover web --to lb4", 2, "the nodes are lb1, lb2, lb3");
    assert_eq!(first.host().count_removals(VIP), 0);

    assert_command(&second, "maintenance on web", 0, "web is in maintenance");
    assert_command(&first, "switchover web --to lb3", 0, "lb3 is MASTER with priority 130");
    assert!(third.has_address(VIP));
    assert_command(&third, "maintenance on web --release --for 2h", 0, " or `vrrpd maintenance off web`");
}

#[test]
fn a_node_with_nopreempt_does_not_release_the_vip_for_a_peer_that_has_stopped() {
    let site = Site::new(2);
    let [first, second] = start_pair(&site, |_, text| text.replace("advert_int", "nopreempt\nadvert_int"));
    drop(second);
    assert_command(&first, "maintenance on web", 1, "lb2 no longer answers");
    assert_eq!(first.host().count_removals(VIP), 0);
    assert_command(&first, "maintenance on web --release", 1, "took the VIP back after an interruption");
}
