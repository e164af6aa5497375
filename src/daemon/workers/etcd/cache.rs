//! Caches the host addresses, cluster IDs, credentials and warnings that etcd client processes report. Those
//! processes are short-lived, so the VRRP process keeps the cache.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use tracing::{info, warn};
use vrrpd_model::config::{LeaseStore, TlsClient, VrrpTakeover};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::EtcdQuery;
use vrrpd_proto::takeover::lease::Query;
use vrrpd_sys::checker::TlsFiles;

use crate::daemon::ipc::etcd::{HostAddresses, MAX_ADDRESSES, Request};

/// Minimum time before the same warning from an etcd client process is logged again.
const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// The ID of the etcd cluster that first responded at each list of endpoints. The key comes from [`endpoints`].
pub(crate) type ClusterIds = BTreeMap<String, u64>;

/// Addresses of etcd hosts, cluster IDs, accepted credentials and recent warnings.
#[derive(Default)]
pub(crate) struct EtcdCache {
    addresses: HostAddresses,
    clusters: ClusterIds,
    /// The etcd member that answered last at each list of endpoints.
    last_members: FxHashMap<String, SocketAddr>,
    /// Whether the host addresses or the cluster IDs have changed since they were last saved.
    is_unsaved: bool,
    /// The password that etcd accepted last for each `vrrp_takeover` name, with the lease settings at that
    /// time.
    passwords: FxHashMap<String, (Arc<LeaseStore>, String)>,
    /// The paths and content of the TLS files that worked last for each `vrrp_takeover` name.
    tls_files: FxHashMap<String, (TlsClient, Arc<TlsFiles>)>,
    /// The `vrrp_takeover` names whose latest successful query needed the cached password or TLS files.
    fallbacks: FxHashSet<String>,
    warnings: FxHashMap<String, Instant>,
}

impl EtcdCache {
    /// Builds the request for an etcd client process: `query`, with the cached addresses, cluster ID and credentials.
    pub(crate) fn request(&self, query: EtcdQuery) -> Request {
        // An etcd access test must fail if a credential file is wrong, because the next VRRP process has no
        // cached content.
        let is_probe = matches!(query.query, Query::Probe(_));
        let endpoints = endpoints(&query.etcd);

        Request {
            addresses: self.addresses_of(&query.etcd),
            cluster: self.clusters.get(&endpoints).copied(),
            last_member: self.last_members.get(&endpoints).copied(),
            previous_password: if is_probe { None } else { self.accepted_password(&query) },
            previous_tls_files: if is_probe { None } else { self.accepted_tls_files(&query) },
            query,
        }
    }

    /// Returns the cached addresses of the hosts in `store`.
    fn addresses_of(&self, store: &LeaseStore) -> HostAddresses {
        let mut found = HostAddresses::default();
        for (name, addresses) in &self.addresses {
            if store.hosts.iter().any(|host| host.name == *name) {
                found.insert(name.clone(), addresses.clone());
            }
        }
        found
    }

    /// Returns the password that etcd accepted last, unless the lease settings have changed since.
    fn accepted_password(&self, query: &EtcdQuery) -> Option<String> {
        let (store, password) = self.passwords.get(&query.takeover)?;
        if *store == query.etcd { Some(password.clone()) } else { None }
    }

    /// Returns the content of the TLS files that worked last, unless their paths have changed since.
    fn accepted_tls_files(&self, query: &EtcdQuery) -> Option<Arc<TlsFiles>> {
        let (paths, files) = self.tls_files.get(&query.takeover)?;
        if *paths == query.etcd.access.tls { Some(files.clone()) } else { None }
    }

    /// Returns the addresses of the etcd hosts in these `vrrp_takeover` blocks and the cluster IDs, if either has
    /// changed since the last call.
    pub(crate) fn take_unsaved(&mut self, takeovers: &[VrrpTakeover]) -> Option<(HostAddresses, ClusterIds)> {
        if !std::mem::take(&mut self.is_unsaved) {
            return None;
        }
        let stores = || takeovers.iter().filter_map(|takeover| takeover.lease.as_ref());
        self.addresses
            .retain(|name, _| stores().flat_map(|store| &store.hosts).any(|host| host.name == *name));
        Some((self.addresses.clone(), self.clusters.clone()))
    }

    /// Initializes the cache with what the previous VRRP process saved.
    pub(crate) fn restore(&mut self, addresses: HostAddresses, clusters: ClusterIds) {
        self.addresses = addresses;
        self.clusters = clusters;
    }

    /// Records which cluster responded at the endpoints of `store`. Later queries reject any other.
    pub(crate) fn record_cluster(&mut self, store: &LeaseStore, id: u64) {
        self.clusters.entry(endpoints(store)).or_insert(id);
        self.is_unsaved = true;
    }

    pub(crate) fn record_member(&mut self, store: &LeaseStore, member: SocketAddr) {
        self.last_members.insert(endpoints(store), member);
    }

    /// Discards the cluster IDs at a reload, which is how an operator accepts a rebuilt etcd.
    pub(crate) fn clear_clusters(&mut self) {
        self.is_unsaved |= !self.clusters.is_empty();
        self.clusters.clear();
    }

    pub(crate) fn record_addresses(&mut self, takeover: &str, name: String, mut addresses: Vec<IpAddr>) {
        addresses.truncate(MAX_ADDRESSES);
        let list: Vec<String> = addresses.iter().map(ToString::to_string).collect();
        info!("({takeover}) The etcd host {name} resolves to {}", list.join(", "));
        self.addresses.insert(name, addresses);
        self.is_unsaved = true;
    }

    pub(crate) fn record_password(&mut self, takeover: &str, store: &Arc<LeaseStore>, password: String) {
        self.passwords.insert(takeover.to_owned(), (store.clone(), password));
    }

    pub(crate) fn record_tls_files(&mut self, takeover: &str, store: &LeaseStore, files: Arc<TlsFiles>) {
        self.tls_files.insert(takeover.to_owned(), (store.access.tls.clone(), files));
    }

    /// Records whether a successful query needed the cached password or TLS files.
    pub(crate) fn record_fallback(&mut self, takeover: &str, is_used: bool) {
        if is_used {
            self.fallbacks.insert(takeover.to_owned());
        } else {
            self.fallbacks.remove(takeover);
        }
    }

    /// Whether a lease of these `vrrp_takeover` blocks depends on credentials that another VRRP process would lack.
    pub(crate) fn needs_fallback(&self, takeovers: &[VrrpTakeover]) -> bool {
        self.fallbacks.iter().any(|name| takeovers.iter().any(|one| one.name == *name && one.lease.is_some()))
    }

    /// Logs a warning of a client process, unless it was logged recently.
    pub(crate) fn warn(&mut self, now: Instant, takeover: &str, text: &str) {
        self.warnings.retain(|_, logged| now.since(*logged) < WARNING_INTERVAL);
        self.warnings.entry(format!("({takeover}) {text}")).or_insert_with_key(|line| {
            warn!("{line}");
            now
        });
    }
}

/// Returns the endpoints of `store` as text. An upgrade can change them without a reload, and the saved cluster ID then
/// no longer applies.
fn endpoints(store: &LeaseStore) -> String {
    let hosts = store.hosts.iter().map(|host| format!("{}:{}", host.name, host.port));
    store.servers.iter().map(ToString::to_string).chain(hosts).collect::<Vec<_>>().join(" ")
}
