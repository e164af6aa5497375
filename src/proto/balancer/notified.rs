//! The state that was last notified for each virtual and real server. A replacement checker process starts from it, and
//! notifies only what differs.
//!
//! The upgrade handover stores [`Notified`] as JSON, so the field names must not change.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::NotifySubject;
use super::plan::{FullPlan, Member};

/// The last notified state of all servers. The default is that of a daemon that has sent no notification yet.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Notified {
    /// The virtual servers, by their ID in a [`NotifySubject`].
    servers: BTreeMap<u32, NotifiedServer>,
    /// Above the ID of every virtual server so far. A removed one may still have a queued script.
    next_id: u32,
}

/// Whether a virtual server and its real servers were last notified as up. `None` means that the first notification
/// waits for a health check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotifiedServer {
    /// Identifies the virtual server in the configuration.
    fingerprint: u64,
    quorum: Option<bool>,
    /// Omits the real servers that are up, which are nearly all.
    reals: BTreeMap<SocketAddr, Option<bool>>,
}

/// A change of [`Notified`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NotifiedUpdate {
    /// Removes all virtual servers. Those that are still configured follow.
    Clear,
    /// Adds or replaces the virtual server with this ID.
    Server(u32, NotifiedServer),
    /// A quorum or a real server has been notified as up or down.
    State(NotifySubject, bool),
}

impl Notified {
    pub fn apply(&mut self, update: NotifiedUpdate) {
        match update {
            NotifiedUpdate::Clear => self.servers.clear(),
            NotifiedUpdate::Server(id, server) => {
                self.next_id = self.next_id.max(id.wrapping_add(1));
                self.servers.insert(id, server);
            }
            NotifiedUpdate::State(subject, is_up) => {
                // A new virtual server is added after its first notifications.
                let Some(server) = self.servers.get_mut(&subject.pool) else { return };
                match subject.real {
                    Some(real) => server.set_real(real.into(), Some(is_up)),
                    None => server.quorum = Some(is_up),
                }
            }
        }
    }

    pub(super) fn next_id(&self) -> u32 {
        self.next_id
    }

    /// Returns the ID and the state of each virtual server in `plans`. Exact duplicates are matched in order.
    pub(super) fn into_matches(self, plans: &[FullPlan]) -> Vec<Option<(u32, NotifiedServer)>> {
        let mut unmatched: HashMap<u64, Vec<_>> = HashMap::new();
        for (id, server) in self.servers.into_iter().rev() {
            unmatched.entry(server.fingerprint).or_default().push((id, server));
        }
        plans.iter().map(|(plan, _)| unmatched.get_mut(&plan.fingerprint())?.pop()).collect()
    }
}

impl NotifiedServer {
    pub(super) fn new<'m>(
        fingerprint: u64,
        quorum: Option<bool>,
        reals: impl Iterator<Item = (&'m Member, Option<bool>)>,
    ) -> Self {
        let mut server = Self { fingerprint, quorum, reals: BTreeMap::new() };
        for (member, state) in reals {
            server.set_real(member.key().into(), state);
        }
        server
    }

    pub(super) fn quorum(&self) -> Option<bool> {
        self.quorum
    }

    pub(super) fn real(&self, member: &Member) -> Option<bool> {
        self.reals.get(&member.key().into()).copied().unwrap_or(Some(true))
    }

    fn set_real(&mut self, real: SocketAddr, state: Option<bool>) {
        if state == Some(true) {
            self.reals.remove(&real);
        } else {
            self.reals.insert(real, state);
        }
    }
}
