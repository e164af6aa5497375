//! Finds out which hosts have each VIP: this one by its address list, and others by duplicate-address probes.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_doctor::{Check, Plan, ProbeRound, VipProbe};
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::packet::{ClaimKind, ReceivedClaim};
use vrrpd_proto::track::Interfaces;
use vrrpd_proto::vrrp::AddressProbe;

use super::probe_sockets::{MAX_ANSWERS, ProbeSockets};
use super::skips::Skips;
use super::socket::Receiver;
use crate::kernel::netlink::Requests;

/// The interfaces on which this host has each address.
type Holders = HashMap<IpAddr, Vec<IfIndex>>;

/// The probe rounds of all VIPs.
pub(super) struct VipProbes<'a> {
    interfaces: &'a Interfaces,
    /// The sockets for probes and answers; `None` if there is nothing to probe or they cannot be opened.
    sockets: Option<ProbeSockets>,
    probes: Vec<AddressProbe>,
    /// The index of the next probe in this round.
    next: usize,
    rounds: BTreeMap<VipProbe, Vec<ProbeRound>>,
    /// The interfaces that have received their own probes, and therefore also receive this host's own answers.
    reflecting: BTreeSet<IfIndex>,
}

impl<'a> VipProbes<'a> {
    pub(super) fn new(plan: &Plan, interfaces: &'a Interfaces, skips: &mut Skips) -> Self {
        let probes = probes(plan, interfaces, skips);
        let sockets = if probes.is_empty() {
            None
        } else {
            ProbeSockets::open().inspect_err(|error| skips.add_socket_error(Check::AddressProbe, error)).ok()
        };
        let rounds = plan.vips.iter().map(|vip| (*vip, Vec::new())).collect();
        Self { interfaces, sockets, probes, next: 0, rounds, reflecting: BTreeSet::new() }
    }

    pub(super) fn socket(&self) -> Option<&Receiver> {
        self.sockets.as_ref().map(ProbeSockets::receiver)
    }

    pub(super) fn start_round(&mut self, at: Duration, skips: &mut Skips) {
        let holders = self.holders(skips);
        for (vip, rounds) in &mut self.rounds {
            let held_on = holders.get(&vip.address).cloned().unwrap_or_default();
            rounds.push(ProbeRound { at, held_on, answers: Vec::new() });
        }
        self.next = 0;
    }

    /// Sends the round's next probe. Returns `false` if none is left.
    pub(super) fn send_next(&mut self, skips: &mut Skips) -> bool {
        let (Some(sockets), Some(probe)) = (&self.sockets, self.probes.get(self.next)) else {
            return false;
        };
        self.next += 1;
        if let Err(error) = sockets.send(probe) {
            skips.add(Check::AddressProbe, Some(probe.interface), format!("cannot send a probe: {error}"));
        }
        true
    }

    /// Reads a batch of answers.
    pub(super) fn read(&mut self) {
        let Some(sockets) = &self.sockets else { return };
        sockets.read(|interface, ReceivedClaim { claim, kind }| {
            let vip = VipProbe { interface, address: claim.address };
            let Some(round) = self.rounds.get_mut(&vip).and_then(|rounds| rounds.last_mut()) else { return };
            if kind == ClaimKind::Probe {
                if self.interfaces.by_index(interface).is_some_and(|link| link.mac == Some(claim.mac)) {
                    self.reflecting.insert(interface);
                }
            } else if round.answers.len() < MAX_ANSWERS && !round.answers.contains(&claim.mac) {
                round.answers.push(claim.mac);
            }
        });
    }

    /// Ends a round. A VIP that has left this host meanwhile does not count as held, because its new master may have
    /// answered.
    pub(super) fn end_round(&mut self, skips: &mut Skips) {
        let holders = self.holders(skips);
        for (vip, rounds) in &mut self.rounds {
            let Some(round) = rounds.last_mut() else { continue };
            let still_on = holders.get(&vip.address).map(Vec::as_slice).unwrap_or_default();
            round.held_on.retain(|interface| still_on.contains(interface));
            if !round.held_on.is_empty() && self.reflecting.contains(&vip.interface) {
                round.answers.retain(|mac| !self.interfaces.has_mac(*mac));
            }
        }
    }

    pub(super) fn finish(self, skips: &mut Skips) -> BTreeMap<VipProbe, Vec<ProbeRound>> {
        if self.socket().is_some_and(Receiver::has_overflowed) {
            skips.add(
                Check::AddressProbe,
                None,
                "a flood of ARP or neighbor discovery overflowed the socket",
            );
        }
        self.rounds
    }

    fn holders(&self, skips: &mut Skips) -> Holders {
        let mut holders = Holders::new();
        if self.rounds.is_empty() {
            return holders;
        }
        match Requests::new().and_then(|mut requests| requests.addresses()) {
            Ok(addresses) => {
                for held in addresses {
                    holders.entry(held.address).or_default().push(held.interface);
                }
            }
            Err(error) => {
                skips.add(Check::AddressProbe, None, format!("cannot list the local addresses: {error}"))
            }
        }
        holders
    }
}

/// Returns a probe for each VIP whose interface is up and resolves addresses.
fn probes(plan: &Plan, interfaces: &Interfaces, skips: &mut Skips) -> Vec<AddressProbe> {
    let vips: BTreeSet<IpAddr> = plan.vips.iter().map(|vip| vip.address).collect();
    let mut ipv6_sources = BTreeMap::new();
    let probe = |&VipProbe { interface, address: target }: &VipProbe| {
        let mac = interfaces.by_index(interface).filter(|link| link.up && !link.noarp)?.mac?;
        let source = match Family::of(target) {
            Family::V4 => Some(Family::V4.unspecified()),
            // A VIP as the source would update the neighbors' entries for it.
            Family::V6 => *ipv6_sources.entry(interface).or_insert_with(|| {
                interfaces.source(interface, Family::V6, |address| vips.contains(&address))
            }),
        };
        if source.is_none() {
            skips.add(Check::AddressProbe, Some(interface), "the interface has no IPv6 link-local address");
        }
        Some(AddressProbe { interface, mac, source: source?, target, mark: None })
    };
    plan.vips.iter().filter_map(probe).collect()
}
