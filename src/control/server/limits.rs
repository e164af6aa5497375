//! Limits concurrent client connections, and detects when the control process is idle.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};
use tracing::warn;

/// Limits on concurrent connections: in total, and for each remote host or user other than root.
//=> MAX_CONNECTIONS
const CONNECTIONS: usize = 64;
//=> MAX_PER_PEER
const OF_ONE: usize = 16;
/// Limit on connections from the network, which reserves the rest for local clients.
//=> MAX_REMOTE
const REMOTE: usize = 32;
/// Limit on long-lived `watch` and `wait` connections, which reserves the rest for short requests.
//=> MAX_LONG_LIVED
const STAYING: usize = 48;
/// Minimum time between warnings about too many connections.
//=> WARNING_INTERVAL
const TOLD: Duration = Duration::from_secs(3600);

/// The origin of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
//=> Peer
pub(crate) enum Visitor {
    /// A local user on the Unix socket, by UID.
    User(u32),
    /// A TCP client, by IP address.
    Host(IpAddr),
}

/// Counts the open connections of each peer.
#[derive(Debug)]
//=> ConnectionLimits
pub(crate) struct Visitors {
    open: RefCell<HashMap<Visitor, usize>>,
    /// When the last connection closed.
    //=> idle_since
    alone_since: Cell<Instant>,
    //=> became_idle
    left: Notify,
    warned_at: Cell<Option<Instant>>,
    /// Each long-lived connection holds a clone, so the reference count is their number plus one.
    //=> long_lived
    staying: Rc<()>,
}

/// Counts as one open connection until it is dropped.
#[derive(Debug)]
//=> Permit
pub(crate) struct Visit {
    peer: Visitor,
    //=> limits
    visitors: Rc<Visitors>,
}

impl Default for Visitors {
    fn default() -> Self {
        Self {
            open: RefCell::default(),
            alone_since: Cell::new(Instant::now()),
            left: Notify::new(),
            warned_at: Cell::new(None),
            staying: Rc::default(),
        }
    }
}

impl Visitors {
    /// Admits a connection, or returns `None` if that would exceed a limit.
    pub(crate) fn admit(self: &Rc<Self>, peer: Visitor) -> Option<Visit> {
        let mut open = self.open.borrow_mut();
        let all: usize = open.values().sum();
        let remote =
            open.iter().filter(|(peer, _)| matches!(peer, Visitor::Host(_))).map(|(_, count)| count).sum();
        let own = open.get(&peer).copied().unwrap_or(0);
        let has_room = match peer {
            Visitor::User(0) => true,
            Visitor::User(_) => own < OF_ONE,
            Visitor::Host(_) => own < OF_ONE && REMOTE > remote,
        };
        if all < CONNECTIONS && has_room {
            open.insert(peer, own + 1);
            return Some(Visit { peer, visitors: self.clone() });
        }
        if self.warned_at.get().is_none_or(|warned_at| warned_at.elapsed() > TOLD) {
            self.warned_at.set(Some(Instant::now()));
            warn!("more connections than are answered at a time, the last one of {peer:?}");
        }
        None
    }

    /// Lets an admitted connection stay open while it holds the returned token. Returns `None` if there are
    /// too many long-lived connections.
    //=> admit_long_lived
    pub(crate) fn let_stay(&self) -> Option<Rc<()>> {
        (Rc::strong_count(&self.staying) <= STAYING).then(|| self.staying.clone())
    }

    /// Waits until there has been no connection for `span`. Cancel-safe.
    //=> idle_for
    pub(crate) async fn are_away_for(&self, span: Duration) {
        loop {
            if !self.open.borrow().is_empty() {
                self.left.notified().await;
                continue;
            }
            let since = self.alone_since.get();
            sleep_until(since + span).await;
            if self.open.borrow().is_empty() && self.alone_since.get() == since {
                return;
            }
        }
    }
}

impl Drop for Visit {
    fn drop(&mut self) {
        let mut open = self.visitors.open.borrow_mut();
        match open.get_mut(&self.peer) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(open.remove(&self.peer)),
        }
        if open.is_empty() {
            self.visitors.alone_since.set(Instant::now());
            self.visitors.left.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "current_thread")]
    //=> idle_time_starts_when_the_last_connection_closes
    async fn the_time_alone_begins_when_the_last_one_leaves() {
        const SPAN: Duration = Duration::from_millis(50);
        let visitors = Rc::new(Visitors::default());
        let began = Instant::now();
        visitors.are_away_for(SPAN).await;
        assert!(began.elapsed() >= SPAN, "there has never been a connection");
        let permits = [
            visitors.admit(Visitor::User(7)),
            visitors.admit(Visitor::User(7)),
            visitors.admit(Visitor::User(8)),
        ];
        let idle = visitors.are_away_for(SPAN);
        assert!(tokio::time::timeout(2 * SPAN, idle).await.is_err(), "three connections are open");
        drop(permits);
        let left = Instant::now();
        visitors.are_away_for(SPAN).await;
        assert!(left.elapsed() >= SPAN - Duration::from_millis(1));
    }

    #[tokio::test(flavor = "current_thread")]
    async fn one_user_leaves_room_for_others_and_root_always_finds_some() {
        let visitors = Rc::new(Visitors::default());
        let mut permits: Vec<Visit> = (0..100).filter_map(|_| visitors.admit(Visitor::User(7))).collect();
        assert_eq!(permits.len(), OF_ONE);
        permits.extend((0..100).filter_map(|_| visitors.admit(Visitor::User(0))));
        assert_eq!(permits.len(), CONNECTIONS);
        assert!(visitors.admit(Visitor::User(8)).is_none());
        assert!(visitors.admit(Visitor::Host([192, 0, 2, 1].into())).is_none());
        permits.pop();
        assert!(visitors.admit(Visitor::User(8)).is_some());
    }

    #[tokio::test(flavor = "current_thread")]
    //=> watchers_leave_room_for_short_requests
    async fn who_watches_leaves_room_for_who_asks_once() {
        let visitors = Rc::new(Visitors::default());
        let mut watchers: Vec<_> =
            (0..1000).filter_map(|_| visitors.admit(Visitor::User(0)).zip(visitors.let_stay())).collect();
        assert_eq!(watchers.len(), STAYING);
        assert!(visitors.admit(Visitor::User(0)).is_some());
        watchers.pop();
        assert!(visitors.let_stay().is_some());
    }

    #[tokio::test(flavor = "current_thread")]
    async fn the_network_leaves_room_for_this_host() {
        let visitors = Rc::new(Visitors::default());
        let hosts = (0..=255).flat_map(|host| [Visitor::Host([192, 0, 2, host].into()); 20]);
        let permits: Vec<Visit> = hosts.filter_map(|host| visitors.admit(host)).collect();
        assert_eq!(permits.len(), REMOTE);
        assert!(visitors.admit(Visitor::User(7)).is_some());
    }
}
