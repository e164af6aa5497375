//! A cluster with a random configuration, and how events are applied to it.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{OperatorAction as Command, OperatorCommand};
use vrrpd_proto::takeover::services::Task;
use vrrpd_proto::vrrp::AdminState;
use vrrpd_simulate::lan::{AgentBehavior, HostState, Lan, Random, wire};

use super::events::{Change, Event, Target};
use super::invariants::{Invariants, Rule};
use crate::vrrp::harness::conf::{ms, pick, secs};
use crate::vrrp::harness::models::{address, fenced, instance, model};

pub(super) const TASKS: [Task; 4] = [Task::Probe, Task::Start, Task::Stop, Task::Monitor];
/// Timeout of every agent action. Longer than the master down interval and the lease TTL.
pub(super) const AGENT_TIMEOUT: Duration = secs(10);
const SERVICES: [&str; 3] = ["fs", "db", "app"];
const TRACKED_FILE: &str = "/run/standby";
/// Minimum time between two simulated crashes of the etcd client process. More frequent ones would lose the lease.
const STORE_CRASH_INTERVAL: Duration = secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protection {
    None,
    Lease,
    Fence,
}

/// The variant of the test configuration that a simulated reload switches to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Revision {
    Original,
    Timeouts,
    /// The reload changes the `params` of the service with this name.
    Params(&'static str),
    /// The reload removes the service with this name, unless it is the only service.
    Without(&'static str),
}

/// The properties of a simulated cluster that stay the same during a run.
#[derive(Debug)]
pub(super) struct Layout {
    priorities: &'static [u8],
    is_group: bool,
    protection: Protection,
    service_count: usize,
    /// How many services start before the VIP.
    before_vip: usize,
    /// The resource agent actions whose normal behaviour differs from [`AgentBehavior::Works`], by service.
    behaviors: Vec<(&'static str, Task, AgentBehavior)>,
    /// The name of the service that is configured with `on_fail retry`, if any.
    retried: Option<&'static str>,
    network_seed: u64,
}

impl Layout {
    pub(super) fn random(random: &mut Random) -> Self {
        let service_count = 1 + random.below(SERVICES.len());
        let mut behaviors = Vec::new();
        for service in &SERVICES[..service_count] {
            for task in [Task::Start, Task::Stop] {
                let duration = ms(1) + random.up_to(AGENT_TIMEOUT - secs(2));
                match random.below(8) {
                    0 => behaviors.push((*service, task, AgentBehavior::Slow(duration))),
                    1 => behaviors.push((*service, task, AgentBehavior::Delegates(duration))),
                    2 if task == Task::Stop => {
                        behaviors.push((*service, task, AgentBehavior::FailsIfStopped))
                    }
                    _ => {}
                }
            }
        }
        let priorities: [&[u8]; 5] =
            [&[200, 100], &[200, 100], &[100, 100], &[200, 150, 100], &[200, 100, 100]];
        Self {
            priorities: pick(random, &priorities),
            is_group: random.chance(300),
            protection: pick(
                random,
                &[Protection::None, Protection::None, Protection::Lease, Protection::Fence],
            ),
            service_count,
            before_vip: random.below(service_count + 1),
            behaviors,
            retried: Some(pick(random, &SERVICES[..service_count])).filter(|_| random.chance(200)),
            network_seed: random.draw(),
        }
    }

    pub(super) fn nodes(&self) -> usize {
        self.priorities.len()
    }

    pub(super) fn services(&self) -> &'static [&'static str] {
        &SERVICES[..self.service_count]
    }

    pub(super) fn has_fence(&self) -> bool {
        self.protection == Protection::Fence
    }

    pub(super) fn has_strict_stop(&self) -> bool {
        self.behaviors.iter().any(|(.., behavior)| *behavior == AgentBehavior::FailsIfStopped)
    }

    pub(super) fn vips(&self) -> Vec<IpAddr> {
        [51, 52][..=usize::from(self.is_group)].iter().copied().map(address).collect()
    }

    fn takeover(&self) -> &'static str {
        if self.is_group { "group" } else { "VI" }
    }

    fn model(&self, node: usize) -> Model {
        let priority = self.priorities[node];
        let nopreempt = "state BACKUP\nnopreempt\n";
        let tracking = format!("{nopreempt}track_script {{\ncheck\n}}\ntrack_file {{\nstandby\n}}");
        let mut text = format!(
            "vrrp_script check {{\nscript /bin/true\ninterval 1\nfall 1\nrise 1\n}}\n\
             track_file standby {{\nfile {TRACKED_FILE}\nweight 0\n}}\n"
        );
        text += &instance("VI", 51, "eth0", priority, &tracking);
        if self.is_group {
            text += &instance("VJ", 52, "eth0", priority, nopreempt);
            text += "vrrp_sync_group group {\ngroup {\nVI\nVJ\n}\n}\n";
        }
        let timeout = AGENT_TIMEOUT.as_secs();
        for service in self.services() {
            let on_fail = if self.retried == Some(service) { "on_fail retry" } else { "" };
            text += &format!(
                "vrrp_service {service} {{\nagent /agent\nstart_timeout {timeout}\nstop_timeout {timeout}\n\
                 timeout {timeout}\ninterval 4\n{on_fail}\n}}\n"
            );
        }
        let mut order = self.services().to_vec();
        order.insert(self.before_vip, "address");
        let (name, order) = (self.takeover(), order.join("\n"));
        text += &format!("vrrp_takeover {name} {{\nservices {{\n{order}\n}}\nfail_limit 3 60\n}}\n");
        let mut model = model(&text);
        if self.protection != Protection::None {
            let protected = fenced(node, priority).takeovers.remove(0);
            model.takeovers[0].lease = protected.lease;
            model.takeovers[0].fence = protected.fence.filter(|_| self.has_fence());
        }
        model
    }
}

fn revised(mut model: Model, revision: Revision) -> Model {
    let takeover = &mut model.takeovers[0];
    // A node without any service cannot know that its peers have some to wait for.
    let is_only = takeover.services().count() == 1;
    for services in [&mut takeover.above, &mut takeover.below] {
        services.retain(|service| {
            is_only || !matches!(revision, Revision::Without(name) if name == service.name)
        });
        for service in services.iter_mut().map(Arc::make_mut) {
            match revision {
                Revision::Timeouts => {
                    service.interval = secs(2);
                    service.start_timeout += secs(1);
                }
                Revision::Params(name) if name == service.name => {
                    service.params.push(("option".to_owned(), "new".to_owned()));
                }
                Revision::Original | Revision::Params(_) | Revision::Without(_) => {}
            }
        }
    }
    model
}

pub(super) struct Cluster<'a> {
    layout: &'a Layout,
    models: Vec<Model>,
    lan: Lan<Invariants>,
    next_store_crash: Instant,
}

impl<'a> Cluster<'a> {
    /// Starts all nodes at the same time.
    pub(super) fn new(layout: &'a Layout, is_traced: bool) -> Self {
        let models: Vec<Model> = (0..layout.nodes()).map(|node| layout.model(node)).collect();
        let invariants = Invariants::new(layout, is_traced);
        let mut lan = Lan::new(wire(models.clone()).unwrap(), layout.network_seed, invariants).unwrap();
        lan.lateness = ms(1);
        lan.network.jitter = ms(1);
        let mut cluster = Self { layout, models, lan, next_store_crash: Instant::ZERO };
        for node in 0..layout.nodes() {
            cluster.repair_agents(node);
            cluster.lan.start(node).unwrap();
        }
        cluster.lan.run_for(secs(5));
        cluster
    }

    pub(super) fn run_for(&mut self, time: Duration) {
        self.lan.run_for(time);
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
            Change::Command(task) => {
                let number = lan.observer.record_command(node, task);
                let names = vec![self.layout.takeover().to_owned()];
                lan.send_command(
                    node,
                    OperatorCommand { id: number, names, action: task, info: Arc::default() },
                )
                .unwrap();
            }
            Change::Reload(revision) => {
                lan.reload(node, revised(self.models[node].clone(), revision)).unwrap()
            }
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
            | Change::PowerLoss => true,
            Change::ServiceExits(service) => host.is_running(service),
            Change::Command(_) | Change::Reload(_) | Change::KillSupervisor | Change::Shutdown => is_up,
            Change::KillWorker(_) => host.state() == HostState::Running && !host.is_unsupervised(),
            // The supervisor defers an upgrade until commands have been answered.
            Change::Upgrade => is_up && !self.lan.observer.has_open_command(node),
            Change::KillStoreProcess => is_up && self.lan.now() >= self.next_store_crash,
            Change::Start => matches!(host.state(), HostState::Off | HostState::Stopped),
        }
    }

    fn repair_agents(&mut self, node: usize) {
        let all = self
            .layout
            .services()
            .iter()
            .flat_map(|name| TASKS.map(|task| (*name, task, AgentBehavior::Works)));
        for (service, task, behavior) in all.chain(self.layout.behaviors.iter().copied()) {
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
        ];
        for node in 0..self.layout.nodes() {
            for change in repairs {
                self.apply(Event { target: Target::Node(node), change });
            }
        }
        let deadline = self.lan.now() + limit;
        let mut stable: Option<(usize, Instant)> = None;
        loop {
            (0..self.layout.nodes()).for_each(|node| self.return_to_service(node));
            self.run_for(secs(1));
            let now = self.lan.now();
            let active = self.lan.observer.sole_active_node(self.lan.hosts());
            stable = stable.filter(|(node, _)| Some(*node) == active).or(active.map(|node| (node, now)));
            match stable {
                Some((_, since)) if now.since(since) >= stable_for => {
                    return self.lan.observer.finish(self.lan.fence_count);
                }
                None if now > deadline => {
                    let detail = format!("no node runs everything alone {limit:?} after the last fault");
                    self.lan.observer.fail(Rule::Recovers, detail);
                }
                Some(_) | None => {}
            }
        }
    }

    /// Acts as an operator would: starts a node that is off, and then restores its original configuration or
    /// ends its maintenance.
    fn return_to_service(&mut self, node: usize) {
        let target = Target::Node(node);
        self.apply(Event { target, change: Change::Start });
        let host = &self.lan.hosts()[node];
        if host.model().takeovers != self.models[node].takeovers {
            self.apply(Event { target, change: Change::Reload(Revision::Original) });
        } else if host.admin_states().iter().any(|(_, ordered)| ordered.state == AdminState::Maintenance) {
            self.apply(Event { target, change: Change::Command(Command::LeaveMaintenance) });
        }
    }
}
