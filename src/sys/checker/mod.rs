//! Runs one health check probe against a real server: a [`Probe`] goes in and an [`Outcome`] comes out. There
//! is one file per check type.
//!
//! Scheduling, retries and the consequences of a result belong to the balancer.

mod client;
mod conversation;
mod datagram;
mod deadline;
mod dns;
mod fault;
mod genhash;
mod http;
#[cfg(test)]
mod lab;
mod libraries;
mod misc;
mod ping;
mod smtp;
mod socket;
mod tcp;
mod tls;
mod udp;
mod verified;
mod vips;

use client::Client;
use fault::Fault;
pub use genhash::genhash;
pub use http::{answer as http_answer, fault_of_pattern};
use misc::Programs;
pub use tcp::{begin_connection, judge_connection};
pub use verified::Verified;
pub use vips::Vips;
use vrrpd_model::config::TlsClient;
use vrrpd_proto::balancer::{Outcome, Probe, ProbeKind, Target};

use crate::script::ScriptPermissions;

/// The shared resources that probes need: script permissions, the TLS context and the list of VIPs.
#[derive(Clone, Debug)]
//=> ProbeContext
pub struct Means {
    programs: Programs,
    client: Client,
    vips: Vips,
}

impl Means {
    /// Creates the context from the script permissions and the `SSL` block.
    pub fn new(permissions: ScriptPermissions, tls: TlsClient) -> Self {
        Self { programs: Programs::new(permissions), client: Client::new(tls), vips: Vips::default() }
    }

    /// Sets the addresses that a check may use as `bindto` although another node holds them.
    #[must_use]
    pub fn with_vips(self, vips: Vips) -> Self {
        Self { vips, ..self }
    }

    /// A check that is bound to a VIP has no result while this node does not hold the VIP.
    fn outcome_of(&self, fault: Fault, target: &Target) -> Outcome {
        match fault {
            Fault::NoSource(message) if target.source.is_some_and(|source| self.vips.contains(source)) => {
                Outcome::Unknown(message)
            }
            fault => fault.into(),
        }
    }
}

/// Runs one health check. Each step is limited by the probe's timeout, and a whole TCP dialogue by ten times that. A program
/// that times out gets 2 s more to exit. Needs a runtime with I/O and time. Dropping the future closes the socket or kills
/// the program.
//=> run_probe
pub async fn look(probe: &Probe, context: &Means) -> Outcome {
    let found = find(probe, context).await;
    found.map_or_else(|fault| context.outcome_of(fault, &probe.target), |weight| Outcome::Passed { weight })
}

/// Runs the probe. Returns the weight if a `misc_dynamic` script sets one.
//=> dispatch
async fn find(probe: &Probe, context: &Means) -> Result<Option<u32>, Fault> {
    let Probe { target, kind } = probe;
    match kind {
        ProbeKind::Tcp => tcp::look(target).await?,
        ProbeKind::Ping => ping::look(target).await?,
        ProbeKind::Udp { payload, reply, min_reply, max_reply } => {
            let expected =
                reply.as_deref().map(|begin| udp::Expected { begin, least: *min_reply, most: *max_reply });
            udp::look(target, payload, expected).await?;
        }
        ProbeKind::Dns { kind, name } => dns::look(target, *kind, name.as_deref()).await?,
        ProbeKind::Smtp { helo_name } => smtp::look(target, helo_name.as_deref()).await?,
        ProbeKind::Http(probe) => http::look(target, probe, &context.client).await?,
        ProbeKind::Misc { command, timeout, dynamic } => {
            return misc::look(command, *timeout, *dynamic, &context.programs).await;
        }
    }
    Ok(None)
}
