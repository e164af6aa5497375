//! Lets a master keep its state while a network manager reconfigures an interface.
//!
//! The manager removes the VIPs, routes and rules that it did not add. It often removes the host's own address too, and
//! adds that again a moment later.
//!
//! An interface that loses all own addresses, including the link-local one, may have been deactivated. The restoration
//! then waits: NetworkManager takes an address on a disconnected device for an external configuration, and later
//! activates that instead of the device's profile.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Model, Prefix};
use vrrpd_model::units::{IfIndex, Instant};

use crate::track::{Interfaces, LinkAddress};
use crate::vrrp::{InstanceId, InterfaceAddress};

/// Delay of a restoration, so that one covers a whole series of removals.
const SETTLE_TIME: Duration = Duration::from_millis(50);
/// How long a master keeps advertising from a removed address: enough for DHCP or duplicate address detection.
const SOURCE_TIMEOUT: Duration = Duration::from_secs(3);
/// Replaces [`SOURCE_TIMEOUT`] on a deactivated interface, where no client reaches the VIPs meanwhile.
const DEACTIVATED_TIMEOUT: Duration = Duration::from_secs(1);
/// After this many restorations within [`LIMIT_PERIOD`], a peer is more likely to keep the VIPs.
const MAX_RESTORATIONS: u32 = 20;
const LIMIT_PERIOD: Duration = Duration::from_secs(60);

/// What network managers have recently removed.
#[derive(Debug, Default)]
pub(super) struct Reconfiguration {
    /// The removed addresses other than VIPs, each with the time of its removal.
    own_addresses: BTreeMap<(IfIndex, IpAddr), Instant>,
    /// The interfaces in `own_addresses` that have no own address left.
    deactivated: BTreeSet<IfIndex>,
    /// The configured source addresses that did not return in time, and have not returned since.
    lost_sources: BTreeSet<IpAddr>,
    /// The masters that have lost a VIP, route or rule, and the time of the first loss.
    pending: Option<(HashSet<InstanceId>, Instant)>,
    /// The number of restorations in the current [`LIMIT_PERIOD`], and the end of that period.
    restorations: Option<(u32, Instant)>,
}

impl Reconfiguration {
    pub(super) fn record_own_address(&mut self, now: Instant, interface: IfIndex, address: IpAddr) {
        self.own_addresses.insert((interface, address), now);
    }

    /// Records whether `interface` is deactivated, after a change of its own addresses.
    pub(super) fn update_activation(&mut self, interface: IfIndex, has_own_address: bool) {
        // Without IPv6, an interface that merely waits for DHCP has no address either.
        let is_link_local = |&(index, address): &(IfIndex, IpAddr)| {
            index == interface && matches!(address, IpAddr::V6(address) if address.is_unicast_link_local())
        };
        if !has_own_address && self.own_addresses.keys().any(is_link_local) {
            self.deactivated.insert(interface);
        } else {
            self.deactivated.remove(&interface);
        }
    }

    /// Whether a master may still advertise from `source`, although a network manager has removed it.
    pub(super) fn keeps_source(&self, source: IpAddr) -> bool {
        self.own_addresses.keys().any(|(_, address)| *address == source)
    }

    /// Whether a network manager has removed the configured address `source`, and it did not return in time.
    pub(super) fn has_lost_source(&self, source: IpAddr) -> bool {
        self.lost_sources.contains(&source)
    }

    pub(super) fn record_added(&mut self, address: IpAddr) {
        self.lost_sources.remove(&address);
    }

    /// Whether a network manager has just removed one of the host's own addresses from `interface`.
    pub(super) fn affects(&self, interface: IfIndex) -> bool {
        self.own_addresses.keys().any(|(index, _)| *index == interface)
    }

    /// Schedules the restoration of a master's VIPs, routes and rules. Returns `false` if there have been too many.
    pub(super) fn schedule(&mut self, now: Instant, master: InstanceId) -> bool {
        self.restorations.take_if(|(_, ends)| *ends <= now);
        if self.pending.is_none() {
            let (count, _) = self.restorations.get_or_insert((0, now + LIMIT_PERIOD));
            if *count == MAX_RESTORATIONS {
                return false;
            }
            *count += 1;
        }
        self.pending.get_or_insert_with(|| (HashSet::new(), now)).0.insert(master);
        true
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.expiries().map(|(_, at)| at).chain(self.restore_at()).min()
    }

    /// Takes the masters whose restoration is due, if any.
    pub(super) fn take_due(&mut self, now: Instant) -> Option<HashSet<InstanceId>> {
        self.restore_at().filter(|at| *at <= now)?;
        self.pending.take().map(|(masters, _)| masters)
    }

    /// Forgets the own addresses that were removed too long ago. Returns whether there were any.
    pub(super) fn expire_sources(&mut self, now: Instant, model: &Model, interfaces: &Interfaces) -> bool {
        let expired: Vec<_> = self.expiries().filter(|(_, at)| *at <= now).map(|(key, _)| key).collect();
        for &(interface, address) in &expired {
            self.own_addresses.remove(&(interface, address));
            if interfaces.holding(address).is_none()
                && model.instances.iter().any(|settings| settings.source == Some(address))
            {
                self.lost_sources.insert(address);
            }
            if !self.affects(interface) {
                self.deactivated.remove(&interface);
            }
        }
        !expired.is_empty()
    }

    /// Iterates over the removed own addresses, each with the time until which it may return.
    fn expiries(&self) -> impl Iterator<Item = ((IfIndex, IpAddr), Instant)> {
        self.own_addresses.iter().map(|(key, removed)| {
            let timeout =
                if self.deactivated.contains(&key.0) { DEACTIVATED_TIMEOUT } else { SOURCE_TIMEOUT };
            (*key, *removed + timeout)
        })
    }

    fn restore_at(&self) -> Option<Instant> {
        // Bounded, so that a series of deactivated interfaces cannot postpone the restoration forever.
        let delay = if self.deactivated.is_empty() { SETTLE_TIME } else { SOURCE_TIMEOUT };
        self.pending.as_ref().map(|(_, since)| *since + delay)
    }
}

/// Returns the VIPs in `held` that take precedence over the host's own IPv4 address `own` because they are older. They
/// must be removed and added again.
///
/// On the same interface, such a VIP is the source of the host's outgoing connections. On a VMAC, its route to the subnet
/// also comes first, so that `arp_filter` keeps the parent from answering for `own`.
pub(super) fn vips_ahead_of(
    own: &LinkAddress,
    held: &[InterfaceAddress],
    interfaces: &Interfaces,
) -> Arc<[InterfaceAddress]> {
    let subnet =
        Prefix::new(own.address, own.prefix_len).filter(|_| own.address.is_ipv4()).map(Prefix::subnet);
    let parent = |index| interfaces.by_index(index)?.stacking?.parent;
    let is_ahead = |vip: &&InterfaceAddress| {
        Some(vip.address.prefix.subnet()) == subnet
            && (vip.interface == own.interface || parent(vip.interface) == Some(own.interface))
            && interfaces.has_address(vip.interface, vip.address.prefix.address())
    };
    held.iter().filter(is_ahead).cloned().collect()
}
