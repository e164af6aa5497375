//! `probe http://` and `probe https://`: sets up the connection and TLS, and sends the request.

use std::net::IpAddr;

use tokio::net::TcpStream;
use vrrpd_model::config::{HttpProbe, ProbeEndpoint, ProbeHost};
use vrrpd_model::units::any_bytes::bytes_of;

use super::Purpose;
use super::closing::Closing;
use super::connection;
use super::failure::Cause;
use super::redirect;
use super::response::Response;
use super::trace::Trace;
use crate::checker::deadline::Deadline;
use crate::checker::dialogue::{Dialogue, run_dialogue_on};
use crate::checker::tls::{Inspection, TlsContext, TlsError, TlsSession, Verification};
use crate::checker::tls_cache::TlsCache;
use crate::checker::tls_dialogue::Tls;

/// The settings of one run of an HTTP probe.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    /// `None` if no request can use TLS.
    pub(super) tls: Option<&'a TlsCache>,
    pub(super) purpose: Purpose,
    pub(super) closing: Closing,
    pub(super) deadline: Deadline,
    pub(super) trace: &'a Trace,
}

impl Request<'_> {
    /// Requests the URL from `server`, and checks the response.
    pub(super) async fn fetch(self, probe: &HttpProbe, server: ProbeHost) -> Result<(), Cause> {
        let mut result = self.fetch_one(probe, &server).await;
        let mut current = probe.clone();
        for _ in 0..redirect::LIMIT {
            let Err(Cause::Redirect(location)) = &result else { break };
            let Some(next) = redirect::follow(&current, location) else { break };
            result = self.fetch_one(&next, &server).await;
            current = next;
        }
        result
    }

    async fn fetch_one(self, probe: &HttpProbe, server: &ProbeHost) -> Result<(), Cause> {
        let endpoint = ProbeEndpoint { host: server.clone(), port: probe.endpoint.port };
        let Some(tls) = self.tls.filter(|_| probe.tls) else {
            return self.attempt(probe, &endpoint, None).await;
        };
        let context = tls.context(self.deadline).await?;
        let result = self.attempt(probe, &endpoint, Some(&context)).await;
        if matches!(result, Err(Cause::Error(_)))
            && let Some(renewed) = tls.renewed(&context, self.deadline).await
        {
            return self.attempt(probe, &endpoint, Some(&renewed)).await;
        }
        result
    }

    async fn attempt(
        self,
        probe: &HttpProbe,
        endpoint: &ProbeEndpoint,
        context: Option<&TlsContext>,
    ) -> Result<(), Cause> {
        let Self { purpose, closing, deadline, trace, .. } = self;
        let mut stream = connection::open(endpoint, closing, deadline, trace).await?;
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

        match response.result() {
            Err(Cause::Status(300..=399))
                if purpose == Purpose::Client && probe.status == HttpProbe::DEFAULT_STATUS =>
            {
                Err(Cause::Redirect(response.location()))
            }
            result => result,
        }
    }
}

fn tls_session(probe: &HttpProbe, context: &TlsContext, purpose: Purpose) -> Result<TlsSession, TlsError> {
    let host = probe.host_header();
    let server = HttpProbe::without_port(&host);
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
    let (path, host) = (&probe.path, probe.host_header());
    let text = format!(
        "GET {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: vrrpd\r\nAccept: */*\r\nConnection: close\r\n\r\n"
    );
    bytes_of(&text).into_owned()
}

#[cfg(test)]
mod tests;
