//! Tests of command line parsing.

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;

use clap::CommandFactory;
use vrrpd_sys::log::Facility;

use super::flags::Flags;
use super::invocation::{Environment, parse_in};
use super::*;
use crate::exit::Exit;

fn args(line: &str) -> Vec<OsString> {
    line.split_whitespace().map(OsString::from).collect()
}

fn parse(name: ProgramName, args: Vec<OsString>) -> Result<Invocation, Outcome> {
    parse_in(Environment::default(), name, args)
}

fn run(line: &str) -> Invocation {
    parse(ProgramName::Vrrpd, args(line)).unwrap_or_else(|outcome| panic!("{line}: {outcome:?}"))
}

fn stopped(line: &str) -> Outcome {
    parse(ProgramName::Vrrpd, args(line))
        .map_or_else(|outcome| outcome, |invocation| panic!("{line}: {invocation:?}"))
}

#[test]
fn the_option_definitions_are_consistent() {
    Flags::command().debug_assert();
}

#[test]
fn the_options_of_a_service_unit_reach_the_daemon() {
    let parsed = run("-nlDD -f /a.conf -P -p /p -r /r -c /c -b /b -i node -e -R -G -S local3 -u 022");
    let want = Options {
        name: ProgramName::Vrrpd,
        file: "/a.conf".into(),
        default_file: None,
        config: ConfigOptions {
            config_id: "node".into(),
            has_explicit_id: true,
            strict_includes: true,
            vrrp_only: true,
            without_vrrp: false,
            all_processes: false,
            namespace: None,
            snmp: false,
            snmp_socket: None,
            keep_at_stop: false,
            keep_ipvs: false,
            clean_up: false,
        },
        without_bfd: false,
        log_console: true,
        log_file: None,
        log_detail: 2,
        facility: Facility::Local(3),
        no_syslog: true,
        dont_fork: true,
        dump_conf: false,
        dont_respawn: true,
        pid_file: Some("/p".into()),
        vrrp_pid_file: Some("/r".into()),
        checkers_pid_file: Some("/c".into()),
        bfd_pid_file: Some("/b".into()),
        umask: Some(0o22),
        message_format: None,
        lint_policy: LintPolicy::default(),
        root: None,
    };
    assert_eq!((parsed.action, parsed.options, parsed.warnings), (Action::Run, want, vec![]));
}

#[test]
fn without_options_the_daemon_runs_with_keepalived_s_configuration() {
    let parsed = run("");
    assert_eq!(parsed.action, Action::Run);
    assert_eq!(parsed.options.file, PathBuf::from("/etc/keepalived/keepalived.conf"));
    assert_eq!(parsed.options.facility, Facility::Daemon);
    assert!(!parsed.options.dont_fork && !parsed.options.config.config_id.contains('.'));
}

#[test]
fn paths_are_made_absolute_for_the_daemon_but_not_for_a_check() {
    let here = std::env::current_dir().unwrap();
    assert_eq!(run("-f a.conf").options.file, here.join("a.conf"));
    assert_eq!(run("-p x.pid").options.pid_file, Some(here.join("x.pid")));
    assert_eq!(run("-t -f a.conf").options.file, PathBuf::from("a.conf"));
}

#[test]
fn a_config_test_takes_its_log_only_attached() {
    let test = |log: Option<&str>| Action::ConfigTest { log: log.map(PathBuf::from) };
    assert_eq!(run("-t").action, test(None));
    assert_eq!(run("-t/log").action, test(Some("/log")));
    assert_eq!(run("--config-test=/log").action, test(Some("/log")));
    assert_eq!(run("--config-test=").action, test(None));
    assert_eq!(run("-t=/log").action, test(Some("=/log")));
    let parsed = run("-t FILE");
    assert_eq!(
        (parsed.action, parsed.warnings),
        (test(None), vec!["Unexpected argument(s): FILE".to_owned()])
    );
    let implied = run("-t").options;
    assert!(implied.no_syslog && implied.dont_fork && implied.dont_respawn);
}

#[test]
fn a_misspelt_subcommand_starts_no_daemon() {
    let outcome = stopped("-n stauts");
    assert!(
        outcome.err.starts_with("error: unknown subcommand `stauts`; did you mean `vrrpd status`?\n"),
        "{outcome:?}"
    );
    assert_eq!(outcome.status, Exit::Usage);
    assert_eq!(run("-n -g /var/log/vrrpd.log").action, Action::Run, "as with keepalived");
}

#[test]
fn the_fenced_option_takes_one_node_and_no_subcommand() {
    assert!(matches!(run("--fenced node1").action, Action::Command { .. }));
    for more in ["--fenced node2", "status", "node2"] {
        let outcome = stopped(&format!("--fenced node1 {more}"));
        assert_eq!(outcome.status, Exit::Usage, "{more}");
        assert!(outcome.err.contains("vrrpd fenced NODE..."), "{}", outcome.err);
    }
}

#[test]
fn check_config_takes_files_as_operands_and_defaults_to_f() {
    let check = |files: &[&str]| Action::CheckConfig { files: files.iter().map(PathBuf::from).collect() };
    assert_eq!(run("--check-config a b").action, check(&["a", "b"]));
    assert_eq!(run("a --check-config b -f c").action, check(&["a", "b"]));
    assert_eq!(run("--check-config -f c").action, check(&["c"]));
    assert_eq!(run("--check-config").action, check(&["/etc/keepalived/keepalived.conf"]));
}

#[test]
fn every_invalid_option_is_reported_with_status_1() {
    let outcome = stopped("-Z --bogus -n -f");
    assert_eq!(outcome.err, "Unknown option -Z\nUnknown option --bogus\nMissing parameter for option -f\n");
    assert_eq!((outcome.out.as_str(), outcome.status), ("", Exit::Failure));
}

#[test]
fn a_mistyped_long_option_gets_a_suggestion() {
    for (typed, expected) in [
        ("--chek-config a.conf", Some("--check-config")),
        ("--check_config", Some("--check-config")),
        ("--log-consol=x", None),
        ("--use-fiel=a.conf", Some("--use-file")),
        ("--bogus", None),
    ] {
        let message = stopped(typed).err;
        assert!(message.starts_with("Unknown option --"), "{message}");
        let suggestion =
            message.trim_end().split_once("; did you mean ").map(|(_, rest)| rest.trim_end_matches('?'));
        assert_eq!(suggestion, expected, "{typed}");
    }
}

#[test]
fn signum_prints_the_numbers_that_scripts_send() {
    let cases = [("STOP", 15), ("RELOAD", 1), ("DATA", 10), ("STATS", 12), ("STATS_CLEAR", 63), ("JSON", 36)];
    for (name, number) in cases {
        let want = Outcome { out: format!("{number}\n"), ..Outcome::default() };
        assert_eq!(stopped(&format!("--signum={name}")), want);
        assert_eq!(stopped(&format!("--signum {name}")), want);
    }
    for name in ["data", "TDUMP", "1"] {
        let outcome = stopped(&format!("--signum={name}"));
        assert_eq!((outcome.err, outcome.status), (format!("Unknown sigfunc {name}\n"), Exit::Failure));
    }
    assert_eq!(stopped("--signum").err, "Missing parameter for option --signum\n");
}

#[test]
fn version_and_help_options_end_parsing() {
    let version = stopped("-v -Z");
    assert!(version.err.starts_with(concat!("vrrpd v", env!("CARGO_PKG_VERSION"), "\n")), "{}", version.err);
    assert_eq!((version.out.as_str(), version.status), ("", Exit::Success));
    let commit = version.err.lines().find_map(|line| line.strip_prefix("Built from commit "));
    assert_eq!(commit, option_env!("VRRPD_COMMIT"));
    let after_error = stopped("-Zv");
    assert!(after_error.err.starts_with("Unknown option -Z\nvrrpd v"), "{}", after_error.err);
    assert_eq!(after_error.status, Exit::Success);
    let help = stopped("-nh -Z");
    assert!(help.out.contains("-f, --use-file <FILE>") && help.out.contains("--check-config"), "{help:?}");
    assert_eq!((help.err.as_str(), help.status), ("", Exit::Success));
}

#[test]
fn under_keepalived_s_name_the_help_goes_to_stderr() {
    let help = parse(ProgramName::Keepalived, args("-h")).unwrap_err();
    assert!(help.err.contains("-f, --use-file <FILE>"), "{help:?}");
    assert_eq!((help.out.as_str(), help.status), ("", Exit::Success));
}

#[test]
fn under_keepalived_s_name_the_version_and_build_options_match_keepalived() {
    let version = parse(ProgramName::Keepalived, args("-v")).unwrap_err();
    let mut first = version.err.split(' ');
    assert_eq!((first.next(), first.next()), (Some("Keepalived"), Some("v2.4.3")), "{}", version.err);
    for option in ["--enable-json", "--enable-nftables"] {
        assert!(version.err.contains(option), "{}", version.err);
    }
}

#[test]
fn the_version_lists_features_by_keepalived_s_names() {
    let version = parse(ProgramName::Vrrpd, args("-v")).unwrap_err().err;
    for (label, features) in [
        ("configure options:", "--enable-bfd --enable-snmp --enable-snmp-rfc --enable-dbus --enable-regex"),
        ("Config options:", "LVS REGEX VRRP BFD SNMP_VRRP SNMP_CHECKER SNMP_RFCV2 SNMP_RFCV3 DBUS"),
    ] {
        let line = version.lines().find_map(|line| line.strip_prefix(label)).unwrap();
        for feature in features.split(' ') {
            assert!(line.split(' ').any(|listed| listed == feature), "{feature}: {line}");
        }
    }
}

#[test]
fn genhash_has_its_own_options() {
    let parsed = |line: &str| match run(line).action {
        Action::Genhash(parsed) => *parsed,
        action => panic!("{line}: {action:?}"),
    };
    let page = parsed("-T -s 192.0.2.1 -p 80 -u /x");
    assert_eq!((page.target.port, &*page.probe.url.path, page.probe.tls), (80, "/x", false));
    let all = "-SI -V a.example -P 1.1 -m 5 -t 9 -v --server=2001:db8::1 --port 443 --url /";
    let page = parsed(&format!("--genhash {all}"));
    assert!(page.verbose && page.probe.tls && page.probe.sni.as_deref() == Some("a.example"));
    assert_eq!((page.target.fwmark, page.target.timeout.as_secs()), (5, 9));
    assert_eq!(page.probe.virtualhost.as_deref(), Some("a.example"));
    assert_eq!(parsed("-T -s 192.0.2.1 -p 80 -u / -t 1m30s").target.timeout.as_secs(), 90);
    assert_eq!(run("-n -T -s 192.0.2.1 -p 80 -u /x").warnings.len(), 1);
    let implied = implied_option(Some(OsStr::new("/usr/bin/genhash")));
    assert_eq!((implied, implied_option(Some(OsStr::new("vrrpd")))), (Some("--genhash".into()), None));
}

#[test]
fn genhash_errors_have_keepalived_s_wording() {
    for (line, want) in [
        ("-T", "Print"),
        ("-T -h", "Print"),
        ("-T -s 192.0.2.1 -p 80", "Print"),
        ("-T --bogus", "Unknown option --bogus\n"),
        ("-T -s", "Missing parameter for option -s\n"),
        ("-T -s host -p 80 -u /", "server should be an IP, not host\n"),
        ("-T -s 192.0.2.1 -p 70000 -u /", "invalid port number '70000'\n"),
        ("-T -s 192.0.2.1 -p 0 -u /", "invalid port number '0'\n"),
        ("-T -s 192.0.2.1 -p 80 -u / -t x", "invalid timeout 'x'\n"),
        ("-T -s 192.0.2.1 -p 80 -u / -m x", "invalid fwmark 'x'\n"),
        ("-T -s 192.0.2.1 -p 80 -u / -P 9", "invalid HTTP protocol version '9'\n"),
        ("-T -s 192.0.2.1 -p 80 -u / more words", "Unexpected argument(s): more words\n"),
    ] {
        let outcome = stopped(line);
        assert!(outcome.err.starts_with(want), "{line}: {}", outcome.err);
        assert!(outcome.err.contains("Usage: vrrpd --genhash"), "{line}: {}", outcome.err);
        assert_eq!(outcome.status, Exit::Failure, "{line}");
    }
}

#[test]
fn options_of_a_stop_and_of_roles_reach_the_daemon() {
    let parsed = run("-VXI -C");
    assert_eq!((parsed.options.config.keep_at_stop, parsed.options.config.without_vrrp), (true, true));
    assert!(parsed.warnings.is_empty(), "{:?}", parsed.warnings);
    assert!(!run("-C --all").options.config.without_vrrp);
}

#[test]
fn the_log_file_is_attached_to_its_option_or_has_a_default() {
    let file = |line: &str| run(line).options.log_file;
    assert_eq!(file("-g/var/log/x.log --flush-log-file"), Some("/var/log/x.log".into()));
    assert_eq!(file("--log-file=/x"), Some("/x".into()));
    assert_eq!(file("-g"), Some("/tmp/keepalived.log".into()));
}

#[test]
fn a_network_namespace_is_for_starts_and_checks() {
    for line in ["-s blue", "-t -s blue"] {
        let parsed = run(line);
        assert_eq!(
            (parsed.options.config.namespace.as_deref(), parsed.warnings.len()),
            (Some("blue"), 0),
            "{line}"
        );
    }
}

#[test]
fn an_option_without_effect_warns_once() {
    let parsed = run("-n -a -a -x -A /s -m -Mcore --ignore-sigint");
    let want = ["address-monitoring", "core-dump", "core-dump-pattern"];
    let named: Vec<&str> =
        parsed.warnings.iter().map(|line| line.split(':').next().unwrap().trim_start_matches('-')).collect();
    assert_eq!(named, [&want[..], &["ignore-sigint"]].concat());
}

#[test]
fn a_bad_facility_or_mask_is_named_and_the_daemon_starts_with_the_default() {
    let parsed = run("-S local9 -u abc");
    assert_eq!(parsed.warnings, ["Invalid log facility 'local9'", "Invalid --umask option abc"]);
    assert_eq!((parsed.options.facility, parsed.options.umask), (Facility::Daemon, None));
    assert_eq!((parsed.options_status, run("-u abc").options_status), (Exit::Reported, Exit::Success));
}

#[test]
fn all_undoes_an_earlier_restriction() {
    assert!(!run("-P --all").options.config.vrrp_only);
    assert!(run("--all -P").options.config.vrrp_only);
}

#[test]
fn the_list_of_keywords_is_json_on_stdout() {
    let outcome = stopped("--list-keywords json");
    let rows: Vec<serde_json::Value> = serde_json::from_str(&outcome.out).unwrap();
    assert_eq!(rows.len(), vrrpd_config::keywords().len());
    let of = |block: &str, keyword: &str| {
        rows.iter().find(|row| row["block"] == block && row["keyword"] == keyword).unwrap()
    };
    assert_eq!(of("vrrp_instance", "priority")["status"], "works");
    assert!(of("/", "bfd_instance")["refusal"].is_null());
    assert_eq!((outcome.err.as_str(), outcome.status), ("", Exit::Success));
    assert_eq!(stopped("--list-keywords yaml").status, Exit::Failure);
}

#[test]
fn the_message_format_is_validated() {
    assert_eq!(run("--check-config --message-format json").options.message_format, Some(MessageFormat::Json));
    assert_eq!(run("-t --message-format=human").options.message_format, Some(MessageFormat::Human));
    assert_eq!(run("-t").options.message_format, None);
    assert_eq!(stopped("-t --message-format xml").status, Exit::Failure);
}

#[test]
fn each_code_that_a_check_prints_is_explained() {
    for code in ["weight-too-small", "unknown-keyword"] {
        let outcome = stopped(&format!("--explain {code}"));
        assert!(
            outcome.out.starts_with(&format!("{code}: ")) && outcome.status == Exit::Success,
            "{outcome:?}"
        );
    }
    assert_eq!(stopped("--explain nothing").status, Exit::Failure);
}

#[test]
fn format_config_takes_files_as_operands_and_defaults_to_f() {
    let file = |line: &str| match run(line).action {
        Action::Format(parsed) => format!("{parsed:?}"),
        other => panic!("{line}: {other:?}"),
    };
    assert!(file("-f /a.conf --format-config --check").contains("/a.conf"));
    assert!(file("--format-config --write b.conf").contains("b.conf"));
    assert!(file("--format-config").contains("/etc/keepalived/keepalived.conf"));
}
