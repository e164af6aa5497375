//! Reads the TCP connections that NAT translates, such as those of a container's published port. They have no socket.

use std::io;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use rustc_hash::FxHashSet;
use vrrpd_host::netlink::RequestSocket;

use super::connection::Connection;
use crate::kernel::conntrack::{CTA_TUPLE_ORIG, CTA_TUPLE_REPLY, GET_ENTRY, destination, is_in_use, source};
use crate::kernel::netlink::{NetfilterMessage, attribute};

const CTA_PROTOINFO: u16 = 4;
const CTA_PROTOINFO_TCP: u16 = 1;
const CTA_PROTOINFO_TCP_STATE: u16 = 1;

/// `TCP_CONNTRACK_SYN_RECV` to `TCP_CONNTRACK_LAST_ACK`.
const OPEN_STATES: RangeInclusive<u8> = 2..=6;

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
    if !is_in_use() {
        return Ok(found);
    }

    let request = NetfilterMessage::request(GET_ENTRY);
    RequestSocket::open()?.visit(request, |entry: NetfilterMessage| {
        // Each tuple has the addresses with which the packets of its direction arrive.
        let Some([original, reply]) = parse(entry.attributes()) else { return };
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

fn parse(entry: &[u8]) -> Option<[Connection; 2]> {
    let tcp = attribute(attribute(entry, CTA_PROTOINFO)?, CTA_PROTOINFO_TCP)?;
    if !OPEN_STATES.contains(attribute(tcp, CTA_PROTOINFO_TCP_STATE)?.first()?) {
        return None;
    }
    Some([parse_tuple(attribute(entry, CTA_TUPLE_ORIG)?)?, parse_tuple(attribute(entry, CTA_TUPLE_REPLY)?)?])
}

fn parse_tuple(tuple: &[u8]) -> Option<Connection> {
    Some(Connection { remote: source(tuple)?, local: destination(tuple)? })
}
