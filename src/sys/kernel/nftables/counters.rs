//! Reads the counters in the rules of an nftables table.

use std::io;

use super::message::{Table, TableFamily};
use super::nfta;
use super::transaction::NFTABLES;
use crate::kernel::netlink::{NetfilterMessage, Requests, attribute, attribute_values};

/// Returns the sum of the packets that all rules of `table` have counted.
///
/// # Errors
/// The rules cannot be listed.
pub(crate) fn counted_packets(table: Table<'_, impl TableFamily>) -> io::Result<u64> {
    let query = table.get_rules();
    let request = NetfilterMessage::selecting(NFTABLES << 8 | query.kind, query.family, query.attributes);

    let mut packets = 0;
    for rule in Requests::new()?.dump(&request)? {
        let expressions = attribute(rule.attributes(), nfta::RULE_EXPRESSIONS).unwrap_or_default();
        packets += attribute_values(expressions).filter_map(parse_counter).sum::<u64>();
    }
    Ok(packets)
}

fn parse_counter(expression: &[u8]) -> Option<u64> {
    if attribute(expression, nfta::EXPR_NAME)? != b"counter\0" {
        return None;
    }
    let packets = attribute(attribute(expression, nfta::EXPR_DATA)?, nfta::COUNTER_PACKETS)?;
    Some(u64::from_be_bytes(*packets.first_chunk()?))
}
