//! A slow notify script delays neither the election nor, for long, the next script. If it finishes last, the scripts
//! of the current state run once more.

use std::fs;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::script::executable;

/// Shorter than a wait of 10 s.
const LIMIT: Duration = Duration::from_secs(8);
const REPETITION: &str = "`notify_wait 0` in `global_defs` disables this repetition";

/// A node with one instance in a sync group. Their scripts for BACKUP block until [`Site::unblock`].
struct Site {
    node: Node,
    lab: Lab,
    directory: TempDir,
    configuration: String,
}

impl Site {
    fn start(lab: Lab, global_line: &str) -> Self {
        let directory = TempDir::new().unwrap();
        let path = directory.path().display();
        let script = format!(
            "cd {path}\nwhile [ $3 = BACKUP -a ! -e go ]; do sleep 0.1; [ -e $0 ] || exit; done\necho $3 >> $1"
        );
        let notify = format!("notify {}", executable(directory.path(), "notify", &script).display());
        let configuration = format!(
            "global_defs {{\n{global_line}\n}}\nvrrp_sync_group pair {{\ngroup {{\nVI_1\n}}\n{notify}\n}}\n{}",
            Protocol::V3.configuration(1, HIGH, &[&notify])
        );
        let node = lab.host(1).start_copy(&configuration, &[]);
        node.wait_for_log("Entering BACKUP STATE");
        Self { node, lab, directory, configuration }
    }

    /// Returns when the scripts for MASTER have overtaken those for BACKUP.
    fn overtaken(global_line: &str) -> Self {
        let site = Self::start(Lab::new(1), global_line);
        site.wait_for("MASTER");
        site
    }

    fn run(&self, command: &str) {
        let (status, output) = run_command(&self.node, &[command]);
        assert_eq!(status, Some(0), "{command}: {output}");
    }

    fn unblock(&self) {
        fs::write(self.directory.path().join("go"), "").unwrap();
    }

    /// Returns the states for which the scripts of the instance and of the group have finished.
    fn finished(&self) -> [String; 2] {
        let read = |kind| fs::read_to_string(self.directory.path().join(kind)).unwrap_or_default();
        ["INSTANCE", "GROUP"].map(|kind| read(kind).trim().replace('\n', " "))
    }

    fn wait_for(&self, states: &str) {
        self.node.host().wait(LIMIT, || self.finished() == [states; 2]);
        assert_eq!(self.finished(), [states; 2]);
        self.lab.assert_holds(Duration::from_millis(500), "no other script runs", || {
            self.finished() == [states; 2]
        });
    }
}

#[test]
fn the_scripts_of_the_current_state_run_again_after_a_slow_earlier_one() {
    let site = Site::overtaken("");
    site.unblock();
    site.wait_for("MASTER BACKUP MASTER");
    site.run("upgrade");
    site.wait_for("MASTER BACKUP MASTER");
    site.node.assert_logged(REPETITION, 2);
}

#[test]
fn notify_wait_0_disables_the_repetition() {
    let site = Site::overtaken("notify_wait 0");
    site.unblock();
    site.wait_for("MASTER BACKUP");
}

#[test]
fn a_repetition_survives_an_upgrade_and_a_crash() {
    let site = Site::overtaken("");
    site.run("upgrade");
    let starts = site.node.count_log("Startup complete");
    kill(site.node.worker().unwrap(), Signal::SIGKILL).unwrap();
    site.lab.wait(LIMIT, "another VRRP process runs", || site.node.count_log("Startup complete") > starts);
    site.wait_for("MASTER");
    site.unblock();
    site.wait_for("MASTER BACKUP MASTER");
}

#[test]
fn a_script_that_exits_during_a_crash_causes_a_repetition() {
    let site = Site::overtaken("");
    let worker = site.node.worker().unwrap();
    kill(worker, Signal::SIGSTOP).unwrap();
    site.unblock();
    site.wait_for("MASTER BACKUP");
    kill(worker, Signal::SIGKILL).unwrap();
    site.lab.wait(LIMIT, "a script for MASTER finishes last", || {
        site.finished().iter().all(|states| states.ends_with("BACKUP MASTER"))
    });
}

#[test]
fn a_repetition_after_a_reload_runs_the_new_scripts() {
    let site = Site::overtaken("");
    executable(site.directory.path(), "edited", "echo edited-$3 >> ${0%/*}/$1");
    site.node.write_configuration(&site.configuration.replace("/notify", "/edited"));
    site.run("reload");
    site.unblock();
    site.wait_for("MASTER BACKUP edited-MASTER");
}

#[test]
fn preemption_does_not_wait_for_a_notify_script() {
    let lab = Lab::new(2);
    let master = lab.host(2).start(Program::Vrrpd, &Protocol::V3.configuration(2, LOW, &[]));
    wait_for_vip(&lab, &master, Protocol::V3);
    let site = Site::start(lab, "notify_wait 60");
    site.lab.wait(LIMIT, "the node preempts", || site.node.has_address(Protocol::V3.vip()));
    site.wait_for("");
    site.unblock();
    site.wait_for("BACKUP MASTER");
    drop(master);
}
