//! The interface of `lvs_sync_daemon`, as the kernel's sync threads see it.

use std::net::Ipv4Addr;

use nix::ifaddrs::getifaddrs;
use nix::net::if_::if_nametoindex;
use vrrpd_model::units::{IfIndex, IfName};

use super::namespace::within;

/// The interface and address to which the kernel's IPVS sync threads bind their sockets when they start. The
/// threads keep that binding, and silently stop working, when the interface is recreated or loses the
/// address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SyncLink {
    index: IfIndex,
    source: Option<Ipv4Addr>,
}

impl SyncLink {
    /// Looks up the interface in the IPVS network namespace; `None` if it does not exist. The result equals `previous`
    /// for as long as that binding remains valid.
    pub(super) fn find(namespace: Option<&str>, name: &IfName, previous: Option<Self>) -> Option<Self> {
        if namespace.is_none() {
            return Self::find_here(name, previous);
        }
        let name = name.clone();
        within(namespace, move || Ok(Self::find_here(&name, previous))).unwrap_or(previous)
    }

    fn find_here(name: &IfName, previous: Option<Self>) -> Option<Self> {
        let index = IfIndex::new(if_nametoindex(name.as_str()).ok()?)?;
        let source = previous.and_then(|previous| previous.source);
        let Ok(all) = getifaddrs() else { return Some(Self { index, source }) };
        let addresses: Vec<Ipv4Addr> = all
            .filter(|entry| entry.interface_name == name.as_str())
            .filter_map(|entry| Some(entry.address?.as_sockaddr_in()?.ip()))
            .collect();
        let source = source.filter(|source| addresses.contains(source)).or(addresses.first().copied());
        Some(Self { index, source })
    }

    /// The interface index.
    pub(super) fn index(self) -> IfIndex {
        self.index
    }
}
