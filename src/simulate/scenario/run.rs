//! Runs a scenario: starts all nodes together, applies the events at their times, and builds the report.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;

use super::balance::{balance, real_servers};
use super::error::{ArgumentError, Error};
use super::event::{Event, Kind, What};
use super::expectation::Expectation;
use super::record::Record;
use super::report::Report;
use super::time::Time;
use crate::lan::{Host, Interface, Lan, Life, wire};

/// How long a scenario continues after its last event, unless `--for` sets its length.
//=> DEFAULT_TAIL
const USUAL: Duration = Duration::from_secs(60);
/// The seed does not matter, because the scenario's network is lossless and has no jitter.
const SEED: u64 = 1;

/// A named node of a scenario.
#[derive(Clone, Debug)]
pub struct Node {
    /// Unique name, used in events, expectations and the report.
    pub name: String,
    /// The configuration that the node runs.
    pub model: Model,
}

/// The events and expectations of a scenario, as unparsed command-line arguments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Event options with their arguments, such as `--kill a@5s`.
    pub events: Vec<(Kind, String)>,
    /// The argument of `--for`.
    pub length: Option<String>,
    /// The arguments of `--expect`.
    pub expectations: Vec<String>,
}

/// The beginning or the end of an event.
//=> Transition
struct Turn<'e> {
    at: Time,
    event: &'e Event,
    /// The option and argument that specified the event, for error messages.
    //=> option
    words: &'e (Kind, String),
    is_over: bool,
}

impl Turn<'_> {
    fn error(&self, reason: ArgumentError) -> Error {
        let (kind, argument) = self.words;
        reason.in_option(kind.option(), argument)
    }
}

/// Simulates `nodes` according to `plan`.
///
/// # Errors
/// An argument cannot be parsed, or names something that does not exist in the configurations.
//=> run_scenario
pub fn try_out(nodes: Vec<Node>, plan: &Plan) -> Result<Report, Error> {
    let names: Vec<String> = nodes.iter().map(|node| node.name.clone()).collect();
    let event = |(kind, words): &(Kind, String)| {
        Event::read(*kind, words, &names).map_err(|error| error.in_option(kind.option(), words))
    };
    let events: Vec<Event> = plan.events.iter().map(event).collect::<Result<_, _>>()?;
    let turns = turns(&events, &plan.events);
    let last = turns.last().map(|turn| turn.at).unwrap_or_default();
    let length = match &plan.length {
        Some(words) => Time::read(words).map_err(Error::Length)?,
        None => Time(last.0 + USUAL),
    };
    if let Some(late) = turns.iter().find(|turn| turn.at > length) {
        return Err(late.error(ArgumentError::AfterEnd(length)));
    }
    let models = || nodes.iter().map(|node| &node.model);
    let expectation = |words: &String| {
        Expectation::read(words, &names, models(), length).map_err(|error| error.in_option("--expect", words))
    };
    let expectations: Vec<Expectation> =
        plan.expectations.iter().map(expectation).collect::<Result<_, _>>()?;
    let known = real_servers(models());
    for (event, (kind, words)) in events.iter().zip(&plan.events) {
        if let What::Server { real, .. } = &event.what
            && !known.contains(real)
        {
            return Err(ArgumentError::unknown_real_server(*real, &known).in_option(kind.option(), words));
        }
    }
    let models_with_servers: Vec<Model> =
        if known.is_empty() { Vec::new() } else { models().cloned().collect() };
    let addresses: BTreeSet<_> = models().flat_map(served).collect();

    let machines = wire(nodes.into_iter().map(|node| node.model))?;
    let interfaces: Vec<Vec<Interface>> = machines.iter().map(|machine| machine.interfaces.clone()).collect();
    let mut lan = Lan::new(machines, SEED, Record::default())?;
    let began = lan.now();
    lan.witness = Record::new(began, addresses.iter().map(|(address, _)| *address));
    look(&mut lan, Record::look_at_addresses);
    for node in 0..names.len() {
        lan.start(node)?;
    }
    let mut happened = Vec::new();
    for turn in &turns {
        lan.run_until(began + turn.at.0);
        let effect = take(&mut lan, turn, &interfaces).map_err(|reason| turn.error(reason))?;
        happened.push((turn.at, in_words(turn, &names) + &effect));
        look(&mut lan, Record::look);
    }
    lan.run_until(began + length.0);
    let balanced = balance(&models_with_servers, &events, &lan.witness, length);
    let mut report = Report::new(names, length, happened, &addresses, lan.witness, balanced);
    report.expectations = expectations.iter().map(|expectation| expectation.judge(&report)).collect();
    Ok(report)
}

/// Returns the beginnings and ends of all events, sorted by time.
//=> transitions
fn turns<'e>(events: &'e [Event], words: &'e [(Kind, String)]) -> Vec<Turn<'e>> {
    let both = |(event, words): (&'e Event, &'e (Kind, String))| {
        let begin = Turn { at: event.at, event, words, is_over: false };
        let end = event.until.map(|at| Turn { at, event, words, is_over: true });
        [Some(begin), end].into_iter().flatten()
    };
    let mut turns: Vec<Turn<'_>> = events.iter().zip(words).flat_map(both).collect();
    turns.sort_by_key(|turn| turn.at);
    turns
}

//=> vips
fn served(model: &Model) -> impl Iterator<Item = (IpAddr, String)> {
    let of = |instance: &std::sync::Arc<vrrpd_model::config::VrrpInstance>| {
        let name = instance.name.clone();
        let addresses: Vec<IpAddr> =
            instance.all_addresses().map(|address| address.prefix.address()).collect();
        addresses.into_iter().map(move |address| (address, name.clone()))
    };
    model.instances.iter().flat_map(of)
}

//=> sample
fn look(lan: &mut Lan<Record>, how: impl FnOnce(&mut Record, Instant, &[Host])) {
    let now = lan.now();
    let mut record = std::mem::take(&mut lan.witness);
    how(&mut record, now, lan.hosts());
    lan.witness = record;
}

/// Applies the beginning or end of an event. Returns a suffix for its description, which is empty unless it
/// had no effect.
//=> apply
fn take(
    lan: &mut Lan<Record>,
    turn: &Turn<'_>,
    interfaces: &[Vec<Interface>],
) -> Result<String, ArgumentError> {
    let done = match (&turn.event.what, turn.is_over) {
        (What::Kill(node), false) => lan.crash(*node),
        (What::Crash(node), false) => lan.kill_daemon(*node),
        (What::Stop(node), false) => lan.stop(*node),
        (What::Freeze(node), false) => lan.suspend(*node),
        (What::Freeze(node), true) => lan.wake(*node),
        (What::Kill(node) | What::Crash(node) | What::Stop(node), true) => lan.start(*node),
        (What::Script { node, name, passes }, is_over) => lan.set_check(*node, name, *passes != is_over),
        (What::Session { node, name, up }, is_over) => lan.set_session(*node, name, *up != is_over),
        // The `balance` module simulates real servers.
        (What::Server { .. }, _) => Ok(()),
        (What::Cut(one, other), is_over) => {
            let segments = shared(&interfaces[*one], &interfaces[*other]);
            if segments.is_empty() {
                return Err(ArgumentError::NoSharedNetwork);
            }
            for segment in segments {
                for (from, to) in [(*one, *other), (*other, *one)] {
                    if is_over {
                        lan.network.mend(segment, from, to);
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
        Err(crate::lan::Error::NotNow(_, life)) => {
            Ok(format!(", which changes nothing: it {} already", standing(life)))
        }
        Err(crate::lan::Error::NoCheck(_, name)) => Err(ArgumentError::UnknownScript(name)),
        Err(crate::lan::Error::NoSession(_, name)) => Err(ArgumentError::UnknownSession(name)),
        Err(other) => Err(ArgumentError::Lan(other)),
    }
}

//=> describe_state
fn standing(life: Life) -> &'static str {
    match life {
        Life::Off => "has no power",
        Life::Running => "runs",
        Life::Paused | Life::Suspended => "stands still",
        Life::WorkerDead => "has crashed",
        Life::Stopped => "is stopped",
    }
}

//=> shared_segments
fn shared(one: &[Interface], other: &[Interface]) -> BTreeSet<usize> {
    let there: BTreeSet<_> = other.iter().map(|interface| interface.segment).collect();
    one.iter().map(|interface| interface.segment).filter(|segment| there.contains(segment)).collect()
}

//=> describe
fn in_words(turn: &Turn<'_>, names: &[String]) -> String {
    match (&turn.event.what, turn.is_over) {
        (What::Kill(node), false) => format!("{} loses power", names[*node]),
        (What::Crash(node), false) => format!("the daemon of {} dies", names[*node]),
        (What::Stop(node), false) => format!("{} is stopped", names[*node]),
        (What::Kill(node) | What::Crash(node) | What::Stop(node), true) => {
            format!("{} starts again", names[*node])
        }
        (What::Freeze(node), false) => format!("{} stands still", names[*node]),
        (What::Freeze(node), true) => format!("{} goes on", names[*node]),
        (What::Cut(one, other), false) => {
            format!("{} and {} no longer hear each other", names[*one], names[*other])
        }
        (What::Cut(one, other), true) => {
            format!("{} and {} hear each other again", names[*one], names[*other])
        }
        (What::Server { node, real, passes }, is_over) => {
            let verb = if *passes == is_over { "does not answer" } else { "answers" };
            let node_name = node.map(|node| format!(" {}", names[node])).unwrap_or_default();
            format!("{real} {verb}{node_name}")
        }
        (What::Script { node, name, passes }, is_over) => {
            let verb = if *passes == is_over { "fails" } else { "succeeds" };
            format!("{name} {verb} on {}", names[*node])
        }
        (What::Session { node, name, up }, is_over) => {
            let verb = if *up == is_over { "has no path" } else { "has a path" };
            format!("BFD session {name} of {} {verb}", names[*node])
        }
    }
}
