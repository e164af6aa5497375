//! The figures of one trial, their goals, and the runs of one event and setup.

use std::io;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::record::{Kind, Record};
use super::scenario::{Event, Scenario, Setup};
use crate::table::Samples;

/// After a failure, vrrpd must reset the old connections within this time.
const RESET_GOAL: Duration = Duration::from_secs(4);
/// The same for a service that hangs, which cannot be told from a slow one.
const RESET_GOAL_IN_HANG: Duration = Duration::from_secs(11);

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Measurement {
    /// The longest time for which new clients got no answer.
    unanswered: Duration,
    /// Whether new clients were answered again before the trial ended.
    has_recovered: bool,
    has_backup_taken_over: bool,
    connections: usize,
    broken: usize,
    hanging_downloads: usize,
    hanging_keep_alives: usize,
    /// The time from the start of the event until the last connection broke.
    last_reset: Option<Duration>,
    /// The longest wait for data on a connection that continued.
    longest_pause: Duration,
    /// A line for each connection that broke or hangs, followed by the logs of the daemons.
    details: String,
}

impl Measurement {
    /// Evaluates the event that `began`. A connection hangs if it has received nothing after `settled`.
    pub(super) fn of(record: &Record, began: Instant, settled: Instant) -> Self {
        let mut measurement = Self {
            unanswered: record.longest_outage(began),
            has_recovered: record.has_answer(settled),
            connections: record.connections().len(),
            ..Self::default()
        };
        for connection in record.connections() {
            if let Some(time) = connection.broken_at() {
                measurement.broken += 1;
                measurement.last_reset = measurement.last_reset.max(Some(time - began));
            } else if connection.hangs(settled) {
                match connection.kind() {
                    Kind::Download => measurement.hanging_downloads += 1,
                    Kind::KeepAlive => measurement.hanging_keep_alives += 1,
                }
            } else {
                measurement.longest_pause = measurement.longest_pause.max(connection.longest_pause());
                continue;
            }
            measurement.details += &connection.describe(began);
        }
        measurement
    }

    pub(super) fn with_daemons(self, has_backup_taken_over: bool, logs: &str) -> Self {
        Self { has_backup_taken_over, details: self.details + logs, ..self }
    }

    pub(super) fn unanswered(&self) -> Duration {
        self.unanswered
    }

    pub(super) fn has_recovered(&self) -> bool {
        self.has_recovered
    }

    pub(super) fn has_backup_taken_over(&self) -> bool {
        self.has_backup_taken_over
    }

    pub(super) fn connections(&self) -> usize {
        self.connections
    }

    pub(super) fn broken(&self) -> usize {
        self.broken
    }

    pub(super) fn hanging(&self) -> usize {
        self.hanging_downloads + self.hanging_keep_alives
    }

    /// Returns the number of connections that broke or hang.
    pub(super) fn lost(&self) -> usize {
        self.broken + self.hanging()
    }

    pub(super) fn longest_pause(&self) -> Duration {
        self.longest_pause
    }

    pub(super) fn details(&self) -> &str {
        &self.details
    }

    pub(super) fn summary(&self) -> String {
        let last_reset = self.last_reset.map(|time| format!(" (the last after {:.1} s)", time.as_secs_f64()));
        format!(
            "of {} connections, {} broke{} and {} hang; new clients were unanswered for {}{:.2} s",
            self.connections,
            self.broken,
            last_reset.unwrap_or_default(),
            self.hanging(),
            if self.has_recovered { "" } else { "at least " },
            self.unanswered.as_secs_f64()
        )
    }

    fn meets_goal(&self, event: Event) -> bool {
        if event.is_hiccup() {
            return self.has_recovered && self.lost() == 0;
        }
        // Only the old master could reset a download, and it is unreachable after these events.
        let may_downloads_hang = matches!(event, Event::PowerLoss | Event::Cable);
        let hanging = if may_downloads_hang { self.hanging_keep_alives } else { self.hanging() };
        let goal = if event == Event::ProxyHang { RESET_GOAL_IN_HANG } else { RESET_GOAL };
        self.has_recovered && hanging == 0 && self.last_reset <= Some(goal)
    }
}

/// A trial that has ended.
pub(super) struct Run {
    scenario: Scenario,
    result: io::Result<Measurement>,
}

impl Run {
    pub(super) fn new(scenario: Scenario, result: io::Result<Measurement>) -> Self {
        Self { scenario, result }
    }

    pub(super) fn scenario(&self) -> Scenario {
        self.scenario
    }

    pub(super) fn result(&self) -> Result<&Measurement, &io::Error> {
        self.result.as_ref()
    }

    pub(super) fn misses_goal(&self) -> bool {
        self.scenario.has_goals()
            && self.result().is_ok_and(|measurement| !measurement.meets_goal(self.scenario.event()))
    }
}

/// The runs of one event and setup. There is at least one.
pub(super) struct Series<'a>(&'a [Run]);

impl<'a> Series<'a> {
    pub(super) fn new(runs: &'a [Run]) -> Self {
        Self(runs)
    }

    pub(super) fn event(&self) -> Event {
        self.0[0].scenario.event()
    }

    pub(super) fn setup(&self) -> Setup {
        self.0[0].scenario.setup()
    }

    /// Omits the trials that failed.
    pub(super) fn measurements(&self) -> impl Iterator<Item = &Measurement> {
        self.0.iter().filter_map(|run| run.result().ok())
    }

    pub(super) fn counts(&self, figure: fn(&Measurement) -> usize) -> Samples {
        self.measurements().map(|measurement| figure(measurement) as f64).collect()
    }

    pub(super) fn seconds(&self, figure: fn(&Measurement) -> Duration) -> Samples {
        self.measurements().map(|measurement| figure(measurement).as_secs_f64()).collect()
    }

    /// Returns the seconds until the last reset, for the runs in which any connection broke.
    pub(super) fn last_resets(&self) -> Samples {
        self.measurements().filter_map(|measurement| Some(measurement.last_reset?.as_secs_f64())).collect()
    }
}
