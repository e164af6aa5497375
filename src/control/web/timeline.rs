//! The timeline of the status page: one bar for each instance, with its states on this node in the last 24 hours.
//!
//! The bars are SVG, because the content security policy forbids the `style` attributes that HTML elements would need.

use std::cmp::Reverse;
use std::collections::HashMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::html::Html;
use super::table::class;
use crate::api::{Change, HistoryState, Instance, PastOutage, Timestamp};
use crate::privacy::Audience;
use crate::text::{self, Tone, format};

const SPAN: TimeDelta = TimeDelta::hours(24);
/// The number of intervals into which the labels divide the time axis.
const AXIS_INTERVALS: i32 = 4;
/// Limit on the bars that the page shows.
const MAX_BARS: usize = 50;

/// Writes the timeline. `changes` and `outages` are those of the whole node, newest first.
pub(super) fn write(
    out: &mut Html,
    audience: Audience,
    instances: &[Instance],
    changes: &[Change],
    outages: &[PastOutage],
    now: DateTime<Utc>,
) {
    let mut by_name: HashMap<&str, Vec<&Change>> = HashMap::new();
    for change in changes {
        by_name.entry(&change.name).or_default().push(change);
    }
    let mut rows: Vec<_> = instances.iter().filter_map(|one| by_name.remove_entry(&*one.name)).collect();
    if rows.is_empty() {
        return;
    }
    if rows.len() > MAX_BARS {
        rows.sort_by_cached_key(|(_, changes)| Reverse(count_recent(changes.iter().copied(), now)));
    }
    out.markup("<h2>Last 24 hours on this node</h2>\n<div class=\"timeline\">\n");
    axis(out, now);
    for (name, changes) in rows.iter().take(MAX_BARS) {
        let changes: Vec<Change> = changes.iter().copied().cloned().collect();
        let is_shown = |outage: &&PastOutage| outage.name == *name && outage.since.0 > now - SPAN;
        let outages: Vec<&PastOutage> = outages.iter().filter(is_shown).collect();
        row(out, name, &audience.view(changes), &outages, now);
    }
    legend(out);
    out.markup("</div>\n");
    if let more @ 1.. = rows.len().saturating_sub(MAX_BARS) {
        out.element("<p>Not shown: ", format::count(more, "instance"), " with the fewest state changes. ");
        out.markup("<code>vrrpd why NAME</code> lists the changes of an instance.</p>\n");
    }
}

fn axis(out: &mut Html, now: DateTime<Utc>) {
    out.markup("<small class=\"axis\">");
    for intervals in (1..=AXIS_INTERVALS).rev() {
        out.element("<span>", Timestamp(now - SPAN / AXIS_INTERVALS * intervals).local("%H:%M"), "</span>");
    }
    out.markup("<span>now</span></small>\n");
}

/// Writes the key to the colors. It uses no badges, which would look like current states.
fn legend(out: &mut Html) {
    out.markup("<small class=\"legend\">");
    for state in ["master", "backup", "fault", "stop"] {
        out.element("<span><i class=\"swatch ", class(Tone::of_state(state)), "\"></i>");
        out.element("", state.to_ascii_uppercase(), "</span>");
    }
    out.markup("<span><i class=\"swatch outage\"></i>outage</span>");
    out.markup("<span><i class=\"swatch unrecorded\"></i>not recorded</span></small>\n");
}

fn row(out: &mut Html, name: &str, changes: &[Change], outages: &[&PastOutage], now: DateTime<Utc>) {
    out.element("<h3>", name, " ");
    out.element("<small>", format::count(count_recent(changes, now), "state change"), "</small></h3>");
    out.element("<div><svg class=\"unrecorded\" role=\"img\" aria-label=\"States of ", name, "\">");
    let with_end = |(index, change)| (change, end_of(change, changes[..index].last(), now));
    let mut periods: Vec<_> = changes.iter().enumerate().rev().map(with_end).collect();
    // Later shapes cover earlier ones, and a recovery must not hide a short failure.
    periods.sort_by_key(|(change, _)| (change.to == HistoryState::Fault, change.to != HistoryState::Master));
    for (change, end) in periods {
        period(out, change, end, now);
    }
    for outage in outages {
        outage_mark(out, outage, now);
    }
    out.markup("</svg>");
    if let Some(last) = outages.first() {
        let seconds: f64 = outages.iter().map(|outage| outage.seconds).sum();
        out.element("<small><b>", format::count(outages.len(), "outage"), "</b>, ");
        out.element("", format_args!("{seconds:.1} s in all. The last one: "), "");
        out.element("", describe_outage(last), "</small>");
    }
    let moves_vips =
        |change: &&Change| change.to == HistoryState::Master || change.from == Some(HistoryState::Master);
    // After a failback, the cause of the failover is in the change before the last.
    for change in changes.iter().filter(moves_vips).take(2) {
        out.element(
            "<small><b>",
            if change.to == HistoryState::Master { "Became" } else { "Left" },
            " MASTER</b> at ",
        );
        out.element("", time_and_cause(change), "</small>");
    }
    out.markup("</div>\n");
}

/// Draws the state that lasted from `change` until `end`. A mark at the change keeps a state of a few seconds visible.
fn period(out: &mut Html, change: &Change, end: DateTime<Utc>, now: DateTime<Utc>) {
    if end <= now - SPAN {
        return;
    }
    let (left, right) = (position(change.at.0, now), position(end, now));
    out.element("<g class=\"", class(Tone::of_state(change.to.as_str())), "\">");
    out.element("<title>", change.to.as_str().to_ascii_uppercase(), " at ");
    out.element("", time_and_cause(change), "</title>");
    out.element("<rect x=\"", format_args!("{left:.2}"), "%\" ");
    out.element("width=\"", format_args!("{:.2}", (right - left).max(0.0)), "%\" height=\"100%\"/>");
    if left > 0.0 {
        out.element("<rect class=\"mark\" x=\"", format_args!("{left:.2}"), "%\" width=\"3\" ");
        out.element("y=\"", if change.to == HistoryState::Master { -25 } else { 0 }, "%\" height=\"125%\"/>");
    }
    out.markup("</g>");
}

/// Draws an outage below the bar. A mark at its start keeps a short one visible.
fn outage_mark(out: &mut Html, outage: &PastOutage, now: DateTime<Utc>) {
    let left = position(outage.since.0, now);
    let width = (100.0 * outage.seconds / SPAN.as_seconds_f64()).min(100.0 - left);
    out.element("<g class=\"outage\"><title>", describe_outage(outage), "</title>");
    out.element("<rect x=\"", format_args!("{left:.2}"), "%\" y=\"110%\" height=\"30%\" ");
    out.element("width=\"", format_args!("{width:.2}"), "%\"/>");
    out.element("<circle cx=\"", format_args!("{left:.2}"), "%\" cy=\"125%\" r=\"4\"/></g>");
}

fn describe_outage(outage: &PastOutage) -> String {
    let (duration, evidence) = (text::outages::duration(outage), text::outages::evidence(outage));
    let resets = match outage.connections_reset {
        0 => String::new(),
        count => format!(", connections reset: {count}"),
    };
    format!("{duration} at {}, known from {evidence}{resets}; {}", format::time(outage.since), outage.cause)
}

/// Returns until when the state that `change` entered is known to have lasted. The history has no end for it if the
/// daemon or host crashed, or if the changes before `next` have been dropped.
fn end_of(change: &Change, next: Option<&Change>, now: DateTime<Utc>) -> DateTime<Utc> {
    let follows = |next: &Change| match &next.from {
        Some(from) => *from == change.to && next.earlier_run == change.earlier_run,
        None => change.to == HistoryState::Stop,
    };
    match next {
        None if !change.earlier_run => now,
        Some(next) if follows(next) => next.at.0,
        _ => change.at.0,
    }
}

/// Returns the position of a time on the bar, in percent.
fn position(at: DateTime<Utc>, now: DateTime<Utc>) -> f64 {
    (100.0 * (at - (now - SPAN)).as_seconds_f64() / SPAN.as_seconds_f64()).clamp(0.0, 100.0)
}

fn count_recent<'c>(changes: impl IntoIterator<Item = &'c Change>, now: DateTime<Utc>) -> usize {
    changes.into_iter().filter(|change| change.at.0 > now - SPAN).count()
}

fn time_and_cause(change: &Change) -> String {
    format!("{}: {}", format::time(change.at), format::cause(change))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::{OutageEvidence, OutageKind};
    use crate::test_support::cluster::now;

    fn change(hours_ago: i64, from: Option<&str>, to: &str) -> Change {
        Change {
            at: Timestamp(now() - TimeDelta::hours(hours_ago)),
            name: "web".to_owned(),
            real_server: None,
            from: from.map(|from| from.to_owned().into()),
            to: to.to_owned().into(),
            reason: "fault".to_owned(),
            detail: format!("<{hours_ago}>"),
            cause: None,
            election: None,
            full_detail: None,
            full_cause: None,
            earlier_run: false,
        }
    }

    fn render(changes: &[Change]) -> String {
        let mut out = Html::default();
        row(&mut out, "web", changes, &[], now());
        out.into_string()
    }

    /// Returns the position and the width of each period, in drawing order.
    fn periods(changes: &[Change]) -> Vec<String> {
        let values = |tag: &str| tag.split('"').step_by(2).take(2).collect::<Vec<_>>().join(" ");
        render(changes).split("<rect x=\"").skip(1).map(values).collect()
    }

    #[test]
    fn a_bar_covers_one_day_and_names_the_cause_of_the_last_failover() {
        let changes = [
            change(6, Some("fault"), "backup"),
            change(12, Some("master"), "fault"),
            change(30, Some("backup"), "master"),
            change(40, None, "backup"),
        ];
        assert_eq!(periods(&changes), ["0.00% 50.00%", "75.00% 25.00%", "50.00% 25.00%"]);
        let row = render(&changes);
        for part in ["2 state changes", "Left MASTER", ": &lt;12&gt;</small>"] {
            assert!(row.contains(part), "{part} in {row}");
        }
    }

    #[test]
    fn an_outage_is_drawn_below_the_bar_with_its_escaped_cause() {
        let outage = PastOutage {
            name: "web".to_owned(),
            kind: OutageKind::Outage,
            since: Timestamp(now() - TimeDelta::hours(6)),
            seconds: 864.0,
            at_least: false,
            known_from: vec![OutageEvidence::ClientProbe],
            cause: "<lb2>".to_owned(),
            connections_reset: 7,
        };
        let mut out = Html::default();
        row(&mut out, "web", &[], &[&outage], now());
        let row = out.into_string();
        let rect = r#"<rect x="75.00%" y="110%" height="30%" width="1.00%"/>"#;
        for part in [rect, "<b>1 outage</b>, 864.0 s in all", "(measured), connections reset: 7; &lt;lb2&gt;"]
        {
            assert!(row.contains(part), "{part} in {row}");
        }
    }

    #[test]
    fn a_state_of_an_earlier_run_is_drawn_only_if_its_end_is_known() {
        for (case, hours_ago, state, next_from, expected) in [
            ("a restart", 12, "stop", None, "50.00% 25.00%"),
            ("a crash", 12, "master", None, "50.00% 0.00%"),
            ("dropped changes", 12, "master", Some("master"), "50.00% 0.00%"),
            ("a clock that was set back", -5, "stop", None, "100.00% 0.00%"),
        ] {
            let earlier = Change { earlier_run: true, ..change(hours_ago, Some("backup"), state) };
            assert_eq!(periods(&[change(6, next_from, "backup"), earlier])[0], expected, "{case}");
        }
    }
}
