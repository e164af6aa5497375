//! Runs a scenario: starts all nodes together, applies the events at their times, and builds the report.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_proto::vrrp::Handover;

use super::balance::{balance, real_servers};
use super::client::ClientReport;
use super::error::{ArgumentError, Error};
use super::event::{Effect, Event, Kind};
use super::expectation::Expectation;
use super::record::Record;
use super::report::{self, Address, Report};
use super::time::Time;
use crate::lan::{self, Host, HostState, Interface, Lan, START_TIME, wire};

/// How long a scenario continues after its last event, unless `--for` sets its length.
const DEFAULT_TAIL: Duration = Duration::from_secs(60);
/// The random seed of every scenario. Its value does not matter, because the network is lossless and has no
/// jitter.
const SEED: u64 = 1;

/// A named node of a scenario.
#[derive(Clone, Debug)]
pub struct Node {
    /// Unique name, used in events, expectations and the report.
    pub name: String,
    /// The configuration that the node runs.
    pub model: Model,
}

/// The events to simulate and the results to expect in a failover scenario, as unparsed command-line arguments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Event options with their arguments, such as `--kill a@5s`.
    pub events: Vec<(Kind, String)>,
    /// How long to simulate, as given with `--for`.
    pub length: Option<String>,
    /// The conditions that the simulation must meet, as given with `--expect`.
    pub expectations: Vec<String>,
}

/// The beginning or the end of a scenario event, such as a node losing power or starting again.
struct Transition<'e> {
    at: Time,
    event: &'e Event,
    /// The option and argument that specified the event, for error messages.
    option: &'e (Kind, String),
    is_over: bool,
}

impl Transition<'_> {
    fn error(&self, reason: ArgumentError) -> Error {
        let (kind, argument) = self.option;
        reason.in_option(kind.option(), argument)
    }
}

/// A VIP and the name of its instance.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Vip {
    address: IpAddr,
    instance: String,
}

/// The results of running a scenario on the simulated LAN.
struct LanRun {
    record: Record,
    clients: BTreeMap<IpAddr, ClientReport>,
    applied_events: Vec<report::Event>,
}

/// Simulates `nodes` according to `plan`.
///
/// # Errors
/// An argument cannot be parsed, or names something that does not exist in the configurations.
pub fn run_scenario(nodes: Vec<Node>, plan: &Plan) -> Result<Report, Error> {
    let (names, models): (Vec<String>, Vec<Model>) =
        nodes.into_iter().map(|node| (node.name, node.model)).unzip();

    let events = parse_events(plan, &names)?;
    let transitions = schedule(&events, &plan.events);
    let length = scenario_length(plan, &transitions)?;
    let expectations = parse_expectations(plan, &names, &models, length)?;
    let reals = real_servers(models.iter());
    check_server_events(plan, &events, &reals)?;

    let vips = all_vips(&models);
    let overlap = allowed_overlap(&models);
    // The LAN consumes the models, so copy them if there are load balancers to simulate afterwards.
    let balancer_models = if reals.is_empty() { Vec::new() } else { models.clone() };
    let LanRun { record, clients, applied_events } = run_lan(models, &names, &vips, &transitions, length)?;

    let mut addresses = Vec::new();
    for Vip { address, instance } in vips {
        let client = clients.get(&address).cloned().unwrap_or_default();
        addresses.push(Address { address, instance, spans: record.spans(address, length, overlap), client });
    }
    let mut report = Report {
        schema: 1,
        seconds: length,
        nodes: names,
        events: applied_events,
        addresses,
        virtual_servers: balance(&balancer_models, &events, &record, length),
        changes: record.changes,
        notify_calls: record.notify_calls,
        expectations: Vec::new(),
        left_out: record.omitted,
        notes: [],
    };
    report.expectations = expectations.iter().map(|expectation| expectation.evaluate(&report)).collect();
    Ok(report)
}

fn parse_events(plan: &Plan, names: &[String]) -> Result<Vec<Event>, Error> {
    let mut events = Vec::new();
    for (kind, argument) in &plan.events {
        match Event::parse(*kind, argument, names) {
            Ok(event) => events.push(event),
            Err(error) => return Err(error.in_option(kind.option(), argument)),
        }
    }
    Ok(events)
}

/// Returns how long to simulate. An event after the end is an error.
fn scenario_length(plan: &Plan, transitions: &[Transition<'_>]) -> Result<Time, Error> {
    let Some(argument) = &plan.length else {
        let last = transitions.last().map(|transition| transition.at).unwrap_or_default();
        return Ok(Time(last.0 + DEFAULT_TAIL));
    };

    let length = Time::parse(argument).map_err(Error::Length)?;
    if let Some(late) = transitions.iter().find(|transition| transition.at > length) {
        return Err(late.error(ArgumentError::AfterEnd(length)));
    }
    Ok(length)
}

fn parse_expectations(
    plan: &Plan,
    names: &[String],
    models: &[Model],
    length: Time,
) -> Result<Vec<Expectation>, Error> {
    let mut expectations = Vec::new();
    for argument in &plan.expectations {
        match Expectation::parse(argument, names, models.iter(), length) {
            Ok(expectation) => expectations.push(expectation),
            Err(error) => return Err(error.in_option("--expect", argument)),
        }
    }
    Ok(expectations)
}

/// Rejects an event for a real server that is not in `reals`.
fn check_server_events(plan: &Plan, events: &[Event], reals: &BTreeSet<SocketAddr>) -> Result<(), Error> {
    for (event, (kind, argument)) in events.iter().zip(&plan.events) {
        if let Effect::Server { real, .. } = &event.effect
            && !reals.contains(real)
        {
            return Err(ArgumentError::unknown_real_server(*real, reals).in_option(kind.option(), argument));
        }
    }
    Ok(())
}

fn all_vips(models: &[Model]) -> BTreeSet<Vip> {
    let mut vips = BTreeSet::new();
    for instance in models.iter().flat_map(|model| &model.instances) {
        for vip in instance.all_addresses() {
            vips.insert(Vip { address: vip.prefix.address(), instance: instance.name.clone() });
        }
    }
    vips
}

/// Returns, for each VIP, the checks whose failure means that a node cannot answer its clients.
fn checks_by_vip(models: &[Model]) -> BTreeMap<IpAddr, BTreeSet<String>> {
    let mut checks: BTreeMap<IpAddr, BTreeSet<String>> = BTreeMap::new();
    for instance in models.iter().flat_map(|model| &model.instances) {
        let tracked = instance.track_scripts.iter().filter(|script| !script.reverse);
        for vip in instance.all_addresses() {
            let names = tracked.clone().map(|script| script.name.clone());
            checks.entry(vip.prefix.address()).or_default().extend(names);
        }
    }
    checks
}

/// Returns how long two nodes may hold a VIP on purpose during a handover.
fn allowed_overlap(models: &[Model]) -> Duration {
    let instances = models.iter().flat_map(|model| &model.instances);
    let with_keyword = instances.filter(|instance| instance.fast_handover);
    with_keyword.map(|instance| Handover::longest_overlap(instance)).max().unwrap_or_default()
}

/// Starts all nodes on a simulated LAN, applies each transition at its time, and runs until `length` has passed.
fn run_lan(
    models: Vec<Model>,
    names: &[String],
    vips: &BTreeSet<Vip>,
    transitions: &[Transition<'_>],
    length: Time,
) -> Result<LanRun, Error> {
    let checks = checks_by_vip(&models);
    let machines = wire(models)?;
    let interfaces: Vec<Vec<Interface>> = machines.iter().map(|machine| machine.interfaces.clone()).collect();
    let record = Record::new(names.to_vec(), vips.iter().map(|vip| vip.address));
    let mut lan = Lan::new(machines, SEED, record)?;
    for (vip, checks) in checks {
        lan.add_client(vip, checks.into_iter().collect());
    }

    sample(&mut lan, Record::sample_addresses);
    for node in 0..names.len() {
        lan.start(node)?;
    }

    let mut applied_events = Vec::new();
    for transition in transitions {
        lan.run_until(START_TIME + transition.at.0);
        let note = apply(&mut lan, transition, &interfaces).map_err(|reason| transition.error(reason))?;
        applied_events.push(report::Event { at: transition.at, what: describe(transition, names) + &note });
        sample(&mut lan, Record::sample);
    }

    lan.run_until(START_TIME + length.0);

    let mut clients = BTreeMap::new();
    for Vip { address, .. } in vips {
        if let Some(client) = lan.client(*address) {
            clients.insert(*address, ClientReport::new(client, names, length));
        }
    }
    Ok(LanRun { record: lan.observer, clients, applied_events })
}

/// Returns the beginnings and ends of all events, sorted by time.
fn schedule<'e>(events: &'e [Event], argument: &'e [(Kind, String)]) -> Vec<Transition<'e>> {
    let both = |(event, argument): (&'e Event, &'e (Kind, String))| {
        let begin = Transition { at: event.at, event, option: argument, is_over: false };
        let end = event.until.map(|at| Transition { at, event, option: argument, is_over: true });
        [Some(begin), end].into_iter().flatten()
    };
    let mut transitions: Vec<Transition<'_>> = events.iter().zip(argument).flat_map(both).collect();
    transitions.sort_by_key(|change| change.at);
    transitions
}

fn sample(lan: &mut Lan<Record>, how: impl FnOnce(&mut Record, Time, &[Host])) {
    let now = Time(lan.now().since(START_TIME));
    let mut record = std::mem::take(&mut lan.observer);
    how(&mut record, now, lan.hosts());
    lan.observer = record;
}

/// Applies the beginning or end of a scenario event. Returns a note to append to the event's description if
/// the event had no effect, else an empty string.
fn apply(
    lan: &mut Lan<Record>,
    change: &Transition<'_>,
    interfaces: &[Vec<Interface>],
) -> Result<String, ArgumentError> {
    let done = match (&change.event.effect, change.is_over) {
        (Effect::Kill(node), false) => lan.crash(*node),
        (Effect::Crash(node), false) => lan.kill_daemon(*node),
        (Effect::Stop(node), false) => lan.stop(*node),
        (Effect::Freeze(node), false) => lan.suspend(*node),
        (Effect::Freeze(node), true) => lan.wake(*node),
        (Effect::Kill(node) | Effect::Crash(node) | Effect::Stop(node), true) => lan.start_after_stop(*node),
        (Effect::Script { node, name, passes }, is_over) => lan.set_check(*node, name, *passes != is_over),
        (Effect::Session { node, name, up }, is_over) => lan.set_session(*node, name, *up != is_over),
        // The `balance` module simulates real servers.
        (Effect::Server { .. }, _) => Ok(()),
        (Effect::Cut(one, other), is_over) => {
            let segments = shared_segments(&interfaces[*one], &interfaces[*other]);
            if segments.is_empty() {
                return Err(ArgumentError::NoSharedNetwork);
            }
            for segment in segments {
                for (from, to) in [(*one, *other), (*other, *one)] {
                    if is_over {
                        lan.network.restore(segment, from, to);
                    } else {
                        lan.network.cut(segment, from, to);
                    }
                }
            }
            Ok(())
        }
    };
    match done {
        Ok(()) => Ok(String::new()),
        // An event that the node's state makes redundant is reported, and is not an error.
        Err(lan::Error::WrongState(_, state)) => {
            Ok(format!(" (no effect: the node is {})", describe_state(state)))
        }
        Err(lan::Error::NoCheck(_, name)) => Err(ArgumentError::UnknownScript(name)),
        Err(lan::Error::NoSession(_, name)) => Err(ArgumentError::UnknownSession(name)),
        Err(other) => Err(ArgumentError::Lan(other)),
    }
}

fn describe_state(state: HostState) -> &'static str {
    match state {
        HostState::Off => "powered off",
        HostState::Running => "running",
        HostState::Paused | HostState::Suspended => "frozen",
        HostState::WorkerDead => "running no daemon",
        HostState::Stopped => "stopped",
    }
}

fn shared_segments(one: &[Interface], other: &[Interface]) -> BTreeSet<usize> {
    let remote: BTreeSet<_> = other.iter().map(|interface| interface.segment).collect();
    one.iter().map(|interface| interface.segment).filter(|segment| remote.contains(segment)).collect()
}

fn describe(change: &Transition<'_>, names: &[String]) -> String {
    match (&change.event.effect, change.is_over) {
        (Effect::Kill(node), false) => format!("{} loses power", names[*node]),
        (Effect::Crash(node), false) => format!("vrrpd crashes on {}", names[*node]),
        (Effect::Stop(node), false) => format!("vrrpd stops on {}", names[*node]),
        (Effect::Kill(node) | Effect::Crash(node) | Effect::Stop(node), true) => {
            format!("vrrpd starts on {}", names[*node])
        }
        (Effect::Freeze(node), false) => format!("{} freezes", names[*node]),
        (Effect::Freeze(node), true) => format!("{} resumes", names[*node]),
        (Effect::Cut(one, other), false) => {
            format!("the network between {} and {} fails", names[*one], names[*other])
        }
        (Effect::Cut(one, other), true) => {
            format!("the network between {} and {} recovers", names[*one], names[*other])
        }
        (Effect::Server { node, real, passes }, is_over) => {
            let verb = if *passes == is_over { "fails" } else { "passes" };
            let node_name = node.map(|node| format!(" on {}", names[node])).unwrap_or_default();
            format!("real server {real} {verb} its health checks{node_name}")
        }
        (Effect::Script { node, name, passes }, is_over) => {
            let verb = if *passes == is_over { "fails" } else { "passes" };
            format!("check {name} {verb} on {}", names[*node])
        }
        (Effect::Session { node, name, up }, is_over) => {
            let verb = if *up == is_over { "fails" } else { "recovers" };
            format!("the path of BFD session {name} {verb} on {}", names[*node])
        }
    }
}
