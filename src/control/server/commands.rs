//! Reads operator commands from the command socket and sends their outcomes. Each connection carries one command, whose size
//! and duration are limited.

use tokio::io::AsyncReadExt;
use tokio::net::UnixStream;
use tokio::time::timeout;

use super::http::{self, MAX_HEADERS, REQUEST_TIMEOUT, Response};
use crate::api::{ControlCommand, ErrorBody, Outcome, RefusalReason, Report, SCHEMA};

/// File name of the command socket, which is in the same directory as the read-only socket.
pub const COMMAND_SOCKET: &str = "steer.sock";
/// Size limit for a request body, in bytes.
const MAX_BODY_LEN: usize = 65_536;

/// Reads one command from a client.
///
/// # Errors
/// The request is invalid or too slow. The error is the outcome to send back.
pub async fn read_command(stream: &mut UnixStream) -> Result<ControlCommand, Outcome> {
    let refused = |message: &str| Outcome::refused(RefusalReason::Malformed, message);
    let request = timeout(REQUEST_TIMEOUT, read(stream)).await.unwrap_or(Err("the request took too long"));
    let (subcommand, body) = request.map_err(refused)?;
    ControlCommand::from_request(&subcommand, &body).map_err(|error| refused(&error.to_string()))
}

/// Reads a POST request, and returns the command name from its path and its body.
async fn read(stream: &mut UnixStream) -> Result<(String, Vec<u8>), &'static str> {
    const NO_REQUEST: &str = "this is no request of HTTP";
    let text = http::read_head(stream).await.map_err(|_| NO_REQUEST)?;
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut request = httparse::Request::new(&mut headers);
    let Ok(httparse::Status::Complete(head)) = request.parse(&text) else { return Err(NO_REQUEST) };
    let subcommand = request.path.and_then(|path| path.strip_prefix("/v1/")).unwrap_or_default().to_owned();
    if request.method != Some("POST") {
        return Err("orders are given by POST");
    }
    let header = |name: &str| request.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
    if header("transfer-encoding").is_some() {
        return Err("a request says how long it is, by Content-Length");
    }
    let length =
        header("content-length").map_or(Some(0), |header| str::from_utf8(header.value).ok()?.parse().ok());
    let length: usize =
        length.filter(|length| *length <= MAX_BODY_LEN).ok_or("an order has at most 65536 bytes")?;
    let mut body = text.get(head..).unwrap_or_default().to_vec();
    let received = body.len().min(length);
    body.resize(length, 0);
    stream.read_exact(&mut body[received..]).await.map_err(|_| "the request has an end before its end")?;
    Ok((subcommand, body))
}

/// Sends the outcome of a command. Errors are ignored, because the client may have disconnected.
pub async fn write_outcome(stream: &mut UnixStream, outcome: Outcome) {
    drop(http::write(stream, &response_for(outcome)).await);
}

fn response_for(outcome: Outcome) -> Response {
    let report = |done, message| http::json(200, &Report { schema: SCHEMA, done, message });
    match outcome {
        Outcome::Done(message) => report(true, message),
        Outcome::Failed(message) => report(false, message),
        Outcome::Refused { why, message, did_you_mean } => {
            let (status, code) = match why {
                RefusalReason::Malformed => (400, "bad_request"),
                RefusalReason::NotPermitted => (403, "not_permitted"),
                RefusalReason::UnknownName => (404, "unknown_name"),
                RefusalReason::Busy => (409, "busy"),
                RefusalReason::Unavailable => (503, "worker_silent"),
            };
            http::json(status, &ErrorBody::new(code, message, did_you_mean))
        }
    }
}
