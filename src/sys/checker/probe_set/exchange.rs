//! `probe tcp`: connects, sends the text of `send`, and waits for that of `expect`.

use std::time::Duration;

use memchr::memmem;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use vrrpd_model::config::ExchangeProbe;
use vrrpd_model::units::any_bytes::bytes_of;

use super::closing::Closing;
use super::failure::Cause;
use super::trace::Trace;
use super::{Purpose, connection};
use crate::checker::deadline::Deadline;
use crate::checker::error::{ProbeError, describe};
use crate::checker::http::TextSearch;

/// A proxy without a backend accepts a connection, and closes it within this time.
const MIN_OPEN_TIME: Duration = Duration::from_millis(200);

pub(super) async fn run(
    probe: &ExchangeProbe,
    purpose: Purpose,
    closing: Closing,
    deadline: Deadline,
    trace: &Trace,
) -> Result<(), Cause> {
    let mut stream = connection::open(&probe.endpoint, closing, deadline, trace).await?;
    if let Some(request) = &probe.send {
        let sent = deadline.limit(stream.write_all(&bytes_of(request))).await;
        sent.ok_or(Cause::timeout("reply", deadline))?
            .map_err(|error| ProbeError::Server(describe(&error)))?;
    }

    match &probe.expect {
        Some(expected) => read_until(&mut stream, &bytes_of(expected), deadline).await,
        None if purpose == Purpose::Client => stays_open(&mut stream, deadline).await,
        None => Ok(()),
    }
}

async fn stays_open(stream: &mut TcpStream, deadline: Deadline) -> Result<(), Cause> {
    match deadline.limit(Deadline::after(MIN_OPEN_TIME).limit(stream.read_u8())).await.flatten() {
        Some(Err(_)) => Err(Cause::ClosedAtOnce),
        Some(Ok(_)) | None => Ok(()),
    }
}

async fn read_until(stream: &mut TcpStream, expected: &[u8], deadline: Deadline) -> Result<(), Cause> {
    let mut limited = stream.take(TextSearch::LIMIT as u64);
    let mut reply = Vec::new();
    loop {
        let search_from = reply.len().saturating_sub(expected.len());
        match deadline.limit(limited.read_buf(&mut reply)).await {
            Some(Ok(1..)) if memmem::find(&reply[search_from..], expected).is_some() => return Ok(()),
            Some(Ok(1..)) => {}
            _ if !reply.is_empty() => return Err(Cause::OtherReply),
            Some(_) => return Err(Cause::ClosedAtOnce),
            None => return Err(Cause::timeout("reply", deadline)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use socket2::SockRef;
    use tokio::net::TcpListener;
    use vrrpd_model::config::{Probe, ProbeEndpoint};
    use vrrpd_proto::track::FailureKind;

    use super::*;
    use crate::checker::probe_set::test_support;
    use crate::checker::probe_set::{ProbeSet, ProbeTls};

    const LONG: Duration = Duration::from_secs(20);

    #[derive(Clone, Copy, Debug)]
    enum Server {
        Closes,
        Resets,
        Waits,
        GreetsAndCloses,
        /// Returns each byte in a segment of its own.
        Echoes,
    }

    async fn start(server: Server) -> ProbeEndpoint {
        let listener = TcpListener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.set_nodelay(true).unwrap();
            match server {
                Server::Closes => {}
                Server::Resets => SockRef::from(&stream).set_linger(Some(Duration::ZERO)).unwrap(),
                Server::Waits => drop(stream.read_to_end(&mut Vec::new()).await),
                Server::GreetsAndCloses => stream.write_all(b"220 busy\r\n").await.unwrap(),
                Server::Echoes => {
                    while let Ok(byte) = stream.read_u8().await {
                        drop(stream.write_u8(byte).await);
                        tokio::task::yield_now().await;
                    }
                }
            }
        });
        ProbeEndpoint { host: address.ip().into(), port: address.port() }
    }

    #[tokio::test]
    async fn only_a_client_probe_fails_if_the_connection_ends_without_a_byte() {
        for (server, failure) in [
            (Server::Closes, Some(FailureKind::Response)),
            (Server::Resets, Some(FailureKind::Response)),
            (Server::Waits, None),
            (Server::GreetsAndCloses, None),
        ] {
            let probes = [Probe::Tcp(start(server).await)];
            let client = ProbeSet::of_client(&probes, Closing::Normal, &mut ProbeTls::default());
            assert_eq!(client.run(LONG).await.err().map(|error| error.kind()), failure, "{server:?}");
            assert_eq!(test_support::run(Probe::Tcp(start(server).await), LONG).await, "ok", "{server:?}");
        }
    }

    #[tokio::test]
    async fn the_reply_must_contain_the_expected_text() {
        let short = Duration::from_millis(500);
        for (server, send, expect, timeout, result) in [
            (Server::Echoes, Some("a\0\u{10ffd2}b\r\n"), "\0\u{10ffd2}b", LONG, "ok"),
            (Server::GreetsAndCloses, None, "220", LONG, "ok"),
            (Server::GreetsAndCloses, None, "250", LONG, "lacks the text of `expect`"),
            (Server::Closes, None, "220", LONG, "closed the connection without a reply"),
            (Server::Waits, Some("PING"), "PONG", short, "timed out"),
        ] {
            let (send, expect) = (send.map(str::to_owned), Some(expect.to_owned()));
            let probe = Probe::Exchange(ExchangeProbe { endpoint: start(server).await, send, expect });
            let text = test_support::run(probe, timeout).await;
            assert!(text.contains(result), "{server:?}: {text}");
        }
    }
}
