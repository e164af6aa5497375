//! Tests of the completion candidates.

use super::*;

fn completion(line: &str) -> Completion {
    Completion::new(&line.split(' ').map(OsString::from).collect::<Vec<_>>())
}

/// Returns the candidates for the last word of `line`, separated by spaces, or `files`.
fn complete(line: &str) -> String {
    let names = || Names {
        instances: ["web".to_owned(), "bad\nname".to_owned()].into(),
        groups: ["pair".to_owned()].into(),
        services: ["postgres".to_owned()].into(),
        virtual_servers: [("fwmark:3".to_owned(), vec!["10.0.0.5:80".to_owned()])].into(),
    };
    let output = completion(line).render(&names);
    let values = output.lines().filter(|line| *line != "words").filter_map(|line| line.split('\t').next());
    values.collect::<Vec<_>>().join(" ")
}

#[test]
fn candidates_depend_on_the_subcommand_and_the_position() {
    for (line, expected) in [
        ("ma", "maintenance"),
        ("-r status w", "why watch wait"),
        ("help sw", "switchover"),
        ("status ", "web pair fwmark:3"),
        ("status --ex", "--expect"),
        ("status --check --expect web=m", "web=master"),
        ("maintenance ", "on pause off"),
        ("maintenance on --reason x ", "web pair"),
        ("maintenance on web p", "pair"),
        ("maintenance on --for ", ""),
        ("wait web s", "served settled"),
        ("wait web master ", ""),
        ("service ", "postgres"),
        ("service postgres un", "unmanage"),
        ("server fwmark:3 ", "10.0.0.5:80"),
        ("explain split_b", "split_brain"),
        ("explain stray", "stray-address"),
        ("doctor --allow rev", "reverse-path"),
        ("check --deny warn", "warnings"),
        ("check --allow=weight-too-s", "--allow=weight-too-small"),
        ("check --message-format sa", "sarif"),
        ("--signum STATS_", "STATS_CLEAR"),
        ("--format-config --w", "--write"),
        ("--dont-f", "--dont-fork"),
        ("check a.conf ", "files"),
        ("-nf ", "files"),
        ("status --vrrp_pid=/r", "files"),
    ] {
        assert_eq!(complete(line), expected, "{line}");
    }
}

#[test]
fn the_options_that_select_a_daemon_are_passed_on() {
    assert_eq!(
        completion("-nCsblue status --vrrp_pid /run/a.pid ").selection(),
        ["-C", "-s", "blue", "-r", "/run/a.pid"]
    );
}

#[test]
fn without_a_daemon_there_are_no_names_and_no_error() {
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(
        completion("why ").run(&directory.path().join("read.sock")),
        Outcome::output("words\n".to_owned())
    );
}
