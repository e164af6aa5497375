//! Draws the outages in failures, and the connections that hiccups cost, as two SVG bar charts.

use super::measurement::{Measurement, Series};
use super::scenario::{Event, Setup};
use crate::bar_chart::{BarChart, GRAY, GREEN, Key, ORANGE};
use crate::table::Samples;

const TIMING_NOTE: &str = "Default: advert_int 1, a check every 2 s. \
    Fast: advert_int 0.1, a check every 0.15 s. vrrpd has drain_connections.";
const BAR_NOTE: &str = "The solid part of a bar is the median, and the faint part extends to the worst run.";

/// What a chart shows.
struct Subject {
    title: &'static str,
    note: &'static str,
    samples: fn(&Series<'_>) -> Samples,
    format: fn(f64) -> String,
}

pub(super) fn draw_failures(results: &[Series<'_>]) -> String {
    let subject = Subject {
        title: "Time for which new clients get no answer after a failure (shorter is better)",
        note: "A new client connects to HAProxy every 20 ms.",
        samples: |series| series.seconds(Measurement::unanswered),
        format: |seconds| format!("{seconds:.2} s"),
    };
    draw(&subject, results)
}

pub(super) fn draw_hiccups(results: &[Series<'_>]) -> String {
    let subject = Subject {
        title: "Connections that break or hang in a hiccup of 1 s (shorter is better)",
        note: "HAProxy serves five downloads and five keep-alive connections. Five more open during the hiccup.",
        samples: |series| series.counts(Measurement::lost),
        format: |connections| format!("{connections:.0}"),
    };
    draw(&subject, results)
}

fn draw(subject: &Subject, results: &[Series<'_>]) -> String {
    let longest = results.iter().map(|series| (subject.samples)(series).maximum()).fold(1.0, f64::max);
    let mut chart = BarChart::new(subject.title, &Setup::ALL.map(key), longest);

    for section in results.chunk_by(|one, next| one.event() == next.event()) {
        chart.section(heading(section[0].event()));
        for series in section {
            let samples = (subject.samples)(series);
            let median = samples.median();
            let worst = samples.maximum();
            let label = format!("{}, worst {}", (subject.format)(median), (subject.format)(worst));
            chart.bar_with_worst(key(series.setup()), median, worst, &label);
        }
    }
    chart.finish(&[subject.note, TIMING_NOTE, BAR_NOTE])
}

fn heading(event: Event) -> &'static str {
    match event {
        Event::PowerLoss => "Power loss",
        Event::Cable => "Cable is pulled",
        Event::ProxyCrash => "Proxy crashes",
        Event::ProxyHang => "Proxy hangs",
        Event::HostPause => "Host pauses",
        Event::DaemonPause => "Daemon pauses",
        Event::LostAdverts => "Advertisements are lost",
        Event::ProxyPause => "Proxy pauses",
        Event::LinkFlap => "Link flaps",
    }
}

fn key(setup: Setup) -> Key {
    match setup {
        Setup::Keepalived => Key { name: "keepalived, default", color: GRAY, is_emphasized: false },
        Setup::FastKeepalived => Key { name: "keepalived, fast", color: ORANGE, is_emphasized: false },
        Setup::Vrrpd => Key { name: "vrrpd, fast", color: GREEN, is_emphasized: true },
    }
}
