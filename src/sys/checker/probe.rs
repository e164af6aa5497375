//! Dispatches a probe to the module for its check type.

use std::os::fd::OwnedFd;

use vrrpd_model::config::TlsClient;
use vrrpd_proto::balancer::{Outcome, ProbeKind, ServerProbe, Target};

use super::error::ProbeError;
use super::misc::Programs;
use super::tls_cache::TlsCache;
use super::tls_source::TlsFileSource;
use super::vips::Vips;
use super::{dns, http, misc, ping, smtp, socket, tcp, udp};
use crate::script::ScriptPermissions;

/// Runs one health check. Each step is limited by the probe's timeout, and a whole TCP dialogue by ten times that. A program
/// that times out gets 2 s more to exit. Needs a runtime with I/O and time. Dropping the future closes the socket or kills
/// the program.
pub async fn run_probe(probe: &ServerProbe, context: &ProbeContext) -> Outcome {
    dispatch(probe, context).await.unwrap_or_else(|error| context.outcome_of(error, &probe.target))
}

/// Starts a `TCP_CHECK` for a caller that waits for many connections at once, and returns the connecting socket.
///
/// # Errors
/// The outcome of the check, if it failed immediately.
pub fn begin_connection(target: &Target, context: &ProbeContext) -> Result<OwnedFd, Outcome> {
    socket::begin(target).map(OwnedFd::from).map_err(|error| context.outcome_of(error, target))
}

async fn dispatch(probe: &ServerProbe, context: &ProbeContext) -> Result<Outcome, ProbeError> {
    let ServerProbe { target, kind } = probe;
    match kind {
        ProbeKind::Tcp => tcp::check(target).await?,
        ProbeKind::Ping => ping::check(target).await?,
        ProbeKind::Udp { payload, reply, min_reply, max_reply } => {
            let (min_len, max_len) = (*min_reply, *max_reply);
            let expected = reply.as_deref().map(|prefix| udp::Expected { prefix, min_len, max_len });
            udp::check(target, payload, expected).await?;
        }
        ProbeKind::Dns { kind, name } => dns::check(target, *kind, name.as_deref()).await?,
        ProbeKind::Smtp { helo_name } => smtp::check(target, helo_name.as_deref()).await?,
        ProbeKind::Http(probe) => http::check(target, probe, &context.tls).await?,
        ProbeKind::Misc { command, timeout, dynamic } => {
            return misc::check(command, *timeout, *dynamic, &context.programs).await;
        }
    }
    Ok(Outcome::Passed { weight: None })
}

/// The shared resources that probes need: script permissions, the TLS context and the list of VIPs.
#[derive(Clone, Debug)]
pub struct ProbeContext {
    programs: Programs,
    tls: TlsCache,
    vips: Vips,
}

impl ProbeContext {
    /// Creates the context from the script permissions and the `SSL` block.
    pub fn new(permissions: ScriptPermissions, tls: TlsClient) -> Self {
        Self { programs: Programs::new(permissions), tls: TlsCache::lenient(tls), vips: Vips::default() }
    }

    /// Sets the VIPs, which a health check may use as its `bindto` address although another node may hold
    /// them.
    #[must_use]
    pub fn with_vips(self, vips: Vips) -> Self {
        Self { vips, ..self }
    }

    /// Sets where the files of the `SSL` block come from.
    #[must_use]
    pub fn with_tls_files_from(self, source: TlsFileSource) -> Self {
        Self { tls: self.tls.with_source(source), ..self }
    }

    /// Converts a probe's error to its outcome. A check that is bound to a VIP has no result while this node
    /// does not hold the VIP.
    fn outcome_of(&self, error: ProbeError, target: &Target) -> Outcome {
        match error {
            ProbeError::NoSource(message)
                if target.source.is_some_and(|source| self.vips.contains(source)) =>
            {
                Outcome::Unknown(message)
            }
            error => error.into(),
        }
    }
}
