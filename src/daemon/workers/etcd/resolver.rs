//! Resolves the host names of etcd endpoints on background threads, and keeps the last known addresses when a lookup fails.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::Duration;

use vrrpd_model::config::HostPort;
use vrrpd_model::units::Instant;
use vrrpd_sys::kernel;

use crate::daemon::ipc::etcd::{FromClient, HostAddresses, MAX_ADDRESSES};

/// Time between DNS lookups of an etcd host name while etcd responds.
const REFRESH_INTERVAL: Duration = Duration::from_secs(10);
/// Time between DNS lookups of an etcd host name while requests fail, in case etcd has moved.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

type Addresses = io::Result<Vec<IpAddr>>;

/// The host names of one `lease` block.
pub(super) struct Resolver {
    hosts: BTreeMap<String, Host>,
    sender: Sender<(String, Addresses)>,
    results: Receiver<(String, Addresses)>,
    reports: Vec<FromClient>,
    /// The function that resolves a host name; tests replace it.
    lookup: fn(&str) -> Addresses,
    spawn: fn(Box<dyn FnOnce() + Send>) -> io::Result<()>,
}

#[derive(Default)]
struct Host {
    addresses: Vec<IpAddr>,
    /// Why the latest DNS lookup failed.
    error: Option<String>,
    /// When the latest DNS lookup of this host name started.
    started: Option<Instant>,
    is_running: bool,
}

impl Resolver {
    /// Returns a resolver that uses the system's name service.
    pub(super) fn new() -> Self {
        Self::with_lookup(|name| Ok((name, 0).to_socket_addrs()?.map(|address| address.ip()).collect()))
    }

    pub(super) fn with_lookup(lookup: fn(&str) -> Addresses) -> Self {
        let (sender, results) = channel();
        let spawn = |job| thread::Builder::new().name("resolver".to_owned()).spawn(job).map(drop);
        Self { hosts: BTreeMap::new(), sender, results, reports: Vec::new(), lookup, spawn }
    }

    /// Sets the etcd host names to resolve. A name without addresses starts with those in `cached`.
    pub(super) fn configure(&mut self, hosts: &[HostPort], cached: &HostAddresses) {
        self.hosts.retain(|name, _| hosts.iter().any(|host| host.name == *name));
        for HostPort { name, .. } in hosts {
            let host = self.hosts.entry(name.clone()).or_default();
            if host.addresses.is_empty() {
                host.addresses = cached.get(name).cloned().unwrap_or_default();
            }
        }
    }

    /// Starts the periodic DNS lookups that are due. Never blocks.
    pub(super) fn refresh(&mut self) {
        self.start_lookups(REFRESH_INTERVAL, false);
    }

    /// Starts DNS lookups early, after a failed etcd request. With `may_block`, a lookup runs on the calling
    /// thread if no thread can be created.
    pub(super) fn retry(&mut self, may_block: bool) {
        self.start_lookups(RETRY_INTERVAL, may_block);
    }

    fn start_lookups(&mut self, interval: Duration, may_block: bool) {
        let now = kernel::now();
        for (name, host) in &mut self.hosts {
            if host.is_running || host.started.is_some_and(|started| now.since(started) < interval) {
                continue;
            }
            let (lookup, sender, name) = (self.lookup, self.sender.clone(), name.clone());
            // Sending fails only when the process is exiting.
            let job = move || drop(sender.send((name.clone(), lookup(&name))));
            match (self.spawn)(Box::new(job.clone())) {
                Ok(()) => {}
                Err(_) if may_block => job(),
                Err(error) => {
                    host.error = Some(format!("cannot create a thread: {error}"));
                    continue;
                }
            }
            host.started = Some(now);
            host.is_running = true;
        }
    }

    /// Whether a DNS lookup is in progress.
    pub(super) fn is_busy(&self) -> bool {
        self.hosts.values().any(|host| host.is_running)
    }

    /// Applies finished DNS lookups, waiting up to `timeout` for one that changes an etcd host's addresses. Returns
    /// whether any address changed.
    pub(super) fn collect(&mut self, timeout: Duration) -> bool {
        let (deadline, mut has_changed) = (kernel::now() + timeout, false);
        while self.is_busy() {
            let timeout = if has_changed { Duration::ZERO } else { deadline.since(kernel::now()) };
            let Ok((name, result)) = self.results.recv_timeout(timeout) else { break };
            has_changed |= self.apply(name, result);
        }
        has_changed
    }

    fn apply(&mut self, name: String, result: Addresses) -> bool {
        let Some(host) = self.hosts.get_mut(&name) else { return false };
        host.is_running = false;
        host.error = result.as_ref().err().map(ToString::to_string);
        let mut addresses = match result {
            Ok(addresses) => addresses,
            Err(error) => {
                let fallback =
                    if host.addresses.is_empty() { "" } else { "; using its last known addresses" };
                self.reports.push(FromClient::Warning(format!(
                    "Cannot resolve the etcd host {name}: {error}{fallback}"
                )));
                return false;
            }
        };
        addresses.truncate(MAX_ADDRESSES);
        // Round-robin DNS changes only the order.
        let is_same = addresses.len() == host.addresses.len()
            && addresses.iter().all(|address| host.addresses.contains(address));
        if is_same || addresses.is_empty() {
            return false;
        }
        host.addresses.clone_from(&addresses);
        self.reports.push(FromClient::Resolved(name, addresses));
        true
    }

    /// Returns the last known addresses of `name`.
    pub(super) fn addresses(&self, name: &str) -> &[IpAddr] {
        self.hosts.get(name).map_or(&[], |host| &host.addresses)
    }

    /// Returns the DNS error of the first etcd host name that has no address, if any.
    pub(super) fn error(&self) -> Option<String> {
        let (name, host) = self.hosts.iter().find(|(_, host)| host.addresses.is_empty())?;
        Some(format!("cannot resolve {name}: {}", host.error.as_deref().unwrap_or("the lookup timed out")))
    }

    /// Takes the DNS results and warnings that have not been sent to the VRRP process yet.
    pub(super) fn take_reports(&mut self) -> Vec<FromClient> {
        std::mem::take(&mut self.reports)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(60);
    const OLD: [u8; 4] = [192, 0, 2, 1];
    const NEW: [u8; 4] = [192, 0, 2, 2];

    fn resolver(lookup: fn(&str) -> Addresses) -> Resolver {
        let mut resolver = Resolver::with_lookup(lookup);
        let hosts = ["known.test", "new.test"].map(|name| HostPort { name: name.to_owned(), port: 2379 });
        resolver.configure(&hosts, &[("known.test".to_owned(), vec![OLD.into()])].into());
        resolver
    }

    #[test]
    fn a_failed_lookup_keeps_the_last_known_addresses() {
        let mut resolver = resolver(|_| Err(io::Error::other("SERVFAIL")));
        resolver.refresh();
        assert!(!resolver.collect(TIMEOUT));
        assert_eq!(resolver.addresses("known.test"), [IpAddr::from(OLD)]);
        assert_eq!(resolver.error().as_deref(), Some("cannot resolve new.test: SERVFAIL"));
        assert!(matches!(resolver.take_reports()[..], [FromClient::Warning(_), FromClient::Warning(_)]));
    }

    #[test]
    fn without_threads_a_lookup_runs_only_where_it_may_block() {
        let mut resolver = resolver(|_| Ok(vec![NEW.into()]));
        resolver.spawn = |_| Err(io::Error::from_raw_os_error(libc::EAGAIN));
        resolver.refresh();
        resolver.retry(false);
        assert!(!resolver.collect(TIMEOUT));
        assert!(resolver.error().unwrap().contains("cannot create a thread"));
        resolver.retry(true);
        assert!(resolver.collect(TIMEOUT));
        assert_eq!((resolver.addresses("known.test"), resolver.error()), (&[NEW.into()][..], None));
    }
}
