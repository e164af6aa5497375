//! The TCP sockets of the keywords `metrics` and `nodes`, and the problem of a node that cannot be reached at them.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Shutdown, SocketAddr};
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use socket2::{Domain, Protocol, Socket, Type};
use tracing::{info, warn};
use vrrpd_host::OwnAddresses;
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_sys::kernel;

/// Listen backlog of the sockets, in which clients wait for the control process to start.
const BACKLOG: i32 = 128;
/// The pause before the next attempt to open a socket, or to find its address on the host.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
const FOREIGN_ADDRESS_REMEDY: &str = "Set `metrics` to this node's own address, and run `vrrpd reload`. If the \
    configuration selects that address with `@NAME` conditions, check that one of them has this node's host name.";
const UNLISTED_REMEDY: &str = "Add this node's own address to `nodes`, and run `vrrpd reload`.";
const NODES_PORT_REMEDY: &str = "Give the entries of `nodes` a port that is free on their hosts, and run `vrrpd reload` on \
    each node.";

#[derive(Default)]
pub(super) struct MetricsListeners {
    configured: Vec<SocketAddr>,
    /// Without `metrics`, the entries of `nodes`. Those that the host has are added to `configured`.
    nodes: Vec<SocketAddr>,
    open: Vec<(SocketAddr, Socket)>,
    /// The configured addresses that could not be opened.
    failures: BTreeMap<SocketAddr, Failure>,
    /// The addresses of which the host must have one. A file for several nodes may list those of all.
    node_addresses: Vec<IpAddr>,
    /// Since when the host has had none of `node_addresses`.
    foreign_since: Option<Instant>,
    retry_at: Option<Instant>,
}

struct Failure {
    since: Instant,
    error: io::Error,
}

impl MetricsListeners {
    /// Takes a socket that an upgrade has handed over.
    pub(super) fn adopt(&mut self, address: SocketAddr, socket: Socket) {
        self.open.push((address, socket));
    }

    /// Sets the addresses for [`Self::update`].
    pub(super) fn configure(&mut self, model: &Model) {
        if model.listens_only_for_nodes() {
            self.nodes.clone_from(&model.global.nodes);
            self.node_addresses = self.nodes.iter().map(SocketAddr::ip).collect();
            self.configured.retain(|address| self.nodes.contains(address));
            self.add_own_entries();
        } else {
            self.nodes.clear();
            self.configured.clone_from(&model.global.metrics.addresses);
            self.node_addresses = model.metrics_node_addresses();
        }
        self.failures.retain(|address, _| self.configured.contains(address));
    }

    fn add_own_entries(&mut self) {
        if self.nodes.is_empty() {
            return;
        }
        let Ok(own) = OwnAddresses::read() else { return };
        for address in &self.nodes {
            if own.contains(address.ip()) && !self.configured.contains(address) {
                self.configured.push(*address);
            }
        }
    }

    /// Whether [`Self::update`] would close a socket.
    pub(super) fn has_obsolete(&self) -> bool {
        self.open.iter().any(|(address, _)| !self.configured.contains(address))
    }

    /// Closes the sockets that are no longer configured, and opens the missing ones. Returns whether it has opened one.
    pub(super) fn update(&mut self) -> bool {
        for (_, socket) in self.open.extract_if(.., |(address, _)| !self.configured.contains(address)) {
            // A control process that is being killed still has the socket, which would block a new one on this port.
            drop(socket.shutdown(Shutdown::Both));
        }

        // The network may not have been configured yet.
        if self.configured.is_empty() {
            self.add_own_entries();
        }

        let now = kernel::now();
        let open_before = self.open.len();
        for address in self.configured.clone() {
            if self.open.iter().all(|(open, _)| *open != address) {
                self.open_one(now, address);
            }
        }
        self.check_node_addresses(now);

        let lacks_entry = !self.nodes.is_empty() && self.configured.is_empty();
        let must_retry = !self.failures.is_empty() || self.foreign_since.is_some() || lacks_entry;
        self.retry_at = must_retry.then_some(now + RETRY_INTERVAL);
        self.open.len() > open_before
    }

    fn open_one(&mut self, now: Instant, address: SocketAddr) {
        match listen_at(address) {
            Ok(socket) => {
                if self.failures.remove(&address).is_some() {
                    info!("Listening for status requests at {address}");
                }
                self.open.push((address, socket));
            }
            Err(error) if !self.failures.contains_key(&address) => {
                warn!("cannot listen for status requests at {address}: {error}; retrying");
                self.failures.insert(address, Failure { since: now, error });
            }
            Err(_) => {}
        }
    }

    fn check_node_addresses(&mut self, now: Instant) {
        let is_foreign = !self.node_addresses.is_empty()
            && OwnAddresses::read()
                .is_ok_and(|own| !self.node_addresses.iter().any(|one| own.contains(*one)));
        self.foreign_since = is_foreign.then(|| self.foreign_since.unwrap_or(now));
    }

    /// Returns when to call [`Self::update`] again.
    pub(super) fn retry_at(&self) -> Option<Instant> {
        self.retry_at
    }

    pub(super) fn problem(&self) -> Option<Problem> {
        let problem = |since, cause| {
            Problem::new(Code::MetricsUnavailable, ObjectKind::Process, "control", since, cause)
        };
        if let Some((address, Failure { since, error })) = self.failures.first_key_value() {
            let keyword = if self.nodes.is_empty() { "metrics" } else { "nodes" };
            let failed =
                problem(*since, format!("Cannot open the `{keyword}` listener at {address}: {error}"));
            return Some(if self.nodes.is_empty() { failed } else { failed.with_remedy(NODES_PORT_REMEDY) });
        }
        if !self.nodes.is_empty() {
            let cause =
                "No address in `nodes` is on this host, so no other host can poll this node".to_owned();
            return Some(problem(self.foreign_since?, cause).with_remedy(UNLISTED_REMEDY));
        }

        let address = self.node_addresses.first()?;
        let cause = format!(
            "The `metrics` address {address} is not on this host, so no other host can poll this node"
        );
        Some(problem(self.foreign_since?, cause).with_remedy(FOREIGN_ADDRESS_REMEDY))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn sockets(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        self.open.iter().map(|(_, socket)| socket.as_fd())
    }
}

fn listen_at(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_nonblocking(true)?;
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    if let Err(error) = socket.bind(&address.into()) {
        if error.kind() != io::ErrorKind::AddrNotAvailable {
            return Err(error);
        }
        // The address is a VIP, or has not been configured yet.
        match address {
            SocketAddr::V4(_) => socket.set_freebind_v4(true)?,
            SocketAddr::V6(_) => socket.set_freebind_v6(true)?,
        }
        socket.bind(&address.into())?;
    }
    socket.listen(BACKLOG)?;
    Ok(socket)
}
