//! Sends one HTTP request over a Unix socket and reads the response.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use serde::de::DeserializeOwned;

use crate::api::{ApiError, ErrorBody};

/// Timeout for each read and write on the daemon's socket. For `vrrpd wait`, the requested waiting time is
/// added.
const IO_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a request to the daemon failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The daemon is unreachable, or its response is malformed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The daemon rejected the request with this HTTP status.
    #[error("{1}")]
    Rejected(u16, ApiError),
}

/// A parsed reply from the daemon.
#[derive(Debug)]
pub struct Reply<T> {
    pub status: u16,
    /// The JSON body as received, which `--json` prints. A newer daemon may send fields that the parsed value
    /// lacks.
    pub json: String,
    pub value: T,
}

/// An HTTP response whose body has not been read yet.
pub(super) struct Response {
    status: u16,
    body: BufReader<UnixStream>,
}

/// Sends a GET request. `wait` is how long the daemon may deliberately delay its response.
pub(super) fn get(socket: &Path, path: &str, wait: Duration) -> io::Result<Response> {
    request(socket, &format!("GET {path} HTTP/1.1\r\nHost: vrrpd\r\n\r\n"), Some(IO_TIMEOUT + wait))
}

/// Sends a POST request. There is no read timeout: the daemon limits each command's duration, and its exit closes the socket.
pub(super) fn post(socket: &Path, path: &str, body: &str) -> io::Result<Response> {
    let length = body.len();
    request(
        socket,
        &format!("POST {path} HTTP/1.1\r\nHost: vrrpd\r\nContent-Length: {length}\r\n\r\n{body}"),
        None,
    )
}

fn request(socket: &Path, text: &str, read_timeout: Option<Duration>) -> io::Result<Response> {
    let mut stream = UnixStream::connect(socket)?;
    stream.set_read_timeout(read_timeout)?;
    stream.set_write_timeout(Some(IO_TIMEOUT))?;
    let sent = stream.write_all(text.as_bytes());
    // At its connection limit, the daemon sends an error response and closes without reading the request.
    sent.or_else(|error| if error.kind() == io::ErrorKind::BrokenPipe { Ok(()) } else { Err(error) })?;
    let mut body = BufReader::new(stream);
    let mut line = String::new();
    if body.read_line(&mut line)? == 0 {
        let cause = "it closed the connection, as it does during a shutdown or an upgrade";
        return Err(io::Error::new(io::ErrorKind::InvalidData, cause));
    }
    let status = line.split(' ').nth(1).and_then(|code| code.parse().ok());
    let status = status.ok_or(io::ErrorKind::InvalidData)?;
    while !line.trim_end().is_empty() {
        line.clear();
        body.read_line(&mut line)?;
    }
    Ok(Response { status, body })
}

impl Response {
    /// Reads the body of the daemon's HTTP response and parses it as JSON.
    pub(super) fn parse<T: DeserializeOwned>(self) -> Result<Reply<T>, ClientError> {
        let (status, json) = self.into_text()?;
        match serde_json::from_str(&json) {
            Ok(value) => Ok(Reply { status, json, value }),
            Err(error) => Err(match serde_json::from_str::<ErrorBody>(&json) {
                Ok(body) => ClientError::Rejected(status, body.error),
                Err(_) => ClientError::Io(error.into()),
            }),
        }
    }

    /// Reads the body and returns it with the HTTP status.
    pub(super) fn into_text(mut self) -> io::Result<(u16, String)> {
        let mut text = Vec::new();
        match self.body.read_to_end(&mut text) {
            // A daemon that closes without reading the request causes a reset, but its response is complete.
            Err(error) if text.is_empty() || error.kind() != io::ErrorKind::ConnectionReset => {
                return Err(error);
            }
            _ => {}
        }
        Ok((self.status, String::from_utf8(text).map_err(io::Error::other)?))
    }

    /// Iterates over the lines of a streamed body, including their newlines, without a read timeout.
    pub(super) fn into_lines(mut self) -> Result<impl Iterator<Item = String>, ClientError> {
        if self.status != 200 {
            let reply = self.parse::<ErrorBody>()?;
            return Err(ClientError::Rejected(reply.status, reply.value.error));
        }
        self.body.get_ref().set_read_timeout(None)?;
        Ok(std::iter::from_fn(move || {
            let mut line = String::new();
            (self.body.read_line(&mut line).ok()? > 0).then_some(line)
        }))
    }
}
