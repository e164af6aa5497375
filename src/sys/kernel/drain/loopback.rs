//! Keeps VIPs on `lo` with a kernel lifetime.
//!
//! Such an address is recognized by its attributes, so that a later process finds it, and so that an address of the
//! operator is never changed or removed.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use netlink_packet_core::{NLM_F_CREATE, NLM_F_EXCL};
use netlink_packet_route::AddressFamily;
use netlink_packet_route::address::{
    AddressAttribute, AddressFlags, AddressMessage, AddressScope, CacheInfo,
};
use nix::errno::Errno;
use vrrpd_host::netlink::{RouteNetlinkMessage, local_address};
use vrrpd_model::config::{Prefix, VirtualAddress};
use vrrpd_model::units::Instant;
use vrrpd_proto::drain::SavedDrain;

use crate::kernel::netlink::Requests;
use crate::kernel::now;

/// The index that `lo` has in every network namespace.
const LOOPBACK: u32 = 1;
/// The flags that, together with a limited lifetime, mark an address of a drain.
const MARK: AddressFlags = AddressFlags::Deprecated.union(AddressFlags::Noprefixroute);

/// Adds `vips` to `lo`, from which the kernel removes them at `until`. An address that is there already is left as it is.
///
/// # Errors
/// The first rejection by the kernel.
pub fn keep(vips: &[IpAddr], until: Instant) -> io::Result<()> {
    let seconds = until.since(now()).as_secs_f64().ceil() as u32;
    let requests = vips.iter().map(|vip| RouteNetlinkMessage::NewAddress(to_add(*vip, seconds.max(1))));
    for result in Requests::new()?.perform(requests, NLM_F_CREATE | NLM_F_EXCL) {
        match result {
            Err(error) if !error.is(Errno::EEXIST) => return Err(io::Error::other(error)),
            Ok(()) | Err(_) => {}
        }
    }
    Ok(())
}

/// Returns the addresses that [`keep`] has added, in this process or an earlier one.
///
/// # Errors
/// The addresses cannot be read.
pub fn kept_vips() -> io::Result<Vec<SavedDrain>> {
    let mut request = AddressMessage::default();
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

/// Removes those addresses of [`kept_vips`] that `is_selected` accepts. Returns whether any IPv4 address remains.
///
/// # Errors
/// The first rejection by the kernel.
pub fn remove(is_selected: impl Fn(IpAddr) -> bool) -> io::Result<bool> {
    let kept = kept_vips()?;
    let selected = kept.iter().filter(|kept| is_selected(kept.vip));
    let requests = selected.map(|kept| RouteNetlinkMessage::DelAddress(message(kept.vip)));
    for result in Requests::new()?.perform(requests, 0) {
        match result {
            Err(error) if !error.is(Errno::EADDRNOTAVAIL) => return Err(io::Error::other(error)),
            Ok(()) | Err(_) => {}
        }
    }
    Ok(kept.iter().any(|kept| kept.vip.is_ipv4() && !is_selected(kept.vip)))
}

fn message(vip: IpAddr) -> AddressMessage {
    let mut message = AddressMessage::default();
    message.header.family = if vip.is_ipv4() { AddressFamily::Inet } else { AddressFamily::Inet6 };
    message.header.prefix_len = Prefix::host(vip).length();
    message.header.index = LOOPBACK;
    message.attributes = vec![AddressAttribute::Local(vip), AddressAttribute::Address(vip)];
    message
}

fn to_add(vip: IpAddr, seconds: u32) -> AddressMessage {
    let mut message = message(vip);
    let mut flags = AddressFlags::Noprefixroute;
    if vip.is_ipv4() {
        message.header.scope = AddressScope::Host;
    } else {
        flags |= AddressFlags::Nodad;
    }

    // The preferred lifetime of 0 keeps the kernel from selecting the address as a source.
    let mut lifetimes = CacheInfo::default();
    lifetimes.ifa_valid = seconds;
    message.attributes.extend([AddressAttribute::Flags(flags), AddressAttribute::CacheInfo(lifetimes)]);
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
