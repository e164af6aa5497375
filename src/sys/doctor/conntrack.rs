//! Reads what connection tracking has recorded about adverts and test packets, and how full its table is.
//!
//! The table is read from procfs, because a netlink request would load a kernel module.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::IpAddr;

use vrrpd_doctor::ConntrackUsage;

use crate::kernel::sysctl;
use crate::kernel::vrrp_socket::{AUTHENTICATION_HEADER, VRRP};

/// Maximum number of entries to read. The kernel formats about this many in a second.
const MAX_ENTRIES: usize = 200_000;

pub(super) fn usage() -> Option<ConntrackUsage> {
    let read = |name| sysctl::read(&format!("net/netfilter/nf_conntrack_{name}")).ok()?.parse().ok();
    Some(ConntrackUsage { entries: read("count")?, limit: read("max")? })
}

/// The tracked VRRP and AH connections.
pub(super) struct Connections(Vec<Connection>);

/// The addresses of a connection's first packet.
#[derive(Debug, PartialEq, Eq)]
struct Connection {
    source: IpAddr,
    destination: IpAddr,
    /// The source after NAT, which is the destination of replies.
    translated_source: IpAddr,
}

impl Connections {
    /// Returns `None` if the table cannot be read completely.
    pub(super) fn read() -> Option<Self> {
        let mut lines = BufReader::new(File::open("/proc/thread-self/net/nf_conntrack").ok()?).lines();
        let mut connections = Vec::new();
        for line in lines.by_ref().take(MAX_ENTRIES) {
            connections.extend(parse(&line.ok()?));
        }
        lines.next().is_none().then_some(Self(connections))
    }

    /// Whether a connection began with a packet to `peer`.
    pub(super) fn has_destination(&self, peer: IpAddr) -> bool {
        self.0.iter().any(|connection| connection.destination == peer)
    }

    /// Whether NAT changes the source address of the packets from `source` to `destination`.
    pub(super) fn translates(&self, source: IpAddr, destination: IpAddr) -> bool {
        self.0.iter().any(|one| {
            one.source == source && one.destination == destination && one.translated_source != source
        })
    }
}

fn parse(entry: &str) -> Option<Connection> {
    let mut fields = entry.split_whitespace();
    if !matches!(fields.nth(3)?.parse().ok()?, VRRP | AUTHENTICATION_HEADER) {
        return None;
    }
    // The addresses of the original direction precede those of the replies.
    let mut next = |prefix: &str| fields.find_map(|field| field.strip_prefix(prefix))?.parse().ok();
    Some(Connection { source: next("src=")?, destination: next("dst=")?, translated_source: next("dst=")? })
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENTRY: &str =
        "ipv4     2 unknown  112 599 src=10.0.0.1 dst=10.0.0.2 [UNREPLIED] src=10.0.0.2 dst=10.0.0.1 use=2";
    const OWN: [u8; 4] = [10, 0, 0, 1];
    const PEER: [u8; 4] = [10, 0, 0, 2];

    fn table(entry: &str) -> Connections {
        Connections(parse(entry).into_iter().collect())
    }

    #[test]
    fn only_the_original_direction_of_adverts_counts() {
        assert!(table(ENTRY).has_destination(PEER.into()));
        assert!(!table(ENTRY).has_destination(OWN.into()));
        assert_eq!(parse(&ENTRY.replace("112", "47")), None);
    }

    #[test]
    fn replies_to_another_address_reveal_source_nat() {
        assert!(!table(ENTRY).translates(OWN.into(), PEER.into()));
        assert!(table(&ENTRY.replace("dst=10.0.0.1", "dst=10.0.0.9")).translates(OWN.into(), PEER.into()));
    }
}
