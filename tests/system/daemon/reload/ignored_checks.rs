//! An upgrade from 0.1.0, or a rollback to it, does not change which failing health checks are ignored.

use std::os::unix::fs::symlink;
use std::time::Duration;

use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::Node;
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::{downloads, guest};

const LIMIT: Duration = Duration::from_secs(90);
const VIP: &str = "10.0.0.100/24";
const CURRENT: &str = env!("CARGO_BIN_EXE_vrrpd");

/// Returns a failing command whose path has a symbolic link, as `/bin/false` has on most hosts.
fn below_link(directory: &TempDir) -> String {
    symlink("/bin", directory.path().join("bin")).unwrap();
    format!("{}/bin/false", directory.path().display())
}

/// Runs a failing check through two upgrades, a reload, a restart and a rollback. `failure` is the problem code for a
/// check that counts, and `is_serving` tests whether the kernel has the VIP or the real server.
fn upgrade_and_roll_back(configuration: &str, failure: &str, is_serving: impl Fn(&Node) -> bool) {
    let (lab, released) = (Lab::new(1), downloads::released("84e3157"));
    let node = lab.host(1).start_copy_of(&released, configuration, &[]);
    let wait_for_status =
        |text: &str| lab.wait(LIMIT, text, || run_command(&node, &["status", "--json"]).1.contains(text));
    let run = |command| {
        let (status, output) = run_command(&node, &[command]);
        assert_eq!(status, Some(0), "{command}: {output}");
    };
    wait_for_status("check_disabled");
    lab.wait(LIMIT, "the check is ignored", || is_serving(&node));
    node.install_binary(CURRENT.as_ref());
    for command in ["upgrade", "reload", "upgrade"] {
        run(command);
        wait_for_status("next restart");
        lab.assert_holds(Duration::from_millis(1500), command, || is_serving(&node));
    }
    let file = node.directory().join("daemon.conf");
    let (_, report) = run_command(
        &node,
        &["doctor", "--for", "1s", "-s", node.host().namespace_name(), "-f", file.to_str().unwrap()],
    );
    assert_eq!(
        report.matches("check-counts-after-restart").count(),
        configuration.matches("false").count(),
        "{report}"
    );
    assert!(!report.contains("does not answer on this node"), "{report}");
    assert!(node.stop(LIMIT).success());
    node.restart_as(&node.directory().join("vrrpd"));
    wait_for_status(failure);
    for binary in [CURRENT.as_ref(), released.as_path()] {
        node.install_binary(binary);
        run("upgrade");
        wait_for_status(failure);
        lab.assert_holds(Duration::from_secs(2), "the failure counts", || !is_serving(&node));
    }
}

mod older_releases {
    use super::*;

    #[test]
    fn an_ignored_track_script_counts_only_after_a_restart() {
        let directory = TempDir::new().unwrap();
        let checks = format!(
            "vrrp_script path {{\nscript {}\n}}\nvrrp_script shell {{\nscript \"/usr/bin/env false || true\"\n}}\n",
            below_link(&directory)
        );
        let instance = Protocol::V3.configuration(1, HIGH, &["track_script {\npath\nshell\n}"]);
        upgrade_and_roll_back(&(checks + &instance), "check_failed", |node| node.has_address(VIP));
    }

    #[test]
    fn an_upgrade_keeps_the_real_server_of_an_ignored_misc_check() {
        guest::in_uml(|| {
            let directory = TempDir::new().unwrap();
            let text = format!(
                "virtual_server 10.0.0.100 80 {{\nlb_algo rr\nlb_kind NAT\nprotocol TCP\ndelay_loop 1\nwarmup 0\n\
                 real_server 10.0.0.2 80 {{\nMISC_CHECK {{\nmisc_path {}\nmisc_timeout 60\n}}\n}}\n}}\n",
                below_link(&directory)
            );
            upgrade_and_roll_back(&text, "real_server_down", |node| {
                node.host().output("ipvsadm -Sn").contains("-a -t")
            });
        });
    }
}
