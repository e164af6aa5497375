//! A simulated LAN of one virtual router, under the eyes of the referee.

use std::cell::Cell;
use std::net::IpAddr;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use vrrpd::config::model::Prefix;
use vrrpd::units::{IfName, Instant, MacAddr, Priority};
use vrrpd_proto::engine::{Action, Engine};
use vrrpd_proto::vrrp::{self, NoticeKind, State};
use vrrpd_simulate::lan::{self, Host, Interface, Life, Machine, Network, Packet, Witness};

use crate::conf::{Conf, own_address};
use crate::referee::{Cause, Record, Step};
use crate::trace::{Did, Trace};
use crate::turn::Said;

/// The segment that all nodes are on.
const SEGMENT: usize = 0;

/// A node became MASTER.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Claim {
    pub(crate) at: Instant,
    pub(crate) node: usize,
}

/// An advert left a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sent {
    pub(crate) at: Instant,
    pub(crate) node: usize,
    pub(crate) priority: u8,
}

/// What the referee knows of a node.
pub(crate) struct Node {
    pub(crate) conf: Conf,
    pub(crate) record: Record,
    /// Whether the tracked script succeeds.
    script_good: bool,
    /// When its election was to go on, as of its last event.
    turn: Option<Instant>,
}

/// What everybody did, and whether it was right.
pub(crate) struct Book {
    pub(crate) nodes: Vec<Node>,
    /// Whether [`Self::sent`] is filled.
    pub(crate) records: bool,
    pub(crate) sent: Vec<Sent>,
    pub(crate) claims: Vec<Claim>,
    /// Addresses that were announced, by which node and when; filled like [`Self::sent`].
    pub(crate) announced: Vec<(Instant, usize, IpAddr)>,
    /// How many events the engines were told.
    pub(crate) events: u64,
    seed: u64,
    /// How late a timer may be.
    pub(crate) lateness: Duration,
    /// The next packet breaks a rule: nobody may care.
    wrong: bool,
    trace: Trace,
    did: Vec<Did>,
    /// Since when two masters have heard each other without agreeing.
    quarrel: Cell<Option<Instant>>,
}

/// The simulation with its [`Book`], which stands for it wherever something is asked.
pub(crate) struct Lan {
    sim: lan::Lan<Book>,
}

impl Deref for Lan {
    type Target = Book;
    fn deref(&self) -> &Book {
        &self.sim.witness
    }
}

impl DerefMut for Lan {
    fn deref_mut(&mut self) -> &mut Book {
        &mut self.sim.witness
    }
}

impl Lan {
    /// Nodes that are all off.
    pub(crate) fn off(seed: u64, confs: impl IntoIterator<Item = Conf>) -> Self {
        let confs: Vec<Conf> = confs.into_iter().collect();
        let machine = |(node, conf): (usize, &Conf)| {
            let own = own_address(conf.family, node);
            let addresses = vec![Prefix::new(own, if own.is_ipv4() { 24 } else { 64 }).unwrap()];
            let interfaces = vec![Interface { name: eth0(), segment: SEGMENT, addresses }];
            Machine { model: conf.model(node, confs.len()), interfaces }
        };
        let machines = confs.iter().enumerate().map(machine).collect();
        let node = |conf| Node { conf, record: Record::new(), script_good: true, turn: None };
        let book = Book {
            nodes: confs.into_iter().map(node).collect(),
            records: true,
            sent: Vec::new(),
            claims: Vec::new(),
            announced: Vec::new(),
            events: 0,
            seed,
            lateness: Duration::ZERO,
            wrong: false,
            trace: Trace::default(),
            did: Vec::new(),
            quarrel: Cell::new(None),
        };
        Self { sim: lan::Lan::new(machines, seed, book).unwrap() }
    }

    /// Nodes that all start now.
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

    /// Daemons wake up to that much too late.
    pub(crate) fn set_lateness(&mut self, lateness: Duration) {
        self.sim.lateness = lateness;
        self.lateness = lateness;
    }

    /// Power on.
    pub(crate) fn start(&mut self, node: usize) {
        self.say(node, "starts");
        let now = self.now();
        let Node { conf, record, .. } = &mut self.nodes[node];
        record.quiet_until = now + conf.startup_delay;
        record.told = None;
        self.sim.start(node).unwrap();
        self.connectivity_changed();
    }

    /// The host dies: nothing is said, nothing is left.
    pub(crate) fn crash(&mut self, node: usize) -> Instant {
        self.say(node, "crashes");
        self.nodes[node].record = Record::new();
        self.sim.crash(node).unwrap();
        self.connectivity_changed();
        self.now()
    }

    /// The worker process dies; what it put in the kernel stays.
    pub(crate) fn kill_worker(&mut self, node: usize) {
        self.say(node, "its worker dies");
        self.nodes[node].record.state = None;
        self.sim.kill_worker(node).unwrap();
        self.connectivity_changed();
    }

    /// The supervisor starts another worker.
    pub(crate) fn respawn_worker(&mut self, node: usize) {
        self.say(node, "has a new worker");
        self.nodes[node].record.quiet_until = self.now();
        self.sim.respawn_worker(node).unwrap();
        self.connectivity_changed();
    }

    /// Like SIGSTOP.
    pub(crate) fn pause(&mut self, node: usize) {
        self.say(node, "is paused");
        self.sim.pause(node).unwrap();
        self.connectivity_changed();
    }

    /// Like SIGCONT.
    pub(crate) fn wake(&mut self, node: usize) {
        self.say(node, "goes on");
        self.nodes[node].record.woke = true;
        self.sim.wake(node).unwrap();
        self.connectivity_changed();
    }

    /// Closes the lid.
    pub(crate) fn suspend(&mut self, node: usize) {
        self.say(node, "is suspended");
        self.sim.suspend(node).unwrap();
        self.connectivity_changed();
    }

    /// Opens it after that `time`.
    pub(crate) fn resume(&mut self, node: usize, time: Duration) {
        self.say(node, "wakes up");
        let record = &mut self.nodes[node].record;
        record.turn.iter_mut().for_each(|turn| turn.put_off(time));
        record.woke = true;
        self.sim.wake(node).unwrap();
        self.connectivity_changed();
    }

    /// SIGTERM.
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
        self.say(node, if up { "link comes up" } else { "link goes down" });
        self.sim.set_link(node, &eth0(), up).unwrap();
        self.connectivity_changed();
    }

    pub(crate) fn toggle_link(&mut self, node: usize) {
        self.set_link(node, !is_up(self.host(node)));
    }

    pub(crate) fn mend_link(&mut self, node: usize) {
        if !is_up(self.host(node)) {
            self.set_link(node, true);
        }
    }

    /// The link has another link-layer address.
    pub(crate) fn change_mac(&mut self, node: usize) {
        self.sim.set_mac(node, &eth0(), MacAddr([2, 0, 0, 0, 0, 99])).unwrap();
    }

    /// Decides how the tracked script ends from now on.
    pub(crate) fn set_script(&mut self, node: usize, good: bool) {
        self.nodes[node].script_good = good;
        if self.nodes[node].conf.script.is_some() {
            self.sim.set_check(node, "check", good).unwrap();
        }
    }

    pub(crate) fn toggle_script(&mut self, node: usize) {
        self.set_script(node, !self.nodes[node].script_good);
    }

    /// Somebody removes a virtual address by hand.
    pub(crate) fn take_away(&mut self, node: usize, address: IpAddr) {
        self.sim.take_address(node, address).unwrap();
    }

    /// A packet from nowhere arrives at one node now.
    pub(crate) fn inject(&mut self, to: usize, packet: Packet) {
        if let Some(listen) = self.host(to).listens().first().copied() {
            self.sim.inject(to, listen, packet).unwrap();
        }
    }

    /// The same with one that breaks a rule: nobody may care.
    pub(crate) fn inject_wrong(&mut self, to: usize, packet: Packet) {
        self.wrong = true;
        self.inject(to, packet);
        self.wrong = false;
    }

    pub(crate) fn cut(&mut self, from: usize, to: usize) {
        self.sim.network.cut(SEGMENT, from, to);
    }

    /// Only nodes that stand together in one of `islands` reach each other.
    pub(crate) fn partition(&mut self, islands: &[&[usize]]) {
        self.sim.network.partition(SEGMENT, islands);
    }

    pub(crate) fn heal(&mut self) {
        self.sim.network.heal();
    }

    /// After the network was changed by hand.
    pub(crate) fn connectivity_changed(&mut self) {
        self.quarrel.set(None);
        self.look_for_quarrel(self.now(), self.sim.hosts(), &self.sim.network);
    }

    pub(crate) fn run_for(&mut self, time: Duration) {
        self.sim.run_for(time);
    }

    pub(crate) fn run_until(&mut self, end: Instant) {
        self.sim.run_until(end);
    }

    /// Nodes that are MASTER and can act on it.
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

    /// Ends the test with everything that is needed to see why.
    pub(crate) fn fail(&self, why: &str) -> ! {
        self.end(self.now(), self.sim.hosts(), why)
    }

    pub(crate) fn expect(&self, holds: bool, what: &str) {
        if !holds {
            self.fail(what);
        }
    }

    fn say(&mut self, node: usize, what: &'static str) {
        let now = self.now();
        self.trace.say(now, node, what);
    }
}

impl Book {
    pub(crate) fn claims_since(&self, since: Instant) -> Vec<Claim> {
        self.claims.iter().filter(|claim| claim.at >= since).copied().collect()
    }

    /// Adverts of one node since then: when, and with what priority.
    pub(crate) fn sent_since(&self, node: usize, since: Instant) -> Vec<(Duration, u8)> {
        let those = self.sent.iter().filter(|sent| sent.node == node && sent.at >= since);
        those.map(|sent| (sent.at.since(since), sent.priority)).collect()
    }

    fn end(&self, now: Instant, hosts: &[Host], why: &str) -> ! {
        let states: Vec<_> = hosts.iter().map(state).collect();
        panic!("seed {}, at {now}: {why}\n{states:?}\n{}", self.seed, self.trace)
    }

    fn record(&mut self, seen: &lan::Step<'_>) {
        let (at, node) = (seen.at, seen.host);
        let priorities = self.did.iter().filter_map(|did| match did {
            Did::Send(priority) => Some(*priority),
            _ => None,
        });
        self.sent.extend(priorities.map(|priority| Sent { at, node, priority }));
        for action in seen.actions {
            if let Action::Vrrp(_, vrrp::Action::Announce { addresses, repeat }) = action {
                let round = addresses.iter().map(|said| (at, node, said.address));
                let times = usize::try_from(*repeat).unwrap();
                self.announced.extend(round.cycle().take(addresses.len() * times));
            }
        }
    }

    fn judge(&mut self, seen: &lan::Step<'_>, cause: Cause) {
        let (node, host) = (seen.host, &seen.hosts[seen.host]);
        let Node { record, conf, .. } = &mut self.nodes[node];
        let step = Step {
            now: seen.at,
            cause,
            node,
            conf,
            after: state(host),
            own: priority(host).map_or(0, Priority::get),
            did: &self.did,
            host,
            deadline: turn(host),
            lateness: self.lateness,
        };
        if let Err(why) = record.judge(&step) {
            self.end(seen.at, seen.hosts, &format!("node {node}: {why}"));
        }
    }

    /// Two masters that hear each other agree within an advert of the better one.
    fn look_for_quarrel(&self, now: Instant, hosts: &[Host], network: &Network) {
        let masters = masters(hosts);
        let hear_each_other =
            |a: usize, b: usize| network.reaches(SEGMENT, a, b) && network.reaches(SEGMENT, b, a);
        let quarrel = masters
            .iter()
            .enumerate()
            .any(|(place, &a)| masters[place + 1..].iter().any(|&b| hear_each_other(a, b)));
        self.quarrel.set(quarrel.then(|| self.quarrel.get().unwrap_or(now)));
    }

    fn check_quarrel(&self, seen: &lan::Step<'_>) {
        let Some(since) = self.quarrel.get().filter(|_| seen.network.loss == 0) else { return };
        let longest = self.nodes.iter().map(|node| node.conf.interval.duration()).max().unwrap_or_default();
        // One interval to speak, one more where a master listens first.
        let limit = longest * 2 + seen.network.delay + seen.network.jitter + self.lateness;
        if seen.at.since(since) > limit {
            self.end(seen.at, seen.hosts, "two masters hear each other and do not agree");
        }
    }

    /// What the referee has to know of a cause.
    fn cause(&self, seen: &lan::Step<'_>) -> Cause {
        match seen.cause {
            lan::Cause::Start => Cause::Start,
            lan::Cause::Resume => Cause::Resume,
            lan::Cause::Due => Cause::Due,
            lan::Cause::Packet { packet, waited, .. } => Cause::Heard(Said {
                source: packet.source,
                priority: packet.advert.priority.byte(),
                interval: packet.advert.interval,
                wrong: self.wrong,
                waited,
            }),
            lan::Cause::Link(link) if link.up => Cause::LinkUp,
            lan::Cause::Link(_) => Cause::LinkDown,
            lan::Cause::Address(_) => Cause::Address,
            lan::Cause::AddressGone(_) => Cause::AddressGone,
            lan::Cause::Slept => Cause::Slept,
            lan::Cause::Check { passed: true, .. } => Cause::ScriptPassed,
            lan::Cause::Check { passed: false, .. } => Cause::ScriptFailed,
            lan::Cause::Reload => Cause::Reload,
            lan::Cause::Stop => Cause::Stop,
            lan::Cause::Gathering
            | lan::Cause::Session { .. }
            | lan::Cause::File
            | lan::Cause::Service
            | lan::Cause::Announcement
            | lan::Cause::Store
            | lan::Cause::Ordered
            | lan::Cause::LinkGone
            | lan::Cause::RoutingGone => self.end(seen.at, seen.hosts, "told of what no node has"),
        }
    }
}

impl Witness for Book {
    fn saw(&mut self, seen: &lan::Step<'_>) {
        if matches!(seen.cause, lan::Cause::Gathering) {
            assert!(seen.actions.is_empty(), "acted before the start");
            return;
        }
        self.events += 1;
        let (node, host) = (seen.host, &seen.hosts[seen.host]);
        let cause = self.cause(seen);
        self.did.clear();
        self.did.extend(without_copies(seen.actions).map(Did::of));
        let (before, after) = (self.nodes[node].record.state, state(host));
        self.trace.told(seen.at, node, cause, after, &self.did, host.deadline());
        if self.records {
            self.record(seen);
        }
        if host.life() == Life::Stopped {
            if !(seen.actions.is_empty() && host.deadline().is_none()) {
                self.end(seen.at, seen.hosts, "a stopped engine acted");
            }
        } else if !(cause == Cause::Due
            && self.did.is_empty()
            && !seen.actions.is_empty()
            && self.nodes[node].turn.is_none_or(|turn| turn > seen.at))
        {
            // Else it woke only to say that a conflict is over.
            self.judge(seen, cause);
        }
        self.nodes[node].turn = turn(host);
        if before != after {
            if after == Some(State::Master) && cause != Cause::Resume {
                self.claims.push(Claim { at: seen.at, node });
            }
            self.look_for_quarrel(seen.at, seen.hosts, seen.network);
        }
        self.check_quarrel(seen);
    }
}

/// The state of the one instance; `None` without an engine or an instance.
fn state(host: &Host) -> Option<State> {
    host.engine().and_then(|engine| engine.instances().next()).map(|instance| instance.state())
}

fn priority(host: &Host) -> Option<Priority> {
    let instances = host.engine().into_iter().flat_map(Engine::instances);
    instances.map(|instance| instance.priority()).next()
}

fn is_up(host: &Host) -> bool {
    host.links().all(|link| link.up)
}

fn masters(hosts: &[Host]) -> Vec<usize> {
    let serves =
        |host: &Host| host.life() == Life::Running && is_up(host) && state(host) == Some(State::Master);
    (0..hosts.len()).filter(|node| serves(&hosts[*node])).collect()
}

fn eth0() -> IfName {
    IfName::new("eth0").unwrap()
}

/// When an election goes on: that a conflict is over changes none.
fn turn(host: &Host) -> Option<Instant> {
    let (due, engine) = (host.deadline()?, host.engine()?);
    let first = engine.deadline()?;
    let ends = engine.instances().filter_map(vrrp::Instance::conflicts_end_at).min();
    if ends != Some(first) {
        return Some(due);
    }
    let turn = engine.instances().filter_map(vrrp::Instance::deadline).min()?;
    Some(due + turn.since(first))
}

/// What others can notice of these actions; the copies of one advert to several peers count as one.
fn without_copies(actions: &[Action]) -> impl Iterator<Item = &Action> {
    let mut last = None;
    actions.iter().filter(move |action| {
        // What a successor would have to know concerns nobody else, and that nodes disagree is for people.
        match action {
            Action::Vrrp(_, vrrp::Action::Remember(..) | vrrp::Action::Reject(_)) => return false,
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
