//! Tries the addresses of a probe until one succeeds.

use std::net::IpAddr;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use vrrpd_model::config::{ProbeEndpoint, ProbeHost};
use vrrpd_proto::balancer::Target;

use super::failure::Cause;
use crate::checker::deadline::Deadline;

/// How long 127.0.0.1 may stay silent before ::1 is tried too. It is curl's value (RFC 8305, 5).
const LOCALHOST_DELAY: Duration = Duration::from_millis(200);

/// The addresses of this node to which an own test sends its requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestAddresses {
    pub ipv4: IpAddr,
    pub ipv6: IpAddr,
}

impl TestAddresses {
    pub(super) fn instead_of(self, configured: &ProbeEndpoint) -> ProbeEndpoint {
        let is_ipv6 = matches!(configured.host, ProbeHost::Address { ip: IpAddr::V6(_), .. });
        ProbeEndpoint {
            host: ProbeHost::from(if is_ipv6 { self.ipv6 } else { self.ipv4 }),
            port: configured.port,
        }
    }
}

/// Returns one target for each address of `host`.
pub(super) fn targets(host: &ProbeHost, port: u16, deadline: Deadline) -> Vec<Target> {
    let target = |&address| Target {
        address,
        port,
        source: None,
        source_port: 0,
        interface: host.zone().cloned(),
        fwmark: 0,
        timeout: deadline.timeout(),
    };
    host.addresses().iter().map(target).collect()
}

/// Runs `attempt` on the address of `endpoint`. For `localhost`, either loopback address may succeed.
pub(super) async fn on_endpoint<T, F: Future<Output = Result<T, Cause>>>(
    endpoint: &ProbeEndpoint,
    deadline: Deadline,
    attempt: impl Fn(Target) -> F,
) -> Result<T, Cause> {
    let delay = LOCALHOST_DELAY.min(deadline.timeout() / 2);
    first_success(targets(&endpoint.host, endpoint.port, deadline), delay, attempt).await
}

/// Returns the result of the first attempt that succeeds, and cancels the others. The next attempt starts when one
/// fails, or after `delay`. Each attempt must limit its own time.
pub(super) async fn first_success<T, F: Future<Output = Result<T, Cause>>>(
    targets: Vec<Target>,
    delay: Duration,
    attempt: impl Fn(Target) -> F,
) -> Result<T, Cause> {
    let mut waiting = targets.into_iter();
    let mut running = FuturesUnordered::new();
    let mut failures = Vec::new();
    loop {
        if let Some(target) = waiting.next() {
            let address = target.address;
            running.push(attempt(target).map(move |result| (address, result)));
        }
        let ended = match waiting.len() {
            0 => running.next().await,
            _ => match timeout(delay, running.next()).await {
                Ok(ended) => ended,
                Err(_) => continue,
            },
        };
        match ended {
            Some((_, Ok(value))) => return Ok(value),
            Some((address, Err(cause))) => failures.push((address, cause)),
            None => return Err(Cause::of_all(failures)),
        }
    }
}
