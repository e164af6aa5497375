//! Keeps IPv4 VIPs on `lo` with a kernel lifetime, because an IPv4 socket can send only from an address of the host.
//!
//! Such an address has no route in the table `local`, so the host neither answers ARP for it nor connects to it. It is
//! recognized by its attributes, so that a later process finds it, and so that an address of the operator is never changed
//! or removed.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use netlink_packet_core::{NLM_F_CREATE, NLM_F_EXCL, NLM_F_REPLACE};
use netlink_packet_route::address::{
    AddressAttribute, AddressFlags, AddressMessage, AddressScope, CacheInfo,
};
use nix::errno::Errno;
use vrrpd_host::netlink::{RouteNetlinkMessage, local_address};
use vrrpd_model::config::{Prefix, VirtualAddress};
use vrrpd_model::units::Family;
use vrrpd_proto::drain::SavedDrain;

use super::local_routes::{LOOPBACK, check, remove_kernel_route};
use crate::kernel::netlink::Requests;
use crate::kernel::{now, route};

/// The flags that, together with a limited lifetime, mark an address of a drain.
const MARK: AddressFlags = AddressFlags::Deprecated.union(AddressFlags::Noprefixroute);

/// Adds `vip` to `lo` for a number of seconds. Returns `false`, and changes nothing, if the address is there already.
pub(super) fn add(requests: &mut Requests, vip: Ipv4Addr, seconds: u32) -> io::Result<bool> {
    match requests.perform_one(new_address(vip, seconds), NLM_F_CREATE | NLM_F_EXCL) {
        Ok(()) => remove_kernel_route(requests, vip.into()).map(|()| true),
        Err(error) if error.is(Errno::EEXIST) => Ok(false),
        Err(error) => Err(io::Error::other(error)),
    }
}

/// Changes the lifetime of those `vips` on `lo` that a drain has added.
pub(super) fn renew(requests: &mut Requests, vips: &[Ipv4Addr], seconds: u32) -> io::Result<()> {
    // The beginning of a drain delays a move, so it must not list the addresses.
    if vips.is_empty() {
        return Ok(());
    }

    let own = list()?;
    for &vip in vips.iter().filter(|vip| own.iter().any(|kept| kept.vip == **vip)) {
        requests.perform_one(new_address(vip, seconds), NLM_F_REPLACE).map_err(io::Error::other)?;
        // The kernel adds the address again if it has just expired.
        remove_kernel_route(requests, vip.into())?;
    }
    Ok(())
}

fn new_address(vip: Ipv4Addr, seconds: u32) -> RouteNetlinkMessage {
    // The preferred lifetime of 0 makes the address deprecated.
    let mut lifetimes = CacheInfo::default();
    lifetimes.ifa_valid = seconds;
    let mut message = message(vip.into());
    message.header.scope = AddressScope::Host;
    message.attributes.push(AddressAttribute::Flags(AddressFlags::Noprefixroute));
    message.attributes.push(AddressAttribute::CacheInfo(lifetimes));
    RouteNetlinkMessage::NewAddress(message)
}

/// Removes an address that [`list`] has returned.
pub(super) fn remove(requests: &mut Requests, vip: IpAddr) -> io::Result<()> {
    check([requests.perform_one(RouteNetlinkMessage::DelAddress(message(vip)), 0)], Errno::EADDRNOTAVAIL)
}

/// Returns the addresses that a drain has added, in this process or an earlier one.
pub(super) fn list() -> io::Result<Vec<SavedDrain>> {
    let mut request = AddressMessage::default();
    request.header.family = route::netlink_family(Family::V4);
    request.header.index = LOOPBACK;
    let mut requests = Requests::new()?;
    requests.filter_dumps();

    let mut kept = Vec::new();
    for reply in requests.dump(&RouteNetlinkMessage::GetAddress(request))? {
        if let RouteNetlinkMessage::NewAddress(message) = reply {
            kept.extend(parse_kept(&message));
        }
    }
    Ok(kept)
}

fn message(vip: IpAddr) -> AddressMessage {
    let mut message = AddressMessage::default();
    message.header.family = route::netlink_family(Family::of(vip));
    message.header.prefix_len = Prefix::host(vip).length();
    message.header.index = LOOPBACK;
    message.attributes = vec![AddressAttribute::Local(vip), AddressAttribute::Address(vip)];
    message
}

fn parse_kept(message: &AddressMessage) -> Option<SavedDrain> {
    let mut is_marked = false;
    let mut seconds = VirtualAddress::FOREVER;
    for attribute in &message.attributes {
        match attribute {
            AddressAttribute::Flags(flags) => is_marked = flags.contains(MARK),
            AddressAttribute::CacheInfo(lifetimes) => seconds = lifetimes.ifa_valid,
            _ => {}
        }
    }
    if message.header.index != LOOPBACK || !is_marked || seconds == VirtualAddress::FOREVER {
        return None;
    }

    // The kernel rounds the remaining lifetime up.
    let until = now() + Duration::from_secs(seconds.saturating_sub(1).into());
    Some(SavedDrain { vip: local_address(message)?, until, forwards_to: None })
}
