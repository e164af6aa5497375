//! A node with one instance in a sync group, whose notify scripts for one state block until the test releases them.

use std::fs;
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::Node;
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::script::executable;

pub(super) const CURRENT: &str = env!("CARGO_BIN_EXE_vrrpd");
/// Shorter than a wait of 10 s.
pub(super) const LIMIT: Duration = Duration::from_secs(8);

pub(super) struct Site {
    node: Node,
    lab: Lab,
    directory: TempDir,
    configuration: String,
}

impl Site {
    /// Returns when the scripts for `blocked_state` are running. They block until [`Site::unblock`].
    pub(super) fn start(lab: Lab, binary: &Path, global_line: &str, blocked_state: &str) -> Self {
        let directory = TempDir::new().unwrap();
        let path = directory.path().display();
        let script = format!(
            "cd {path}\nwhile [ $3 = {blocked_state} -a ! -e go ]; do sleep 0.1; touch $1.blocked || exit; done\n\
             echo $3 >> $1"
        );
        let notify = format!("notify {}", executable(directory.path(), "notify", &script).display());
        let configuration = format!(
            "global_defs {{\n{global_line}\n}}\nvrrp_sync_group pair {{\ngroup {{\nVI_1\n}}\n{notify}\n}}\n{}",
            Protocol::V3.configuration(1, HIGH, &[&notify])
        );
        let node = lab.host(1).start_copy_of(binary, &configuration, &[]);
        lab.wait(LIMIT, "the blocking scripts run", || {
            ["INSTANCE.blocked", "GROUP.blocked"].iter().all(|name| directory.path().join(name).exists())
        });
        Self { node, lab, directory, configuration }
    }

    pub(super) fn node(&self) -> &Node {
        &self.node
    }

    pub(super) fn lab(&self) -> &Lab {
        &self.lab
    }

    pub(super) fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub(super) fn configuration(&self) -> &str {
        &self.configuration
    }

    pub(super) fn run(&self, command: &str) {
        let (status, output) = run_command(&self.node, &[command]);
        assert_eq!(status, Some(0), "{command}: {output}");
    }

    pub(super) fn crash(&self) {
        let starts = self.node.count_log("Startup complete");
        kill(self.node.worker().unwrap(), Signal::SIGKILL).unwrap();
        self.lab
            .wait(LIMIT, "another VRRP process runs", || self.node.count_log("Startup complete") > starts);
    }

    pub(super) fn unblock(&self) {
        fs::write(self.directory().join("go"), "").unwrap();
    }

    /// Returns the states for which the scripts of the instance and of the group have finished.
    pub(super) fn finished(&self) -> [String; 2] {
        let read = |kind| fs::read_to_string(self.directory().join(kind)).unwrap_or_default();
        ["INSTANCE", "GROUP"].map(|kind| read(kind).trim().replace('\n', " "))
    }

    /// Waits until the scripts for exactly `states` have finished, for both the instance and the group.
    pub(super) fn wait_for(&self, states: &str) {
        self.node.host().wait(LIMIT, || self.finished() == [states; 2]);
        assert_eq!(self.finished(), [states; 2]);
        self.lab.assert_holds(Duration::from_millis(500), "no other script runs", || {
            self.finished() == [states; 2]
        });
    }
}
