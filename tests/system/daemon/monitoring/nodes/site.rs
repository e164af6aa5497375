//! A cluster with `nodes`. VRRP runs on `eth0`, and the nodes poll each other on `eth1`.
//!
//! Node N is `lbN` and listens at 10.1.0.N:9165. Its instance `web` has the priority 160 - 10 N and tracks the check
//! `haproxy`.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use tempfile::TempDir;

use crate::daemon::notify::fifos::public_directory;
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

/// Time limit for anything that is certain to happen.
pub(super) const LIMIT: Duration = Duration::from_secs(60);
pub(super) const VIP: &str = "10.0.0.100/24";

/// The test network of a cluster, without daemons.
pub(super) struct Site {
    pub(super) lab: Lab,
    count: usize,
    directory: TempDir,
}

impl Site {
    pub(super) fn new(count: usize) -> Self {
        Self::with_other_hosts(count, 0)
    }

    /// Like [`Self::new`], with `others` more hosts that are not listed in `nodes`.
    pub(super) fn with_other_hosts(count: usize, others: usize) -> Self {
        Self { lab: Lab::new(count + others).with_second_link(), count, directory: public_directory() }
    }

    /// Returns the configuration of node `number`, with more lines for `global_defs` and for the instance.
    pub(super) fn configuration(&self, number: usize, global: &str, instance: &str) -> String {
        let nodes: Vec<String> = (1..=self.count).map(|node| format!("10.1.0.{node}:9165")).collect();
        format!(
            "global_defs {{\nrouter_id lb{number}\nvrrp_version 3\nscript_user root\n\
             @vrrpd metrics 10.1.0.{number}:9165\n@vrrpd nodes {}\n{global}\n}}\n\
             vrrp_script haproxy {{\nscript \"/usr/bin/test ! -e {}\"\ninterval 1\ntimeout 30\n}}\n\
             vrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\npriority {}\nadvert_int 1\n\
             track_script {{\nhaproxy\n}}\nvirtual_ipaddress {{\n{VIP}\n}}\n{instance}\n}}\n",
            nodes.join(" "),
            self.file("failed", number).display(),
            160 - 10 * number,
        )
    }

    /// Like [`Self::configuration`], but without the `nodes` line.
    pub(super) fn unpolled_configuration(&self, number: usize, global: &str, instance: &str) -> String {
        self.configuration(number, global, instance).replace("@vrrpd nodes", "# nodes")
    }

    /// Returns the line of `global_defs` for a `notify_alert` script that records its calls on node `number`.
    pub(super) fn alert_script(&self, number: usize) -> String {
        let commands = format!("echo \"$*\" >>{}", self.file("calls", number).display());
        let script = executable(self.directory.path(), &format!("alert{number}"), &commands);
        format!("@vrrpd notify_alert {}", script.display())
    }

    /// Returns one line with the arguments of each call of [`Self::alert_script`].
    pub(super) fn alert_calls(&self, number: usize) -> String {
        fs::read_to_string(self.file("calls", number)).unwrap_or_default()
    }

    #[track_caller]
    pub(super) fn wait_for_alert_calls(&self, number: usize, expected: &str) {
        self.lab.host(number).wait(LIMIT, || self.alert_calls(number).len() >= expected.len());
        assert_eq!(self.alert_calls(number), expected);
    }

    /// Starts node `number`, and waits until `web` has a master: this node if `number` is 1, otherwise another.
    pub(super) fn start(&self, number: usize, configuration: &str) -> Node {
        let node = self.lab.host(number).start(Program::Subject, configuration);
        self.wait_for_election(number, &node);
        node
    }

    pub(super) fn wait_for_election(&self, number: usize, node: &Node) {
        self.lab.wait(LIMIT, "the election is decided", || {
            run_command(node, &["wait", "web", "held", "--timeout", "1"]).0 == Some(0)
                && node.has_address(VIP) == (number == 1)
        });
    }

    /// Makes the check `haproxy` of node `number` fail or succeed.
    pub(super) fn set_check(&self, number: usize, succeeds: bool) {
        let file = self.file("failed", number);
        if succeeds { fs::remove_file(file) } else { fs::write(file, "") }.unwrap();
    }

    /// Adds a firewall rule with `verdict` for the connections to port 80 of node `number`, in the table `inet block`.
    pub(super) fn block_service(&self, number: usize, verdict: &str) {
        self.lab.host(number).output(&format!(
            "nft add table inet block ; add chain inet block in {{ type filter hook input priority 0 ; }} ; \
             add rule inet block in tcp dport 80 {verdict}"
        ));
    }

    /// Returns a path for a file of node `number`, in a directory that all users can read.
    pub(super) fn file(&self, name: &str, number: usize) -> PathBuf {
        self.directory.path().join(format!("{name}{number}"))
    }
}
