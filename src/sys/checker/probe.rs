//! Dispatches a probe to the module for its check type.

use vrrpd_proto::balancer::{Outcome, Probe, ProbeKind};

use super::context::ProbeContext;
use super::error::ProbeError;
use super::{dns, http, misc, ping, smtp, tcp, udp};

/// Runs one health check. Each step is limited by the probe's timeout, and a whole TCP dialogue by ten times that. A program
/// that times out gets 2 s more to exit. Needs a runtime with I/O and time. Dropping the future closes the socket or kills
/// the program.
pub async fn run_probe(probe: &Probe, context: &ProbeContext) -> Outcome {
    let found = dispatch(probe, context).await;
    found.map_or_else(|error| context.outcome_of(error, &probe.target), |weight| Outcome::Passed { weight })
}

/// Runs the probe. Returns the weight if a `misc_dynamic` script sets one.
async fn dispatch(probe: &Probe, context: &ProbeContext) -> Result<Option<u32>, ProbeError> {
    let Probe { target, kind } = probe;
    match kind {
        ProbeKind::Tcp => tcp::check(target).await?,
        ProbeKind::Ping => ping::check(target).await?,
        ProbeKind::Udp { payload, reply, min_reply, max_reply } => {
            let expected = reply.as_deref().map(|begin| udp::Expected {
                prefix: begin,
                min_len: *min_reply,
                max_len: *max_reply,
            });
            udp::check(target, payload, expected).await?;
        }
        ProbeKind::Dns { kind, name } => dns::check(target, *kind, name.as_deref()).await?,
        ProbeKind::Smtp { helo_name } => smtp::check(target, helo_name.as_deref()).await?,
        ProbeKind::Http(probe) => http::check(target, probe, context.tls_client()).await?,
        ProbeKind::Misc { command, timeout, dynamic } => {
            return misc::check(command, *timeout, *dynamic, context.programs()).await;
        }
    }
    Ok(None)
}
