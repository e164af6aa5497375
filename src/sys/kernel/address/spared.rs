//! Addresses that would go with the first one of their subnet, where `promote_secondaries` cannot be switched on because
//! `/proc/sys` is read-only, as in many containers.

use std::collections::HashSet;

use rtnetlink::packet_core::NLM_F_CREATE;
use rtnetlink::packet_route::address::{AddressAttribute, AddressMessage};
use tracing::{debug, warn};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::Prefix;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::LinkAddress;
use vrrpd_proto::vrrp::InterfaceAddress;

use super::super::netlink::{address_of, request_addresses};
use super::Addresses;
use super::own_removals::{AddressKey, key_of};

/// The whole of an IPv4 address.
const HOST: u8 = 32;

/// An address with all that the kernel tells of it.
type Told = (LinkAddress, AddressMessage);

impl Addresses {
    /// Removes those of `gone` on these interfaces with which the kernel would remove others that stay.
    pub(super) fn remove_sparing_others(&mut self, gone: &[InterfaceAddress], interfaces: &[IfIndex]) {
        let entries = match self.requests.dump(&request_addresses()) {
            Ok(entries) => entries,
            Err(error) => return warn!("other addresses of the same subnets may go as well: {error}"),
        };
        let is_there = |one: &Told| interfaces.contains(&one.0.interface);
        let told: Vec<Told> = entries.into_iter().filter_map(told).filter(is_there).collect();
        let present: HashSet<AddressKey> = told.iter().map(key).collect();
        let of = |placed: &InterfaceAddress| {
            let prefix = placed.address.prefix;
            (placed.interface, prefix.address(), prefix.length())
        };
        let gone: HashSet<AddressKey> = gone.iter().map(of).collect();
        for first in told.iter().filter(|one| !one.0.secondary && gone.contains(&key(one))) {
            let followers = told.iter().filter(|one| one.0.secondary && subnet(one) == subnet(first));
            let (going, staying): (Vec<&Told>, Vec<&Told>) =
                followers.partition(|one| gone.contains(&key(one)));
            if !staying.is_empty() {
                debug!(first = %first.0.address, others = staying.len(), "others of its subnet are added again");
                self.exchange_first(first, &going, &staying, &present);
            }
        }
    }

    /// One message to the kernel. Each that stays is there as a lone address meanwhile, so that no route that needs it goes.
    fn exchange_first(
        &mut self,
        first: &Told,
        going: &[&Told],
        staying: &[&Told],
        present: &HashSet<AddressKey>,
    ) {
        let is_missing = |one: &&Told| !present.contains(&(one.0.interface, one.0.address, HOST));
        let stand_ins: Vec<&Told> = staying.iter().copied().filter(is_missing).collect();
        let add = |message: AddressMessage| (RouteNetlinkMessage::NewAddress(message), NLM_F_CREATE);
        let remove = |message: AddressMessage| (RouteNetlinkMessage::DelAddress(message), 0);
        let requests = stand_ins
            .iter()
            .map(|one| add(lone(one)))
            .chain([remove(first.1.clone())])
            .chain(staying.iter().map(|one| add(one.1.clone())))
            .chain(stand_ins.iter().map(|one| remove(lone(one))));
        let answers = self.requests.perform_each(requests);
        // The kernel tells of each that goes, also of those that are back.
        for one in [first].iter().chain(going).chain(staying) {
            self.own.note(one.0.interface, prefix(one));
        }
        for one in &stand_ins {
            self.own.note(one.0.interface, Prefix::host(one.0.address));
        }
        for refusal in answers.into_iter().filter_map(Result::err) {
            warn!("an address may have gone with {}: {refusal}", first.0.address);
        }
    }
}

fn told(entry: RouteNetlinkMessage) -> Option<Told> {
    let RouteNetlinkMessage::NewAddress(message) = entry else { return None };
    let one = address_of(&message).filter(|one| one.address.is_ipv4())?;
    Some((one, message))
}

/// The same address without a subnet.
fn lone((one, message): &Told) -> AddressMessage {
    let mut lone = message.clone();
    lone.header.prefix_len = HOST;
    lone.attributes = vec![AddressAttribute::Local(one.address), AddressAttribute::Address(one.address)];
    lone
}

fn key((one, _): &Told) -> AddressKey {
    key_of(one)
}

fn prefix((one, _): &Told) -> Prefix {
    Prefix::new(one.address, one.prefix_len).unwrap_or(Prefix::host(one.address))
}

fn subnet(one: &Told) -> (IfIndex, Prefix) {
    (one.0.interface, prefix(one).subnet())
}
