//! Runs the `probe` lines of a `vrrp_script` once, with the protocol code of the real server checks.
//!
//! Unlike a real server check, a run has one deadline for all its steps, and a local error fails it.

mod addresses;
mod connection;
mod echo;
mod failure;
mod request;
pub(super) mod response;
#[cfg(test)]
mod test_support;

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;
use tokio::sync::OnceCell;
use vrrpd_model::config::{DnsProbe, Probe};

use self::addresses::on_endpoint;
use self::failure::Cause;
pub use self::failure::ProbeFailure;
use super::deadline::Deadline;
use super::dns;
use super::tls::TlsContext;
use super::tls_source::TlsFileSource;

/// The probes of one `vrrp_script`, which must all succeed. Keep it between runs: it caches each `ca_file`.
#[derive(Debug)]
pub struct ProbeSet {
    entries: Vec<Entry>,
    tls_files: TlsFileSource,
}

#[derive(Debug)]
struct Entry {
    probe: Probe,
    /// The TLS context with the certificates of the probe's `ca_file`, once they have been loaded.
    authorities: OnceCell<TlsContext>,
}

impl ProbeSet {
    /// Prepares the probes of one check, without any I/O.
    pub fn new(probes: &[Probe]) -> Self {
        let entry = |probe: &Probe| Entry { probe: probe.clone(), authorities: OnceCell::new() };
        Self { entries: probes.iter().map(entry).collect(), tls_files: TlsFileSource::default() }
    }

    /// Sets where the content of each `ca_file` comes from.
    #[must_use]
    pub fn with_tls_files_from(self, tls_files: TlsFileSource) -> Self {
        Self { tls_files, ..self }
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
            results.push_back(entry.run(&self.tls_files, deadline));
        }
        while let Some(result) = results.next().await {
            result?;
        }
        Ok(())
    }
}

impl Entry {
    async fn run(&self, tls_files: &TlsFileSource, deadline: Deadline) -> Result<(), ProbeFailure> {
        let result = match &self.probe {
            Probe::Tcp(endpoint) => connection::open(endpoint, deadline).await.map(drop),
            Probe::Http(http) => request::fetch(http, &self.authorities, tls_files, deadline).await,
            Probe::Dns(dns) => query(dns, deadline).await,
            Probe::Ping(ping) => echo::ping(ping, deadline).await,
        };
        result.map_err(|cause| ProbeFailure::new(&self.probe, &cause))
    }
}

async fn query(probe: &DnsProbe, deadline: Deadline) -> Result<(), Cause> {
    let attempt = |target| async move {
        let result = deadline.limit(dns::resolve(&target, probe.kind, probe.name.as_deref())).await;
        Ok(result.ok_or(Cause::timeout("answer", deadline))??)
    };
    on_endpoint(&probe.endpoint, deadline, attempt).await
}

#[cfg(test)]
mod tests;
