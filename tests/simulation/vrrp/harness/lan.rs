//! A simulated LAN with one virtual router that checks the invariants after every event.

use std::cell::Cell;
use std::net::IpAddr;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use vrrpd_model::config::Prefix;
use vrrpd_model::units::{IfName, Instant, MacAddr, Priority};
use vrrpd_proto::engine::{Action, Engine};
use vrrpd_proto::vrrp::{self, NoticeKind, State};
use vrrpd_simulate::lan::{self, Host, HostState, Interface, Machine, Network, Observer, Packet};

use super::action_trace;
use super::conf::{Conf, own_address};
use super::down_timer::ReceivedAdvert;
use super::invariants::{Cause, Record, Step};
use super::trace::{ActionKind, Trace};

/// Index of the simulated Ethernet segment to which all nodes are connected.
const SEGMENT: usize = 0;

/// A transition of a node to MASTER.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Claim {
    pub(crate) at: Instant,
    pub(crate) node: usize,
}

/// An advert that a node sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sent {
    pub(crate) at: Instant,
    pub(crate) node: usize,
    pub(crate) priority: u8,
}

/// The configuration of a node, and the state that the invariant checks keep for it.
pub(crate) struct Node {
    pub(crate) conf: Conf,
    pub(crate) record: Record,
    /// Whether the node's track script succeeds.
    script_good: bool,
    /// The node's next election deadline, as of its last event.
    election_deadline: Option<Instant>,
}

/// Observes the simulation: records what the nodes did, and checks each event against the invariants.
pub(crate) struct Monitor {
    pub(crate) nodes: Vec<Node>,
    /// Whether adverts and VIP announcements are recorded in [`Self::sent`] and [`Self::announced`].
    pub(crate) records: bool,
    pub(crate) sent: Vec<Sent>,
    pub(crate) claims: Vec<Claim>,
    /// Every gratuitous ARP or unsolicited neighbour advertisement, as time, node and address.
    pub(crate) announced: Vec<(Instant, usize, IpAddr)>,
    /// Number of events that the engines have handled.
    pub(crate) events: u64,
    seed: u64,
    /// How late a simulated daemon may handle a timer without violating the invariants.
    pub(crate) lateness: Duration,
    /// Whether the packet being injected is invalid and must have no effect.
    is_injecting_invalid: bool,
    trace: Trace,
    actions: Vec<ActionKind>,
    /// Since when two masters that can reach each other have both stayed MASTER.
    split_brain_since: Cell<Option<Instant>>,
}

/// The simulated LAN. It dereferences to its [`Monitor`].
pub(crate) struct Lan {
    sim: lan::Lan<Monitor>,
}

impl Deref for Lan {
    type Target = Monitor;
    fn deref(&self) -> &Monitor {
        &self.sim.observer
    }
}

impl DerefMut for Lan {
    fn deref_mut(&mut self) -> &mut Monitor {
        &mut self.sim.observer
    }
}

impl Lan {
    /// Creates a LAN whose nodes are all powered off.
    pub(crate) fn off(seed: u64, confs: impl IntoIterator<Item = Conf>) -> Self {
        let confs: Vec<Conf> = confs.into_iter().collect();
        let machine = |(node, conf): (usize, &Conf)| {
            let own = own_address(conf.family, node);
            let addresses = vec![Prefix::new(own, if own.is_ipv4() { 24 } else { 64 }).unwrap()];
            let interfaces = vec![Interface { name: eth0(), segment: SEGMENT, addresses }];
            Machine { model: conf.model(node, confs.len()), interfaces }
        };
        let machines = confs.iter().enumerate().map(machine).collect();
        let node = |conf| Node { conf, record: Record::new(), script_good: true, election_deadline: None };
        let monitor = Monitor {
            nodes: confs.into_iter().map(node).collect(),
            records: true,
            sent: Vec::new(),
            claims: Vec::new(),
            announced: Vec::new(),
            events: 0,
            seed,
            lateness: Duration::ZERO,
            is_injecting_invalid: false,
            trace: Trace::default(),
            actions: Vec::new(),
            split_brain_since: Cell::new(None),
        };
        Self { sim: lan::Lan::new(machines, seed, monitor).unwrap() }
    }

    /// Creates a LAN and starts all nodes at once.
    pub(crate) fn new(seed: u64, confs: impl IntoIterator<Item = Conf>) -> Self {
        let mut lan = Self::off(seed, confs);
        (0..lan.nodes.len()).for_each(|node| lan.start(node));
        lan
    }

    pub(crate) fn now(&self) -> Instant {
        self.sim.now()
    }

    pub(crate) fn host(&self, node: usize) -> &Host {
        &self.sim.hosts()[node]
    }

    pub(crate) fn network(&mut self) -> &mut Network {
        &mut self.sim.network
    }

    pub(crate) fn rng(&mut self) -> &mut lan::Random {
        &mut self.sim.random
    }

    /// Sets the maximum random delay with which daemons wake for a timer.
    pub(crate) fn set_lateness(&mut self, lateness: Duration) {
        self.sim.lateness = lateness;
        self.lateness = lateness;
    }

    /// Powers a node on and starts its daemon.
    pub(crate) fn start(&mut self, node: usize) {
        self.trace_note(node, "starts");
        let now = self.now();
        let Node { conf, record, .. } = &mut self.nodes[node];
        record.quiet_until = now + conf.startup_delay;
        record.notified = None;
        self.sim.start(node).unwrap();
        self.connectivity_changed();
    }

    /// Cuts a node's power, and returns the current time.
    pub(crate) fn crash(&mut self, node: usize) -> Instant {
        self.trace_note(node, "crashes");
        self.nodes[node].record = Record::new();
        self.sim.crash(node).unwrap();
        self.connectivity_changed();
        self.now()
    }

    /// Kills the VRRP process. Its addresses stay in the kernel.
    pub(crate) fn kill_worker(&mut self, node: usize) {
        self.trace_note(node, "its worker dies");
        self.nodes[node].record.state = None;
        self.sim.kill_worker(node).unwrap();
        self.connectivity_changed();
    }

    /// Starts a replacement for a killed VRRP process.
    pub(crate) fn respawn_worker(&mut self, node: usize) {
        self.trace_note(node, "has a new worker");
        self.nodes[node].record.quiet_until = self.now();
        self.sim.respawn_worker(node).unwrap();
        self.connectivity_changed();
    }

    /// Pauses the daemon, as SIGSTOP does.
    pub(crate) fn pause(&mut self, node: usize) {
        self.trace_note(node, "is paused");
        self.sim.pause(node).unwrap();
        self.connectivity_changed();
    }

    /// Resumes a paused daemon, as SIGCONT does.
    pub(crate) fn wake(&mut self, node: usize) {
        self.trace_note(node, "goes on");
        self.nodes[node].record.woke = true;
        self.sim.wake(node).unwrap();
        self.connectivity_changed();
    }

    /// Suspends the machine.
    pub(crate) fn suspend(&mut self, node: usize) {
        self.trace_note(node, "is suspended");
        self.sim.suspend(node).unwrap();
        self.connectivity_changed();
    }

    /// Resumes a simulated node after a system suspend that lasted for `time`.
    pub(crate) fn resume(&mut self, node: usize, time: Duration) {
        self.trace_note(node, "wakes up");
        let record = &mut self.nodes[node].record;
        if let Some(turn) = &mut record.down_timer {
            turn.postpone(time);
        }
        record.woke = true;
        self.sim.wake(node).unwrap();
        self.connectivity_changed();
    }

    /// Stops the daemon as SIGTERM does, and returns the current time.
    pub(crate) fn stop(&mut self, node: usize) -> Instant {
        self.sim.stop(node).unwrap();
        self.connectivity_changed();
        self.now()
    }

    pub(crate) fn reload(&mut self, node: usize, conf: Conf) {
        let model = conf.model(node, self.nodes.len());
        self.nodes[node].conf = conf;
        self.sim.reload(node, model).unwrap();
    }

    pub(crate) fn set_link(&mut self, node: usize, up: bool) {
        self.trace_note(node, if up { "link comes up" } else { "link goes down" });
        self.sim.set_link(node, &eth0(), up).unwrap();
        self.connectivity_changed();
    }

    pub(crate) fn toggle_link(&mut self, node: usize) {
        self.set_link(node, !is_up(self.host(node)));
    }

    pub(crate) fn restore_link(&mut self, node: usize) {
        if !is_up(self.host(node)) {
            self.set_link(node, true);
        }
    }

    /// Changes the MAC address of the node's interface.
    pub(crate) fn change_mac(&mut self, node: usize) {
        self.sim.set_mac(node, &eth0(), MacAddr([2, 0, 0, 0, 0, 99])).unwrap();
    }

    /// Sets the result of future runs of the node's track script.
    pub(crate) fn set_script(&mut self, node: usize, good: bool) {
        self.nodes[node].script_good = good;
        if self.nodes[node].conf.script.is_some() {
            self.sim.set_check(node, "check", good).unwrap();
        }
    }

    pub(crate) fn toggle_script(&mut self, node: usize) {
        self.set_script(node, !self.nodes[node].script_good);
    }

    /// Removes a VIP, as another program would.
    pub(crate) fn remove_address(&mut self, node: usize, address: IpAddr) {
        self.sim.remove_address(node, address).unwrap();
    }

    /// Delivers a packet to one node immediately, bypassing the network.
    pub(crate) fn inject(&mut self, to: usize, packet: Packet) {
        if let Some(listen) = self.host(to).listens().first().copied() {
            self.sim.inject(to, listen, packet).unwrap();
        }
    }

    /// Delivers an invalid packet to one node immediately, and checks that it has no effect.
    pub(crate) fn inject_invalid(&mut self, to: usize, packet: Packet) {
        self.is_injecting_invalid = true;
        self.inject(to, packet);
        self.is_injecting_invalid = false;
    }

    pub(crate) fn cut(&mut self, from: usize, to: usize) {
        self.sim.network.cut(SEGMENT, from, to);
    }

    /// Partitions the network, so that nodes reach each other only within the same element of `islands`.
    pub(crate) fn partition(&mut self, islands: &[&[usize]]) {
        self.sim.network.partition(SEGMENT, islands);
    }

    pub(crate) fn heal(&mut self) {
        self.sim.network.heal();
    }

    /// Restarts the split brain timer. Must be called after a change to the network.
    pub(crate) fn connectivity_changed(&mut self) {
        self.split_brain_since.set(None);
        self.update_split_brain(self.now(), self.sim.hosts(), &self.sim.network);
    }

    pub(crate) fn run_for(&mut self, time: Duration) {
        self.sim.run_for(time);
    }

    pub(crate) fn run_until(&mut self, end: Instant) {
        self.sim.run_until(end);
    }

    /// Returns the nodes that are MASTER, running and connected.
    pub(crate) fn masters(&self) -> Vec<usize> {
        masters(self.sim.hosts())
    }

    pub(crate) fn state(&self, node: usize) -> Option<State> {
        state(self.host(node))
    }

    pub(crate) fn states(&self) -> Vec<Option<State>> {
        self.sim.hosts().iter().map(state).collect()
    }

    pub(crate) fn priority(&self, node: usize) -> Option<Priority> {
        priority(self.host(node))
    }

    /// Fails the test, printing the random seed, the state of each node and the trace of the simulation.
    pub(crate) fn fail(&self, why: &str) -> ! {
        self.abort(self.now(), self.sim.hosts(), why)
    }

    pub(crate) fn expect(&self, holds: bool, what: &str) {
        if !holds {
            self.fail(what);
        }
    }

    fn trace_note(&mut self, node: usize, what: &'static str) {
        let now = self.now();
        self.trace.note(now, node, what);
    }
}

impl Monitor {
    pub(crate) fn claims_since(&self, since: Instant) -> Vec<Claim> {
        self.claims.iter().filter(|claim| claim.at >= since).copied().collect()
    }

    /// Returns the adverts that `node` has sent since `since`, as time offset and priority.
    pub(crate) fn sent_since(&self, node: usize, since: Instant) -> Vec<(Duration, u8)> {
        let those = self.sent.iter().filter(|sent| sent.node == node && sent.at >= since);
        those.map(|sent| (sent.at.since(since), sent.priority)).collect()
    }

    fn abort(&self, now: Instant, hosts: &[Host], why: &str) -> ! {
        let states: Vec<_> = hosts.iter().map(state).collect();
        panic!("seed {}, at {now}: {why}\n{states:?}\n{}", self.seed, self.trace)
    }

    fn record(&mut self, seen: &lan::Step<'_>) {
        let (at, node) = (seen.at, seen.host);
        let priorities = self.actions.iter().filter_map(|action| match action {
            ActionKind::Send(priority) => Some(*priority),
            _ => None,
        });
        self.sent.extend(priorities.map(|priority| Sent { at, node, priority }));
        for action in seen.actions {
            if let Action::Vrrp(_, vrrp::Action::Announce { addresses, repeat }) = action {
                let round = addresses.iter().map(|announced| (at, node, announced.address));
                let times = usize::try_from(*repeat).unwrap();
                self.announced.extend(round.cycle().take(addresses.len() * times));
            }
        }
    }

    fn check(&mut self, seen: &lan::Step<'_>, cause: Cause) {
        let (node, host) = (seen.host, &seen.hosts[seen.host]);
        let Node { record, conf, .. } = &mut self.nodes[node];
        let step = Step {
            now: seen.at,
            cause,
            node,
            conf,
            after: state(host),
            priority: priority(host).map_or(0, Priority::get),
            actions: &self.actions,
            host,
            deadline: election_deadline(host),
            lateness: self.lateness,
        };
        if let Err(why) = record.check_and_update(&step) {
            self.abort(seen.at, seen.hosts, &format!("node {node}: {why}"));
        }
    }

    /// Starts or clears the split brain timer, which runs while two masters can reach each other.
    fn update_split_brain(&self, now: Instant, hosts: &[Host], network: &Network) {
        let masters = masters(hosts);
        let hear_each_other =
            |a: usize, b: usize| network.reaches(SEGMENT, a, b) && network.reaches(SEGMENT, b, a);
        let has_split_brain = masters
            .iter()
            .enumerate()
            .any(|(index, &a)| masters[index + 1..].iter().any(|&b| hear_each_other(a, b)));
        self.split_brain_since.set(has_split_brain.then(|| self.split_brain_since.get().unwrap_or(now)));
    }

    fn check_split_brain(&self, seen: &lan::Step<'_>) {
        let Some(since) = self.split_brain_since.get().filter(|_| seen.network.loss == 0) else { return };
        let longest = self.nodes.iter().map(|node| node.conf.interval.duration()).max().unwrap_or_default();
        // One interval for the next advert, and one more if a stalled master listens first.
        let limit = longest * 2 + seen.network.delay + seen.network.jitter + self.lateness;
        if seen.at.since(since) > limit {
            self.abort(seen.at, seen.hosts, "a split brain persists although the masters reach each other");
        }
    }

    /// Converts a simulator event into the form that the invariant checks use.
    fn cause(&self, seen: &lan::Step<'_>) -> Cause {
        match seen.cause {
            lan::Cause::Start => Cause::Start,
            lan::Cause::Resume => Cause::Resume,
            lan::Cause::Due => Cause::Due,
            lan::Cause::Packet { packet, waited, .. } => Cause::Received(ReceivedAdvert {
                source: packet.source,
                priority: packet.advert.priority.byte(),
                interval: packet.advert.interval,
                is_invalid: self.is_injecting_invalid,
                has_other_vips: !packet
                    .advert
                    .addresses
                    .iter()
                    .eq(self.nodes[seen.host].conf.virtual_addresses()),
                waited,
            }),
            lan::Cause::Link(link) if link.up => Cause::LinkUp,
            lan::Cause::Link(_) => Cause::LinkDown,
            lan::Cause::Address(_) => Cause::Address,
            lan::Cause::AddressGone(_) => Cause::AddressGone,
            lan::Cause::NeighborMessage => Cause::NeighborMessage,
            lan::Cause::Suspend => Cause::Slept,
            lan::Cause::Check { passed: true, .. } => Cause::ScriptPassed,
            lan::Cause::Check { passed: false, .. } => Cause::ScriptFailed,
            lan::Cause::Reload => Cause::Reload,
            lan::Cause::Stop => Cause::Stop,
            lan::Cause::Setup
            | lan::Cause::Session { .. }
            | lan::Cause::File
            | lan::Cause::Service
            | lan::Cause::Tapped
            | lan::Cause::Drain
            | lan::Cause::Etcd
            | lan::Cause::Command
            | lan::Cause::LinkGone
            | lan::Cause::RoutingGone => {
                self.abort(seen.at, seen.hosts, "an event for a feature that no node uses")
            }
        }
    }
}

impl Observer for Monitor {
    fn observe(&mut self, seen: &lan::Step<'_>) {
        action_trace::record(seen);
        if matches!(seen.cause, lan::Cause::Setup) {
            assert!(seen.actions.is_empty(), "acted before the start");
            return;
        }
        self.events += 1;
        let (node, host) = (seen.host, &seen.hosts[seen.host]);
        let cause = self.cause(seen);
        self.actions.clear();
        self.actions.extend(without_copies(seen.actions).map(ActionKind::from_action));
        let (before, after) = (self.nodes[node].record.state, state(host));
        self.trace.record_event(seen.at, node, cause, after, &self.actions, host.deadline());
        if self.records {
            self.record(seen);
        }
        if host.state() == HostState::Stopped {
            if !(seen.actions.is_empty() && host.deadline().is_none()) {
                self.abort(seen.at, seen.hosts, "a stopped engine acted");
            }
        } else if !(cause == Cause::Due
            && self.actions.is_empty()
            && !seen.actions.is_empty()
            && self.nodes[node].election_deadline.is_none_or(|turn| turn > seen.at))
        {
            // Skipped only if the engine woke just to report the end of a conflict.
            self.check(seen, cause);
        }
        self.nodes[node].election_deadline = election_deadline(host);
        if before != after {
            if after == Some(State::Master) && cause != Cause::Resume {
                self.claims.push(Claim { at: seen.at, node });
            }
            self.update_split_brain(seen.at, seen.hosts, seen.network);
        }
        self.check_split_brain(seen);
    }
}

/// Returns the state of the host's only instance, or `None` without an engine or an instance.
fn state(host: &Host) -> Option<State> {
    host.engine().and_then(|engine| engine.instances().next()).map(|instance| instance.state())
}

fn priority(host: &Host) -> Option<Priority> {
    let instances = host.engine().into_iter().flat_map(Engine::instances);
    instances.map(|instance| instance.election().priority()).next()
}

fn is_up(host: &Host) -> bool {
    host.links().all(|link| link.up)
}

fn masters(hosts: &[Host]) -> Vec<usize> {
    let serves =
        |host: &Host| host.state() == HostState::Running && is_up(host) && state(host) == Some(State::Master);
    (0..hosts.len()).filter(|node| serves(&hosts[*node])).collect()
}

fn eth0() -> IfName {
    IfName::new("eth0").unwrap()
}

/// Returns the host's next deadline, ignoring the timer for the end of a conflict, which does not affect the
/// election.
fn election_deadline(host: &Host) -> Option<Instant> {
    let (due, engine) = (host.deadline()?, host.engine()?);
    let first = engine.deadline()?;
    let ends = engine.instances().filter_map(vrrp::Instance::conflict_deadline).min();
    if ends != Some(first) {
        return Some(due);
    }
    let turn = engine.instances().filter_map(vrrp::Instance::deadline).min()?;
    Some(due + turn.since(first))
}

/// Returns the actions that peers can observe. Copies of one advert to several unicast peers count once.
fn without_copies(actions: &[Action]) -> impl Iterator<Item = &Action> {
    let mut last = None;
    actions.iter().filter(move |action| {
        // State saved for a successor and conflict alerts are invisible to peers.
        match action {
            Action::Vrrp(_, vrrp::Action::SaveReplayState(..) | vrrp::Action::Reject(_)) => return false,
            Action::Vrrp(_, vrrp::Action::Notify(notice))
                if matches!(notice.kind, NoticeKind::Conflict { .. }) =>
            {
                return false;
            }
            _ => {}
        }
        let Action::Vrrp(_, vrrp::Action::Send(sent)) = action else { return true };
        last.replace(sent.id) != Some(sent.id)
    })
}
