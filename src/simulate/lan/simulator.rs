//! The simulation loop: the hosts, the virtual clock and the queue of future events.

mod actions;
mod faults;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::bfd::{self, Arrival, News, Ordered, Sessions};
use vrrpd_proto::engine::{Action, Engine, Event, Listen};
use vrrpd_proto::track::Outcome;

use super::bfd::{Carried, Ends, ends, scope_of};
use super::host::{Fact, MOST_HOSTS};
use super::queue::{Coming, Queue};
use super::settle_time::longest_wait;
use super::{
    Cause, Error, Habit, History, Host, Life, Machine, Network, Packet, Random, Step, Store, Witness,
};

/// Initial value of the simulation clock. It is not zero, so that times in the past can be represented.
//=> START_TIME
const BEGINNING: Duration = Duration::from_secs(1_000);
/// Number of packets that a socket queues before the kernel drops more.
const SOCKET: usize = 256;
/// TTL of a BFD packet that has crossed no router.
//=> SINGLE_HOP_TTL
const UNTOUCHED: u8 = 255;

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
    hosts: Vec<Host>,
    now: Instant,
    /// Time of the last change of a state or an address, or of the last injected fault.
    changed: Instant,
    /// Addresses that the current event has added. The next field has those it has removed.
    //=> added
    took: Vec<IpAddr>,
    //=> removed
    released: Vec<IpAddr>,
    /// For each host, the other ends of its BFD sessions.
    //=> bfd_peers
    ends: Vec<Ends>,
    queue: Queue,
    /// Buffer for the engine's actions, reused between events.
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

/// A timer of the host with this number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Engine(usize),
    Sessions(usize),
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
            ends: ends(&hosts.iter().map(Host::model).collect::<Vec<_>>(), &[]),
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
            queue: Queue::default(),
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
            let coming = self.queue.next_time();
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
        let Some((at, host, event)) = self.queue.pop() else { return };
        self.now = self.now.max(at);
        match event {
            Coming::Packet(interface, packet) => self.arrive(host, interface, &packet),
            Coming::Session(carried) => self.session_arrives(host, carried),
            Coming::Fact(fact) => self.happen(host, fact),
            Coming::Question(asked, worker, sent) => self.store_hears(host, &asked, worker, sent),
            Coming::Expiry(address, interface) => self.address_expires(host, address, interface),
            Coming::Fence(worker, id) => self.fence_agent_ends(host, worker, id),
            Coming::Agent(job) => self.finish_job(host, job),
            Coming::Power => self.power_comes(host),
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
    fn receive(&mut self, host: usize, listen: Listen, packet: &Rc<Packet>) {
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
    fn happen(&mut self, host: usize, fact: Fact) {
        match self.hosts[host].life {
            Life::Paused => self.hosts[host].facts.push_back(fact),
            Life::Running | Life::Stopped => self.tell_fact(host, fact),
            Life::Suspended | Life::Off | Life::WorkerDead => {}
        }
    }

    //=> dispatch_packet
    fn tell_packet(&mut self, host: usize, listen: Listen, packet: &Packet, waited: Duration) {
        let cause = Cause::Packet { listen, packet, waited };
        self.tell(host, cause, Event::Packet(listen, packet.datagram(waited)));
    }

    //=> dispatch_input
    fn tell_fact(&mut self, host: usize, fact: Fact) {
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
    fn tell(&mut self, host: usize, cause: Cause<'_>, event: Event<'_>) {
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
    fn plan(&mut self, host: usize) {
        let host = &mut self.hosts[host];
        let deadline = host.engine.as_ref().and_then(Engine::deadline).map(|deadline| deadline + host.asleep);
        if host.wake.map(|(deadline, _)| deadline) != deadline {
            let mut late = || self.random.up_to(self.lateness);
            host.wake = deadline.map(|deadline| (deadline, deadline.max(self.now) + late()));
        }
    }

    /// Starts the BFD process of a host, or gives it the host's new configuration.
    //=> configure_bfd
    fn speak(&mut self, host: usize) {
        let ends = &self.ends[host];
        let blocks = self.hosts[host].model.bfd_instances.iter();
        let blocks: Vec<BfdInstance> =
            blocks.filter(|session| ends.contains_key(&session.name)).cloned().collect();
        if blocks.is_empty() && self.hosts[host].sessions.is_none() {
            return;
        }
        self.hosts[host].sessions.get_or_insert_default();
        self.order_sessions(host, |sessions, now, out| sessions.end_others(now, &blocks, out));
        let (speaker, random) = (&mut self.hosts[host], &mut self.random);
        let now = self.now - speaker.asleep;
        if let Some(sessions) = &mut speaker.sessions {
            sessions.reload(now, blocks, Vec::new(), || random.draw());
            for index in 0..sessions.all().len() {
                sessions.set_scope(index, Some(scope_of(index)));
            }
        }
    }

    /// Stops the BFD process of a host, which notifies its neighbors.
    //=> stop_bfd
    fn fall_silent(&mut self, host: usize) {
        self.order_sessions(host, |sessions, now, out| sessions.end_others(now, &[], out));
        self.hosts[host].sessions = None;
    }

    /// Pairs the BFD sessions again after a reload.
    fn match_sessions(&mut self) {
        let models: Vec<_> = self.hosts.iter().map(Host::model).collect();
        self.ends = ends(&models, &self.ends);
        for host in 0..self.hosts.len() {
            if self.hosts[host].sessions.is_some() {
                self.speak(host);
            }
        }
    }

    /// Sends the state of every BFD session to the VRRP process, as after its start.
    //=> report_sessions
    fn tell_sessions(&mut self, host: usize) {
        let speaker = &self.hosts[host];
        let all = speaker.sessions.iter().flat_map(|sessions| sessions.all());
        let states: BTreeMap<_, _> =
            all.map(|session| (session.config().name.as_str(), session.is_believed_up())).collect();
        let is_up = |name: &str| states.get(name).copied().unwrap_or(!speaker.pathless.contains(name));
        let names = speaker.model.bfd_instances.iter().map(|session| &session.name);
        let news: Vec<(String, bool)> = names.map(|name| (name.clone(), is_up(name))).collect();
        news.into_iter().for_each(|(name, up)| self.tell_session(host, name, up));
    }

    //=> report_session
    fn tell_session(&mut self, host: usize, name: String, up: bool) {
        let sent = self.now - self.hosts[host].asleep;
        let news = News { name: name.clone(), up, sent };
        self.tell(host, Cause::Session { name: &name, up }, Event::Bfd(news));
    }

    fn sessions_due(&mut self, host: usize) {
        self.order_sessions(host, |sessions, now, out| {
            sessions.due(now, out);
        });
    }

    //=> run_sessions
    fn order_sessions(&mut self, host: usize, act: impl FnOnce(&mut Sessions, Instant, &mut Vec<Ordered>)) {
        let speaker = &mut self.hosts[host];
        let Some(sessions) = &mut speaker.sessions else { return };
        let mut orders = Vec::new();
        act(sessions, self.now - speaker.asleep, &mut orders);
        let name = |place: usize| sessions.all()[place].config().name.clone();
        let orders: Vec<_> = orders.into_iter().map(|(place, order)| (name(place), order)).collect();
        for (name, order) in orders {
            match order {
                bfd::Action::Send(packet) => self.carry(host, &name, &packet),
                bfd::Action::Tell(up) => self.tell_session(host, name, up),
            }
        }
    }

    //=> send_bfd
    fn carry(&mut self, from: usize, name: &str, packet: &bfd::Packet) {
        let Some(Some((to, session))) = self.ends[from].get(name).cloned() else { return };
        let is_cut = self.hosts[from].pathless.contains(name) || self.hosts[to].pathless.contains(&session);
        if is_cut || !self.is_connected(from, to) {
            return;
        }
        for journey in self.network.journeys(&mut self.random).into_iter().flatten() {
            let carried = Carried { session: session.clone(), bytes: packet.encode() };
            self.queue.push(self.now + journey, to, Coming::Session(carried));
        }
    }

    /// Whether two hosts reach each other on a shared segment. Hosts that share none are assumed to be
    /// connected by routers.
    fn is_connected(&self, from: usize, to: usize) -> bool {
        let ports = |host: usize| self.hosts[host].ports.iter();
        let shared = ports(from).flat_map(|port| {
            ports(to).filter(|there| there.segment == port.segment).map(move |there| (port, there))
        });
        let mut shared = shared.peekable();
        shared.peek().is_none()
            || shared.any(|(port, there)| {
                port.link.up && there.link.up && self.network.reaches(port.segment, from, to)
            })
    }

    /// Delivers a BFD packet, or queues it while the daemon is paused.
    fn session_arrives(&mut self, host: usize, carried: Carried) {
        let Host { life, session_packets, .. } = &mut self.hosts[host];
        match life {
            Life::Paused if session_packets.len() < SOCKET => session_packets.push(carried),
            Life::Running | Life::WorkerDead => self.hear_session(host, &carried),
            Life::Paused | Life::Suspended | Life::Off | Life::Stopped => {}
        }
    }

    //=> receive_bfd
    fn hear_session(&mut self, host: usize, carried: &Carried) {
        let sessions = self.hosts[host].sessions.iter().flat_map(|sessions| sessions.all());
        let mut blocks = sessions.map(|session| session.config()).enumerate();
        let Some((index, session)) = blocks.find(|(_, session)| session.name == carried.session) else {
            return;
        };
        let arrival = Arrival {
            source: session.neighbor,
            destination: session.source.unwrap_or(session.neighbor),
            ttl: UNTOUCHED,
            multihop: session.multihop,
            scope: scope_of(index),
        };
        self.order_sessions(host, |sessions, now, out| sessions.hear(now, &arrival, &carried.bytes, out));
    }
}
