//! The sets and rules of the netdev table that sorts the TCP segments for a VIP into this node's own and the others.
//!
//! A SYN or SYN-ACK makes a connection this node's own. The segments of any other connection are forwarded to the
//! predecessor. A draining node only drops the segments for a virtual MAC address. The VIPs are set elements that expire
//! in the kernel.

use std::net::{IpAddr, SocketAddr};

use vrrpd_model::units::{Family, IfIndex, IfName, MacAddr};

use super::connections::Connection;
use crate::kernel::nftables::{
    DataType, Expressions, Header, Message, Meta, Netdev, NetdevHook, SetKind, Table, Verdict,
};

pub(super) const FAMILIES: [Family; 2] = [Family::V4, Family::V6];

/// Limit on the connections that a node records for each address family. Forwarding stops when it is reached.
pub(super) const MAX_CONNECTIONS: u32 = 1_000_000;

/// The TTL or hop limit that marks a forwarded segment. Such a segment is never forwarded again, so none can circle
/// between the nodes. The value leaves a few hops for DNAT, and is far below that of any client's segment.
const FORWARDED_TTL: u8 = 8;

const TCP_FLAGS: u32 = 13;
const SYN: u8 = 0x02;
const RST: u8 = 0x04;
const SOURCE_PORT: u32 = 0;
const DESTINATION_PORT: u32 = 2;
const DESTINATION_MAC: u32 = 0;
const SOURCE_MAC: u32 = 6;

/// The sets of one address family.
#[derive(Clone, Copy, Debug)]
pub(super) enum Set {
    /// The VIPs whose connections are recorded.
    Vips,
    /// The addresses and ports of virtual servers.
    Balanced,
    /// This node's connections.
    Own,
    /// The VIPs of which a connection could not be recorded. All their segments are accepted.
    Overflow,
    /// The MAC address to which the unknown segments for a VIP are forwarded.
    Predecessors,
    /// The VIPs whose segments are dropped if they are sent to a virtual MAC address.
    Draining,
}

impl Set {
    pub(super) fn name(self, family: Family) -> String {
        let name = match self {
            Self::Vips => "vips",
            Self::Balanced => "virtual_servers",
            Self::Own => "own_connections",
            Self::Overflow => "overflow",
            Self::Predecessors => "predecessors",
            Self::Draining => "draining",
        };
        format!("{name}_{}", Layout::of(family).suffix)
    }
}

/// An interface on which segments arrive.
#[derive(Clone, Copy)]
pub(super) struct Device<'a> {
    pub(super) name: &'a IfName,
    pub(super) index: IfIndex,
    pub(super) mac: MacAddr,
}

/// The fields of an IPv4 or IPv6 header.
#[derive(Clone, Copy)]
struct Layout {
    suffix: &'static str,
    ether_type: u16,
    address: DataType,
    source: u32,
    destination: u32,
    ttl: u32,
}

impl Layout {
    fn of(family: Family) -> Self {
        match family {
            Family::V4 => Self {
                suffix: "ipv4",
                ether_type: libc::ETH_P_IP as u16,
                address: DataType::IPV4_ADDRESS,
                source: 12,
                destination: 16,
                ttl: 8,
            },
            Family::V6 => Self {
                suffix: "ipv6",
                ether_type: libc::ETH_P_IPV6 as u16,
                address: DataType::IPV6_ADDRESS,
                source: 8,
                destination: 24,
                ttl: 7,
            },
        }
    }

    /// Starts a rule for the TCP segments of this address family. `nft` needs these matches to print the rule.
    fn segments(self) -> Expressions {
        let packets = Expressions::default().load_meta(Meta::EtherType).is(&self.ether_type.to_be_bytes());
        packets.load_meta(Meta::Protocol).is(&[libc::IPPROTO_TCP as u8])
    }

    fn load_destination(self, rule: Expressions) -> Expressions {
        rule.load(Header::Network, self.destination, self.address.bytes)
    }

    /// Loads the key of [`Set::Own`]: the remote address and port, and then the local ones.
    fn load_connection(self, rule: Expressions, hook: NetdevHook) -> Expressions {
        let source = (self.source, SOURCE_PORT);
        let destination = (self.destination, DESTINATION_PORT);
        let ((remote, remote_port), (local, local_port)) = match hook {
            NetdevHook::Ingress => (source, destination),
            NetdevHook::Egress => (destination, source),
        };

        let length = self.address.bytes;
        rule.load(Header::Network, remote, length)
            .append(length, Header::Transport, remote_port, 2)
            .append(length + 4, Header::Network, local, length)
            .append(2 * length + 4, Header::Transport, local_port, 2)
    }
}

/// Creates the empty sets of both address families.
pub(super) fn sets(table: Table<'_, Netdev>) -> Vec<Message> {
    let mut messages = Vec::new();
    for family in FAMILIES {
        let address = Layout::of(family).address;
        let endpoint = DataType::concatenated(&[address, DataType::PORT]);
        let connection = DataType::concatenated(&[address, DataType::PORT, address, DataType::PORT]);
        let dynamic = SetKind::Dynamic { size: MAX_CONNECTIONS };
        let definitions = [
            (Set::Vips, address, SetKind::Expiring),
            (Set::Balanced, endpoint, SetKind::Expiring),
            (Set::Own, connection, dynamic),
            (Set::Overflow, address, SetKind::Dynamic { size: u16::MAX.into() }),
            (Set::Predecessors, address, SetKind::ExpiringMap(DataType::MAC_ADDRESS)),
            (Set::Draining, address, SetKind::Expiring),
        ];
        for (set, key, kind) in definitions {
            let id = messages.len() as u32 + 1;
            messages.push(table.changing_set(id, &set.name(family), key, kind));
        }
    }
    messages
}

/// Creates the chains that sort the segments which arrive on `device`.
pub(super) fn ingress_chains(table: Table<'_, Netdev>, device: Device<'_>) -> Vec<Message> {
    let base = format!("in_{}", device.name);
    let mut messages = vec![table.device_chain(&base, NetdevHook::Ingress, device.name)];
    for family in FAMILIES {
        let layout = Layout::of(family);
        let chain = format!("{}_{}", layout.suffix, device.name);
        messages.push(table.chain(&chain));
        messages.extend(sorting_rules(family, device).iter().map(|rule| table.rule(&chain, rule)));

        let to_vip = layout.load_destination(layout.segments()).looked_up_in(&Set::Vips.name(family));
        messages.push(table.rule(&base, &to_vip.verdict(Verdict::Goto(&chain))));
        messages.push(table.rule(&base, &drop_misdirected(family, device, layout.segments())));
    }
    messages
}

fn sorting_rules(family: Family, device: Device<'_>) -> [Expressions; 7] {
    let layout = Layout::of(family);
    let name = |set: Set| set.name(family);
    let vip = || layout.load_destination(layout.segments());
    let syn = || layout.segments().load(Header::Transport, TCP_FLAGS, 1).mask(&[SYN]).is(&[SYN]);

    let own = layout.load_connection(layout.segments(), NetdevHook::Ingress).looked_up_in(&name(Set::Own));
    let balanced = vip()
        .append(layout.address.bytes, Header::Transport, DESTINATION_PORT, 2)
        .looked_up_in(&name(Set::Balanced));
    let recorded = layout.load_connection(syn(), NetdevHook::Ingress).added_to(&name(Set::Own));
    let unrecorded = layout.load_destination(syn()).added_to(&name(Set::Overflow));
    [
        // Most segments match this rule, which spares them the other lookups.
        own.verdict(Verdict::Accept),
        vip().looked_up_in(&name(Set::Overflow)).verdict(Verdict::Accept),
        balanced.verdict(Verdict::Accept),
        recorded.verdict(Verdict::Accept),
        unrecorded.verdict(Verdict::Accept),
        forwarding_rule(family, device),
        drop_misdirected(family, device, unknown_segments(family)),
    ]
}

/// Matches the segments that are not of this node's connections, and have not been forwarded before. A fragment without
/// a TCP header does not match.
fn unknown_segments(family: Family) -> Expressions {
    let layout = Layout::of(family);
    let unknown =
        layout.load_connection(layout.segments(), NetdevHook::Ingress).absent_from(&Set::Own.name(family));
    unknown.load(Header::Network, layout.ttl, 1).exceeds(&[FORWARDED_TTL])
}

/// Precedes any use of a MAC address. Without this match, `nft list ruleset` prints a rule that `nft` cannot load again.
fn on_ethernet(rule: Expressions) -> Expressions {
    rule.load_meta(Meta::InType).is(&libc::ARPHRD_ETHER.to_ne_bytes())
}

/// Completes a rule so that it drops the `segments` for a draining VIP that are not sent to the interface's own address.
fn drop_misdirected(family: Family, device: Device<'_>, segments: Expressions) -> Expressions {
    let draining = Layout::of(family).load_destination(segments).looked_up_in(&Set::Draining.name(family));
    on_ethernet(draining)
        .load(Header::Link, DESTINATION_MAC, 6)
        .differs_from(&device.mac.0)
        .verdict(Verdict::Drop)
}

fn forwarding_rule(family: Family, device: Device<'_>) -> Expressions {
    /// The offset of the IPv4 header's checksum, which covers the TTL and the protocol as one 16-bit word.
    const CHECKSUM: u32 = 10;

    let layout = Layout::of(family);
    let addressed = layout
        .load_destination(on_ethernet(unknown_segments(family)))
        .mapped_by(&Set::Predecessors.name(family))
        .store(Header::Link, DESTINATION_MAC, 6)
        .load_constant(&device.mac.0)
        .store(Header::Link, SOURCE_MAC, 6);
    let marked = match family {
        Family::V4 => addressed
            .load(Header::Network, layout.ttl, 2)
            .mask_and_set(&[0, 0xff], &[FORWARDED_TTL, 0])
            .store_with_checksum(layout.ttl, 2, CHECKSUM),
        Family::V6 => addressed.load_constant(&[FORWARDED_TTL]).store(Header::Network, layout.ttl, 1),
    };
    marked.load_constant(&device.index.get().to_ne_bytes()).forward()
}

/// Creates the chain that makes a connection this node's own when it sends a segment other than a reset. A NAT gateway
/// continues its predecessor's connections in that way, and must then receive the replies. It needs Linux 5.16.
pub(super) fn egress_chain(table: Table<'_, Netdev>, device: Device<'_>) -> Vec<Message> {
    let chain = format!("out_{}", device.name);
    let mut messages = vec![table.device_chain(&chain, NetdevHook::Egress, device.name)];
    for family in FAMILIES {
        let layout = Layout::of(family);
        let from_vip = layout
            .segments()
            .load(Header::Network, layout.source, layout.address.bytes)
            .looked_up_in(&Set::Vips.name(family));
        let sent = from_vip.load(Header::Transport, TCP_FLAGS, 1).mask(&[RST]).is(&[0]);
        let recorded = layout.load_connection(sent, NetdevHook::Egress).added_to(&Set::Own.name(family));
        messages.push(table.rule(&chain, &recorded));
    }
    messages
}

pub(super) fn address_key(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

/// Each field of a concatenated key is padded to four bytes.
pub(super) fn endpoint_key(endpoint: SocketAddr) -> Vec<u8> {
    [&address_key(endpoint.ip())[..], &endpoint.port().to_be_bytes(), &[0, 0]].concat()
}

pub(super) fn connection_key(connection: &Connection) -> Vec<u8> {
    [endpoint_key(connection.remote), endpoint_key(connection.local)].concat()
}
