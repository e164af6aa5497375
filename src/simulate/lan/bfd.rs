//! Pairs the BFD sessions of the simulated hosts. Both ends run the real BFD state machine.

use std::collections::BTreeMap;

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
    let mut all: Vec<BfdPeers> = vec![BfdPeers::new(); hosts.len()];
    for (host, one) in hosts.iter().enumerate() {
        for session in &one.bfd_instances {
            if all[host].contains_key(&session.name) {
                continue;
            }
            let others = hosts.iter().enumerate().filter(|(other, _)| *other != host);
            let mut others =
                others.flat_map(|(other, of)| of.bfd_instances.iter().map(move |it| (other, of, it)));
            let fits = |(other, of, theirs): &(usize, &&Model, &BfdInstance)| {
                !all[*other].contains_key(&theirs.name)
                    && session.multihop == theirs.multihop
                    && leads_to(session, of, theirs)
                    && leads_to(theirs, one, session)
            };
            if let Some((other, _, theirs)) = others.find(fits) {
                all[host].insert(session.name.clone(), Some((other, theirs.name.clone())));
                all[other].insert(theirs.name.clone(), Some((host, session.name.clone())));
            } else if before.get(host).is_some_and(|ends| ends.contains_key(&session.name)) {
                all[host].insert(session.name.clone(), None);
            }
        }
    }
    all
}

/// Whether BFD session `other`, on the host with configuration `model`, can be the remote end of session `one`. A host
/// that monitors the neighbor address of `one` cannot own that address, so it is ruled out.
fn leads_to(one: &BfdInstance, model: &Model, other: &BfdInstance) -> bool {
    let watches = model.bfd_instances.iter().any(|session| session.neighbor == one.neighbor);
    !watches && other.source.is_none_or(|source| source == one.neighbor)
}

/// Returns a separate interface for the BFD session at `index`, because several sessions may have the same
/// neighbor address.
pub(super) fn scope_of(index: usize) -> Scope {
    Scope { vrf: None, interface: u32::try_from(index + 1).ok().and_then(IfIndex::new) }
}
