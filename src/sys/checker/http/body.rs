//! Removes the framing from a response body: applies `Content-Length` or decodes chunks (RFC 9112, 6.3 and 7.1).

use httparse::{Status, parse_chunk_size};

use super::head::Framing;

/// Limit for a chunk size line with its extensions, in bytes.
const MAX_SIZE_LINE: usize = 256;

/// The state of the decoder for an HTTP response body.
#[derive(Debug)]
pub(super) enum Body {
    /// This many bytes of a body with `Content-Length` remain.
    Length(u64),
    /// The HTTP body decoder is between two chunks. Holds the part of the next size line that has been received.
    ChunkSize(Vec<u8>),
    /// This many bytes of the current HTTP chunk remain.
    Chunk(u64),
    /// The rest of the HTTP body is read as is, until the connection closes. This state also follows a malformed chunk,
    /// because keepalived does not reject those.
    Unframed,
}

impl Body {
    pub(super) fn new(framing: Framing) -> Self {
        match framing {
            Framing::Length(length) => Self::Length(length),
            Framing::Chunked => Self::ChunkSize(Vec::new()),
            Framing::Close => Self::Unframed,
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        matches!(self, Self::Length(0))
    }

    /// Decodes the next received bytes of an HTTP body and returns their content.
    pub(super) fn decode(&mut self, mut bytes: &[u8]) -> Vec<u8> {
        let mut content = Vec::new();
        while !bytes.is_empty() && !self.is_complete() {
            match self {
                Self::Length(remaining) => content.extend(take(&mut bytes, remaining)),
                Self::Chunk(0) => *self = Self::ChunkSize(Vec::new()),
                Self::Chunk(remaining) => content.extend(take(&mut bytes, remaining)),
                Self::Unframed => content.extend(std::mem::take(&mut bytes)),
                Self::ChunkSize(line) => {
                    line.extend(bytes.split_off_first());
                    // The line ending of the previous chunk comes first.
                    let size = line.trim_ascii_start();
                    match parse_chunk_size(size) {
                        Ok(Status::Complete((_, 0))) => *self = Self::Length(0),
                        Ok(Status::Complete((_, size))) => *self = Self::Chunk(size),
                        Ok(Status::Partial) if line.len() < MAX_SIZE_LINE => {}
                        Ok(Status::Partial) | Err(_) => {
                            content.append(line);
                            *self = Self::Unframed;
                        }
                    }
                }
            }
        }
        content
    }
}

/// Splits up to `remaining` bytes off the front of `bytes`, and reduces `remaining` by that many.
pub(super) fn take<'b>(bytes: &mut &'b [u8], remaining: &mut u64) -> &'b [u8] {
    let count = bytes.len().min(usize::try_from(*remaining).unwrap_or(usize::MAX));
    *remaining -= count as u64;
    bytes.split_off(..count).unwrap_or_default()
}
