//! Resolves the unicast peers, and the senders of unicast adverts, to MAC addresses.
//!
//! The kernel's neighbor cache cannot replace the probes, because a backup sends nothing to its peers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use vrrpd_doctor::{AdvertLog, Destination, Peer, Plan, Resolution};
use vrrpd_model::units::{Family, IfIndex, MacAddr};
use vrrpd_proto::packet::{ClaimKind, ReceivedClaim};
use vrrpd_proto::track::Interfaces;
use vrrpd_proto::vrrp::AddressProbe;

use super::probe_sockets::{MAX_ANSWERS, ProbeSockets};
use super::routes::{self, NextHop};
use super::socket::Receiver;

/// Maximum number of senders that are probed, so that a flood of adverts causes no flood of probes.
const MAX_SENDERS: usize = 256;

/// The probes of all peers. A peer that cannot be probed gets no result.
pub(super) struct PeerProbes<'a> {
    interfaces: &'a Interfaces,
    vips: BTreeSet<IpAddr>,
    sockets: ProbeSockets,
    /// The route to each peer; `None` if it has not been possible to look it up.
    next_hops: BTreeMap<Peer, Option<NextHop>>,
    sender_count: usize,
    /// The probes that remain to be sent in this round.
    pending: Vec<AddressProbe>,
    /// The answers for each address to which a probe has been sent.
    answers: BTreeMap<(IfIndex, IpAddr), Vec<MacAddr>>,
}

impl<'a> PeerProbes<'a> {
    /// Returns `None` if no instance uses unicast, or if the sockets cannot be opened, which the other checks report.
    pub(super) fn new(plan: &Plan, interfaces: &'a Interfaces) -> Option<Self> {
        let mut next_hops = BTreeMap::new();
        for endpoint in &plan.endpoints {
            let Destination::Peers(peers) = &endpoint.destination else { continue };
            let source = endpoint.source.filter(|source| interfaces.holding(*source).is_some());
            for peer in peers.iter().map(|address| endpoint.peer(*address)) {
                next_hops.entry(peer).or_insert_with(|| routes::next_hop(peer, source, interfaces));
            }
        }
        if next_hops.is_empty() {
            return None;
        }

        Some(Self {
            interfaces,
            vips: plan.vips.iter().map(|vip| vip.address).collect(),
            sockets: ProbeSockets::open().ok()?,
            next_hops,
            sender_count: 0,
            pending: Vec::new(),
            answers: BTreeMap::new(),
        })
    }

    pub(super) fn socket(&self) -> &Receiver {
        self.sockets.receiver()
    }

    /// Starts a round, which includes the senders of the unicast adverts that have `arrived` so far.
    pub(super) fn start_round(&mut self, arrived: &AdvertLog) {
        for (advert, _) in arrived.iter().filter(|(advert, _)| !advert.destination.is_multicast()) {
            let sender = Peer::sender_of(advert);
            if self.sender_count < MAX_SENDERS && !self.next_hops.contains_key(&sender) {
                self.sender_count += 1;
                self.next_hops.insert(sender, routes::next_hop(sender, None, self.interfaces));
            }
        }

        self.pending.clear();
        for (peer, next_hop) in &self.next_hops {
            if let Some(NextHop::OnLink(interface)) = *next_hop {
                self.pending.extend(self.probe(interface, peer.address));
            }
        }
    }

    /// Sends the round's next probe. Returns `false` if none is left.
    pub(super) fn send_next(&mut self) -> bool {
        let Some(probe) = self.pending.pop() else { return false };
        if self.sockets.send(&probe).is_ok() {
            self.answers.entry((probe.interface, probe.target)).or_default();
        }
        true
    }

    /// Reads a batch of answers.
    pub(super) fn read(&mut self) {
        self.sockets.read(|interface, ReceivedClaim { claim, kind }| {
            if kind != ClaimKind::Probe
                && let Some(macs) = self.answers.get_mut(&(interface, claim.address))
                && macs.len() < MAX_ANSWERS
                && !macs.contains(&claim.mac)
            {
                macs.push(claim.mac);
            }
        });
    }

    pub(super) fn finish(self) -> BTreeMap<Peer, Resolution> {
        if self.socket().has_overflowed() {
            return BTreeMap::new();
        }

        let mut resolutions = BTreeMap::new();
        for (peer, next_hop) in &self.next_hops {
            if let Some(resolution) = next_hop.and_then(|next_hop| self.resolution(peer.address, next_hop)) {
                resolutions.insert(*peer, resolution);
            }
        }
        resolutions
    }

    fn resolution(&self, address: IpAddr, next_hop: NextHop) -> Option<Resolution> {
        let interface = match next_hop {
            NextHop::Missing => return Some(Resolution::NoRoute),
            NextHop::Indirect => return None,
            NextHop::OnLink(interface) => interface,
        };
        let macs = self.answers.get(&(interface, address))?.clone();
        Some(if macs.is_empty() { Resolution::Unanswered } else { Resolution::Answered { interface, macs } })
    }

    fn probe(&self, interface: IfIndex, target: IpAddr) -> Option<AddressProbe> {
        let mac = self.interfaces.by_index(interface).filter(|link| link.up && !link.noarp)?.mac?;
        let source = match Family::of(target) {
            Family::V4 => Family::V4.unspecified(),
            // A VIP as the source would update the peer's entry for it.
            Family::V6 => {
                self.interfaces.source(interface, Family::V6, |address| self.vips.contains(&address))?
            }
        };
        Some(AddressProbe { interface, mac, source, target, mark: None })
    }
}
