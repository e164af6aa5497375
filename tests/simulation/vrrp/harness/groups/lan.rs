//! A simulated LAN of sync groups that checks the invariants after every event.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Preemption, Prefix};
use vrrpd_model::units::{IfName, Instant, Priority};
use vrrpd_proto::engine::{Action, Engine};
use vrrpd_proto::vrrp::{self, State};
use vrrpd_simulate::lan::{self, Host, HostState, Interface, Machine, Observer};

use super::super::action_trace;
use super::super::conf::{pick, us};
use super::invariants::{Cause, Record, Step};
use super::{GROUPS, LINKS, is_on, number_in, own_address};

/// Maximum random addition to a packet's transit time.
const JITTER: Duration = Duration::from_millis(2);
/// Number of recent steps that a failure prints.
const TRACE: usize = 60;

pub(super) struct Lan {
    pub(super) sim: lan::Lan<Monitor>,
    /// For each node, whether the track script of each group succeeds.
    script_good: Vec<[bool; GROUPS]>,
}

/// Observes the simulation: keeps the state for each host's invariant checks, and a trace of recent steps.
pub(super) struct Monitor {
    pub(super) events: u64,
    records: Vec<Record>,
    seed: u64,
    trace: VecDeque<String>,
}

impl Lan {
    pub(super) fn new(seed: u64, models: impl Iterator<Item = vrrpd_model::config::Model>) -> Self {
        let machines: Vec<Machine> = models.enumerate().map(machine).collect();
        let nodes = machines.len();
        let records = (0..nodes).map(|_| Record::default()).collect();
        let monitor = Monitor { events: 0, records, seed, trace: VecDeque::new() };
        let mut sim = lan::Lan::new(machines, seed, monitor).unwrap();
        sim.lateness = pick(&mut sim.random, &[Duration::ZERO, us(300), us(3_000)]);
        sim.network.jitter = JITTER;
        let mut lan = Self { sim, script_good: vec![[true; GROUPS]; nodes] };
        (0..nodes).for_each(|node| lan.start(node));
        lan
    }

    pub(super) fn life(&self, node: usize) -> HostState {
        self.sim.hosts()[node].state()
    }

    pub(super) fn start(&mut self, node: usize) {
        self.trace(node, "starts");
        self.sim.observer.records[node].reset();
        self.sim.start(node).unwrap();
    }

    pub(super) fn crash(&mut self, node: usize) {
        self.trace(node, "crashes");
        self.sim.crash(node).unwrap();
    }

    pub(super) fn stop(&mut self, node: usize) {
        self.sim.stop(node).unwrap();
    }

    pub(super) fn pause(&mut self, node: usize) {
        self.trace(node, "is paused");
        self.sim.pause(node).unwrap();
    }

    pub(super) fn wake(&mut self, node: usize) {
        self.trace(node, "goes on");
        self.sim.wake(node).unwrap();
    }

    pub(super) fn kill_worker(&mut self, node: usize) {
        self.trace(node, "its worker dies");
        self.sim.kill_worker(node).unwrap();
    }

    pub(super) fn respawn_worker(&mut self, node: usize) {
        self.trace(node, "has a new worker");
        self.sim.respawn_worker(node).unwrap();
    }

    pub(super) fn toggle_link(&mut self, node: usize, link: usize) {
        let up = !is_up(&self.sim.hosts()[node], link);
        self.trace(node, &format!("eth{link} is {}", if up { "up" } else { "down" }));
        self.sim.set_link(node, &interface(link), up).unwrap();
    }

    pub(super) fn remove_address(&mut self, node: usize, address: IpAddr) {
        self.sim.remove_address(node, address).unwrap();
    }

    pub(super) fn take_routing(&mut self, node: usize, link: usize) {
        let held = self.sim.hosts()[node].routing();
        if let Some(lost) = held.iter().rfind(|held| is_on(held, link)).cloned() {
            self.sim.remove_routing(node, &lost).unwrap();
        }
    }

    pub(super) fn toggle_script(&mut self, node: usize, group: usize) {
        self.set_script(node, group, !self.script_good[node][group]);
    }

    fn set_script(&mut self, node: usize, group: usize, good: bool) {
        self.script_good[node][group] = good;
        let check = format!("check{group}");
        if self.sim.hosts()[node].model().scripts.iter().any(|script| script.name == check) {
            self.sim.set_check(node, &check, good).unwrap();
        }
    }

    /// Reloads the same configuration, optionally with a new priority for the members of one group.
    pub(super) fn reload(&mut self, node: usize, change: Option<(usize, u8)>) {
        let mut model = self.sim.hosts()[node].model().clone();
        for (index, instance) in model.instances.iter_mut().enumerate() {
            if let Some((group, priority)) = change
                && index / (LINKS / GROUPS) == group
                && !instance.priority.is_owner()
            {
                Arc::make_mut(instance).priority = Priority::new(priority).unwrap();
            }
        }
        self.sim.reload(node, model).unwrap();
    }

    /// Repairs all faults.
    pub(super) fn repair(&mut self) {
        self.sim.network.heal();
        self.sim.network.loss = 0;
        for node in 0..self.sim.hosts().len() {
            (0..GROUPS).for_each(|group| self.set_script(node, group, true));
            for link in 0..LINKS {
                if !is_up(&self.sim.hosts()[node], link) {
                    self.toggle_link(node, link);
                }
            }
            match self.life(node) {
                HostState::Off | HostState::Stopped => self.start(node),
                HostState::Paused | HostState::Suspended => self.wake(node),
                HostState::WorkerDead => self.respawn_worker(node),
                HostState::Running => {}
            }
        }
    }

    /// Asserts that each link has exactly one master, and that no backup should have preempted it.
    pub(super) fn expect_one_master_per_group(&self) {
        let hosts = self.sim.hosts();
        let states: Vec<[State; LINKS]> = hosts.iter().map(states).collect();
        let state = |node: usize, link: usize| states[node][link];
        for link in 0..LINKS {
            let is_master = |node: &usize| state(*node, link) == State::Master;
            let masters: Vec<usize> = (0..hosts.len()).filter(is_master).collect();
            let [master] = masters[..] else { self.fail(&format!("one master is needed on link {link}")) };
            let serving = priorities(&hosts[master])[link];
            for (node, host) in hosts.iter().enumerate().filter(|(node, _)| *node != master) {
                if state(node, link) != State::Backup {
                    self.fail(&format!("node {node} is no backup on link {link}"));
                }
                let settings =
                    host.model().instances.iter().find(|one| number_in(&one.name) == link).unwrap();
                if priorities(host)[link] > serving && settings.preemption != Preemption::Never {
                    self.fail(&format!("node {node} should have preempted on link {link}"));
                }
            }
        }
    }

    fn trace(&mut self, node: usize, what: &str) {
        let now = self.sim.now();
        self.sim.observer.push_line(format!("{now} node {node} {what}"));
    }

    fn fail(&self, why: &str) -> ! {
        self.sim.observer.fail(self.sim.now(), why)
    }
}

impl Monitor {
    fn push_line(&mut self, line: String) {
        if self.trace.len() == TRACE {
            self.trace.pop_front();
        }
        self.trace.push_back(line);
    }

    fn trace_step(&mut self, seen: &lan::Step<'_>, cause: Cause) {
        if seen.actions.is_empty() && matches!(cause, Cause::Received { .. } | Cause::Address) {
            return;
        }
        let record = &self.records[seen.host];
        let words: Vec<String> = seen.actions.iter().map(|action| describe(action, record)).collect();
        let states = states(&seen.hosts[seen.host]);
        self.push_line(format!("{} node {} {cause:?}: {words:?} -> {states:?}", seen.at, seen.host));
    }

    fn fail(&self, now: Instant, why: &str) -> ! {
        let trace = self.trace.iter().cloned().collect::<Vec<_>>().join("\n");
        panic!("seed {}, at {now}: {why}\n{trace}", self.seed)
    }
}

impl Observer for Monitor {
    fn observe(&mut self, seen: &lan::Step<'_>) {
        action_trace::record(seen);
        let host = &seen.hosts[seen.host];
        let Some(cause) = Cause::of(&seen.cause) else {
            assert!(seen.actions.is_empty(), "acted before the start");
            return;
        };
        self.events += 1;
        let record = &mut self.records[seen.host];
        record.follow_links(&seen.cause, host);
        if matches!(cause, Cause::Start | Cause::Resume) {
            record.begin(host.engine().unwrap());
        }
        self.trace_step(seen, cause);
        if host.state() == HostState::Stopped {
            if !seen.actions.is_empty() {
                self.fail(seen.at, "a stopped engine acted");
            }
            return;
        }
        let step = Step { now: seen.at, cause, after: states(host), actions: seen.actions, host };
        if let Err(why) = self.records[seen.host].check_and_update(&step) {
            self.fail(seen.at, &format!("node {}: {why}", seen.host));
        }
    }
}

/// Returns the simulated machine of one node, with an interface on each link.
fn machine((node, model): (usize, vrrpd_model::config::Model)) -> Machine {
    let on = |link| {
        let addresses = vec![Prefix::new(own_address(link, node), 24).unwrap()];
        Interface { name: interface(link), segment: link, addresses }
    };
    Machine { model, interfaces: (0..LINKS).map(on).collect() }
}

fn interface(link: usize) -> IfName {
    IfName::new(&format!("eth{link}")).unwrap()
}

fn is_up(host: &Host, link: usize) -> bool {
    host.links().nth(link).is_some_and(|link| link.up)
}

/// Returns the state of each link's instance, or INIT if the host has no engine.
fn states(host: &Host) -> [State; LINKS] {
    let mut states = [State::Init; LINKS];
    for instance in host.engine().into_iter().flat_map(Engine::instances) {
        states[number_in(&instance.settings().name)] = instance.state();
    }
    states
}

fn priorities(host: &Host) -> [u8; LINKS] {
    let mut priorities = [0; LINKS];
    for instance in host.engine().into_iter().flat_map(Engine::instances) {
        priorities[number_in(&instance.settings().name)] = instance.election().priority().get();
    }
    priorities
}

fn describe(action: &Action, record: &Record) -> String {
    let Action::Vrrp(id, order) = action else { return "-".to_owned() };
    let who = record.link_of_instance(*id).map_or("G".to_owned(), |index| format!("V{index}"));
    match order {
        vrrp::Action::Send(sent) => format!("{who} sends {}", sent.advert.priority.byte()),
        vrrp::Action::BlockPackets(_) => format!("{who} blocks"),
        vrrp::Action::UnblockPackets(_) => format!("{who} unblocks"),
        vrrp::Action::AddAddresses(_) => format!("{who} adds"),
        vrrp::Action::RemoveAddresses(_) => format!("{who} removes"),
        vrrp::Action::AddRouting(_) => format!("{who} routes"),
        vrrp::Action::RemoveRouting(_) => format!("{who} stops to route"),
        vrrp::Action::Announce { .. } => format!("{who} announces"),
        vrrp::Action::SaveReplayState(..) => format!("{who} remembers"),
        vrrp::Action::Probe(_) => format!("{who} probes"),
        vrrp::Action::Reject(_) => format!("{who} rejects"),
        vrrp::Action::Notify(notice) => format!("{} {:?}", notice.name, notice.kind),
        other => panic!("no node has `fast_handover`, but {who} returned {other:?}"),
    }
}
