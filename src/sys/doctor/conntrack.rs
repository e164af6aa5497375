//! Finds the unicast peers to which connection tracking has seen this host send adverts.
//!
//! The table is read from procfs, because a netlink request would load a kernel module.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::IpAddr;

use crate::kernel::vrrp_socket::{AUTHENTICATION_HEADER, VRRP};

/// Maximum number of entries to read. The kernel formats about this many in a second.
const MAX_ENTRIES: usize = 200_000;

/// Returns the destinations of the first packets of all tracked VRRP and AH connections. Returns `None` if the table
/// cannot be read completely.
pub(super) fn advert_destinations() -> Option<BTreeSet<IpAddr>> {
    let mut lines = BufReader::new(File::open("/proc/thread-self/net/nf_conntrack").ok()?).lines();
    let mut destinations = BTreeSet::new();
    for line in lines.by_ref().take(MAX_ENTRIES) {
        destinations.extend(advert_destination(&line.ok()?));
    }
    lines.next().is_none().then_some(destinations)
}

fn advert_destination(entry: &str) -> Option<IpAddr> {
    let mut fields = entry.split_whitespace();
    let protocol = fields.nth(3)?.parse().ok()?;
    let destination = fields.find_map(|field| field.strip_prefix("dst="))?;
    destination.parse().ok().filter(|_| matches!(protocol, VRRP | AUTHENTICATION_HEADER))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_original_direction_of_adverts_counts() {
        let entry = "ipv4     2 unknown  112 599 src=10.0.0.1 dst=10.0.0.2 [UNREPLIED] src=10.0.0.2 dst=10.0.0.1 use=2";
        assert_eq!(advert_destination(entry), Some([10, 0, 0, 2].into()));
        assert_eq!(advert_destination(&entry.replace("112", "47")), None);
    }
}
