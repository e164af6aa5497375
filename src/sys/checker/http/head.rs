//! The header section of a response (RFC 9112), parsed at least as leniently as keepalived parses it.

use memchr::memmem;
use vrrpd_model::config::virtual_server::Url;

use crate::checker::error::{ProbeError, quoted};

/// Accepted status codes when the configuration has no `status_code`.
const SUCCESS: (u16, u16) = (200, 299);
/// keepalived's limit for the header section, in bytes.
pub(super) const KEEPALIVED_MAX_HEAD: usize = 4096;

/// The complete header section of an HTTP response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::checker) struct Head {
    pub(in crate::checker) status: u16,
    pub(super) framing: Framing,
}

/// How the end of the body is marked (RFC 9112, 6.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Framing {
    Length(u64),
    Chunked,
    /// The body ends when the connection is closed.
    Close,
}

/// Fails as soon as `bytes` cannot be the start of an HTTP response, so that a check of a server with another
/// protocol fails without waiting for the timeout.
pub(super) fn check_start(bytes: &[u8]) -> Result<(), ProbeError> {
    if bytes.contains(&b'\r') { status(bytes).map(drop) } else { Ok(()) }
}

/// The offset after the empty line that ends an HTTP header section. The first `scanned` bytes contain no such
/// line.
pub(super) fn end(bytes: &[u8], scanned: usize) -> Option<usize> {
    let start = memchr::memchr(b' ', bytes)?.max(scanned);
    (start..bytes.len()).find_map(|at| match bytes.get(at..)? {
        [b'\n', b'\n', ..] => Some(at + 2),
        [b'\n', b'\r', b'\n', ..] => Some(at + 3),
        _ => None,
    })
}

/// The offset at which the body starts for keepalived, which accepts only CRLF as a line ending.
pub(super) fn keepalived_end(bytes: &[u8]) -> Option<usize> {
    memmem::find(bytes, b"\r\n\r\n").map(|at| at + 4)
}

/// The body length for keepalived: the first `Content-Length:` in exactly this case, whatever else the header contains.
pub(super) fn keepalived_length(head: &[u8]) -> Option<u64> {
    const NAME: &[u8] = b"Content-Length:";
    let value = head.get(memmem::find(head, NAME)? + NAME.len()..)?;
    number(value.split(|byte| matches!(byte, b'\r' | b'\n')).next()?)
}

impl Head {
    pub(super) fn read(bytes: &[u8]) -> Result<Self, ProbeError> {
        let status = status(bytes)?;
        let (mut length, mut encoding) = (None, None);
        for line in bytes.split(|byte| *byte == b'\n').skip(1) {
            let mut parts = line.splitn(2, |byte| *byte == b':');
            let (Some(name), Some(value)) = (parts.next(), parts.next()) else { continue };
            if name.eq_ignore_ascii_case(b"Content-Length") {
                length = number(value);
            } else if name.eq_ignore_ascii_case(b"Transfer-Encoding") {
                encoding = value.rsplit(|byte| *byte == b',').next().map(<[u8]>::trim_ascii);
            }
        }
        let framing = match encoding {
            _ if matches!(status, 204 | 304) => Framing::Length(0),
            Some(last) if last.eq_ignore_ascii_case(b"chunked") => Framing::Chunked,
            Some(_) => Framing::Close,
            None => length.map_or(Framing::Close, Framing::Length),
        };
        Ok(Self { status, framing })
    }

    /// Whether this HTTP response is interim (1xx), so that the final one is still to come (RFC 9110, 15.2).
    /// Status 101, Switching Protocols, counts as final.
    pub(in crate::checker) fn is_interim(self) -> bool {
        matches!(self.status, 100 | 102..=199)
    }

    /// Checks the HTTP status against the configured `status_code` ranges.
    pub(super) fn check_status(self, url: &Url) -> Result<(), ProbeError> {
        let expected = if url.status_codes.is_empty() { &[SUCCESS][..] } else { &url.status_codes };
        if expected.iter().any(|(first, last)| (*first..=*last).contains(&self.status)) {
            return Ok(());
        }
        let range = |(first, last): &(u16, u16)| match first == last {
            true => first.to_string(),
            false => format!("{first} to {last}"),
        };
        let expected: Vec<String> = expected.iter().map(range).collect();
        Err(ProbeError::Server(format!("status {}, expected {}", self.status, expected.join(", "))))
    }
}

/// Parses the status code: the three digits after the first space. The protocol name is ignored, so `ICY`,
/// `RTSP/1.0` and `SIP/2.0` work too.
fn status(bytes: &[u8]) -> Result<u16, ProbeError> {
    let line = bytes.split(|byte| *byte == b'\r').next().unwrap_or_default();
    let rest = line.splitn(2, |byte| *byte == b' ').nth(1).unwrap_or_default();
    let code = rest.trim_ascii_start().split(u8::is_ascii_whitespace).next().unwrap_or_default();
    let is_code = code.len() == 3 && code.iter().all(u8::is_ascii_digit);
    number(code).filter(|_| is_code).ok_or_else(|| {
        ProbeError::Server(match line.starts_with(b"HTTP/") {
            true => format!("no HTTP status code in {}", quoted(line)),
            false => format!("the response is not HTTP: {}", quoted(bytes)),
        })
    })
}

fn number<T: std::str::FromStr>(bytes: &[u8]) -> Option<T> {
    str::from_utf8(bytes).ok()?.trim().parse().ok()
}
