//! A running cluster, with the operations and queries of the tests.

mod supervisor;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_control::Outcome;
use vrrpd_control::moves::{MoveKind, MoveRequest};
use vrrpd_control::nodes::NodeReport;
use vrrpd_model::config::Prefix;
use vrrpd_model::units::{IfName, Instant, Rank};
use vrrpd_proto::engine::{CommandInfo, OperatorAction, OperatorCommand};
use vrrpd_proto::health::Code;
use vrrpd_proto::vrrp::AdminState;
use vrrpd_simulate::lan::{Interface, Lan, Machine, Random};

use self::supervisor::{RESTART_TIME, Task};
use super::daemon::Daemon;
use super::layout::{CROSSED_VIP, INSTANCE, Layout, Ranking};
use super::site::{PollFault, Site};
use super::timeline::{Lapses, Timeline};
use super::{FIRST, SECOND};
use crate::balance::harness::model;
use crate::forecast::config::node_address;
use crate::vrrp::agent_faults::log;
use crate::vrrp::harness::conf::{ms, secs};

/// The resolution of everything but the engines, which run at their exact deadlines.
const TICK: Duration = ms(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Interruption {
    Upgrade,
    VrrpCrash,
    Restart,
}

impl Interruption {
    pub(crate) const ALL: [Self; 3] = [Self::Upgrade, Self::VrrpCrash, Self::Restart];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Service {
    Up,
    Hung,
    Dead,
}

/// An interruption that a test has caused.
#[derive(Clone, Copy)]
pub(super) struct Incident {
    pub(super) node: usize,
    pub(super) interruption: Interruption,
    /// How long after the start of the last automatic switchover it has happened.
    pub(super) delay: Duration,
}

pub(crate) struct Cluster {
    pub(crate) site: Site,
    layout: Layout,
    lan: Lan<Timeline>,
    daemons: Vec<Daemon>,
    /// What is to happen later, with its time and node.
    tasks: Vec<(Instant, usize, Task)>,
    last_id: u32,
    outcomes: BTreeMap<u32, Outcome>,
    /// The node that has started each automatic switchover.
    failovers: Vec<usize>,
    last_failover: Instant,
    incidents: Vec<Incident>,
    tolerated: Lapses,
    trace: Vec<String>,
}

impl Cluster {
    /// Runs until the first node is MASTER, and has answered the probes of the others.
    pub(super) fn start(layout: Layout) -> Self {
        let mut cluster = Self::new(layout);
        let elected = if layout.ranking == Ranking::PeerOnHold { SECOND } else { FIRST };
        cluster.start_daemon(elected);
        cluster.wait_for(secs(10), "the first election", |cluster| cluster.holders() == [elected]);
        for node in (0..layout.nodes).filter(|node| *node != elected) {
            cluster.start_daemon(node);
        }
        cluster.run_for(secs(4));

        if elected != FIRST {
            let id = cluster.command(elected, MoveKind::Switchover);
            assert!(cluster.outcome(id).is_success());
        }
        cluster.run_for(secs(1));
        cluster.run_up_to(secs(2));
        assert_eq!(cluster.holder(), FIRST);
        cluster.lan.observer.begin(cluster.lan.now(), &layout.vips(), FIRST);
        cluster.note("the test begins");
        cluster
    }

    fn new(layout: Layout) -> Self {
        let mut machines = Vec::new();
        for node in 0..layout.nodes {
            let addresses = vec![Prefix::new(node_address(node), 24).unwrap()];
            let interface = Interface { name: IfName::new("eth0").unwrap(), segment: 0, addresses };
            machines.push(Machine { model: model(&layout.text(node)), interfaces: vec![interface] });
        }
        let mut lan = Lan::new(machines, layout.random_seed, Timeline::default()).unwrap();
        lan.lateness = ms(1);
        lan.network.is_tapped = true;

        let hosts = lan.hosts().iter().enumerate();
        let daemons = hosts.map(|(node, host)| Daemon::start(lan.now(), node, host.model())).collect();
        Self {
            site: Site::default(),
            layout,
            lan,
            daemons,
            tasks: Vec::new(),
            last_id: 0,
            outcomes: BTreeMap::new(),
            failovers: Vec::new(),
            last_failover: Instant::ZERO,
            incidents: Vec::new(),
            tolerated: Lapses::default(),
            trace: Vec::new(),
        }
    }

    pub(crate) fn run_for(&mut self, time: Duration) {
        let end = self.lan.now() + time;
        while self.lan.now() < end {
            self.tick();
        }
    }

    /// Runs for a random time.
    pub(crate) fn run_up_to(&mut self, limit: Duration) {
        let time = self.lan.random.up_to(limit);
        self.run_for(time);
    }

    /// Runs until `is_reached`, and panics if that takes longer than `limit`.
    #[track_caller]
    pub(crate) fn wait_for(&mut self, limit: Duration, what: &str, is_reached: impl Fn(&Self) -> bool) {
        let end = self.lan.now() + limit;
        while !is_reached(self) {
            assert!(self.lan.now() < end, "waited {limit:?} in vain for {what}");
            self.tick();
        }
    }

    /// Waits until `node` is the only holder of all VIPs.
    #[track_caller]
    pub(crate) fn wait_for_holder(&mut self, limit: Duration, node: usize) {
        self.wait_for(limit, &format!("the move to node {node}"), |cluster| cluster.holders() == [node]);
    }

    /// Sends the command for a verified move, and returns its ID.
    pub(crate) fn command(&mut self, node: usize, kind: MoveKind) -> u32 {
        let action = match kind {
            MoveKind::Switchover => OperatorAction::SwitchOver { release: false },
            MoveKind::MaintenanceOn => OperatorAction::EnterMaintenance { release: false, force: false },
            MoveKind::SwitchoverBack => OperatorAction::Return,
            MoveKind::MaintenanceOff => OperatorAction::LeaveMaintenance,
            MoveKind::Failover => panic!("no command starts an automatic switchover"),
        };
        self.send(node, action, Some(kind))
    }

    /// Runs `maintenance off --force`, whose move is not verified.
    pub(crate) fn force_end_of_maintenance(&mut self, node: usize) {
        self.send(node, OperatorAction::LeaveMaintenance, None);
    }

    /// Runs `maintenance pause` on every node.
    pub(crate) fn pause(&mut self) {
        for node in 0..self.layout.nodes {
            let id = self.send(node, OperatorAction::Pause, None);
            assert!(self.outcome(id).is_success());
        }
    }

    fn send(&mut self, node: usize, action: OperatorAction, kind: Option<MoveKind>) -> u32 {
        self.note(&format!("{action:?} on node {node}"));
        self.last_id += 1;
        let names = vec![INSTANCE.to_owned()];
        let info = CommandInfo { is_pause: action == OperatorAction::Pause, ..CommandInfo::default() };
        let command = OperatorCommand { id: self.last_id, names, action, info: Arc::new(info) };
        let request = MoveRequest { command, kind, to: None, is_forced: kind.is_none() };
        self.daemons[node].moves.begin(self.lan.now(), request);
        self.last_id
    }

    pub(crate) fn has_outcome(&self, id: u32) -> bool {
        self.outcomes.contains_key(&id)
    }

    /// Waits for the reply to a command.
    #[track_caller]
    pub(crate) fn outcome(&mut self, id: u32) -> Outcome {
        self.wait_for(secs(60), "the reply", |cluster| cluster.has_outcome(id));
        self.outcomes[&id].clone()
    }

    pub(crate) fn interrupt(&mut self, node: usize, interruption: Interruption) {
        self.note(&format!("{interruption:?} of node {node}"));
        self.incidents.push(Incident { node, interruption, delay: self.lan.now().since(self.last_failover) });
        match interruption {
            Interruption::Upgrade => self.schedule(Duration::ZERO, node, Task::Upgrade),
            Interruption::VrrpCrash => self.kill_vrrp_process(node),
            Interruption::Restart => {
                self.stop(node);
                self.schedule(RESTART_TIME, node, Task::Start);
            }
        }
    }

    pub(crate) fn stop(&mut self, node: usize) {
        self.lan.stop(node).unwrap();
        self.tasks.retain(|(_, of, _)| *of != node);
    }

    /// Freezes the machine for `time`. Its clock continues.
    pub(crate) fn freeze(&mut self, node: usize, time: Duration) {
        self.note(&format!("node {node} freezes for {time:?}"));
        self.lan.suspend(node).unwrap();
        self.schedule(time, node, Task::Wake);
    }

    /// Sets the state of the node's service, which both its `probe` and the clients meet.
    pub(crate) fn set_service(&mut self, node: usize, service: Service) {
        self.note(&format!("the service of node {node} is {service:?}"));
        for check in self.layout.checks() {
            self.lan.set_check(node, &check, service == Service::Up).unwrap();
        }
        self.lan.set_probes_time_out(node, service == Service::Hung).unwrap();
        if service == Service::Up {
            self.site.failing.remove(&node);
        } else {
            self.site.failing.insert(node);
        }
    }

    pub(crate) fn random(&mut self) -> &mut Random {
        &mut self.lan.random
    }

    pub(crate) fn now(&self) -> Instant {
        self.lan.now()
    }

    pub(crate) fn is_running(&self, node: usize) -> bool {
        self.engine(node).is_some() && !self.lan.hosts()[node].is_stopping()
    }

    /// Returns the rank of the instance with the client probe.
    pub(crate) fn rank(&self, node: usize) -> Rank {
        self.engine(node).unwrap().instances().next().unwrap().election().conditions().rank
    }

    /// Returns the nodes that have the VIP of the instance which prefers the second node.
    pub(crate) fn crossed_holders(&self) -> Vec<usize> {
        self.lan.holders(CROSSED_VIP).iter().map(|holder| holder.host).collect()
    }

    /// Applies or removes an input policy of drop, which lets only the replies to the node's own polls pass.
    pub(crate) fn set_firewall(&mut self, node: usize, drops: bool) {
        self.note(&format!("the firewall of node {node} drops: {drops}"));
        let peers = (0..self.layout.nodes).filter(|peer| *peer != node);
        if drops {
            self.site.broken.insert(node);
            self.site.polls.extend(peers.map(|peer| ((peer, node), PollFault::Blocked)));
            self.lan.network.firewalls.push(node);
        } else {
            self.site.broken.remove(&node);
            self.site.polls.retain(|(_, polled), _| *polled != node);
            self.lan.network.firewalls.retain(|other| *other != node);
        }
    }

    /// Opens a client's connection to the holder, which keeps its drain from ending.
    pub(crate) fn connect_client(&mut self) {
        let vip = self.layout.vips()[0];
        self.lan.add_client(vip, Vec::new());
        self.lan.resolve(vip);
        self.run_for(TICK);
        self.lan.connect(vip).unwrap();
    }

    /// Allows a VIP to be on no node for this much longer than in a manual switchover.
    pub(crate) fn tolerate_gap(&mut self, time: Duration) {
        self.tolerated.on_none = time;
    }

    /// Allows a VIP to be on two nodes for this much longer than in a manual switchover.
    pub(crate) fn tolerate_overlap(&mut self, time: Duration) {
        self.tolerated.on_two = time;
    }

    pub(crate) fn layout(&self) -> Layout {
        self.layout
    }

    /// Returns the nodes that have any VIP of the instance with the client probe, or of its sync group.
    pub(crate) fn holders(&self) -> Vec<usize> {
        let hosts = self.lan.hosts();
        (0..hosts.len()).filter(|node| hosts[*node].addresses().any(|vip| vip != CROSSED_VIP)).collect()
    }

    #[track_caller]
    pub(crate) fn holder(&self) -> usize {
        let holders = self.holders();
        assert_eq!(holders.len(), 1, "the VIPs are on {holders:?}");
        holders[0]
    }

    /// Returns the nodes that have held the VIP since the test began, in order.
    pub(crate) fn path(&self) -> &[usize] {
        self.lan.observer.path()
    }

    /// Returns the node that has started each automatic switchover.
    pub(crate) fn failovers(&self) -> &[usize] {
        &self.failovers
    }

    /// Returns how often the first node has run `notify_drain` since the test began.
    pub(crate) fn drain_scripts(&self) -> usize {
        self.lan.observer.drain_scripts()
    }

    pub(crate) fn is_draining(&self, node: usize) -> bool {
        self.lan.hosts()[node].has_drain_state() && !self.holders().contains(&node)
    }

    pub(crate) fn is_paused(&self, node: usize) -> bool {
        self.lan.hosts()[node].admin_states().iter().any(|(_, admin)| admin.is_pause())
    }

    pub(crate) fn admin_state(&self, node: usize) -> AdminState {
        let states = self.lan.hosts()[node].admin_states().iter();
        states.map(|(_, admin)| admin.state).max().unwrap_or_default()
    }

    pub(crate) fn warns(&self, node: usize, code: Code) -> bool {
        self.daemons[node].moves.problems().iter().any(|problem| problem.code() == code)
    }

    pub(crate) fn report(&self, node: usize) -> NodeReport {
        self.daemons[node].report(self.lan.now(), self.engine(node).unwrap())
    }

    pub(super) fn is_executing(&self, node: usize) -> bool {
        !self.daemons[node].awaiting_vrrp.is_empty()
    }

    pub(super) fn lapses(&self) -> Lapses {
        self.lan.observer.lapses(self.lan.now())
    }

    pub(super) fn tolerated_lapses(&self) -> Lapses {
        self.tolerated
    }

    pub(super) fn incidents(&self) -> &[Incident] {
        &self.incidents
    }

    pub(crate) fn note(&mut self, text: &str) {
        self.trace.push(format!("{:9.2} {text}", self.lan.now().since(Instant::ZERO).as_secs_f64()));
    }

    fn note_log(&mut self) {
        for line in log::take() {
            self.note(&line);
        }
    }
}

impl Drop for Cluster {
    #[allow(clippy::print_stdout, reason = "the trace explains a failure")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{:?}\n{}", self.layout, self.trace.join("\n"));
        }
    }
}
