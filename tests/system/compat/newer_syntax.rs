//! The syntax that keepalived has added after 2.4.3.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::{executable, home};

const LIMIT: Duration = Duration::from_secs(10);
const VIP: &str = "10.0.0.100/24";

/// The file of both nodes. Each runs the script in `SCRIPTS` that is named after its `-i`.
const CONFIGURATION: &str = "
use_pid_dir ${_PWD}
global_defs {
    script_user root
    set_supplementary_groups false
    strict_script_exec true
}
vrrp_script service {
    script SCRIPTS/${_CONFIG_ID}
    interval 0.2
    timeout 5
}
vrrp_instance web {
    interface eth0
    virtual_router_id 51
    version 3
    @^ advert_int 0.3
    @lb1 priority 200
    virtual_ipaddress {
        @ 10.0.0.100/24 preferred_lft 0
    }
    virtual_rules {
        inet6 fwmark 1 table 5 preference 1005
    }
    track_script {
        service
    }
}
";

/// Starts a daemon without the options that name its PID files.
fn start(lab: &Lab, number: usize, scripts: &Path) -> Node {
    executable(scripts, &format!("lb{number}"), "true");
    let command = format!("exec \"$0\" -n -l -D -G -i lb{number} -f \"$TMPDIR/daemon.conf\"");
    let configuration = CONFIGURATION.replace("SCRIPTS", scripts.to_str().unwrap());
    lab.host(number).start_wrapped(&["sh", "-c", &command], Program::Vrrpd, &configuration)
}

fn has_deprecated_vip(node: &Node) -> bool {
    node.host().ip_output("-4 address show deprecated").contains(VIP)
}

/// Runs a subcommand that has to find the daemon through its configuration.
fn run_without_pid_file(node: &Node, subcommand: &str) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
    command.arg("-f").arg(node.directory().join("daemon.conf")).arg(subcommand);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{subcommand}: {output:?}");
}

#[test]
fn a_pair_with_the_newer_syntax_fails_over_when_its_check_script_vanishes() {
    let scripts = home();
    let lab = Lab::new(2);
    let master = start(&lab, 1, scripts.path());
    let backup = start(&lab, 2, scripts.path());
    lab.wait(LIMIT, "node 1 alone holds the VIP", || has_deprecated_vip(&master) && !backup.has_address(VIP));
    lab.wait(LIMIT, "the rule", || master.host().ip_output("-6 rule").contains("fwmark 0x1 lookup 5"));
    assert!(master.directory().join("keepalived.pid").exists());

    let (status, output) = run_command(&master, &["reload"]);
    assert_eq!(status, Some(0), "{output}");
    run_without_pid_file(&master, "upgrade");
    let worker = master.worker().unwrap();
    kill(worker, Signal::SIGKILL).unwrap();
    lab.wait(LIMIT, "a new VRRP process", || master.worker().is_some_and(|new| new != worker));
    lab.wait(LIMIT, "node 1 alone holds the VIP", || has_deprecated_vip(&master) && !backup.has_address(VIP));

    fs::remove_file(scripts.path().join("lb1")).unwrap();
    lab.wait(LIMIT, "node 2 alone holds the VIP", || has_deprecated_vip(&backup) && !master.has_address(VIP));
    master.wait_for_log("VRRP_Script(service) failed");

    lab.wait(LIMIT, "the remedy", || run_command(&master, &["status"]).1.contains("Restore the script"));
    executable(scripts.path(), "lb1", "true");
    lab.wait(LIMIT, "node 1 alone holds the VIP", || has_deprecated_vip(&master) && !backup.has_address(VIP));
}
