//! Caches the ifIndex and MAC address of the host's interfaces, because one SNMP walk can need them thousands
//! of times.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use nix::ifaddrs::getifaddrs;

/// The interfaces are read again when the cache is older than this.
//=> MAX_AGE
const FRESH: Duration = Duration::from_secs(1);

/// The ifIndex and MAC address of each interface, by name.
#[derive(Debug, Default)]
pub(crate) struct Links {
    //=> by_name
    known: HashMap<String, (usize, [u8; 6])>,
    read: Option<Instant>,
}

impl Links {
    /// Reads the interfaces if the cache has expired. Returns whether they have changed.
    pub(super) fn read(&mut self) -> bool {
        if self.read.is_some_and(|read| read.elapsed() < FRESH) {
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
        let has_changed = self.known != found;
        self.known = found;
        has_changed
    }

    /// Returns the ifIndex of an interface, or 0 if it does not exist.
    //=> if_index
    pub(super) fn number(&self, name: &str) -> i32 {
        self.known.get(name).and_then(|(number, _)| i32::try_from(*number).ok()).unwrap_or_default()
    }

    /// Returns the MAC address of an interface.
    //=> mac_address
    pub(super) fn hardware(&self, name: &str) -> Option<[u8; 6]> {
        self.known.get(name).map(|(_, address)| *address)
    }
}
