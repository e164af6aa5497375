//! A running cluster, and how events are applied to it.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Model, Prefix};
use vrrpd_model::units::{IfName, Instant};
use vrrpd_plan::Plan;
use vrrpd_proto::engine::{OperatorAction as Command, OperatorCommand};
use vrrpd_proto::vrrp::{AdminState, State};
use vrrpd_simulate::lan::{AgentBehavior, HostState, Interface, Lan, Machine};

use super::events::{Approach, Change, Event, Loader, TASKS, Target};
use super::invariants::{Invariants, Rule, sole_active_node};
use super::layout::{Layout, TRACKED_FILE, WEIGHTED_FILE};
use super::preview::preview;
use super::rollout::{Instruction, Rollout};
use super::settings::{Edit, Protection, Revision, Settings, own_address};
use crate::vrrp::harness::conf::{ms, secs};
use crate::vrrp::harness::models::address;

/// Minimum time between two simulated crashes of the etcd client process. More frequent ones would lose the lease.
const STORE_CRASH_INTERVAL: Duration = secs(5);
/// Time between two steps of a [`Rollout`].
const ROLLOUT_INTERVAL: Duration = ms(250);

pub(super) struct Cluster<'a> {
    layout: &'a Layout,
    /// The running configuration of each node.
    settings: Vec<Settings>,
    rollout: Rollout,
    lan: Lan<Invariants>,
    next_store_crash: Instant,
}

impl<'a> Cluster<'a> {
    /// Starts all nodes at the same time.
    pub(super) fn new(layout: &'a Layout, is_traced: bool) -> Self {
        let machines = (0..layout.nodes()).map(|node| machine(layout, node)).collect();
        let mut lan = Lan::new(machines, layout.network_seed(), Invariants::new(layout, is_traced)).unwrap();
        lan.lateness = ms(1);
        lan.network.jitter = ms(1);
        let settings = vec![layout.initial(); layout.nodes()];
        let mut cluster =
            Self { layout, settings, rollout: Rollout::default(), lan, next_store_crash: Instant::ZERO };
        for node in 0..layout.nodes() {
            cluster.repair_agents(node);
            cluster.lan.start(node).unwrap();
        }
        cluster.lan.run_for(secs(5));
        cluster
    }

    pub(super) fn run_for(&mut self, time: Duration) {
        let end = self.lan.now() + time;
        while self.rollout.current().is_some() && self.lan.now() < end {
            self.advance_rollout();
            self.lan.run_until(end.min(self.lan.now() + ROLLOUT_INTERVAL));
        }
        self.lan.run_until(end);
        self.lan.observer.check_notifications(self.lan.hosts());
    }

    /// Applies a fault or command to its target node, unless it is impossible in the node's current state.
    pub(super) fn apply(&mut self, Event { target, change }: Event) {
        let node = match target {
            Target::Master => self.lan.observer.last_master(),
            Target::Node(node) => node,
        };
        if !self.is_possible(node, change) {
            return;
        }
        let now = self.lan.now();
        self.lan.observer.record_change(now, node, change);
        let lan = &mut self.lan;
        match change {
            Change::Agent(service, task, behavior) => lan.set_agent(node, service, task, behavior).unwrap(),
            Change::RepairAgents => self.repair_agents(node),
            Change::FenceAgents(behavior) => lan.fence_agents = behavior,
            Change::ServiceExits(service) => lan.end_service(node, service).unwrap(),
            Change::RemoveVip => lan.remove_address(node, address(51)).unwrap(),
            Change::TrackScript { passes } => lan.set_check(node, "check", passes).unwrap(),
            Change::TrackFile { passes } => lan.set_file(node, TRACKED_FILE, i32::from(!passes)).unwrap(),
            Change::WeightedFile { passes } => lan.set_file(node, WEIGHTED_FILE, i32::from(!passes)).unwrap(),
            Change::Command(task) => self.send(node, task, vec![self.settings[node].takeover().to_owned()]),
            Change::Edit(edit, loader, approach) => self.begin_edit(node, edit, loader, approach),
            Change::KillDaemon => lan.kill_daemon(node).unwrap(),
            Change::Upgrade => lan.upgrade(node).unwrap(),
            Change::KillWorker(delay) => {
                lan.kill_worker(node).unwrap();
                lan.run_for(delay);
                // Unless the node has been fenced meanwhile.
                if lan.hosts()[node].state() == HostState::WorkerDead {
                    lan.respawn_worker(node).unwrap();
                }
            }
            Change::KillSupervisor => lan.kill_supervisor(node).unwrap(),
            Change::KillStoreProcess => {
                self.next_store_crash = now + STORE_CRASH_INTERVAL;
                lan.kill_etcd_client(node).unwrap();
            }
            Change::Shutdown => lan.stop(node).unwrap(),
            Change::PowerLoss => {
                lan.crash(node).unwrap();
                self.repair_agents(node);
            }
            Change::Start => lan.start(node).unwrap(),
        }
    }

    fn send(&mut self, node: usize, action: Command, names: Vec<String>) {
        let is_master =
            self.lan.hosts()[node].engine().unwrap().instances().any(|one| one.state() == State::Master);
        let now = self.lan.now();
        let id = self.lan.observer.record_command(now, node, action, is_master);
        self.lan.send_command(node, OperatorCommand { id, names, action, info: Arc::default() }).unwrap();
    }

    fn begin_edit(&mut self, node: usize, edit: Edit, loader: Loader, approach: Approach) {
        let (model, plan) = self.preview(node, edit);
        let is_rejected = plan.rejection.is_some();
        let is_loaded = match approach {
            Approach::Blind => !is_rejected,
            Approach::Procedure => false,
            Approach::IgnoreRejection => true,
        };
        // Only the services may differ between the nodes for long.
        if approach == Approach::Procedure || !(is_rejected || matches!(edit, Edit::Services(_))) {
            let nodes: Vec<usize> = (node..self.layout.nodes()).chain(0..node).collect();
            let master = self.lan.observer.last_master();
            self.rollout = Rollout::new(&plan.procedure, &Instruction::Load(edit, loader), &nodes, master);
        }
        if is_loaded {
            self.load(node, edit, loader, model, &plan);
        }
    }

    fn advance_rollout(&mut self) {
        let Some((node, instruction)) = self.rollout.current().cloned() else { return };
        self.apply(Event { target: Target::Node(node), change: Change::Start });
        if !self.is_idle(node) || self.rollout.complete_command(&self.lan.hosts()[node]) {
            return;
        }
        let now = self.lan.now();
        self.lan.observer.note(now, node, || format!(">>> rollout: {instruction:?}"));
        match instruction {
            Instruction::Run(command, names) => {
                self.send(node, command, names);
                self.rollout.record_attempt();
            }
            Instruction::Load(edit, loader) => {
                let (model, plan) = self.preview(node, edit);
                if plan.rejection.is_none() {
                    self.load(node, edit, loader, model, &plan);
                }
            }
        }
    }

    fn preview(&mut self, node: usize, edit: Edit) -> (Model, Plan) {
        let model = self.layout.model(node, self.settings[node].edited(edit));
        let (now, plan) = (self.lan.now(), preview(&self.lan.hosts()[node], &model));
        self.lan.observer.note(now, node, || format!("plan: {:?} {:?}", plan.rejection, plan.impacts));
        (model, plan)
    }

    fn load(&mut self, node: usize, edit: Edit, loader: Loader, model: Model, plan: &Plan) {
        let is_settled = self.lan.observer.is_settled(self.lan.now(), self.lan.hosts());
        let running = self.lan.hosts()[node].model().clone();
        self.lan.observer.record_plan(node, plan, &running, is_settled);
        self.settings[node] = self.settings[node].edited(edit);
        self.rollout.record_load(node);
        match loader {
            Loader::Reload => self.lan.reload(node, model).unwrap(),
            Loader::Upgrade => self.lan.upgrade_to(node, model).unwrap(),
        }
    }

    /// Whether the daemon runs and has answered all commands. The supervisor defers an upgrade until then.
    fn is_idle(&self, node: usize) -> bool {
        let host = &self.lan.hosts()[node];
        host.state() == HostState::Running && !host.is_stopping() && !self.lan.observer.has_open_command(node)
    }

    fn is_possible(&self, node: usize, change: Change) -> bool {
        let host = &self.lan.hosts()[node];
        let is_up = host.state() == HostState::Running && !host.is_stopping();
        match change {
            Change::Agent(..)
            | Change::RepairAgents
            | Change::FenceAgents(_)
            | Change::RemoveVip
            | Change::TrackScript { .. }
            | Change::TrackFile { .. }
            | Change::WeightedFile { .. }
            | Change::PowerLoss => true,
            Change::ServiceExits(service) => host.is_running(service),
            // The operator finishes one task before the next.
            Change::Command(_) | Change::Edit(..) if self.rollout.current().is_some() => false,
            Change::Command(_)
            | Change::Edit(_, Loader::Reload, _)
            | Change::KillSupervisor
            | Change::Shutdown => is_up,
            // Only fencing stops the services of a node without any vrrpd process.
            Change::KillDaemon => is_up && self.settings[node].protection() == Protection::Fence,
            Change::KillWorker(_) => host.state() == HostState::Running && !host.is_unsupervised(),
            Change::Upgrade | Change::Edit(_, Loader::Upgrade, _) => self.is_idle(node),
            Change::KillStoreProcess => is_up && self.lan.now() >= self.next_store_crash,
            Change::Start => host.state() != HostState::Running,
        }
    }

    fn repair_agents(&mut self, node: usize) {
        let all = self
            .layout
            .services()
            .iter()
            .flat_map(|name| TASKS.map(|task| (*name, task, AgentBehavior::Works)));
        for (service, task, behavior) in all.chain(self.layout.behaviors().iter().copied()) {
            self.lan.set_agent(node, service, task, behavior).unwrap();
        }
    }

    /// Ends all faults, and asserts that one node has all VIPs and services within `limit` and keeps them for
    /// `stable_for`.
    pub(super) fn recover(&mut self, limit: Duration, stable_for: Duration) {
        let repairs = [
            Change::RepairAgents,
            Change::FenceAgents(AgentBehavior::Works),
            Change::TrackScript { passes: true },
            Change::TrackFile { passes: true },
            Change::WeightedFile { passes: true },
        ];
        for node in 0..self.layout.nodes() {
            for change in repairs {
                self.apply(Event { target: Target::Node(node), change });
            }
        }
        self.finish_rollout(limit);
        let deadline = self.lan.now() + limit;
        let mut stable: Option<(usize, Instant)> = None;
        loop {
            (0..self.layout.nodes()).for_each(|node| self.return_to_service(node));
            self.run_for(secs(1));
            let now = self.lan.now();
            let active = sole_active_node(self.lan.hosts());
            stable = stable.filter(|(node, _)| Some(*node) == active).or(active.map(|node| (node, now)));
            let is_answering = (0..self.layout.nodes()).any(|node| self.lan.observer.has_open_command(node));
            match stable {
                // `switchover --back` waits long for a takeover that a changed priority has cancelled.
                Some(_) if is_answering && now < deadline => {}
                Some((_, since)) if now.since(since) >= stable_for => {
                    return self.lan.observer.finish();
                }
                None if now > deadline => {
                    let detail = format!("no node runs everything alone {limit:?} after the last fault");
                    self.lan.observer.fail(Rule::Recovers, detail);
                }
                Some(_) | None => {}
            }
        }
    }

    fn finish_rollout(&mut self, limit: Duration) {
        let deadline = self.lan.now() + limit;
        while let Some(step) = self.rollout.current() {
            if self.lan.now() > deadline {
                self.lan.observer.fail(Rule::ProcedureCompletes, format!("{step:?} has no effect"));
            }
            self.run_for(secs(1));
        }
    }

    /// Acts as an operator would: starts a node that is off, and then restores its original services or
    /// ends its maintenance.
    fn return_to_service(&mut self, node: usize) {
        let target = Target::Node(node);
        self.apply(Event { target, change: Change::Start });
        let host = &self.lan.hosts()[node];
        if self.settings[node].revision() != Revision::Original {
            self.apply(Event { target, change: Change::reload(Revision::Original) });
        } else if host.admin_states().iter().any(|(_, ordered)| ordered.state == AdminState::Maintenance) {
            self.apply(Event { target, change: Change::Command(Command::LeaveMaintenance) });
        }
    }
}

/// Returns a node with an interface on each of two network segments.
fn machine(layout: &Layout, node: usize) -> Machine {
    let interface = |segment| Interface {
        name: IfName::new(&format!("eth{segment}")).unwrap(),
        segment,
        addresses: vec![Prefix::new(own_address(node, segment), 24).unwrap()],
    };
    Machine { model: layout.model(node, layout.initial()), interfaces: vec![interface(0), interface(1)] }
}
