//! Notify scripts stay complete and in order when the VRRP process, an instance or a sync group is replaced.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use super::site::{CURRENT, LIMIT, Site};
use crate::harness::downloads;
use crate::harness::lab::Lab;

/// Keeps the scripts of a later state queued while a test blocks those of an earlier one.
const LONG_WAIT: &str = "notify_wait 10";

/// Returns when the node is in FAULT, and the scripts for that are queued behind those for MASTER.
fn with_queued_scripts(binary: &Path, global_line: &str) -> Site {
    let site = Site::start(Lab::new(1), binary, global_line, "MASTER");
    site.node().host().unplug();
    site.node().wait_for_log("Syncing instances to FAULT state");
    site
}

/// Checks that the queued scripts still wait, unblocks them, and compares the states of the instance and the group.
fn finish(site: &Site, expected: [&str; 2]) {
    site.lab()
        .assert_holds(Duration::from_millis(200), "later scripts wait", || site.finished() == ["BACKUP"; 2]);
    site.unblock();
    site.node().host().wait(LIMIT, || site.finished() == expected);
    assert_eq!(site.finished(), expected);
}

#[test]
fn queued_scripts_run_once_and_in_order_after_an_upgrade_and_a_crash() {
    upgrade_and_crash(CURRENT.as_ref());
}

fn upgrade_and_crash(binary: &Path) {
    let site = with_queued_scripts(binary, LONG_WAIT);
    site.node().install_binary(CURRENT.as_ref());
    site.run("upgrade");
    site.crash();
    finish(&site, ["BACKUP MASTER FAULT"; 2]);
    site.run("upgrade");
    site.node().stop(LIMIT);
    assert_eq!(site.finished(), ["BACKUP MASTER FAULT STOP"; 2]);
}

#[test]
fn a_recreated_instance_and_a_renamed_group_wait_for_their_earlier_scripts() {
    let site = with_queued_scripts(CURRENT.as_ref(), LONG_WAIT);
    let renamed = site.configuration().replace("VI_1", "www").replace("pair {", "both {");
    site.node().write_configuration(&renamed.replace("id 51", "id 52"));
    site.run("reload");
    site.crash();
    finish(&site, ["BACKUP MASTER FAULT"; 2]);
}

#[test]
fn an_upgrade_waits_for_the_scripts_of_what_it_removes() {
    let site = with_queued_scripts(CURRENT.as_ref(), LONG_WAIT);
    let other =
        "vrrp_instance other {\ninterface eth0\nvirtual_router_id 9\nvirtual_ipaddress {\n10.0.0.9\n}\n}\n";
    site.node().write_configuration(&format!("global_defs {{\n{LONG_WAIT}\n}}\n{other}"));
    let pid_file = site.node().directory().join("vrrp.pid");
    let mut upgrade = Command::new(CURRENT).arg("-r").arg(pid_file).arg("upgrade").spawn().unwrap();
    site.node().wait_for_log("Reload complete");
    finish(&site, ["BACKUP MASTER FAULT FAULT", "BACKUP MASTER FAULT"]);
    assert!(upgrade.wait().unwrap().success());
}

mod last_release {
    use super::*;

    #[test]
    fn queued_scripts_run_once_and_in_order_after_an_upgrade_and_a_crash() {
        upgrade_and_crash(&downloads::last_release());
    }
}
