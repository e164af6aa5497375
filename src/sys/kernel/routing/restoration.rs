//! Schedules the restoration of routes that the kernel drops, mostly without a notification, when an address is removed: routes
//! with that source address, and routes through an interface that has no address left.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::{Backoff, Instant, LogLimit};
use vrrpd_proto::vrrp::Routing;

use crate::kernel::owners::OwnerId;

/// Number of routes restored in one step, at about 0.2 ms each, so that adverts can be sent between steps.
const SLICE: usize = 16;
/// Minimum interval between log lines about restored routes.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// A change of this host's addresses that may affect routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressChange {
    /// An address was removed, and the kernel may have dropped routes with it.
    Removed,
    /// An address was added, so a gateway may have become reachable.
    Added,
}

/// A route or rule that should be installed but is not.
#[derive(Debug)]
pub(super) struct Missing {
    pub(super) owner: OwnerId,
    pub(super) routing: Routing,
    /// Whether the missing route was installed before, and disappeared when an IP address was removed.
    pub(super) was_installed: bool,
}

/// The pending work of restoring routes after address changes.
#[derive(Debug)]
pub(super) struct Restoration {
    /// When to check the routes next.
    at: Option<Instant>,
    /// Whether an IP address has been removed since the last route check, so that routes may be missing.
    may_have_lost_routes: bool,
    /// Backoff between failed attempts to read the kernel's routes.
    backoff: Backoff,
    /// Routes and rules that are missing, or were rejected and may succeed now.
    missing: VecDeque<Missing>,
    log: LogLimit<()>,
}

impl Default for Restoration {
    fn default() -> Self {
        let log = LogLimit::new(LOG_INTERVAL);
        Self { at: None, may_have_lost_routes: false, backoff: Backoff::RETRY, missing: VecDeque::new(), log }
    }
}

impl Restoration {
    /// Delay before routes are checked after address changes by other processes, so that a series of changes
    /// causes one check.
    pub(super) const CHECK_DELAY: Duration = Duration::from_millis(20);

    /// Schedules a check of the routes no later than `at`.
    pub(super) fn schedule(&mut self, at: Instant, change: AddressChange) {
        self.may_have_lost_routes |= change == AddressChange::Removed;
        self.at = Some(self.at.map_or(at, |earlier| earlier.min(at)));
    }

    /// When routes must next be checked or restored.
    pub(super) fn deadline(&self) -> Option<Instant> {
        if self.missing.is_empty() { self.at } else { Some(Instant::ZERO) }
    }

    /// If a check for missing routes is due, unschedules it and returns the address change that caused it. A
    /// removal takes precedence over an addition.
    pub(super) fn take_due(&mut self, now: Instant) -> Option<AddressChange> {
        self.at.take_if(|at| *at <= now)?;
        let has_removal = std::mem::take(&mut self.may_have_lost_routes);
        Some(if has_removal { AddressChange::Removed } else { AddressChange::Added })
    }

    /// Logs and queues the routes that a check has found to be missing.
    pub(super) fn record_check(&mut self, now: Instant, missing: Vec<(OwnerId, Routing)>) {
        self.backoff.reset();
        if let Some(((_, first), others)) = missing.split_first()
            && let Some(left_out) = self.log.admit(now, &())
        {
            let others =
                if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
            info!(
                "{first}{others} disappeared when an address was removed; restoring the routes that are still \
                 reachable{left_out}"
            );
        }
        self.enqueue(missing, true);
    }

    /// Schedules another check after the kernel's routes could not be read.
    pub(super) fn record_failed_check(&mut self, now: Instant, error: &io::Error) {
        if self.backoff.is_fresh() {
            warn!("cannot check for routes that disappeared with an address, retrying: {error}");
        }
        let later = now + self.backoff.next_pause();
        self.schedule(later, AddressChange::Removed);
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
