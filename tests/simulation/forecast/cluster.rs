//! Runs the cluster of a scenario.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_control::nodes::NodeView;
use vrrpd_model::config::Prefix;
use vrrpd_model::units::IfName;
use vrrpd_proto::engine::{OperatorAction, OperatorCommand, ServiceAction};
use vrrpd_proto::takeover::services::Task;
use vrrpd_simulate::lan::{AgentBehavior, HostState, Interface, Lan, Machine};

use super::clients::Clients;
use super::config::{CHECK, NodeConfig, REAL_SERVER, SERVICE, node_address};
use super::control::Control;
use super::scenario::{Command, Fault, Scenario};
use crate::balance::harness::{Harness, model};
use crate::vrrp::harness::conf::{ms, secs};

/// The time in which every real server is checked twice. A checker process has a clock of its own.
const TWO_CHECKS: Duration = secs(11);
const FORCE_MAINTENANCE: OperatorAction = OperatorAction::EnterMaintenance { release: true, force: true };

/// What a command has done.
#[derive(Debug)]
pub(super) struct Outcome {
    /// The nodes that had any VIP before the command.
    pub(super) holders_before: Vec<usize>,
    pub(super) holders_after: Vec<usize>,
    /// Whether everything that was served before the command is served in the end.
    pub(super) is_served: bool,
    pub(super) outage: Duration,
}

pub(super) struct Cluster<'a> {
    scenario: &'a Scenario,
    lan: Lan<Clients<'a>>,
    controls: Vec<Control>,
    /// The checker process of each node, if there are virtual servers.
    checkers: Vec<Harness>,
}

impl<'a> Cluster<'a> {
    /// Starts all nodes, and runs until they have elected a master and polled each other.
    pub(super) fn start(scenario: &'a Scenario) -> Self {
        let mut cluster = Self::new(scenario);
        for node in 0..scenario.layout.nodes() {
            cluster.lan.start(node).unwrap();
            if scenario.command == (Command::MaintenanceOff { node }) {
                cluster.send(node, FORCE_MAINTENANCE, scenario.layout.unit());
            }
        }
        cluster.settle();
        cluster.poll();
        cluster
    }

    fn new(scenario: &'a Scenario) -> Self {
        let mut machines = Vec::new();
        let mut controls = Vec::new();
        let mut checkers = Vec::new();
        for node in 0..scenario.layout.nodes() {
            let text = NodeConfig::new(scenario, node).text();
            let model = model(&text);
            let addresses = vec![Prefix::new(node_address(node), 24).unwrap()];
            controls.push(Control::new(node, &model));
            machines
                .push(Machine { model, interfaces: vec![Interface { name: eth0(), segment: 0, addresses }] });
            if scenario.layout.has_servers {
                checkers.push(Harness::new(&text));
            }
        }

        let mut lan = Lan::new(machines, scenario.seed, Clients::connect(scenario, &[])).unwrap();
        lan.lateness = ms(1);
        lan.network.is_tapped = true;
        Self { scenario, lan, controls, checkers }
    }

    /// Returns the nodes that have any VIP.
    pub(super) fn holders(&self) -> Vec<usize> {
        let hosts = self.lan.hosts();
        (0..hosts.len()).filter(|node| hosts[*node].addresses().next().is_some()).collect()
    }

    /// Returns what `node` knows about the cluster, or `None` if its daemon is not running.
    pub(super) fn views(&self, node: usize) -> Option<Vec<NodeView>> {
        if self.lan.hosts()[node].state() != HostState::Running {
            return None;
        }
        Some(self.controls[node].views())
    }

    pub(super) fn execute(mut self, node: usize, action: OperatorAction) -> Outcome {
        let holders_before = self.holders();
        self.lan.observer = Clients::connect(self.scenario, self.lan.hosts());
        self.send(node, action, self.scenario.layout.unit());
        self.settle();

        let clients = &self.lan.observer;
        Outcome {
            holders_before,
            holders_after: self.holders(),
            is_served: clients.are_served(),
            outage: clients.outage(),
        }
    }

    /// Applies the fault, and runs until it has taken effect and the nodes have polled each other again.
    pub(super) fn inject_fault(&mut self) {
        let node = self.scenario.faulty_node;
        match self.scenario.fault {
            Fault::FailingCheck | Fault::FailingWeightedCheck => {
                self.lan.set_check(node, CHECK, false).unwrap()
            }
            Fault::LinkDown => self.lan.set_link(node, &eth0(), false).unwrap(),
            Fault::Firewall => self.lan.network.firewalls.push(node),
            Fault::Maintenance => self.send(node, FORCE_MAINTENANCE, self.scenario.layout.unit()),
            Fault::Stopped => self.lan.stop(node).unwrap(),
            Fault::PowerLoss => self.lan.crash(node).unwrap(),
            Fault::BrokenService => {
                self.lan.set_agent(node, SERVICE, Task::Start, AgentBehavior::Fails).unwrap();
                self.lan.end_service(node, SERVICE).unwrap();
            }
            Fault::UnmanagedService => {
                self.send(node, OperatorAction::Service(ServiceAction::Unmanage), SERVICE)
            }
            Fault::EtcdUnreachable => self.lan.etcd.cut.push(node),
            Fault::RealServersUnreachable => self.checkers[node].fails(&format!("{REAL_SERVER}:80")),
            // The other faults are in the configuration.
            _ => return,
        }
        self.settle();
        self.poll();
    }

    fn send(&mut self, node: usize, action: OperatorAction, name: &str) {
        let command = OperatorCommand { id: 1, names: vec![name.to_owned()], action, info: Arc::default() };
        self.lan.send_command(node, command).unwrap();
    }

    /// Runs for longer than two elections, plus `preempt_delay` or the timeouts of the lease and the services.
    fn settle(&mut self) {
        let layout = &self.scenario.layout;
        let margin = if layout.has_lease || layout.has_services { 25 } else { 12 };
        self.lan.run_for(secs(8 * layout.advert_int + margin));
    }

    /// Delivers each node's report to the others, as over a separate management network.
    fn poll(&mut self) {
        for checker in &mut self.checkers {
            checker.run_for(TWO_CHECKS);
        }

        for (node, host) in self.lan.hosts().iter().enumerate() {
            let reply = if host.state() == HostState::Running {
                self.controls[node].refresh(
                    self.lan.now(),
                    host.engine().unwrap(),
                    self.checkers.get_mut(node),
                );
                Ok(self.controls[node].report())
            } else {
                Err("connection refused".to_owned())
            };
            for (peer, control) in self.controls.iter().enumerate() {
                if peer != node {
                    control.record(self.lan.now(), node, reply.clone());
                }
            }
        }
    }
}

fn eth0() -> IfName {
    IfName::new("eth0").unwrap()
}
