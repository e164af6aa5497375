//! A cursor over the options of a line, as used for routes, rules, `use_vmac` and `use_ipvlan`.

use super::line::{Line, Rejected};
use crate::problem_kind::ProblemKind;
use crate::text::Word;

/// The words of a line that have not been read yet.
pub(super) struct Words<'l> {
    rest: std::iter::Peekable<std::slice::Iter<'l, Word>>,
}

impl<'l> Words<'l> {
    pub(super) fn new(words: &'l [Word]) -> Self {
        Self { rest: words.iter().peekable() }
    }

    pub(super) fn next(&mut self) -> Option<&'l Word> {
        self.rest.next()
    }

    pub(super) fn peek(&mut self) -> Option<&'l Word> {
        self.rest.peek().copied()
    }

    /// Returns the value after `option`. A missing value is fatal, as in keepalived.
    pub(super) fn value(&mut self, option: &Word) -> Result<&'l Word, Rejected> {
        self.rest.next().ok_or_else(|| {
            let (keyword, what) = (option.to_string(), "a value");
            Rejected {
                position: option.position,
                problem: ProblemKind::MissingWord { keyword, what, early: false },
            }
        })
    }

    /// Returns the next word. If it is missing, the line is rejected.
    pub(super) fn needed(&mut self, what: &'static str, line: &Line<'_, '_>) -> Result<&'l Word, Rejected> {
        self.rest.next().ok_or_else(|| line.missing(what))
    }
}
