//! Verifies the table of exit statuses for configuration problems in `template.md`.

use std::fs;
use std::process::Command;

use vrrpd::config::{Level, Request, read};

use super::TEMPLATE;

/// A valid configuration. It names no interface, so that it is valid on every host.
const VALID: &str = "vrrp_instance web {\nunicast_src_ip 192.0.2.1\nvirtual_router_id 51\npriority 100\n\
                     unicast_peer {\n192.0.2.2\n}\nvirtual_ipaddress {\n192.0.2.100 dev lo\n}\n}\n";

/// Returns each row's first cell, with a configuration that has its problem. `None` is a missing file.
fn problems() -> [(&'static str, Option<String>); 11] {
    let with = |old: &str, new: &str| Some(VALID.replace(old, new));
    [
        ("A keyword is unknown", with("priority", "priorty")),
        ("A value is out of range", with("priority 100", "priority 300")),
        ("A block is not closed", with("}\n}\n", "}\n")),
        ("A keyword such as `priority` has no argument", with("priority 100", "priority")),
        ("An instance has no `virtual_router_id`", with("virtual_router_id 51", "")),
        ("A `probe` line is invalid", Some(format!("{VALID}vrrp_script check {{\nprobe tcp\n}}\n"))),
        (
            "`auth_pass` has more than 8 characters (a warning)",
            with("priority 100", "authentication {\nauth_type PASS\nauth_pass 123456789\n}"),
        ),
        ("The interface of an instance does not exist", with("priority 100", "interface missing0")),
        (
            "An interface in `linkbeat_interfaces` does not exist",
            Some(format!("{VALID}linkbeat_interfaces {{\nmissing0\n}}\n")),
        ),
        ("The configuration file is missing", None),
        ("A file that `includea` names is missing", Some(format!("{VALID}includea missing.conf\n"))),
    ]
}

/// Returns the cells "Daemon", "vrrpd -t" and "vrrpd check" for a configuration.
fn results(configuration: Option<&str>) -> String {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("keepalived.conf");
    if let Some(text) = configuration {
        fs::write(&file, text).unwrap();
    }
    let status = |arguments: &[&str]| {
        let output = Command::new(env!("CARGO_BIN_EXE_vrrpd")).args(arguments).arg(&file).output();
        output.unwrap().status.code().unwrap()
    };
    // Starting a daemon needs privileges, so this asks the function on which the daemon bases its decision.
    let start = read(&Request { level: Level::Host, ..Request::offline(&file) }).for_start();
    let daemon = start.map_or_else(|refusal| refusal.status.to_string(), |_| "starts".to_owned());
    format!("{daemon} | {} | {}", status(&["-t", "-f"]), status(&["check"]))
}

#[test]
fn the_exit_statuses_for_configuration_problems_are_as_documented() {
    assert_eq!(results(Some(VALID)), "starts | 0 | 0");
    let table = TEMPLATE.lines().skip_while(|line| !line.starts_with("| Problem |")).skip(2);
    let documented: Vec<&str> = table.take_while(|line| !line.is_empty()).collect();
    let actual = problems().map(|(problem, text)| format!("| {problem} | {} |", results(text.as_deref())));
    assert_eq!(documented, actual);
}
