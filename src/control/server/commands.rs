//! Reads operator commands from the command socket and sends their outcomes. Each connection carries one command, whose size
//! and duration are limited.

use serde::Serialize;
use tokio::io::AsyncReadExt;
use tokio::net::UnixStream;
use tokio::time::timeout;
use vrrpd_plan::Plan;

use super::http::{self, MALFORMED, MAX_HEADERS, REQUEST_TIMEOUT, Response, TIMED_OUT};
use crate::api::{ControlCommand, ErrorBody, ErrorCode, Outcome, RefusalReason, Report};

/// File name of the command socket, which is in the same directory as the read-only socket.
pub const COMMAND_SOCKET: &str = "steer.sock";
/// Size limit for a request body, in bytes.
const MAX_BODY_LEN: usize = 65_536;

/// Reads one command from a client.
///
/// # Errors
/// The request is invalid or too slow. The error is the outcome to send back.
pub async fn read_command(stream: &mut UnixStream) -> Result<ControlCommand, Outcome> {
    let request = timeout(REQUEST_TIMEOUT, read(stream)).await.map_err(|_| malformed(TIMED_OUT))?;
    let (subcommand, body) = request?;
    ControlCommand::from_request(&subcommand, &body).map_err(|error| malformed(&error.to_string()))
}

fn malformed(message: &str) -> Outcome {
    Outcome::refused(RefusalReason::Malformed, message)
}

/// Reads a POST request, and returns the command name from its path and its body.
async fn read(stream: &mut UnixStream) -> Result<(String, Vec<u8>), Outcome> {
    let text = http::read_head(stream).await.map_err(|_| malformed(MALFORMED))?;
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut request = httparse::Request::new(&mut headers);
    let Ok(httparse::Status::Complete(head)) = request.parse(&text) else { return Err(malformed(MALFORMED)) };
    if request.method != Some("POST") {
        return Err(Outcome::refused(
            RefusalReason::WrongMethod,
            "method not allowed; send commands with POST",
        ));
    }

    let (path, query) = request.path.and_then(http::split_target).ok_or_else(|| malformed(MALFORMED))?;
    if !query.is_empty() {
        return Err(malformed("commands take no query parameters; send the arguments as a JSON body"));
    }
    let subcommand = path.strip_prefix("/v1/").unwrap_or_default().to_owned();

    let length = body_length(request.headers)?;
    let mut body = text.get(head..).unwrap_or_default().to_vec();
    let received = body.len().min(length);
    body.resize(length, 0);
    stream
        .read_exact(&mut body[received..])
        .await
        .map_err(|_| malformed("the request body is shorter than its Content-Length"))?;
    Ok((subcommand, body))
}

fn body_length(headers: &[httparse::Header<'_>]) -> Result<usize, Outcome> {
    if header_value(headers, "transfer-encoding").is_some() {
        return Err(malformed("Transfer-Encoding is not supported; send Content-Length"));
    }
    let Some(value) = header_value(headers, "content-length") else { return Ok(0) };

    if let Ok(text) = str::from_utf8(value)
        && let Ok(length) = text.parse::<usize>()
        && length <= MAX_BODY_LEN
    {
        return Ok(length);
    }
    Err(malformed("Content-Length must be a number from 0 to 65536"))
}

fn header_value<'a>(headers: &[httparse::Header<'a>], name: &str) -> Option<&'a [u8]> {
    let header = headers.iter().find(|header| header.name.eq_ignore_ascii_case(name))?;
    Some(header.value)
}

/// Sends the outcome of a command. Errors are ignored, because the client may have disconnected.
pub async fn write_outcome(stream: &mut UnixStream, outcome: Outcome) {
    drop(http::write(stream, &response_for(outcome)).await);
}

#[derive(Serialize)]
struct ReloadReport {
    #[serde(flatten)]
    report: Report,
    plan: Box<Plan>,
}

fn response_for(outcome: Outcome) -> Response {
    let report = |done, message| http::json(200, &Report::new(done, message));
    match outcome {
        Outcome::Done(message) => report(true, message),
        Outcome::Failed(message) => report(false, message),
        Outcome::Moved { state, message } => http::json(200, &Report::of_move(state, message)),
        Outcome::Planned { done, message, plan } => {
            http::json(200, &ReloadReport { report: Report::new(done, message), plan })
        }
        Outcome::Refused { why, message, did_you_mean } => {
            let (status, code) = match why {
                RefusalReason::Malformed => (400, ErrorCode::BadRequest),
                RefusalReason::WrongMethod => (405, ErrorCode::Method),
                RefusalReason::NotPermitted => (403, ErrorCode::NotPermitted),
                RefusalReason::UnknownName => (404, ErrorCode::UnknownName),
                RefusalReason::Busy => (409, ErrorCode::Busy),
                RefusalReason::Unavailable => (503, ErrorCode::WorkerSilent),
            };
            let extra_headers = if why == RefusalReason::WrongMethod { "Allow: POST\r\n" } else { "" };
            Response { extra_headers, ..http::json(status, &ErrorBody::new(code, message, did_you_mean)) }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;

    use super::*;

    /// Sends `request`, and returns the response to it if a valid command has the outcome `outcome`.
    async fn exchange(request: &str, outcome: Outcome) -> String {
        let (mut client, mut server) = UnixStream::pair().unwrap();
        client.write_all(request.as_bytes()).await.unwrap();
        let outcome = read_command(&mut server).await.err().unwrap_or(outcome);
        write_outcome(&mut server, outcome).await;
        drop(server);
        let mut response = String::new();
        client.read_to_string(&mut response).await.unwrap();
        response
    }

    #[tokio::test(flavor = "current_thread")]
    async fn responses_have_the_status_line_and_headers_that_http_requires() {
        let done = || Outcome::Done(String::new());
        let refused = |why| Outcome::refused(why, "");
        for (line, outcome, expected) in [
            ("POST http://vrrpd/v1/reload", done(), "HTTP/1.1 200 OK\r\n"),
            ("POST /v1/reload?force=1", done(), "HTTP/1.1 400 Bad Request\r\n"),
            ("POST /v1/reload", refused(RefusalReason::NotPermitted), "HTTP/1.1 403 Forbidden\r\n"),
            ("POST /v1/reload", refused(RefusalReason::Busy), "HTTP/1.1 409 Conflict\r\n"),
            ("GET /v1/reload", done(), "HTTP/1.1 405 Method Not Allowed\r\n"),
            ("GET /v1/reload", done(), "\r\nAllow: POST\r\n"),
        ] {
            let response = exchange(&format!("{line} HTTP/1.1\r\n\r\n"), outcome).await;
            assert!(response.contains(expected), "{line}: {response}");
        }
    }
}
