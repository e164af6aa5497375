//! Formats the recent outages for `vrrpd why`.

use super::format::time;
use super::style::Style;
use super::table::{below_heading, columns};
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
    below_heading("Recent outages, newest first:", &columns(header, rows, style.indented(2)), style)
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
