//! Decides from adverts and polls when the hold after a switchover ends, resumes, or keeps an instance out of the
//! election, and when a pause ends.

use std::net::IpAddr;

use tracing::{info, warn};
use vrrpd_model::units::{Instant, Priority};

use super::admin::AdminStateTable;
use crate::engine::instances::InstanceTable;
use crate::vrrp::{AdvertStatus, Handover, Peer, Slot, SwitchoverRole};

/// The holds of one sync group, or of an instance that is in none.
pub(in crate::engine) struct HoldReview<'a> {
    now: Instant,
    members: &'a [Slot],
    instances: &'a InstanceTable,
    admin: &'a mut AdminStateTable,
}

impl<'a> HoldReview<'a> {
    pub(crate) fn new(
        now: Instant,
        members: &'a [Slot],
        instances: &'a InstanceTable,
        admin: &'a mut AdminStateTable,
    ) -> Self {
        Self { now, members, instances, admin }
    }

    /// Reviews the holds after the member `slot` has received an advert, or after its switchover has ended. It was
    /// following `earlier_master` before that. Returns whether the members must be reassessed.
    pub(crate) fn review(&mut self, slot: Slot, earlier_master: Option<Peer>) -> bool {
        let has_resumed = self.resume_if_overruled(slot);
        let is_heard_again = self.end_abstention_if_heard(slot);
        let has_ended = self.end_if_priority_fell(slot, earlier_master);
        let has_moved = self.end_pause_if_moved(slot, earlier_master);
        has_resumed || is_heard_again || has_ended || has_moved
    }

    /// Records that a poll shows `master` as MASTER. Returns whether that is news, for which the members must be
    /// reassessed.
    pub(crate) fn record_report(&mut self, master: IpAddr) -> bool {
        let Some(&first) = self.members.first() else { return false };
        let id = self.instances.id(first);
        if !self.admin.unheard().contains(id) || self.members.iter().any(|slot| self.has_successor(*slot)) {
            return false;
        }

        let is_news = self.admin.unheard().reported_master(id) != Some(master);
        if is_news {
            warn!(
                "({}) {master} reports that it is MASTER, but its adverts do not arrive; staying out of the election",
                self.name(first)
            );
        }
        for slot in self.members {
            self.admin.unheard_mut().record_report(self.now, self.instances.id(*slot), master);
        }
        is_news
    }

    /// Whether the election itself has found the next master.
    fn has_successor(&self, slot: Slot) -> bool {
        self.hears_master(slot)
            || self.instances[slot].election().handover().is_some_and(Handover::is_overlapping)
    }

    fn hears_master(&self, slot: Slot) -> bool {
        matches!(self.instances[slot].adverts(self.now), AdvertStatus::From(..))
    }

    /// Resumes the hold that a takeover has ended, if the former master has undone its move. This node
    /// would otherwise preempt that master, and move the VIPs a third time.
    fn resume_if_overruled(&mut self, slot: Slot) -> bool {
        let transition = self.instances[slot].election().last_transition();
        let Some(Peer { address: master, priority }) = transition.outranked_by() else { return false };
        if !priority.is_owner() {
            return false;
        }

        let mut has_resumed = false;
        for member in self.members {
            has_resumed |= self.admin.resume_hold(self.now, self.instances.id(*member));
        }
        if has_resumed {
            info!("({}) switchover hold resumed: {master} has taken the VIPs back", self.name(slot));
        }
        has_resumed
    }

    fn end_abstention_if_heard(&mut self, slot: Slot) -> bool {
        let id = self.instances.id(slot);
        if !self.admin.unheard().contains(id) || !self.hears_master(slot) {
            return false;
        }

        if let Some(master) = self.admin.unheard().reported_master(id) {
            info!("({}) the adverts of {master} arrive; taking part in the election again", self.name(slot));
        }
        let has_abstained = self.admin.unheard().abstains(id);
        for member in self.members {
            self.admin.unheard_mut().end(self.instances.id(*member));
        }
        has_abstained
    }

    fn end_if_priority_fell(&mut self, slot: Slot, earlier_master: Option<Peer>) -> bool {
        let election = self.instances[slot].election();
        // A switchover in progress judges the peer itself.
        if election.switchover_role() != SwitchoverRole::Idle {
            return false;
        }
        let Some(Peer { address: master, priority }) = election.master() else { return false };

        // A master that has lost to the earlier one may send its parting advert with priority 1. A router that remains
        // MASTER with that priority will advertise again.
        let is_other_sender = earlier_master.is_some_and(|earlier| earlier.address != master);
        if is_other_sender && priority == Priority::clamped(1) {
            return false;
        }

        let Some(before) = self.admin.record_master(self.instances.id(slot), election.settings(), priority)
        else {
            return false;
        };

        info!(
            "({}) switchover hold ended: the priority of {master} fell from {before} to {priority}",
            self.name(slot)
        );
        for member in self.members {
            self.admin.end_hold(self.instances.id(*member));
        }
        true
    }

    fn end_pause_if_moved(&mut self, slot: Slot, earlier_master: Option<Peer>) -> bool {
        let Some(pause) = self.admin.pause(self.instances.id(slot)) else { return false };
        let Some(master) = self.instances[slot].election().master() else { return false };
        let has_moved =
            pause.began_as_master || earlier_master.is_some_and(|earlier| earlier.address != master.address);
        if has_moved {
            for member in self.members {
                self.admin.end_pause(self.instances.id(*member), self.name(*member));
            }
        }
        has_moved
    }

    fn name(&self, slot: Slot) -> &'a str {
        &self.instances[slot].settings().name
    }
}
