//! Parses ARP messages and neighbor advertisements, by which other hosts claim an IP address.

use std::net::IpAddr;

use pnet::packet::icmpv6::ndp::NeighborAdvertFlags;
use vrrpd_model::units::MacAddr;

use super::neighbour::{NONCE_OPTION, ProbeMark};

/// The ICMPv6 types of neighbor discovery, and the types of its link-layer address options (RFC 4861 §4).
const SOLICITATION: u8 = 135;
const ADVERTISEMENT: u8 = 136;
const SOURCE_OPTION: u8 = 1;
const TARGET_OPTION: u8 = 2;

/// The mapping of an IP address to a link-layer address, as another host announced it by ARP or neighbor
/// advertisement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The IP address that the host announced.
    pub address: IpAddr,
    /// The link-layer address of the announcing host.
    pub mac: MacAddr,
}

/// The kind of ARP message or neighbor advertisement by which a host announced an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimKind {
    /// A gratuitous ARP request, or an unsolicited neighbour advertisement with the Override flag.
    Announcement,
    /// A gratuitous ARP reply, or an unsolicited neighbour advertisement without the Override flag. A vrrpd
    /// master sends these once all services of its VIP have started.
    Ready,
    /// An ordinary, non-gratuitous ARP or neighbor discovery message. It may come from a proxy.
    Other,
    /// An ARP probe or a neighbor solicitation. The sender asks for the address and does not claim it.
    Probe,
}

/// An address that another host announced, and the kind of message that announced it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReceivedClaim {
    /// The announced IP address and its link-layer address.
    pub claim: Claim,
    /// The kind of ARP message or neighbor advertisement that was received.
    pub kind: ClaimKind,
}

impl ReceivedClaim {
    /// Parses an ARP request or reply. Returns `None` unless it is complete and for IPv4 over Ethernet.
    pub fn from_arp(message: &[u8]) -> Option<Self> {
        let claim = claim_by_arp(message)?;
        if claim.address.is_unspecified() {
            let target: [u8; 4] = *message.get(24..)?.first_chunk()?;
            return Some(Self { claim: Claim { address: target.into(), ..claim }, kind: ClaimKind::Probe });
        }
        let is_gratuitous = message.get(14..18) == message.get(24..28);
        let kind = match message.get(6..8) {
            Some([0, 1]) if is_gratuitous => ClaimKind::Announcement,
            Some([0, 2]) if is_gratuitous => ClaimKind::Ready,
            _ => ClaimKind::Other,
        };
        Some(Self { claim, kind })
    }

    /// Parses a neighbor advertisement or solicitation. Returns `None` for other messages, or if it has no link-layer address.
    pub fn from_na(message: &[u8]) -> Option<Self> {
        if let Some(claim) = neighbor_message(message, SOLICITATION, SOURCE_OPTION) {
            return Some(Self { claim, kind: ClaimKind::Probe });
        }
        let claim = claim_by_na(message)?;
        let kind = match message.get(4)? & (NeighborAdvertFlags::Solicited | NeighborAdvertFlags::Override) {
            NeighborAdvertFlags::Override => ClaimKind::Announcement,
            0 => ClaimKind::Ready,
            _ => ClaimKind::Other,
        };
        Some(Self { claim, kind })
    }
}

/// An ARP or neighbor discovery message about an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NeighborMessage {
    /// The address and the kind of the message.
    pub received: ReceivedClaim,
    /// The mark of a probe from another vrrpd.
    pub mark: Option<ProbeMark>,
}

impl From<ReceivedClaim> for NeighborMessage {
    fn from(received: ReceivedClaim) -> Self {
        Self { received, mark: None }
    }
}

impl NeighborMessage {
    /// Parses the messages that [`ReceivedClaim::from_arp`] accepts.
    pub fn from_arp(message: &[u8]) -> Option<Self> {
        let received = ReceivedClaim::from_arp(message)?;
        let mark = match received.kind {
            ClaimKind::Probe => message.get(18..24).and_then(ProbeMark::from_bytes),
            _ => None,
        };
        Some(Self { received, mark })
    }

    /// Parses the messages that [`ReceivedClaim::from_na`] accepts.
    pub fn from_icmpv6(message: &[u8]) -> Option<Self> {
        let received = ReceivedClaim::from_na(message)?;
        let nonce = neighbor_message(message, SOLICITATION, NONCE_OPTION).map(|option| option.mac);
        Some(Self { received, mark: nonce.and_then(|nonce| ProbeMark::from_bytes(&nonce.0)) })
    }
}

/// Returns the sender's addresses from an ARP request or reply; hosts learn from both (RFC 826).
///
/// Returns `None` unless the message is complete and for IPv4 over Ethernet.
pub fn claim_by_arp(message: &[u8]) -> Option<Claim> {
    /// The first six bytes of an ARP message for IPv4 over Ethernet: hardware type, protocol type and address lengths.
    const KINDS: [u8; 6] = [0, 1, 8, 0, 6, 4];
    let (kinds, rest) = message.split_first_chunk()?;
    let (_operation, rest) = rest.split_first_chunk::<2>()?;
    let (mac, rest) = rest.split_first_chunk()?;
    let (address, _target) = rest.split_first_chunk::<4>()?;
    (*kinds == KINDS).then_some(Claim { address: (*address).into(), mac: MacAddr(*mac) })
}

/// Returns the target's addresses from an ICMPv6 neighbor advertisement (RFC 4861 §4.4).
///
/// Returns `None` for other messages, and for an advertisement without a link-layer address, which updates no
/// neighbor cache.
pub fn claim_by_na(message: &[u8]) -> Option<Claim> {
    neighbor_message(message, ADVERTISEMENT, TARGET_OPTION)
}

/// Returns the target address of an ICMPv6 message of type `kind`, with the link-layer address in its `option`.
fn neighbor_message(message: &[u8], kind: u8, option: u8) -> Option<Claim> {
    let (header, rest) = message.split_first_chunk::<8>()?;
    let (target, options) = rest.split_first_chunk::<16>()?;
    let mac = link_layer_address(options, option)?;
    (header[0] == kind).then_some(Claim { address: IpAddr::from(*target), mac })
}

fn link_layer_address(mut options: &[u8], wanted: u8) -> Option<MacAddr> {
    loop {
        let [kind, units, ..] = *options else { return None };
        // An option length of 0 must not cause an endless loop.
        let (option, rest) = options.split_at_checked(usize::from(units).max(1) * 8)?;
        if kind == wanted && units == 1 {
            return option.last_chunk().copied().map(MacAddr);
        }
        options = rest;
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use proptest::prelude::*;

    use super::*;
    use crate::packet::neighbour::{
        arp_probe, gratuitous_arp, marked_arp_probe, marked_solicitation, readiness_arp, readiness_na,
        solicitation, unsolicited_na,
    };

    const MAC: MacAddr = MacAddr([2, 0, 0, 0, 0, 7]);

    #[test]
    fn our_own_announcements_are_parsed() {
        let address = Ipv4Addr::new(10, 0, 0, 100);
        let claim = Claim { address: address.into(), mac: MAC };
        assert_eq!(claim_by_arp(&gratuitous_arp(MAC, address)[14..]), Some(claim));
        let address = "2001:db8::100".parse().unwrap();
        let claim = Claim { address: IpAddr::V6(address), mac: MAC };
        assert_eq!(claim_by_na(&unsolicited_na(MAC, address, true)[54..]), Some(claim));
    }

    #[test]
    fn announcements_readiness_and_address_resolution_are_distinguished() {
        let (v4, v6) = (Ipv4Addr::new(10, 0, 0, 100), "2001:db8::100".parse().unwrap());
        let mut reply = readiness_arp(MAC, v4);
        reply[41] = 1;
        let arp = [gratuitous_arp(MAC, v4), readiness_arp(MAC, v4), reply];
        let mut solicited = readiness_na(MAC, v6, true);
        solicited[58] |= NeighborAdvertFlags::Solicited;
        let na = [unsolicited_na(MAC, v6, true), readiness_na(MAC, v6, true), solicited];
        let expected = [ClaimKind::Announcement, ClaimKind::Ready, ClaimKind::Other];
        assert_eq!(arp.map(|frame| ReceivedClaim::from_arp(&frame[14..]).unwrap().kind), expected);
        assert_eq!(na.map(|frame| ReceivedClaim::from_na(&frame[54..]).unwrap().kind), expected);
    }

    #[test]
    fn a_probe_is_parsed_with_its_target_and_claims_nothing() {
        let (v4, v6) = (Ipv4Addr::new(10, 0, 0, 100), "2001:db8::100".parse().unwrap());
        let probe =
            |address| Some(ReceivedClaim { claim: Claim { address, mac: MAC }, kind: ClaimKind::Probe });
        assert_eq!(ReceivedClaim::from_arp(&arp_probe(MAC, v4)[14..]), probe(v4.into()));
        let frame = solicitation(MAC, "fe80::1".parse().unwrap(), v6);
        assert_eq!(ReceivedClaim::from_na(&frame[54..]), probe(IpAddr::V6(v6)));
        assert_eq!(claim_by_na(&frame[54..]), None);
    }

    #[test]
    fn a_marked_probe_differs_only_in_its_mark() {
        let (v4, v6) = (Ipv4Addr::new(10, 0, 0, 100), "2001:db8::100".parse().unwrap());
        let source = "fe80::1".parse().unwrap();
        let arp = |frame: &[u8]| NeighborMessage::from_arp(&frame[14..]).unwrap();
        let icmpv6 = |frame: &[u8]| NeighborMessage::from_icmpv6(&frame[54..]).unwrap();
        for mark in [ProbeMark::Released, ProbeMark::Held, ProbeMark::HandedOver] {
            for (probe, marked) in [
                (arp(&arp_probe(MAC, v4)), arp(&marked_arp_probe(MAC, v4, mark))),
                (icmpv6(&solicitation(MAC, source, v6)), icmpv6(&marked_solicitation(MAC, source, v6, mark))),
            ] {
                assert_eq!(probe.mark, None);
                assert_eq!(marked, NeighborMessage { mark: Some(mark), ..probe });
            }
        }
    }

    #[test]
    fn the_link_layer_address_is_found_behind_other_options() {
        let mut message = unsolicited_na(MAC, "fe80::1".parse().unwrap(), false)[54..].to_vec();
        // A nonce (RFC 3971 §5.3.2) of one unit.
        message.splice(24..24, [14, 1, 0, 0, 0, 0, 0, 0]);
        assert_eq!(claim_by_na(&message).map(|claim| claim.mac), Some(MAC));
        message.truncate(32);
        assert_eq!(claim_by_na(&message), None);
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_cause_no_panic_or_endless_loop(bytes in prop::collection::vec(any::<u8>(), 0..80)) {
            let _ = (NeighborMessage::from_arp(&bytes), NeighborMessage::from_icmpv6(&bytes));
        }
    }
}
