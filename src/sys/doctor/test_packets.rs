//! Tests the firewall with packets for VRID 0, which no instance has, that are looped back inside the host.
//!
//! A unicast instance is tested through a group too. A packet to a peer would leave the host and make connection
//! tracking accept the peer's adverts as replies, and a packet to a local address would enter through `lo`.
//!
//! Unlike a peer's adverts, the test packets pass source NAT. VRRP has no ports, so NAT can map only one source address
//! to this host's, and the kernel discards the packets from the others. The packets of peers are therefore sent first,
//! which reveals the translation, and a loss that NAT can explain is not counted against the firewall.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use vrrpd_doctor::{Check, Destination, Endpoint, EndpointTests, PeerTest, Plan, TestResult};
use vrrpd_host::random_u64;
use vrrpd_proto::packet::Datagram;

use super::conntrack::Connections;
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
    /// The distinct packets, in the order in which they are sent.
    tests: Vec<Test>,
    /// The identifier of the first test. It is random, so that concurrent runs ignore each other's packets.
    first_id: u64,
    /// The index of the next test in this round.
    next: usize,
}

struct Test {
    packet: LoopedPacket,
    /// Whether the packet has the source address of a peer.
    is_from_peer: bool,
    /// The result, once the packet has been sent.
    result: Option<TestResult>,
    /// Whether NAT is known to have changed the source address.
    is_translated: bool,
}

impl Test {
    fn has_failed(&self) -> bool {
        matches!(self.result, Some(TestResult::Dropped | TestResult::SendBlocked))
    }
}

impl<'a> TestPackets<'a> {
    pub(super) fn new(plan: &'a Plan, groups: &'a Groups<'a>, skips: &mut Skips) -> Self {
        let mut own = BTreeSet::new();
        let mut of_peers = BTreeSet::new();
        for endpoint in &plan.endpoints {
            match endpoint.source {
                Some(source) => own.extend(packet(groups, endpoint, source)),
                None => {
                    skips.add(Check::TestPacket, endpoint.interface, "there is no source address for adverts")
                }
            }
            own.extend(parent_packet(groups, endpoint));
            of_peers.extend(peers(endpoint).iter().filter_map(|peer| packet(groups, endpoint, *peer)));
        }

        let mut tests = Vec::new();
        for &packet in of_peers.difference(&own).chain(&own) {
            tests.push(Test {
                packet,
                is_from_peer: !own.contains(&packet),
                result: None,
                is_translated: false,
            });
        }
        Self { plan, groups, tests, first_id: random_u64(), next: 0 }
    }

    /// Starts a round, which repeats the packets that have not been delivered yet.
    pub(super) fn start_round(&mut self) {
        self.next = 0;
    }

    /// Sends the round's next packet. Returns `false` if none is left.
    pub(super) fn send_next(&mut self, skips: &mut Skips) -> bool {
        while let Some(Test { packet, result, .. }) = self.tests.get_mut(self.next) {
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

    /// Records a VRRP packet that a raw socket has received, if it is one of the test packets.
    pub(super) fn record(&mut self, datagram: &Datagram<'_>) {
        let Some(id) = datagram.payload.strip_prefix(&HEADER).and_then(<[u8]>::first_chunk) else { return };
        let index = usize::try_from(u64::from_be_bytes(*id).wrapping_sub(self.first_id));
        if let Some(test) = index.ok().and_then(|index| self.tests.get_mut(index)) {
            test.result = Some(TestResult::Delivered);
            test.is_translated = datagram.source != test.packet.source;
        }
    }

    /// Forgets the packets that were not received, because a raw socket has overflowed.
    pub(super) fn forget_dropped(&mut self, skips: &mut Skips) {
        for Test { packet, result, .. } in &mut self.tests {
            if result.take_if(|result| *result == TestResult::Dropped).is_some() {
                skips.add(
                    Check::TestPacket,
                    Some(packet.interface),
                    "a flood of VRRP packets overflowed the socket",
                );
            }
        }
    }

    pub(super) fn into_results(mut self) -> BTreeMap<Endpoint, EndpointTests> {
        // Reading the table can take a second, and only a failed test needs it.
        let connections = LazyCell::new(Connections::read);
        for test in self.tests.iter_mut().filter(|test| test.is_from_peer && test.has_failed()) {
            if let Some(connections) = &*connections {
                test.is_translated = connections.translates(test.packet.source, test.packet.group);
            }
        }
        let outcomes = self.outcomes();
        let result = |packet: Option<LoopedPacket>| outcomes.get(&packet?).copied();

        let mut results = BTreeMap::new();
        for endpoint in &self.plan.endpoints {
            let mut tests = EndpointTests {
                own: result(endpoint.source.and_then(|source| packet(self.groups, endpoint, source))),
                on_parent: result(parent_packet(self.groups, endpoint)),
                peers: Vec::new(),
            };
            for &peer in peers(endpoint) {
                let Some(result) = result(packet(self.groups, endpoint, peer)) else { continue };
                let is_tracked_as_reply = match result {
                    TestResult::Dropped => connections.as_ref().map(|all| all.has_destination(peer)),
                    _ => None,
                };
                tests.peers.push(PeerTest { peer, result, is_tracked_as_reply });
            }
            results.insert(endpoint.clone(), tests);
        }
        results
    }

    /// Returns the result of each packet that was sent. A failure that NAT can explain becomes `Translated`.
    fn outcomes(&self) -> BTreeMap<LoopedPacket, TestResult> {
        let translated: Vec<&Test> = self.tests.iter().filter(|test| test.is_translated).collect();
        let mut outcomes = BTreeMap::new();
        for test in &self.tests {
            let Some(mut result) = test.result else { continue };
            if test.has_failed()
                && translated.iter().any(|other| differ_only_in_source(other.packet, test.packet))
            {
                result = TestResult::Translated;
            }
            outcomes.insert(test.packet, result);
        }
        outcomes
    }
}

/// Whether source NAT can make two packets indistinguishable.
fn differ_only_in_source(first: LoopedPacket, second: LoopedPacket) -> bool {
    LoopedPacket { source: second.source, ..first } == second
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
