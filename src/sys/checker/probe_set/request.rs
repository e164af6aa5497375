//! `probe http://` and `probe https://`: sets up the connection and TLS, and sends the request.

use std::net::IpAddr;

use tokio::net::TcpStream;
use vrrpd_model::config::{HttpProbe, ProbeHost};
use vrrpd_model::units::any_bytes::bytes_of;

use super::Purpose;
use super::closing::Closing;
use super::connection;
use super::failure::Cause;
use super::response::Response;
use super::trace::Trace;
use crate::checker::deadline::Deadline;
use crate::checker::dialogue::{Dialogue, run_dialogue_on};
use crate::checker::tls::{Inspection, TlsContext, TlsError, TlsSession, Verification};
use crate::checker::tls_cache::TlsCache;
use crate::checker::tls_dialogue::Tls;

/// Requests the URL and checks the response. `tls` is `None` for plain HTTP.
pub(super) async fn fetch(
    probe: &HttpProbe,
    tls: Option<&TlsCache>,
    purpose: Purpose,
    closing: Closing,
    deadline: Deadline,
    trace: &Trace,
) -> Result<(), Cause> {
    let Some(tls) = tls else { return attempt(probe, None, purpose, closing, deadline, trace).await };
    let context = tls.context(deadline).await?;
    let result = attempt(probe, Some(&context), purpose, closing, deadline, trace).await;
    if matches!(result, Err(Cause::Error(_)))
        && let Some(renewed) = tls.renewed(&context, deadline).await
    {
        return attempt(probe, Some(&renewed), purpose, closing, deadline, trace).await;
    }
    result
}

async fn attempt(
    probe: &HttpProbe,
    context: Option<&TlsContext>,
    purpose: Purpose,
    closing: Closing,
    deadline: Deadline,
    trace: &Trace,
) -> Result<(), Cause> {
    let mut stream = connection::open(&probe.endpoint, closing, deadline, trace).await?;
    let text = bytes_of(probe.contains.as_deref().unwrap_or_default());
    let mut response = Response::new(request(probe), &probe.status, &text);
    if let Some(context) = context {
        let session = tls_session(probe, context, purpose)?;
        exchange(&mut stream, &mut Tls::new(session, &mut response, true), deadline).await?;
    } else {
        exchange(&mut stream, &mut response, deadline).await?;
    }
    if !response.is_complete() {
        connection::drain(stream, deadline).await;
    }
    response.result()
}

fn tls_session(probe: &HttpProbe, context: &TlsContext, purpose: Purpose) -> Result<TlsSession, TlsError> {
    let host = host(probe);
    let server = without_port(&host);
    // SNI must not be an address (RFC 6066, 3).
    let name = server.parse::<IpAddr>().is_err().then_some(server);
    if probe.ca_file.is_some() {
        return TlsSession::new(context, name, Some(Verification { server, allows_partial_chain: true }));
    }

    let mut session = TlsSession::new(context, name, None)?;
    if purpose == Purpose::Client {
        // Without `host`, the name that clients use is unknown.
        session.inspect_certificate(Inspection::new(probe.host.is_some().then_some(server)));
    }
    Ok(session)
}

async fn exchange(
    stream: &mut TcpStream,
    dialogue: &mut impl Dialogue,
    deadline: Deadline,
) -> Result<(), Cause> {
    // Only the deadline limits a probe, so the limit for each step is longer.
    let step_timeout = deadline.timeout().saturating_mul(2);
    let result = deadline.limit(run_dialogue_on(stream, step_timeout, dialogue)).await;
    Ok(result.ok_or(Cause::timeout(dialogue.missing(), deadline))??)
}

fn request(probe: &HttpProbe) -> Vec<u8> {
    let (path, host) = (&probe.path, host(probe));
    let text = format!(
        "GET {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: vrrpd\r\nAccept: */*\r\nConnection: close\r\n\r\n"
    );
    bytes_of(&text).into_owned()
}

/// Returns the value of the `Host` header. Like curl's, it has no IPv6 zone and no default port.
fn host(probe: &HttpProbe) -> String {
    if let Some(host) = &probe.host {
        return host.clone();
    }
    let host = match &probe.endpoint.host {
        ProbeHost::Localhost => "localhost".to_owned(),
        ProbeHost::Address { ip: IpAddr::V4(ip), .. } => ip.to_string(),
        ProbeHost::Address { ip: IpAddr::V6(ip), .. } => format!("[{ip}]"),
    };
    let port = probe.endpoint.port;
    if port == HttpProbe::default_port(probe.tls) { host } else { format!("{host}:{port}") }
}

/// Returns the name or address in a `Host` header value, as a certificate lists it.
fn without_port(host: &str) -> &str {
    match host.strip_prefix('[') {
        Some(rest) => rest.split_once(']').map_or(rest, |(address, _)| address),
        None if host.parse::<IpAddr>().is_ok() => host,
        None => host.split_once(':').map_or(host, |(name, _)| name).trim_end_matches('.'),
    }
}

#[cfg(test)]
mod tests;
