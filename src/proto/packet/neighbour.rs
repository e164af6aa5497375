//! Builds gratuitous ARP and unsolicited neighbor advertisements (RFC 9568 §8.1.2, §8.2.2), and duplicate
//! address probes, as unpadded Ethernet frames for a packet socket.

use std::net::{Ipv4Addr, Ipv6Addr};

use pnet::packet::arp::{ArpHardwareTypes, ArpOperation, ArpOperations, MutableArpPacket};
use pnet::packet::ethernet::{EtherType, EtherTypes, MutableEthernetPacket};
use pnet::packet::icmpv6::ndp::{
    MutableNdpOptionPacket, MutableNeighborAdvertPacket, MutableNeighborSolicitPacket, NdpOptionType,
    NdpOptionTypes, NeighborAdvertFlags,
};
use pnet::packet::icmpv6::{self, Icmpv6Types, MutableIcmpv6Packet};
use pnet::packet::ip::IpNextHeaderProtocols;
use pnet::packet::ipv6::MutableIpv6Packet;
use vrrpd_model::units::MacAddr;

/// Bytes of a gratuitous ARP frame: Ethernet 14, ARP 28.
pub const ARP_FRAME: usize = ETHERNET + 28;
/// Bytes of an unsolicited NA frame: Ethernet 14, IPv6 40, advertisement 24, one option 8.
pub const NA_FRAME: usize = ETHERNET + IPV6 + ADVERTISEMENT + OPTION;

/// The IPv6 flow label of a [`solicitation`], by which a socket filter tells it from ordinary address resolution.
pub const PROBE_FLOW_LABEL: u32 = 112;

/// The type of the Nonce option of neighbor discovery (RFC 3971 §5.3.2).
pub(super) const NONCE_OPTION: u8 = 14;

const ETHERNET: usize = 14;
const IPV6: usize = 40;
const ADVERTISEMENT: usize = 24;
const OPTION: usize = 8;

/// The IPv6 all-nodes multicast address, ff02::1.
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
const ALL_NODES_MAC: MacAddr = MacAddr([0x33, 0x33, 0, 0, 0, 1]);

/// Builds a broadcast ARP request whose sender and target are both `address`. As in keepalived, the target
/// hardware address is the broadcast address.
pub fn gratuitous_arp(mac: MacAddr, address: Ipv4Addr) -> [u8; ARP_FRAME] {
    arp_frame(mac, address, ArpOperations::Request, MacAddr::BROADCAST)
}

/// Builds a gratuitous ARP reply (RFC 5944 §4.6), with which a master announces that all services of its VIP
/// have started.
pub fn readiness_arp(mac: MacAddr, address: Ipv4Addr) -> [u8; ARP_FRAME] {
    arp_frame(mac, address, ArpOperations::Reply, mac)
}

/// Builds an ARP probe (RFC 5227 §2.1.1), which a host that has `target` answers and from which no host learns.
pub fn arp_probe(mac: MacAddr, target: Ipv4Addr) -> [u8; ARP_FRAME] {
    let mut frame = arp_frame(mac, target, ArpOperations::Request, MacAddr([0; 6]));
    let mut arp = MutableArpPacket::new(&mut frame[ETHERNET..]).expect("28 bytes are left for ARP");
    arp.set_sender_proto_addr(Ipv4Addr::UNSPECIFIED);
    frame
}

/// What a probe shows other vrrpd nodes about its sender. The mark is in a field that other hosts ignore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProbeMark {
    /// The sender has just removed the address.
    Released,
    /// The sender is a master that has the address.
    Held,
    /// The sender has just removed the address, which it had kept beyond its successor's announcement.
    HandedOver,
}

impl ProbeMark {
    /// Returns the encoding of the mark, which is a virtual MAC address of the invalid VRID 0, or one that IANA
    /// has reserved.
    const fn bytes(self) -> [u8; 6] {
        match self {
            Self::Released => [0, 0, 0x5e, 0, 1, 0],
            Self::Held => [0, 0, 0x5e, 0, 2, 0],
            Self::HandedOver => [0, 0, 0x5e, 0, 0, 0],
        }
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        [Self::Released, Self::Held, Self::HandedOver].into_iter().find(|mark| mark.bytes() == bytes)
    }
}

/// Builds an [`arp_probe`] with `mark` as its target hardware address.
pub fn marked_arp_probe(mac: MacAddr, target: Ipv4Addr, mark: ProbeMark) -> [u8; ARP_FRAME] {
    let mut frame = arp_probe(mac, target);
    let mut arp = MutableArpPacket::new(&mut frame[ETHERNET..]).expect("28 bytes are left for ARP");
    arp.set_target_hw_addr(mark.bytes().into());
    frame
}

fn arp_frame(mac: MacAddr, address: Ipv4Addr, operation: ArpOperation, target: MacAddr) -> [u8; ARP_FRAME] {
    let mut frame = [0; ARP_FRAME];
    let (ethernet, body) = frame.split_at_mut(ETHERNET);
    fill_ethernet(ethernet, MacAddr::BROADCAST, mac, EtherTypes::Arp);
    let mut arp = MutableArpPacket::new(body).expect("28 bytes are left for ARP");
    arp.set_hardware_type(ArpHardwareTypes::Ethernet);
    arp.set_protocol_type(EtherTypes::Ipv4);
    arp.set_hw_addr_len(6);
    arp.set_proto_addr_len(4);
    arp.set_operation(operation);
    arp.set_sender_hw_addr(mac.0.into());
    arp.set_sender_proto_addr(address);
    arp.set_target_hw_addr(target.0.into());
    arp.set_target_proto_addr(address);
    frame
}

/// Builds a neighbor advertisement to all nodes, with the Override flag, that maps `address` to `mac`.
///
/// `router` sets the Router flag, which states that this host forwards on the interface (RFC 4861 §4.4).
pub fn unsolicited_na(mac: MacAddr, address: Ipv6Addr, router: bool) -> [u8; NA_FRAME] {
    na_frame(mac, address, router, NeighborAdvertFlags::Override)
}

/// Builds an [`unsolicited_na`] without the Override flag, with which a master announces that all services of
/// its VIP have started.
pub fn readiness_na(mac: MacAddr, address: Ipv6Addr, router: bool) -> [u8; NA_FRAME] {
    na_frame(mac, address, router, 0)
}

fn na_frame(mac: MacAddr, address: Ipv6Addr, router: bool, flags: u8) -> [u8; NA_FRAME] {
    let mut frame = [0; NA_FRAME];
    let (ethernet, rest) = frame.split_at_mut(ETHERNET);
    let (header, message) = rest.split_at_mut(IPV6);
    fill_ethernet(ethernet, ALL_NODES_MAC, mac, EtherTypes::Ipv6);
    fill_ipv6(header, address, ALL_NODES, 0);
    let router = if router { NeighborAdvertFlags::Router } else { 0 };
    fill_advertisement(message, mac, address, flags | router);
    frame
}

/// Builds a neighbor solicitation for `target` to its solicited-node multicast address (RFC 4861 §7.2.2).
pub fn solicitation(mac: MacAddr, source: Ipv6Addr, target: Ipv6Addr) -> [u8; NA_FRAME] {
    let [.., a, b, c] = target.octets();
    let group =
        Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, u16::from_be_bytes([0xff, a]), u16::from_be_bytes([b, c]));
    let mut frame = [0; NA_FRAME];
    let (ethernet, rest) = frame.split_at_mut(ETHERNET);
    let (header, message) = rest.split_at_mut(IPV6);
    fill_ethernet(ethernet, MacAddr([0x33, 0x33, 0xff, a, b, c]), mac, EtherTypes::Ipv6);
    fill_ipv6(header, source, group, PROBE_FLOW_LABEL);
    fill_option(message, NdpOptionTypes::SourceLLAddr, mac);
    let mut packet =
        MutableNeighborSolicitPacket::new(message).expect("32 bytes are left for the solicitation");
    packet.set_icmpv6_type(Icmpv6Types::NeighborSolicit);
    packet.set_target_addr(target);
    fill_checksum(message, source, group);
    frame
}

/// Builds a [`solicitation`] with `mark` in a Nonce option.
pub fn marked_solicitation(mac: MacAddr, source: Ipv6Addr, target: Ipv6Addr, mark: ProbeMark) -> Vec<u8> {
    let mut frame = solicitation(mac, source, target).to_vec();
    frame.extend([NONCE_OPTION, 1]);
    frame.extend(mark.bytes());

    let (header, message) = frame[ETHERNET..].split_at_mut(IPV6);
    let mut ipv6 = MutableIpv6Packet::new(header).expect("40 bytes are given for IPv6");
    ipv6.set_payload_length((ADVERTISEMENT + 2 * OPTION) as u16);
    fill_checksum(message, source, ipv6.get_destination());
    frame
}

fn fill_ethernet(bytes: &mut [u8], destination: MacAddr, source: MacAddr, ether_type: EtherType) {
    let mut ethernet = MutableEthernetPacket::new(bytes).expect("14 bytes are given for Ethernet");
    ethernet.set_destination(destination.0.into());
    ethernet.set_source(source.0.into());
    ethernet.set_ethertype(ether_type);
}

fn fill_ipv6(bytes: &mut [u8], source: Ipv6Addr, destination: Ipv6Addr, flow_label: u32) {
    let mut ipv6 = MutableIpv6Packet::new(bytes).expect("40 bytes are given for IPv6");
    ipv6.set_version(6);
    ipv6.set_payload_length((ADVERTISEMENT + OPTION) as u16);
    ipv6.set_next_header(IpNextHeaderProtocols::Icmpv6);
    ipv6.set_hop_limit(255);
    ipv6.set_source(source);
    ipv6.set_destination(destination);
    ipv6.set_flow_label(flow_label);
}

fn fill_advertisement(message: &mut [u8], mac: MacAddr, address: Ipv6Addr, flags: u8) {
    fill_option(message, NdpOptionTypes::TargetLLAddr, mac);
    let mut advertisement =
        MutableNeighborAdvertPacket::new(message).expect("32 bytes are given for the advertisement");
    advertisement.set_icmpv6_type(Icmpv6Types::NeighborAdvert);
    advertisement.set_flags(flags);
    advertisement.set_target_addr(address);
    fill_checksum(message, address, ALL_NODES);
}

/// Writes the link-layer address option of a neighbor advertisement or solicitation, which have the same length.
fn fill_option(message: &mut [u8], kind: NdpOptionType, mac: MacAddr) {
    let (_, option) = message.split_at_mut(ADVERTISEMENT);
    let mut link_layer = MutableNdpOptionPacket::new(option).expect("8 bytes are left for the option");
    link_layer.set_option_type(kind);
    link_layer.set_length(1);
    link_layer.set_data(&mac.0);
}

fn fill_checksum(message: &mut [u8], source: Ipv6Addr, destination: Ipv6Addr) {
    let mut icmp = MutableIcmpv6Packet::new(message).expect("32 bytes are given for ICMPv6");
    icmp.set_checksum(icmpv6::checksum(&icmp.to_immutable(), &source, &destination));
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAC: MacAddr = MacAddr([2, 0, 0, 0, 0, 1]);
    const VMAC: MacAddr = MacAddr([0, 0, 0x5e, 0, 2, 0x33]);

    fn bytes(hex: &str) -> Vec<u8> {
        let digits: Vec<u8> = hex.chars().filter_map(|c| c.to_digit(16)).map(|d| d as u8).collect();
        digits.chunks(2).map(|pair| pair[0] << 4 | pair[1]).collect()
    }

    #[test]
    fn a_gratuitous_arp_is_keepalived_s_byte_by_byte() {
        let captured = "ffffffffffff 020000000001 0806 0001 0800 06 04 0001 020000000001 0a000064 ffffffffffff \
                        0a000064";
        assert_eq!(gratuitous_arp(MAC, Ipv4Addr::new(10, 0, 0, 100)).to_vec(), bytes(captured));
    }

    #[test]
    fn an_unsolicited_advertisement_is_keepalived_s_byte_by_byte() {
        let captured = "333300000001 020000000001 86dd 6000000000203aff fe800000000000000000000000000100 \
                        ff020000000000000000000000000001 8800559d20000000 fe800000000000000000000000000100 \
                        0201020000000001";
        let address = "fe80::100".parse().unwrap();
        assert_eq!(unsolicited_na(MAC, address, false).to_vec(), bytes(captured));
    }

    #[test]
    fn the_router_flag_and_the_addresses_enter_the_checksum() {
        let cases = [
            ("fe80::100", MAC, false, "8800559d20000000"),
            ("fe80::100", MAC, true, "8800d59ca0000000"),
            ("2001:db8::100", MAC, false, "8800f72c20000000"),
            ("2001:db8::100", MAC, true, "8800772ca0000000"),
            ("fe80::100", VMAC, false, "8800f76a20000000"),
        ];
        for (address, mac, router, captured) in cases {
            let frame = unsolicited_na(mac, address.parse().unwrap(), router);
            assert_eq!(frame[54..62].to_vec(), bytes(captured), "{address} {mac} router {router}");
        }
    }
}
