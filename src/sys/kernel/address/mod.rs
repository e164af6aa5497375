//! Adds and removes virtual IPs through synchronous netlink requests.

mod expiry;
mod held;
mod message;
mod own_removals;
mod pending_removals;

use std::collections::{HashMap, HashSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::Range;

use expiry::Expiries;
use held::HeldAddresses;
use netlink_packet_core::{NLM_F_CREATE, NLM_F_REPLACE};
use nix::errno::Errno;
pub use own_removals::OwnRemovals;
use own_removals::configured_key;
pub(super) use own_removals::{AddressKey, key_of};
use pending_removals::PendingRemovals;
use tracing::{debug, error, warn};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::{Prefix, ReceiveBuffer, VirtualAddress};
use vrrpd_model::units::{Family, IfIndex, Instant};
use vrrpd_proto::track::LinkAddress;
use vrrpd_proto::vrrp::InterfaceAddress;

use super::netlink::{NetlinkError, Requests};
use super::network_manager::Remover;
use super::owners::OwnerId;
use super::promote_secondaries::Promotion;
use super::retry_queue::RetryQueue;

/// Why an address could not be added or removed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    #[error("cannot add it: {0}")]
    Add(#[source] NetlinkError),
    #[error("cannot remove it: {0}")]
    Remove(#[source] NetlinkError),
}

/// The IP addresses that the kernel rejected, each as its index in the request and the error.
type Failures = Vec<(usize, AddressError)>;

/// Adds and removes IP addresses, retries rejected ones, and verifies removals.
pub struct Addresses {
    requests: Requests,
    own: OwnRemovals,
    pending_removals: PendingRemovals,
    held: HeldAddresses,
    retries: RetryQueue<InterfaceAddress>,
    expiries: Expiries,
    /// Addresses that should be assigned, but that the kernel rejected or another process removed.
    missing: HashSet<(IfIndex, IpAddr)>,
    /// The missing addresses that the kernel rejected, each with the time and the error of the first attempt.
    rejections: HashMap<(IfIndex, IpAddr), (Instant, AddressError)>,
}

impl Addresses {
    /// Opens the netlink socket. Removals are recorded in `own`, which must be shared with the
    /// [`super::LinkMonitor`].
    pub fn new(own: OwnRemovals) -> io::Result<Self> {
        Ok(Self {
            requests: Requests::new()?,
            own,
            pending_removals: PendingRemovals::default(),
            held: HeldAddresses::default(),
            retries: RetryQueue::default(),
            expiries: Expiries::default(),
            missing: HashSet::new(),
            rejections: HashMap::new(),
        })
    }

    pub fn set_receive_buffer(&self, wanted: ReceiveBuffer) {
        self.requests.set_receive_buffer(wanted);
    }

    /// Checks that this process may change addresses. A node that cannot add its VIPs must not become MASTER.
    ///
    /// # Errors
    /// [`io::ErrorKind::PermissionDenied`] without CAP_NET_ADMIN.
    pub fn check_permission(&mut self) -> io::Result<()> {
        let Some(interface) = IfIndex::new(i32::MAX.unsigned_abs()) else { return Ok(()) };
        let address = VirtualAddress::plain(Prefix::host(Ipv4Addr::LOCALHOST.into()));
        // The kernel checks the permission before it looks up the interface, which does not exist.
        let failed = self.add(&[InterfaceAddress { interface, address }]);
        let denied = matches!(&failed[..], [(_, AddressError::Add(error))] if error.is(Errno::EPERM));
        if denied { Err(io::ErrorKind::PermissionDenied.into()) } else { Ok(()) }
    }

    /// Adds addresses in order. An address that already exists is adopted unchanged.
    ///
    /// Returns the index and error of each address that the kernel rejected.
    pub fn add(&mut self, addresses: &[InterfaceAddress]) -> Failures {
        self.add_with_lifetime(addresses, None)
    }

    /// Adds IP addresses. If `left` is given, it becomes their lifetime in seconds, even for those that already exist.
    fn add_with_lifetime(&mut self, addresses: &[InterfaceAddress], left: Option<u32>) -> Failures {
        for placed in addresses {
            self.pending_removals.forget(placed);
        }
        let message = |placed| match left {
            None => message::to_add(placed),
            Some(_) => message::to_add_with_lifetime(placed, left),
        };
        let messages = addresses.iter().map(|placed| RouteNetlinkMessage::NewAddress(message(placed)));
        let replaces = if left.is_some() { NLM_F_REPLACE } else { 0 };
        let results = self.requests.perform(messages, NLM_F_CREATE | replaces);
        let mut failed = Vec::new();
        for (index, (result, placed)) in results.into_iter().zip(addresses).enumerate() {
            match result {
                Ok(()) => self.own.record_addition(placed.interface, placed.address.prefix),
                Err(error) if error.is(Errno::EEXIST) => {}
                Err(error) => {
                    failed.push((index, AddressError::Add(error)));
                    continue;
                }
            }
            self.clear_missing(placed.interface, placed.address.prefix.address());
        }
        failed
    }

    /// Adds IP addresses for an instance or `static_ipaddress` block, which owns them until
    /// [`Self::release`]. Addresses that the kernel rejects are retried at [`Self::retry_at`].
    pub fn acquire(&mut self, now: Instant, owner: OwnerId, addresses: &[InterfaceAddress]) -> Failures {
        for placed in addresses {
            self.held.insert(owner, placed);
        }
        self.expiries.added(owner, addresses);
        let failed = self.add_with_lifetime(addresses, self.expiries.lifetime(now, owner));
        for (index, error) in &failed {
            let placed = &addresses[*index];
            self.rejections.entry(placed.key()).or_insert_with(|| (now, error.clone()));
            self.mark_missing(placed.interface, placed.address.prefix.address());
            self.retries.push(now, placed.clone());
        }
        failed
    }

    /// Whether an address that should be assigned is known to be missing from its interface. Such an address
    /// must not be announced.
    pub fn is_missing(&self, interface: IfIndex, address: IpAddr) -> bool {
        self.missing.contains(&(interface, address))
    }

    /// Records that an address is missing from its interface, until it is added again or released.
    pub fn mark_missing(&mut self, interface: IfIndex, address: IpAddr) {
        self.missing.insert((interface, address));
    }

    /// Records that an address is no longer missing from its interface.
    pub fn clear_missing(&mut self, interface: IfIndex, address: IpAddr) {
        self.missing.remove(&(interface, address));
        self.rejections.remove(&(interface, address));
    }

    /// Whether any address is missing because the kernel rejected it.
    pub fn has_rejections(&self) -> bool {
        !self.rejections.is_empty()
    }

    /// Returns since when and why the kernel rejects an address, if it does.
    pub fn rejection(&self, placed: &InterfaceAddress) -> Option<&(Instant, AddressError)> {
        self.rejections.get(&placed.key())
    }

    /// When addresses that the kernel rejected are next due for [`Self::retry`].
    pub fn retry_at(&self) -> Option<Instant> {
        self.retries.deadline()
    }

    /// Retries rejected addresses that are still wanted. Returns those that have now been added.
    pub fn retry(
        &mut self,
        now: Instant,
        is_wanted: impl Fn(&InterfaceAddress) -> bool,
    ) -> Vec<InterfaceAddress> {
        let mut waiting = self.retries.take(now, is_wanted);
        for (index, error) in self.add(&waiting).into_iter().rev() {
            let placed = waiting.remove(index);
            let (address, interface) = (placed.address.prefix, placed.interface.get());
            debug!(%address, interface, %error, "the kernel still rejects the address");
            self.retries.requeue(placed);
        }
        self.expiries.mark_all_pending();
        waiting
    }

    /// Makes the kernel remove the virtual IPs of an instance shortly before `ends`, unless a later call
    /// extends the time. `None` cancels the expiry.
    ///
    /// The expiry applies to addresses added since the first call for this instance.
    /// [`Self::renew_lifetimes`] updates those that already exist.
    pub fn expire(&mut self, owner: OwnerId, ends: Option<Instant>) {
        self.expiries.set(owner, ends);
    }

    /// Whether any address lifetime has yet to be sent to the kernel by [`Self::renew_lifetimes`].
    pub fn has_pending_lifetimes(&self) -> bool {
        self.expiries.has_pending()
    }

    /// Sends the kernel new lifetimes for the next batch of VIPs. Returns the errors, except for VIPs whose previous
    /// update failed too.
    pub fn renew_lifetimes(&mut self, now: Instant) -> Vec<AddressError> {
        self.expiries.renew(now, &mut self.requests).into_iter().map(AddressError::Add).collect()
    }

    /// Drops the references of `owner` to `addresses[part]`, and removes the addresses that have no other
    /// owner.
    pub fn release(
        &mut self,
        owner: OwnerId,
        addresses: &[InterfaceAddress],
        part: Range<usize>,
    ) -> Failures {
        self.expiries.removed(owner, &addresses[part.clone()]);
        let _promotion = promotion(&addresses[part.clone()]);
        let release = |index| Some((index, self.held.release(owner, &addresses[index])?));
        let (indices, gone): (Vec<usize>, Vec<InterfaceAddress>) = part.filter_map(release).unzip();
        let failed = self.delete(&gone);
        failed.into_iter().map(|(index, error)| (indices[index], error)).collect()
    }

    /// Forgets the addresses of a deleted interface.
    pub fn forget_interface(&mut self, gone: IfIndex) {
        self.held.forget_interface(gone);
        self.missing.retain(|(interface, _)| *interface != gone);
        self.rejections.retain(|(interface, _), _| *interface != gone);
    }

    /// Removes addresses in order, and preserves other addresses in their subnets. A missing address or
    /// interface is not an error.
    ///
    /// Returns the index and error of each removal that the kernel rejected. [`Self::verify`] later confirms
    /// the removals.
    pub fn remove(&mut self, addresses: &[InterfaceAddress]) -> Failures {
        let _promotion = promotion(addresses);
        self.delete(addresses)
    }

    fn delete(&mut self, addresses: &[InterfaceAddress]) -> Failures {
        for placed in addresses {
            self.retries.forget(placed);
            self.clear_missing(placed.interface, placed.address.prefix.address());
            self.pending_removals.push(placed);
        }
        let messages =
            addresses.iter().map(|placed| RouteNetlinkMessage::DelAddress(message::to_remove(placed)));
        let results = self.requests.perform(messages, 0);
        let mut failed = Vec::new();
        for (index, (result, placed)) in results.into_iter().zip(addresses).enumerate() {
            match result {
                Ok(()) => self.own.record_removal(placed.interface, placed.address.prefix),
                Err(error) if error.is(Errno::EADDRNOTAVAIL) || error.is(Errno::ENODEV) => {}
                Err(error) => failed.push((index, AddressError::Remove(error))),
            }
        }
        failed
    }

    /// When [`Self::verify`] should next confirm that removed addresses are gone.
    pub fn deadline(&self) -> Option<Instant> {
        self.pending_removals.deadline()
    }

    /// Checks that no removed address is among those `present` on the host, and removes any such address
    /// again.
    pub fn verify(&mut self, now: Instant, present: impl Iterator<Item = LinkAddress>) {
        let removed = self.pending_removals.take();
        let mut left = Vec::new();
        for found in present {
            let Some(placed) = removed.get(&(found.interface, found.address)) else { continue };
            if placed.address.prefix.length() == found.prefix_len {
                left.push(placed.clone());
            } else {
                // With another prefix length it may be the host's own address, and removing it would cut the
                // host off.
                let (address, length) = (found.address, found.prefix_len);
                warn!(
                    "not removing {address}/{length} from interface {}, because its prefix length differs from \
                     the VIP's; two nodes may now have this address",
                    found.interface.get()
                );
            }
        }
        if left.is_empty() {
            return self.pending_removals.reset_backoff();
        }
        let refused = self.remove(&left);
        if self.pending_removals.postpone(now) {
            for placed in &left {
                let (prefix, interface) = (placed.address.prefix, placed.interface.get());
                error!("{prefix} was still on interface {interface} after it was removed; removing it again");
            }
        }
        debug!(left = left.len(), refused = refused.len(), "removed addresses are still present");
    }

    /// Identifies, as far as possible, the other process that last removed an address from `interface`.
    pub fn remover(&self, interface: IfIndex) -> Remover {
        Remover::find(interface, self.own.foreign_port())
    }

    /// Reads all addresses of this host, in the kernel's order.
    pub fn dump(&mut self) -> io::Result<Vec<LinkAddress>> {
        self.requests.addresses()
    }

    /// Removes those addresses in `configured` that exist, left behind by a process that crashed.
    ///
    /// Returns the index and error of each removal that the kernel rejected.
    ///
    /// # Errors
    /// The host's addresses cannot be read; nothing has been removed.
    pub fn remove_leftovers(&mut self, configured: &[InterfaceAddress]) -> io::Result<Failures> {
        let present: HashSet<AddressKey> = self.dump()?.iter().map(key_of).collect();
        let is_present = |placed: &InterfaceAddress| present.contains(&configured_key(placed));
        let (indices, found): (Vec<usize>, Vec<InterfaceAddress>) =
            configured.iter().cloned().enumerate().filter(|(_, placed)| is_present(placed)).unzip();
        debug!(
            found = found.len(),
            configured = configured.len(),
            "removing addresses left by a previous process"
        );
        let failed = self.remove(&found);
        Ok(failed.into_iter().map(|(index, error)| (indices[index], error)).collect())
    }
}

/// Enables `promote_secondaries` on the interfaces of `addresses` until the result is dropped.
fn promotion(addresses: &[InterfaceAddress]) -> Promotion {
    let ipv4 = addresses.iter().filter(|placed| placed.address.prefix.family() == Family::V4);
    Promotion::on(ipv4.map(|placed| placed.interface))
}
