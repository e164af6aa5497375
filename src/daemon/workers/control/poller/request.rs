//! Requests one node's report, with limits on time and memory.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use vrrpd_control::api::ErrorBody;
use vrrpd_control::nodes::NodeReport;
use vrrpd_model::text::visible_within;
use vrrpd_sys::checker::parse_http_response;

/// Time limit for the whole exchange, including the connection.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Size limit for a reply with its headers, in bytes.
const MAX_REPLY_LEN: usize = 4 << 20;
/// Limit on the JSON values in a reply. Each takes memory when parsed, even an empty string. A real report reaches
/// the size limit first.
const MAX_VALUES: usize = 500_000;
/// Limit on the description of a JSON error, which may quote the reply.
const MAX_ERROR_LEN: usize = 100;

/// Why a node is unknown.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    #[error("{}", describe(.0))]
    Connection(#[from] io::Error),
    #[error("timed out after 2 s")]
    TimedOut,
    #[error("connection closed without a reply")]
    NoReply,
    #[error("reply larger than 4 MiB")]
    TooLarge,
    #[error("too many values in the reply")]
    TooManyValues,
    #[error("not vrrpd: the reply is not {0}")]
    WrongFormat(&'static str),
    #[error("not vrrpd: HTTP status {0}")]
    ForeignStatus(u16),
    #[error("vrrpd is busy or its VRRP process does not respond: HTTP status {0}")]
    Unavailable(u16),
    #[error("its `nodes` line lacks the address from which this node polls it")]
    NotListed,
    #[error("garbled reply: {}", visible_within(&.0.to_string(), MAX_ERROR_LEN))]
    Garbled(serde_json::Error),
}

fn describe(error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::ConnectionRefused
        | ErrorKind::ConnectionReset
        | ErrorKind::HostUnreachable
        | ErrorKind::NetworkUnreachable => error.kind().to_string(),
        _ => error.to_string(),
    }
}

/// Returns the report of the node whose metrics listener is at `address`. If this node `has_changed`, that one polls
/// it before it replies.
pub(super) async fn request_report(
    address: SocketAddr,
    source: Option<IpAddr>,
    has_changed: bool,
) -> Result<NodeReport, RequestError> {
    let mut reply = Vec::new();
    let target = if has_changed { "/v1/node?changed=1" } else { "/v1/node" };
    let request =
        async { exchange(connect(address, source).await?, target, MAX_REPLY_LEN, &mut reply).await };
    let result = timeout(TIMEOUT, request).await;
    // A server with another protocol may also time out or reset the connection, but this reason is more helpful.
    if !reply.iter().zip(b"HTTP/").all(|(byte, expected)| byte == expected) {
        return Err(RequestError::WrongFormat("HTTP"));
    }
    let result = result.map_err(|_| RequestError::TimedOut)?;
    // A daemon at its connection limit replies without reading the request, which resets the connection.
    if reply.is_empty() {
        return Err(result.map_or_else(RequestError::from, |()| RequestError::NoReply));
    }
    parse(&reply)
}

pub(super) async fn connect(address: SocketAddr, source: Option<IpAddr>) -> io::Result<TcpStream> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    if let Some(source) = source {
        socket.bind(SocketAddr::new(source, 0))?;
    }
    socket.connect(address).await
}

/// Sends the request and reads the reply into `reply`, up to one byte beyond `max_len`. With HTTP/1.0, a reply ends
/// with the connection.
pub(super) async fn exchange(
    mut stream: TcpStream,
    target: &str,
    max_len: usize,
    reply: &mut Vec<u8>,
) -> io::Result<()> {
    let request = format!("GET {target} HTTP/1.0\r\nHost: {}\r\n\r\n", stream.peer_addr()?);
    stream.write_all(request.as_bytes()).await?;
    stream.take(max_len as u64 + 1).read_to_end(reply).await.map(drop)
}

pub(crate) fn parse(reply: &[u8]) -> Result<NodeReport, RequestError> {
    if reply.len() > MAX_REPLY_LEN {
        return Err(RequestError::TooLarge);
    }
    let (status, body) = parse_http_response(reply).ok_or(RequestError::WrongFormat("HTTP"))?;
    if status != 200 {
        return Err(match serde_json::from_slice::<ErrorBody>(body) {
            Ok(_) if status == 403 => RequestError::NotListed,
            Ok(_) => RequestError::Unavailable(status),
            Err(_) => RequestError::ForeignStatus(status),
        });
    }
    if !body.trim_ascii_start().starts_with(b"{") {
        return Err(RequestError::WrongFormat("a JSON object"));
    }
    if body.iter().filter(|byte| **byte == b',').count() > MAX_VALUES {
        return Err(RequestError::TooManyValues);
    }
    NodeReport::parse(body).map_err(RequestError::Garbled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_wrong_reply_has_its_own_short_and_escaped_reason() {
        let error = r#"{"schema":1,"error":{"code":"x","message":"y"}}"#;
        let quoted = format!("{{\"schema\":\"\u{202e}{}\"}}", "x".repeat(10_000));
        for (status, body, expected) in [
            (503, error, "vrrpd is busy"),
            (403, error, "its `nodes` line lacks"),
            (404, "<html>", "not vrrpd: HTTP status 404"),
            (200, "", "not vrrpd: the reply is not a JSON object"),
            (200, "{}", "garbled reply: missing field"),
            (200, &quoted, "garbled reply: invalid type"),
            (200, &"{\"a\":".repeat(100_000), "garbled reply"),
            (200, &format!("{{{}", ",".repeat(MAX_VALUES + 1)), "too many values"),
            (200, &" ".repeat(MAX_REPLY_LEN), "reply larger than 4 MiB"),
        ] {
            let reason =
                parse(format!("HTTP/1.1 {status} X\r\n\r\n{body}").as_bytes()).unwrap_err().to_string();
            assert!(reason.starts_with(expected) && reason.len() < 150 && reason.is_ascii(), "{reason}");
        }
    }
}
