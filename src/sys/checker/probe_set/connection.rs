//! The TCP connection of a `tcp`, `http` or `https` probe.

use std::io;
use std::time::Duration;

use socket2::SockRef;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use vrrpd_model::config::ProbeEndpoint;
use vrrpd_proto::balancer::Target;
use vrrpd_proto::track::FlowProtocol;

use super::addresses::on_endpoint;
use super::closing::Closing;
use super::failure::Cause;
use super::trace::Trace;
use crate::checker::deadline::Deadline;
use crate::checker::error::{ProbeError, describe};
use crate::checker::socket::{begin, handshake, peer};

/// How long a server may take to finish a response whose result is already known.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(100);
/// How many bytes of such a response are read.
const DRAIN_LIMIT: u64 = 64 * 1024;

/// Connects to `endpoint`. Dropping the stream ends the connection as `closing` specifies.
pub(super) async fn open(
    endpoint: &ProbeEndpoint,
    closing: Closing,
    deadline: Deadline,
    trace: &Trace,
) -> Result<TcpStream, Cause> {
    let attempt = |target| async move {
        Ok(deadline.limit(connect(&target, trace)).await.ok_or(Cause::timeout("answer", deadline))??)
    };
    let stream = on_endpoint(endpoint, deadline, attempt).await?;
    trace.record_connection();
    if closing == Closing::Normal {
        let linger = SockRef::from(&stream).set_linger(None);
        linger.map_err(|error| ProbeError::host("cannot clear SO_LINGER", &error))?;
    }
    Ok(stream)
}

async fn connect(target: &Target, trace: &Trace) -> Result<TcpStream, ProbeError> {
    let socket = begin(target)?;
    trace.record_flow(
        FlowProtocol::Tcp,
        socket.local_addr().ok().and_then(|local| local.as_socket()),
        target,
    );
    // A socket that connects to itself must always be reset, or it would keep the server from binding its port.
    let linger = socket.set_linger(Some(Duration::ZERO));
    linger.map_err(|error| ProbeError::host("cannot set SO_LINGER", &error))?;
    let stream = handshake(socket).await?;
    let error = match stream.take_error() {
        // If nothing listens on a local port in the ephemeral range, the kernel sometimes picks it as the source
        // port, and the socket connects to itself.
        Ok(None) if is_own_address(&stream, target) => io::Error::from_raw_os_error(libc::ECONNREFUSED),
        Ok(None) => return Ok(stream),
        // The server has accepted the connection, and reset it before this process was scheduled.
        Ok(Some(error)) if matches!(error.raw_os_error(), Some(libc::ECONNRESET | libc::EPIPE)) => {
            return Ok(stream);
        }
        Ok(Some(error)) | Err(error) => error,
    };
    Err(ProbeError::Server(describe(&error)))
}

fn is_own_address(stream: &TcpStream, target: &Target) -> bool {
    stream.local_addr().is_ok_and(|own| own == peer(target))
}

/// Discards the rest of a response, within limits. Many servers log an error if the client disconnects while they
/// are still writing.
pub(super) async fn drain(stream: TcpStream, deadline: Deadline) {
    let (mut rest, mut sink) = (stream.take(DRAIN_LIMIT), tokio::io::sink());
    let discard = tokio::io::copy(&mut rest, &mut sink);
    deadline.limit(Deadline::after(DRAIN_TIMEOUT).limit(discard)).await;
}
