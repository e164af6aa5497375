//! Remembers that another node's client probe has succeeded after an outage that this node's probe has seen.
//!
//! An observer that has become MASTER runs no probe, so the VRRP process cannot know that the outage is over.

use std::cell::RefCell;

use rustc_hash::FxHashMap;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::InstanceStatus;

use super::description::InstanceDescription;
use super::identity::Identity;

#[derive(Debug, Default)]
pub(super) struct ResolvedOutages {
    /// When each instance's latest resolved outage began.
    began: RefCell<FxHashMap<Identity, Instant>>,
}

impl ResolvedOutages {
    /// Records that the client probe of some node is passing for the instance.
    pub(super) fn record_success(&self, described: &InstanceDescription, status: &InstanceStatus) {
        if let Some(began) = last_outage_began(status) {
            self.began.borrow_mut().insert(described.identity, began);
        }
    }

    /// Whether some node's probe has been seen to pass since the instance's last outage.
    pub(super) fn contains(&self, described: &InstanceDescription, status: &InstanceStatus) -> bool {
        last_outage_began(status)
            .is_some_and(|began| self.began.borrow().get(&described.identity) == Some(&began))
    }

    pub(super) fn remove(&mut self, described: &InstanceDescription) {
        self.began.get_mut().remove(&described.identity);
    }
}

fn last_outage_began(status: &InstanceStatus) -> Option<Instant> {
    Some(status.client_probe.as_ref()?.last_outage.as_ref()?.since)
}
