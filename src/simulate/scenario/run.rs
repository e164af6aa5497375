//! The trial itself: the nodes start together, events happen at their times, and somebody writes it all down.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::text::nearest;
use vrrpd_model::units::Instant;

use super::balance::{balance, real_servers};
use super::event::{Event, Kind, What};
use super::expectation::Expectation;
use super::record::Record;
use super::report::Report;
use super::time::Time;
use crate::lan::{Host, Interface, Lan, Life, wire};

/// How long a trial takes unless said otherwise, and at least after the last event.
const USUAL: Duration = Duration::from_secs(60);
/// Chance plays no part in a network that loses nothing.
const SEED: u64 = 1;

/// A node with its configuration.
#[derive(Clone, Debug)]
pub struct Node {
    /// Its name, not that of another one.
    pub name: String,
    /// What it runs.
    pub model: Model,
}

/// What is to happen and to hold, in the words of the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// `--kill a@5s` and its like.
    pub events: Vec<(Kind, String)>,
    /// `--for`.
    pub length: Option<String>,
    /// `--expect`.
    pub expectations: Vec<String>,
}

/// One step of what is planned: an event begins or ends.
struct Turn<'e> {
    at: Time,
    event: &'e Event,
    /// The words by which it was asked for.
    words: &'e (Kind, String),
    is_over: bool,
}

/// Lets the nodes run.
///
/// # Errors
/// What cannot be understood or cannot happen, in words for people.
pub fn try_out(nodes: Vec<Node>, plan: &Plan) -> Result<Report, String> {
    let names: Vec<String> = nodes.iter().map(|node| node.name.clone()).collect();
    let event = |(kind, words): &(Kind, String)| Event::read(*kind, words, &names);
    let events: Vec<Event> = plan.events.iter().map(event).collect::<Result<_, _>>()?;
    let turns = turns(&events, &plan.events);
    let last = turns.last().map(|turn| turn.at).unwrap_or_default();
    let length = match &plan.length {
        Some(words) => Time::read(words).map_err(|why| format!("--for {why}"))?,
        None => Time(last.0 + USUAL),
    };
    if let Some(late) = turns.iter().find(|turn| turn.at > length) {
        let (kind, words) = late.words;
        return Err(format!("{} {words}: the trial ends after {length}", kind.option()));
    }
    let models = || nodes.iter().map(|node| &node.model);
    let expectation = |words: &String| Expectation::read(words, &names, models(), length);
    let expectations: Vec<Expectation> =
        plan.expectations.iter().map(expectation).collect::<Result<_, _>>()?;
    let known = real_servers(models());
    for (event, (kind, words)) in events.iter().zip(&plan.events) {
        if let What::Server { real, .. } = &event.what
            && !known.contains(real)
        {
            return Err(format!("{} {words}: {}", kind.option(), no_server(*real, &known)));
        }
    }
    let models_with_servers: Vec<Model> =
        if known.is_empty() { Vec::new() } else { models().cloned().collect() };
    let addresses = models().flat_map(served).collect::<BTreeSet<_>>();

    let machines = wire(nodes.into_iter().map(|node| node.model)).map_err(|error| error.to_string())?;
    let interfaces: Vec<Vec<Interface>> = machines.iter().map(|machine| machine.interfaces.clone()).collect();
    let mut lan = Lan::new(machines, SEED, Record::default()).map_err(|error| error.to_string())?;
    let began = lan.now();
    lan.witness = Record::new(began, addresses.iter().map(|(address, _)| *address));
    look(&mut lan, Record::look_at_addresses);
    for node in 0..names.len() {
        lan.start(node).map_err(|error| error.to_string())?;
    }
    let mut happened = Vec::new();
    for turn in &turns {
        lan.run_until(began + turn.at.0);
        let effect = take(&mut lan, turn, &interfaces).map_err(|why| {
            let (kind, words) = turn.words;
            format!("{} {words}: {why}", kind.option())
        })?;
        happened.push((turn.at, in_words(turn, &names) + &effect));
        look(&mut lan, Record::look);
    }
    lan.run_until(began + length.0);
    let balanced = balance(&models_with_servers, &events, &lan.witness, length);
    Ok(Report::new(names, length, happened, &addresses, lan.witness, balanced, &expectations))
}

/// Beginnings and ends in the order of their times.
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

fn served(model: &Model) -> impl Iterator<Item = (IpAddr, String)> {
    let of = |instance: &std::sync::Arc<vrrpd_model::config::VrrpInstance>| {
        let name = instance.name.clone();
        let addresses: Vec<IpAddr> =
            instance.all_addresses().map(|address| address.prefix.address()).collect();
        addresses.into_iter().map(move |address| (address, name.clone()))
    };
    model.instances.iter().flat_map(of)
}

/// There is none of that name, with the one that was meant.
pub(super) fn no_server(real: SocketAddr, known: &BTreeSet<SocketAddr>) -> String {
    let names: Vec<String> = known.iter().map(ToString::to_string).collect();
    let meant = nearest(&real.to_string(), names.iter().map(String::as_str))
        .map(|meant| format!("; did you mean {meant}?"));
    format!("no real server {real}{}", meant.unwrap_or_default())
}

fn look(lan: &mut Lan<Record>, how: impl FnOnce(&mut Record, Instant, &[Host])) {
    let now = lan.now();
    let mut record = std::mem::take(&mut lan.witness);
    how(&mut record, now, lan.hosts());
    lan.witness = record;
}

/// Lets it happen; why it changed nothing, if so.
fn take(lan: &mut Lan<Record>, turn: &Turn<'_>, interfaces: &[Vec<Interface>]) -> Result<String, String> {
    let done = match (&turn.event.what, turn.is_over) {
        (What::Kill(node), false) => lan.crash(*node),
        (What::Crash(node), false) => lan.kill_daemon(*node),
        (What::Stop(node), false) => lan.stop(*node),
        (What::Freeze(node), false) => lan.suspend(*node),
        (What::Freeze(node), true) => lan.wake(*node),
        (What::Kill(node) | What::Crash(node) | What::Stop(node), true) => lan.start(*node),
        (What::Script { node, name, passes }, is_over) => lan.set_check(*node, name, *passes != is_over),
        (What::Session { node, name, up }, is_over) => lan.set_session(*node, name, *up != is_over),
        // See `balance`.
        (What::Server { .. }, _) => Ok(()),
        (What::Cut(one, other), is_over) => {
            let segments = shared(&interfaces[*one], &interfaces[*other]);
            if segments.is_empty() {
                return Err("they share no network".to_owned());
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
        // As with a real machine: who pulls a cable twice finds it pulled.
        Err(crate::lan::Error::NotNow(_, life)) => {
            Ok(format!(", which changes nothing: it {} already", standing(life)))
        }
        Err(crate::lan::Error::NoCheck(_, name)) => Err(format!("it has no vrrp_script `{name}`")),
        Err(crate::lan::Error::NoSession(_, name)) => Err(format!("it has no bfd_instance `{name}`")),
        Err(other) => Err(other.to_string()),
    }
}

fn standing(life: Life) -> &'static str {
    match life {
        Life::Off => "has no power",
        Life::Running => "runs",
        Life::Paused | Life::Suspended => "stands still",
        Life::WorkerDead => "has crashed",
        Life::Stopped => "is stopped",
    }
}

fn shared(one: &[Interface], other: &[Interface]) -> BTreeSet<usize> {
    let there = other.iter().map(|interface| interface.segment).collect::<BTreeSet<_>>();
    one.iter()
        .map(|interface| interface.segment)
        .filter(|segment| there.contains(segment))
        .collect::<BTreeSet<_>>()
}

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
            let whom = node.map(|node| format!(" {}", names[node])).unwrap_or_default();
            format!("{real} {verb}{whom}")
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
