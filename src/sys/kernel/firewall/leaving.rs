//! The rule that drops incoming TCP packets to VIPs whose connections are being reset. Without it, a client that reconnects
//! at once would get a new connection to this host just before the VIP is removed.

use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::Family;

use super::matchers::{ending, of_protocol};
use crate::kernel::nftables::fields::destination_offset;
use crate::kernel::nftables::{DataType, Header, Hook, Message, Table, Verdict};

/// Name of the set of addresses. It has no interfaces, since dropping a link-local VIP's packets on another link only
/// causes a retransmission.
pub(super) const ADDRESSES: &str = "leaving_vips";
/// The set's ID within a transaction, which must differ from those of the table's other sets.
const SET_ID: u32 = 20;
const CHAIN: &str = "in_leaving";

pub(super) fn rules(table: Table<'_>, settings: &FirewallTable) -> [Message; 3] {
    let key = match table.family {
        Family::V4 => DataType::IPV4_ADDRESS,
        Family::V6 => DataType::IPV6_ADDRESS,
    };
    let to_vip = of_protocol(libc::IPPROTO_TCP)
        .load(Header::Network, destination_offset(table.family), key.bytes)
        .looked_up_in(ADDRESSES);
    [
        table.set(SET_ID, ADDRESSES, key),
        table.base_chain(CHAIN, Hook::Input, settings.priority),
        table.rule(CHAIN, &ending(settings, to_vip, Verdict::Drop)),
    ]
}
