//! The arguments of a `probe` line, and the errors that point to one of them.

use std::iter::Peekable;
use std::vec::IntoIter;

use vrrpd_model::text::nearest;

use super::client_options::ClientOptions;
use crate::invalid_probe::InvalidProbe;
use crate::keyword::line::{Line, Rejected};
use crate::keyword::script::located_words;
use crate::problem_kind::ProblemKind;
use crate::text::{Position, Word, is_blank};

/// The arguments that have not been parsed yet.
///
/// They are split as for `regex`, with single quotes and backslash escapes, so that a text can contain the double
/// quotes of JSON.
pub(super) struct Arguments {
    rest: Peekable<IntoIter<Word>>,
    /// Position of the last word that was read, where a missing argument is reported.
    last: Position,
    /// `None` in a `probe` line, whose timing is that of its block.
    client_options: Option<ClientOptions>,
}

impl Arguments {
    pub(super) fn of(line: &Line<'_, '_>) -> Result<Self, Rejected> {
        let text = line.rest();
        if line.has_block() {
            return Err(rejected(text.position, InvalidProbe::Brace, None));
        }
        // Comments and braces are recognized by double quotes alone, even escaped ones, so those must pair up too.
        let (Ok(words), 0) = (located_words(text), text.matches('"').count() % 2) else {
            return Err(invalid(text, InvalidProbe::OpenQuote));
        };
        let ends = words.iter().skip(1).map(|(at, _)| *at).chain([text.len()]);
        for ((at, word), end) in words.iter().zip(ends) {
            if has_inner_quotes(text.get(*at..end).unwrap_or_default().trim_end_matches(is_blank), word) {
                return Err(rejected(text.position.plus(*at), InvalidProbe::InnerQuotes, None));
            }
        }
        let locate =
            |(at, word): (usize, String)| Word { text: word.into(), position: text.position.plus(at) };
        let words: Vec<Word> = words.into_iter().map(locate).collect();
        Ok(Self { rest: words.into_iter().peekable(), last: line.position(), client_options: None })
    }

    /// Accepts the options of a `client_probe` wherever an optional argument may stand.
    pub(super) fn with_client_options(self) -> Self {
        Self { client_options: Some(ClientOptions::default()), ..self }
    }

    /// Returns the options of a `client_probe` that have been parsed so far.
    pub(super) fn into_client_options(self) -> ClientOptions {
        self.client_options.unwrap_or_default()
    }

    fn next(&mut self) -> Option<Word> {
        self.rest.next().inspect(|word| self.last = word.position)
    }

    /// Returns the next argument, if there is one. The options of a `client_probe` before it are parsed and skipped.
    pub(super) fn optional(&mut self) -> Result<Option<Word>, Rejected> {
        while let Some(word) = self.next() {
            let is_failover = &*word == ClientOptions::FAILOVER;
            let Some(options) = &mut self.client_options else {
                return if is_failover {
                    Err(invalid(&word, InvalidProbe::FailoverInScript))
                } else {
                    Ok(Some(word))
                };
            };

            if is_failover {
                options.set_failover(word.position).map_err(|error| invalid(&word, error))?;
            } else if ClientOptions::TIMING.contains(&&*word) {
                let value = self.rest.next();
                let result = options.set_timing(&word, value.as_deref().unwrap_or_default());
                result.map_err(|error| invalid(value.as_ref().unwrap_or(&word), error))?;
            } else if let Some(meant) = nearest(&word, [ClientOptions::FAILOVER]) {
                // The caller would report it as an invalid record type or address.
                return Err(mistyped(&word, InvalidProbe::UnknownOption(word.to_string()), Some(meant)));
            } else {
                return Ok(Some(word));
            }
        }
        Ok(None)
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
    pub(super) fn finish(&mut self) -> Result<(), Rejected> {
        match self.optional()? {
            Some(word) => Err(invalid(&word, InvalidProbe::Surplus(word.to_string()))),
            None => Ok(()),
        }
    }
}

/// Whether splitting has removed other quotes from `written` than one pair around it. `contains "status":"up"` would
/// search for `status:up`, and fail on every node.
fn has_inner_quotes(written: &str, word: &str) -> bool {
    const QUOTES: [char; 2] = ['"', '\''];
    let unquoted = QUOTES.into_iter().find_map(|quote| written.strip_prefix(quote)?.strip_suffix(quote));
    unquoted.unwrap_or(written).matches(QUOTES).count() > word.matches(QUOTES).count()
}

/// Whether `word` has the form `[SCHEME://]USER:PASSWORD@HOST`.
fn has_password(word: &str) -> bool {
    let rest = word.split_once("://").map_or(word, |(_, rest)| rest);
    rest.rsplit_once('@').is_some_and(|(before, _)| before.contains(':'))
}

/// Creates the error for an invalid argument.
pub(super) fn invalid(word: &Word, error: InvalidProbe) -> Rejected {
    mistyped(word, error, None::<String>)
}

/// Creates the error for an invalid argument, with a "did you mean" suggestion if there is one.
pub(super) fn mistyped(word: &Word, error: InvalidProbe, suggestion: Option<impl Into<String>>) -> Rejected {
    use InvalidProbe::{Address, HostName, HostNameInUrl, Port, UnknownKind};
    // These errors quote the destination, and are logged.
    if matches!(error, UnknownKind(_) | Address(_) | HostName(_) | HostNameInUrl(_) | Port(_))
        && has_password(word)
    {
        return rejected(word.position, InvalidProbe::Credentials, None);
    }
    rejected(word.position, error, suggestion.map(Into::into))
}

fn rejected(position: Position, error: InvalidProbe, suggestion: Option<String>) -> Rejected {
    Rejected { position, problem: ProblemKind::Probe { error, suggestion } }
}
