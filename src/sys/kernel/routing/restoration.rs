//! Schedules the restoration of routes that the kernel drops, mostly without a notification, when an address is removed or
//! a link goes down: routes with that source address, and routes through an interface that is down or has no address left.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use tracing::info;
use vrrpd_model::units::{IfIndex, Instant, LogLimit};
use vrrpd_proto::vrrp::Routing;

use super::removed_addresses::RemovedAddresses;
use crate::kernel::owners::OwnerId;

/// Number of routes restored in one step, at about 0.2 ms each, so that adverts can be sent between steps.
const SLICE: usize = 16;
/// Minimum interval between log lines about restored routes.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// A change of this host's addresses that may affect routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressChange {
    /// An address was removed, and the kernel may have dropped routes with it.
    Removed(IfIndex, IpAddr),
    /// An interface was removed with all its routes.
    InterfaceRemoved(IfIndex),
    /// An interface is up, and may have lost its routes while it was down.
    InterfaceUp(IfIndex),
    /// An address was added, so a gateway may have become reachable.
    Added,
}

/// A route or rule that should be installed but may be missing.
#[derive(Debug)]
pub(super) struct Missing {
    pub(super) owner: OwnerId,
    pub(super) routing: Routing,
    /// Whether the route was installed when an IP address was removed. Otherwise the kernel has rejected it.
    pub(super) was_installed: bool,
}

/// The pending work of restoring routes after address changes.
#[derive(Debug)]
pub(super) struct Restoration {
    /// When to check the routes next.
    at: Option<Instant>,
    removed: RemovedAddresses,
    /// Routes and rules that may be missing, or were rejected and may succeed now.
    missing: VecDeque<Missing>,
    log: LogLimit<()>,
}

impl Default for Restoration {
    fn default() -> Self {
        let log = LogLimit::new(LOG_INTERVAL);
        Self { at: None, removed: RemovedAddresses::default(), missing: VecDeque::new(), log }
    }
}

impl Restoration {
    /// Delay before routes are checked after address changes by other processes, so that a series of changes
    /// causes one check.
    pub(super) const CHECK_DELAY: Duration = Duration::from_millis(20);

    /// Schedules a check of the routes no later than `at`.
    pub(super) fn schedule(&mut self, at: Instant, change: AddressChange) {
        match change {
            AddressChange::Removed(interface, address) => self.removed.record_address(interface, address),
            AddressChange::InterfaceRemoved(interface) | AddressChange::InterfaceUp(interface) => {
                self.removed.record_interface(interface)
            }
            AddressChange::Added => {}
        }
        self.at = Some(self.at.map_or(at, |earlier| earlier.min(at)));
    }

    /// When routes must next be checked or restored.
    pub(super) fn deadline(&self) -> Option<Instant> {
        if self.missing.is_empty() { self.at } else { Some(Instant::ZERO) }
    }

    /// If a check of the routes is due and the previous one is complete, unschedules it and returns what was removed.
    pub(super) fn take_due(&mut self, now: Instant) -> Option<RemovedAddresses> {
        if !self.missing.is_empty() {
            return None;
        }
        self.at.take_if(|at| *at <= now)?;
        Some(std::mem::take(&mut self.removed))
    }

    pub(super) fn log_dropped(&mut self, now: Instant, route: &Routing) {
        if let Some(left_out) = self.log.admit(now, &()) {
            info!(
                "{route} disappeared when an address was removed or a link went down; restoring the routes that are \
                 still reachable{left_out}"
            );
        }
    }

    pub(super) fn enqueue(&mut self, routes: Vec<(OwnerId, Routing)>, was_installed: bool) {
        let missing = |(owner, routing)| Missing { owner, routing, was_installed };
        self.missing.extend(routes.into_iter().map(missing));
    }

    pub(super) fn forget(&mut self, owner: OwnerId, routing: &Routing) {
        self.missing.retain(|missing| missing.owner != owner || missing.routing != *routing);
    }

    /// Takes the next few queued routes and rules, without those that are no longer wanted.
    pub(super) fn next_batch(&mut self, is_wanted: impl Fn(&Routing) -> bool) -> Vec<Missing> {
        let count = self.missing.len().min(SLICE);
        self.missing.drain(..count).filter(|missing| is_wanted(&missing.routing)).collect()
    }
}
