//! Tests of subcommand parsing.

use std::ffi::OsString;
use std::time::Duration;

use vrrpd_control::{ControlCommand, RealServerAction, RealServerCommand};

use super::{Query, definition, examples};
use crate::cli::ProgramName::{Keepalived, Vrrpd};
use crate::cli::invocation::{Environment, parse_in};
use crate::cli::stream::Terminal;
use crate::cli::{Action, Invocation, Outcome, ProgramName, explain};

fn words(line: &str) -> impl Iterator<Item = OsString> {
    line.split(' ').map(OsString::from)
}

fn parse_as(name: ProgramName, line: &str) -> Result<Invocation, Outcome> {
    parse_in(Environment::default(), name, words(line))
}

fn subcommands() -> Vec<String> {
    definition(Vrrpd).get_subcommands().map(|subcommand| subcommand.get_name().to_owned()).collect()
}

fn action(line: &str) -> Action {
    parse_as(Vrrpd, line).unwrap_or_else(|outcome| panic!("{line}: {outcome:?}")).action
}

fn command(line: &str) -> ControlCommand {
    match action(line) {
        Action::Command { command, .. } => command,
        other => panic!("{line}: {other:?}"),
    }
}

/// Asserts that `line` is a usage error, and returns the message.
fn usage_error(line: &str) -> String {
    let outcome = parse_as(Vrrpd, line).expect_err(line);
    assert_eq!((outcome.status.code(), outcome.out.as_str()), (2, ""), "{line}: {}", outcome.err);
    outcome.err
}

/// Asserts that `line` succeeds without running anything, and returns its stdout.
fn output(line: &str) -> String {
    let outcome = parse_as(Vrrpd, line).expect_err(line);
    assert_eq!((outcome.status.code(), outcome.err.as_str()), (0, ""), "{line}");
    outcome.out
}

#[test]
fn the_clap_definitions_are_consistent() {
    definition(Vrrpd).debug_assert();
    definition(Keepalived).debug_assert();
}

#[test]
fn an_unknown_subcommand_does_not_start_the_daemon() {
    for line in [
        "stop",
        "-n stop",
        "frobnicate -n",
        "-- status",
        "start",
        "-G -f a.conf stop",
        "stop -D",
        "-- stop",
        "--alive stop",
        "a.conf",
    ] {
        assert!(usage_error(line).contains("`vrrpd help`"), "{line}");
    }
    assert!(usage_error("verison").contains("did you mean `vrrpd version`?"));
    assert!(!usage_error("\x1b[2J").contains('\x1b'));
}

#[test]
fn a_stray_operand_is_only_a_warning_in_service_units() {
    for (is_service, line) in
        [(true, "--dont-fork stop"), (false, "-n -g /a.log"), (false, "-t stop"), (false, "-D ")]
    {
        let invocation =
            parse_in(Environment { is_service, ..Environment::default() }, Vrrpd, words(line)).unwrap();
        assert!(matches!(invocation.action, Action::Run | Action::ConfigTest { .. }), "{line}");
        assert!(invocation.warnings[0].starts_with("Unexpected argument(s): "), "{line}");
    }
}

#[test]
fn under_keepalived_s_name_stray_arguments_are_still_accepted() {
    for operand in ["stop", "check", "fmt", "help", "version", "stauts"] {
        let invocation = parse_as(Keepalived, operand).unwrap();
        assert_eq!(invocation.action, Action::Run);
        assert_eq!(invocation.warnings, [format!("Unexpected argument(s): {operand}")]);
    }
    for line in ["status", "status --check --expect web=backup", "why web --json", "metrics"] {
        assert!(matches!(parse_as(Keepalived, line).unwrap().action, Action::Query(_)), "{line}");
    }
}

#[test]
fn help_and_version_print_to_stdout() {
    let help = output("help");
    assert!(help.contains("--use-file"), "{help}");
    for subcommand in definition(Vrrpd).get_subcommands().map(clap::Command::get_name) {
        assert!(help.contains(&format!("\n  {subcommand} ")), "{subcommand}: {help}");
        for line in [format!("help {subcommand}"), format!("{subcommand} --help"), format!("{subcommand} -h")]
        {
            assert!(
                output(&line).contains(&format!("Usage: vrrpd {subcommand}")),
                "{line}: {}",
                output(&line)
            );
        }
    }
    assert!(help.find("Subcommands:") < help.find("--use-file"), "{help}");
    assert_eq!(output("--simulate --help"), output("help simulate"));
    assert_eq!(output("version"), parse_as(Vrrpd, "-v").unwrap_err().err);
    usage_error("help stop");
    assert_eq!(action("--check-config help"), Action::CheckConfig { files: vec!["help".into()] });
}

#[test]
fn options_that_would_be_ignored_are_usage_errors() {
    assert!(usage_error("status --expect web=backup").contains("--check"));
    for line in [
        "status --timeout 3",
        "status --output file",
        "status --check --expect web",
        "why web --check",
        "why web db",
        "watch --expect web=master",
        "wait web master --check",
        "wait web",
        "wait web leader",
        "wait web master --timeout 86401",
        "wait web master --timeout NaN",
        "metrics --json",
        "metrics web",
        "status -n",
        "-t status",
        "--deny warnings status",
        "--alive reload",
        "-n fmt",
        "-f a.conf simulate b.conf",
        "--deny warnings",
        "explain --json",
        "check --cluster",
        "check --allow no-such-code",
        "check --message-format xml",
        "check -f a.conf b.conf",
        "fmt --write --check",
        "simulate",
    ] {
        usage_error(line);
    }
}

#[test]
fn a_usage_error_of_nodes_is_not_mistaken_for_a_finding() {
    for line in ["nodes web", "nodes --check", "nodes -r", "--deny warnings nodes", "--no-such-option nodes"]
    {
        let outcome = parse_as(Vrrpd, line).expect_err(line);
        assert_eq!((outcome.status.code(), outcome.out.as_str()), (3, ""), "{line}: {}", outcome.err);
    }
    assert_eq!(action("nodes -r /run/a.pid --json"), Action::Query(Query::Nodes { json: true }));
}

#[test]
fn queries_accept_options_in_any_position_and_states_in_any_case() {
    let expect = vec![("web".to_owned(), "master".to_owned()), ("db".to_owned(), "backup".to_owned())];
    assert_eq!(
        action("status web --expect web=MASTER --json --check db --expect=db=backup --check"),
        Action::Query(Query::Status {
            names: vec!["web".into(), "db".into()],
            check: true,
            expect,
            json: true
        })
    );
    let wait = |millis| {
        let timeout = Duration::from_millis(millis);
        Action::Query(Query::Wait { name: "web".into(), state: "master".into(), timeout, json: false })
    };
    assert_eq!(action("wait web master"), wait(30_000));
    assert_eq!(action("wait --timeout 9 web MASTER --timeout=0.5"), wait(500));
}

#[test]
fn daemon_options_before_the_subcommand_may_be_abbreviated() {
    let invocation = parse_as(Vrrpd, "--vrrp_p /run/a.pid -sblue status help").unwrap();
    assert_eq!(invocation.options.vrrp_pid_file, Some("/run/a.pid".into()));
    assert_eq!(invocation.options.config.namespace.as_deref(), Some("blue"));
    assert!(matches!(invocation.action, Action::Query(Query::Status { names, .. }) if names == ["help"]));
}

#[test]
fn the_options_that_select_a_daemon_may_follow_the_subcommand() {
    let selection = "-r /run/a.pid -s blue -C -c /run/c.pid -p /run/p.pid";
    for line in ["status", "status --check", "why", "wait web master", "maintenance on web", "reload"] {
        let before = parse_as(Vrrpd, &format!("{selection} {line}")).unwrap();
        assert!(before.options.config.without_vrrp && before.options.vrrp_pid_file.is_some());
        assert_eq!(parse_as(Vrrpd, &format!("{line} {selection}")), Ok(before), "{line}");
    }
}

#[test]
fn the_offline_subcommands_equal_their_options() {
    for (subcommand, option) in [
        ("check", "--check-config"),
        (
            "check a.conf b.conf -e -i lb1 --deny warnings",
            "--check-config a.conf b.conf -e -i lb1 --deny warnings",
        ),
        ("-f a.conf check --message-format json", "-f a.conf --check-config --message-format json"),
        ("check --cluster a.conf x=b.conf", "--check-config --cluster a.conf x=b.conf"),
        ("fmt --write a.conf", "--format-config --write a.conf"),
        ("fmt -", "--format-config -"),
        ("simulate a.conf --kill a@1s b.conf --json", "--simulate a.conf --kill a@1s b.conf --js"),
    ] {
        assert_eq!(parse_as(Vrrpd, subcommand).unwrap(), parse_as(Vrrpd, option).unwrap(), "{subcommand}");
    }
}

#[test]
fn every_help_has_valid_examples() {
    for name in subcommands().into_iter().chain(["vrrpd".to_owned()]) {
        let help = output(&if name == "vrrpd" { "help".to_owned() } else { format!("{name} --help") });
        assert!(!examples(&name).is_empty(), "{name}");
        for example in examples(&name) {
            assert!(help.contains(example), "{help}");
            let line = example.trim_start_matches("vrrpd ").split(" > ").next().unwrap();
            assert_eq!(parse_as(Vrrpd, line).err().unwrap_or_default().err, "", "{example}");
        }
    }
}

#[test]
fn help_fits_the_terminal_and_is_colored_only_on_request() {
    let lines =
        subcommands().into_iter().map(|name| format!("{name} -h")).chain(["--help".into(), "explain".into()]);
    for line in lines {
        let help = |color| {
            let stdout = Terminal { color, width: Some(50) };
            parse_in(Environment { stdout, is_service: false }, Vrrpd, words(&line)).unwrap_err().out
        };
        let plain = help(false);
        assert!(plain.lines().all(|line| line.chars().count() <= 50), "{plain}");
        assert!(!plain.contains('\x1b') && help(true).contains('\x1b'), "{line}");
    }
}

#[test]
fn explain_lists_and_explains_all_kinds_of_codes() {
    let list = output("explain");
    for (code, title) in explain::all_codes() {
        assert!(list.contains(&format!("\n  {code} ")), "{code}: {list}");
        assert!(output(&format!("explain {code}")).starts_with(&format!("{code}: {title}\n")), "{code}");
    }
    assert!(usage_error("explain split-brain").contains("did you mean `split_brain`?"));
}

#[test]
fn commands_round_trip_through_their_requests() {
    for line in [
        "reload",
        "upgrade",
        "announce web db",
        "announce --all",
        "fenced node1 node2",
        "switchover web",
        "switchover web --release --for 2h",
        "switchover web --force",
        "switchover web --to lb2",
        "switchover web --for 1.5h",
        "switchover --back web",
        "maintenance on web --reason kernel --for=30m",
        "maintenance on --all --until-boot --force",
        "maintenance --all --reason -x on",
        "maintenance on web --json db",
        "maintenance off web",
        "maintenance off web --force",
        "server fwmark:3 10.0.0.5:80 drain --for 2h",
        "server fwmark:3 10.0.0.5:80 weight 5",
        "service db cleanup",
        "service db restart --json",
        "service db unmanage --for 1h",
        "service restart manage",
    ] {
        let command = command(line);
        let (path, body) = command.to_request();
        let name = path.strip_prefix("/v1/").unwrap();
        assert!(line.starts_with(name));
        assert_eq!(ControlCommand::from_request(name, body.as_bytes()), Ok(command));
    }
}

#[test]
fn incomplete_or_contradictory_commands_are_usage_errors() {
    for line in [
        "reload web",
        "reload --deny errors",
        "reload --deny warnings --force",
        "reload --deny warnings --main-pid 7",
        "announce",
        "announce web --all",
        "announce --al",
        "announce --release web",
        "fenced",
        "fenced --all",
        "switchover web --back --for 2h",
        "switchover web --back --force",
        "switchover web --to lb2 --force",
        "switchover web --for",
        "switchover web --for 0",
        "switchover web --for 2x",
        "switchover web --release=yes",
        "maintenance web",
        "maintenance on",
        "maintenance off web --release",
        "maintenance on web --for 2h --until-boot",
        "service",
        "service db",
        "service restart db",
        "service db web restart",
        "service db restart --for 1h",
        "service db manage --for 1h",
        "service db unmanage --for 367d",
        "service db cleanup --force",
        "service --all cleanup",
    ] {
        usage_error(line);
    }
    assert!(usage_error("service db restrat").contains("did you mean `restart`?"));
}

#[test]
fn server_takes_an_action_and_names_what_is_wrong() {
    let server = |arguments: &str| match command(&format!("server {arguments}")) {
        ControlCommand::Server(command) => command,
        other => panic!("{arguments}: {other:?}"),
    };
    let drain = server("10.0.0.100:80 10.0.0.5:80 drain --for 2h --reason=disk");
    assert_eq!(
        (drain.task, drain.seconds, drain.reason.as_deref()),
        (RealServerAction::Drain, Some(7200), Some("disk"))
    );
    assert_eq!(server("fwmark:3 10.0.0.5:80 weight 7").task, RealServerAction::Weight(7));
    for (line, message) in [
        ("server", "<VIRTUAL_SERVER>"),
        ("server fwmark:3 drain", "<ACTION>"),
        ("server fwmark:3 10.0.0.5:80 explode", "invalid value 'explode'"),
        ("server fwmark:3 10.0.0.5:80 weight", "<N>"),
        ("server fwmark:3 10.0.0.5:80 weight -1", "unexpected argument '-1'"),
        ("server fwmark:3 10.0.0.5:80 weight 65536", "the weight must be between 0 and 65535"),
        ("server fwmark:3 10.0.0.5:80 drain 5", "only the action `weight` takes a number"),
        (
            "server fwmark:3 10.0.0.5:80 ready --for 2h",
            "--for applies to `drain` and `weight`, not to `ready`",
        ),
        ("server fwmark:3 10.0.0.5:80 drain --for 2x", "expected a duration such as 90s"),
        ("server fwmark:3 10.0.0.5:80 drain --reson x", "did you mean `--reason`?"),
    ] {
        assert!(usage_error(line).contains(message), "{line}: {}", usage_error(line));
    }
    assert!(
        ControlCommand::Server(RealServerCommand { reason: Some("a\nb".to_owned()), ..drain })
            .validate()
            .is_err()
    );
}
