//! The rules that keep the kernel from refusing connections to the VIPs of a master that waits for its successor
//! (`fast_handover`, `drain_connections`). The service may already have stopped. A client that gets no answer tries again,
//! and reaches the successor.

use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::Family;

use super::matchers::{ending, of_protocol};
use crate::kernel::nftables::{DataType, Expressions, Header, Hook, Message, Table, Verdict};

/// Name of the set of addresses.
pub(super) const ADDRESSES: &str = "handover_vips";
/// The set's ID within a transaction, which must differ from those of the table's other sets.
const SET_ID: u32 = 21;
const CHAIN: &str = "out_handover";

/// The offsets of the sequence number and the flags in a TCP header, and the RST flag.
const TCP_SEQUENCE: u32 = 4;
const TCP_FLAGS: u32 = 13;
const RST: u8 = 0x04;

/// What the rules need to know about an IP version.
struct Layout {
    address: DataType,
    source_offset: u32,
    icmp_protocol: i32,
    /// The ICMP type and code with which the kernel refuses a UDP datagram.
    port_unreachable: [u8; 2],
}

const IPV4: Layout = Layout {
    address: DataType::IPV4_ADDRESS,
    source_offset: 12,
    icmp_protocol: libc::IPPROTO_ICMP,
    port_unreachable: [3, 3],
};
const IPV6: Layout = Layout {
    address: DataType::IPV6_ADDRESS,
    source_offset: 8,
    icmp_protocol: libc::IPPROTO_ICMPV6,
    port_unreachable: [1, 4],
};

pub(super) fn rules(table: Table<'_>, settings: &FirewallTable) -> [Message; 4] {
    let layout = if table.family == Family::V4 { IPV4 } else { IPV6 };

    // The reset for a SYN has the sequence number 0 (RFC 9293 §3.10.7.1), unlike that of an established connection.
    let resets = of_protocol(libc::IPPROTO_TCP).load(Header::Transport, TCP_FLAGS, 1).mask(&[RST]).is(&[RST]);
    let tcp_refusals = resets.load(Header::Transport, TCP_SEQUENCE, 4).is(&[0; 4]);
    let udp_refusals =
        of_protocol(layout.icmp_protocol).load(Header::Transport, 0, 2).is(&layout.port_unreachable);

    let drop_from_vips = |packets: Expressions| {
        let source = packets.load(Header::Network, layout.source_offset, layout.address.bytes);
        table.rule(CHAIN, &ending(settings, source.looked_up_in(ADDRESSES), Verdict::Drop))
    };
    [
        table.set(SET_ID, ADDRESSES, layout.address),
        table.base_chain(CHAIN, Hook::Output, settings.priority),
        drop_from_vips(tcp_refusals),
        drop_from_vips(udp_refusals),
    ]
}
