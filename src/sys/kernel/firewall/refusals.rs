//! The rules that keep the kernel from refusing connections to the VIPs of a master that waits for its successor
//! (`fast_handover`, `drain_connections`). The service may already have stopped. A client that gets no answer tries again,
//! and reaches the successor. While the service may hang instead, the kernel must not accept connections either.
//!
//! A master that returns from a hiccup also drops the resets with which its kernel answers unexpected segments.

use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::Family;

use super::matchers::{ending, of_protocol};
use crate::kernel::nftables::fields::{
    ACK, RST, SYN, TCP_FLAGS, TCP_SEQUENCE, destination_offset, source_offset,
};
use crate::kernel::nftables::{DataType, Expressions, Header, Hook, Message, Table, Verdict};

/// Name of the set of addresses.
pub(super) const ADDRESSES: &str = "handover_vips";
/// The set's ID within a transaction, which must differ from those of the table's other sets.
const SET_ID: u32 = 21;
const CHAIN: &str = "out_handover";
/// The same for the addresses whose SYNs are dropped.
pub(super) const FAILING_ADDRESSES: &str = "failing_vips";
const FAILING_SET_ID: u32 = 22;
const FAILING_CHAIN: &str = "in_handover";
/// The same for the addresses that have returned.
pub(super) const RETURNED_ADDRESSES: &str = "returned_vips";
const RETURNED_SET_ID: u32 = 23;

/// What the rules need to know about an IP version.
struct Layout {
    address: DataType,
    icmp_protocol: i32,
    /// The ICMP type and code with which the kernel refuses a UDP datagram.
    port_unreachable: [u8; 2],
}

const IPV4: Layout =
    Layout { address: DataType::IPV4_ADDRESS, icmp_protocol: libc::IPPROTO_ICMP, port_unreachable: [3, 3] };
const IPV6: Layout =
    Layout { address: DataType::IPV6_ADDRESS, icmp_protocol: libc::IPPROTO_ICMPV6, port_unreachable: [1, 4] };

pub(super) fn rules(table: Table<'_>, settings: &FirewallTable) -> [Message; 9] {
    let layout = if table.family == Family::V4 { IPV4 } else { IPV6 };

    // The reset for a SYN has the sequence number 0 (RFC 9293 §3.10.7.1), unlike that of an established connection.
    let resets = of_protocol(libc::IPPROTO_TCP).load(Header::Transport, TCP_FLAGS, 1).mask(&[RST]).is(&[RST]);
    let tcp_refusals = resets.load(Header::Transport, TCP_SEQUENCE, 4).is(&[0; 4]);
    let udp_refusals =
        of_protocol(layout.icmp_protocol).load(Header::Transport, 0, 2).is(&layout.port_unreachable);

    let syns =
        of_protocol(libc::IPPROTO_TCP).load(Header::Transport, TCP_FLAGS, 1).mask(&[SYN | ACK]).is(&[SYN]);
    let to_failing_vips = syns
        .load(Header::Network, destination_offset(table.family), layout.address.bytes)
        .looked_up_in(FAILING_ADDRESSES);

    // A socket that is closed on purpose sends its reset with ACK.
    let bare_resets =
        of_protocol(libc::IPPROTO_TCP).load(Header::Transport, TCP_FLAGS, 1).mask(&[RST | ACK]).is(&[RST]);

    let drop_from = |vips: &str, packets: Expressions| {
        let source = packets.load(Header::Network, source_offset(table.family), layout.address.bytes);
        table.rule(CHAIN, &ending(settings, source.looked_up_in(vips), Verdict::Drop))
    };
    [
        table.set(SET_ID, ADDRESSES, layout.address),
        table.base_chain(CHAIN, Hook::Output, settings.priority),
        drop_from(ADDRESSES, tcp_refusals),
        drop_from(ADDRESSES, udp_refusals),
        table.set(RETURNED_SET_ID, RETURNED_ADDRESSES, layout.address),
        drop_from(RETURNED_ADDRESSES, bare_resets),
        table.set(FAILING_SET_ID, FAILING_ADDRESSES, layout.address),
        table.base_chain(FAILING_CHAIN, Hook::Input, settings.priority),
        table.rule(FAILING_CHAIN, &ending(settings, to_failing_vips, Verdict::Drop)),
    ]
}
