//! Reads the TCP connections that NAT translates, such as those of a container's published port. They have no socket.

use std::io;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use rustc_hash::FxHashSet;
use vrrpd_host::netlink::RequestSocket;

use super::connection::Connection;
use crate::kernel::conntrack::{
    CTA_TUPLE_ORIG, CTA_TUPLE_REPLY, GET_ENTRY, destination, entry_count, is_tcp, source,
};
use crate::kernel::netlink::{Attributes, NetfilterMessage, attribute};

const CTA_STATUS: u16 = 3;
const CTA_STATUS_MASK: u16 = 26;
const CTA_PROTOINFO: u16 = 4;
const CTA_PROTOINFO_TCP: u16 = 1;
const CTA_PROTOINFO_TCP_STATE: u16 = 1;

/// `TCP_CONNTRACK_SYN_RECV` to `TCP_CONNTRACK_LAST_ACK`.
const OPEN_STATES: RangeInclusive<u8> = 2..=6;

/// The bits `IPS_SRC_NAT`, `IPS_DST_NAT` and `IPS_OFFLOAD` of an entry's status.
const SOURCE_NAT: u32 = 1 << 4;
const DESTINATION_NAT: u32 = 1 << 5;
const OFFLOADED: u32 = 1 << 14;

/// Up to this many entries, reading them all is faster than two filtered dumps, each of which visits every hash bucket.
const MAX_UNFILTERED_ENTRIES: u64 = 2_000;

/// Selects the entries whose status has the bits of `value` within `mask`.
#[derive(Clone, Copy)]
struct StatusFilter {
    mask: u32,
    value: u32,
}

impl StatusFilter {
    const WITH_DNAT: Self = Self { mask: DESTINATION_NAT, value: DESTINATION_NAT };
    const WITH_ONLY_SNAT: Self = Self { mask: DESTINATION_NAT | SOURCE_NAT, value: SOURCE_NAT };

    fn request(self) -> NetfilterMessage {
        let selector =
            Attributes::default().number(CTA_STATUS, self.value).number(CTA_STATUS_MASK, self.mask);
        NetfilterMessage::selecting(GET_ENTRY, libc::NFPROTO_UNSPEC as u8, selector)
    }

    fn matches(self, entry: &[u8]) -> bool {
        status(entry) & self.mask == self.value
    }
}

/// A connection whose address on the link is a VIP, because NAT translates it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Translated {
    pub(super) connection: Connection,
    pub(super) translation: Translation,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Translation {
    /// DNAT passes a client's connection on to `server`. Without SNAT, the server replies to the client's address.
    Destination { server: IpAddr, keeps_source: bool },
    /// SNAT gives an outgoing connection the VIP as its source.
    Source,
}

/// Returns the open connections that NAT translates from or to `vips`. Other entries are left out: a socket shows more
/// reliably whether such a connection still exists.
pub(super) fn list(vips: &FxHashSet<IpAddr>) -> io::Result<Vec<Translated>> {
    let mut found = Vec::new();
    visit_candidates(|entry| {
        // Each tuple has the addresses with which the packets of its direction arrive.
        let Some([original, reply]) = parse(entry) else { return };
        let keeps_source = original.remote == reply.local;
        if original.local != reply.remote && vips.contains(&original.local.ip()) {
            let translation = Translation::Destination { server: reply.remote.ip(), keeps_source };
            found.push(Translated { connection: original, translation });
        }
        if !keeps_source && vips.contains(&reply.local.ip()) {
            found.push(Translated { connection: reply, translation: Translation::Source });
        }
    })?;
    Ok(found)
}

/// Visits each entry that NAT translates, and possibly others.
fn visit_candidates(mut visit: impl FnMut(&[u8])) -> io::Result<()> {
    let entries = entry_count();
    // A request would load the modules of connection tracking on a host that does not use them.
    if entries == 0 {
        return Ok(());
    }

    let mut requests = RequestSocket::<NetfilterMessage>::open()?;
    if entries <= MAX_UNFILTERED_ENTRIES {
        return requests
            .visit(NetfilterMessage::request(GET_ENTRY), |entry| visit(entry.attributes()))
            .map(drop);
    }

    // Older kernels, such as Linux 5.10, ignore the filter. The first dump then has all entries.
    let mut is_filtered = true;
    requests.visit(StatusFilter::WITH_DNAT.request(), |entry| {
        is_filtered &= StatusFilter::WITH_DNAT.matches(entry.attributes());
        visit(entry.attributes());
    })?;
    if is_filtered {
        requests.visit(StatusFilter::WITH_ONLY_SNAT.request(), |entry| {
            if StatusFilter::WITH_ONLY_SNAT.matches(entry.attributes()) {
                visit(entry.attributes());
            }
        })?;
    }
    Ok(())
}

/// Returns the original and the reply tuple of an open TCP connection.
fn parse(entry: &[u8]) -> Option<[Connection; 2]> {
    let original = attribute(entry, CTA_TUPLE_ORIG)?;
    if !is_tcp(original) || !is_open(entry) {
        return None;
    }
    Some([parse_tuple(original)?, parse_tuple(attribute(entry, CTA_TUPLE_REPLY)?)?])
}

/// The kernel may omit the TCP state of a connection that a flowtable has offloaded. A FIN or a reset ends the offload.
fn is_open(entry: &[u8]) -> bool {
    match tcp_state(entry) {
        Some(state) => OPEN_STATES.contains(&state),
        None => status(entry) & OFFLOADED != 0,
    }
}

fn tcp_state(entry: &[u8]) -> Option<u8> {
    let tcp = attribute(attribute(entry, CTA_PROTOINFO)?, CTA_PROTOINFO_TCP)?;
    attribute(tcp, CTA_PROTOINFO_TCP_STATE)?.first().copied()
}

fn status(entry: &[u8]) -> u32 {
    let bytes = attribute(entry, CTA_STATUS).and_then(<[u8]>::first_chunk);
    bytes.map_or(0, |bytes| u32::from_be_bytes(*bytes))
}

fn parse_tuple(tuple: &[u8]) -> Option<Connection> {
    Some(Connection { remote: source(tuple)?, local: destination(tuple)? })
}
