//! The simulation loop: the hosts, the virtual clock and the queue of future events.

mod actions;
mod faults;
mod probes;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::bfd::{self, Arrival, SessionAction, SessionUpdate, Sessions};
use vrrpd_proto::drain::{AdvertSender, DrainEvent};
use vrrpd_proto::engine::{Action, Engine, Event, Listen};
use vrrpd_proto::track::{FailureKind, Outcome, RunResult};

use super::bfd::{BfdPacket, BfdPeers, pair_sessions, scope_of};
use super::clients::Clients;
use super::frame::Frame;
use super::host::{Input, MAX_HOSTS};
use super::neighbors::NeighborTraffic;
use super::network::Flow;
use super::notify_scripts::NotifyScripts;
use super::queue::{Queue, Scheduled};
use super::segments::SegmentPath;
use super::services::CALL;
use super::settle_time::longest_wait;
use super::switch::Switch;
use super::tcp::{Connection, SegmentOutcome};
use super::{
    AgentBehavior, Cause, Client, Error, Etcd, Host, HostState, Machine, Network, Observer, Packet, Random,
    ScriptBehavior, Step,
};

/// Initial value of the simulation clock. It is not zero, so that times in the past can be represented.
pub(crate) const START_TIME: Instant = Instant::from_nanos(1_000 * 1_000_000_000);
/// Number of packets that a socket queues before the kernel drops more.
const SOCKET_QUEUE: usize = 256;
/// TTL of a BFD packet that has crossed no router.
const SINGLE_HOP_TTL: u8 = 255;

/// A simulation of several hosts, the network between them, and an etcd cluster.
pub struct Lan<W> {
    /// Delay, loss and partitions of the network.
    pub network: Network,
    /// The only source of randomness in the simulation.
    pub random: Random,
    /// Maximum random delay with which a daemon wakes for a timer.
    pub lateness: Duration,
    /// The observer that records the simulation. It is called after every event of every host.
    pub observer: W,
    pub etcd: Etcd,
    /// How all fence agents behave.
    pub fence_agents: AgentBehavior,
    /// How many times a fence agent has powered a host off.
    pub fence_count: u32,
    hosts: Vec<Host>,
    switch: Switch,
    clients: Clients,
    /// The number of TCP connections that clients have opened.
    connections_opened: u64,
    notify_scripts: NotifyScripts,
    now: Instant,
    /// When a VRRP state or an address last changed, or a fault was last injected.
    changed: Instant,
    /// The IP addresses that a simulated host has gained during the current event.
    added: Vec<IpAddr>,
    /// The IP addresses that a simulated host has lost during the current event.
    removed: Vec<IpAddr>,
    /// For each host, the other ends of its BFD sessions.
    bfd_peers: Vec<BfdPeers>,
    queue: Queue,
    /// Buffer for the engine's actions, reused between events.
    actions: Vec<Action>,
}

/// A simulated host that holds a given IP address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressHolder {
    pub host: usize,
    /// When the simulated host added the IP address to its interface.
    pub since: Instant,
}

/// A timer of the VRRP engine or of the BFD sessions. The number identifies the simulated host.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Engine(usize),
    Sessions(usize),
}

impl<W: Observer> Lan<W> {
    /// Creates a LAN of powered-off hosts, numbered from 0 in the given order.
    ///
    /// # Errors
    /// [`Error::TooManyHosts`], or [`Error::DuplicateInterface`] if two interfaces of a host have the same
    /// name.
    pub fn new(machines: Vec<Machine>, seed: u64, observer: W) -> Result<Self, Error> {
        if machines.len() > MAX_HOSTS {
            return Err(Error::TooManyHosts(MAX_HOSTS));
        }
        let hosts = machines.into_iter().enumerate().map(|(number, machine)| Host::new(number, machine));
        let hosts: Vec<Host> = hosts.collect::<Result<_, _>>()?;
        Ok(Self {
            network: Network::new(hosts.len()),
            random: Random::new(seed),
            bfd_peers: pair_sessions(&hosts.iter().map(Host::model).collect::<Vec<_>>(), &[]),
            lateness: Duration::ZERO,
            observer,
            etcd: Etcd::default(),
            fence_agents: AgentBehavior::default(),
            fence_count: 0,
            hosts,
            switch: Switch::default(),
            clients: Clients::default(),
            connections_opened: 0,
            notify_scripts: NotifyScripts::default(),
            now: START_TIME,
            changed: START_TIME,
            added: Vec::new(),
            removed: Vec::new(),
            queue: Queue::default(),
            actions: Vec::new(),
        })
    }

    pub fn now(&self) -> Instant {
        self.now
    }

    /// Returns the hosts, indexed by their numbers.
    pub fn hosts(&self) -> &[Host] {
        &self.hosts
    }

    /// Returns the hosts that have `address`. There are several during a split brain.
    pub fn holders(&self, address: IpAddr) -> Vec<AddressHolder> {
        let holder =
            |(host, of): (usize, &Host)| Some(AddressHolder { host, since: of.holds_since(address)? });
        self.hosts.iter().enumerate().filter_map(holder).collect()
    }

    /// Sets what the notify script `program` does on every host.
    pub fn define_script(&mut self, program: &str, behavior: ScriptBehavior) {
        self.notify_scripts.define(program, behavior);
    }

    /// Adds a client of `vip`. A host answers it only while the `checks` with these names pass there.
    pub fn add_client(&mut self, vip: IpAddr, checks: Vec<String>) {
        self.clients.add(vip, checks);
    }

    pub fn client(&self, vip: IpAddr) -> Option<&Client> {
        self.clients.get(vip)
    }

    /// Makes the client of `vip` resolve it now, as a client without a neighbor cache entry does.
    pub fn resolve(&mut self, vip: IpAddr) {
        self.neighbor_traffic().resolve(vip);
    }

    /// Makes the client of `vip` open a TCP connection. Returns `None` if no host accepts it.
    pub fn connect(&mut self, vip: IpAddr) -> Option<Connection> {
        let host = self.segment_path(vip).acceptor(vip)?;
        self.connections_opened += 1;
        let connection = Connection { vip, number: self.connections_opened, host };
        self.hosts[host].tcp.accept(connection);
        Some(connection)
    }

    /// Returns what would happen to a SYN that the client of `vip` sends now. A host whose service is down refuses it.
    pub fn syn_outcome(&self, vip: IpAddr) -> SegmentOutcome {
        let Some(host) = self.segment_path(vip).acceptor(vip) else { return SegmentOutcome::Lost };
        let mut checks = self.clients.get(vip).into_iter().flat_map(Client::checks);
        if checks.all(|check| self.notify_scripts.check_passes(&self.hosts, host, check)) {
            SegmentOutcome::Delivered
        } else if self.hosts[host].tcp.drops_refusals(vip) {
            SegmentOutcome::Lost
        } else {
            SegmentOutcome::Reset
        }
    }

    /// Returns what a client that only waits for a reply would receive if the server sent it now.
    pub fn reply_outcome(&self, connection: Connection) -> SegmentOutcome {
        self.segment_path(connection.vip).reply_outcome(connection)
    }

    /// Returns what would happen to a segment that the client sends now.
    pub fn segment_outcome(&self, connection: Connection) -> SegmentOutcome {
        self.segment_path(connection.vip).outcome(connection)
    }

    pub fn disconnect(&mut self, connection: Connection) {
        self.hosts[connection.host].tcp.close(connection);
    }

    fn segment_path(&self, vip: IpAddr) -> SegmentPath<'_> {
        let neighbor = self.clients.get(vip).and_then(Client::neighbor);
        SegmentPath { now: self.now, switch: &self.switch, hosts: &self.hosts, neighbor }
    }

    fn neighbor_traffic(&mut self) -> NeighborTraffic<'_> {
        NeighborTraffic {
            now: self.now,
            hosts: &self.hosts,
            scripts: &self.notify_scripts,
            switch: &mut self.switch,
            clients: &mut self.clients,
            network: &mut self.network,
            random: &mut self.random,
            queue: &mut self.queue,
        }
    }

    /// Runs the simulation until `end`.
    pub fn run_until(&mut self, end: Instant) {
        loop {
            self.neighbor_traffic().update_clients();
            let timer = self.first_timer();
            // An event that arrives at the same instant as a timer is handled first.
            match (self.queue.next_time(), timer) {
                (Some(at), _) if at <= end && timer.is_none_or(|(due, _)| at <= due) => {
                    self.handle_next_scheduled()
                }
                (_, Some((due, timer))) if due <= end => {
                    self.now = self.now.max(due);
                    match timer {
                        Timer::Engine(host) => self.dispatch(host, Cause::Due, Event::Due),
                        Timer::Sessions(host) => self.run_sessions(host, |sessions, now, out| {
                            sessions.handle_timeout(now, out);
                        }),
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
            let wake = host.wake.filter(|_| host.state == HostState::Running);
            let sessions = host.session_deadline().map(|at| (at, Timer::Sessions(number)));
            [wake.map(|(_, at)| (at, Timer::Engine(number))), sessions].into_iter().flatten()
        };
        self.hosts.iter().enumerate().flat_map(timers).min()
    }

    fn handle_next_scheduled(&mut self) {
        let Some((at, host, event)) = self.queue.pop() else { return };
        self.now = self.now.max(at);
        match event {
            Scheduled::Packet(interface, mac, packet) => {
                self.arrive(host, interface, &packet);
                if self.hosts[host].model.global.has_drain_connections
                    && let Some(mac) = mac
                    && let Some(sender) = AdvertSender::new(interface, mac, &packet.datagram(Duration::ZERO))
                {
                    self.deliver(host, Input::Drain(DrainEvent::AdvertSender(sender)));
                }
            }
            Scheduled::Session(packet) => self.session_arrives(host, packet),
            Scheduled::Frame(frame) => self.frame_arrives(host, frame),
            Scheduled::ClientRequest(vip) => self.neighbor_traffic().reply_to_client(host, vip),
            Scheduled::ClientReply(vip, source) => self.clients.receive_reply(vip, source),
            Scheduled::ClientAnnouncement(vip, source) => self.clients.receive_announcement(vip, source),
            Scheduled::Resolution(vip) => self.neighbor_traffic().resolve_if_due(vip),
            Scheduled::NotifyScript => self.advance_notify_scripts(host),
            // A script that was running when the machine was suspended ends after the suspend.
            Scheduled::Input(Input::CheckEnded(..)) if self.hosts[host].state == HostState::Suspended => {
                self.queue.push(self.now + CALL, host, event)
            }
            Scheduled::Input(input) => self.deliver(host, input),
            Scheduled::EtcdRequest(query, worker, sent) => {
                self.handle_etcd_request(host, query, worker, sent)
            }
            Scheduled::Expiry(address, interface) => self.address_expires(host, address, interface),
            Scheduled::Fence(worker, id) => self.finish_fence_call(host, worker, id),
            Scheduled::Agent(job) => self.finish_job(host, job),
            Scheduled::Probe(worker, id) => self.run_probe(host, worker, id),
            Scheduled::Power => self.power_on(host),
        }
    }

    /// Delivers a packet that arrived on `interface` to every matching socket.
    fn arrive(&mut self, host: usize, interface: IfIndex, packet: &Rc<Packet>) {
        if !self.hosts[host].port(interface).is_some_and(|port| port.link.up) {
            return;
        }
        if self.network.is_tapped {
            // The daemon reads its advert sockets first.
            let tapped = Input::Tapped(interface, packet.clone());
            self.queue.push(self.now, host, Scheduled::Input(tapped));
        }
        if self.network.firewalls.contains(&host) {
            return;
        }
        let mut index = 0;
        while let Some(&listen) = self.hosts[host].listens.get(index) {
            if self.hosts[host].socket_receives(listen, interface, packet) {
                self.receive(host, listen, packet);
            }
            index += 1;
        }
    }

    /// Passes a frame to the kernel of `host`, and to the daemon if that watches the address.
    fn frame_arrives(&mut self, host: usize, frame: Frame) {
        self.neighbor_traffic().reply_to_host(host, frame);
        if let Some(interface) = self.hosts[host].watching_interface(frame) {
            self.deliver(host, Input::Claimed(interface, frame.message()));
        }
    }

    /// Delivers a packet to one socket, or queues it while the daemon is paused.
    fn receive(&mut self, host: usize, listen: Listen, packet: &Rc<Packet>) {
        let Host { state, packets, .. } = &mut self.hosts[host];
        match state {
            HostState::Paused => {
                let queued = packets.iter().filter(|(_, of, _)| *of == listen).count();
                if queued < SOCKET_QUEUE {
                    packets.push_back((self.now, listen, packet.clone()));
                }
            }
            HostState::Running | HostState::Stopped => {
                self.dispatch_packet(host, listen, packet, Duration::ZERO)
            }
            HostState::Suspended | HostState::Off | HostState::WorkerDead => {}
        }
    }

    /// Delivers an input to the VRRP process, or queues it while the daemon is paused.
    fn deliver(&mut self, host: usize, input: Input) {
        match self.hosts[host].state {
            HostState::Paused => self.hosts[host].queued_inputs.push_back(input),
            HostState::Running | HostState::Stopped => self.dispatch_input(host, input),
            HostState::Suspended | HostState::Off | HostState::WorkerDead => {}
        }
    }

    fn dispatch_packet(&mut self, host: usize, listen: Listen, packet: &Packet, waited: Duration) {
        let cause = Cause::Packet { listen, packet, waited };
        self.dispatch(host, cause, Event::Packet(listen, packet.datagram(waited)));
    }

    fn dispatch_input(&mut self, host: usize, input: Input) {
        match input {
            Input::Link(link) => self.dispatch(host, Cause::Link(&link), Event::Link(link.clone())),
            Input::LinkGone(index) => self.dispatch(host, Cause::LinkGone, Event::LinkGone(index)),
            Input::Address(address) => {
                self.dispatch(host, Cause::Address(address.address), Event::Address(address))
            }
            Input::AddressGone(address) => {
                self.dispatch(host, Cause::AddressGone(address.address), Event::AddressGone(address));
            }
            Input::RoutingGone(gone) => self.dispatch(host, Cause::RoutingGone, Event::RoutingGone(gone)),
            Input::Claimed(interface, message) => {
                self.dispatch(host, Cause::NeighborMessage, Event::Claimed(interface, message))
            }
            Input::Tapped(interface, packet) => {
                self.dispatch(host, Cause::Tapped, Event::Tapped(interface, packet.datagram(Duration::ZERO)))
            }
            Input::File(path, value) => self.dispatch(host, Cause::File, Event::File { path, value }),
            Input::Drain(event) => self.dispatch(host, Cause::Drain, Event::Drain(event)),
            // Results for an earlier VRRP process are discarded.
            Input::CheckEnded(worker, ..)
            | Input::AgentEnded(worker, ..)
            | Input::EtcdResponse(worker, _)
                if worker != self.hosts[host].worker => {}
            Input::CheckEnded(_, id, script, passed) => {
                let cause = Cause::Check { name: &script.name, passed };
                let event = if script.probes().is_empty() {
                    Event::ScriptEnded(id, Outcome::Exited(i32::from(!passed)), None)
                } else {
                    let node = &self.hosts[host];
                    let at = self.now - node.clock_lag;
                    let result = if !passed && node.probes_time_out {
                        RunResult::of_failure(at, FailureKind::Silent, "a probe timed out".into())
                    } else {
                        RunResult::of_probes(at, (!passed).then(|| "a probe failed".into()))
                    };
                    Event::Probed(vec![(id, result)])
                };
                self.dispatch(host, cause, event);
            }
            Input::AgentEnded(_, id, result) => {
                self.dispatch(host, Cause::Service, Event::AgentFinished(id, result))
            }
            Input::EtcdResponse(_, reply) => self.dispatch(host, Cause::Etcd, Event::EtcdResponse(reply)),
        }
    }

    /// Passes one event to a host's engine, executes the resulting actions, and calls the observer.
    fn dispatch(&mut self, host: usize, cause: Cause<'_>, event: Event<'_>) {
        let node = &mut self.hosts[host];
        let Some(engine) = &mut node.engine else { return };
        let mut actions = std::mem::take(&mut self.actions);
        engine.handle(self.now - node.clock_lag, event, &mut actions);
        node.saved.update(engine);
        node.replies.extend(engine.take_replies());
        node.interruptions.extend(engine.take_interruptions());
        if let Some(states) = engine.take_admin_states() {
            node.admin_states = states;
        }
        if let Some(services) = engine.take_unmanaged() {
            node.unmanaged = services;
        }
        self.added.clear();
        self.removed.clear();
        let mut notifications = Vec::new();
        for action in &actions {
            self.perform(host, action, &mut notifications);
        }
        self.schedule_wake(host);
        self.observer.observe(&Step {
            at: self.now,
            host,
            cause,
            actions: &actions,
            added: &self.added,
            removed: &self.removed,
            hosts: &self.hosts,
            network: &self.network,
        });
        actions.clear();
        self.actions = actions;
        if self.hosts[host].is_stopping && self.hosts[host].engine.as_ref().is_some_and(Engine::is_finished) {
            self.finish_stop(host);
        }
        // Deliver the kernel's notifications about those actions.
        for input in notifications {
            self.dispatch_input(host, input);
        }
    }

    /// Schedules the host's next wake-up, with a random delay as on a busy machine.
    fn schedule_wake(&mut self, host: usize) {
        let host = &mut self.hosts[host];
        let deadline = host.deadline();
        if host.wake.map(|(deadline, _)| deadline) != deadline {
            let mut late = || self.random.up_to(self.lateness);
            host.wake = deadline.map(|deadline| (deadline, deadline.max(self.now) + late()));
        }
    }

    /// Starts the BFD process of a host, or gives it the host's new configuration.
    fn configure_bfd(&mut self, host: usize) {
        let ends = &self.bfd_peers[host];
        let blocks = self.hosts[host].model.bfd_instances.iter();
        let blocks: Vec<BfdInstance> =
            blocks.filter(|session| ends.contains_key(&session.name)).cloned().collect();
        if blocks.is_empty() && self.hosts[host].sessions.is_none() {
            return;
        }
        self.hosts[host].sessions.get_or_insert_default();
        self.run_sessions(host, |sessions, now, out| sessions.end_removed(now, &blocks, out));
        let (node, random) = (&mut self.hosts[host], &mut self.random);
        let now = self.now - node.clock_lag;
        if let Some(sessions) = &mut node.sessions {
            sessions.reload(now, blocks, Vec::new(), || random.draw());
            for index in 0..sessions.all().len() {
                sessions.set_scope(index, Some(scope_of(index)));
            }
            node.session_indexes =
                sessions.all().iter().map(|session| session.config().name.clone()).zip(0..).collect();
        }
    }

    /// Recomputes which BFD sessions of the simulated hosts are peers of each other, after a reload.
    fn match_sessions(&mut self) {
        let models: Vec<_> = self.hosts.iter().map(Host::model).collect();
        self.bfd_peers = pair_sessions(&models, &self.bfd_peers);
        for host in 0..self.hosts.len() {
            if self.hosts[host].sessions.is_some() {
                self.configure_bfd(host);
            }
        }
    }

    /// Sends the state of every BFD session to the VRRP process, as after its start.
    fn report_sessions(&mut self, host: usize) {
        let node = &self.hosts[host];
        let all = node.sessions.iter().flat_map(|sessions| sessions.all());
        let states: BTreeMap<_, _> =
            all.map(|session| (session.config().name.as_str(), session.is_reported_up())).collect();
        let is_up = |name: &str| states.get(name).copied().unwrap_or(!node.broken_sessions.contains(name));
        let names = node.model.bfd_instances.iter().map(|session| &session.name);
        let updates: Vec<(String, bool)> = names.map(|name| (name.clone(), is_up(name))).collect();
        for (name, up) in updates {
            self.report_session(host, name, up);
        }
    }

    fn report_session(&mut self, host: usize, name: String, up: bool) {
        let sent = self.now - self.hosts[host].clock_lag;
        let update = SessionUpdate { name: name.clone(), up, sent };
        self.dispatch(host, Cause::Session { name: &name, up }, Event::Bfd(update));
    }

    fn run_sessions(
        &mut self,
        host: usize,
        act: impl FnOnce(&mut Sessions, Instant, &mut Vec<SessionAction>),
    ) {
        let node = &mut self.hosts[host];
        let Some(sessions) = &mut node.sessions else { return };
        let mut actions = Vec::new();
        act(sessions, self.now - node.clock_lag, &mut actions);
        let name = |index: usize| sessions.all()[index].config().name.clone();
        let actions: Vec<_> = actions.into_iter().map(|(index, action)| (name(index), action)).collect();
        for (name, action) in actions {
            match action {
                bfd::Action::Send(packet) => self.send_bfd(host, &name, &packet),
                bfd::Action::Report(up) => self.report_session(host, name, up),
            }
        }
    }

    fn send_bfd(&mut self, from: usize, name: &str, packet: &bfd::Packet) {
        let Some(Some((to, session))) = self.bfd_peers[from].get(name).cloned() else { return };
        let is_cut = self.hosts[from].broken_sessions.contains(name)
            || self.hosts[to].broken_sessions.contains(&session);
        if is_cut || !self.is_connected(from, to) {
            return;
        }
        self.transmit(Flow::Bfd { from, to }, to, || {
            Scheduled::Session(BfdPacket { session: session.clone(), bytes: packet.encode() })
        });
    }

    /// Schedules the arrival of a packet at the host `to`. The network may lose or duplicate the packet.
    fn transmit(&mut self, flow: Flow, to: usize, arrival: impl Fn() -> Scheduled) {
        for delay in self.network.transit_times(flow, &mut self.random).into_iter().flatten() {
            self.queue.push(self.now + delay, to, arrival());
        }
    }

    /// Whether two hosts reach each other on a shared segment. Hosts that share none are assumed to be
    /// connected by routers.
    fn is_connected(&self, from: usize, to: usize) -> bool {
        let ports = |host: usize| self.hosts[host].ports.iter();
        let shared = ports(from).flat_map(|port| {
            ports(to).filter(|remote| remote.segment == port.segment).map(move |remote| (port, remote))
        });
        let mut shared = shared.peekable();
        shared.peek().is_none()
            || shared.any(|(port, remote)| {
                port.link.up && remote.link.up && self.network.reaches(port.segment, from, to)
            })
    }

    /// Delivers a BFD packet, or queues it while the daemon is paused.
    fn session_arrives(&mut self, host: usize, packet: BfdPacket) {
        let Host { state, session_packets, .. } = &mut self.hosts[host];
        match state {
            HostState::Paused if session_packets.len() < SOCKET_QUEUE => session_packets.push(packet),
            HostState::Running | HostState::WorkerDead => self.receive_bfd(host, &packet),
            HostState::Paused | HostState::Suspended | HostState::Off | HostState::Stopped => {}
        }
    }

    fn receive_bfd(&mut self, host: usize, packet: &BfdPacket) {
        let Host { sessions: Some(sessions), session_indexes, .. } = &self.hosts[host] else { return };
        let Some(&index) = session_indexes.get(&packet.session) else { return };
        let session = sessions.all()[index].config();
        let arrival = Arrival {
            source: session.neighbor,
            destination: session.source.unwrap_or(session.neighbor),
            ttl: SINGLE_HOP_TTL,
            multihop: session.multihop,
            scope: scope_of(index),
        };
        self.run_sessions(host, |sessions, now, out| {
            sessions.handle_packet(now, &arrival, &packet.bytes, out)
        });
    }
}
