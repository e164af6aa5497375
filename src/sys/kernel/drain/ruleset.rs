//! The sets and rules of the netdev table that sorts the TCP segments for a VIP into this node's own and the others.
//!
//! A SYN or SYN-ACK makes a connection this node's own. The segments of any other connection are forwarded to the
//! predecessor, which also gets a copy of each ICMP message about the path MTU. The VIPs are set elements that expire in the
//! kernel.
//!
//! No rule can tell when a connection has ended. The rules therefore record each connection in two sets, and look in both.
//! The sets are replaced by empty ones in turn, each after the open connections have been added to the other.

use std::net::{IpAddr, SocketAddr};

use rustc_hash::FxHashSet;
use vrrpd_model::units::{Family, IfIndex, IfName, MacAddr};

use super::connection::Connection;
use crate::kernel::nftables::fields::{
    RST, SYN, TCP_DESTINATION_PORT, TCP_FLAGS, TCP_SOURCE_PORT, destination_offset, source_offset,
};
use crate::kernel::nftables::{
    DataType, Expressions, Header, Message, Meta, Netdev, NetdevHook, SetKind, Table, Verdict,
};
use crate::kernel::sys::ether_type;

pub(super) const FAMILIES: [Family; 2] = [Family::V4, Family::V6];

/// Limit on the connections in one set. Forwarding stops when it is reached.
pub(super) const MAX_CONNECTIONS: u32 = 1_000_000;

/// The TTL or hop limit that marks a forwarded segment. Such a segment is never forwarded again, so none can circle
/// between the nodes. The value leaves a few hops for DNAT, and is far below that of any client's segment.
pub(super) const FORWARDED_TTL: u8 = 8;

/// The rules refer to the sets by name, so all sets can have the same ID.
const SET_ID: u32 = 1;

const DESTINATION_MAC: u32 = 0;
const SOURCE_MAC: u32 = 6;

/// The sets of one address family.
#[derive(Clone, Copy, Debug)]
pub(super) enum Set {
    /// The addresses and ports of virtual servers.
    Balanced,
    /// This node's connections. 2.0.0 knows only the first of the two sets.
    Own,
    OwnCopy,
    /// The VIPs of which a connection could not be recorded. All their segments are accepted.
    Overflow,
    /// The VIPs whose unknown segments are dropped, because the predecessor is not known or has yet to confirm its drain, or
    /// because this node has yet to record its earlier connections.
    Unconfirmed,
    /// The MAC address to which the unknown segments for a VIP are forwarded.
    Predecessors,
}

/// The two sets of this node's connections.
pub(super) const OWN_SETS: [Set; 2] = [Set::Own, Set::OwnCopy];
/// The name of the set of all predecessors' MAC addresses.
pub(super) const PREDECESSOR_MACS: &str = "predecessor_macs";

impl Set {
    pub(super) fn name(self, family: Family) -> String {
        let name = match self {
            Self::Balanced => "virtual_servers",
            Self::Own => "own_connections",
            Self::OwnCopy => "own_connections_copy",
            Self::Overflow => "overflow",
            Self::Unconfirmed => "unconfirmed",
            Self::Predecessors => "predecessors",
        };
        format!("{name}_{}", Layout::of(family).suffix)
    }
}

/// Returns the name of the set of the VIPs whose connections are recorded on an interface. The predecessor would not accept
/// a segment for a VIP of another interface.
pub(super) fn vips_set(family: Family, device: &str) -> String {
    format!("vips_{}_{device}", Layout::of(family).suffix)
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
    family: Family,
    address: DataType,
    source: u32,
    destination: u32,
    ttl: u32,
    icmp_protocol: u8,
    /// The start of the ICMP message "fragmentation needed" or "packet too big".
    too_big: &'static [u8],
}

impl Layout {
    fn of(family: Family) -> Self {
        match family {
            Family::V4 => Self {
                suffix: "ipv4",
                family,
                address: DataType::IPV4_ADDRESS,
                source: source_offset(Family::V4),
                destination: destination_offset(Family::V4),
                ttl: 8,
                icmp_protocol: libc::IPPROTO_ICMP as u8,
                too_big: &[3, 4],
            },
            Family::V6 => Self {
                suffix: "ipv6",
                family,
                address: DataType::IPV6_ADDRESS,
                source: source_offset(Family::V6),
                destination: destination_offset(Family::V6),
                ttl: 7,
                icmp_protocol: libc::IPPROTO_ICMPV6 as u8,
                too_big: &[2],
            },
        }
    }

    /// Starts a rule for the packets of this address family and `protocol`. `nft` needs these matches to print the rule.
    fn packets(self, protocol: u8) -> Expressions {
        let packets =
            Expressions::default().load_meta(Meta::EtherType).is(&ether_type(self.family).to_be_bytes());
        packets.load_meta(Meta::Protocol).is(&[protocol])
    }

    fn segments(self) -> Expressions {
        self.packets(libc::IPPROTO_TCP as u8)
    }

    fn load_destination(self, rule: Expressions) -> Expressions {
        rule.load(Header::Network, self.destination, self.address.bytes)
    }

    /// Loads the key of [`Set::Own`]: the remote address and port, and then the local ones.
    fn load_connection(self, rule: Expressions, hook: NetdevHook) -> Expressions {
        let source = (self.source, TCP_SOURCE_PORT);
        let destination = (self.destination, TCP_DESTINATION_PORT);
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

    /// Adds the packet's connection to both [`OWN_SETS`]. The rule does not match if one of them is full.
    fn record(self, mut rule: Expressions, hook: NetdevHook) -> Expressions {
        for set in OWN_SETS {
            rule = self.load_connection(rule, hook).added_to(&set.name(self.family));
        }
        rule
    }
}

/// Creates those of the sets that all interfaces share which do not exist.
pub(super) fn sets(table: Table<'_, Netdev>) -> Vec<Message> {
    let mut messages =
        vec![table.changing_set(SET_ID, PREDECESSOR_MACS, DataType::MAC_ADDRESS, SetKind::Expiring)];
    for family in FAMILIES {
        let address = Layout::of(family).address;
        let endpoint = DataType::concatenated(&[address, DataType::PORT]);
        let connection = DataType::concatenated(&[address, DataType::PORT, address, DataType::PORT]);
        let dynamic = SetKind::Dynamic { size: MAX_CONNECTIONS };
        let definitions = [
            (Set::Balanced, endpoint, SetKind::Expiring),
            (Set::Own, connection, dynamic),
            (Set::OwnCopy, connection, dynamic),
            (Set::Overflow, address, SetKind::Dynamic { size: u16::MAX.into() }),
            (Set::Unconfirmed, address, SetKind::Expiring),
            (Set::Predecessors, address, SetKind::ExpiringMap(DataType::MAC_ADDRESS)),
        ];
        for (set, key, kind) in definitions {
            messages.push(table.changing_set(SET_ID, &set.name(family), key, kind));
        }
    }
    messages
}

/// Returns the name of the chain that sorts the segments of one address family which arrive on `device`.
fn sorting_chain(family: Family, device: &str) -> String {
    format!("{}_{device}", Layout::of(family).suffix)
}

fn egress_chain_name(device: &str) -> String {
    format!("out_{device}")
}

/// Whether the rules of the chain with this name use the [`OWN_SETS`].
pub(super) fn uses_own_sets(chain: &str) -> bool {
    !chain.starts_with("in_")
}

/// Creates the sets and chains for the segments which arrive on `device`. [`sorting_rules`] must follow.
pub(super) fn ingress_chains(table: Table<'_, Netdev>, device: Device<'_>) -> Vec<Message> {
    let base = format!("in_{}", device.name);
    let mut messages = vec![table.device_chain(&base, NetdevHook::Ingress, device.name)];
    for family in FAMILIES {
        let layout = Layout::of(family);
        let vips = vips_set(family, device.name.as_str());
        messages.push(table.changing_set(SET_ID, &vips, layout.address, SetKind::Expiring));

        let chain = sorting_chain(family, device.name.as_str());
        messages.push(table.chain(&chain));
        let to_vip = layout.load_destination(layout.segments()).looked_up_in(&vips);
        messages.push(table.rule(&base, &to_vip.verdict(Verdict::Goto(&chain))));
        messages.push(table.rule(&base, &path_mtu_rule(family, device)));
    }
    messages
}

/// Fills the empty chains that sort the segments which arrive on `device`.
pub(super) fn sorting_rules(table: Table<'_, Netdev>, device: Device<'_>) -> Vec<Message> {
    let mut messages = Vec::new();
    for family in FAMILIES {
        let chain = sorting_chain(family, device.name.as_str());
        messages.extend(rules_of_family(family, device).iter().map(|rule| table.rule(&chain, rule)));
    }
    messages
}

fn rules_of_family(family: Family, device: Device<'_>) -> [Expressions; 9] {
    let layout = Layout::of(family);
    let name = |set: Set| set.name(family);
    let syn = || layout.segments().load(Header::Transport, TCP_FLAGS, 1).mask(&[SYN]).is(&[SYN]);
    let connection = |rule| layout.load_connection(rule, NetdevHook::Ingress);
    let endpoint = |rule| {
        layout.load_destination(rule).append(layout.address.bytes, Header::Transport, TCP_DESTINATION_PORT, 2)
    };

    // A switch that floods a frame for the predecessor also sends it here.
    let flooded = on_ethernet(syn()).load(Header::Link, DESTINATION_MAC, 6).looked_up_in(PREDECESSOR_MACS);
    let recorded = layout.record(endpoint(syn()).absent_from(&name(Set::Balanced)), NetdevHook::Ingress);
    let unrecorded = layout.load_destination(syn()).added_to(&name(Set::Overflow));
    // A fragment without a TCP header matches neither a lookup nor this.
    let unknown = || connection(layout.segments()).absent_from(&name(Set::Own));
    [
        flooded.verdict(Verdict::Accept),
        // This precedes the lookups, because only the older set may have an earlier connection from the same port.
        recorded.counter().verdict(Verdict::Accept),
        connection(layout.segments()).looked_up_in(&name(Set::Own)).verdict(Verdict::Accept),
        connection(layout.segments()).looked_up_in(&name(Set::OwnCopy)).verdict(Verdict::Accept),
        layout
            .load_destination(layout.segments())
            .looked_up_in(&name(Set::Overflow))
            .verdict(Verdict::Accept),
        endpoint(layout.segments()).looked_up_in(&name(Set::Balanced)).verdict(Verdict::Accept),
        unrecorded.verdict(Verdict::Accept),
        layout.load_destination(unknown()).looked_up_in(&name(Set::Unconfirmed)).verdict(Verdict::Drop),
        address_to_predecessor(family, device, on_ethernet(unknown())).forward(),
    ]
}

/// Sends the predecessor a copy of an ICMP message about the path MTU, which may concern a connection of either node.
fn path_mtu_rule(family: Family, device: Device<'_>) -> Expressions {
    let layout = Layout::of(family);
    let length = layout.too_big.len() as u32;
    let too_big = layout.packets(layout.icmp_protocol).load(Header::Transport, 0, length).is(layout.too_big);
    let to_vip = layout.load_destination(too_big).looked_up_in(&vips_set(family, device.name.as_str()));

    // The destination MAC address decides afterwards whether a VMAC interface receives the message.
    let saved = on_ethernet(to_vip).save(Header::Link, DESTINATION_MAC, 6);
    address_to_predecessor(family, device, saved).forward_copy().restore(Header::Link, DESTINATION_MAC, 6)
}

/// Precedes any use of a MAC address. Without this match, `nft list ruleset` prints a rule that `nft` cannot load again.
fn on_ethernet(rule: Expressions) -> Expressions {
    rule.load_meta(Meta::InType).is(&libc::ARPHRD_ETHER.to_ne_bytes())
}

/// Addresses those of the `packets` to the predecessor that have not been forwarded before, and loads the interface.
fn address_to_predecessor(family: Family, device: Device<'_>, packets: Expressions) -> Expressions {
    /// The offset of the IPv4 header's checksum, which covers the TTL and the protocol as one 16-bit word.
    const CHECKSUM: u32 = 10;

    let layout = Layout::of(family);
    let addressed = layout
        .load_destination(packets.load(Header::Network, layout.ttl, 1).exceeds(&[FORWARDED_TTL]))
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
    marked.load_constant(&device.index.get().to_ne_bytes())
}

/// Creates the chain for [`egress_rules`]. It needs Linux 5.16.
pub(super) fn egress_chain(table: Table<'_, Netdev>, device: Device<'_>) -> Message {
    table.device_chain(&egress_chain_name(device.name.as_str()), NetdevHook::Egress, device.name)
}

/// Makes a connection this node's own when it sends a segment of it. A NAT gateway continues its predecessor's connections
/// in that way, and must then receive the replies. A reset does not count, and neither does the answer to a stale SYN.
pub(super) fn egress_rules(table: Table<'_, Netdev>, device: Device<'_>) -> Vec<Message> {
    let chain = egress_chain_name(device.name.as_str());
    let mut messages = Vec::new();
    for family in FAMILIES {
        let layout = Layout::of(family);
        let from_vip = layout
            .segments()
            .load(Header::Network, layout.source, layout.address.bytes)
            .looked_up_in(&vips_set(family, device.name.as_str()));
        let sent = from_vip.load(Header::Transport, TCP_FLAGS, 1).mask(&[RST | SYN]).is(&[0]);
        messages.push(table.rule(&chain, &layout.record(sent, NetdevHook::Egress)));
    }
    messages
}

/// Whether `chains` has the [`egress_chain`] of `device`.
pub(super) fn has_egress_chain(chains: &FxHashSet<String>, device: Device<'_>) -> bool {
    chains.contains(&egress_chain_name(device.name.as_str()))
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

pub(super) fn parse_address(key: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(key).map(IpAddr::from).or_else(|_| <[u8; 16]>::try_from(key).map(IpAddr::from)).ok()
}

/// Returns the VIP in a [`connection_key`].
pub(super) fn parse_local_address(key: &[u8]) -> Option<IpAddr> {
    let (_remote, local) = key.split_at(key.len() / 2);
    let (address, _port) = local.split_last_chunk::<4>()?;
    parse_address(address)
}
