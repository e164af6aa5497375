//! IPVS changes that the kernel has rejected and that have not succeeded since, each with the kernel's reason.

use rustc_hash::FxHashMap;
use tracing::warn;
use vrrpd_model::units::Instant;

use super::{DestinationId, ServiceId};

/// An entry of the IPVS table: a service, or a destination within it.
pub(super) type Entry = (ServiceId, Option<DestinationId>);

/// The IPVS changes that the kernel has rejected. Successes are not reported, so a retried change counts as
/// successful unless it is rejected again.
#[derive(Debug, Default)]
pub(super) struct Rejections {
    current: FxHashMap<Entry, RejectedChange>,
    /// Rejected IPVS entries that have been sent again. They are kept to recognize a repeated rejection.
    retried: FxHashMap<Entry, RejectedChange>,
}

#[derive(Debug)]
struct RejectedChange {
    reason: String,
    /// When the kernel first rejected the entry.
    since: Instant,
    /// The kernel's rejection counts as permanent rather than as a transient error, such as a lost netlink
    /// reply.
    is_confirmed: bool,
}

impl Rejections {
    /// Records that the kernel rejected an IPVS entry, and logs it unless the previous attempt failed for the
    /// same reason.
    pub(super) fn record(&mut self, now: Instant, entry: Entry, reason: &str) {
        let previous = self.retried.remove(&entry).or_else(|| self.current.remove(&entry));
        if previous.as_ref().is_none_or(|previous| previous.reason != reason) {
            warn!("{reason}");
        }
        let since = previous.as_ref().map_or(now, |previous| previous.since);
        self.current.insert(
            entry,
            RejectedChange { reason: reason.to_owned(), since, is_confirmed: previous.is_some() },
        );
    }

    /// Clears the rejections of IPVS entries that are about to be sent again or are no longer needed.
    pub(super) fn begin_retries(&mut self, entries: &[Entry]) {
        if !self.current.is_empty() {
            self.retried.extend(entries.iter().filter_map(|entry| self.current.remove_entry(entry)));
        }
    }

    /// Treats every retried IPVS change that the kernel has not rejected by now as successful.
    pub(super) fn end_retries(&mut self) {
        self.retried.clear();
    }

    /// Treats all rejected IPVS changes as permanent failures without waiting for a retry.
    pub(super) fn confirm_all(&mut self) {
        for rejection in self.current.values_mut() {
            rejection.is_confirmed = true;
        }
    }

    /// Returns why the kernel rejected the last change of an IPVS entry, if it did.
    pub(super) fn reason(&self, entry: &Entry) -> Option<&str> {
        self.get(entry).map(|(_, reason)| reason)
    }

    /// Returns since when and why the kernel has been rejecting an IPVS entry.
    pub(super) fn get(&self, entry: &Entry) -> Option<(Instant, &str)> {
        self.current.get(entry).map(|rejection| (rejection.since, &*rejection.reason))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.current.is_empty()
    }

    /// Returns the IPVS services that the kernel has rejected permanently, with the reasons.
    pub(super) fn confirmed_services(&self) -> impl Iterator<Item = (&ServiceId, &str)> {
        let services = self.current.iter().filter(|((_, destination), _)| destination.is_none());
        services.filter_map(|((id, _), rejection)| rejection.is_confirmed.then_some((id, &*rejection.reason)))
    }
}
