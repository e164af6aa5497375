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
    /// Whether the next pass reports the stale handshakes.
    seeks_stale: bool,
    /// How many open connections the latest pass has found.
    last_count: usize,
}

/// Some or all results of a pass.
#[derive(Default)]
pub(super) struct Part {
    pub(super) open: Vec<Connection>,
    /// The handshakes that no client completes. Another node may have accepted the same SYN.
    pub(super) stale: Vec<Connection>,
}

#[derive(Default)]
enum Pass {
    #[default]
    None,
    Running(Task<io::Result<Part>>),
    /// The connections that [`Listing::next`] has yet to return.
    Listed(Part),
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

    /// Schedules a VIP, for a pass that also reports the stale handshakes.
    pub(super) fn push_returned(&mut self, vip: IpAddr) {
        self.waiting.insert(vip);
        self.seeks_stale = true;
    }

    /// Whether all connections of the scheduled VIPs have been returned.
    pub(super) fn is_complete(&self) -> bool {
        self.waiting.is_empty() && matches!(self.pass, Pass::None)
    }

    pub(super) fn last_count(&self) -> usize {
        self.last_count
    }

    pub(super) fn withheld(&self) -> &FxHashSet<IpAddr> {
        &self.withheld
    }

    /// Waits for the next part of the list, which the caller must record at once. It may be empty. Cancel-safe.
    pub(super) async fn next(&mut self) -> io::Result<Part> {
        loop {
            match &mut self.pass {
                Pass::None if self.waiting.is_empty() => return pending().await,
                Pass::None => {
                    let (vips, seeks_stale) = (take(&mut self.waiting), take(&mut self.seeks_stale));
                    self.pass =
                        Pass::Running(blocking::spawn_or_run(move || list_connections(&vips, seeks_stale)));
                }
                Pass::Running(task) => {
                    let result = task.await;
                    self.pass = Pass::None;
                    let listed = result?;
                    self.last_count = listed.open.len();
                    self.pass = Pass::Listed(listed);
                }
                Pass::Listed(listed) if listed.open.len() + listed.stale.len() > CONNECTIONS_PER_PART => {
                    return Ok(Part {
                        open: split_off_part(&mut listed.open),
                        stale: split_off_part(&mut listed.stale),
                    });
                }
                Pass::Listed(listed) => {
                    let last_part = take(listed);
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

fn split_off_part(connections: &mut Vec<Connection>) -> Vec<Connection> {
    connections.split_off(connections.len().saturating_sub(CONNECTIONS_PER_PART))
}

/// Returns this node's connections on `vips`. An open one that has both a socket and a NAT entry appears twice.
fn list_connections(vips: &FxHashSet<IpAddr>, seeks_stale: bool) -> io::Result<Part> {
    let mut open = Vec::new();
    // The kernel may list a socket twice, but an element can be removed only once.
    let mut stale = FxHashSet::default();
    for socket in sockets::list(vips)? {
        if !socket.is_handshake_overdue() {
            open.push(Connection::from(&socket));
        } else if seeks_stale {
            stale.insert(Connection::from(&socket));
        }
    }

    open.extend(conntrack::list(vips)?.iter().map(|translated| translated.connection));
    Ok(Part { open, stale: stale.into_iter().collect() })
}
