//! Tests the firewall with packets for VRID 0, which no instance has, that are looped back inside the host.
//!
//! A unicast instance is tested through a group too. A packet to a peer would leave the host and make connection
//! tracking accept the peer's adverts as replies, and a packet to a local address would enter through `lo`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use vrrpd_host::random_u64;
use vrrpd_proto::doctor::{Check, Destination, Endpoint, EndpointTests, PeerTest, Plan, TestResult};

use super::conntrack;
use super::groups::Groups;
use super::skips::Skips;
use crate::kernel::vrrp_socket::LoopedPacket;

/// The VRRP header of a test packet: a VRRPv2 advert for VRID 0, without addresses or a valid checksum. The eight bytes
/// of authentication data that follow identify the test.
const HEADER: [u8; 8] = [0x21, 0, 0, 0, 0, 1, 0, 0];

/// The test packets of one run, and their results.
pub(super) struct TestPackets<'a> {
    plan: &'a Plan,
    groups: &'a Groups<'a>,
    /// The distinct packets, sorted, each with its result once it has been sent.
    tests: Vec<(LoopedPacket, Option<TestResult>)>,
    /// The identifier of the first test. It is random, so that concurrent runs ignore each other's packets.
    first_id: u64,
    /// The index of the next test in this round.
    next: usize,
}

impl<'a> TestPackets<'a> {
    pub(super) fn new(plan: &'a Plan, groups: &'a Groups<'a>, skips: &mut Skips) -> Self {
        let mut tests = BTreeMap::new();
        for endpoint in &plan.endpoints {
            if endpoint.source.is_none() {
                skips.add(Check::TestPacket, endpoint.interface, "there is no source address for adverts");
            }
            tests.extend(parent_packet(groups, endpoint).map(|packet| (packet, None)));
            let sources = endpoint.source.iter().chain(peers(endpoint));
            tests.extend(sources.filter_map(|source| Some((packet(groups, endpoint, *source)?, None))));
        }
        Self { plan, groups, tests: tests.into_iter().collect(), first_id: random_u64(), next: 0 }
    }

    /// Starts a round, which repeats the packets that have not been delivered yet.
    pub(super) fn start_round(&mut self) {
        self.next = 0;
    }

    /// Sends the round's next packet. Returns `false` if none is left.
    pub(super) fn send_next(&mut self, skips: &mut Skips) -> bool {
        while let Some((packet, result)) = self.tests.get_mut(self.next) {
            let id = self.first_id.wrapping_add(self.next as u64);
            self.next += 1;
            if *result == Some(TestResult::Delivered) {
                continue;
            }
            match packet.send([HEADER, id.to_be_bytes()].as_flattened()) {
                Ok(()) => *result = Some(TestResult::Dropped),
                Err(error) if error.raw_os_error() == Some(libc::EPERM) => {
                    *result = Some(TestResult::SendBlocked)
                }
                Err(error) => {
                    skips.add(
                        Check::TestPacket,
                        Some(packet.interface),
                        format!("cannot send a test packet: {error}"),
                    );
                }
            }
            return true;
        }
        false
    }

    /// Records a VRRP message that a raw socket has received, if it is one of the test packets.
    pub(super) fn record(&mut self, message: &[u8]) {
        let Some(id) = message.strip_prefix(&HEADER).and_then(<[u8]>::first_chunk) else { return };
        let index = usize::try_from(u64::from_be_bytes(*id).wrapping_sub(self.first_id));
        if let Some((_, result)) = index.ok().and_then(|index| self.tests.get_mut(index)) {
            *result = Some(TestResult::Delivered);
        }
    }

    /// Forgets the packets that were not received, because a raw socket has overflowed.
    pub(super) fn forget_dropped(&mut self, skips: &mut Skips) {
        for (packet, result) in &mut self.tests {
            if result.take_if(|result| *result == TestResult::Dropped).is_some() {
                skips.add(
                    Check::TestPacket,
                    Some(packet.interface),
                    "a flood of VRRP packets overflowed the socket",
                );
            }
        }
    }

    pub(super) fn results(&self) -> BTreeMap<Endpoint, EndpointTests> {
        let mut tracked = None;
        let mut results = BTreeMap::new();
        for endpoint in &self.plan.endpoints {
            let peers = peers(endpoint).iter().filter_map(|&peer| {
                let result = self.result(packet(self.groups, endpoint, peer)?)?;
                let is_tracked_as_reply = if result == TestResult::Dropped {
                    tracked
                        .get_or_insert_with(conntrack::advert_destinations)
                        .as_ref()
                        .map(|all| all.contains(&peer))
                } else {
                    None
                };
                Some(PeerTest { peer, result, is_tracked_as_reply })
            });
            let own = endpoint.source.and_then(|source| self.result(packet(self.groups, endpoint, source)?));
            let on_parent = parent_packet(self.groups, endpoint).and_then(|packet| self.result(packet));
            results.insert(endpoint.clone(), EndpointTests { own, on_parent, peers: peers.collect() });
        }
        results
    }

    fn result(&self, wanted: LoopedPacket) -> Option<TestResult> {
        let index = self.tests.binary_search_by_key(&wanted, |(packet, _)| *packet).ok()?;
        self.tests[index].1
    }
}

/// Returns the endpoint's test packet from `source`; `None` if its group was not joined, so that it would leave the host.
fn packet(groups: &Groups<'_>, endpoint: &Endpoint, source: IpAddr) -> Option<LoopedPacket> {
    let (interface, group) = groups.of_endpoint(endpoint)?;
    Some(LoopedPacket { interface, source, group, uses_ah: endpoint.uses_ah })
}

fn parent_packet(groups: &Groups<'_>, endpoint: &Endpoint) -> Option<LoopedPacket> {
    let (interface, group) = groups.of_parent(endpoint)?;
    Some(LoopedPacket { interface, source: endpoint.source?, group, uses_ah: endpoint.uses_ah })
}

fn peers(endpoint: &Endpoint) -> &[IpAddr] {
    match &endpoint.destination {
        Destination::Peers(peers) => peers,
        Destination::Group(_) => &[],
    }
}
