//! Lists the interfaces of a network namespace with one netlink dump.

use std::io;
use std::path::Path;

use netlink_packet_route::link::{LinkAttribute, LinkFlags, LinkMessage};
use nix::sched::{CloneFlags, setns};
use rustc_hash::FxHashMap;
use vrrpd_model::units::IfName;

use crate::access::request_namespace;
use crate::netlink::{Kind, RequestSocket, RouteNetlinkMessage, name_of, parent_of, request_links};
use crate::resources::shortage;

/// The properties of an interface that configuration validation needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    pub loopback: bool,
    pub multicast: bool,
    /// MTU in bytes.
    pub mtu: u32,
    pub kind: Kind,
    /// The parent of a macvlan or ipvlan, if it is in the same network namespace.
    pub base: Option<IfName>,
}

/// All interfaces by name.
pub(super) type Links = FxHashMap<String, Link>;

const DEFAULT_MTU: u32 = 1500;

impl Link {
    /// Returns the assumed properties of an interface that cannot be queried.
    pub(super) fn assumed(name: &IfName) -> Self {
        let loopback = name.as_str() == "lo";
        Self { loopback, multicast: !loopback, mtu: DEFAULT_MTU, kind: Kind::Other, base: None }
    }
}

/// Lists the interfaces of the current network namespace. Returns an empty map if the netlink request fails.
pub(super) fn in_current_namespace() -> Links {
    let found = RequestSocket::open()
        .and_then(|mut socket| dump(&mut socket))
        .inspect_err(shortage::record)
        .unwrap_or_default();
    let names = names(&found);
    found.iter().filter_map(|message| Some((name_of(message)?.to_owned(), link(message, &names)))).collect()
}

/// Lists the interfaces of the `ip netns` namespace `name`. Returns `None` if it cannot be entered.
pub(super) fn in_namespace(name: &str) -> Option<Links> {
    let file = crate::files::open_regular(&Path::new("/run/netns").join(name)).ok()?;
    if !request_namespace() {
        return None;
    }
    // Enter the namespace on a temporary thread, so that the calling thread stays in its own.
    let thread = std::thread::Builder::new()
        .spawn(move || setns(file, CloneFlags::CLONE_NEWNET).ok().map(|()| in_current_namespace()));
    thread.inspect_err(shortage::record).ok()?.join().ok().flatten()
}

pub(super) fn dump(socket: &mut RequestSocket) -> io::Result<Vec<LinkMessage>> {
    let link = |message| match message {
        RouteNetlinkMessage::NewLink(link) => Some(link),
        _ => None,
    };
    Ok(socket.dump(&request_links())?.into_iter().filter_map(link).collect())
}

/// Maps interface indexes to names.
pub(super) fn names(found: &[LinkMessage]) -> FxHashMap<u32, &str> {
    found.iter().filter_map(|link| Some((link.header.index, name_of(link)?))).collect()
}

fn link(message: &LinkMessage, names: &FxHashMap<u32, &str>) -> Link {
    let mtu = message.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::Mtu(bytes) => Some(*bytes),
        _ => None,
    });
    let kind = Kind::of(message);
    let below = parent_of(message).filter(|_| !matches!(kind, Kind::Vrf | Kind::Other));
    Link {
        loopback: message.header.flags.contains(LinkFlags::Loopback),
        multicast: message.header.flags.contains(LinkFlags::Multicast),
        mtu: mtu.unwrap_or(DEFAULT_MTU),
        kind,
        base: below.and_then(|index| IfName::new(names.get(&index)?)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_the_loopback_interface() {
        let links = in_current_namespace();
        assert!(links["lo"].loopback && !links["lo"].multicast, "{links:?}");
        assert_eq!(
            (links["lo"].mtu >= 16_384, links["lo"].kind, &links["lo"].base),
            (true, Kind::Other, &None)
        );
    }

    #[test]
    fn a_missing_namespace_yields_none() {
        assert_eq!(in_namespace("vrrpd-names-no-namespace-so"), None);
    }
}
