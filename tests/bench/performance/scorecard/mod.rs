//! `scorecard [ipv6] [EVENT...]`: what the clients of `examples/haproxy-pair` see in 25 events, beside a plain keepalived
//! pair at its usual timing. It fails if vrrpd is worse in any event, or misses a goal for all of them together.
//!
//! With `ipv6`, the clients use the IPv6 VIP. Without an argument, the benchmark also writes an SVG chart to the file that
//! `SCORECARD_CHART` names, by default `target/tmp/scorecard.svg`. `LABS` sets the number of labs that run at a time.

mod backend;
mod chart;
mod clients;
mod events;
mod files;
pub(crate) mod memory;
mod node;
mod score;
mod site;

use std::io;

use serde::{Deserialize, Serialize};
use vrrpd_test_support::command::print_line;

use self::events::{EVENTS, Event};
use self::score::{Comparison, Score};
use crate::bar_chart;
use crate::connections::concurrent_labs;
use crate::pair::Program;
use crate::pair::process::{self, TrialProcess, run_concurrently};

/// The first argument of a trial's process. The second one is its [`Scenario`] as JSON.
pub(crate) const TRIAL: &str = "__scorecard";
const DEFAULT_LABS: usize = 6;
/// The goals for all events together.
const MAX_BROKEN: usize = 20;
const MAX_UNANSWERED_RATIO: f64 = 0.4;

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Scenario {
    /// The index in [`EVENTS`].
    event: usize,
    program: Program,
    is_ipv6: bool,
}

pub(crate) fn run(arguments: &[&str]) -> io::Result<()> {
    let is_ipv6 = arguments.contains(&"ipv6");
    let names: Vec<&str> = arguments.iter().copied().filter(|argument| *argument != "ipv6").collect();
    let comparisons = measure(&select(&names)?, is_ipv6)?;
    for comparison in &comparisons {
        print_line(&comparison.to_string())?;
    }

    let total = Comparison::total(&comparisons);
    let ratio = total.unanswered_ratio();
    print_line(&format!(
        "{total}\nvrrpd leaves clients unanswered for {:.0} % of keepalived's time",
        ratio * 100.0
    ))?;
    if arguments.is_empty() {
        bar_chart::save(&chart::draw(&comparisons), "SCORECARD_CHART", "scorecard.svg")?;
    }

    if comparisons.iter().any(Comparison::is_worse) {
        return Err(io::Error::other("vrrpd is worse than keepalived in an event"));
    }
    if names.is_empty() && (total.vrrpd().broken() > MAX_BROKEN || ratio > MAX_UNANSWERED_RATIO) {
        return Err(io::Error::other(format!(
            "the goals are at most {MAX_BROKEN} broken connections, and {MAX_UNANSWERED_RATIO} of keepalived's time"
        )));
    }
    Ok(())
}

/// Returns the indexes of the named events, or of all.
fn select(names: &[&str]) -> io::Result<Vec<usize>> {
    if names.is_empty() {
        return Ok((0..EVENTS.len()).collect());
    }
    let unknown = |name| {
        let known: Vec<&str> = EVENTS.iter().map(Event::name).collect();
        io::Error::other(format!("there is no event `{name}`; the events are {}", known.join(", ")))
    };
    names
        .iter()
        .map(|name| EVENTS.iter().position(|event| event.name() == *name).ok_or_else(|| unknown(name)))
        .collect()
}

fn measure(events: &[usize], is_ipv6: bool) -> io::Result<Vec<Comparison>> {
    let process = TrialProcess::new(TRIAL)?;
    let mut scenarios = Vec::new();
    for &event in events {
        scenarios.extend([Program::Vrrpd, Program::Keepalived].map(|program| Scenario {
            event,
            program,
            is_ipv6,
        }));
    }

    let mut results: Vec<Option<io::Result<Score>>> = scenarios.iter().map(|_| None).collect();
    let jobs: Vec<_> = scenarios.iter().zip(&mut results).collect();
    run_concurrently(jobs, concurrent_labs(DEFAULT_LABS)?, |(scenario, result)| {
        *result = Some(process.run(scenario, false));
    });

    let scores: Vec<Score> = results.into_iter().flatten().collect::<io::Result<_>>()?;
    let pairs = events.iter().zip(scores.chunks(2));
    Ok(pairs.map(|(event, both)| Comparison::new(EVENTS[*event].name(), both[0], both[1])).collect())
}

pub(crate) fn trial_main(scenario: &str) -> io::Result<()> {
    process::trial_main(scenario, |scenario: Scenario| {
        site::run(&EVENTS[scenario.event], scenario.program, scenario.is_ipv6)
    })
}
