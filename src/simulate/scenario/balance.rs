//! Simulates the virtual servers of a scenario, to find out which real servers get traffic.
//!
//! Each running node balances according to its own configuration, and clients reach the node that holds the
//! VIP.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::Service;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{
    self, Action, Balancer, Change, CheckId, DestinationId, Outcome, ProbeKind, ServerProbe, ServiceId,
    TableEntry,
};
use vrrpd_proto::bfd::SessionUpdate;

use super::event::{Effect, Event};
use super::record::Record;
use super::report::{Traffic, VirtualServer};
use super::time::{Time, periods};
use super::traffic::{ServerChange, Timeline, merge};
use crate::lan::START_TIME;

/// Duration of a health check that succeeds.
const CHECK_DURATION: Duration = Duration::from_millis(10);

/// A virtual server that one or more nodes configure.
struct SharedServer<'t> {
    /// The virtual server's IP address, unless it is a group or a firewall mark.
    address: Option<IpAddr>,
    /// The virtual server's timeline on each node that has it.
    tables: BTreeMap<usize, &'t Timeline>,
}

/// An event that affects the simulated load balancer of a node.
#[derive(Clone, Debug)]
enum Input {
    Starts,
    /// The daemon is killed, and its IPVS table stays in the kernel.
    Crashes,
    Ends,
    Freezes,
    Resumes,
    Holds(IpAddr, bool),
    Session(String, bool),
    Server(SocketAddr, bool),
}

/// The simulated load balancer of one node, with its clock, its running health checks and the state of the
/// real servers.
struct Director<'m> {
    model: &'m Model,
    now: Instant,
    balancer: Option<Balancer>,
    is_frozen: bool,
    /// The IPVS table that a killed daemon has left.
    table: Vec<TableEntry>,
    /// Health checks in progress, by completion time, with whether they will succeed.
    checks: BTreeMap<(Instant, CheckId), bool>,
    /// The completion time of each health check in `checks`.
    check_ends: HashMap<CheckId, Instant>,
    /// For each IPVS destination, the indexes of its virtual servers and its name in each. Empty until the load
    /// balancer has started.
    servers: HashMap<(ServiceId, DestinationId), Vec<(usize, String)>>,
    dead: BTreeSet<SocketAddr>,
    held: BTreeSet<IpAddr>,
    /// Whether each BFD session is up.
    sessions: BTreeMap<String, bool>,
    /// The timeline of each virtual server. It lists no real servers while the node has no IPVS table.
    timelines: Vec<Timeline>,
}

/// Returns the addresses of all real servers in these configurations, as `--server` and `--expect` name them.
pub(super) fn real_servers<'m>(models: impl Iterator<Item = &'m Model>) -> BTreeSet<SocketAddr> {
    let titles = models.flat_map(balancer::titles);
    titles.flat_map(|(_, reals)| reals).filter_map(|real| real.parse().ok()).collect()
}

/// Runs the load balancers of all nodes, and returns the timeline of each virtual server.
pub(super) fn balance(models: &[Model], events: &[Event], record: &Record, end: Time) -> Vec<VirtualServer> {
    let mut timelines: Vec<Vec<Timeline>> = Vec::new();
    for (node, model) in models.iter().enumerate() {
        let mut director = Director::new(model);
        for (at, input) in node_inputs(node, model, events, record) {
            director.run_until(at);
            director.apply(&input);
        }
        director.run_until(end);
        timelines.push(director.timelines);
    }

    let mut servers = Vec::new();
    for (name, server) in servers_by_name(models, &timelines) {
        servers.push(VirtualServer { name, spans: client_traffic(&server, record, end) });
    }
    servers
}

/// Returns all inputs for the load balancer of `node`, sorted by time.
fn node_inputs(node: usize, model: &Model, events: &[Event], record: &Record) -> Vec<(Time, Input)> {
    let mut inputs = vec![(Time::default(), Input::Starts)];
    for event in events {
        inputs.extend(inputs_of(event, node));
    }

    // Only `ha_suspend` depends on the addresses that the node holds.
    if model.virtual_servers.iter().any(|server| server.ha_suspend) {
        for (address, owners) in &record.owners {
            for (at, nodes) in owners {
                inputs.push((*at, Input::Holds(*address, nodes.contains(&node))));
            }
        }
    }

    for session in record.sessions.iter().filter(|session| session.node == node) {
        inputs.push((session.at, Input::Session(session.name.clone(), session.up)));
    }

    inputs.sort_by_key(|(at, _)| *at);
    inputs
}

/// Matches the virtual servers of all nodes by name. `timelines` is indexed by node, and then by virtual server.
fn servers_by_name<'t>(
    models: &[Model],
    timelines: &'t [Vec<Timeline>],
) -> BTreeMap<String, SharedServer<'t>> {
    let mut servers = BTreeMap::new();
    for (node, model) in models.iter().enumerate() {
        for (index, (name, _)) in balancer::titles(model).enumerate() {
            let address = match model.virtual_servers.get(index).map(|server| &server.service) {
                Some(Service::Address { address, .. }) => Some(*address),
                _ => None,
            };
            let server = servers.entry(name).or_insert(SharedServer { address, tables: BTreeMap::new() });
            server.tables.insert(node, &timelines[node][index]);
        }
    }
    servers
}

/// Returns which nodes and real servers the clients of `server` reach over time.
fn client_traffic(server: &SharedServer<'_>, record: &Record, end: Time) -> Vec<Traffic> {
    let owners = server.address.and_then(|address| record.owners.get(&address));
    let timeline = merge(owners, &server.tables);

    let mut spans = Vec::new();
    for (from, to, period) in periods(&timeline, end) {
        let directors = record.names(&period.nodes);
        spans.push(Traffic { from, to, directors, changes: period.changes.clone() });
    }
    spans
}

/// Returns the inputs that a scenario event causes for the load balancer of `node`, if any.
fn inputs_of(event: &Event, node: usize) -> Vec<(Time, Input)> {
    let (begin, end) = match &event.effect {
        Effect::Kill(target) | Effect::Stop(target) if *target == node => (Input::Ends, Input::Starts),
        Effect::Crash(target) if *target == node => (Input::Crashes, Input::Starts),
        Effect::Freeze(target) if *target == node => (Input::Freezes, Input::Resumes),
        Effect::Server { node: target, real, passes } if target.is_none_or(|target| target == node) => {
            (Input::Server(*real, *passes), Input::Server(*real, !passes))
        }
        _ => return Vec::new(),
    };
    [Some((event.at, begin)), event.until.map(|at| (at, end))].into_iter().flatten().collect()
}

impl<'m> Director<'m> {
    fn new(model: &'m Model) -> Self {
        Self {
            model,
            now: START_TIME,
            balancer: None,
            is_frozen: false,
            table: Vec::new(),
            checks: BTreeMap::new(),
            check_ends: HashMap::new(),
            servers: HashMap::new(),
            dead: BTreeSet::new(),
            held: BTreeSet::new(),
            sessions: BTreeMap::new(),
            timelines: vec![Vec::new(); model.virtual_servers.len()],
        }
    }

    fn apply(&mut self, input: &Input) {
        match input {
            Input::Starts if !self.timelines.is_empty() => {
                let table = std::mem::take(&mut self.table);
                self.servers.clear();
                self.balancer = Some(Balancer::new(self.model, &table, self.now));
                for address in self.held.clone() {
                    self.dispatch(balancer::Event::AddressHeld(address, true));
                }
                for (name, up) in self.sessions.clone() {
                    self.dispatch(balancer::Event::Bfd(SessionUpdate { name, up, sent: self.now }));
                }
            }
            Input::Starts => {}
            Input::Crashes => {
                self.table = self.balancer.take().map(|balancer| balancer.table()).unwrap_or_default();
                self.checks.clear();
            }
            Input::Ends => {
                self.balancer = None;
                self.checks.clear();
                for (service, destination) in self.servers.keys().copied().collect::<Vec<_>>() {
                    self.record(service, destination, 0);
                }
            }
            Input::Freezes => self.is_frozen = true,
            Input::Resumes => self.is_frozen = false,
            Input::Holds(address, is_held) => {
                let changes = if *is_held { self.held.insert(*address) } else { self.held.remove(address) };
                if changes {
                    self.dispatch(balancer::Event::AddressHeld(*address, *is_held));
                }
            }
            Input::Session(name, up) => {
                self.sessions.insert(name.clone(), *up);
                let update = SessionUpdate { name: name.clone(), up: *up, sent: self.now };
                self.dispatch(balancer::Event::Bfd(update));
            }
            Input::Server(real, answers) => {
                self.dead.remove(real);
                self.dead.extend((!answers).then_some(*real));
            }
        }
    }

    fn run_until(&mut self, end: Time) {
        let end = START_TIME + end.0;
        while let Some(balancer) = self.balancer.as_ref().filter(|_| !self.is_frozen) {
            let check = self.checks.first_key_value().map(|((at, _), _)| *at);
            let next = Instant::earliest(&[balancer.deadline(), check]);
            let Some(next) = next.filter(|next| *next <= end) else { break };
            self.now = self.now.max(next);
            if check == Some(next)
                && let Some(((_, id), passes)) = self.checks.pop_first()
            {
                let failed = || Outcome::Failed("no response".into());
                let found = if passes { Outcome::Passed { weight: None } } else { failed() };
                self.dispatch(balancer::Event::Checked(id, found));
            } else {
                self.dispatch(balancer::Event::Due);
                if self.servers.is_empty() {
                    self.record_start();
                }
            }
        }
        self.now = self.now.max(end);
    }

    fn dispatch(&mut self, event: balancer::Event) {
        let mut actions = Vec::new();
        if let Some(balancer) = &mut self.balancer {
            balancer.handle(self.now, event, &mut actions);
        }
        for action in &actions {
            match action {
                Action::Check(id, probe) => {
                    let real = self.balancer.as_ref().and_then(|balancer| balancer.real_server_of(*id));
                    let is_dead = real.is_some_and(|real| self.dead.contains(&real));
                    let takes = if is_dead { check_timeout(probe) } else { CHECK_DURATION };
                    self.checks.insert((self.now + takes, *id), !is_dead);
                    self.check_ends.insert(*id, self.now + takes);
                }
                Action::Cancel(id) => {
                    if let Some(end) = self.check_ends.remove(id) {
                        self.checks.remove(&(end, *id));
                    }
                }
                Action::Change(
                    Change::AddDestination(service, id, settings)
                    | Change::SetDestination(service, id, settings),
                ) => self.record(*service, *id, settings.weight),
                Action::Change(Change::RemoveDestination(service, id)) => self.record(*service, *id, 0),
                Action::Change(_)
                | Action::Run(_)
                | Action::AwaitDownScripts
                | Action::FifoLine(_)
                | Action::Record(_)
                | Action::Transition(_)
                | Action::Mail { .. } => {}
            }
        }
    }

    /// Indexes the IPVS destinations of a load balancer that has just started, and records which get traffic.
    fn record_start(&mut self) {
        let Some(balancer) = &self.balancer else { return };
        let mut current = Vec::new();
        for (index, service, destination, name) in balancer.destinations() {
            current.push((service, destination, balancer.weight_of(&service, destination)));
            self.servers.entry((service, destination)).or_default().push((index, name));
        }
        for (service, destination, weight) in current {
            self.record(service, destination, weight);
        }
    }

    /// Records the weight of an IPVS destination; 0 if it has been removed.
    fn record(&mut self, service: ServiceId, destination: DestinationId, weight: u32) {
        let at = Time(self.now.since(START_TIME));
        for (index, name) in self.servers.get(&(service, destination)).into_iter().flatten() {
            self.timelines[*index].push((at, ServerChange { name: name.clone(), gets_traffic: weight > 0 }));
        }
    }
}

/// Returns the time after which a health check of an unresponsive server fails.
fn check_timeout(probe: &ServerProbe) -> Duration {
    match &probe.kind {
        ProbeKind::Misc { timeout, .. } => *timeout,
        _ => probe.target.timeout,
    }
}
