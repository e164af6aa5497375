//! Caches the ifIndex and MAC address of the host's interfaces, because one SNMP walk can need them thousands
//! of times.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use nix::ifaddrs::getifaddrs;

/// The interfaces are read again when the cache is older than this.
const MAX_AGE: Duration = Duration::from_secs(1);

/// The ifIndex and MAC address of each interface, by name.
#[derive(Debug, Default)]
pub(crate) struct Links {
    by_name: HashMap<String, (usize, [u8; 6])>,
    read: Option<Instant>,
}

impl Links {
    /// Reads the interfaces if the cache has expired. Returns whether they have changed.
    pub(super) fn read(&mut self) -> bool {
        if self.read.is_some_and(|read| read.elapsed() < MAX_AGE) {
            return false;
        }
        self.read = Some(Instant::now());
        // If `getifaddrs` fails, treat the host as having no interfaces.
        let all = getifaddrs().into_iter().flatten();
        let link = |name: String, address: Option<nix::sys::socket::SockaddrStorage>| {
            let link = *address?.as_link_addr()?;
            Some((name, (link.ifindex(), link.addr().unwrap_or_default())))
        };
        let found = all.filter_map(|one| link(one.interface_name, one.address)).collect();
        let has_changed = self.by_name != found;
        self.by_name = found;
        has_changed
    }

    /// Returns the ifIndex of an interface, or 0 if it does not exist.
    pub(super) fn if_index(&self, name: &str) -> i32 {
        self.by_name.get(name).and_then(|(number, _)| i32::try_from(*number).ok()).unwrap_or_default()
    }

    /// Returns the MAC address of an interface.
    pub(super) fn mac_address(&self, name: &str) -> Option<[u8; 6]> {
        self.by_name.get(name).map(|(_, address)| *address)
    }
}
