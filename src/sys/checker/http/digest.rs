//! `digest`: the MD5 of a response body. Chunks are not decoded, so that digests made by keepalived stay valid.

use md5::{Digest as _, Md5};

use super::body::take;
use super::head::{self, Framing, KEEPALIVED_MAX_HEAD};

/// The MD5 digest of an HTTP response body, up to its declared length.
#[derive(Debug)]
pub(super) struct Digest {
    md5: Md5,
    length: u64,
    remaining: u64,
}

impl Digest {
    pub(super) fn new(framing: Framing) -> Self {
        let remaining = match framing {
            Framing::Length(length) => length,
            Framing::Chunked | Framing::Close => u64::MAX,
        };
        Self { md5: Md5::new(), length: 0, remaining }
    }

    pub(super) fn update(&mut self, mut bytes: &[u8]) {
        let bytes = take(&mut bytes, &mut self.remaining);
        self.length += bytes.len() as u64;
        self.md5.update(bytes);
    }

    /// Whether the body has been hashed up to its declared length.
    pub(super) fn is_complete(&self) -> bool {
        self.remaining == 0
    }

    pub(super) fn length(&self) -> u64 {
        self.length
    }

    /// Returns the MD5 of the HTTP body bytes received so far, in lowercase hexadecimal.
    pub(super) fn hex(&self) -> String {
        self.md5.clone().finalize().iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

/// The digest as keepalived computes it. It differs from [`Digest`] only for a malformed response, such as one with
/// mixed line endings or with more data than its header declares.
#[derive(Debug)]
pub(super) enum KeepalivedDigest {
    Head(Vec<u8>),
    Body(Digest),
}

impl KeepalivedDigest {
    /// Feeds in the next bytes of the HTTP response, including its header.
    pub(super) fn update(&mut self, bytes: &[u8]) {
        match self {
            Self::Body(digest) => digest.update(bytes),
            Self::Head(received) if received.len() < KEEPALIVED_MAX_HEAD => {
                received.extend(bytes);
                let Some(end) = head::keepalived_end(received) else { return };
                let (head, body) = received.split_at(end);
                let mut digest =
                    Digest::new(head::keepalived_length(head).map_or(Framing::Close, Framing::Length));
                digest.update(body);
                *self = Self::Body(digest);
            }
            Self::Head(_) => {}
        }
    }

    pub(super) fn matches(&self, expected: &str) -> bool {
        matches!(self, Self::Body(digest) if digest.hex().eq_ignore_ascii_case(expected))
    }
}
