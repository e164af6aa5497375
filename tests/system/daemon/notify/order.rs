//! Notify scripts stay complete and in order when the VRRP process, an instance or a sync group is replaced.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::downloads;
use crate::harness::lab::Lab;
use crate::harness::node::Node;
use crate::harness::script::executable;

const LIMIT: Duration = Duration::from_secs(15);
const CURRENT: &str = env!("CARGO_BIN_EXE_vrrpd");
/// The released versions ignore this keyword, and always wait that long.
const LONG_WAIT: &str = "global_defs {\nnotify_wait 10\n}\n";

/// A node with one instance in a sync group. Their scripts for MASTER block until [`Site::finish`].
struct Site {
    node: Node,
    lab: Lab,
    directory: TempDir,
    configuration: String,
}

impl Site {
    /// Returns when the node is in FAULT, and the scripts for that are queued behind those for MASTER.
    fn with_queued_scripts(binary: &Path) -> Self {
        let directory = TempDir::new().unwrap();
        let path = directory.path().display();
        let script = format!(
            "cd {path}\nwhile [ $3 = MASTER -a ! -e go ]; do sleep 0.1; touch $1.blocked || exit; done\necho $3 >> $1"
        );
        executable(directory.path(), "notify", &script);
        let configuration = format!(
            "{LONG_WAIT}vrrp_sync_group pair {{\ngroup {{\nweb\n}}\nnotify {path}/notify\n}}\n\
             vrrp_instance web {{\nversion 3\ninterface eth0\nvirtual_router_id 51\nadvert_int 0.1\n\
             virtual_ipaddress {{\n10.0.0.100/24\n}}\nnotify {path}/notify\n}}\n"
        );
        let lab = Lab::new(1);
        let node = lab.host(1).start_copy_of(binary, &configuration, &[]);
        lab.wait(LIMIT, "the scripts for MASTER run", || {
            ["INSTANCE.blocked", "GROUP.blocked"].iter().all(|name| directory.path().join(name).exists())
        });
        node.host().unplug();
        node.wait_for_log("Syncing instances to FAULT state");
        Self { node, lab, directory, configuration }
    }

    fn run(&self, command: &str) {
        let (status, output) = run_command(&self.node, &[command]);
        assert_eq!(status, Some(0), "{command}: {output}");
    }

    fn crash(&self) {
        let starts = self.node.count_log("Startup complete");
        kill(self.node.worker().unwrap(), Signal::SIGKILL).unwrap();
        self.lab
            .wait(LIMIT, "another VRRP process runs", || self.node.count_log("Startup complete") > starts);
    }

    /// Returns the states for which the scripts of the instance and of the group have finished.
    fn finished(&self) -> [String; 2] {
        let read = |kind| fs::read_to_string(self.directory.path().join(kind)).unwrap_or_default();
        ["INSTANCE", "GROUP"].map(|kind| read(kind).trim().replace('\n', " "))
    }

    fn finish(&self, expected: [&str; 2]) {
        self.lab.assert_holds(Duration::from_millis(200), "later scripts wait", || {
            self.finished() == ["BACKUP"; 2]
        });
        fs::write(self.directory.path().join("go"), "").unwrap();
        self.node.host().wait(LIMIT, || self.finished() == expected);
        assert_eq!(self.finished(), expected);
    }
}

#[test]
fn queued_scripts_run_once_and_in_order_after_an_upgrade_and_a_crash() {
    upgrade_and_crash(CURRENT.as_ref());
}

fn upgrade_and_crash(binary: &Path) {
    let site = Site::with_queued_scripts(binary);
    site.node.install_binary(CURRENT.as_ref());
    site.run("upgrade");
    site.crash();
    site.finish(["BACKUP MASTER FAULT"; 2]);
    site.run("upgrade");
    site.node.stop(LIMIT);
    assert_eq!(site.finished(), ["BACKUP MASTER FAULT STOP"; 2]);
}

#[test]
fn a_recreated_instance_and_a_renamed_group_wait_for_their_earlier_scripts() {
    let site = Site::with_queued_scripts(CURRENT.as_ref());
    let renamed =
        site.configuration.replace("web\n", "www\n").replace("web {", "www {").replace("pair {", "both {");
    site.node.write_configuration(&renamed.replace("id 51", "id 52"));
    site.run("reload");
    site.crash();
    site.finish(["BACKUP MASTER FAULT"; 2]);
}

#[test]
fn an_upgrade_waits_for_the_scripts_of_what_it_removes() {
    let site = Site::with_queued_scripts(CURRENT.as_ref());
    let other =
        "vrrp_instance other {\ninterface eth0\nvirtual_router_id 9\nvirtual_ipaddress {\n10.0.0.9\n}\n}\n";
    site.node.write_configuration(&format!("{LONG_WAIT}{other}"));
    let pid_file = site.node.directory().join("vrrp.pid");
    let mut upgrade = Command::new(CURRENT).arg("-r").arg(pid_file).arg("upgrade").spawn().unwrap();
    site.node.wait_for_log("Reload complete");
    site.finish(["BACKUP MASTER FAULT FAULT", "BACKUP MASTER FAULT"]);
    assert!(upgrade.wait().unwrap().success());
}

mod last_release {
    use super::*;

    #[test]
    fn queued_scripts_run_once_and_in_order_after_an_upgrade_and_a_crash() {
        upgrade_and_crash(&downloads::released(downloads::LAST_RELEASE));
    }
}

mod older_releases {
    use super::*;

    #[test]
    fn queued_scripts_run_once_and_in_order_after_an_upgrade_and_a_crash() {
        upgrade_and_crash(&downloads::released("84e3157"));
    }

    #[test]
    fn a_rollback_to_the_released_version_waits_for_queued_scripts() {
        let site = Site::with_queued_scripts(CURRENT.as_ref());
        site.node.install_binary(&downloads::released("84e3157"));
        let pid_file = site.node.directory().join("vrrp.pid");
        let mut rollback = Command::new(CURRENT).arg("-r").arg(pid_file).arg("upgrade").spawn().unwrap();
        site.node.wait_for_log("Upgrade requested");
        site.lab.assert_holds(Duration::from_secs(2), "the rollback waits", || {
            site.node.count_log("Upgrading to") == 0
        });
        site.finish(["BACKUP MASTER FAULT"; 2]);
        assert!(rollback.wait().unwrap().success());
    }
}
