//! Runs a scenario: starts all nodes together, applies the events at their times, and builds the report.

use std::collections::BTreeSet;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_proto::vrrp::Handover;

use super::balance::{balance, real_servers};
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

/// Simulates `nodes` according to `plan`.
///
/// # Errors
/// An argument cannot be parsed, or names something that does not exist in the configurations.
pub fn run_scenario(nodes: Vec<Node>, plan: &Plan) -> Result<Report, Error> {
    let names: Vec<String> = nodes.iter().map(|node| node.name.clone()).collect();
    let event = |(kind, argument): &(Kind, String)| {
        Event::parse(*kind, argument, &names).map_err(|error| error.in_option(kind.option(), argument))
    };
    let events: Vec<Event> = plan.events.iter().map(event).collect::<Result<_, _>>()?;
    let transitions = schedule(&events, &plan.events);
    let last = transitions.last().map(|change| change.at).unwrap_or_default();
    let length = match &plan.length {
        Some(argument) => Time::parse(argument).map_err(Error::Length)?,
        None => Time(last.0 + DEFAULT_TAIL),
    };
    if let Some(late) = transitions.iter().find(|change| change.at > length) {
        return Err(late.error(ArgumentError::AfterEnd(length)));
    }
    let models = || nodes.iter().map(|node| &node.model);
    let expectation = |argument: &String| {
        Expectation::parse(argument, &names, models(), length)
            .map_err(|error| error.in_option("--expect", argument))
    };
    let expectations: Vec<Expectation> =
        plan.expectations.iter().map(expectation).collect::<Result<_, _>>()?;
    let reals = real_servers(models());
    for (event, (kind, argument)) in events.iter().zip(&plan.events) {
        if let Effect::Server { real, .. } = &event.effect
            && !reals.contains(real)
        {
            return Err(ArgumentError::unknown_real_server(*real, &reals).in_option(kind.option(), argument));
        }
    }
    let models_with_servers: Vec<Model> =
        if reals.is_empty() { Vec::new() } else { models().cloned().collect() };
    let mut addresses = BTreeSet::new();
    for instance in models().flat_map(|model| &model.instances) {
        addresses.extend(instance.all_addresses().map(|vip| (vip.prefix.address(), instance.name.clone())));
    }
    let has_fast_handover = models().any(|model| model.global.has_fast_handover);
    let overlap = if has_fast_handover { Handover::MAX_OVERLAP } else { Duration::ZERO };

    let machines = wire(nodes.into_iter().map(|node| node.model))?;
    let interfaces: Vec<Vec<Interface>> = machines.iter().map(|machine| machine.interfaces.clone()).collect();
    let record = Record::new(names.clone(), addresses.iter().map(|(address, _)| *address));
    let mut lan = Lan::new(machines, SEED, record)?;
    sample(&mut lan, Record::sample_addresses);
    for node in 0..names.len() {
        lan.start(node)?;
    }
    let mut applied = Vec::new();
    for change in &transitions {
        lan.run_until(START_TIME + change.at.0);
        let effect = apply(&mut lan, change, &interfaces).map_err(|reason| change.error(reason))?;
        applied.push(report::Event { at: change.at, what: describe(change, &names) + &effect });
        sample(&mut lan, Record::sample);
    }
    lan.run_until(START_TIME + length.0);
    let record = lan.observer;
    let address =
        |(address, instance)| Address { address, instance, spans: record.spans(address, length, overlap) };
    let mut report = Report {
        schema: 1,
        seconds: length,
        nodes: names,
        events: applied,
        addresses: addresses.into_iter().map(address).collect(),
        virtual_servers: balance(&models_with_servers, &events, &record, length),
        changes: record.changes,
        notify_calls: record.notify_calls,
        expectations: Vec::new(),
        left_out: record.omitted,
        notes: [],
    };
    report.expectations = expectations.iter().map(|expectation| expectation.evaluate(&report)).collect();
    Ok(report)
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
