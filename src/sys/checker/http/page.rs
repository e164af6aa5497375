//! Checks the final response against `digest` and `regex` while its body is being received.

use vrrpd_model::config::virtual_server::Url;

use super::body::Body;
use super::digest::{Digest, KeepalivedDigest};
use super::head::Framing;
use super::pattern::Matcher;
use crate::checker::error::ProbeError;

/// An HTTP response whose status has been accepted and whose body is being checked.
#[derive(Debug)]
pub(super) struct Page<'u> {
    url: &'u Url,
    body: Body,
    digests: Option<(Digest, KeepalivedDigest)>,
    matcher: Option<Matcher<'u>>,
}

impl<'u> Page<'u> {
    /// Starts checking an HTTP response body. `head` is the header section.
    pub(super) fn new(url: &'u Url, head: &[u8], framing: Framing, matcher: Option<Matcher<'u>>) -> Self {
        let digests = url.digest.is_some().then(|| {
            let mut keepalived = KeepalivedDigest::Head(Vec::new());
            keepalived.update(head);
            (Digest::new(framing), keepalived)
        });
        Self { url, body: Body::new(framing), digests, matcher }
    }

    /// Whether the whole HTTP response body has been received, according to the response headers.
    pub(super) fn is_complete(&self) -> bool {
        self.body.is_complete()
    }

    /// Whether the HTTP body has been hashed up to its declared length, so that more data would not change
    /// the digest.
    pub(super) fn is_digest_complete(&self) -> bool {
        self.digests.as_ref().is_some_and(|(digest, _)| digest.is_complete())
    }

    /// The MD5 of the body so far, if the URL has a `digest`.
    pub(super) fn digest(&self) -> Option<String> {
        self.digests.as_ref().map(|(digest, _)| digest.hex())
    }

    /// Feeds the next body bytes to the digest and the regex search.
    pub(super) async fn update(&mut self, bytes: &[u8]) -> Result<(), ProbeError> {
        let content = self.body.decode(bytes);
        if let Some((digest, keepalived)) = &mut self.digests {
            digest.update(bytes);
            keepalived.update(bytes);
        }
        match &mut self.matcher {
            Some(matcher) => matcher.update(bytes, &content).await,
            None => Ok(()),
        }
    }

    /// The result of the check if the response ends now. As in keepalived, a body may be shorter than its
    /// header declares.
    pub(super) async fn evaluate(&mut self) -> Result<(), ProbeError> {
        if let (Some((digest, keepalived)), Some(expected)) = (&self.digests, &self.url.digest) {
            let (found, length) = (digest.hex(), digest.length());
            if !found.eq_ignore_ascii_case(expected) && !keepalived.matches(expected) {
                return Err(ProbeError::Server(format!(
                    "MD5 {found} of {length} bytes, expected {expected}"
                )));
            }
        }
        match &mut self.matcher {
            Some(matcher) => matcher.evaluate().await,
            None => Ok(()),
        }
    }
}
