//! Reads the versions of etcd clusters for `vrrpd doctor`.

use std::sync::Arc;

use vrrpd_model::config::LeaseStore;
use vrrpd_proto::takeover::lease::Timeouts;

use super::resolver::Resolver;
use super::secrets::Secrets;
use super::transport::Transport;
use crate::daemon::ipc::etcd::HostAddresses;
use crate::daemon::process::confinement::confine_command;

/// Returns the version of the first member that answers in each cluster. There is none if etcd is unreachable or
/// requires a login for this request, as versions after 3.4 may.
///
/// The process drops its privileges for good before it parses a response.
pub fn read_versions(stores: &[Arc<LeaseStore>]) -> Vec<Option<String>> {
    let secrets: Vec<Secrets> = stores.iter().map(|store| Secrets::read(&store.access)).collect();
    confine_command();
    stores.iter().zip(secrets).map(|(store, secrets)| read_version(store, secrets)).collect()
}

fn read_version(store: &Arc<LeaseStore>, secrets: Secrets) -> Option<String> {
    let mut transport = Transport::new(store.clone(), secrets.tls.ok()?, Resolver::new());
    transport.begin(store, &HostAddresses::default(), None, Timeouts::for_ttl(store.ttl), false);
    let (_, status) = transport.post("/v3/maintenance/status", "{}", None).ok()?;
    status["version"].as_str().map(str::to_owned)
}
