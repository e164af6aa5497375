//! Caches the host addresses, passwords and warnings that etcd client processes report. Those processes are
//! short-lived, so the VRRP process keeps the cache.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use tracing::{info, warn};
use vrrpd_model::config::{LeaseStore, VrrpTakeover};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::EtcdQuery;
use vrrpd_proto::takeover::lease::Query;

use crate::daemon::ipc::etcd::{HostAddresses, MAX_ADDRESSES, Request};

/// Minimum time before the same warning from an etcd client process is logged again.
const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// Addresses of etcd hosts, accepted passwords and recent warnings.
#[derive(Default)]
pub(crate) struct EtcdCache {
    addresses: HostAddresses,
    /// Whether the cached addresses of the etcd hosts have changed since they were last saved.
    is_unsaved: bool,
    /// The password that etcd accepted last for each `vrrp_takeover` name, with the lease settings at that
    /// time.
    passwords: FxHashMap<String, (Arc<LeaseStore>, String)>,
    warnings: FxHashMap<String, Instant>,
}

impl EtcdCache {
    /// Builds the request for an etcd client process: `query`, with the cached addresses and password.
    pub(crate) fn request(&self, query: EtcdQuery) -> Request {
        let is_used = |name: &String| query.etcd.hosts.iter().any(|host| host.name == *name);
        let addresses = self.addresses.iter().filter(|(name, _)| is_used(name));
        let addresses = addresses.map(|(name, addresses)| (name.clone(), addresses.clone())).collect();
        // An etcd access test must fail if the password file is wrong, because the next VRRP process has no
        // cached password.
        let is_probe = matches!(query.query, Query::Probe(_));
        let accepted =
            self.passwords.get(&query.takeover).filter(|(store, _)| *store == query.etcd && !is_probe);
        Request { addresses, previous_password: accepted.map(|(_, password)| password.clone()), query }
    }

    /// Returns the addresses of the etcd hosts in these `vrrp_takeover` blocks, if any address has changed
    /// since the last call.
    pub(crate) fn take_unsaved(&mut self, takeovers: &[VrrpTakeover]) -> Option<HostAddresses> {
        if !std::mem::take(&mut self.is_unsaved) {
            return None;
        }
        let stores = || takeovers.iter().filter_map(|takeover| takeover.lease.as_ref());
        self.addresses
            .retain(|name, _| stores().flat_map(|store| &store.hosts).any(|host| host.name == *name));
        Some(self.addresses.clone())
    }

    /// Initializes the cache with the etcd addresses that the previous VRRP process saved.
    pub(crate) fn restore(&mut self, addresses: HostAddresses) {
        self.addresses = addresses;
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

    /// Logs a warning of a client process, unless it was logged recently.
    pub(crate) fn warn(&mut self, now: Instant, takeover: &str, text: &str) {
        self.warnings.retain(|_, logged| now.since(*logged) < WARNING_INTERVAL);
        self.warnings.entry(format!("({takeover}) {text}")).or_insert_with_key(|line| {
            warn!("{line}");
            now
        });
    }
}
