//! Searches the start of a response body for a fixed text, for the `contains` option of a probe.

use memchr::memmem;

use super::body::Body;
use super::head::Head;

/// Decodes an HTTP response body and searches its first [`TextSearch::LIMIT`] bytes.
#[derive(Debug)]
pub(in crate::checker) struct TextSearch<'t> {
    text: &'t [u8],
    body: Body,
    /// The last content bytes, in which a match that ends in the next read may start.
    tail: Vec<u8>,
    /// Number of content bytes searched so far.
    searched: usize,
    is_found: bool,
}

impl<'t> TextSearch<'t> {
    /// Number of content bytes that are searched.
    pub(in crate::checker) const LIMIT: usize = 64 * 1024;

    /// Starts a search of the body that follows `head`. An empty `text` is always found.
    pub(in crate::checker) fn new(text: &'t [u8], head: Head) -> Self {
        Self { text, body: Body::new(head.framing), tail: Vec::new(), searched: 0, is_found: text.is_empty() }
    }

    /// Feeds in the next body bytes as they were received.
    pub(in crate::checker) fn update(&mut self, bytes: &[u8]) {
        let mut content = self.body.decode(bytes);
        content.truncate(Self::LIMIT - self.searched);
        self.searched += content.len();
        self.tail.append(&mut content);
        self.is_found = self.is_found || memmem::find(&self.tail, self.text).is_some();
        self.tail.drain(..self.tail.len().saturating_sub(self.text.len()));
    }

    pub(in crate::checker) fn is_found(&self) -> bool {
        self.is_found
    }

    /// Whether the search has covered [`Self::LIMIT`] bytes, so that more data cannot change its result.
    pub(in crate::checker) fn is_at_limit(&self) -> bool {
        self.searched == Self::LIMIT
    }

    /// Whether the whole body has been received, according to the response header.
    pub(in crate::checker) fn is_body_complete(&self) -> bool {
        self.body.is_complete()
    }
}
