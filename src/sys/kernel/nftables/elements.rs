//! Lists the elements of an nftables set.

use std::io;
use std::time::Duration;

use super::expression::VALUE;
use super::message::{Table, TableFamily};
use super::nfta;
use super::transaction::NFTABLES;
use crate::kernel::netlink::{NetfilterMessage, Requests, attribute, attribute_values};

/// An element of a set or map, as the kernel reports it.
pub(crate) struct Element {
    pub(crate) key: Vec<u8>,
    pub(crate) value: Option<Vec<u8>>,
    /// The remaining time of an element with a timeout.
    pub(crate) expires_in: Option<Duration>,
}

/// Returns the elements of `set` that have not expired.
///
/// # Errors
/// The set does not exist.
pub(crate) fn list_elements(table: Table<'_, impl TableFamily>, set: &str) -> io::Result<Vec<Element>> {
    let query = table.get_elements(set);
    let request = NetfilterMessage::selecting(NFTABLES << 8 | query.kind, query.family, query.attributes);

    let mut elements = Vec::new();
    for reply in Requests::new()?.dump(&request)? {
        let list = attribute(reply.attributes(), nfta::SET_ELEM_LIST_ELEMENTS).unwrap_or_default();
        elements.extend(attribute_values(list).filter_map(parse));
    }
    Ok(elements)
}

fn parse(element: &[u8]) -> Option<Element> {
    let data = |kind| Some(attribute(attribute(element, kind)?, VALUE)?.to_vec());
    let expiration = attribute(element, nfta::SET_ELEM_EXPIRATION).and_then(<[u8]>::first_chunk);
    Some(Element {
        key: data(nfta::SET_ELEM_KEY)?,
        value: data(nfta::SET_ELEM_DATA),
        expires_in: expiration.map(|milliseconds| Duration::from_millis(u64::from_be_bytes(*milliseconds))),
    })
}
