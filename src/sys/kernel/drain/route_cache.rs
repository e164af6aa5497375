//! Keeps the routes to the clients from one count of the connections to the next, until the host's routing changes.

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use netlink_sys::protocols::NETLINK_ROUTE;
use netlink_sys::{Socket, SocketAddr};
use rustc_hash::FxHashMap;
use vrrpd_model::units::{IfIndex, Instant};

use crate::kernel::now;

/// The kernel does not report every change in time: an IPv6 route, for example, is unused from the moment it expires.
const MAX_AGE: Duration = Duration::from_secs(30);

/// The notifications after which a lookup may have another result. IPv4 routes disappear without one of their own when
/// their link, address or nexthop object does.
const GROUPS: [u32; 8] = [
    libc::RTNLGRP_LINK,
    libc::RTNLGRP_IPV4_IFADDR,
    libc::RTNLGRP_IPV4_ROUTE,
    libc::RTNLGRP_IPV4_RULE,
    libc::RTNLGRP_IPV6_IFADDR,
    libc::RTNLGRP_IPV6_ROUTE,
    libc::RTNLGRP_IPV6_RULE,
    libc::RTNLGRP_NEXTHOP,
];

/// Where this host sends the packets for an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Path {
    Local,
    /// The address is on the link of this interface.
    OnLink(IfIndex),
    /// The router with this address, on the link of this interface, gets the packets.
    Router(IfIndex, IpAddr),
    NoRoute,
    /// A route rejects the packets on purpose, as for a banned client, or the lookup has failed.
    Other,
}

/// A handle for the routes that the last count has looked up. Its clones share them.
#[derive(Clone, Default)]
pub struct RouteCache(Arc<Mutex<Option<KnownPaths>>>);

impl RouteCache {
    /// Takes the paths of the last count. The result is empty if they may be outdated.
    pub(super) fn take(&self) -> io::Result<KnownPaths> {
        let known = self.lock().take();
        match known {
            Some(known) if known.is_current() => Ok(known),
            Some(_) | None => KnownPaths::new(),
        }
    }

    pub(super) fn store(&self, known: KnownPaths) {
        *self.lock() = Some(known);
    }

    fn lock(&self) -> MutexGuard<'_, Option<KnownPaths>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The results of route lookups, by source and destination.
pub(super) struct KnownPaths {
    paths: FxHashMap<(Option<IpAddr>, IpAddr), Path>,
    /// Has received the changes of the routing since before the first lookup. The event loop does not watch it.
    changes: Socket,
    expires_at: Instant,
}

impl KnownPaths {
    fn new() -> io::Result<Self> {
        let groups = GROUPS.iter().fold(0, |mask, group| mask | 1 << (group - 1));
        let mut changes = Socket::new(NETLINK_ROUTE)?;
        changes.bind(&SocketAddr::new(0, groups))?;
        Ok(Self { paths: FxHashMap::default(), changes, expires_at: now() + MAX_AGE })
    }

    /// Any notification counts as a change, and so does an overflow of the socket.
    fn is_current(&self) -> bool {
        let received = self.changes.recv(&mut Vec::new(), libc::MSG_DONTWAIT);
        now() < self.expires_at && received.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    }

    /// Returns the known path from `source` to `destination`, or else that of `look_up`.
    pub(super) fn get(
        &mut self,
        source: Option<IpAddr>,
        destination: IpAddr,
        look_up: impl FnOnce() -> Path,
    ) -> Path {
        *self.paths.entry((source, destination)).or_insert_with(look_up)
    }
}
