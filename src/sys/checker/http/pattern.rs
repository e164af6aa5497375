//! `regex`: a pattern that a response must, or must not, contain.

use std::time::{Duration, Instant};

use vrrpd_host::resources::blocking;
use vrrpd_model::config::virtual_server::Url;
use vrrpd_model::units::any_bytes::bytes_of;

use super::head::Framing;
use crate::checker::error::ProbeError;
use crate::checker::libraries::{Search, SearchError, is_pcre2_available};

/// Bytes of an HTTP response that one regex search covers. A longer response is searched in overlapping windows.
const WINDOW: usize = 1024 * 1024;
/// Overlap in bytes between the windows in which a long HTTP response is searched for a regex. A match up to this
/// length is always found; keepalived's limit is 4 KiB.
const OVERLAP: usize = 64 * 1024;

/// Memory limit of a regex search in KiB, unless `regex_stack` allows more.
const MEMORY: u32 = 64 * 1024;

/// The `regex_options` names and their PCRE2 option bits.
const OPTIONS: [(&str, u32); 24] = [
    ("allow_empty_class", 0x1),
    ("alt_bsux", 0x2),
    ("auto_callout", 0x4),
    ("caseless", 0x8),
    ("dollar_endonly", 0x10),
    ("dotall", 0x20),
    ("dupnames", 0x40),
    ("extended", 0x80),
    ("firstline", 0x100),
    ("match_unset_backref", 0x200),
    ("multiline", 0x400),
    ("never_ucp", 0x800),
    ("never_utf", 0x1000),
    ("no_auto_capture", 0x2000),
    ("no_auto_possess", 0x4000),
    ("no_dotstar_anchor", 0x8000),
    ("no_start_optimize", 0x1_0000),
    ("ucp", 0x2_0000),
    ("ungreedy", 0x4_0000),
    ("utf", UTF),
    ("never_backslash_c", 0x10_0000),
    ("alt_circumflex", 0x20_0000),
    ("alt_verbnames", 0x40_0000),
    ("use_offset_limit", 0x80_0000),
];
const UTF: u32 = 0x8_0000;
/// `PCRE2_MATCH_INVALID_UTF`: invalid UTF-8 never matches, but the text around it is still searched.
const MATCH_INVALID_UTF: u32 = 0x400_0000;

/// Searches one HTTP response for the configured `regex`.
///
/// keepalived searches the undecoded body. It also searches the header, but only if the end of the header and
/// the start of the body arrive in one read; `^` and the offsets then refer to the header.
///
/// Every server that passes keepalived's check must pass vrrpd's. A required pattern may therefore match with
/// or without the header, and a forbidden pattern is searched in the header only when keepalived would do so.
#[derive(Debug)]
pub(super) struct Matcher<'u> {
    url: &'u Url,
    timeout: Duration,
    subjects: Vec<Subject>,
    found: bool,
}

/// One variant of the response text for the regex search: with or without the header, raw or decoded.
#[derive(Debug)]
struct Subject {
    /// Whether the HTTP body is searched after chunked encoding has been removed.
    decoded: bool,
    /// The part of the HTTP response that is buffered for the next regex search.
    text: Vec<u8>,
    /// Number of bytes that have been searched and dropped from the front of `text`.
    offset: usize,
}

impl<'u> Matcher<'u> {
    /// Creates the regex matcher; `None` if the URL has no `regex`. `has_body` is whether body bytes arrived
    /// together with the end of `head`.
    pub(super) fn new(
        url: &'u Url,
        head: &[u8],
        framing: Framing,
        has_body: bool,
        timeout: Duration,
    ) -> Option<Self> {
        url.regex.as_ref()?;
        let subject = |prefix: &[u8], decoded| Subject { decoded, text: prefix.to_vec(), offset: 0 };
        let subjects = if url.regex_no_match {
            vec![subject(if has_body { head } else { &[] }, framing == Framing::Chunked)]
        } else {
            vec![subject(&[], true), subject(head, false), subject(&[], false)]
        };
        Some(Self { url, timeout, subjects, found: false })
    }

    /// Feeds in the next body bytes, both as received (`raw`) and without their framing (`content`).
    pub(super) async fn update(&mut self, raw: &[u8], content: &[u8]) -> Result<(), ProbeError> {
        for subject in &mut self.subjects {
            if self.found {
                break;
            }
            subject.text.extend(if subject.decoded { content } else { raw });
            if subject.text.len() >= WINDOW {
                let searched = subject.text.len() - OVERLAP;
                self.found = subject.search(self.url, searched, self.timeout).await?;
                subject.text.drain(..searched);
                subject.offset = subject.offset.saturating_add(searched);
            }
        }
        Ok(())
    }

    /// The result of the regex check if the response ends now.
    pub(super) async fn evaluate(&mut self) -> Result<(), ProbeError> {
        for subject in &self.subjects {
            self.found = self.found || subject.search(self.url, usize::MAX, self.timeout).await?;
        }
        match (self.found, self.url.regex_no_match) {
            (true, false) | (false, true) => Ok(()),
            (true, true) => {
                Err(ProbeError::server("the response body matches the regex, which `regex_no_match` forbids"))
            }
            (false, false) => Err(ProbeError::server("the response body does not match the regex")),
        }
    }
}

impl Subject {
    /// Whether a regex match starts in the buffered text at or before offset `last`. Runs on another thread,
    /// because a pattern can be slow.
    async fn search(&self, url: &Url, last: usize, timeout: Duration) -> Result<bool, ProbeError> {
        let size = |offset: u32| usize::try_from(offset).unwrap_or(usize::MAX);
        let max_offset = url.regex_max_offset.map_or(usize::MAX, size);
        let Some(max_offset) = max_offset.checked_sub(self.offset) else { return Ok(false) };
        // The previous window covered a match at the first byte. Starting after it also keeps `^` from matching there.
        let start = usize::from(self.offset > 0);
        let search = Search {
            pattern: bytes_of(url.regex.as_deref().unwrap_or_default()).into_owned(),
            options: options(&url.regex_options)?,
            text: self.text.clone(),
            first: size(url.regex_min_offset).saturating_sub(self.offset).max(start),
            last: Some(last.min(max_offset)).filter(|last| *last < self.text.len()),
            // `regex_stack` is sized for keepalived's JIT matcher, which needs less memory.
            kibibytes: url.regex_stack.map_or(0, |(_, most)| most / 1024).max(MEMORY),
            until: Instant::now() + timeout,
        };
        let search =
            blocking::try_spawn(move || search.run()).map_err(|error| ProbeError::not_started(&error))?;
        search.await.map_err(|error| match error {
            SearchError::Text(why) => {
                ProbeError::Server(format!("cannot match the regex against the response body: {why}"))
            }
            SearchError::Pattern(why) => ProbeError::Host(why),
        })
    }
}

/// Why the `regex` of this URL does not compile. Returns `None` if it compiles, or if PCRE2 is not installed.
pub fn pattern_error(url: &Url) -> Option<String> {
    let pattern = url.regex.as_deref().filter(|_| is_pcre2_available())?;
    let options = match options(&url.regex_options) {
        Ok(options) => options,
        Err(error) => return Some(error.to_string()),
    };
    let (text, first, last, kibibytes) = (Vec::new(), 0, None, MEMORY);
    let until = Instant::now() + Duration::from_secs(1);
    let search =
        Search { pattern: bytes_of(pattern).into_owned(), options, text, first, last, kibibytes, until };
    match search.run() {
        Err(SearchError::Pattern(why)) => Some(why),
        Ok(_) | Err(SearchError::Text(_)) => None,
    }
}

fn options(names: &[String]) -> Result<u32, ProbeError> {
    let mut bits = 0;
    for name in names {
        let option = OPTIONS.iter().find(|(option, _)| option == name);
        bits |= option.ok_or_else(|| ProbeError::Host(format!("`{name}` is not a valid regex option")))?.1;
    }
    Ok(if bits & UTF == 0 { bits } else { bits | MATCH_INVALID_UTF })
}
