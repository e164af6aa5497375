//! The HTTP exchange of a probe: checks the status and the `contains` text of the response.

use std::ops::RangeInclusive;

use super::failure::Cause;
use crate::checker::dialogue::{Dialogue, Step};
use crate::checker::error::{ProbeError, quoted};
use crate::checker::http::{Head, HeadReader, MAX_HEAD, TextSearch};

/// The start of every HTTP response.
const PROTOCOL: &[u8] = b"HTTP/";

/// Reads an HTTP response until [`Response::result`] is known.
#[derive(Debug)]
pub(in crate::checker) struct Response<'p> {
    request: Vec<u8>,
    accepted: &'p RangeInclusive<u16>,
    /// The text that the body must contain; empty for none.
    text: &'p [u8],
    head: HeadReader,
    /// Number of header bytes received, including those of interim responses, which a server could send forever.
    head_length: usize,
    /// The status and the body search, once the final header section has arrived.
    body: Option<(u16, TextSearch<'p>)>,
    is_closed: bool,
}

impl<'p> Response<'p> {
    pub(in crate::checker) fn new(
        request: Vec<u8>,
        accepted: &'p RangeInclusive<u16>,
        text: &'p [u8],
    ) -> Self {
        let head = HeadReader::default();
        Self { request, accepted, text, head, head_length: 0, body: None, is_closed: false }
    }

    /// Whether the server has sent its whole response.
    pub(super) fn is_complete(&self) -> bool {
        self.is_closed || self.body.as_ref().is_some_and(|(_, search)| search.is_body_complete())
    }

    /// The result of the probe if the response ends now.
    pub(in crate::checker) fn result(&self) -> Result<(), Cause> {
        match &self.body {
            None => Err(self.head.closed().into()),
            Some((status, _)) if !self.accepted.contains(status) => Err(Cause::Status(*status)),
            Some((_, search)) if search.is_found() => Ok(()),
            Some((status, search)) => {
                Err(Cause::TextMissing { status: *status, is_truncated: search.is_at_limit() })
            }
        }
    }

    /// Returns the value of the `Location` header, which is empty if there is none.
    pub(super) fn location(&self) -> String {
        for line in String::from_utf8_lossy(self.head.text()).lines() {
            if let Some((name, value)) = line.split_once(':')
                && name.eq_ignore_ascii_case("Location")
            {
                return value.trim().to_owned();
            }
        }
        String::new()
    }

    /// Whether more data could not change the result.
    fn is_decided(&self) -> bool {
        self.body.as_ref().is_some_and(|(status, search)| {
            !self.accepted.contains(status)
                || search.is_found()
                || search.is_at_limit()
                || search.is_body_complete()
        })
    }

    fn read_head(&mut self, bytes: &[u8]) -> Result<(), ProbeError> {
        let is_final = |head: Head, text: &[u8]| {
            !head.is_interim() || self.accepted.contains(&head.status) || !text.starts_with(PROTOCOL)
        };
        let complete = self.head.read(bytes, is_final)?;
        // Real server checks accept any protocol name, for keepalived's sake. A probe replaces curl, which does not.
        let text = self.head.text();
        if text.iter().zip(PROTOCOL).any(|(found, expected)| found != expected) {
            return Err(ProbeError::Server(format!("the response is not HTTP: {}", quoted(text))));
        }
        self.head_length += bytes.len();
        if let Some((head, rest)) = complete {
            let mut search = TextSearch::new(self.text, head);
            search.update(&rest);
            self.body = Some((head.status, search));
        } else if self.head_length > MAX_HEAD {
            return Err(ProbeError::server("the response header is too long"));
        }
        Ok(())
    }
}

impl Dialogue for Response<'_> {
    fn begin(&mut self) -> Result<Vec<u8>, ProbeError> {
        Ok(std::mem::take(&mut self.request))
    }

    async fn receive(&mut self, bytes: &[u8]) -> Result<Step, ProbeError> {
        match &mut self.body {
            Some((_, search)) => search.update(bytes),
            None => self.read_head(bytes)?,
        }
        Ok(if self.is_decided() { Step::Done(Vec::new()) } else { Step::Read })
    }

    async fn closed(&mut self) -> Result<(), ProbeError> {
        self.is_closed = true;
        if self.body.is_some() { Ok(()) } else { Err(self.head.closed()) }
    }

    fn missing(&self) -> &'static str {
        if self.body.is_some() { "expected text in the response body" } else { self.head.missing() }
    }
}

#[cfg(test)]
mod tests;
