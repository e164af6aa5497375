//! The arguments of a `probe` line, and the errors that point to one of them.

use std::iter::Peekable;
use std::vec::IntoIter;

use crate::invalid_probe::InvalidProbe;
use crate::keyword::line::{Line, Rejected};
use crate::keyword::script::{Lexed, located_words};
use crate::problem_kind::ProblemKind;
use crate::text::{Position, Word};

/// The arguments that have not been parsed yet.
///
/// They are split as for `regex`, with single quotes and backslash escapes, so that a text can contain the double
/// quotes of JSON.
pub(super) struct Arguments {
    rest: Peekable<IntoIter<Word>>,
    /// Position of the last word that was read, where a missing argument is reported.
    last: Position,
}

impl Arguments {
    pub(super) fn of(line: &Line<'_, '_>) -> Result<Self, Rejected> {
        let text = line.rest();
        if line.has_block() {
            return Err(rejected(text.position, InvalidProbe::Brace, None));
        }
        // Comments and braces are recognized by double quotes alone, even escaped ones, so those must pair up too.
        let (Lexed::Words(words), 0) = (located_words(text), text.matches('"').count() % 2) else {
            return Err(invalid(text, InvalidProbe::OpenQuote));
        };
        let locate =
            |(at, word): (usize, String)| Word { text: word.into(), position: text.position.plus(at) };
        let words: Vec<Word> = words.into_iter().map(locate).collect();
        Ok(Self { rest: words.into_iter().peekable(), last: line.position() })
    }

    pub(super) fn next(&mut self) -> Option<Word> {
        self.rest.next().inspect(|word| self.last = word.position)
    }

    pub(super) fn peek(&mut self) -> Option<&str> {
        self.rest.peek().map(|word| &**word)
    }

    /// Returns the next argument, or an error that says that `what` is missing.
    pub(super) fn required(&mut self, what: &'static str) -> Result<Word, Rejected> {
        self.next().ok_or_else(|| self.missing(what))
    }

    pub(super) fn missing(&self, what: &'static str) -> Rejected {
        rejected(self.last, InvalidProbe::Missing(what), None)
    }

    /// Returns the value that follows `option`.
    pub(super) fn value(&mut self, option: &Word) -> Result<Word, Rejected> {
        let value = self.next().filter(|value| !value.is_empty());
        value.ok_or_else(|| invalid(option, InvalidProbe::NoValue(option.to_string())))
    }

    /// Fails if an argument is left.
    pub(super) fn finish(mut self) -> Result<(), Rejected> {
        match self.next() {
            Some(word) => Err(invalid(&word, InvalidProbe::Surplus(word.to_string()))),
            None => Ok(()),
        }
    }
}

/// Creates the error for an invalid argument.
pub(super) fn invalid(word: &Word, error: InvalidProbe) -> Rejected {
    rejected(word.position, error, None)
}

/// Creates the error for an invalid argument, with a "did you mean" suggestion if there is one.
pub(super) fn mistyped(word: &Word, error: InvalidProbe, suggestion: Option<impl Into<String>>) -> Rejected {
    rejected(word.position, error, suggestion.map(Into::into))
}

fn rejected(position: Position, error: InvalidProbe, suggestion: Option<String>) -> Rejected {
    Rejected { position, problem: ProblemKind::Probe { error, suggestion } }
}
