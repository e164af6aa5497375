//! Formats the recent outages for `vrrpd why`.

use super::format::time;
use super::style::{Style, Tone};
use super::table::columns;
use crate::api::{OutageEvidence, PastOutage};

/// Formats `outages` as an indented table below a heading. Returns an empty string if there are none.
pub(super) fn table(outages: &[PastOutage], style: Style) -> String {
    if outages.is_empty() {
        return String::new();
    }

    let rows = outages.iter().map(|outage| {
        [
            time(outage.since),
            outage.name.clone(),
            outage.kind.to_string(),
            duration(outage),
            evidence(outage).to_owned(),
            outage.connections_reset.to_string(),
            outage.cause.clone(),
        ]
    });
    let header = ["START", "NAME", "KIND", "DURATION", "KNOWN FROM", "RESETS", "CAUSE"];
    let mut text = format!("{}\n", style.paint(Tone::Heading, "Recent outages, newest first:"));
    for line in columns(header, rows, style.indented(2)).lines() {
        text += &format!("  {line}\n");
    }
    text
}

pub(crate) fn duration(outage: &PastOutage) -> String {
    format!("{}{:.1} s", if outage.at_least { "at least " } else { "" }, outage.seconds)
}

/// Says how the duration of `outage` is known.
pub(crate) fn evidence(outage: &PastOutage) -> &'static str {
    if outage.known_from.contains(&OutageEvidence::ClientProbe) {
        "client probe (measured)"
    } else if outage.known_from.contains(&OutageEvidence::Check) {
        "check (estimated)"
    } else {
        "adverts (estimated)"
    }
}
