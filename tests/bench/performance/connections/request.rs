//! Sends one HTTP request on a connection of its own, and decides whether the connection broke.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use super::backend::CHUNK_SIZE;
use super::haproxy::{self, EMPTY_PATH};
use crate::pair::Node;

/// A connection without progress for this long has stalled. TCP repeats a lost SYN after one second.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(3);
pub(super) const END_OF_HEADER: &[u8] = b"\r\n\r\n";

/// How a connection broke.
#[derive(Debug, thiserror::Error)]
pub(super) enum Breakage {
    #[error("failed after {received} bytes: {error}")]
    Failed { received: usize, error: io::Error },
    #[error("stalled after {received} bytes")]
    Stalled { received: usize },
    #[error("was truncated after {received} bytes")]
    Truncated { received: usize },
}

impl Breakage {
    fn from_error(error: io::Error, received: usize) -> Self {
        match error.kind() {
            ErrorKind::WouldBlock | ErrorKind::TimedOut => Self::Stalled { received },
            _ => Self::Failed { received, error },
        }
    }
}

/// A complete response.
pub(super) struct Response {
    node: Node,
    longest_pause: Duration,
}

impl Response {
    pub(super) fn node(&self) -> Node {
        self.node
    }

    /// Returns the longest wait for data, which includes the handshake.
    pub(super) fn longest_pause(&self) -> Duration {
        self.longest_pause
    }
}

/// Requests a body of `chunks` chunks, and reads until the server closes. Zero chunks do not involve the backend.
pub(super) fn fetch(connection: TcpStream, chunks: usize) -> Result<Response, Breakage> {
    let path = if chunks == 0 { EMPTY_PATH.to_owned() } else { format!("/{chunks}") };
    let mut bytes = Vec::new();
    let longest_pause =
        exchange(connection, &path, &mut bytes).map_err(|error| Breakage::from_error(error, bytes.len()))?;
    match parse(&bytes) {
        Some((node, length)) if length == chunks * CHUNK_SIZE => Ok(Response { node, longest_pause }),
        _ => Err(Breakage::Truncated { received: bytes.len() }),
    }
}

/// Appends the response to `bytes`, and returns the longest pause.
fn exchange(mut connection: TcpStream, path: &str, bytes: &mut Vec<u8>) -> io::Result<Duration> {
    let mut last_progress = Instant::now();
    let mut longest_pause = Duration::ZERO;
    connection.set_write_timeout(Some(STALL_TIMEOUT))?;
    connection.set_read_timeout(Some(STALL_TIMEOUT))?;
    connection
        .write_all(format!("GET {path} HTTP/1.1\r\nhost: vip\r\nconnection: close\r\n\r\n").as_bytes())?;

    let mut buffer = [0; CHUNK_SIZE];
    loop {
        let length = match connection.read(&mut buffer) {
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            result => result?,
        };
        longest_pause = longest_pause.max(last_progress.elapsed());
        // The kernel's timeout can expire a few hundred milliseconds late.
        if longest_pause > STALL_TIMEOUT {
            return Err(ErrorKind::TimedOut.into());
        }
        last_progress = Instant::now();
        if length == 0 {
            return Ok(longest_pause);
        }
        bytes.extend_from_slice(&buffer[..length]);
    }
}

/// Returns the node that sent a response, and the length of the body.
fn parse(response: &[u8]) -> Option<(Node, usize)> {
    let end = response.windows(END_OF_HEADER.len()).position(|window| window == END_OF_HEADER)?;
    let header = String::from_utf8_lossy(&response[..end]);
    let node = Node::ALL.into_iter().find(|&node| header.contains(&haproxy::node_header(node)))?;
    Some((node, response.len() - end - END_OF_HEADER.len()))
}
