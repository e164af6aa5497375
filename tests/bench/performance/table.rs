//! Prints a table that compares vrrpd with keepalived, one figure per row.

use std::sync::atomic::{AtomicBool, Ordering};
use std::{fmt, io};

use crate::contestant::median;
use crate::guest::row;

/// Whether any benchmark could not be measured. The run continues, because the other results are still useful.
static IS_INCOMPLETE: AtomicBool = AtomicBool::new(false);

/// The values of one figure in all rounds. NaN marks a round with too few samples.
#[derive(Clone, Default)]
pub(crate) struct Samples(Vec<f64>);

impl Samples {
    pub(crate) fn median(&self) -> f64 {
        if self.0.iter().any(|value| value.is_nan()) { f64::NAN } else { median(self.0.iter().copied()) }
    }

    pub(crate) fn maximum(&self) -> f64 {
        self.0.iter().copied().fold(f64::NAN, f64::max)
    }
}

impl FromIterator<f64> for Samples {
    fn from_iter<I: IntoIterator<Item = f64>>(values: I) -> Self {
        Self(values.into_iter().collect())
    }
}

/// Shows the median, followed by the range if there are several rounds. A precision sets the decimal places.
impl fmt::Display for Samples {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let median = self.median();
        let places = f.precision().unwrap_or(if median < 100.0 { 2 } else { 0 });
        let [least, most] = [f64::min, f64::max].map(|pick| self.0.iter().copied().fold(median, pick));
        match self.0.len() {
            0 => Ok(()),
            1 => write!(f, "{median:.places$}"),
            _ => write!(f, "{median:.places$} ({least:.places$}-{most:.places$})"),
        }
    }
}

/// One figure of vrrpd and keepalived.
pub(crate) struct Row {
    name: String,
    daemons: [Samples; 2],
    /// The largest ratio that meets the goal.
    goal: Option<f64>,
    /// The cost of the essential system calls alone.
    baseline: Samples,
}

impl Row {
    pub(crate) fn new(name: &str, daemons: [Samples; 2]) -> Self {
        Self { name: name.to_owned(), daemons, goal: None, baseline: Samples::default() }
    }

    pub(crate) fn with_goal(self, ratio: impl Into<Option<f64>>) -> Self {
        Self { goal: ratio.into(), ..self }
    }

    pub(crate) fn with_baseline(self, baseline: Samples) -> Self {
        Self { baseline, ..self }
    }

    pub(crate) fn print(&self) -> io::Result<()> {
        let [ours, theirs] = self.daemons.each_ref().map(Samples::median);
        let cell = |value: Option<f64>| value.map_or(String::new(), |value| format!("{value:.2}"));
        let ratio = if ours.is_nan() || theirs.is_nan() || self.baseline.0.iter().any(|value| value.is_nan())
        {
            IS_INCOMPLETE.store(true, Ordering::Relaxed);
            " too few samples".to_owned()
        } else {
            cell((theirs > 0.0).then(|| ours / theirs))
        };
        let [ours, theirs] = self.daemons.each_ref().map(Samples::to_string);
        line(&self.name, [ours, theirs, ratio, cell(self.goal), self.baseline.to_string()])
    }
}

/// Prints the column headings of the table of benchmark results.
pub(crate) fn print_header() -> io::Result<()> {
    line("median (range)", ["vrrpd", "keepalived", "ratio", "goal", "bare loop"].map(str::to_owned))
}

/// Prints a row with one value for each of vrrpd and keepalived.
pub(crate) fn compare(name: &str, both: [f64; 2], goal: Option<f64>) -> io::Result<()> {
    Row::new(name, both.map(|value| Samples(vec![value]))).with_goal(goal).print()
}

/// Returns an error if any row had too few samples.
pub(crate) fn finish() -> io::Result<()> {
    if IS_INCOMPLETE.load(Ordering::Relaxed) {
        Err(io::Error::other("a row had too few samples"))
    } else {
        Ok(())
    }
}

fn line(name: &str, [ours, theirs, ratio, goal, baseline]: [String; 5]) -> io::Result<()> {
    row(&format!("{name:<48}{ours:>22}{theirs:>22}{ratio:>7}{goal:>6}{baseline:>22}"))
}
