//! The hosts, the clock and everything that is still to happen.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::engine::{Action, Engine, Event, Listen, ToStore};
use vrrpd_proto::takeover::services::CallId;
use vrrpd_proto::track::Outcome;

use super::host::{Fact, MOST_HOSTS};
use super::patience::longest_wait;
use super::services::Habit;
use super::sessions::{Carried, Ends, ends};
use super::store::Store;
use super::{Cause, Error, History, Host, Life, Machine, Network, Packet, Random, Step, Witness};

/// When a simulation begins: nothing in it is older than its clock.
const BEGINNING: Duration = Duration::from_secs(1_000);
/// What one socket holds before the kernel drops packets.
const SOCKET: usize = 256;

/// Simulated hosts and all that connects them.
pub struct Lan<W = History> {
    /// What happens to packets.
    pub network: Network,
    /// All chance comes from here.
    pub random: Random,
    /// Daemons wake up to this late.
    pub lateness: Duration,
    /// Sees every event.
    pub witness: W,
    /// Where leases are.
    pub store: Store,
    /// What all agents do that are to switch hosts off.
    pub fence_agents: Habit,
    /// How many hosts they have.
    pub shots: u32,
    pub(super) hosts: Vec<Host>,
    pub(super) now: Instant,
    /// When a state or an address changed last, or somebody interfered.
    pub(super) changed: Instant,
    /// Addresses that the event of the moment made a host take and release.
    pub(super) took: Vec<IpAddr>,
    pub(super) released: Vec<IpAddr>,
    /// Of the BFD sessions of each host.
    pub(super) ends: Vec<Ends>,
    queue: BinaryHeap<Reverse<Pending>>,
    order: u64,
    actions: Vec<Action>,
}

/// A host that holds an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holder {
    /// Its number.
    pub host: usize,
    /// Since when.
    pub since: Instant,
}

struct Pending {
    at: Instant,
    order: u64,
    host: usize,
    what: Coming,
}

pub(super) enum Coming {
    /// By this interface.
    Packet(IfIndex, Rc<Packet>),
    Session(Carried),
    Fact(Fact),
    /// A question reaches the store, of which worker, asked at that time of its clock.
    Question(Box<ToStore>, u32, Instant),
    /// The time of an address is over.
    Expiry(IpAddr, IfIndex),
    /// An agent that this worker called has done its work on another host.
    Fence(u32, CallId),
    /// The agent job with this number is finished.
    Agent(u64),
    /// The host is switched on.
    Power,
}

/// What a host does by itself.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Engine(usize),
    Sessions(usize),
}

impl PartialEq for Pending {
    fn eq(&self, other: &Self) -> bool {
        (self.at, self.order) == (other.at, other.order)
    }
}

impl Eq for Pending {}

impl PartialOrd for Pending {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Pending {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.order).cmp(&(other.at, other.order))
    }
}

impl<W: Witness> Lan<W> {
    /// Hosts that are all off, numbered from 0 in their order.
    ///
    /// # Errors
    /// [`Error::TooManyHosts`], or [`Error::SameName`] for two interfaces of a host.
    pub fn new(machines: Vec<Machine>, seed: u64, witness: W) -> Result<Self, Error> {
        if machines.len() > MOST_HOSTS {
            return Err(Error::TooManyHosts(MOST_HOSTS));
        }
        let hosts = machines.into_iter().enumerate().map(|(number, machine)| Host::new(number, machine));
        let hosts: Vec<Host> = hosts.collect::<Result<_, _>>()?;
        let now = Instant::ZERO + BEGINNING;
        Ok(Self {
            network: Network::new(hosts.len()),
            random: Random::new(seed),
            ends: ends(&hosts, &[]),
            lateness: Duration::ZERO,
            witness,
            store: Store::default(),
            fence_agents: Habit::default(),
            shots: 0,
            hosts,
            now,
            changed: now,
            took: Vec::new(),
            released: Vec::new(),
            queue: BinaryHeap::new(),
            order: 0,
            actions: Vec::new(),
        })
    }

    /// The time of the simulation.
    pub fn now(&self) -> Instant {
        self.now
    }

    /// The hosts by their numbers.
    pub fn hosts(&self) -> &[Host] {
        &self.hosts
    }

    /// Who holds an address. There is more than one as long as two masters do not hear each other.
    pub fn holders(&self, address: IpAddr) -> Vec<Holder> {
        let holder = |(host, of): (usize, &Host)| Some(Holder { host, since: of.holds_since(address)? });
        self.hosts.iter().enumerate().filter_map(holder).collect()
    }

    /// Lets time pass until `end`.
    pub fn run_until(&mut self, end: Instant) {
        loop {
            let timer = self.first_timer();
            let coming = self.queue.peek().map(|Reverse(pending)| pending.at);
            // What came in at the same moment is told before a timer.
            match (coming, timer) {
                (Some(at), _) if at <= end && timer.is_none_or(|(due, _)| at <= due) => self.arrivals(),
                (_, Some((due, timer))) if due <= end => {
                    self.now = self.now.max(due);
                    match timer {
                        Timer::Engine(host) => self.tell(host, Cause::Due, Event::Due),
                        Timer::Sessions(host) => self.sessions_due(host),
                    }
                }
                _ => break,
            }
        }
        self.now = self.now.max(end);
    }

    /// Lets that much time pass.
    pub fn run_for(&mut self, time: Duration) {
        self.run_until(self.now + time);
    }

    /// Runs until no state and no address has changed for longer than any host waits for anything, but no longer than
    /// `limit`; answers when the last change was, or `None` when there still are some.
    ///
    /// What is done to [`Self::network`] is no change by itself.
    pub fn settle(&mut self, limit: Duration) -> Option<Instant> {
        let (start, end) = (self.now, self.now + limit);
        let patience = self.hosts.iter().map(|host| longest_wait(host.model())).max().unwrap_or_default();
        loop {
            let calm = self.changed.max(start) + patience;
            if calm <= self.now {
                return Some(self.changed);
            }
            if self.now >= end {
                return None;
            }
            self.run_until(calm.min(end));
        }
    }

    fn first_timer(&self) -> Option<(Instant, Timer)> {
        let timers = |(number, host): (usize, &Host)| {
            let wake = host.wake.filter(|_| host.life == Life::Running);
            let sessions = host.session_deadline().map(|at| (at, Timer::Sessions(number)));
            [wake.map(|(_, at)| (at, Timer::Engine(number))), sessions].into_iter().flatten()
        };
        self.hosts.iter().enumerate().flat_map(timers).min()
    }

    fn arrivals(&mut self) {
        let Some(Reverse(pending)) = self.queue.pop() else { return };
        self.now = self.now.max(pending.at);
        match pending.what {
            Coming::Packet(interface, packet) => self.arrive(pending.host, interface, &packet),
            Coming::Session(carried) => self.session_arrives(pending.host, carried),
            Coming::Fact(fact) => self.happen(pending.host, fact),
            Coming::Question(asked, worker, sent) => self.store_hears(pending.host, &asked, worker, sent),
            Coming::Expiry(address, interface) => self.address_expires(pending.host, address, interface),
            Coming::Fence(worker, id) => self.fence_agent_ends(pending.host, worker, id),
            Coming::Agent(job) => self.finish_job(pending.host, job),
            Coming::Power => self.power_comes(pending.host),
        }
    }

    /// A packet comes in by an interface: each socket that it is for gets it.
    fn arrive(&mut self, host: usize, interface: IfIndex, packet: &Rc<Packet>) {
        if !self.hosts[host].port(interface).is_some_and(|port| port.link.up) {
            return;
        }
        let mut place = 0;
        while let Some(&listen) = self.hosts[host].listens.get(place) {
            if self.hosts[host].hears(listen, interface, packet) {
                self.receive(host, listen, packet);
            }
            place += 1;
        }
    }

    /// A packet is in a socket.
    pub(super) fn receive(&mut self, host: usize, listen: Listen, packet: &Rc<Packet>) {
        let Host { life, packets, .. } = &mut self.hosts[host];
        match life {
            Life::Paused => {
                let there = packets.iter().filter(|(_, of, _)| *of == listen).count();
                if there < SOCKET {
                    packets.push_back((self.now, listen, packet.clone()));
                }
            }
            Life::Running | Life::Stopped => self.tell_packet(host, listen, packet, Duration::ZERO),
            Life::Suspended | Life::Off | Life::WorkerDead => {}
        }
    }

    /// The kernel of a host has something to tell.
    pub(super) fn happen(&mut self, host: usize, fact: Fact) {
        match self.hosts[host].life {
            Life::Paused => self.hosts[host].facts.push_back(fact),
            Life::Running | Life::Stopped => self.tell_fact(host, fact),
            Life::Suspended | Life::Off | Life::WorkerDead => {}
        }
    }

    pub(super) fn tell_packet(&mut self, host: usize, listen: Listen, packet: &Packet, waited: Duration) {
        let cause = Cause::Packet { listen, packet, waited };
        self.tell(host, cause, Event::Packet(listen, packet.datagram(waited)));
    }

    pub(super) fn tell_fact(&mut self, host: usize, fact: Fact) {
        match fact {
            Fact::Link(link) => self.tell(host, Cause::Link(&link), Event::Link(link.clone())),
            Fact::LinkGone(index) => self.tell(host, Cause::LinkGone, Event::LinkGone(index)),
            Fact::Address(told) => self.tell(host, Cause::Address(told.address), Event::Address(told)),
            Fact::AddressGone(told) => {
                self.tell(host, Cause::AddressGone(told.address), Event::AddressGone(told));
            }
            Fact::RoutingGone(gone) => self.tell(host, Cause::RoutingGone, Event::RoutingGone(gone)),
            Fact::Claimed(interface, claim) => {
                self.tell(host, Cause::Announcement, Event::Claimed(interface, claim))
            }
            Fact::CheckEnded(worker, id, script, passed) if worker == self.hosts[host].worker => {
                let outcome = Outcome::Exited(i32::from(!passed));
                let cause = Cause::Check { name: &script.name, passed };
                self.tell(host, cause, Event::ScriptEnded(id, outcome));
            }
            Fact::CheckEnded(..) => {}
            Fact::File(path, value) => self.tell(host, Cause::File, Event::File { path, value }),
            Fact::ServiceEnded(worker, id, result) if worker == self.hosts[host].worker => {
                self.tell(host, Cause::Service, Event::ServiceCalled(id, result));
            }
            Fact::ServiceEnded(..) => {}
            Fact::StoreAnswered(worker, answer) if worker == self.hosts[host].worker => {
                self.tell(host, Cause::Store, Event::StoreAnswered(answer));
            }
            Fact::StoreAnswered(..) => {}
            Fact::FenceEnded(worker, id, outcome) if worker == self.hosts[host].worker => {
                self.tell(host, Cause::Service, Event::ServiceCalled(id, outcome.into()));
            }
            Fact::FenceEnded(..) => {}
        }
    }

    /// Tells one host one thing, does what it orders, and lets the witness look.
    pub(super) fn tell(&mut self, host: usize, cause: Cause<'_>, event: Event<'_>) {
        let Host { engine: Some(engine), asleep, answers, duties, unmanaged, saved, .. } =
            &mut self.hosts[host]
        else {
            return;
        };
        let mut actions = std::mem::take(&mut self.actions);
        engine.handle(self.now - *asleep, event, &mut actions);
        saved.update(engine);
        answers.extend(engine.take_answers());
        if let Some(kept) = engine.take_duties() {
            *duties = kept;
        }
        if let Some(services) = engine.take_unmanaged() {
            *unmanaged = services;
        }
        self.took.clear();
        self.released.clear();
        let mut news = Vec::new();
        for action in &actions {
            self.perform(host, action, &mut news);
        }
        self.plan(host);
        self.witness.saw(&Step {
            at: self.now,
            host,
            cause,
            actions: &actions,
            took: &self.took,
            released: &self.released,
            hosts: &self.hosts,
            network: &self.network,
        });
        actions.clear();
        self.actions = actions;
        if self.hosts[host].is_stopping && self.hosts[host].engine.as_ref().is_some_and(Engine::finished) {
            self.has_stopped(host);
        }
        // The kernel tells of what was put there.
        news.into_iter().for_each(|fact| self.tell_fact(host, fact));
    }

    /// When the daemon will wake: a little late, as on a busy host.
    pub(super) fn plan(&mut self, host: usize) {
        let host = &mut self.hosts[host];
        let deadline = host.engine.as_ref().and_then(Engine::deadline).map(|deadline| deadline + host.asleep);
        if host.wake.map(|(deadline, _)| deadline) != deadline {
            let mut late = || self.random.up_to(self.lateness);
            host.wake = deadline.map(|deadline| (deadline, deadline.max(self.now) + late()));
        }
    }

    pub(super) fn push(&mut self, at: Instant, host: usize, what: Coming) {
        self.order += 1;
        self.queue.push(Reverse(Pending { at, order: self.order, host, what }));
    }
}
