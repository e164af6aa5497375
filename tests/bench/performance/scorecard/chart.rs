//! Draws the unanswered time of each event as an SVG bar chart.

use super::score::{Comparison, Score};
use crate::bar_chart::{Bar, BarChart, GRAY, GREEN, Key};

const TITLE: &str = "Seconds in which clients get no answer (shorter is better)";
const NOTES: [&str; 3] = [
    "vrrpd runs the files of examples/haproxy-pair. Clients send 20 requests per second, and keep up to 32 long connections.",
    "keepalived has advert_int 1, and checks the same HAProxy with curl (interval 2, fall 2).",
    "Where keepalived never moves the VIP, its time ends with the run.",
];
const KEEPALIVED: Key = Key { name: "keepalived", color: GRAY, is_emphasized: false };
const VRRPD: Key = Key { name: "vrrpd", color: GREEN, is_emphasized: true };

pub(super) fn draw(comparisons: &[Comparison]) -> String {
    let scores = comparisons.iter().flat_map(|comparison| [comparison.vrrpd(), comparison.keepalived()]);
    let mut chart =
        BarChart::new(TITLE, &[KEEPALIVED, VRRPD], scores.map(Score::unanswered).fold(1.0, f64::max));
    for comparison in comparisons {
        chart.section(comparison.event());
        for (key, score) in [(KEEPALIVED, comparison.keepalived()), (VRRPD, comparison.vrrpd())] {
            chart.bar(key, Bar { faint: 0.0, solid: score.unanswered() }, &label(score));
        }
    }
    chart.finish(&NOTES)
}

fn label(score: Score) -> String {
    match score.broken() {
        0 => format!("{:.1} s", score.unanswered()),
        broken => format!("{:.1} s; broken connections: {broken}", score.unanswered()),
    }
}
