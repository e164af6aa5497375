//! Lists the scenarios that the names on the command line select.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::scenario::{Event, Handover, Scenario, Setup, Variant};
use crate::connections::selection::named;

/// The durations of random hiccups, in milliseconds.
const RANDOM_DURATIONS: RangeInclusive<u64> = 300..=3000;
/// HAProxy's own timeouts must not end a connection.
const LONGEST_HICCUP: Duration = Duration::from_secs(30);

#[derive(Debug, thiserror::Error)]
pub(super) enum InvalidName {
    #[error("{name} is an unknown name; use any of: {known}")]
    Unknown { name: String, known: String },
    #[error("{0} is not a valid duration; use more than 0s and at most {LONGEST_HICCUP:?}, such as 1.5s")]
    Duration(String),
}

/// Returns `runs` scenarios for each event and setup, in the order of the report.
pub(super) fn comparison(names: &[&str], runs: usize) -> Result<Vec<Scenario>, InvalidName> {
    let events = [&Event::FAILURES[..], &Event::HICCUPS].concat();
    let mut known: Vec<&str> = events.iter().map(|event| event.name()).collect();
    known.extend(Setup::ALL.map(Setup::name));
    require_known(names, &known)?;

    let mut scenarios = Vec::new();
    for event in named_or_all(&events, Event::name, names) {
        for setup in named_or_all(&Setup::ALL, Setup::name, names) {
            // Evenly spaced phases give a steadier median than random ones.
            for run in 0..runs {
                scenarios.push(Scenario::new(event, setup).with_phase((run as f64 + 0.5) / runs as f64));
            }
        }
    }
    Ok(scenarios)
}

/// Returns `count` hiccups of vrrpd. Each combination of a hiccup and a configuration occurs before any repeats.
pub(super) fn random_hiccups(
    arguments: &[&str],
    count: usize,
    seed: u64,
) -> Result<Vec<Scenario>, InvalidName> {
    let (durations, names): (Vec<&str>, Vec<&str>) =
        arguments.iter().partition(|argument| argument.starts_with(|first: char| first.is_ascii_digit()));
    let durations = durations.into_iter().map(parse_duration).collect::<Result<Vec<_>, _>>()?;
    let mut combinations = hiccup_combinations(&names)?;

    let mut random = fastrand::Rng::with_seed(seed);
    random.shuffle(&mut combinations);
    let mut scenarios = Vec::new();
    for combination in combinations.iter().cycle().take(count) {
        let duration = match random.choice(&durations) {
            Some(&selected) => selected,
            None => Duration::from_millis(random.u64(RANDOM_DURATIONS)),
        };
        scenarios.push(combination.with_duration(duration).with_phase(random.f64()));
    }
    Ok(scenarios)
}

fn hiccup_combinations(names: &[&str]) -> Result<Vec<Scenario>, InvalidName> {
    let mut known = Event::HICCUPS.map(Event::name).to_vec();
    known.extend(Variant::ALL.map(Variant::name));
    known.extend(Handover::ALL.map(Handover::name));
    require_known(names, &known)?;

    let mut combinations = Vec::new();
    for event in named_or_all(&Event::HICCUPS, Event::name, names) {
        for variant in named_or_all(&Variant::ALL, Variant::name, names) {
            for handover in named_or_all(&Handover::ALL, Handover::name, names) {
                combinations.push(Scenario::new(event, Setup::Vrrpd).with_configuration(variant, handover));
            }
        }
    }
    Ok(combinations)
}

fn parse_duration(text: &str) -> Result<Duration, InvalidName> {
    if let Some(number) = text.strip_suffix('s')
        && let Ok(seconds) = number.parse::<f64>()
        && seconds > 0.0
        && seconds <= LONGEST_HICCUP.as_secs_f64()
    {
        return Ok(Duration::from_secs_f64(seconds));
    }
    Err(InvalidName::Duration(text.to_owned()))
}

fn require_known(names: &[&str], known: &[&str]) -> Result<(), InvalidName> {
    match names.iter().find(|name| !known.contains(name)) {
        Some(&name) => Err(InvalidName::Unknown { name: name.to_owned(), known: known.join(" ") }),
        None => Ok(()),
    }
}

fn named_or_all<T: Copy>(choices: &[T], name_of: fn(T) -> &'static str, names: &[&str]) -> Vec<T> {
    named(choices, name_of, names).unwrap_or_else(|| choices.to_vec())
}
