//! Draws the mean number of broken connections per move as an SVG bar chart.

use super::scenario::{Move, Setup};
use super::tally::Series;
use crate::bar_chart::{BLUE, Bar, BarChart, GRAY, GREEN, Key};

const TITLE: &str = "Broken TCP connections per planned move (shorter is better)";
const NOTES: [&str; 2] = [
    "HAProxy serves 25 short requests per second and ten downloads at a time. advert_int 1, priorities 150/100.",
    "The faint part of a bar is the short requests, and the solid part is the downloads.",
];

pub(super) fn draw(results: &[Series]) -> String {
    let longest = results.iter().map(|series| series.per_move(series.sum().broken())).fold(1.0, f64::max);
    let mut chart = BarChart::new(TITLE, &Setup::ALL.map(key), longest);

    for section in results.chunk_by(|one, next| one.scenario().kind() == next.scenario().kind()) {
        chart.section(heading(section[0].scenario().kind()));
        for series in section {
            let requests = series.per_move(series.sum().requests().broken());
            let downloads = series.per_move(series.sum().downloads().broken());
            chart.bar(
                key(series.scenario().setup()),
                Bar { faint: requests, solid: downloads },
                &label(series),
            );
        }
    }
    chart.finish(&NOTES)
}

/// A rounded mean would show a rare broken connection as zero.
fn label(series: &Series) -> String {
    match series.sum().broken() {
        broken if broken < series.moves() => format!("{broken} in {} moves", series.moves()),
        broken => format!("{:.0}", series.per_move(broken)),
    }
}

fn heading(kind: Move) -> &'static str {
    match kind {
        Move::Switchover => "Switchover",
        Move::Maintenance => "Maintenance",
        Move::Failback => "Failback",
        Move::Restart => "Daemon restarts and preempts",
        Move::Reboot => "Node reboots and preempts",
        Move::Back => "Switchover and back",
    }
}

fn key(setup: Setup) -> Key {
    match setup {
        Setup::Keepalived => Key { name: "keepalived", color: GRAY, is_emphasized: false },
        Setup::Vrrpd => Key { name: "vrrpd", color: BLUE, is_emphasized: false },
        Setup::Drain => Key { name: "vrrpd, drain_connections", color: GREEN, is_emphasized: true },
    }
}
