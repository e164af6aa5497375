//! Formats the health verdict and the problems for `vrrpd status` and `vrrpd why`.

use chrono::{DateTime, Utc};
use vrrpd_model::text::visible;

use super::format::{count, duration, paragraphs, time};
use super::style::{Style, Tone};
use crate::api::{Problem, Verdict};
use crate::diagnosis::{Diagnosis, RootCause};

/// Limit on the causes that are shown in full.
pub(super) const MAX_CAUSES: usize = 20;

/// Formats the line that opens `vrrpd status`, such as `lb1: WARNING, 1 problem`.
pub(super) fn verdict(node: &str, verdict: Verdict, diagnosis: &Diagnosis<'_>, style: Style) -> String {
    let label = style.paint(Tone::of_verdict(verdict), verdict.label());
    format!("{}: {label}, {}\n", style.paint(Tone::Heading, &visible(node)), summary(diagnosis))
}

/// Counts the problems. A cause with its consequences is one problem.
pub(crate) fn summary(diagnosis: &Diagnosis<'_>) -> String {
    match diagnosis.causes.len() + diagnosis.omitted {
        // The verdict on a VIP can precede its problem, or concern only another node.
        0 if diagnosis.vips.iter().any(|line| line.severity != Verdict::Ok) => {
            "but a VIP needs attention".to_owned()
        }
        0 => "no problems".to_owned(),
        number => count(number, "problem"),
    }
}

/// Formats a paragraph for each cause.
pub(super) fn list(diagnosis: &Diagnosis<'_>, now: DateTime<Utc>, style: Style) -> String {
    let mut parts: Vec<_> = diagnosis.causes.iter().map(|cause| paragraph(cause, now, style)).collect();
    if diagnosis.omitted > 0 {
        parts
            .push(format!("... and {} more. `vrrpd status --json` lists all problems.\n", diagnosis.omitted));
    }
    paragraphs(parts)
}

fn paragraph(cause: &RootCause<'_>, now: DateTime<Utc>, style: Style) -> String {
    let problem = cause.problem();
    let mut text = first_line(cause, style);
    text += &style.field("Action", cause.remedy());
    if let Some(alternative) = cause.alternative() {
        text += &style.field("Or", alternative);
    }

    for consequence in cause.consequences() {
        text += &style.field(consequence.label(), &format!("{} [{}]", consequence.text, consequence.code));
    }
    if let Some(names) = cause.affected() {
        text += &style.field("Affects", &names);
    }

    text +=
        &style.field("Since", &format!("{} ({} ago)", time(problem.since), duration(now - problem.since.0)));
    text + &style.field("Code", &format!("{} ({} {})", problem.code, kind(problem), problem.object.name))
}

/// Formats the severity and the cause, which is aligned with the fields below it.
fn first_line(cause: &RootCause<'_>, style: Style) -> String {
    let verdict = cause.severity();
    let label = verdict.label();
    // The color is added after wrapping, because its escape sequences take no space.
    let lines = style.wrap(&format!("{label:<11}"), &visible(&cause.problem().cause));
    lines.replacen(label, &style.paint(Tone::of_verdict(verdict), label), 1)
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
fn kind(problem: &Problem) -> String {
    problem.object.kind.as_str().replace("bfd", "BFD").replace('_', " ")
}
