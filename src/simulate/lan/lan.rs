//! The simulation loop: the hosts, the virtual clock and the queue of future events.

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

/// Initial value of the simulation clock. It is not zero, so that times in the past can be represented.
//=> START_TIME
const BEGINNING: Duration = Duration::from_secs(1_000);
/// Number of packets that a socket queues before the kernel drops more.
const SOCKET: usize = 256;

/// Simulated hosts, the network between them, and an etcd.
pub struct Lan<W = History> {
    /// Delay, loss and partitions of the network.
    pub network: Network,
    /// The only source of randomness in the simulation.
    pub random: Random,
    /// Maximum random delay with which a daemon wakes for a timer.
    pub lateness: Duration,
    /// Is called after every event of every host.
    //=> observer
    pub witness: W,
    /// The simulated etcd.
    pub store: Store,
    /// How all fence agents behave.
    pub fence_agents: Habit,
    /// How many times a fence agent has powered a host off.
    //=> fence_count
    pub shots: u32,
    pub(super) hosts: Vec<Host>,
    pub(super) now: Instant,
    /// Time of the last change of a state or an address, or of the last injected fault.
    pub(super) changed: Instant,
    /// Addresses that the current event has added. The next field has those it has removed.
    //=> added
    pub(super) took: Vec<IpAddr>,
    //=> removed
    pub(super) released: Vec<IpAddr>,
    /// For each host, the other ends of its BFD sessions.
    //=> bfd_peers
    pub(super) ends: Vec<Ends>,
    queue: BinaryHeap<Reverse<Pending>>,
    order: u64,
    actions: Vec<Action>,
}

/// A host that holds an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holder {
    /// Number of the host.
    pub host: usize,
    /// When the host added the address.
    pub since: Instant,
}

struct Pending {
    at: Instant,
    order: u64,
    host: usize,
    what: Coming,
}

//=> Scheduled
pub(super) enum Coming {
    /// An advert arrives on this interface.
    Packet(IfIndex, Rc<Packet>),
    Session(Carried),
    //=> Input
    Fact(Fact),
    /// A request reaches etcd, with the worker that sent it and the send time on that host's clock.
    //=> StoreRequest
    Question(Box<ToStore>, u32, Instant),
    /// The lifetime of an address may have ended.
    Expiry(IpAddr, IfIndex),
    /// A fence agent that this worker called finishes.
    Fence(u32, CallId),
    /// The agent job with this number is finished.
    Agent(u64),
    /// The host is powered on after a reboot by a fence agent.
    Power,
}

/// A timer of the host with this number.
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
    /// Creates a LAN of powered-off hosts, numbered from 0 in the given order.
    ///
    /// # Errors
    /// [`Error::TooManyHosts`], or [`Error::DuplicateInterface`] if two interfaces of a host have the same
    /// name.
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

    /// Returns the current simulation time.
    pub fn now(&self) -> Instant {
        self.now
    }

    /// Returns the hosts, indexed by their numbers.
    pub fn hosts(&self) -> &[Host] {
        &self.hosts
    }

    /// Returns the hosts that have `address`. There are several during a split brain.
    pub fn holders(&self, address: IpAddr) -> Vec<Holder> {
        let holder = |(host, of): (usize, &Host)| Some(Holder { host, since: of.holds_since(address)? });
        self.hosts.iter().enumerate().filter_map(holder).collect()
    }

    /// Runs the simulation until `end`.
    pub fn run_until(&mut self, end: Instant) {
        loop {
            let timer = self.first_timer();
            let coming = self.queue.peek().map(|Reverse(pending)| pending.at);
            // An event that arrives at the same instant as a timer is handled first.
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

    /// Runs the simulation for `time`.
    pub fn run_for(&mut self, time: Duration) {
        self.run_until(self.now + time);
    }

    /// Runs until no state or address has changed for longer than the longest timer of any host, but at most
    /// for `limit`. Returns the time of the last change, or `None` if the hosts did not settle.
    ///
    /// Modifying [`Self::network`] does not count as a change.
    pub fn settle(&mut self, limit: Duration) -> Option<Instant> {
        let (start, end) = (self.now, self.now + limit);
        let quiet_period = self.hosts.iter().map(|host| longest_wait(host.model())).max().unwrap_or_default();
        loop {
            let settled_at = self.changed.max(start) + quiet_period;
            if settled_at <= self.now {
                return Some(self.changed);
            }
            if self.now >= end {
                return None;
            }
            self.run_until(settled_at.min(end));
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

    //=> handle_next_scheduled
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

    /// Delivers a packet that arrived on `interface` to every matching socket.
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

    /// Delivers a packet to one socket, or queues it while the daemon is paused.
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

    /// Delivers an input to the VRRP process, or queues it while the daemon is paused.
    //=> deliver
    pub(super) fn happen(&mut self, host: usize, fact: Fact) {
        match self.hosts[host].life {
            Life::Paused => self.hosts[host].facts.push_back(fact),
            Life::Running | Life::Stopped => self.tell_fact(host, fact),
            Life::Suspended | Life::Off | Life::WorkerDead => {}
        }
    }

    //=> dispatch_packet
    pub(super) fn tell_packet(&mut self, host: usize, listen: Listen, packet: &Packet, waited: Duration) {
        let cause = Cause::Packet { listen, packet, waited };
        self.tell(host, cause, Event::Packet(listen, packet.datagram(waited)));
    }

    //=> dispatch_input
    pub(super) fn tell_fact(&mut self, host: usize, fact: Fact) {
        match fact {
            Fact::Link(link) => self.tell(host, Cause::Link(&link), Event::Link(link.clone())),
            Fact::LinkGone(index) => self.tell(host, Cause::LinkGone, Event::LinkGone(index)),
            Fact::Address(address) => {
                self.tell(host, Cause::Address(address.address), Event::Address(address))
            }
            Fact::AddressGone(address) => {
                self.tell(host, Cause::AddressGone(address.address), Event::AddressGone(address));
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

    /// Passes one event to a host's engine, executes the resulting actions, and calls the observer.
    //=> dispatch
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
        let mut notifications = Vec::new();
        for action in &actions {
            self.perform(host, action, &mut notifications);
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
        // Deliver the kernel's notifications about those actions.
        notifications.into_iter().for_each(|fact| self.tell_fact(host, fact));
    }

    /// Schedules the host's next wake-up, with a random delay as on a busy machine.
    //=> schedule_wake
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
