//! Virtual addresses on the interfaces of this host.
//!
//! Owns one netlink request socket. In: addresses to add or remove, each with its interface and options. Out: those
//! that the kernel refused, with its reason; the addresses that exist.
//! Never here: when an address is held, waiting for the kernel (it answers within the call), announcing.

mod departed;
mod expiry;
mod held;
mod message;
mod own_removals;
mod spared;

use std::collections::HashSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::Range;

use departed::Departed;
use expiry::Expiries;
use held::Held;
use nix::errno::Errno;
pub use own_removals::OwnRemovals;
pub(super) use own_removals::{AddressKey, key_of};
use rtnetlink::packet_core::{NLM_F_CREATE, NLM_F_REPLACE};
use tracing::{debug, error, warn};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::{Prefix, ReceiveBuffer, VirtualAddress};
use vrrpd_model::units::{Family, IfIndex, Instant};
use vrrpd_proto::track::LinkAddress;
use vrrpd_proto::vrrp::InterfaceAddress;

use super::holders::Holder;
use super::netlink::{Refusal, Requests, address_of, request_addresses};
use super::network_manager::Remover;
use super::promote_secondaries::Promotion;
use super::refused::Refused;

/// Why an address could not be added or removed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// The kernel refused to add it.
    #[error("adding: {0}")]
    Add(#[source] Refusal),
    /// The kernel refused to remove it.
    #[error("removing: {0}")]
    Remove(#[source] Refusal),
}

/// Adds and removes addresses.
pub struct Addresses {
    requests: Requests,
    own: OwnRemovals,
    departed: Departed,
    held: Held,
    refused: Refused<InterfaceAddress>,
    expiries: Expiries,
    /// Wanted addresses that the kernel rejected or that another process removed.
    missing: HashSet<(IfIndex, IpAddr)>,
}

impl Addresses {
    /// `own` is told of what is removed here, for the [`super::Monitor`] that was given the same value.
    ///
    /// # Errors
    /// The kernel's refusal of a netlink socket.
    pub fn new(own: OwnRemovals) -> io::Result<Self> {
        Ok(Self {
            requests: Requests::new()?,
            own,
            departed: Departed::default(),
            held: Held::default(),
            refused: Refused::default(),
            expiries: Expiries::default(),
            missing: HashSet::new(),
        })
    }

    /// Room for the kernel's answers.
    pub fn set_receive_buffer(&self, wanted: ReceiveBuffer) {
        self.requests.set_receive_buffer(wanted);
    }

    /// Whether addresses can be changed at all: who cannot take them must not claim them.
    ///
    /// # Errors
    /// [`io::ErrorKind::PermissionDenied`] without CAP_NET_ADMIN.
    pub fn check_permission(&mut self) -> io::Result<()> {
        let Some(interface) = IfIndex::new(i32::MAX.unsigned_abs()) else { return Ok(()) };
        let address = VirtualAddress::plain(Prefix::host(Ipv4Addr::LOCALHOST.into()));
        // The kernel asks for permission before it looks for the interface, which does not exist.
        let failed = self.add(&[InterfaceAddress { interface, address }]);
        let denied = failed.iter().any(|(_, error)| match error {
            AddressError::Add(refusal) | AddressError::Remove(refusal) => refusal.is(Errno::EPERM),
        });
        if denied { Err(io::ErrorKind::PermissionDenied.into()) } else { Ok(()) }
    }

    /// Puts addresses on their interfaces, in order; one that exists already is adopted as it is.
    ///
    /// Returns the place in `addresses` of each that the kernel refused, with the reason; the others are there now.
    pub fn add(&mut self, addresses: &[InterfaceAddress]) -> Vec<(usize, AddressError)> {
        self.add_for(addresses, None)
    }

    /// For so many seconds, also one that exists.
    fn add_for(&mut self, addresses: &[InterfaceAddress], left: Option<u32>) -> Vec<(usize, AddressError)> {
        addresses.iter().for_each(|placed| self.departed.forget(placed));
        let message = |placed| match left {
            None => message::to_add(placed),
            Some(_) => message::to_add_for(placed, left),
        };
        let messages = addresses.iter().map(|placed| RouteNetlinkMessage::NewAddress(message(placed)));
        let replaces = if left.is_some() { NLM_F_REPLACE } else { 0 };
        let answers = self.requests.perform(messages, NLM_F_CREATE | replaces);
        let mut failed = Vec::new();
        for (place, (answer, placed)) in answers.into_iter().zip(addresses).enumerate() {
            match answer {
                Ok(()) => self.own.note_added(placed.interface, placed.address.prefix),
                Err(refusal) if refusal.is(Errno::EEXIST) => {}
                Err(refusal) => {
                    failed.push((place, AddressError::Add(refusal)));
                    continue;
                }
            }
            self.clear_missing(placed.interface, placed.address.prefix.address());
        }
        failed
    }

    /// As [`Self::add`] for one who gives them up by [`Self::give_up`]; what was refused is tried again at
    /// [`Self::retry_at`] until then.
    pub fn keep(
        &mut self,
        now: Instant,
        holder: Holder,
        addresses: &[InterfaceAddress],
    ) -> Vec<(usize, AddressError)> {
        addresses.iter().for_each(|placed| self.held.insert(holder, placed));
        self.expiries.added(holder, addresses);
        let failed = self.add_for(addresses, self.expiries.left(now, holder));
        for (place, _) in &failed {
            let placed = &addresses[*place];
            self.mark_missing(placed.interface, placed.address.prefix.address());
            self.refused.push(now, placed.clone());
        }
        failed
    }

    /// Whether the kernel is known to lack this wanted address, which must then not be announced.
    pub fn is_missing(&self, interface: IfIndex, address: IpAddr) -> bool {
        self.missing.contains(&(interface, address))
    }

    /// Records that the kernel lacks a wanted address, until it is added again or released.
    pub fn mark_missing(&mut self, interface: IfIndex, address: IpAddr) {
        self.missing.insert((interface, address));
    }

    /// Reverts [`Self::mark_missing`].
    pub fn clear_missing(&mut self, interface: IfIndex, address: IpAddr) {
        self.missing.remove(&(interface, address));
    }

    /// When [`Self::retry`] wants to be called.
    pub fn retry_at(&self) -> Option<Instant> {
        self.refused.deadline()
    }

    /// Tries again what was refused and is still wanted; answers what is there now.
    pub fn retry(
        &mut self,
        now: Instant,
        is_wanted: impl Fn(&InterfaceAddress) -> bool,
    ) -> Vec<InterfaceAddress> {
        let mut waiting = self.refused.take(now, is_wanted);
        for (place, error) in self.add(&waiting).into_iter().rev() {
            let placed = waiting.remove(place);
            debug!(address = %placed.address.prefix, interface = placed.interface.get(), %error, "still refused");
            self.refused.keep(placed);
        }
        self.expiries.give_all_again();
        waiting
    }

    /// As [`Self::remove`] for the `part` whose turn it is, but what others than `holder` want as well stays.
    pub fn give_up(
        &mut self,
        holder: Holder,
        addresses: &[InterfaceAddress],
        part: Range<usize>,
    ) -> Vec<(usize, AddressError)> {
        self.expiries.removed(holder, &addresses[part.clone()]);
        let promotion = promotion(&addresses[part.clone()]);
        // Each interface once, with the first of its addresses.
        let is_new = |of: &IfIndex| addresses[..part.start].iter().all(|placed| placed.interface != *of);
        let refused: Vec<IfIndex> = promotion.refused().iter().copied().filter(is_new).collect();
        if !refused.is_empty() {
            let own = addresses.iter().filter(|placed| !self.held.is_shared(holder, placed));
            let own: Vec<InterfaceAddress> = own.cloned().collect();
            self.remove_sparing_others(&own, &refused);
        }
        let release = |place| Some((place, self.held.release(holder, &addresses[place])?));
        let (places, gone): (Vec<usize>, Vec<InterfaceAddress>) = part.filter_map(release).unzip();
        let failed = self.take_off(&gone);
        failed.into_iter().map(|(place, error)| (places[place], error)).collect()
    }

    /// An interface is gone, and with it its addresses.
    pub fn forget_interface(&mut self, gone: IfIndex) {
        self.held.forget_interface(gone);
        self.missing.retain(|(interface, _)| *interface != gone);
    }

    /// Takes addresses off, in order; one that is absent, or whose interface is, counts as taken off.
    ///
    /// Other addresses of their subnets stay. Returns the place in `addresses` of each that the kernel refused, with the
    /// reason; whether all are gone is for [`Self::verify`] to see.
    pub fn remove(&mut self, addresses: &[InterfaceAddress]) -> Vec<(usize, AddressError)> {
        let promotion = promotion(addresses);
        if !promotion.refused().is_empty() {
            self.remove_sparing_others(addresses, promotion.refused());
        }
        self.take_off(addresses)
    }

    fn take_off(&mut self, addresses: &[InterfaceAddress]) -> Vec<(usize, AddressError)> {
        for placed in addresses {
            self.refused.forget(placed);
            self.clear_missing(placed.interface, placed.address.prefix.address());
            self.departed.push(placed);
        }
        let messages =
            addresses.iter().map(|placed| RouteNetlinkMessage::DelAddress(message::to_remove(placed)));
        let answers = self.requests.perform(messages, 0);
        let mut failed = Vec::new();
        for (place, (answer, placed)) in answers.into_iter().zip(addresses).enumerate() {
            match answer {
                Ok(()) => self.own.note(placed.interface, placed.address.prefix),
                Err(refusal) if refusal.is(Errno::EADDRNOTAVAIL) || refusal.is(Errno::ENODEV) => {}
                Err(refusal) => failed.push((place, AddressError::Remove(refusal))),
            }
        }
        failed
    }

    /// When [`Self::verify`] wants to be called.
    pub fn deadline(&self) -> Option<Instant> {
        self.departed.deadline()
    }

    /// Looks for removed addresses among those that are `present` at this moment, and removes again what is there.
    pub fn verify<'a>(&mut self, now: Instant, present: impl Iterator<Item = &'a LinkAddress>) {
        let departed = self.departed.take();
        let mut left = Vec::new();
        for found in present {
            let Some(placed) = departed.get(&(found.interface, found.address)) else { continue };
            if placed.address.prefix.length() == found.prefix_len {
                left.push(placed.clone());
            } else {
                // It may be the host's own, without which nobody would reach it.
                let (address, length) = (found.address, found.prefix_len);
                warn!(
                    "{address}/{length} stays on interface {}; it is not ours, but two nodes may hold it",
                    found.interface.get()
                );
            }
        }
        if left.is_empty() {
            return self.departed.rest();
        }
        let refused = self.remove(&left);
        if self.departed.put_off(now) {
            for placed in &left {
                let (prefix, interface) = (placed.address.prefix, placed.interface.get());
                error!("{prefix} was still on interface {interface} after it was removed; removing it again");
            }
        }
        debug!(left = left.len(), refused = refused.len(), "addresses stay");
    }

    /// Who else removed an address last, as far as that can be known; `interface` is where.
    pub fn remover(&self, interface: IfIndex) -> Remover {
        Remover::find(interface, self.own.other())
    }

    /// All addresses of this host, in the kernel's order.
    ///
    /// # Errors
    /// The kernel's refusal.
    pub fn dump(&mut self) -> io::Result<Vec<LinkAddress>> {
        let entries = self.requests.dump(&request_addresses())?;
        let addresses = entries.iter().filter_map(|entry| match entry {
            RouteNetlinkMessage::NewAddress(message) => address_of(message),
            _ => None,
        });
        Ok(addresses.collect())
    }

    /// Removes those of `configured` that exist: what a predecessor which died left behind.
    ///
    /// Returns what [`Self::remove`] does, by the place in `configured`.
    ///
    /// # Errors
    /// The kernel's refusal to tell its addresses; then nothing was removed.
    pub fn remove_found(
        &mut self,
        configured: &[InterfaceAddress],
    ) -> io::Result<Vec<(usize, AddressError)>> {
        let present: HashSet<_> = self
            .dump()?
            .into_iter()
            .map(|found| (found.interface, found.address, found.prefix_len))
            .collect();
        let is_present = |placed: &InterfaceAddress| {
            let prefix = placed.address.prefix;
            present.contains(&(placed.interface, prefix.address(), prefix.length()))
        };
        let (places, found): (Vec<usize>, Vec<InterfaceAddress>) =
            configured.iter().cloned().enumerate().filter(|(_, placed)| is_present(placed)).unzip();
        debug!(found = found.len(), configured = configured.len(), "addresses of a predecessor");
        let failed = self.remove(&found);
        Ok(failed.into_iter().map(|(place, error)| (places[place], error)).collect())
    }
}

/// Lets other addresses of the same subnets stay for as long as the value lives, if that can be had.
fn promotion(addresses: &[InterfaceAddress]) -> Promotion {
    let ipv4 = addresses.iter().filter(|placed| placed.address.prefix.family() == Family::V4);
    Promotion::on(ipv4.map(|placed| placed.interface))
}
