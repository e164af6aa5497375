//! Tests which lints `--check-config` reports, where they point, and when they fail it.

mod cluster;
mod output;
mod rule;

use std::ffi::OsString;
use std::fs;

use vrrpd_config::FileSource;

use super::checker::ConfigChecker;
use crate::cli::{Options, ProgramName, parse};
use crate::exit::Exit;

pub(super) const FILE: &str = "vrrp_instance a {\n interface eth0\n virtual_router_id 1\n version 3\n advert_int 0.01\n \
    virtual_ipaddress {\n 10.0.0.1/24\n }\n}\n";

/// Parses the options that follow `--check-config`.
pub(super) fn options(arguments: &[&str]) -> Options {
    let arguments = ["--check-config"].iter().chain(arguments).map(OsString::from);
    parse(ProgramName::of(None), arguments).unwrap().options
}

/// Returns the position and code of each problem, and the exit status.
fn check(text: &str, allowed: &str, denied: &str) -> (Vec<String>, u8) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("keepalived.conf");
    fs::write(&file, text).unwrap();
    let mut arguments = vec![["--allow", allowed], ["--deny", denied]];
    arguments.retain(|[_, code]| !code.is_empty());
    let report =
        ConfigChecker::new(&options(&arguments.concat()), &FileSource::default()).check_files(&[file]);
    let places =
        report.problems().map(|problem| format!("{}:{}:{}", problem.line, problem.column, problem.code));
    (places.collect(), report.status().code())
}

#[test]
fn lints_point_at_their_keyword_and_fail_the_check_when_denied() {
    let found = vec!["5:2:short-interval".to_owned()];
    assert_eq!(check(FILE, "", ""), (found.clone(), 0));
    assert_eq!(check(FILE, "", "short-interval"), (found.clone(), 5));
    assert_eq!(check(FILE, "", "warnings"), (found.clone(), 5));
    assert_eq!(check(FILE, "", "address-twice"), (found, 0));
    assert_eq!(check(FILE, "short-interval", "warnings"), (vec![], 0));
}

#[test]
fn a_configuration_with_nothing_to_run_fails_when_warnings_are_denied() {
    for text in ["", "# comment\n", "global_defs {\n router_id lb1\n}\n"] {
        let found = vec!["0:0:nothing-to-run".to_owned()];
        assert_eq!(check(text, "", ""), (found.clone(), 0));
        assert_eq!(check(text, "", "warnings"), (found, 5));
        assert_eq!(check(text, "nothing-to-run", "warnings"), (vec![], 0));
    }
}

#[test]
fn a_comment_allows_a_lint_on_its_line_and_the_next() {
    for comment in [
        " advert_int 0.01 # vrrpd: allow short-interval",
        " # vrrpd: allow short-interval, address-twice\n advert_int 0.01",
    ] {
        assert_eq!(
            check(&FILE.replace(" advert_int 0.01", comment), "", "warnings"),
            (vec![], 0),
            "{comment}"
        );
    }
}

#[test]
fn an_invalid_regex_is_reported_at_its_real_server() {
    let file = |regex: &str| {
        let check = format!("HTTP_GET {{\n url {{\n path /\n regex {regex}\n }}\n }}");
        let server =
            "virtual_server 10.0.0.1 80 {\n delay_loop 9\n lb_algo rr\n lb_kind NAT\n protocol TCP\n";
        format!("{server} real_server 10.0.1.1 80 {{\n {check}\n }}\n}}\n")
    };
    assert_eq!(check(&file("a(b"), "", ""), (vec!["6:2:unusable-regex".to_owned()], 0));
    assert_eq!(check(&file("a(b)"), "", ""), (vec![], 0));
}

#[test]
fn a_rejected_file_is_not_read_for_its_comments() {
    let directory = tempfile::tempdir().unwrap();
    let (pipe, main) = (directory.path().join("pipe"), directory.path().join("keepalived.conf"));
    // Opening the FIFO would block forever, because it has no writer.
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRUSR).unwrap();
    fs::write(&main, "include pipe\n").unwrap();
    let report = ConfigChecker::new(&options(&[]), &FileSource::default()).check_files(&[pipe, main]);
    let codes: Vec<_> = report.problems().map(|problem| problem.code).collect();
    assert_eq!(codes, ["no-main-file", "include-unread", "nothing-to-run"]);
    assert_eq!(report.status(), Exit::Permission);
}
