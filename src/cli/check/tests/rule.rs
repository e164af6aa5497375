//! Tests which problems of one configuration fail `--check-config`, and which can be allowed.

use std::fs;

use vrrpd_config::{FileSource, Request, Severity, read};

use super::super::checker::ConfigChecker;
use super::super::report::Report;
use super::options;

/// Returns an instance with additional `lines`. Here and in the other texts, `|` separates lines.
pub(super) fn instance(lines: &str) -> String {
    let vip = if lines.contains("virtual_ipaddress") { "" } else { "virtual_ipaddress {|10.0.0.100/24|}|" };
    format!("vrrp_instance web {{|interface eth0|virtual_router_id 51|{lines}|{vip}}}|")
}

fn server(service: &str, lines: &str, real_lines: &str) -> String {
    format!(
        "virtual_server {service} {{|delay_loop 5|lb_algo rr|{lines}|real_server 10.0.1.1 80 {{|{real_lines}|}}|\
         real_server 10.0.1.2 80 {{|}}|}}|"
    )
}

fn nat(lines: &str, real_lines: &str) -> String {
    server("10.0.0.100 80", &format!("lb_kind NAT|protocol TCP|{lines}"), real_lines)
}

fn tracking(script_lines: &str, lines: &str) -> String {
    format!("vrrp_script chk {{|script /bin/true|{script_lines}|}}|")
        + &instance(&format!("{lines}|track_script {{|chk|}}"))
}

fn write(text: &str) -> tempfile::NamedTempFile {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), text.replace('|', "\n")).unwrap();
    file
}

fn check(text: &str, arguments: &[&str]) -> Report {
    let file = write(text);
    ConfigChecker::new(&options(arguments), &FileSource::default()).check_files(&[file.path().to_owned()])
}

fn status(text: &str, arguments: &[&str]) -> u8 {
    check(text, arguments).status().code()
}

fn codes(text: &str) -> Vec<&'static str> {
    check(text, &[]).problems().map(|problem| problem.code).collect()
}

fn config_test_status(text: &str) -> u8 {
    read(&Request::offline(write(text).path())).exit_status()
}

#[test]
fn a_line_that_does_no_harm_is_a_warning_although_the_config_test_fails() {
    for text in [
        instance("authentication {|auth_type PASS|auth_pass longer-than-eight|}"),
        instance("track_interface {|eth0|}"),
        instance("virtual_rules {|from 10.0.0.0/24 table 7|}"),
        instance("state SLAVE"),
        instance("notify_master \"\""),
        instance("") + "global_defs {|notification_email_from|}|",
        instance("garp_master_delay 5;"),
        instance("notify /bin/true|notify /bin/true"),
        instance("nopreempt|preempt_delay 5"),
        instance("virtual_ipaddress_excluded {|10.0.0.100/24|}"),
        instance("") + "vrrp_sync_group one {|group {|web|}|global_tracking|}|",
        instance("") + "global_defs {|vrrp_garp_interval 0|}|",
        tracking("weight -255", ""),
        nat("persistence_timeout 0", ""),
        nat("nat_mask 255.255.255.0", "TCP_CHECK {|nb_get_retry 3|}"),
        server("10.0.0.100 80", "lb_kind NAT", "DNS_CHECK {|}"),
        server("fwmark 1", "lb_kind DR", ""),
    ] {
        let report = check(&text, &[]);
        assert!(report.problems().all(|problem| problem.severity == Severity::Warning), "{text}");
        assert_eq!(report.status().code(), 0, "{text}");
        assert_eq!(status(&text, &["--deny", "warnings"]), 5, "{text}");
        assert_eq!(config_test_status(&text), 5, "{text}");
    }
}

#[test]
fn a_line_that_does_not_do_what_was_meant_is_an_error_that_can_be_allowed() {
    for text in [
        instance("priorty 150"),
        instance("priority 1500"),
        instance("garp_master_delay 5m"),
        instance("virtual_ipaddress {|10.0.0.100/24|10.0.0.300/24|}"),
        instance("virtual_ipaddress {|}"),
        instance("track_script {|absent|}"),
        instance("state MASTER|nopreempt"),
        instance("state MASTER|preempt_delay 60"),
        instance("notify /bin/true|notify /bin/false"),
        instance("") + "vrrp_sync_group one {|group {|web|}|group {|db|}|}|",
        instance("") + "global_defs {|",
        tracking("weight -20", "priority 255"),
        nat("persistence_timeout 60|persistence_timeout 0", ""),
        server("10.0.0.100 8080", "lb_kind DR|protocol TCP", ""),
        server("10.0.0.100 80", "lb_kind NAT", "TCP_CHECK {|}"),
    ] {
        let report = check(&text, &[]);
        assert_eq!(report.status().code(), 5, "{text}");
        let errors = report.problems().filter(|problem| problem.severity == Severity::Error);
        let codes: Vec<&str> = errors.map(|problem| problem.code).collect();
        assert_eq!(status(&text, &["--allow", &codes.join(",")]), 0, "{text}");
    }
}

#[test]
fn an_error_that_prevents_the_start_says_why_it_cannot_be_allowed() {
    let strict = "global_defs {|reload_check_config|}|";
    for (text, code) in [
        (instance("priority"), "missing-word"),
        (instance("version 3|virtual_ipaddress {|}"), "unusable-instance"),
        (instance("track_interface {|eth0|}") + strict, "adjusted"),
        (instance("priority {{ priority }}"), "unrendered-template"),
    ] {
        let mentions_waiver =
            |report: &Report| report.problems().any(|one| one.text.contains("cannot be allowed"));
        assert!(!mentions_waiver(&check(&text, &[])), "{text}");
        let report = check(&text, &["--allow", code]);
        assert!(mentions_waiver(&report), "{text}");
        assert_ne!(report.status().code(), 0, "{text}");
    }
}

#[test]
fn a_waiver_hides_no_other_error() {
    let allow = "# vrrpd: allow bad-value";
    assert_eq!(status(&instance(&format!("advert_int x {allow}")), &[]), 0);
    assert_eq!(status(&instance(&format!("{allow}|advert_int x")), &[]), 0);
    assert_eq!(status(&instance(&format!("advert_int x {allow}|priority 1500")), &[]), 5);
    assert_eq!(status(&instance(&format!("priorty 150 {allow}")), &[]), 5);
    assert_eq!(
        status(&instance("priority {{ priority }}"), &["--allow", "missing-word,unexpected-brace"]),
        2
    );
}

#[test]
fn a_second_check_with_the_same_name_is_a_warning() {
    for block in [
        "vrrp_script chk {|script /bin/true|}|",
        "vrrp_track_process chk {|process x|}|",
        "track_file chk {|file /run/x|}|",
    ] {
        let text = tracking("", "") + block + block;
        assert!(codes(&text).contains(&"redefined"), "{block}");
        assert_eq!((status(&text, &[]), config_test_status(&text)), (0, 0), "{block}");
    }
    assert_eq!(codes(&(tracking("", "") + "track_file chk {|file /run/x|}|")), [""; 0]);
}

#[test]
fn ports_under_a_firewall_mark_get_one_warning() {
    let report = check(&server("fwmark 1", "lb_kind DR", ""), &[]);
    let texts: Vec<&str> = report.problems().map(|problem| problem.text.as_str()).collect();
    assert!(matches!(texts[..], [text] if text.contains("keeps its destination port")), "{texts:?}");
}

#[test]
fn a_vip_that_is_probably_mistyped_is_a_warning() {
    for (lines, vip, expected) in [
        ("", "10.0.0.100/2", Some("short-prefix")),
        ("", "10.0.0.100/8", None),
        ("", "10.0.0.0/24", Some("network-address")),
        ("", "10.0.0.255/24", Some("network-address")),
        ("", "10.0.1.0/16", None),
        ("", "10.0.0.0/31", None),
        ("", "10.0.0.0", None),
        ("", "fe80::1/64|2001:db8::1/6", Some("short-prefix")),
        ("", "fe80::1/10|2001:db8::/64", Some("network-address")),
        ("unicast_src_ip 10.0.0.1|unicast_peer {|10.0.0.2|}", "10.0.0.1/24", Some("vip-is-source")),
        ("unicast_src_ip 10.0.0.1|unicast_peer {|10.0.0.2|}|priority 255", "10.0.0.1/24", None),
    ] {
        let text = instance(&format!("{lines}|virtual_ipaddress {{|{vip}|}}"));
        assert_eq!(codes(&text), expected.as_slice(), "{text}");
        assert_eq!(status(&text, &[]), 0, "{text}");
    }
}

#[test]
fn script_security_without_a_user_is_a_warning() {
    let secure = |lines: &str| format!("global_defs {{|{lines}|enable_script_security|}}|");
    assert_eq!(codes(&(secure("") + &tracking("", ""))), ["no-script-user"]);
    assert_eq!(codes(&(secure("") + &instance("notify /bin/true"))), ["no-script-user"]);
    for text in [
        secure("script_user root") + &tracking("", ""),
        secure("") + &tracking("user root", ""),
        secure("") + &instance(""),
    ] {
        assert_eq!(codes(&text), [""; 0], "{text}");
    }
}

#[test]
fn an_argument_in_place_of_the_user_of_a_script_is_a_warning() {
    assert_eq!(codes(&instance("notify_master /bin/systemctl start haproxy")), ["broken-command"]);
    assert_eq!(codes(&instance("notify_master \"/bin/systemctl start haproxy\" root")), [""; 0]);
}

#[test]
fn an_error_is_found_after_more_warnings_than_are_stored() {
    let rules = "from 10.0.0.0/24 table 7|".repeat(10_001);
    let text = instance(&format!("virtual_rules {{|{rules}}}"));
    assert_eq!(status(&text, &[]), 0);
    assert_eq!(status(&text.replace("interface eth0", "interface eth0|state MASTER|nopreempt"), &[]), 5);
}
