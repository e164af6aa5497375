//! Tests that a configuration which exceeds a limit is rejected rather than read in part. After a partial read, a
//! reload would remove the VIPs in the unread part.

use std::path::{Path, PathBuf};

use vrrpd_host::Offline;

use super::hostile::reading_bytes;
use super::{VALID, reading, request};
use crate::read::read_from;
use crate::source::{Files, Unreadable};
use crate::*;

/// Asserts that a configuration is rejected by `--check-config`, at startup and on reload, with exactly one message,
/// which contains `expected`.
fn assert_unusable(reading: &Reading, expected: &str) {
    let messages: Vec<String> = reading.problems.iter().map(ToString::to_string).collect();
    assert!(messages.len() == 1 && messages[0].contains(expected), "{expected}: {messages:?}");
    assert_ne!(reading.exit_status(), 0, "{messages:?}");
    assert_eq!(reading.clone().for_start().map_err(|refusal| refusal.problems.len()), Err(1), "{messages:?}");
    assert_eq!(
        reading.clone().for_reload().map_err(|refusal| refusal.problems.len()),
        Err(1),
        "{messages:?}"
    );
}

#[test]
fn a_file_beyond_a_limit_of_the_reader_cannot_be_used() {
    let valid = VALID.replace("@@", "");
    let long = "x".repeat(17_000);
    let cases = [
        (format!("vrrp_script {long} {{\n}}\n"), "k.conf:1:1: error: the line is longer than 16384 bytes"),
        (
            format!("$X={}\nglobal_defs {{\nrouter_id ${{X}}${{X}}\n}}\n", &long[..9000]),
            "k.conf:3:1: error: the line exceeds 16384",
        ),
        (
            "\n~SEQ(i,1000000) ~SEQ(j,1000000) $X=1\n".to_owned(),
            "k.conf:2:33: error: includes and loops expand to more than 4000000 lines",
        ),
        ("~SEQ(i,2000000000) $X=1\n".to_owned(), "k.conf:1:1: error: the loop has more than 1000000"),
        (
            format!("include {}\n", "{a,b}".repeat(40)),
            "k.conf:1:1: error: the include pattern expands to more than 4096 file names",
        ),
        ("a {\n".repeat(70) + &"}\n".repeat(70), "are nested more than 64 levels"),
    ];
    for (text, expected) in cases {
        let (reading, _) = reading_bytes((text + &valid).as_bytes());
        assert_unusable(&reading, expected);
    }
}

#[test]
fn a_recursive_definition_drops_only_its_line_at_startup() {
    for text in ["$A=x ${A}\n$A\n", "$A=x$B\n$B=y$A\n$A\n", "$R= \\\n$R \\\n$R\n$R\n"] {
        let (reading, problems) = reading_bytes((text.to_owned() + &VALID.replace("@@", "")).as_bytes());
        assert!(problems.contains("refers to itself, so the line is ignored"), "{problems}");
        assert_eq!(problems.lines().count(), 1, "{problems}");
        assert_eq!(reading.clone().for_start().unwrap().instances.len(), 1, "{text}");
        assert!(reading.for_reload().is_err(), "a reload keeps the working configuration");
    }
}

#[test]
fn definitions_that_double_each_other_are_bounded_in_time_and_memory() {
    let doubling = |line: &str| {
        let lines = (1..40).map(|n| format!("$A{n}={}\n", line.replace('@', &format!("A{}", n - 1))));
        format!("$A0=router_id {}\n{}$A39\n", "x".repeat(900), lines.collect::<String>())
    };
    for text in [doubling("$@ \\\n$@"), doubling("\\\n$@ \\\n$@ \\\n$@")] {
        let (reading, problems) = reading_bytes(text.as_bytes());
        assert!(reading.for_reload().is_err(), "{problems}");
        assert_eq!(problems.lines().count(), 1, "{problems}");
    }
}

#[test]
fn includes_that_nest_too_deep_are_not_left_out() {
    let names: Vec<String> = (0..70).map(|number| format!("{number}.conf")).collect();
    let texts: Vec<String> = (1..71).map(|next| format!("include {next}.conf\n")).collect();
    let files: Vec<(&str, &str)> =
        names.iter().map(String::as_str).zip(texts.iter().map(String::as_str)).collect();
    assert_unusable(&reading(&files).0, "63.conf:1:1: error: includes are nested more than 64");
}

#[test]
fn a_comment_may_have_any_length() {
    let comment = format!("# {}\n", "x".repeat(5000));
    let (reading, problems) = reading_bytes((comment + &VALID.replace("@@", "")).as_bytes());
    assert_eq!((reading.exit_status(), reading.for_start().unwrap().instances.len()), (5, 1), "{problems}");
}

#[test]
fn a_line_that_is_too_long_for_keepalived_is_read_whole() {
    let (long, half) = ("x".repeat(1100), "x".repeat(600));
    for (before, line) in [
        (String::new(), format!("notify \"/x/y {long}\"")),
        (format!("$X={half}\n"), "notify \"/x/y ${X} ${X}\"".to_owned()),
        (format!("$X={long}\n"), "notify \"/x/y ${X}\"".to_owned()),
    ] {
        let (reading, problems) = reading_bytes((before + &VALID.replace("@@", &line)).as_bytes());
        assert!(reading.clone().for_reload().is_ok(), "{problems}");
        let notify = reading.for_start().unwrap().instances[0].notify.every.clone().unwrap();
        assert!(notify.argv.iter().skip(1).map(String::len).sum::<usize>() >= 1100, "{problems}");
    }
    let check = format!("vrrp_script s {{\nscript \"/x/y {long}\"\n}}\n")
        + &VALID.replace("@@", "track_script {\ns\n}");
    let model = reading_bytes(check.as_bytes()).0.for_start().unwrap();
    assert!(model.scripts[0].unproven, "keepalived never ran this script");
}

/// A mock file system in which the main configuration file is readable, and all other files exist but are not.
struct Failing(&'static str);

impl Files for Failing {
    fn read(&self, path: &Path, _: u64) -> Result<Vec<u8>, Unreadable> {
        match path.to_str() {
            Some("k.conf") => Ok(self.0.into()),
            Some("missing.conf") => Err(Unreadable::Missing),
            _ => Err(Unreadable::Failed(std::io::Error::from_raw_os_error(libc::EIO))),
        }
    }
    fn matching(&self, _: &str) -> Result<Vec<PathBuf>, Unreadable> {
        Err(Unreadable::Failed(std::io::Error::from_raw_os_error(libc::EACCES)))
    }
    fn exists(&self, _: &Path) -> bool {
        true
    }
}

#[test]
fn an_include_that_is_there_but_cannot_be_read_is_not_left_out() {
    let read = |text| read_from(&Failing(text), &request(Path::new("k.conf")), &Offline);
    assert_unusable(
        &read("include broken.conf\n"),
        "k.conf:1:1: error: cannot include `broken.conf`: Input/output error",
    );
    assert_unusable(&read("include conf.d/*.conf\n"), "cannot include `conf.d/*.conf`: Permission denied");
    let missing = read("include missing.conf\n");
    assert_eq!(missing.exit_status(), 0, "keepalived ignores a missing include");
    assert!(missing.for_reload().is_ok());
}
