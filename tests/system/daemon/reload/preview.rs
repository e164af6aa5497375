//! `vrrpd reload --dry-run`, the trial of changed probes, and the notice of an edited configuration.

use std::fs;
use std::net::TcpListener;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::Value;
use vrrpd_test_support::sandbox;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(30);
const VIP: &str = "10.0.0.100/24";

/// Returns a configuration with more lines, which `;` separates.
fn configuration(global: &str, blocks: &str, instance: &str) -> String {
    format!(
        "global_defs {{;{global};}};{blocks};vrrp_instance web {{;interface eth0;virtual_router_id 51;\
         virtual_ipaddress {{;{VIP};}};{instance};}};"
    )
    .replace(';', "\n")
}

fn start_master(lab: &Lab, configuration: &str) -> Node {
    let node = lab.host(1).start(Program::Subject, configuration);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    node
}

/// Runs a subcommand, checks its exit status and a part of its output, and returns the output.
#[track_caller]
fn expect(node: &Node, line: &str, status: i32, text: &str) -> String {
    let (actual, output) = run_command(node, &Vec::from_iter(line.split(' ')));
    assert!(actual == Some(status) && output.contains(text), "{line}: {actual:?}: {output}");
    assert!(!output.contains("hunter"), "a secret is printed: {output}");
    output
}

#[test]
fn a_preview_changes_nothing_and_has_the_plan_of_the_reload() {
    let (lab, directory) = (Lab::new(1), sandbox::directory());
    let node = start_master(&lab, &configuration("", "", ""));
    expect(&node, "reload --dry-run", 0, "No changes");

    let home = directory.path().display();
    let edited = configuration(
        &format!("script_user root;umask 077;config_save_dir {home}/copies;notify_fifo {home}/fifo"),
        &format!("vrrp_script check {{;script \"/usr/bin/touch {home}/hunter1\";}}"),
        "track_script {;check;};authentication {;auth_type PASS;auth_pass hunter2hunter2;}",
    );
    node.write_configuration(&edited.replace(VIP, "10.0.0.101/24"));
    let text = expect(&node, "reload --dry-run", 0, "- remove VIP 10.0.0.100/24 of web");
    for part in
        ["+ add check check", "interrupts its traffic", "split brain", "umask", "vrrpd maintenance on web"]
    {
        assert!(text.contains(part), "{part}: {text}");
    }
    let plan = |line| serde_json::from_str::<Value>(&expect(&node, line, 0, "")).unwrap()["plan"].take();
    let preview = plan("reload --dry-run --json");
    assert!(node.has_address(VIP) && fs::read_dir(directory.path()).unwrap().count() == 0);
    expect(&node, "status --json", 0, "\"reload\":null");
    expect(&node, "reload --dry-run --deny warnings", 1, "would be rejected: the plan has warnings");
    expect(&node, "reload --deny warnings --json", 1, "denied_warnings");
    assert!(node.has_address(VIP));
    assert!(preview.is_object() && preview == plan("reload --json"), "{preview}");
    expect(&node, "reload --dry-run", 0, "No changes");
    expect(&node, "reload --deny warnings", 0, "Configuration reloaded");
}

#[test]
fn a_new_lint_of_the_group_failover_is_a_warning_unless_a_comment_allows_it() {
    let blocks = "vrrp_script check {;script /usr/bin/true;weight -60;};\
                  vrrp_script spare {;script \"/usr/bin/test -e /\";}";
    let valid = configuration("script_user root", blocks, "track_script {;check;}");
    let lab = Lab::new(1);
    let node = start_master(&lab, &valid);

    for (old, new, code) in [
        ("track_script {", "nopreempt\ntrack_script {", "nopreempt-with-weight"),
        ("-e /\"", "-e /hunter2 | grep x\"", "broken-command"),
    ] {
        let code_in_plan = format!("[{code}]");
        node.write_configuration(&valid.replace(old, &format!("{new} # vrrpd: allow {code}")));
        assert!(!expect(&node, "reload --dry-run --deny warnings", 0, "").contains(&code_in_plan));

        node.write_configuration(&valid.replace(old, new));
        expect(&node, "reload --dry-run --json", 0, "\"kind\":\"lint\"");
        expect(&node, "reload --deny warnings", 1, &code_in_plan);
        expect(&node, "reload", 0, &code_in_plan);

        node.write_configuration(&valid.replace(old, new).replace("id 51", "id 51\ngarp_master_repeat 2"));
        assert!(!expect(&node, "reload --deny warnings", 0, "").contains(&code_in_plan));
        node.write_configuration(&valid);
        expect(&node, "reload", 0, "");
    }
}

#[test]
fn a_weight_that_an_edit_makes_too_small_is_a_warning() {
    let lab = Lab::new(2);
    let text = |node: usize, weight: i32| {
        configuration(
            &format!("script_user root;metrics 10.0.0.{node}:9165;nodes 10.0.0.1:9165 10.0.0.2:9165"),
            &format!("vrrp_script check {{;script /usr/bin/true;weight {weight};}}"),
            &format!("priority {};track_script {{;check;}}", 200 - 50 * node),
        )
    };
    let master = start_master(&lab, &text(1, -60));
    let backup = lab.host(2).start(Program::Subject, &text(2, -60));
    backup.wait_for_log("Entering BACKUP STATE");

    master.write_configuration(&text(1, -70));
    assert!(!expect(&master, "reload --dry-run", 0, "").contains("[weight-too-small]"));
    master.write_configuration(&text(1, -20));
    expect(&master, "reload", 0, "[weight-too-small]");
    master.write_configuration(&text(1, -21));
    assert!(!expect(&master, "reload --dry-run", 0, "").contains("[weight-too-small]"));
}

#[test]
fn a_preview_of_a_broken_file_has_the_errors_of_the_reload() {
    let (lab, valid) = (Lab::new(1), configuration("", "", ""));
    let node = start_master(&lab, &valid);
    for (text, error) in [
        (String::new(), "is empty"),
        (valid[..valid.len() - 3].to_owned(), "never closed"),
        (configuration("", "", "priorty 5"), "`priorty`"),
        (configuration("", "", "authentication {;auth_pass=hunter2;}"), "new errors"),
        (configuration("", "", "notify_master /bin/true hunter2"), "/bin/true"),
        (configuration("", "instance other", ""), "restart vrrpd"),
    ] {
        node.write_configuration(&text);
        let [preview, reload] = ["reload --dry-run", "reload"].map(|line| expect(&node, line, 1, error));
        assert!(preview.lines().rev().skip(1).all(|line| reload.contains(line)), "{preview}{reload}");
    }
    assert_eq!(node.host().count_removals(VIP), 0);
}

#[test]
fn status_mentions_an_edit_until_it_is_loaded_or_undone() {
    let (lab, directory) = (Lab::new(1), sandbox::directory());
    let text = configuration("", "", &format!("include {}/*.conf", directory.path().display()));
    let node = start_master(&lab, &text);
    let is_mentioned = || expect(&node, "status", 0, "").contains("edited and not loaded");
    let write = |text| fs::write(directory.path().join("more.conf"), text).unwrap();
    node.write_configuration(&text);
    assert!(!is_mentioned());
    write("priority 101\n");
    assert!(is_mentioned());
    expect(&node, "status --check", 0, "OK");
    expect(&node, "reload", 0, "priority 100 -> 101");
    assert!(!is_mentioned());
    write("priority 102\n");
    assert!(is_mentioned());
    write("priority 101\n");
    assert!(!is_mentioned());
}

#[test]
fn a_wrong_probe_is_rejected_on_the_last_node_that_can_hold_the_vip() {
    let lab = Lab::new(2);
    let _servers =
        [1, 2].map(|node| lab.host(node).namespace().inside(|| TcpListener::bind("0.0.0.0:80").unwrap()));
    let text = |node: usize, probe: &str| {
        configuration(
            &format!("router_id lb{node};metrics 10.0.0.{node}:9165;nodes 10.0.0.1:9165 10.0.0.2:9165"),
            &format!("vrrp_script service {{;probe {probe};interval 3;}}"),
            &format!("priority {};track_script {{;service;}}", 200 - 50 * node),
        )
    };
    let (right, wrong) = ("tcp 127.0.0.1:80", "http://127.0.0.1:81/?token=hunter2");
    let master = start_master(&lab, &text(1, right));
    let backup = lab.host(2).start(Program::Subject, &text(2, right));
    backup.wait_for_log("Entering BACKUP STATE");

    master.write_configuration(&text(1, "tcp 10.0.0.1:80").replace("priority 150", "priority 120"));
    assert!(!expect(&master, "reload --dry-run", 0, "probe").contains("Warnings"));
    master.write_configuration(&text(1, right).replace("priority 150", "priority 90"));
    expect(&master, "reload --dry-run", 0, "falls, and lb2 has 100");
    master.write_configuration(&text(1, right).replace("priority 150", "priority 150\nversion 3"));
    expect(&master, "reload --dry-run", 1, "lb2 uses VRRPv2");

    backup.write_configuration(&text(2, wrong));
    expect(&backup, "reload", 0, "connection refused");
    master.write_configuration(&text(1, wrong));
    for line in ["reload --dry-run", "reload", "upgrade"] {
        expect(&master, line, 1, "no node would be left");
    }
    expect(&master, "reload --dry-run --force", 0, "FAULT");
    assert_eq!(master.host().count_removals(VIP), 0);
    master.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "SIGHUP has applied the probe", || !master.has_address(VIP));
}

#[test]
fn a_new_or_changed_check_with_init_fail_does_not_interrupt_a_master() {
    let lab = Lab::new(1);
    let node = start_master(&lab, &configuration("", "", ""));
    for interval in [1, 2] {
        let check = format!("vrrp_script check {{;script /usr/bin/true;init_fail;interval {interval};}}");
        node.write_configuration(&configuration("script_user root", &check, "track_script {;check;}"));
        expect(&node, "reload", 0, "check check");
    }
    node.assert_logged("Entering FAULT", 0);
    assert!(node.has_address(VIP));
}

#[test]
fn an_upgrade_prints_the_edits_that_it_applies() {
    let lab = Lab::new(1);
    let node = start_master(&lab, &configuration("", "", ""));
    node.write_configuration(&configuration("", "", "").replace("id 51", "id 52"));
    expect(&node, "upgrade", 0, "virtual_router_id 51 -> 52");
    assert!(expect(&node, "upgrade", 0, "").starts_with("Now running"));
}
