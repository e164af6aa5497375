//! The TLS contexts that `https` probes share.

use std::collections::HashMap;

use vrrpd_model::config::{HttpProbe, Probe, TlsClient};

use super::Purpose;
use crate::checker::tls::TlsContext;
use crate::checker::tls_cache::{Build, TlsCache};
use crate::checker::tls_source::TlsFileSource;

/// One TLS context for each `ca_file`, and two for the checks and client probes that have none. Keep it between runs.
#[derive(Debug, Default)]
pub struct ProbeTls {
    source: TlsFileSource,
    caches: HashMap<Trust, TlsCache>,
}

/// The authorities with which a context compares the server's certificate.
#[derive(Debug, PartialEq, Eq, Hash)]
enum Trust {
    None,
    /// The host's trust store, which only shows which of the server's certificates a client needs.
    Host,
    CaFile(String),
}

impl ProbeTls {
    /// `source` provides the content of each `ca_file`.
    pub fn new(source: TlsFileSource) -> Self {
        Self { source, caches: HashMap::new() }
    }

    /// Returns the cache for `probe`, or `None` if it cannot use TLS. A client probe may be redirected to `https`.
    pub(super) fn cache_for(&mut self, probe: &Probe, purpose: Purpose) -> Option<TlsCache> {
        let Probe::Http(HttpProbe { tls, ca_file, .. }) = probe else { return None };
        if !tls && purpose == Purpose::Check {
            return None;
        }
        let (trust, build): (Trust, Build) = match (ca_file, purpose) {
            (Some(file), _) => (Trust::CaFile(file.clone()), TlsContext::verifying),
            (None, Purpose::Client) => (Trust::Host, TlsContext::inspecting),
            (None, Purpose::Check) => (Trust::None, TlsContext::new),
        };
        let cache = self.caches.entry(trust).or_insert_with(|| {
            let paths = TlsClient { ca: ca_file.clone(), ..TlsClient::default() };
            TlsCache::new(paths, self.source.clone(), build)
        });
        Some(cache.clone())
    }
}
