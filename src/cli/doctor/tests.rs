//! Tests of the arguments, output and exit status of `vrrpd doctor`.

mod scenario;

use std::ffi::OsString;

use vrrpd_doctor::{CauseAndRemedy, Code, Finding, InstanceReport, Router, Unchecked};
use vrrpd_model::units::{Family, IfName, Vrid};

use super::*;
use crate::cli::invocation::{Environment, parse_in};
use crate::cli::stream::Terminal;
use crate::cli::{Action, Invocation, ProgramName};

fn parse(line: &str) -> Result<Invocation, Outcome> {
    parse_in(Environment::default(), ProgramName::Vrrpd, line.split(' ').map(OsString::from))
}

fn report(codes: &[Code]) -> Report {
    let finding = |code: &Code| Finding {
        code: *code,
        severity: code.severity(),
        message: "message".to_owned(),
        notes: vec!["note".to_owned()],
        commands: vec!["command".to_owned()],
    };
    let instance = InstanceReport {
        name: "web".to_owned(),
        interface: IfName::new("eth0"),
        vrid: Vrid::new(51).unwrap(),
        family: Family::V4,
        is_multicast: true,
        is_checked: true,
        master: None,
        peer_priority: None,
        availability: None,
        holder: None,
        causes: Vec::new(),
        findings: codes.iter().map(finding).collect(),
        notes: Vec::new(),
    };
    Report { instances: vec![instance], ..Report::default() }
}

#[test]
fn the_text_lists_findings_then_other_routers_then_the_totals() {
    let mut report = report(&[Code::AdvertsDropped]);
    report.routers.push(Router {
        interface: IfName::new("eth0").unwrap(),
        vrid: Vrid::new(52).unwrap(),
        source: [192, 0, 2, 9].into(),
        destination: [224, 0, 0, 18].into(),
        is_local: false,
        version: 3,
        priority: 100,
        interval: Duration::from_secs(1),
        addresses: vec![[192, 0, 2, 200].into()],
    });
    assert_eq!(
        text::render(&report, &Costs::default(), None, Terminal::default()),
        "web (eth0, VRID 51, multicast)\n  error[adverts-dropped]: message\n    note\n    try: command\n\
         Other routers on eth0: VRID 52 from 192.0.2.9 (VRRPv3, priority 100, 192.0.2.200)\n1 error, 0 warnings\n"
    );
}

#[test]
fn an_unverified_instance_has_its_note_instead_of_ok_and_status_0() {
    let mut report = report(&[]);
    report.instances[0].is_checked = false;
    report.instances[0].notes.push("no advert".to_owned());
    let text = text::render(&report, &Costs::default(), None, Terminal::default());
    assert!(text.contains("\n  note: no advert\n") && !text.contains("ok:"), "{text}");
    assert_eq!(status(&report).code(), 0);
}

#[test]
fn an_instance_is_ok_only_with_a_master() {
    let mut report = report(&[]);
    let text = text::render(&report, &Costs::default(), None, Terminal::default());
    assert!(text.contains("\n  no MASTER seen: ") && !text.contains("ok:"), "{text}");
    assert_eq!(status(&report).code(), 0);

    report.instances[0].master = Some(([192, 0, 2, 2].into(), false));
    assert!(
        text::render(&report, &Costs::default(), None, Terminal::default())
            .contains("\n  ok: 192.0.2.2 is MASTER\n")
    );
}

#[test]
fn the_worst_instance_comes_first_and_a_shared_cause_is_printed_once() {
    let mut all = Report::default();
    for (name, codes) in [("db", &[][..]), ("web", &[Code::NotServed])] {
        let causes =
            vec![CauseAndRemedy { message: "eth1 is down".to_owned(), remedy: "Repair it.".to_owned() }];
        all.instances.push(InstanceReport {
            name: name.to_owned(),
            causes,
            ..report(codes).instances.remove(0)
        });
    }
    let text = text::render(&all, &Costs::default(), None, Terminal::default());
    assert!(
        text.starts_with("web (eth0, VRID 51, multicast)\n  cause: eth1 is down\n  action: Repair it.\n"),
        "{text}"
    );
    assert!(text.contains("db (eth0, VRID 51, multicast)\n  cause: see web above\n1 error"), "{text}");
}

#[test]
fn before_a_migration_the_last_line_states_whether_the_node_is_ready() {
    let skipped =
        Unchecked { what: "adverts".to_owned(), reason: "not root".to_owned(), repeats_cause: false };
    for (report, expected) in [
        (report(&[]), "This node is ready"),
        (report(&[Code::VmacFiltered]), "This node is not ready"),
        (report(&[Code::CannotSend]), "This node is not ready"),
        (Report { unchecked: vec![skipped], ..report(&[]) }, "It is not known"),
    ] {
        let report = Report { is_daemon_absent: true, is_before_migration: true, ..report };
        let text = text::render(&report, &Costs::default(), None, Terminal::default());
        assert!(text.contains("keepalived is running") && !text.contains("does not answer"), "{text}");
        assert!(text.lines().last().unwrap().starts_with(expected), "{text}");
    }
}

#[test]
fn names_are_escaped_in_text_and_json() {
    let mut report = report(&[Code::CannotSend]);
    let name = "a\u{1b}[2J\u{202e}";
    report.instances[0].name = name.to_owned();
    report.instances[0].findings[0].notes.push(name.to_owned());
    let json = json::render(&report, &Costs::default());
    for output in [&text::render(&report, &Costs::default(), None, Terminal::default()), &json] {
        assert!(!output.contains(['\u{1b}', '\u{202e}']), "{output:?}");
    }
    let value: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(value["findings"][0]["instance"], name);
    assert_eq!(value["findings"][0]["code"], "cannot-send");
}

#[test]
fn a_skipped_check_is_never_reported_as_healthy() {
    let (warning, error) = (Code::AdvertsWouldBeDropped, Code::CannotSend);
    for (codes, complete, incomplete) in [(&[][..], 0, 3), (&[warning], 1, 3), (&[warning, error], 2, 2)] {
        let mut report = report(codes);
        assert_eq!(status(&report).code(), complete);
        report.unchecked.push(Unchecked {
            what: "adverts".to_owned(),
            reason: "no privileges".to_owned(),
            repeats_cause: false,
        });
        assert_eq!(status(&report).code(), incomplete);
    }
}

#[test]
fn the_option_and_a_comment_each_suppress_a_code() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "# vrrpd: allow cannot-send\nvrrp_instance web {\n}\n").unwrap();
    let mut found = report(&[Code::CannotSend, Code::StrayAddress, Code::VridCollision]);
    allow::apply(&mut found, &[Code::VridCollision], &Request::offline(file.path()));
    assert_eq!(found, report(&[Code::StrayAddress]));
}

#[test]
fn the_daemons_options_may_precede_or_follow_the_subcommand() {
    let invocation = parse("doctor -f a.conf -i lb1 -s blue --interface eth0").unwrap();
    assert!(matches!(&invocation.action, Action::Doctor(request) if request.reads_configuration));
    assert_eq!(parse("-f a.conf -i lb1 -s blue doctor --interface eth0"), Ok(invocation));
    let listing = parse("doctor --interface eth0").unwrap().action;
    assert!(matches!(listing, Action::Doctor(request) if !request.reads_configuration));
}

#[test]
fn every_code_is_explained_and_a_usage_error_has_status_3() {
    for code in Code::all().map(Code::as_str) {
        let outcome = parse(&format!("doctor --explain {code}")).unwrap_err();
        assert!(outcome.out.starts_with(code) && outcome.status == Exit::Success, "{outcome:?}");
        assert_eq!(parse(&format!("explain {code}")), Err(outcome));
    }
    for arguments in ["--for 0", "--for 2h", "--interface a/b", "--explain x", "--allow x", "--frob", "web"] {
        assert_eq!(parse(&format!("doctor {arguments}")).unwrap_err().status, UNKNOWN, "{arguments}");
    }
    let typo = parse("doctor --allow cannot-send,stray-adress").unwrap_err();
    assert!(typo.err.contains("did you mean `stray-address`?"), "{typo:?}");
}
