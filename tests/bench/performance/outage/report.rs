//! Prints the results as a table with one section per event.

use std::io;

use vrrpd_test_support::command::print_line;

use super::measurement::{Figure, Series};
use super::scenario::Scenario;

/// Prints every row, and then returns an error if any trial has failed.
pub(super) fn print(results: &[Series], row_name: fn(Scenario) -> String) -> io::Result<()> {
    for figure in Figure::ALL {
        print_line(&format!("{:<14}{}", figure.name(), figure.definition()))?;
    }
    print_line(&format!("\n{:<32}{}", "median (range)", columns(|figure| figure.name().to_owned())))?;
    for section in results.chunk_by(Series::has_same_event) {
        print_line(section[0].scenario().event().name())?;
        for series in section {
            print_line(&format!("  {:<30}{}", row_name(series.scenario()), cells(series)))?;
        }
    }
    require_success(results)
}

fn cells(series: &Series) -> String {
    if let Some(reason) = series.scenario().reason_to_skip() {
        return format!(" {reason}");
    }
    if series.first_error().is_some() {
        return " FAILED".to_owned();
    }
    columns(|figure| format!("{:.0}", series.samples(figure)))
}

fn columns(text: impl Fn(Figure) -> String) -> String {
    let mut line = String::new();
    for figure in Figure::ALL {
        let width = if matches!(figure, Figure::Takeovers | Figure::Resolution) { 11 } else { 19 };
        line += &format!(" {:>width$}", text(figure));
    }
    line
}

fn require_success(results: &[Series]) -> io::Result<()> {
    let mut failures = Vec::new();
    for series in results {
        if let Some(error) = series.first_error() {
            failures.push(format!("FAILED: {}: {error}", series.scenario()));
        }
    }
    if failures.is_empty() { Ok(()) } else { Err(io::Error::other(failures.join("\n"))) }
}
