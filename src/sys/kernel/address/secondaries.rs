//! Preserves secondary addresses when the primary address of their subnet is removed and
//! `promote_secondaries` cannot be enabled, because `/proc/sys` is read-only as in many containers.

use std::collections::HashSet;

use netlink_packet_core::NLM_F_CREATE;
use netlink_packet_route::address::{AddressAttribute, AddressMessage};
use tracing::{debug, warn};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::Prefix;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::LinkAddress;
use vrrpd_proto::vrrp::InterfaceAddress;

use super::own_removals::{AddressKey, OwnRemovals, configured_key, key_of};
use crate::kernel::netlink::{Requests, address_of, request_addresses};

/// The prefix length of an IPv4 host address.
const HOST: u8 = 32;

/// An interface address with the netlink message in which the kernel reported it.
type Dumped = (LinkAddress, AddressMessage);

/// Removes primary addresses without losing the secondary addresses of their subnets. Handles only the addresses in
/// `gone` that are on one of `interfaces` and have secondaries to keep.
pub(super) fn remove_preserving_secondaries(
    requests: &mut Requests,
    own: &OwnRemovals,
    gone: &[InterfaceAddress],
    interfaces: &[IfIndex],
) {
    if interfaces.is_empty() {
        return;
    }
    let entries = match requests.dump(&request_addresses()) {
        Ok(entries) => entries,
        Err(error) => {
            return warn!(
                "cannot read the addresses, so removing a VIP may also remove the secondary addresses of its \
             subnet: {error}"
            );
        }
    };
    let is_affected = |entry: &Dumped| interfaces.contains(&entry.0.interface);
    let dumped: Vec<Dumped> = entries.into_iter().filter_map(dumped).filter(is_affected).collect();
    let present: HashSet<AddressKey> = dumped.iter().map(key).collect();
    let gone: HashSet<AddressKey> = gone.iter().map(configured_key).collect();
    for first in dumped.iter().filter(|entry| !entry.0.secondary && gone.contains(&key(entry))) {
        let secondaries = dumped.iter().filter(|entry| entry.0.secondary && subnet(entry) == subnet(first));
        let (going, staying): (Vec<&Dumped>, Vec<&Dumped>) =
            secondaries.partition(|entry| gone.contains(&key(entry)));
        if !staying.is_empty() {
            debug!(first = %first.0.address, others = staying.len(), "restoring secondary addresses");
            replace_primary(requests, own, first, &going, &staying, &present);
        }
    }
}

/// Removes a primary address and re-adds its secondaries, in one netlink batch. Meanwhile each secondary
/// exists as a /32, so that routes that depend on it survive.
fn replace_primary(
    requests: &mut Requests,
    own: &OwnRemovals,
    first: &Dumped,
    going: &[&Dumped],
    staying: &[&Dumped],
    present: &HashSet<AddressKey>,
) {
    let is_missing = |entry: &&Dumped| !present.contains(&(entry.0.interface, entry.0.address, HOST));
    let placeholders: Vec<&Dumped> = staying.iter().copied().filter(is_missing).collect();
    let add = |message: AddressMessage| (RouteNetlinkMessage::NewAddress(message), NLM_F_CREATE);
    let remove = |message: AddressMessage| (RouteNetlinkMessage::DelAddress(message), 0);
    let batch = placeholders
        .iter()
        .map(|entry| add(as_host(entry)))
        .chain([remove(first.1.clone())])
        .chain(staying.iter().map(|entry| add(entry.1.clone())))
        .chain(placeholders.iter().map(|entry| remove(as_host(entry))));
    let results = requests.perform_each(batch);
    // The kernel notifies every removal, including those of the addresses that were re-added.
    for entry in [first].iter().chain(going).chain(staying) {
        own.record_removal(entry.0.interface, prefix(entry));
    }
    for entry in &placeholders {
        own.record_removal(entry.0.interface, Prefix::host(entry.0.address));
    }
    for error in results.into_iter().filter_map(Result::err) {
        warn!("a secondary address may have been removed together with {}: {error}", first.0.address);
    }
}

fn dumped(entry: RouteNetlinkMessage) -> Option<Dumped> {
    let RouteNetlinkMessage::NewAddress(message) = entry else { return None };
    let entry = address_of(&message).filter(|entry| entry.address.is_ipv4())?;
    Some((entry, message))
}

/// Returns a copy of a netlink address message with the prefix length set to /32.
fn as_host((entry, message): &Dumped) -> AddressMessage {
    let mut host = message.clone();
    host.header.prefix_len = HOST;
    host.attributes = vec![AddressAttribute::Local(entry.address), AddressAttribute::Address(entry.address)];
    host
}

fn key((entry, _): &Dumped) -> AddressKey {
    key_of(entry)
}

fn prefix((entry, _): &Dumped) -> Prefix {
    Prefix::new(entry.address, entry.prefix_len).unwrap_or(Prefix::host(entry.address))
}

fn subnet(entry: &Dumped) -> (IfIndex, Prefix) {
    (entry.0.interface, prefix(entry).subnet())
}
