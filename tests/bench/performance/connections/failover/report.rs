//! Prints the results as tables, and lists the runs in which vrrpd missed a goal.

use std::io;

use vrrpd_test_support::command::print_line;

use super::measurement::{Measurement, Run, Series};
use super::trial::OBSERVATION_LIMIT;
use crate::table::Samples;

/// The heading of a column, and the function that fills its cells.
struct Column {
    heading: &'static str,
    cell: fn(&Series<'_>) -> String,
}

const RUNS: Column = Column { heading: "runs", cell: |series| series.measurements().count().to_string() };
const UNANSWERED: Column = Column {
    heading: "unanswered, s",
    cell: |series| {
        let mark = if series.measurements().all(Measurement::has_recovered) { "" } else { "+" };
        median_and_worst(&series.seconds(Measurement::unanswered), 2) + mark
    },
};
const LAST_RESET: Column =
    Column { heading: "last reset, s", cell: |series| median_and_worst(&series.last_resets(), 2) };
const BROKEN: Column =
    Column { heading: "broken", cell: |series| median_and_worst(&series.counts(Measurement::broken), 0) };
const HANGING: Column =
    Column { heading: "hanging", cell: |series| median_and_worst(&series.counts(Measurement::hanging), 0) };
const LOST: Column = Column {
    heading: "broken or hanging",
    cell: |series| median_and_worst(&series.counts(Measurement::lost), 0),
};
const PAUSE: Column = Column {
    heading: "longest pause, s",
    cell: |series| median_and_worst(&series.seconds(Measurement::longest_pause), 2),
};
const TAKEOVERS: Column = Column {
    heading: "runs with takeover",
    cell: |series| series.measurements().filter(|run| run.has_backup_taken_over()).count().to_string(),
};

/// Prints the details of a trial that failed or missed a goal, without waiting for the other trials.
pub(super) fn print_if_unexpected(run: &Run) -> io::Result<()> {
    match run.result() {
        Err(error) => print_line(&format!("FAILED: {}: {error}", run.scenario())),
        Ok(measurement) if run.misses_goal() => {
            print_line(&format!("MISSED: {}:\n{}", run.scenario(), measurement.details()))
        }
        Ok(_) => Ok(()),
    }
}

pub(super) fn print_failures(results: &[Series<'_>]) -> io::Result<()> {
    let legend = format!(
        "Failures, with 10 open connections. A connection hangs if it has no reset after {OBSERVATION_LIMIT:?}."
    );
    print_table(&legend, &[RUNS, UNANSWERED, LAST_RESET, BROKEN, HANGING], results)
}

pub(super) fn print_hiccups(results: &[Series<'_>]) -> io::Result<()> {
    let legend = format!(
        "Hiccups, with up to 15 connections. The pause is the longest wait for data on a connection that continued.\n\
         A + marks an outage that still lasted {OBSERVATION_LIMIT:?} after the hiccup."
    );
    print_table(&legend, &[RUNS, LOST, UNANSWERED, PAUSE, TAKEOVERS], results)
}

/// Sums up hiccups that differ in their configuration and duration.
pub(super) fn print_totals(runs: &[Run]) -> io::Result<()> {
    let measurements: Vec<&Measurement> = runs.iter().filter_map(|run| run.result().ok()).collect();
    let sum = |figure: fn(&Measurement) -> usize| measurements.iter().copied().map(figure).sum::<usize>();
    print_line(&format!(
        "\n{} hiccups, of which {} caused a takeover and {} cost a connection. \
         Of {} connections, {} broke and {} hang.",
        measurements.len(),
        sum(|measurement| measurement.has_backup_taken_over().into()),
        sum(|measurement| (measurement.lost() > 0).into()),
        sum(Measurement::connections),
        sum(Measurement::broken),
        sum(Measurement::hanging)
    ))?;

    let all = Series::new(runs);
    for column in [UNANSWERED, PAUSE] {
        print_line(&format!("{}, median / worst: {}", column.heading, (column.cell)(&all)))?;
    }
    Ok(())
}

/// Returns an error that lists each trial that failed, or in which vrrpd missed a goal.
pub(super) fn require_success(runs: &[Run]) -> io::Result<()> {
    let mut lines = Vec::new();
    for run in runs {
        match run.result() {
            Err(_) => lines.push(format!("{}: the trial failed", run.scenario())),
            Ok(measurement) if run.misses_goal() => {
                lines.push(format!("{}: {}", run.scenario(), measurement.summary()));
            }
            Ok(_) => {}
        }
    }
    if lines.is_empty() {
        return Ok(());
    }

    lines.sort();
    let heading = format!("{} of {} runs failed or missed a goal:", lines.len(), runs.len());
    Err(io::Error::other(format!("{heading}\n{}", lines.join("\n"))))
}

fn print_table(legend: &str, columns: &[Column], results: &[Series<'_>]) -> io::Result<()> {
    if results.is_empty() {
        return Ok(());
    }
    print_line(&format!("\n{legend}\n"))?;
    print_row("median / worst", columns.iter().map(|column| column.heading.to_owned()))?;
    for section in results.chunk_by(|one, next| one.event() == next.event()) {
        print_line(section[0].event().name())?;
        for series in section {
            let name = format!("  {}", series.setup().name());
            print_row(&name, columns.iter().map(|column| (column.cell)(series)))?;
        }
    }
    Ok(())
}

fn print_row(name: &str, cells: impl Iterator<Item = String>) -> io::Result<()> {
    let mut line = format!("{name:<17}");
    for cell in cells {
        line += &format!("{cell:>20}");
    }
    print_line(&line)
}

fn median_and_worst(samples: &Samples, places: usize) -> String {
    if samples.median().is_nan() {
        return "none".to_owned();
    }
    format!("{:.places$} / {:.places$}", samples.median(), samples.maximum())
}
