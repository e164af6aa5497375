//! Formats the health verdict and the problems for `vrrpd status` and `vrrpd why`.

use chrono::{DateTime, Utc};
use vrrpd_model::text::visible;

use super::format::{count, duration, paragraphs, time};
use super::style::{Style, Tone};
use crate::api::{Health, Problem, Verdict};

/// Limit on the problems that are shown in full.
const MAX_PROBLEMS: usize = 20;
/// Limit on the affected instances and virtual servers that are named for one problem.
const MAX_AFFECTED: usize = 10;

/// Formats the line that opens `vrrpd status`, such as `lb1: WARNING, 1 problem`.
pub(super) fn verdict(node: &str, health: &Health, style: Style) -> String {
    let (node, verdict) = (visible(node), health.verdict);
    let verdict = style.paint(Tone::of_verdict(verdict), verdict.label());
    format!("{}: {verdict}, {}\n", style.paint(Tone::Heading, &node), summary(health))
}

pub(crate) fn summary(health: &Health) -> String {
    match health.problems.len() {
        0 if health.verdict != Verdict::Ok => "clients are affected".to_owned(),
        0 => "no problems".to_owned(),
        number => count(number, "problem"),
    }
}

/// Formats a paragraph for each problem, worst first.
pub(super) fn list(health: &Health, now: DateTime<Utc>, style: Style) -> String {
    let listed = health.listed(MAX_PROBLEMS);
    let more = match health.problems.len() - listed.len() {
        0 => String::new(),
        more => format!("... and {more} more. `vrrpd status --json` lists all problems.\n"),
    };
    paragraphs(listed.into_iter().map(|problem| paragraph(problem, now, style)).chain([more]))
}

fn paragraph(problem: &Problem, now: DateTime<Utc>, style: Style) -> String {
    let mut text = heading(problem, style) + "\n";
    text += &style.wrap("  Cause:   ", &visible(&problem.cause));
    text += &format!("  Since:   {} ({} ago)\n", time(problem.since), duration(now - problem.since.0));
    if let Some(names) = affected(problem) {
        text += &style.wrap("  Affects: ", &visible(&names));
    }
    text + &style.wrap("  Action:  ", &visible(&problem.remedy))
}

/// Formats the severity, code and object, such as `WARNING  check_failed  check haproxy`.
pub(super) fn heading(problem: &Problem, style: Style) -> String {
    let verdict = Verdict::from(problem.severity);
    let severity = style.paint(Tone::of_verdict(verdict), verdict.label());
    format!("{severity}  {}", style.paint(Tone::Heading, &subject(problem)))
}

/// Formats the code and the object, escaped.
pub(super) fn subject(problem: &Problem) -> String {
    visible(&format!("{}  {} {}", problem.code, kind(problem), problem.object.name)).into_owned()
}

/// Returns the type of the problem's object in words.
pub(crate) fn kind(problem: &Problem) -> String {
    problem.object.kind.replace("bfd", "BFD").replace('_', " ")
}

/// Names what the problem affects, unless that is only its own object or the whole node.
pub(crate) fn affected(problem: &Problem) -> Option<String> {
    if problem.affects.iter().all(|name| *name == problem.object.name) {
        return None;
    }
    Some(match problem.affects.split_at_checked(MAX_AFFECTED) {
        Some((named, more)) if !more.is_empty() => format!("{} and {} more", named.join(", "), more.len()),
        _ => problem.affects.join(", "),
    })
}
