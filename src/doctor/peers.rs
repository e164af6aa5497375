//! Compares an instance's `unicast_peer` list with the masters that advertise, and with the hosts that exist.

use std::net::IpAddr;

use vrrpd_model::config::{Authentication, HmacMode, Transport};
use vrrpd_proto::track::Interfaces;

use super::adverts::FlowKey;
use super::code::Code;
use super::observation::{Observation, Resolution};
use super::plan::{Destination, Peer};
use super::report::{Finding, MAX_LISTED, bounded};
use super::target::Target;

/// The entries of `unicast_peer`, without this host's own addresses. A multicast instance has none.
pub(super) struct Peers<'a> {
    target: &'a Target<'a>,
    observation: &'a Observation,
    listed: Vec<IpAddr>,
}

impl<'a> Peers<'a> {
    pub(super) fn new(target: &'a Target<'a>, interfaces: &Interfaces, observation: &'a Observation) -> Self {
        let mut listed = match &target.endpoint.destination {
            Destination::Peers(peers) => peers.clone(),
            Destination::Group(_) => Vec::new(),
        };
        listed.retain(|peer| interfaces.holding(*peer).is_none());
        Self { target, observation, listed }
    }

    /// Whether this is a unicast instance that does not list `address`.
    pub(super) fn lacks_address(&self, address: IpAddr) -> bool {
        !self.target.is_multicast() && !self.listed.contains(&address)
    }

    /// Whether the list is known to lack the node that sent an advert. A node may be listed under another address.
    pub(super) fn lacks_node(&self, advert: &FlowKey) -> bool {
        self.lacks_address(advert.source)
            && (self.rejects_other_senders()
                || self.listed.iter().all(|peer| self.is_other_host(*peer, advert)))
    }

    /// Returns a finding for each sender of `adverts` that the list lacks.
    pub(super) fn findings<'k>(&self, adverts: impl Iterator<Item = &'k FlowKey>) -> Vec<Finding> {
        bounded(adverts.filter(|advert| self.lacks_node(advert)).map(|advert| self.describe(advert.source)))
    }

    /// Returns a note for each peer that cannot be reached. That is no finding, because the peer may be switched off.
    pub(super) fn unreachable_notes(&self) -> Vec<String> {
        let note = |peer: &IpAddr| match self.resolution(*peer)? {
            Resolution::NoRoute => {
                Some(format!("this host has no route to the peer {peer}; add one, or correct `unicast_peer`"))
            }
            Resolution::Unanswered => Some(format!(
                "the peer {peer} does not answer {}; unless it is switched off, correct `unicast_peer`",
                if peer.is_ipv4() { "ARP requests" } else { "neighbor solicitations" }
            )),
            Resolution::Answered { .. } => None,
        };
        self.listed.iter().filter_map(note).take(MAX_LISTED).collect()
    }

    fn rejects_other_senders(&self) -> bool {
        let settings = self.target.settings;
        matches!(&settings.transport, Transport::Unicast(unicast) if unicast.check_source)
            || matches!(&settings.authentication, Authentication::Hmac(hmac) if hmac.mode == HmacMode::Enforce)
    }

    /// Whether `peer` is known not to be an address of the sender of `advert`. Behind a router, that cannot be known.
    fn is_other_host(&self, peer: IpAddr, advert: &FlowKey) -> bool {
        match self.resolution(peer) {
            None => false,
            Some(Resolution::NoRoute | Resolution::Unanswered) => true,
            Some(Resolution::Answered { interface, macs }) => {
                let Some(Resolution::Answered { macs: of_sender, .. }) =
                    self.observation.peers.get(&Peer::sender_of(advert))
                else {
                    return false;
                };
                *interface == advert.interface && !macs.iter().any(|mac| of_sender.contains(mac))
            }
        }
    }

    fn resolution(&self, peer: IpAddr) -> Option<&Resolution> {
        self.observation.peers.get(&self.target.endpoint.peer(peer))
    }

    fn describe(&self, master: IpAddr) -> Finding {
        let message = format!("`unicast_peer` lacks {master}, which advertises as MASTER");
        let effect = if self.rejects_other_senders() {
            "this node rejects the adverts from that address, which causes a split brain"
        } else {
            "that node does not receive this node's adverts, so a takeover by this node causes a split brain"
        };

        let mut notes =
            vec![effect.to_owned(), format!("add {master} to `unicast_peer` on this node, and reload")];
        notes.extend(self.unreachable_notes());
        Finding { notes, ..Finding::new(Code::MasterNotInPeers, message) }
    }
}
