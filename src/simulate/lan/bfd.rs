//! Pairs the BFD sessions of the simulated hosts. Both ends run the real BFD state machine.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::net::IpAddr;

use vrrpd_model::config::{BfdInstance, Model};
use vrrpd_model::units::IfIndex;
use vrrpd_proto::bfd::{LENGTH, Scope};

/// Maps the name of each BFD session to the host number and session name of its other end. The value is
/// `None` if a reload has removed the other end. An unlisted session leads to an external router, and is up
/// unless a fault is injected.
pub(super) type BfdPeers = BTreeMap<String, Option<(usize, String)>>;

/// A simulated BFD packet in transit, with the name that its session has on the receiving host.
#[derive(Debug)]
pub(super) struct BfdPacket {
    pub(super) session: String,
    pub(super) bytes: [u8; LENGTH],
}

/// Pairs the BFD sessions of all hosts. `before` is the pairing before the last reload.
pub(super) fn pair_sessions(hosts: &[&Model], before: &[BfdPeers]) -> Vec<BfdPeers> {
    let mut peers: Vec<BfdPeers> = vec![BfdPeers::new(); hosts.len()];
    let watched: Vec<HashSet<IpAddr>> = hosts.iter().copied().map(neighbor_addresses).collect();
    for (host, model) in hosts.iter().enumerate() {
        if model.bfd_instances.is_empty() {
            continue;
        }

        let mut candidates: Vec<_> =
            hosts.iter().map(|other| Candidates::new(other, &watched[host])).collect();
        for session in &model.bfd_instances {
            if peers[host].contains_key(&session.name) {
                continue;
            }

            if let Some(remote) = find_remote_end(session, &mut candidates, &watched, &peers) {
                peers[host].insert(session.name.clone(), Some((remote.host, remote.session.clone())));
                peers[remote.host].insert(remote.session, Some((host, session.name.clone())));
            } else if before.get(host).is_some_and(|ends| ends.contains_key(&session.name)) {
                peers[host].insert(session.name.clone(), None);
            }
        }
    }
    peers
}

fn neighbor_addresses(model: &Model) -> HashSet<IpAddr> {
    model.bfd_instances.iter().map(|session| session.neighbor).collect()
}

/// The other end of a BFD session.
struct RemoteEnd {
    host: usize,
    session: String,
}

/// Returns the first unpaired session that can be the other end of `session`. The slices are indexed by host number.
fn find_remote_end(
    session: &BfdInstance,
    candidates: &mut [Candidates<'_>],
    watched: &[HashSet<IpAddr>],
    peers: &[BfdPeers],
) -> Option<RemoteEnd> {
    for (host, candidates) in candidates.iter_mut().enumerate() {
        // A host that monitors the neighbor address cannot own that address. This rules out the session's own host too.
        if watched[host].contains(&session.neighbor) {
            continue;
        }
        if let Some(remote) = candidates.find(session, &peers[host]) {
            return Some(RemoteEnd { host, session: remote.name.clone() });
        }
    }
    None
}

/// Whether a BFD session is multihop, its source address if it has one, and its neighbor address. Every session is also
/// listed without the neighbor address, for a peer that has no source address to compare with it.
type Key = (bool, Option<IpAddr>, Option<IpAddr>);

/// The BFD sessions of one host that may lead to another host.
struct Candidates<'m> {
    sessions: &'m [BfdInstance],
    /// The indexes of the sessions, in configuration order.
    by_key: HashMap<Key, VecDeque<usize>>,
}

impl<'m> Candidates<'m> {
    /// Collects the sessions of `model` that may lead to a host that monitors the addresses `watched`.
    fn new(model: &'m Model, watched: &HashSet<IpAddr>) -> Self {
        let sessions = model.bfd_instances.as_slice();
        let mut by_key: HashMap<Key, VecDeque<usize>> = HashMap::new();
        for (index, session) in
            sessions.iter().enumerate().filter(|(_, one)| !watched.contains(&one.neighbor))
        {
            for neighbor in [Some(session.neighbor), None] {
                by_key.entry((session.multihop, session.source, neighbor)).or_default().push_back(index);
            }
        }
        Self { sessions, by_key }
    }

    /// Returns the first session that can be the remote end of `session` and is not in `paired`.
    fn find(&mut self, session: &BfdInstance, paired: &BfdPeers) -> Option<&'m BfdInstance> {
        let sessions = self.sessions;
        let first_with_source = |source| {
            let indexes = self.by_key.get_mut(&(session.multihop, source, session.source))?;
            while paired.contains_key(&sessions[*indexes.front()?].name) {
                indexes.pop_front();
            }
            indexes.front().copied()
        };
        let first = [Some(session.neighbor), None].into_iter().filter_map(first_with_source).min()?;
        sessions.get(first)
    }
}

/// Returns a separate interface for the BFD session at `index`, because several sessions may have the same
/// neighbor address.
pub(super) fn scope_of(index: usize) -> Scope {
    Scope { vrf: None, interface: u32::try_from(index + 1).ok().and_then(IfIndex::new) }
}
