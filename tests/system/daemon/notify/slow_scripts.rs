//! A slow notify script delays neither the election nor, for long, the next script. If it finishes last, the scripts
//! of the current state run once more.

use nix::sys::signal::{Signal, kill};

use super::site::{CURRENT, LIMIT, Site};
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::{LOW, Protocol};
use crate::harness::script::executable;

const REPETITION: &str = "`notify_wait 0` in `global_defs` disables this repetition";

/// Returns when the scripts for MASTER have overtaken those for BACKUP.
fn overtaken(global_line: &str) -> Site {
    let site = Site::start(Lab::new(1), CURRENT.as_ref(), global_line, "BACKUP");
    site.wait_for("MASTER");
    site
}

#[test]
fn the_scripts_of_the_current_state_run_again_after_a_slow_earlier_one() {
    let site = overtaken("");
    site.unblock();
    site.wait_for("MASTER BACKUP MASTER");
    site.run("upgrade");
    site.wait_for("MASTER BACKUP MASTER");
    site.node().assert_logged(REPETITION, 2);
}

#[test]
fn notify_wait_0_disables_the_repetition() {
    let site = overtaken("notify_wait 0");
    site.unblock();
    site.wait_for("MASTER BACKUP");
}

#[test]
fn a_repetition_survives_an_upgrade_and_a_crash() {
    let site = overtaken("");
    site.run("upgrade");
    site.crash();
    site.wait_for("MASTER");
    site.unblock();
    site.wait_for("MASTER BACKUP MASTER");
}

#[test]
fn a_script_that_exits_during_a_crash_causes_a_repetition() {
    let site = overtaken("");
    let worker = site.node().worker().unwrap();
    kill(worker, Signal::SIGSTOP).unwrap();
    site.unblock();
    site.wait_for("MASTER BACKUP");
    kill(worker, Signal::SIGKILL).unwrap();
    site.lab().wait(LIMIT, "a script for MASTER finishes last", || {
        site.finished().iter().all(|states| states.ends_with("BACKUP MASTER"))
    });
}

#[test]
fn a_repetition_after_a_reload_runs_the_new_scripts() {
    let site = overtaken("");
    executable(site.directory(), "edited", "echo edited-$3 >> ${0%/*}/$1");
    site.node().write_configuration(&site.configuration().replace("/notify", "/edited"));
    site.run("reload");
    site.unblock();
    site.wait_for("MASTER BACKUP edited-MASTER");
}

#[test]
fn preemption_does_not_wait_for_a_notify_script() {
    let lab = Lab::new(2);
    let master = lab.host(2).start(Program::Vrrpd, &Protocol::V3.configuration(2, LOW, &[]));
    wait_for_vip(&lab, &master, Protocol::V3);
    let site = Site::start(lab, CURRENT.as_ref(), "notify_wait 60", "BACKUP");
    site.lab().wait(LIMIT, "the node preempts", || site.node().has_address(Protocol::V3.vip()));
    site.wait_for("");
    site.unblock();
    site.wait_for("BACKUP MASTER");
    drop(master);
}
