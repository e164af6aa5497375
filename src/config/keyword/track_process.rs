//! The `vrrp_track_process` block, which tracks how many matching processes are running.

use std::time::Duration;

use vrrpd_model::config::{ParameterMatch, TrackProcess};

use super::line::{Line, LineResult, Rejected, expected, number};
use super::table::{Keyword, Table};
use super::track_file::{WeightDraft, weight};
use crate::context::TrackDefaults;
use crate::text::Word;

type Row = Keyword<ProcessDraft>;

/// Maximum of `quorum` and `quorum_max`.
const MAX_QUORUM: i64 = 65_535;
const DEFAULT_WEIGHT: i16 = 0;

pub(super) static VRRP_TRACK_PROCESS: Table<ProcessDraft> = Table::new(
    "vrrp_track_process",
    &[
        Row::words("process", "<program> [<parameter> ...]", process).non_repeatable(),
        Row::words("param_match", "[initial|partial]", param_match).bare_is_allowed(),
        Row::words("weight", "<-254..254> [reverse]", |d, l| weight(&mut d.weight, DEFAULT_WEIGHT, l))
            .bare_is_error(),
        Row::words("quorum", "<1-65535>", quorum),
        Row::words("quorum_max", "<0-65535>", quorum_max),
        Row::seconds("delay", delay, |d, time| {
            d.terminate_delay = time;
            d.fork_delay = time;
        }),
        Row::seconds("terminate_delay", delay, |d, time| d.terminate_delay = time),
        Row::seconds("fork_delay", delay, |d, time| d.fork_delay = time),
        Row::flag("full_command", |d| d.full_command = true),
    ],
);

/// A `vrrp_track_process` block that is being parsed.
#[derive(Debug, Default)]
pub(super) struct ProcessDraft {
    /// The process name and its parameters, from the `process` keyword.
    command: Vec<String>,
    /// `param_match`: how the parameters are compared with a process's arguments.
    parameter_match: Option<ParameterMatch>,
    full_command: bool,
    terminate_delay: Duration,
    fork_delay: Duration,
    weight: WeightDraft,
    /// `quorum`: minimum number of matching processes, 1 by default.
    quorum: Option<u32>,
    /// `quorum_max`: maximum number of matching processes, unlimited by default.
    quorum_max: Option<u32>,
}

impl ProcessDraft {
    /// Returns the tracked process's settings and the default weight of entries that refer to it, or `None`
    /// if the `process` keyword is missing.
    pub(super) fn finish(self, name: &str) -> Option<(TrackProcess, TrackDefaults)> {
        let Self {
            command,
            parameter_match,
            full_command,
            terminate_delay,
            fork_delay,
            weight,
            quorum,
            quorum_max,
        } = self;
        let known = weight.finish(DEFAULT_WEIGHT);
        let mut words = command.into_iter();
        let process = words.next()?;
        let parameters: Vec<String> = words.collect();
        let exact = (!parameters.is_empty()).then_some(ParameterMatch::Exact);
        let parameter_match = parameter_match.or(exact);
        let none_may_run = quorum_max == Some(0);
        let block = TrackProcess {
            name: name.to_owned(),
            weight: known.weight,
            reverse: known.reverse,
            process,
            parameters,
            parameter_match,
            full_command: full_command || parameter_match.is_some(),
            quorum: if none_may_run { 0 } else { quorum.unwrap_or(1) },
            quorum_max,
            terminate_delay,
            fork_delay,
        };
        Some((block, known))
    }
}

fn process(draft: &mut ProcessDraft, line: &mut Line<'_, '_>) -> LineResult {
    line.first()?;
    draft.command = line.arguments().iter().map(|word| word.to_string()).collect();
    Ok(())
}

fn param_match(draft: &mut ProcessDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.parameter_match = Some(match line.arguments().first() {
        None => ParameterMatch::Exact,
        Some(word) if &**word == "initial" => ParameterMatch::Initial,
        Some(word) if &**word == "partial" => ParameterMatch::Partial,
        Some(word) => return Err(expected(word, "initial or partial")),
    });
    Ok(())
}

fn quorum(draft: &mut ProcessDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let least = number(word, 1, MAX_QUORUM)?;
    fits(least, draft.quorum_max, word)?;
    draft.quorum = Some(least);
    Ok(())
}

fn quorum_max(draft: &mut ProcessDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let most = number(word, 0, MAX_QUORUM)?;
    fits(draft.quorum.unwrap_or(1), Some(most), word)?;
    draft.quorum_max = Some(most);
    Ok(())
}

/// Checks that `quorum` does not exceed `quorum_max`. `quorum_max 0` with a quorum of 1 is allowed, and means
/// that no matching process may run.
fn fits(least: u32, most: Option<u32>, word: &Word) -> LineResult {
    match most {
        Some(most) if least > most && (least, most) != (1, 0) => {
            Err(expected(word, "a `quorum` that is not above `quorum_max`"))
        }
        _ => Ok(()),
    }
}

fn delay(line: &mut Line<'_, '_>) -> Result<Duration, Rejected> {
    line.seconds(6, 1, 3_600_000_000)
}
