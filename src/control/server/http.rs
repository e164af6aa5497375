//! The subset of HTTP/1.1 that `curl`, Prometheus and browsers need. Each connection carries one request and
//! is closed after the response.

use std::io;
use std::time::Duration;

use serde::Serialize;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

use crate::api::{ErrorBody, ErrorCode, json_line};

/// Size limit for the request line and headers, in bytes.
const MAX_HEAD_LEN: usize = 8192;
/// Limit on the number of request headers.
pub(super) const MAX_HEADERS: usize = 64;
/// Timeout for receiving a complete request.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// A client that accepts no bytes of a response for this long is disconnected.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) const MALFORMED: &str = "malformed HTTP request";
pub(super) const TIMED_OUT: &str = "the HTTP request was not complete within 5 s";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub(crate) method: String,
    /// The percent-decoded path segments.
    pub(crate) path: Vec<String>,
    /// The percent-decoded query parameters, as name and value.
    pub(crate) query: Vec<(String, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) content_type: &'static str,
    /// Additional header lines, each terminated by CRLF.
    pub(crate) extra_headers: &'static str,
    pub(crate) body: String,
}

/// Reads an HTTP request, which must arrive completely within the given time. On failure, returns the error
/// response to send.
pub(crate) async fn read(
    stream: &mut (impl AsyncRead + Unpin),
    within: Duration,
) -> Result<Request, Response> {
    let refused = |status, message: &str| error_response(status, ErrorCode::BadRequest, message);
    match timeout(within, read_head(stream)).await {
        Err(_) => Err(refused(408, TIMED_OUT)),
        Ok(Err(error)) if error.kind() == io::ErrorKind::FileTooLarge => {
            Err(refused(431, "the request line and headers exceed 8192 bytes"))
        }
        Ok(Err(_)) => Err(refused(400, MALFORMED)),
        Ok(Ok(head)) => parse(&head).ok_or_else(|| refused(400, MALFORMED)),
    }
}

/// Reads until the end of the request headers. The result may include the start of the body.
pub(crate) async fn read_head(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut head = Vec::with_capacity(512);
    while !head.windows(4).any(|end| end == b"\r\n\r\n") {
        if head.len() >= MAX_HEAD_LEN {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let mut part = [0; 512];
        match stream.read(&mut part).await? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            read => head.extend_from_slice(&part[..read]),
        }
    }
    Ok(head)
}

fn parse(head: &[u8]) -> Option<Request> {
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut request = httparse::Request::new(&mut headers);
    if !request.parse(head).ok()?.is_complete() {
        return None;
    }
    let (path, query) = split_target(request.path?)?;
    let parts = path.split('/').filter(|part| !part.is_empty()).map(percent_decode).collect::<Option<_>>()?;
    let pair = |pair: &str| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        Some((percent_decode(name)?, percent_decode(value)?))
    };
    let query = query.split('&').filter(|pair| !pair.is_empty()).map(pair).collect::<Option<_>>()?;
    Some(Request { method: request.method?.to_owned(), path: parts, query })
}

/// Returns the path and query of a request target in origin form (`/metrics`) or in absolute form
/// (`http://host/metrics`), which RFC 9112 3.2.2 requires servers to accept.
pub(super) fn split_target(target: &str) -> Option<(&str, &str)> {
    let (target, query) = target.split_once('?').unwrap_or((target, ""));
    if target.starts_with('/') {
        return Some((target, query));
    }
    let (scheme, rest) = target.split_once("://")?;
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let is_http = scheme.eq_ignore_ascii_case("http") || scheme.eq_ignore_ascii_case("https");
    (is_http && !authority.is_empty()).then_some((path, query))
}

/// Percent-decodes a path segment or query part. Returns `None` for an invalid escape or invalid UTF-8.
fn percent_decode(part: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(part.len());
    let mut rest = part.as_bytes();
    while let [first, after @ ..] = rest {
        if *first == b'%' {
            let digits = std::str::from_utf8(after.get(..2)?).ok()?;
            bytes.push(u8::from_str_radix(digits, 16).ok()?);
            rest = &after[2..];
        } else {
            bytes.push(*first);
            rest = after;
        }
    }
    String::from_utf8(bytes).ok()
}

/// Percent-encodes a name for use as a path segment.
pub(crate) fn percent_encode(part: &str) -> String {
    let encode = |byte: u8| match byte {
        b'0'..=b'9' | b'A'..=b'Z' | b'a'..=b'z' | b'-' | b'_' | b'.' | b'~' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    part.bytes().map(encode).collect()
}

pub(crate) async fn write(stream: &mut (impl AsyncWrite + Unpin), response: &Response) -> io::Result<()> {
    write_head(stream, response).await?;
    send(stream, response.body.as_bytes()).await
}

/// Writes only the status line and headers, as the response to HEAD.
pub(crate) async fn write_head(
    stream: &mut (impl AsyncWrite + Unpin),
    response: &Response,
) -> io::Result<()> {
    let Response { status, content_type, extra_headers, body } = response;
    send(stream, format_head(*status, content_type, extra_headers, Some(body.len())).as_bytes()).await
}

/// Writes the headers of a streamed response, whose body ends when the connection closes.
pub(crate) async fn start_stream(stream: &mut (impl AsyncWrite + Unpin), kind: &str) -> io::Result<()> {
    send(stream, format_head(200, kind, "", None).as_bytes()).await
}

/// Writes all of `bytes`. Fails if the client stops reading for longer than the write timeout.
pub(crate) async fn send(stream: &mut (impl AsyncWrite + Unpin), mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        match timeout(WRITE_TIMEOUT, stream.write(bytes)).await.map_err(|_| io::ErrorKind::TimedOut)?? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            written => bytes = &bytes[written..],
        }
    }
    Ok(())
}

fn format_head(status: u16, content_type: &str, extra_headers: &str, length: Option<usize>) -> String {
    let phrase = match status {
        200 => "OK",
        304 => "Not Modified",
        400 => "Bad Request",
        403 => "Forbidden",
        404 => "Not Found",
        405 => "Method Not Allowed",
        408 => "Request Timeout",
        409 => "Conflict",
        429 => "Too Many Requests",
        431 => "Request Header Fields Too Large",
        503 => "Service Unavailable",
        _ => "Error",
    };
    let length = length.map_or(String::new(), |length| format!("Content-Length: {length}\r\n"));
    format!(
        "HTTP/1.1 {status} {phrase}\r\nContent-Type: {content_type}\r\n{length}{extra_headers}Cache-Control: no-store\r\nConnection: close\r\n\r\n"
    )
}

pub(crate) fn error_response(status: u16, code: ErrorCode, message: &str) -> Response {
    json(status, &ErrorBody::new(code, message.to_owned(), None))
}

/// Creates a response whose body is one line of JSON.
pub(crate) fn json(status: u16, value: &impl Serialize) -> Response {
    Response { status, content_type: "application/json", extra_headers: "", body: json_line(value) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(text: &str) -> Option<Request> {
        parse(text.as_bytes())
    }

    #[test]
    fn names_survive_percent_encoding() {
        for name in ["web", "a b", "ü/%?&=#", "100%"] {
            let parsed =
                request(&format!("GET /v1/status/{} HTTP/1.1\r\n\r\n", percent_encode(name))).unwrap();
            assert_eq!(parsed.path, ["v1", "status", name]);
        }
        let parsed = request("GET /v1/wait/web/master?timeout=3&x HTTP/1.1\r\nHost: x\r\n\r\n").unwrap();
        assert_eq!(parsed.query, [("timeout".to_owned(), "3".to_owned()), ("x".to_owned(), String::new())]);
    }

    #[test]
    fn a_target_in_absolute_form_equals_its_origin_form() {
        let get = |target: &str| request(&format!("GET {target} HTTP/1.1\r\n\r\n"));
        for (absolute, origin) in [
            ("http://node1:9165/metrics?names=vrrpd", "/metrics?names=vrrpd"),
            ("HTTP://[::1]:9165/v1/status/web", "/v1/status/web"),
            ("https://node1", "/"),
            ("http://node1?next=/metrics", "/?next=/metrics"),
        ] {
            assert_eq!(get(absolute).unwrap(), get(origin).unwrap());
        }
        for invalid in ["ftp://node1/metrics", "http:///metrics", "metrics"] {
            assert_eq!(get(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn malformed_requests_are_rejected() {
        for text in
            ["", "GET", "GET / HTTP/9\r\n\r\n", "GET /%zz HTTP/1.1\r\n\r\n", "GET /%ff HTTP/1.1\r\n\r\n"]
        {
            assert_eq!(request(text), None, "{text}");
        }
    }

    #[tokio::test(flavor = "current_thread")]
    async fn an_incomplete_request_gets_an_error_response() {
        let status = async |sent: &[u8], ends: bool| {
            let (mut theirs, mut ours) = tokio::io::duplex(1 << 16);
            theirs.write_all(sent).await.unwrap();
            if ends {
                theirs.shutdown().await.unwrap();
            }
            read(&mut ours, Duration::from_millis(50)).await.map_err(|response| response.status)
        };
        assert_eq!(status(b"GET / HT", false).await, Err(408));
        assert_eq!(status(b"GET / HT", true).await, Err(400));
        assert_eq!(status(&[b'x'; 20_000], false).await, Err(431));
    }
}
