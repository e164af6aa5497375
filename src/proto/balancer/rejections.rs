//! IPVS changes that the kernel has rejected and that have not succeeded since, each with the kernel's reason.

use rustc_hash::FxHashMap;
use tracing::warn;

use super::{DestinationId, ServiceId};

/// An entry of the IPVS table: a service, or a destination within it.
pub(super) type Entry = (ServiceId, Option<DestinationId>);

/// The rejected entries. Success is not reported, so a retry has succeeded unless it is rejected again.
#[derive(Debug, Default)]
pub(super) struct Rejections {
    current: FxHashMap<Entry, Rejection>,
    /// Entries whose retry has been sent. They are kept to recognize a repeated rejection.
    retried: FxHashMap<Entry, Rejection>,
}

#[derive(Debug)]
struct Rejection {
    reason: String,
    /// The rejection is not a transient error, such as a lost netlink reply.
    is_confirmed: bool,
}

impl Rejections {
    /// Records a rejection, and logs it unless the previous attempt failed for the same reason.
    pub(super) fn record(&mut self, entry: Entry, reason: &str) {
        let previous = self.retried.remove(&entry).or_else(|| self.current.remove(&entry));
        if previous.as_ref().is_none_or(|previous| previous.reason != reason) {
            warn!("{reason}");
        }
        self.current.insert(entry, Rejection { reason: reason.to_owned(), is_confirmed: previous.is_some() });
    }

    /// Clears the rejections of entries that are about to be sent again or are no longer needed.
    pub(super) fn begin_retries(&mut self, entries: &[Entry]) {
        if !self.current.is_empty() {
            self.retried.extend(entries.iter().filter_map(|entry| self.current.remove_entry(entry)));
        }
    }

    /// Treats every retry that has not been rejected by now as successful.
    pub(super) fn end_retries(&mut self) {
        self.retried.clear();
    }

    /// Confirms the current rejections without waiting for a retry.
    pub(super) fn confirm_all(&mut self) {
        for rejection in self.current.values_mut() {
            rejection.is_confirmed = true;
        }
    }

    /// Why the last change of `entry` was rejected, if it was.
    pub(super) fn reason(&self, entry: &Entry) -> Option<&str> {
        self.current.get(entry).map(|rejection| &*rejection.reason)
    }

    /// The services with a confirmed rejection, and the reasons.
    pub(super) fn confirmed_services(&self) -> impl Iterator<Item = (&ServiceId, &str)> {
        self.current
            .iter()
            .filter(|((_, destination), rejection)| destination.is_none() && rejection.is_confirmed)
            .map(|((service, _), rejection)| (service, &*rejection.reason))
    }
}
