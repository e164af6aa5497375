//! Draws the median UDP outages as an SVG bar chart.

use super::measurement::{Figure, Series};
use super::scenario::{Event, Setup};
use crate::bar_chart::{BLUE, Bar, BarChart, GRAY, GREEN, Key, ORANGE};

const TITLE: &str = "Time without a reply to the client (shorter is better)";
const NOTES: [&str; 2] = [
    "One UDP request every 5 ms. advert_int 1 and priorities 150/100 unless noted. One health check per second.",
    "The faint part of a bar is the detection of the failure, and the solid part is the handover.",
];

pub(super) fn draw(results: &[Series]) -> String {
    let shown: Vec<&Series> = results.iter().filter(|series| is_shown(series.scenario().event())).collect();
    let longest = shown.iter().map(|series| series.samples(Figure::Outage).median()).fold(0.0, f64::max);
    let mut chart = BarChart::new(TITLE, &Setup::ALL.map(key), longest);

    for section in shown.chunk_by(|one, next| one.has_same_event(next)) {
        chart.section(section[0].scenario().event().name());
        for series in section {
            let key = key(series.scenario().setup());
            match series.scenario().reason_to_skip() {
                Some(reason) => chart.missing_bar(key, reason),
                None => chart.bar(key, bar(series), &label(series)),
            }
        }
    }
    chart.finish(&NOTES)
}

/// Maintenance would repeat the switchover. The outage after a partition depends on the client's neighbor timeouts,
/// and would dwarf the other bars.
fn is_shown(event: Event) -> bool {
    !matches!(event, Event::Maintenance | Event::HealedPartition { .. })
}

fn bar(series: &Series) -> Bar {
    Bar {
        faint: series.samples(Figure::Detection).median(),
        solid: series.samples(Figure::Handover).median(),
    }
}

fn label(series: &Series) -> String {
    let detection = series.samples(Figure::Detection).median();
    let handover = series.samples(Figure::Handover).median();
    if series.scenario().event() == Event::Pause {
        let has_moved = series.samples(Figure::Takeovers).median() > 0.0;
        format!("{handover:.0} ms, {}", if has_moved { "spurious failover" } else { "no failover" })
    } else if detection > 0.0 {
        format!("{detection:.0} + {handover:.0} ms")
    } else {
        format!("{handover:.0} ms")
    }
}

fn key(setup: Setup) -> Key {
    let color = match setup {
        Setup::Keepalived => GRAY,
        Setup::Vrrpd => BLUE,
        Setup::FastHandover => GREEN,
        Setup::TunedKeepalived => ORANGE,
    };
    Key { name: setup.name(), color, is_emphasized: setup == Setup::FastHandover }
}
