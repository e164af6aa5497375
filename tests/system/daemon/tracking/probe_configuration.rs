//! The `probe` keyword in a running daemon: it replaces the script, keepalived skips it, and an invalid line is fatal.

use std::time::Duration;

use nix::sys::signal::Signal;

use crate::daemon::monitoring::dumps::{DATA, JSON};
use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::Program;

const LIMIT: Duration = Duration::from_secs(30);
const VIP: &str = "10.0.0.100/24";

/// Returns a configuration whose instance tracks a `vrrp_script` with these lines.
fn configuration(lines: &str) -> String {
    format!(
        "global_defs {{\nvrrp_version 3\nscript_user root\nenable_script_security\n}}\n\
         vrrp_script chk {{\n{lines}\ntimeout 10\n}}\n\
         vrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\nadvert_int 0.1\n\
         virtual_ipaddress {{\n{VIP}\n}}\ntrack_script {{\nchk\n}}\n}}\n"
    )
}

#[test]
fn vrrpd_runs_the_probe_and_keepalived_runs_the_script() {
    let text = configuration("script /usr/bin/false\n@vrrpd probe ping 127.0.0.1");
    for program in [Program::Subject, Program::Peer] {
        let lab = Lab::new(1);
        assert_eq!(lab.host(1).run(program, &text, &["-t"]).0, Some(0), "{program:?}");
        let node = lab.host(1).start(program, &text);
        if program.is_vrrpd() {
            node.wait_for_log("VRRP_Script(chk) succeeded");
            lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
            assert!(node.dumps(DATA, "keepalived.data").contains("Command = probe ping 127.0.0.1\n"));
            assert!(node.dumps(JSON, "keepalived.json").contains("\"probe ping 127.0.0.1\""));
        } else {
            node.wait_for_log("VRRP_Script(chk) failed");
        }
    }
}

#[test]
fn an_invalid_probe_prevents_a_start_and_every_reload() {
    fails_in_keepalived("an_invalid_probe_prevents_a_start_and_every_reload", || {
        const HINT: &str = "did you mean `127.0.0.1:80`?";
        let lab = Lab::new(1);
        // The other VIP shows whether any part of the file is applied.
        let invalid =
            configuration("script /usr/bin/true\n@vrrpd probe tcp 127.0.0.1 80").replace(VIP, "10.0.0.99/24");
        for (options, expected) in [(&["--check-config"][..], 5), (&["-t"], 5), (&[], 2)] {
            let (status, log) = lab.host(1).run(Program::Subject, &invalid, options);
            assert!(status == Some(expected) && log.contains(HINT), "{options:?}: {status:?}\n{log}");
        }

        let node = lab.host(1).start(Program::Subject, &configuration("probe ping 127.0.0.1"));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
        node.write_configuration(&invalid);
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the reload is rejected", || {
            run_command(&node, &["status", "--json"]).1.contains("reload_rejected")
        });
        for command in [&["reload"][..], &["reload", "--force"], &["upgrade"]] {
            let (status, output) = run_command(&node, command);
            assert!(
                status == Some(1) && output.contains("invalid `probe`"),
                "{command:?}: {status:?}\n{output}"
            );
        }
        assert!(node.has_address(VIP) && !node.has_address("10.0.0.99/24"));
    });
}
