//! Caches the ifIndex and MAC address of the host's interfaces, because one SNMP walk can need them thousands
//! of times.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use nix::ifaddrs::{InterfaceAddress, getifaddrs};

/// Maximum age of the cached list of network interfaces.
const MAX_AGE: Duration = Duration::from_secs(1);

/// The ifIndex and MAC address of each interface, by name.
#[derive(Debug, Default)]
pub(crate) struct Links {
    by_name: HashMap<String, (u32, [u8; 6])>,
    read_at: Option<Instant>,
}

impl Links {
    /// Reads the host's network interfaces again if the cached list has expired. Returns whether they have changed.
    pub(crate) fn refresh(&mut self) -> bool {
        if self.read_at.is_some_and(|read_at| read_at.elapsed() < MAX_AGE) {
            return false;
        }
        self.read_at = Some(Instant::now());
        let link = |interface: InterfaceAddress| {
            let link = *interface.address?.as_link_addr()?;
            Some((
                interface.interface_name,
                (link.ifindex().try_into().ok()?, link.addr().unwrap_or_default()),
            ))
        };
        // If `getifaddrs` fails, treat the host as having no interfaces.
        let found = getifaddrs().into_iter().flatten().filter_map(link).collect();
        let has_changed = self.by_name != found;
        self.by_name = found;
        has_changed
    }

    /// Returns the ifIndex of an interface, or 0 if it does not exist.
    pub(crate) fn if_index(&self, name: &str) -> u32 {
        self.by_name.get(name).map_or(0, |(if_index, _)| *if_index)
    }

    pub(crate) fn mac_address(&self, name: &str) -> Option<[u8; 6]> {
        self.by_name.get(name).map(|(_, address)| *address)
    }
}
