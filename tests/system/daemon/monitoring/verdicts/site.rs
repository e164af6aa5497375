//! A cluster of hosts that run HAProxy and a VRRP daemon. VRRP and the client use `eth0`, and polls use `eth1`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tempfile::TempDir;
use vrrpd_test_support::{command, sandbox};

use super::episodes::Action;
use super::layout::Layout;
use super::observer::{Observer, is_answered};
use crate::harness::cli::{read_socket, run_command};
use crate::harness::lab::Lab;
use crate::harness::namespace::write_sysctl;
use crate::harness::node::{Node, Program};

/// Time limit for anything that is certain to happen.
const LIMIT: Duration = Duration::from_secs(30);
const HAPROXY: &str = "global\n maxconn 50\n nbthread 1\n\
                       frontend web\n mode http\n timeout client 5s\n http-request return status 200\n";
const ALL_ADDRESSES: &str = ":::80 v4v6";
const CHECK: &str = "exec 3<> /dev/tcp/127.0.0.1/80\n";
const FIREWALL: &str =
    "table inet firewall { chain input { type filter hook input priority 0; meta l4proto 112 drop; }; }";
const PORT_FIREWALL: &str =
    "table inet ports { chain input { type filter hook input priority 0; iif != lo tcp dport 80 drop; }; }";

/// What the test has done to a host. The default is a healthy one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Condition {
    pub(super) is_off: bool,
    pub(super) is_in_maintenance: bool,
    pub(super) lacks_service: bool,
    pub(super) is_unplugged: bool,
    pub(super) blocks_adverts: bool,
    pub(super) is_isolated: bool,
    /// The service does not answer on the VIPs, but the node's own check passes.
    pub(super) hides_service: bool,
}

impl Condition {
    pub(super) fn is_healthy(self) -> bool {
        self == Self::default()
    }

    fn after(self, action: Action) -> Self {
        use Action::*;
        match action {
            Boot | ShutDown | CutPower => Self { is_off: action != Boot, lacks_service: false, ..self },
            EnterMaintenance | LeaveMaintenance => {
                Self { is_in_maintenance: action == EnterMaintenance, ..self }
            }
            StopService | StartService => Self { lacks_service: action == StopService, ..self },
            Unplug | Plug => Self { is_unplugged: action == Unplug, ..self },
            BlockAdverts | AllowAdverts => Self { blocks_adverts: action == BlockAdverts, ..self },
            Isolate | Rejoin => Self { is_isolated: action == Isolate, ..self },
            DropPort | BindToOwnAddresses => Self { hides_service: true, ..self },
            AcceptPort | BindToAllAddresses => Self { hides_service: false, ..self },
            Reload | Upgrade | Restart => self,
        }
    }
}

pub(super) struct Site<'l> {
    layout: &'l Layout,
    binary: PathBuf,
    conditions: BTreeMap<usize, Condition>,
    daemons: BTreeMap<usize, Node>,
    services: BTreeMap<usize, Child>,
    failed_command: Option<String>,
    directory: TempDir,
    lab: Lab,
}

impl<'l> Site<'l> {
    /// Creates the hosts, without booting them.
    pub(super) fn new(layout: &'l Layout, binary: &Path) -> Self {
        let lab = Lab::new(layout.nodes().count()).with_second_link();
        lab.add_ipv6_client();
        // No node can observe a stale entry in the client's neighbor cache, so those must expire quickly.
        for family in ["ipv4", "ipv6"] {
            for (name, value) in [
                ("base_reachable_time_ms", "1000"),
                ("delay_first_probe_time", "1"),
                ("retrans_time_ms", "200"),
            ] {
                lab.bridge.inside(|| write_sysctl(&format!("net/{family}/neigh/br0/{name}"), value));
            }
        }
        let directory = sandbox::directory();
        fs::write(directory.path().join("check"), CHECK).unwrap();
        let (conditions, daemons, services, failed_command) = Default::default();
        Self {
            layout,
            binary: binary.to_owned(),
            conditions,
            daemons,
            services,
            failed_command,
            directory,
            lab,
        }
    }

    pub(super) fn lab(&self) -> &Lab {
        &self.lab
    }

    pub(super) fn daemon(&self, node: usize) -> &Node {
        &self.daemons[&node]
    }

    pub(super) fn conditions(&self) -> &BTreeMap<usize, Condition> {
        &self.conditions
    }

    pub(super) fn observer(&self) -> Observer<'l> {
        let daemons = self.daemons.iter().filter(|(node, _)| self.layout.runs_vrrpd(**node));
        Observer::new(
            self.layout,
            &self.lab,
            daemons.map(|(node, daemon)| (*node, read_socket(daemon))).collect(),
        )
    }

    pub(super) fn apply(&mut self, action: Action, node: usize) {
        let host = self.lab.host(node);
        match action {
            Action::Boot => self.boot(node),
            Action::ShutDown => {
                self.daemons[&node].stop(LIMIT);
                self.cut_power(node);
            }
            Action::CutPower => self.cut_power(node),
            Action::Reload => self.command(node, &["reload"]),
            Action::Upgrade => self.command(node, &["upgrade"]),
            Action::Restart => {
                self.daemons[&node].stop(LIMIT);
                self.start_daemon(node);
            }
            Action::EnterMaintenance => self.command(node, &["maintenance", "on", "--all"]),
            Action::LeaveMaintenance => self.command(node, &["maintenance", "off", "--all"]),
            Action::StopService => self.stop_service(node),
            Action::StartService => self.start_service(node, ALL_ADDRESSES),
            Action::DropPort => self.nft(node, PORT_FIREWALL),
            Action::AcceptPort => self.nft(node, "delete table inet ports"),
            Action::BindToOwnAddresses => {
                self.start_service(node, &format!("127.0.0.1:80,{}:80", self.layout.address(node)));
            }
            Action::BindToAllAddresses => self.start_service(node, ALL_ADDRESSES),
            Action::Unplug => host.unplug(),
            Action::Plug => host.plug(),
            Action::BlockAdverts => self.nft(node, FIREWALL),
            Action::AllowAdverts => self.nft(node, "delete table inet firewall"),
            Action::Isolate => self.lab.bridge.ip(&format!("link set port{node} nomaster")),
            Action::Rejoin => self.lab.bridge.ip(&format!("link set port{node} master br0")),
        }
        let condition = self.conditions.entry(node).or_default();
        *condition = condition.after(action);
    }

    /// Returns the output of a subcommand that has failed since the last call. The episodes run none that should.
    pub(super) fn take_failed_command(&mut self) -> Option<String> {
        self.failed_command.take()
    }

    fn command(&mut self, node: usize, arguments: &[&str]) {
        let (status, output) = run_command(&self.daemons[&node], arguments);
        if status != Some(0) {
            self.failed_command = Some(format!("{arguments:?} failed on lb{node}: {output}"));
        }
    }

    fn nft(&self, node: usize, rules: &str) {
        self.lab.host(node).namespace().inside(|| command::run("nft", &[rules]));
    }

    fn boot(&mut self, node: usize) {
        let host = self.lab.host(node);
        host.plug();
        host.plug_second();
        self.start_service(node, ALL_ADDRESSES);
        self.lab.wait(LIMIT, "the link is up", || host.ip_output("link show eth0").contains("state UP"));
        self.start_daemon(node);
    }

    /// Kills all processes, and removes the state that a host loses with its power.
    fn cut_power(&mut self, node: usize) {
        let host = self.lab.host(node);
        host.kill_all();
        host.unplug();
        host.unplug_second();
        self.stop_service(node);
        self.nft(node, "flush ruleset");
        for vrid in self.layout.vrids() {
            host.output(&format!("ip link delete vmac{vrid}"));
            for vip in self.layout.vips(vrid).iter().filter(|vip| host.has_address(vip)) {
                host.ip(&format!("address delete {vip} dev eth0"));
            }
        }
        for file in ["parent.pid", "vrrp.pid"] {
            let _removed_at_shutdown = fs::remove_file(self.daemons[&node].directory().join(file));
        }
    }

    fn start_daemon(&mut self, node: usize) {
        let is_vrrpd = self.layout.runs_vrrpd(node);
        match self.daemons.get(&node) {
            Some(daemon) if is_vrrpd => daemon.restart_as(&self.binary),
            Some(daemon) => daemon.restart(),
            None => {
                let host = self.lab.host(node);
                let text = self.layout.configuration(node, &self.directory.path().join("check"));
                let daemon = if is_vrrpd {
                    host.start_binary(&self.binary, &text)
                } else {
                    host.start(Program::Peer, &text)
                };
                self.daemons.insert(node, daemon);
            }
        }
    }

    /// Starts HAProxy with the listeners `bind`. A running one is stopped only afterwards, so that no check fails.
    fn start_service(&mut self, node: usize, bind: &str) {
        let file = self.directory.path().join(format!("haproxy{node}.cfg"));
        fs::write(&file, format!("{HAPROXY} bind {bind}\n")).unwrap();
        let mut command = Command::new("haproxy");
        command.args(["-q", "-f"]).arg(file).stdin(Stdio::null());
        let host = self.lab.host(node);
        let child = host.namespace().inside(|| command.spawn()).expect("haproxy is installed");
        let owner = format!("pid={},", child.id());
        self.lab.wait(LIMIT, "HAProxy listens", || host.output("ss -Hltnp").contains(&owner));
        self.stop_service(node);
        self.services.insert(node, child);
        self.lab.wait(LIMIT, "HAProxy responds", || is_answered(&self.lab.bridge, self.layout.address(node)));
    }

    fn stop_service(&mut self, node: usize) {
        if let Some(mut child) = self.services.remove(&node) {
            child.kill().and_then(|()| child.wait()).unwrap();
        }
    }
}
