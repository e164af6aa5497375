//! Figures of vrrpd beside those of keepalived, a row each.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use super::guest::row;

/// A row could not be measured. The others are still worth their minutes.
static IS_SHORT: AtomicBool = AtomicBool::new(false);

/// The names above the columns of [`compare`].
pub(crate) fn head() -> io::Result<()> {
    line("", ["vrrpd", "keepalived", "ratio", "at most", "bare loop"].map(str::to_owned))
}

/// Ours, theirs, and what our share of theirs should be at most. What could not be measured is NaN, and has no ratio.
pub(crate) fn compare(name: &str, both: [f64; 2], bound: Option<f64>) -> io::Result<()> {
    above_floor(name, both, bound, None)
}

/// The same beside what a loop takes that does nothing else.
pub(crate) fn above_floor(
    name: &str,
    [own, theirs]: [f64; 2],
    bound: Option<f64>,
    floor: Option<f64>,
) -> io::Result<()> {
    if own.is_nan() || theirs.is_nan() || floor.is_some_and(f64::is_nan) {
        IS_SHORT.store(true, Ordering::Relaxed);
        return row(&format!("{name:<48}{own:>11.2}{theirs:>11.2}  too few samples"));
    }
    let ratio = (theirs > 0.0).then(|| own / theirs);
    let cell = |value: Option<f64>| value.map_or(String::new(), |value| format!("{value:.2}"));
    line(name, [Some(own), Some(theirs), ratio, bound, floor].map(cell))
}

/// Fails when a row had too few samples.
pub(crate) fn end() -> io::Result<()> {
    if IS_SHORT.load(Ordering::Relaxed) { Err(io::Error::other("a row had too few samples")) } else { Ok(()) }
}

fn line(name: &str, [own, theirs, ratio, bound, floor]: [String; 5]) -> io::Result<()> {
    row(&format!("{name:<48}{own:>11}{theirs:>11}{ratio:>7}{bound:>9}{floor:>11}"))
}
