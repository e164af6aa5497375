//! Runs the `probe` lines of a `vrrp_script` once, with the protocol code of the real server checks.
//!
//! Unlike a real server check, a run has one deadline for all its steps, and a local error fails it.

mod addresses;
mod closing;
mod connection;
mod contexts;
mod echo;
mod exchange;
mod failure;
mod lookup;
mod redirect;
mod request;
pub(super) mod response;
#[cfg(test)]
mod test_support;
mod trace;

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesOrdered;
use vrrpd_model::config::{DnsProbe, ExchangeProbe, Probe, ProbeEndpoint};
use vrrpd_proto::track::{ClientFailure, FailureKind, Flow};

pub use self::addresses::TestAddresses;
pub use self::closing::{Closing, PortBudget};
pub use self::contexts::ProbeTls;
pub use self::failure::ProbeFailure;
use self::request::Request;
use self::trace::Trace;
use super::deadline::Deadline;
use super::tls_cache::TlsCache;

/// The probes of one `vrrp_script`, which must all succeed.
#[derive(Debug)]
pub struct ProbeSet {
    entries: Vec<Entry>,
    closing: Closing,
    purpose: Purpose,
}

/// What the result of a probe must show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    /// That a service runs. Another node often has the same certificate, so a failover would not cure a defect.
    Check,
    /// That clients are served, which they are not if they reject the certificate, or a proxy closes each connection.
    Client,
}

#[derive(Debug)]
struct Entry {
    probe: Probe,
    /// Replaces the destination in an own test.
    own: Option<TestAddresses>,
    /// The TLS context, if the probe or a redirect can use `https`.
    tls: Option<TlsCache>,
    trace: Trace,
}

impl ProbeSet {
    /// Prepares the probes of one check, without any I/O.
    pub fn new(probes: &[Probe], closing: Closing, tls: &mut ProbeTls) -> Self {
        Self::with_purpose(probes, closing, tls, Purpose::Check)
    }

    /// Like [`Self::new`], for the lines of a client probe. They check a certificate's dates and name even without
    /// `ca_file`.
    pub fn of_client(probes: &[Probe], closing: Closing, tls: &mut ProbeTls) -> Self {
        Self::with_purpose(probes, closing, tls, Purpose::Client)
    }

    /// Sends the requests to this node's `own` addresses, with the `Host` and SNI of their configured destinations.
    #[must_use]
    pub fn as_own_test(mut self, own: TestAddresses) -> Self {
        for entry in &mut self.entries {
            entry.own = Some(own);
        }
        self
    }

    fn with_purpose(probes: &[Probe], closing: Closing, tls: &mut ProbeTls, purpose: Purpose) -> Self {
        let entry = |probe: &Probe| Entry {
            probe: probe.clone(),
            own: None,
            tls: tls.cache_for(probe, purpose),
            trace: Trace::default(),
        };
        Self { entries: probes.iter().map(entry).collect(), closing, purpose }
    }

    /// Runs all probes concurrently, for at most `timeout`. Needs a runtime with I/O and time. Dropping the future
    /// closes its sockets.
    ///
    /// # Errors
    /// The failure of the first failed probe in configuration order, so that the cause is the same in every run.
    pub async fn run(&self, timeout: Duration) -> Result<(), ProbeFailure> {
        let deadline = Deadline::after(timeout);
        let mut results = FuturesOrdered::new();
        for entry in &self.entries {
            results.push_back(entry.run(self.purpose, self.closing, deadline));
        }
        while let Some(result) = results.next().await {
            result?;
        }
        Ok(())
    }

    /// Like [`Self::run`], but waits for all lines, so that the failure has the path of each one that has failed.
    ///
    /// # Errors
    /// This host lacks the resources for a line, so that the run has no result.
    pub async fn run_as_client(&self, timeout: Duration) -> Result<Option<ClientFailure>, ProbeFailure> {
        let deadline = Deadline::after(timeout);
        let results =
            join_all(self.entries.iter().map(|entry| entry.run(self.purpose, self.closing, deadline))).await;

        let mut failures = Vec::new();
        let mut paths = Vec::new();
        for (entry, result) in self.entries.iter().zip(results) {
            let Err(failure) = result else { continue };
            if failure.is_shortage() {
                return Err(failure);
            }
            if failure.kind() != FailureKind::Redirect {
                paths.extend(entry.trace.last_path());
            }
            failures.push(failure);
        }

        // A redirect must not hide the failure of a later line.
        let first = failures.into_iter().min_by_key(|failure| failure.kind() == FailureKind::Redirect);
        Ok(first.map(|failure| ClientFailure { kind: failure.kind(), text: failure.into_text(), paths }))
    }

    /// Returns the packets that the latest run has sent, up to [`Flow::MAX_PER_RUN`].
    pub fn flows(&self) -> Vec<Flow> {
        self.entries.iter().flat_map(|entry| entry.trace.flows()).take(Flow::MAX_PER_RUN).collect()
    }
}

impl Entry {
    async fn run(&self, purpose: Purpose, closing: Closing, deadline: Deadline) -> Result<(), ProbeFailure> {
        let trace = &self.trace;
        trace.clear();
        let result = match &self.probe {
            Probe::Tcp(endpoint) => {
                let plain = ExchangeProbe { endpoint: self.destination(endpoint), send: None, expect: None };
                exchange::run(&plain, purpose, closing, deadline, trace).await
            }
            Probe::Exchange(probe) => {
                let probe = ExchangeProbe { endpoint: self.destination(&probe.endpoint), ..probe.clone() };
                exchange::run(&probe, purpose, closing, deadline, trace).await
            }
            Probe::Http(http) => {
                let request = Request { tls: self.tls.as_ref(), purpose, closing, deadline, trace };
                request.fetch(http, self.destination(&http.endpoint).host).await
            }
            Probe::Dns(dns) => {
                let dns = DnsProbe { endpoint: self.destination(&dns.endpoint), ..dns.clone() };
                lookup::query(&dns, deadline, trace).await
            }
            Probe::Ping(ping) => echo::ping(ping, deadline, trace).await,
        };
        result.map_err(|cause| ProbeFailure::new(&self.probe, &cause, trace.is_connected()))
    }

    fn destination(&self, configured: &ProbeEndpoint) -> ProbeEndpoint {
        self.own.map_or_else(|| configured.clone(), |own| own.instead_of(configured))
    }
}

#[cfg(test)]
mod tests;
