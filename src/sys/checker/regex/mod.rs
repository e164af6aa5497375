//! Searches a text for a PCRE2 pattern, within limits on time and memory. The JIT compiler is not used, so a search
//! needs no executable memory.

mod options;
mod raw;
mod running;

use std::net::SocketAddr;
use std::time::Duration;

use pcre2::bytes::RegexBuilder;
use vrrpd_host::resources::blocking;

pub(super) use self::options::Options;
use self::running::RunningSearch;
use super::deadline::Deadline;
use super::error::ProbeError;

/// Memory limit of a search in KiB, unless `regex_stack` allows more.
pub(super) const DEFAULT_KIBIBYTES: u32 = 64 * 1024;
/// Number of matching steps for a whole text, if a search must be quick. PCRE2 allows as many for each start offset.
const QUICK_STEPS: usize = 10_000_000;

/// One search for a pattern in a text.
#[derive(Clone, Debug)]
pub(super) struct Search {
    pub(super) pattern: Vec<u8>,
    pub(super) options: Options,
    pub(super) text: Vec<u8>,
    /// The smallest offset in the text at which a match may start.
    pub(super) first: usize,
    /// The largest offset in the text at which a match may start.
    pub(super) last: Option<usize>,
    /// The heap limit in KiB.
    pub(super) kibibytes: u32,
}

/// How much backtracking a search may do.
#[derive(Clone, Copy, Debug)]
enum Effort {
    /// PCRE2's default limit. It applies to each start offset, so a search of a long text can take very long.
    Full,
    /// [`QUICK_STEPS`] in total.
    Quick,
}

/// An error code of PCRE2.
#[derive(Clone, Copy, Debug)]
enum Pcre2Error {
    /// The pattern is invalid at `offset`.
    Compile { code: i32, offset: usize },
    /// The search failed on this text, for example by exceeding a limit.
    Match { code: i32 },
}

impl Search {
    /// Returns why a pattern does not compile, if it does not.
    pub(super) fn compile_error(pattern: Vec<u8>, options: Options) -> Option<ProbeError> {
        let search =
            Self { pattern, options, text: Vec::new(), first: 0, last: None, kibibytes: DEFAULT_KIBIBYTES };
        search.run(Effort::Full).err().filter(|error| matches!(error, ProbeError::Host(_)))
    }

    /// Returns whether the pattern matches the text, which came from `server`. The search runs on another thread,
    /// because a pattern can be slow.
    ///
    /// A search that times out cannot be interrupted. Until it ends, the searches for that server must be quick, so
    /// that the server can recover but cannot occupy more and more threads.
    pub(super) async fn run_within(self, timeout: Duration, server: SocketAddr) -> Result<bool, ProbeError> {
        let effort = match running::overdue(server) {
            0 => Effort::Full,
            1..running::MAX_OVERDUE => Effort::Quick,
            _ => return Err(match_error("earlier searches have timed out and are still running")),
        };
        let running = RunningSearch::register(server, timeout);
        let task = blocking::try_spawn(move || {
            let _running = running;
            self.run(effort)
        });
        let task = task.map_err(|error| ProbeError::not_started(&error))?;
        Deadline::after(timeout).limit(task).await.unwrap_or_else(|| Err(match_error("the search timed out")))
    }

    fn run(&self, effort: Effort) -> Result<bool, ProbeError> {
        if self.first > self.text.len() || self.last.is_some_and(|last| last < self.first) {
            return Ok(false);
        }
        let limits = self.limits(effort);
        let pattern = [limits.as_bytes(), &self.pattern].concat();
        let result = match (str::from_utf8(&pattern), self.options.builder(), self.last) {
            (Ok(pattern), Some(builder), None) => self.find(&builder, pattern),
            _ => raw::find(&pattern, self.options.bits(), &self.text, self.first, self.last),
        };
        result.map_err(|error| match error {
            Pcre2Error::Compile { code, offset } => {
                let offset = offset.saturating_sub(limits.len());
                ProbeError::Host(format!("{} at offset {offset} of the regex", raw::message(code)))
            }
            Pcre2Error::Match { code } => match_error(&raw::message(code)),
        })
    }

    /// Returns the limits as a prefix for the pattern, which is the only way to set them through the pcre2 crate.
    fn limits(&self, effort: Effort) -> String {
        let heap = format!("(*LIMIT_HEAP={})", self.kibibytes);
        match effort {
            Effort::Full => heap,
            // PCRE2 does not count the characters that a possessive repeat consumes.
            Effort::Quick => {
                format!("{heap}(*NO_AUTO_POSSESS)(*LIMIT_MATCH={})", QUICK_STEPS / self.text.len().max(1))
            }
        }
    }

    fn find(&self, builder: &RegexBuilder, pattern: &str) -> Result<bool, Pcre2Error> {
        let regex = builder.build(pattern).map_err(|error| Pcre2Error::Compile {
            code: error.code(),
            offset: error.offset().unwrap_or_default(),
        })?;
        regex.is_match_at(&self.text, self.first).map_err(|error| Pcre2Error::Match { code: error.code() })
    }
}

fn match_error(reason: &str) -> ProbeError {
    ProbeError::Server(format!("cannot match the regex against the response body: {reason}"))
}

#[cfg(test)]
mod tests;
