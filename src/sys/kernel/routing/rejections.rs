//! Records which routes and rules the kernel currently rejects, since when and why.

use std::collections::BTreeMap;

use vrrpd_model::units::Instant;
use vrrpd_proto::vrrp::Routing;

use crate::kernel::owners::OwnerId;

/// A route or rule that is not in the kernel, because every attempt to add it has failed.
#[derive(Debug)]
pub struct RejectedRouting {
    pub owner: OwnerId,
    pub routing: Routing,
    /// When the first attempt failed.
    pub since: Instant,
    /// The error of the last attempt.
    pub error: String,
}

/// The rejected routes and rules, by owner and text. Only the text can be ordered.
#[derive(Debug, Default)]
pub(super) struct Rejections(BTreeMap<(OwnerId, String), RejectedRouting>);

impl Rejections {
    pub(super) fn record(&mut self, now: Instant, owner: OwnerId, routing: &Routing, error: String) {
        let key = (owner, routing.to_string());
        let since = self.0.get(&key).map_or(now, |known| known.since);
        self.0.insert(key, RejectedRouting { owner, routing: routing.clone(), since, error });
    }

    /// Forgets a route or rule that has been added or is no longer wanted.
    pub(super) fn forget(&mut self, owner: OwnerId, routing: &Routing) {
        if !self.0.is_empty() {
            self.0.remove(&(owner, routing.to_string()));
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &RejectedRouting> {
        self.0.values()
    }
}
