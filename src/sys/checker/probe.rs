//! Dispatches a probe to the module for its check type.

use vrrpd_proto::balancer::{Outcome, Probe, ProbeKind};

use super::context::Means;
use super::error::Fault;
use super::{dns, http, misc, ping, smtp, tcp, udp};

/// Runs one health check. Each step is limited by the probe's timeout, and a whole TCP dialogue by ten times that. A program
/// that times out gets 2 s more to exit. Needs a runtime with I/O and time. Dropping the future closes the socket or kills
/// the program.
//=> run_probe
pub async fn look(probe: &Probe, context: &Means) -> Outcome {
    let found = find(probe, context).await;
    found.map_or_else(|error| context.outcome_of(error, &probe.target), |weight| Outcome::Passed { weight })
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
        ProbeKind::Http(probe) => http::look(target, probe, context.tls_client()).await?,
        ProbeKind::Misc { command, timeout, dynamic } => {
            return misc::look(command, *timeout, *dynamic, context.programs()).await;
        }
    }
    Ok(None)
}
