//! Repeats a measurement on both daemons in turn, so that a change in the machine's speed affects them alike.

use std::io;

use crate::contestant::Contestant;
use crate::table::{Row, Samples};

/// The default number of rounds.
pub(crate) const ROUNDS: usize = 5;

/// The results of vrrpd and keepalived in each round, and those of a bare loop if there is one.
pub(crate) struct Rounds<T> {
    results: Vec<[T; 2]>,
    baseline: Samples,
}

impl<T> Rounds<T> {
    pub(crate) fn measure(
        contestants: &[Contestant; 2],
        rounds: usize,
        of: impl Fn(&Contestant) -> io::Result<T>,
    ) -> io::Result<Self> {
        let both = |_| Ok([of(&contestants[0])?, of(&contestants[1])?]);
        Ok(Self { results: (0..rounds).map(both).collect::<io::Result<_>>()?, baseline: Samples::default() })
    }

    /// Like [`Self::measure`], and also measures `baseline` after each round.
    pub(crate) fn measure_with_baseline(
        contestants: &[Contestant; 2],
        rounds: usize,
        of: impl Fn(&Contestant) -> io::Result<T>,
        baseline: impl Fn() -> io::Result<f64>,
    ) -> io::Result<Self> {
        let round = |_| Ok(([of(&contestants[0])?, of(&contestants[1])?], baseline()?));
        let (results, baseline): (_, Vec<f64>) = (0..rounds).map(round).collect::<io::Result<_>>()?;
        Ok(Self { results, baseline: baseline.into_iter().collect() })
    }

    /// Returns a table row for one `figure` of the results.
    pub(crate) fn row(&self, name: &str, figure: impl Fn(&T) -> f64) -> Row {
        Row::new(name, [0, 1].map(|daemon| self.results.iter().map(|both| figure(&both[daemon])).collect()))
    }

    /// Returns a table row for the `figure` that the baseline has measured too.
    pub(crate) fn row_with_baseline(&self, name: &str, figure: impl Fn(&T) -> f64) -> Row {
        self.row(name, figure).with_baseline(self.baseline.clone())
    }
}
