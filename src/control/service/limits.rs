//! Limits concurrent client connections, and detects when the control process is idle.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use nix::unistd::geteuid;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};
use tracing::warn;

/// Limit on concurrent connections in each [`Pool`].
const MAX_CONNECTIONS: usize = 64;
/// Limit on concurrent connections of each remote host or user in the shared pool.
const MAX_PER_PEER: usize = 16;
/// Limit on connections from the network, so that local clients can always connect.
const MAX_REMOTE: usize = 32;
/// Limit on long-lived `watch` and `wait` connections in each [`Pool`], so that short requests can always be served.
const MAX_LONG_LIVED: usize = 48;
/// Minimum time between warnings about too many connections.
const WARNING_INTERVAL: Duration = Duration::from_secs(3600);

/// The origin of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Peer {
    /// A local user on the Unix socket, by UID.
    User(u32),
    /// A TCP client, by IP address.
    Host(IpAddr),
}

/// A group of peers whose connections count towards the same limits. No peer can use up the limits of another pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pool {
    Root,
    /// The user of this process: the operator's account if the daemon does not run as root.
    OwnUser,
    Shared,
}

impl Pool {
    fn of(peer: Peer, own_uid: u32) -> Self {
        match peer {
            Peer::User(0) => Self::Root,
            Peer::User(uid) if uid == own_uid => Self::OwnUser,
            Peer::User(_) | Peer::Host(_) => Self::Shared,
        }
    }
}

/// Counts the open connections of each peer.
#[derive(Debug)]
pub(crate) struct ConnectionLimits {
    open: RefCell<HashMap<Peer, usize>>,
    /// When the last connection closed.
    idle_since: Cell<Instant>,
    became_idle: Notify,
    warned_at: Cell<Option<Instant>>,
    /// Counts the long-lived (`watch` and `wait`) connections of each [`Pool`]. Each holds a clone of the pool's `Rc`, so
    /// their number is the reference count minus one.
    long_lived: [Rc<()>; 3],
    own_uid: u32,
}

/// A guard for one client connection, which counts towards the connection limits until the guard is dropped.
#[derive(Debug)]
pub(crate) struct ConnectionGuard {
    peer: Peer,
    limits: Rc<ConnectionLimits>,
}

impl Default for ConnectionLimits {
    fn default() -> Self {
        Self {
            open: RefCell::default(),
            idle_since: Cell::new(Instant::now()),
            became_idle: Notify::new(),
            warned_at: Cell::new(None),
            long_lived: Default::default(),
            own_uid: geteuid().as_raw(),
        }
    }
}

impl ConnectionLimits {
    /// Admits a connection, or returns `None` if that would exceed a limit.
    pub(crate) fn admit(self: &Rc<Self>, peer: Peer) -> Option<ConnectionGuard> {
        let mut open = self.open.borrow_mut();
        let pool = Pool::of(peer, self.own_uid);
        let count = |is_counted: &dyn Fn(Peer) -> bool| -> usize {
            open.iter().filter(|(peer, _)| is_counted(**peer)).map(|(_, count)| count).sum()
        };
        let all = count(&|peer| Pool::of(peer, self.own_uid) == pool);
        let remote = count(&|peer| matches!(peer, Peer::Host(_)));
        let own = open.get(&peer).copied().unwrap_or(0);
        let is_within_limit = match peer {
            Peer::User(_) if pool != Pool::Shared => true,
            Peer::User(_) => own < MAX_PER_PEER,
            Peer::Host(_) => own < MAX_PER_PEER && remote < MAX_REMOTE,
        };
        if all < MAX_CONNECTIONS && is_within_limit {
            open.insert(peer, own + 1);
            return Some(ConnectionGuard { peer, limits: self.clone() });
        }
        if self.warned_at.get().is_none_or(|warned_at| warned_at.elapsed() > WARNING_INTERVAL) {
            self.warned_at.set(Some(Instant::now()));
            let client = match peer {
                Peer::User(uid) => format!("uid {uid}"),
                Peer::Host(address) => address.to_string(),
            };
            warn!("Too many status connections are open; rejecting a connection from {client}");
        }
        None
    }

    /// Waits until there has been no connection for `span`. Cancel-safe.
    pub(crate) async fn idle_for(&self, span: Duration) {
        loop {
            if !self.open.borrow().is_empty() {
                self.became_idle.notified().await;
                continue;
            }
            let since = self.idle_since.get();
            sleep_until(since + span).await;
            if self.open.borrow().is_empty() && self.idle_since.get() == since {
                return;
            }
        }
    }
}

impl ConnectionGuard {
    /// Returns a token that a long-lived connection holds while it is open, or `None` if there are too many
    /// long-lived connections.
    pub(crate) fn admit_long_lived(&self) -> Option<Rc<()>> {
        let count = &self.limits.long_lived[Pool::of(self.peer, self.limits.own_uid) as usize];
        (Rc::strong_count(count) <= MAX_LONG_LIVED).then(|| count.clone())
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        let mut open = self.limits.open.borrow_mut();
        match open.get_mut(&self.peer) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(open.remove(&self.peer)),
        }
        if open.is_empty() {
            self.limits.idle_since.set(Instant::now());
            self.limits.became_idle.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "current_thread")]
    async fn idle_time_starts_when_the_last_connection_closes() {
        const SPAN: Duration = Duration::from_millis(50);
        let started = Instant::now();
        let limits = Rc::new(ConnectionLimits::default());
        limits.idle_for(SPAN).await;
        assert!(started.elapsed() >= SPAN, "there has never been a connection");
        let guards = [limits.admit(Peer::User(7)), limits.admit(Peer::User(7)), limits.admit(Peer::User(8))];
        let idle = limits.idle_for(SPAN);
        assert!(tokio::time::timeout(2 * SPAN, idle).await.is_err(), "three connections are open");
        let closed = Instant::now();
        drop(guards);
        limits.idle_for(SPAN).await;
        assert!(closed.elapsed() >= SPAN);
    }

    #[tokio::test(flavor = "current_thread")]
    async fn other_clients_cannot_block_root_or_the_daemons_own_user() {
        let limits = Rc::new(ConnectionLimits { own_uid: 5, ..ConnectionLimits::default() });
        let mut guards: Vec<ConnectionGuard> = (0..100).filter_map(|_| limits.admit(Peer::User(7))).collect();
        assert_eq!(guards.len(), MAX_PER_PEER);
        guards.extend((8..108).filter_map(|uid| limits.admit(Peer::User(uid))));
        assert_eq!(guards.len(), MAX_CONNECTIONS);
        assert!(limits.admit(Peer::Host([192, 0, 2, 1].into())).is_none());
        let watchers: Vec<_> = guards.iter().filter_map(ConnectionGuard::admit_long_lived).collect();
        assert_eq!(watchers.len(), MAX_LONG_LIVED);
        for uid in [5, 0] {
            let own: Vec<_> = (0..100).filter_map(|_| limits.admit(Peer::User(uid))).collect();
            assert_eq!(own.len(), MAX_CONNECTIONS, "uid {uid}");
            assert!(own[0].admit_long_lived().is_some(), "uid {uid}");
        }
        guards.pop();
        assert!(limits.admit(Peer::User(8)).is_some());
    }

    #[tokio::test(flavor = "current_thread")]
    async fn watchers_cannot_block_short_requests() {
        let limits = Rc::new(ConnectionLimits::default());
        let watch = || limits.admit(Peer::User(0)).and_then(|guard| Some((guard.admit_long_lived()?, guard)));
        let mut watchers: Vec<_> = (0..1000).filter_map(|_| watch()).collect();
        assert_eq!(watchers.len(), MAX_LONG_LIVED);
        assert!(limits.admit(Peer::User(0)).is_some());
        watchers.pop();
        assert!(watch().is_some());
    }

    #[tokio::test(flavor = "current_thread")]
    async fn remote_clients_cannot_block_local_clients() {
        let limits = Rc::new(ConnectionLimits::default());
        let hosts = (0..=255).flat_map(|host| [Peer::Host([192, 0, 2, host].into()); 20]);
        let guards: Vec<ConnectionGuard> = hosts.filter_map(|host| limits.admit(host)).collect();
        assert_eq!(guards.len(), MAX_REMOTE);
        assert!(limits.admit(Peer::User(7)).is_some());
    }
}
