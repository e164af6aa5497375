//! Searches a text for a PCRE2 pattern, within limits on time and memory. The JIT compiler is not used, so a search
//! needs no executable memory.

mod options;
mod raw;
mod search;

use std::time::{Duration, Instant};

use vrrpd_host::resources::blocking;

pub(super) use self::options::Options;
use self::raw::Pcre2Error;
pub(super) use self::search::Search;
use super::deadline::Deadline;
use super::error::ProbeError;

/// Memory limit of a search in KiB, unless `regex_stack` allows more.
pub(super) const DEFAULT_KIBIBYTES: u32 = 64 * 1024;
/// Maximum length of a text for the pcre2 crate, whose searches cannot be interrupted.
const SHORT_TEXT: usize = 16 * 1024;
/// Number of matching steps that the pcre2 crate may take in a whole text.
const SHORT_TEXT_STEPS: usize = 1_000_000;

impl Search {
    /// Returns why a pattern does not compile, if it does not.
    pub(super) fn compile_error(pattern: Vec<u8>, options: Options) -> Option<ProbeError> {
        let search =
            Self { pattern, options, text: Vec::new(), first: 0, last: None, kibibytes: DEFAULT_KIBIBYTES };
        search.run(Instant::now()).err().filter(|error| matches!(error, ProbeError::Host(_)))
    }

    /// Returns whether the pattern matches the text. The search runs on another thread, because a pattern can be slow.
    pub(super) async fn run_within(self, timeout: Duration) -> Result<bool, ProbeError> {
        let until = Instant::now() + timeout;
        let task = blocking::try_spawn(move || self.run(until));
        let task = task.map_err(|error| ProbeError::not_started(&error))?;
        Deadline::after(timeout).limit(task).await.unwrap_or_else(|| Err(Pcre2Error::TimedOut.into()))
    }

    fn run(&self, until: Instant) -> Result<bool, ProbeError> {
        if self.first > self.text.len() || self.last.is_some_and(|last| last < self.first) {
            return Ok(false);
        }
        self.find_in_short_text().map_or_else(|| Ok(raw::find(self, until)?), Ok)
    }

    /// Searches with the pcre2 crate, which decides the usual case: a short response and a simple pattern. Returns
    /// `None` in any other case, including an error.
    fn find_in_short_text(&self) -> Option<bool> {
        if self.text.len() > SHORT_TEXT || self.last.is_some() {
            return None;
        }
        // The step limit applies to each start offset, and does not count what a possessive repeat consumes.
        let (steps, heap) = (SHORT_TEXT_STEPS / self.text.len().max(1), self.kibibytes);
        let pattern = str::from_utf8(&self.pattern).ok()?;
        let pattern = format!("(*NO_AUTO_POSSESS)(*LIMIT_MATCH={steps})(*LIMIT_HEAP={heap}){pattern}");
        self.options.builder()?.build(&pattern).ok()?.is_match_at(&self.text, self.first).ok()
    }
}

impl From<Pcre2Error> for ProbeError {
    fn from(error: Pcre2Error) -> Self {
        match error {
            Pcre2Error::Compile { code, offset } => {
                Self::Host(format!("{} at offset {offset} of the regex", raw::message(code)))
            }
            Pcre2Error::Match { code } => match_error(&raw::message(code)),
            Pcre2Error::TimedOut => match_error("the search timed out"),
        }
    }
}

fn match_error(reason: &str) -> ProbeError {
    ProbeError::Server(format!("cannot match the regex against the response body: {reason}"))
}

#[cfg(test)]
mod tests;
