//! The subcommands `reload` and `announce`, and which users may run them.

use std::process::Command;
use std::time::Duration;

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(10);

fn configuration(priority: u8, more: &str) -> String {
    format!(
        "global_defs {{\nvrrp_version 3\n{more}}}\nvrrp_instance web {{\ninterface eth0\n\
         virtual_router_id 51\nadvert_int 0.1\npriority {priority}\nvirtual_ipaddress {{\n10.0.0.100/24\n}}\n}}\n"
    )
}

/// Runs a subcommand as an unprivileged user with one supplementary group. Returns its exit status and
/// output.
pub(crate) fn run_command_as(node: &Node, user: u32, group: u32, text: &[&str]) -> (Option<i32>, String) {
    let mut command = Command::new("setpriv");
    command.args([&format!("--reuid={user}"), "--regid=65534", &format!("--groups={group}")]);
    command.arg(env!("CARGO_BIN_EXE_vrrpd")).arg("-r").arg(node.directory().join("vrrp.pid"));
    let output = command.args(text).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn the_reload_command_reports_its_result_and_the_diagnostics() {
    fails_in_keepalived("the_reload_command_reports_its_result_and_the_diagnostics", || {
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &configuration(100, ""));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        node.write_configuration(&configuration(120, "vrrp_skip_chek_adv_addr\n"));
        let (status, output) = run_command(&node, &["reload", "--force"]);
        assert_eq!(status, Some(0), "{output}");
        assert!(
            output.contains("vrrp_skip_check_adv_addr") && output.contains("Configuration reloaded"),
            "{output}"
        );
        assert!(
            run_command(&node, &["status"]).1.contains("120"),
            "the new configuration is in effect when the command returns"
        );
        node.write_configuration("vrrp_instance web {\n");
        let (status, output) = run_command(&node, &["reload"]);
        assert_eq!(status, Some(1), "{output}");
        assert!(output.contains("daemon.conf:1:") && output.contains("Reload rejected"), "{output}");
        assert!(node.has_address("10.0.0.100/24"));
        assert_eq!(run_command(&node, &["reload", "web"]).0, Some(2));
    });
}

#[test]
fn only_root_and_the_control_group_may_send_commands() {
    fails_in_keepalived("only_root_and_the_control_group_may_send_commands", || {
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &configuration(100, "@vrrpd control_group daemon\n"));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        // Other users must be able to reach the socket.
        let open = std::os::unix::fs::PermissionsExt::from_mode(0o755);
        std::fs::set_permissions(node.directory(), open).unwrap();
        let (status, output) = run_command_as(&node, 65_534, 65_534, &["announce", "web"]);
        assert_eq!(status, Some(4), "{output}");
        assert!(output.contains("root and members of the group daemon"), "{output}");
        assert_eq!(
            run_command_as(&node, 65_534, 65_534, &["status"]).0,
            Some(0),
            "every user may read the status"
        );
        let (status, output) = run_command_as(&node, 65_534, 1, &["announce", "web"]);
        assert_eq!(status, Some(0), "{output}");
        assert_eq!(run_command(&node, &["announce", "--all"]).0, Some(1), "less than a second later");
        // The log line is written after the response.
        lab.wait(LIMIT, "the user is logged", || {
            node.count_log("announce of web requested by nobody (uid 65534)") == 1
        });
        let (status, output) = run_command(&node, &["announce", "wbe"]);
        assert_eq!(status, Some(2));
        assert!(output.contains("did you mean \"web\""), "{output}");
        node.write_configuration(&configuration(100, ""));
        assert_eq!(run_command(&node, &["reload"]).0, Some(0));
        let (status, output) = run_command_as(&node, 65_534, 1, &["reload"]);
        assert_eq!(
            (status, output.as_str()),
            (Some(4), "permission denied: only root may send commands to this daemon\n")
        );
        node.kill();
        assert_eq!(run_command(&node, &["announce", "web"]).0, Some(3), "the daemon is not running");
    });
}
