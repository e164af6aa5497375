//! Prints a table that compares vrrpd with keepalived, one measurement per row.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::guest::row;

/// Whether any benchmark could not be measured. The run continues, because the other results are still useful.
static IS_INCOMPLETE: AtomicBool = AtomicBool::new(false);

/// Prints the column headings of the table of benchmark results.
pub(crate) fn print_header() -> io::Result<()> {
    line("", ["vrrpd", "keepalived", "ratio", "at most", "bare loop"].map(str::to_owned))
}

/// Prints the values of vrrpd and keepalived, their ratio and its target. NaN marks a failed measurement.
pub(crate) fn compare(name: &str, both: [f64; 2], bound: Option<f64>) -> io::Result<()> {
    compare_with_baseline(name, both, bound, None)
}

/// Prints a benchmark row that compares vrrpd with keepalived, as [`compare`] does. An extra column shows `baseline`,
/// the cost of the essential system calls alone.
pub(crate) fn compare_with_baseline(
    name: &str,
    [ours, theirs]: [f64; 2],
    bound: Option<f64>,
    baseline: Option<f64>,
) -> io::Result<()> {
    if ours.is_nan() || theirs.is_nan() || baseline.is_some_and(f64::is_nan) {
        IS_INCOMPLETE.store(true, Ordering::Relaxed);
        return row(&format!("{name:<48}{ours:>11.2}{theirs:>11.2}  too few samples"));
    }
    let ratio = (theirs > 0.0).then(|| ours / theirs);
    let cell = |value: Option<f64>| value.map_or(String::new(), |value| format!("{value:.2}"));
    line(name, [Some(ours), Some(theirs), ratio, bound, baseline].map(cell))
}

/// Returns an error if any row had too few samples.
pub(crate) fn finish() -> io::Result<()> {
    if IS_INCOMPLETE.load(Ordering::Relaxed) {
        Err(io::Error::other("a row had too few samples"))
    } else {
        Ok(())
    }
}

fn line(name: &str, [ours, theirs, ratio, bound, baseline]: [String; 5]) -> io::Result<()> {
    row(&format!("{name:<48}{ours:>11}{theirs:>11}{ratio:>7}{bound:>9}{baseline:>11}"))
}
