//! The IP addresses that are currently assigned on this host.

use std::io;
use std::net::IpAddr;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::units::{Family, IfName};

use super::links;
use crate::netlink::{RequestSocket, RouteNetlinkMessage, local_address, request_addresses};

/// A snapshot of the host's IP addresses. It is read once, because a configuration may refer to thousands of
/// addresses.
#[derive(Debug, Default)]
pub struct OwnAddresses {
    all: FxHashSet<IpAddr>,
    by_link: FxHashMap<String, Vec<IpAddr>>,
}

impl OwnAddresses {
    /// Reads the addresses in the current network namespace.
    ///
    /// # Errors
    /// The netlink request fails.
    pub fn read() -> io::Result<Self> {
        let mut socket = RequestSocket::open()?;
        let links = links::dump(&mut socket)?;
        let (names, mut found) = (links::names(&links), Self::default());
        for entry in socket.dump(&request_addresses())? {
            let RouteNetlinkMessage::NewAddress(message) = entry else { continue };
            let (Some(address), Some(name)) = (local_address(&message), names.get(&message.header.index))
            else {
                continue;
            };
            found.all.insert(address);
            found.by_link.entry((*name).to_owned()).or_default().push(address);
        }
        Ok(found)
    }

    /// Whether `address` is assigned to any interface.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.all.contains(&address)
    }

    /// Returns the addresses of `family` on the interface `link`.
    pub fn on(&self, link: &IfName, family: Family) -> impl Iterator<Item = IpAddr> {
        let there = self.by_link.get(link.as_str()).map(Vec::as_slice).unwrap_or_default();
        there.iter().copied().filter(move |address| Family::of(*address) == family)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contains_the_loopback_address_but_no_documentation_address() {
        let own = OwnAddresses::read().unwrap();
        let [loopback, other] = [[127, 0, 0, 1], [192, 0, 2, 1]].map(IpAddr::from);
        assert_eq!((own.contains(loopback), own.contains(other)), (true, false));
        assert!(own.on(&IfName::new("lo").unwrap(), Family::V4).any(|address| address == loopback));
    }
}
