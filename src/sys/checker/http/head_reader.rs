//! Collects the header section of a response from the pieces in which it arrives.

use super::head::{self, Head};
use crate::checker::error::{ProbeError, quoted};

/// Limit for one header section, in bytes.
pub(in crate::checker) const MAX_HEAD: usize = 64 * 1024;

/// The received part of an HTTP header section.
#[derive(Debug, Default)]
pub(in crate::checker) struct HeadReader {
    text: Vec<u8>,
}

impl HeadReader {
    /// Adds received bytes, and skips header sections for which `is_final`, which also gets their text, is false.
    /// Returns the final header section and the first body bytes once it is complete.
    pub(in crate::checker) fn read(
        &mut self,
        bytes: &[u8],
        is_final: impl Fn(Head, &[u8]) -> bool,
    ) -> Result<Option<(Head, Vec<u8>)>, ProbeError> {
        // The empty line may be split across two reads.
        let mut scanned = self.text.len().saturating_sub(3);
        self.text.extend(bytes);
        while let Some(end) = head::end(&self.text, scanned) {
            let rest = self.text.split_off(end);
            let head = Head::read(&self.text)?;
            if is_final(head, &self.text) {
                return Ok(Some((head, rest)));
            }
            self.text = rest;
            scanned = 0;
        }
        head::check_start(&self.text)?;
        if self.text.len() > MAX_HEAD {
            Err(ProbeError::server("the response header is too long"))
        } else {
            Ok(None)
        }
    }

    /// The current header section, as far as it has been received.
    pub(in crate::checker) fn text(&self) -> &[u8] {
        &self.text
    }

    /// The error for a connection that the server has closed before the end of the header.
    pub(in crate::checker) fn closed(&self) -> ProbeError {
        if self.text.is_empty() {
            return ProbeError::server("closed the connection without a response");
        }
        ProbeError::Server(format!("closed the connection within the header: {}", quoted(&self.text)))
    }

    /// Names the input that has not arrived, for a timeout message.
    pub(in crate::checker) fn missing(&self) -> &'static str {
        if self.text.is_empty() { "answer" } else { "end of the header" }
    }
}
