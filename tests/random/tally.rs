//! Counts verdicts, and derives the exit status from them.

use std::fmt;

use crate::judge::Verdict;

/// The result of a seed or of the whole test, in order of precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Status {
    Passed,
    Inconclusive,
    Failed,
}

impl Status {
    pub(crate) fn exit_code(self) -> u8 {
        match self {
            Self::Passed => 0,
            Self::Failed => 1,
            Self::Inconclusive => 2,
        }
    }
}

#[derive(Default)]
pub(crate) struct Tally(Vec<Verdict>);

impl Tally {
    pub(crate) fn new(verdicts: Vec<Verdict>) -> Self {
        Self(verdicts)
    }

    pub(crate) fn add(&mut self, other: &Self) {
        self.0.extend(&other.0);
    }

    /// A pass requires more judged events than overloaded ones, and no worse result that was left unconfirmed.
    pub(crate) fn status(&self) -> Status {
        let judged =
            self.count(Verdict::Same) + self.count(Verdict::Better) + self.count(Verdict::NotRepeated);
        if self.count(Verdict::Worse) > 0 {
            Status::Failed
        } else if self.count(Verdict::Unconfirmed) > 0 || judged <= self.count(Verdict::Overloaded) {
            Status::Inconclusive
        } else {
            Status::Passed
        }
    }

    fn count(&self, verdict: Verdict) -> usize {
        self.0.iter().filter(|other| **other == verdict).count()
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let labels = [
            (Verdict::Same, "same"),
            (Verdict::Better, "better"),
            (Verdict::Worse, "worse"),
            (Verdict::NotRepeated, "worse but not repeatably"),
            (Verdict::Unconfirmed, "worse but unconfirmed"),
            (Verdict::Overloaded, "not judged (overloaded)"),
            (Verdict::Diverged, "not judged (diverged)"),
        ];
        formatter
            .write_str(&labels.map(|(verdict, label)| format!("{} {label}", self.count(verdict))).join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict::{Better, Diverged, NotRepeated, Overloaded, Same, Unconfirmed, Worse};
    use super::*;

    #[test]
    fn only_judged_events_make_a_pass() {
        let cases: [(&[Verdict], u8); 8] = [
            (&[Same, Better, NotRepeated, Overloaded, Diverged], 0),
            (&[Same, Same, Worse], 1),
            (&[Overloaded, Overloaded, Worse], 1),
            (&[], 2),
            (&[Overloaded], 2),
            (&[Diverged], 2),
            (&[Same, Overloaded], 2),
            (&[Same, Same, Unconfirmed], 2),
        ];
        for (verdicts, expected) in cases {
            assert_eq!(Tally::new(verdicts.into()).status().exit_code(), expected, "{verdicts:?}");
        }
    }
}
