//! Tests which differences between nodes fail `--check-config --cluster`, and which master it names.

use std::fs;

use vrrpd_config::{FileSource, Severity};

use super::super::checker::ConfigChecker;
use super::super::report::Report;
use super::options;
use super::rule::instance;
use crate::cli::input_files::name_nodes;

/// Checks the nodes lb1, lb2 and so on. `|` separates the lines of their texts.
fn check(texts: &[&str], arguments: &[&str]) -> Report {
    let directory = tempfile::tempdir().unwrap();
    let mut files = Vec::new();
    for (number, text) in (1..).zip(texts) {
        let file = directory.path().join(format!("lb{number}.conf"));
        fs::write(&file, text.replace('|', "\n")).unwrap();
        files.push(file.into());
    }
    ConfigChecker::new(&options(arguments), &FileSource::default())
        .check_cluster(&name_nodes(&files).unwrap())
}

fn codes(report: &Report, severity: Severity) -> Vec<&'static str> {
    report.problems().filter(|problem| problem.severity == severity).map(|problem| problem.code).collect()
}

fn node(priority: u8, lines: &str) -> String {
    instance(&format!("priority {priority}|{lines}"))
}

fn second_instance(priority: u8) -> String {
    node(priority, "").replace("web", "db").replace("51", "52").replace(".100", ".200")
}

#[test]
fn a_lost_vip_is_an_error_that_can_be_allowed() {
    let group = "vrrp_sync_group both {|group {|web|db|}|}|";
    let master = node(150, "");
    for (first, second, code) in [
        (master.clone(), node(100, "").replace(".100", ".10"), "alone"),
        (master.clone(), node(100, "virtual_ipaddress {|10.0.0.100/24|10.0.0.101/24|}"), "addresses-differ"),
        (
            master.clone(),
            node(100, "virtual_ipaddress_excluded {|10.0.0.101/24|}|virtual_ipaddress {|10.0.0.100/24|}"),
            "addresses-differ",
        ),
        (master.clone() + &second_instance(150), node(100, ""), "alone"),
        (master.clone(), String::new(), "nothing-to-run"),
        (
            master + &second_instance(100) + group,
            node(100, "") + &second_instance(150) + group,
            "never-master",
        ),
    ] {
        let report = check(&[&first, &second], &[]);
        let errors = codes(&report, Severity::Error);
        assert!(errors.contains(&code), "{code}: {errors:?}");
        assert_eq!(report.status().code(), 5, "{code}");
        assert_eq!(check(&[&first, &second], &["--allow", &errors.join(",")]).status().code(), 0, "{code}");
    }
}

#[test]
fn a_vip_that_both_nodes_have_is_not_lost() {
    let both = node(150, "virtual_ipaddress {|10.0.0.100/24|10.0.0.101/24|}");
    let excluded =
        node(100, "virtual_ipaddress {|10.0.0.100/24|}|virtual_ipaddress_excluded {|10.0.0.101/24|}");
    assert_eq!(check(&[&both, &excluded], &[]).status().code(), 0);

    let other_vrid = node(100, "").replace("51", "52");
    assert_eq!(codes(&check(&[&node(150, ""), &other_vrid], &[]), Severity::Error), ["vrid-differs"]);
}

#[test]
fn a_difference_that_changes_traffic_is_a_warning() {
    let route = |line: &str| format!("virtual_routes {{|{line}|}}");
    let rule = |line: &str| format!("virtual_rules {{|{line}|}}");
    for (first, second, expected) in [
        (String::new(), "virtual_ipaddress {|10.0.0.100/28|}".to_owned(), Some("prefix-differs")),
        (route("10.1.0.0/16 via 10.0.0.9"), String::new(), Some("routes-differ")),
        (String::new(), route("10.1.0.0/16 via 10.0.0.9"), Some("routes-differ")),
        (route("10.1.0.0/16 via 10.0.0.9"), route("10.1.0.0/16 via 10.0.0.8"), Some("routes-differ")),
        (route("10.1.0.0/16 via 10.0.0.9"), route("10.1.0.0/16 via 10.0.0.9 table 7"), Some("routes-differ")),
        (
            route("10.1.0.0/16 dev eth1 src 10.0.0.1"),
            route("10.1.0.0/16 dev ens4 src 10.0.0.2 metric 5"),
            None,
        ),
        (
            rule("from 10.0.0.100 table 7 priority 5"),
            rule("from 10.0.0.100 table 8 priority 5"),
            Some("rules-differ"),
        ),
        (rule("iif eth1 table 7 priority 5"), rule("iif ens4 table 7 priority 6"), None),
    ] {
        let report = check(&[&node(150, &first), &node(100, &second)], &[]);
        assert_eq!(codes(&report, Severity::Warning), expected.as_slice(), "{first} {second}");
        assert_eq!(report.status().code(), 0, "{first} {second}");
    }
}

#[test]
fn real_servers_are_compared_apart_from_local_values() {
    let server = "virtual_server 10.0.0.100 80 {|lb_algo rr|delay_loop 5|lb_kind DR|protocol TCP|\
                  real_server 10.0.0.11 80 {|weight 1|HTTP_GET {|connect_port 80|url {|path /up|}|}|}|\
                  real_server 10.0.0.12 80 {|TCP_CHECK {|}|}|}|";
    for (old, new, expected) in [
        ("lb_kind DR", "lb_kind NAT", Some("servers-differ")),
        ("connect_port 80", "connect_port 81", Some("servers-differ")),
        ("/up", "/pu", Some("servers-differ")),
        ("weight 1", "weight 0", Some("servers-differ")),
        ("weight 1", "weight 5", None),
        ("connect_port 80", "bindto 10.0.0.2|connect_timeout 2", None),
    ] {
        let report = check(&[&(node(150, "") + server), &(node(100, "") + &server.replace(old, new))], &[]);
        let mut warnings = codes(&report, Severity::Warning);
        warnings.retain(|code| *code != "adjusted");
        assert_eq!(warnings, expected.as_slice(), "{new}");
    }
}

#[test]
fn a_comment_allows_a_difference_on_either_node() {
    let extra =
        node(150, "virtual_ipaddress {|10.0.0.100/24|10.0.0.101/24 # vrrpd: allow addresses-differ|}");
    let plain = node(100, "");
    assert_eq!(check(&[&extra, &plain], &[]).status().code(), 0);
    assert_eq!(check(&[&plain, &extra], &[]).status().code(), 0);

    let other = second_instance(100).replace(".200/24", ".200/24|10.0.0.201/24");
    assert_eq!(check(&[&(extra + &second_instance(150)), &(plain + &other)], &[]).status().code(), 5);
}

#[test]
fn the_master_is_the_node_with_the_highest_priority_while_all_checks_pass() {
    let weighted = |priority, weight: &str| {
        format!("vrrp_script chk {{|script /bin/true|weight {weight}|}}|")
            + &node(priority, "track_script {|chk|}")
    };
    for (first, second, expected) in [
        ("-20", "-20", "lb1 is MASTER with priority 100, then lb2 (90)"),
        ("-20", "20", "lb2 is MASTER with priority 110, then lb1 (100)"),
        ("20 reverse", "-20", "lb2 is MASTER with priority 90, then lb1 (80)"),
        ("-20", "-20 reverse", "lb1 is MASTER with priority 100, then lb2 (90)"),
    ] {
        let roles = check(&[&weighted(100, first), &weighted(90, second)], &[]).roles();
        assert!(roles.contains(expected), "{first}, {second}: {roles}");
    }
}

#[test]
fn only_the_highest_priority_must_be_unique() {
    let warnings = |priorities: [u8; 3]| {
        let texts = priorities.map(|priority| node(priority, ""));
        codes(&check(&texts.each_ref().map(String::as_str), &[]), Severity::Warning)
    };
    assert_eq!(warnings([100, 90, 90]), [""; 0]);
    assert_eq!(warnings([100, 100, 90]), ["equal-priority"]);
}
