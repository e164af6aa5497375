//! Lists the connections that a new master already has, so that its rules do not forward their segments.
//!
//! That takes a second on a busy host. Another thread therefore makes the list, and the firewall thread adds it to the
//! table in small parts, between its other work.

use std::future::pending;
use std::mem::take;
use std::net::IpAddr;
use std::{fs, io};

use rustc_hash::FxHashSet;
use vrrpd_host::resources::blocking::{self, Task};

use super::connection::Connection;
use super::{conntrack, sockets};
use crate::kernel::conntrack::entry_count;

/// Number of connections that the firewall thread adds at a time, which takes a millisecond or two.
const CONNECTIONS_PER_PART: usize = 500;

/// With this many TCP sockets or conntrack entries, the kernel needs about 10 ms merely to visit them.
const BUSY_HOST_CONNECTIONS: u64 = 50_000;

/// The VIPs whose connections are still to be recorded.
#[derive(Default)]
pub(super) struct Listing {
    /// The VIPs for the next pass. A pass visits every connection of the host, so instances share it.
    waiting: FxHashSet<IpAddr>,
    pass: Pass,
    /// Those VIPs of either pass whose unknown segments must not be forwarded yet.
    withheld: FxHashSet<IpAddr>,
}

#[derive(Default)]
enum Pass {
    #[default]
    None,
    Running(Task<io::Result<Vec<Connection>>>),
    /// The connections that [`Listing::next`] has yet to return.
    Listed(Vec<Connection>),
}

impl Listing {
    /// Schedules a VIP that probably has connections. Its segments are withheld until those are recorded.
    pub(super) fn push_used(&mut self, vip: IpAddr) {
        self.waiting.insert(vip);
        self.withheld.insert(vip);
    }

    /// Schedules a VIP that this node has neither held nor drained just now. It has connections only if they could not be
    /// reset, as after a link flap.
    pub(super) fn push_unused(&mut self, vip: IpAddr) {
        self.waiting.insert(vip);
    }

    pub(super) fn withheld(&self) -> &FxHashSet<IpAddr> {
        &self.withheld
    }

    /// Waits for the next part of the list, which the caller must record at once. It may be empty. Cancel-safe.
    pub(super) async fn next(&mut self) -> io::Result<Vec<Connection>> {
        loop {
            match &mut self.pass {
                Pass::None if self.waiting.is_empty() => return pending().await,
                Pass::None => {
                    let vips = take(&mut self.waiting);
                    self.pass = Pass::Running(blocking::spawn_or_run(move || list_connections(&vips)));
                }
                Pass::Running(task) => {
                    let result = task.await;
                    self.pass = Pass::None;
                    self.pass = Pass::Listed(result?);
                }
                Pass::Listed(connections) if connections.len() > CONNECTIONS_PER_PART => {
                    return Ok(connections.split_off(connections.len() - CONNECTIONS_PER_PART));
                }
                Pass::Listed(connections) => {
                    let last_part = take(connections);
                    self.pass = Pass::None;
                    self.withheld.retain(|vip| self.waiting.contains(vip));
                    return Ok(last_part);
                }
            }
        }
    }
}

/// Whether the host has so many connections that a takeover would wait for the list in vain.
pub(super) fn is_host_busy() -> bool {
    tcp_socket_count().unwrap_or_default().max(entry_count()) >= BUSY_HOST_CONNECTIONS
}

/// Returns the number of TCP sockets of both address families in all network namespaces, which share one hash table.
fn tcp_socket_count() -> Option<u64> {
    let statistics = fs::read_to_string("/proc/net/sockstat").ok()?;
    let (_, rest) = statistics.split_once(" alloc ")?;
    rest.split_whitespace().next()?.parse().ok()
}

/// Returns this node's open connections on `vips`. One that has both a socket and a NAT entry appears twice.
fn list_connections(vips: &FxHashSet<IpAddr>) -> io::Result<Vec<Connection>> {
    let mut connections: Vec<Connection> = sockets::list(vips)?.iter().map(Connection::from).collect();
    connections.extend(conntrack::list(vips)?.iter().map(|translated| translated.connection));
    Ok(connections)
}
