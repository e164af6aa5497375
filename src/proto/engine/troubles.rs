//! What keeps takeovers from working, told to their operators when it lasts, and when it is over.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::engine::Engine;
use super::takeovers::Guarded;
use super::{Action, InstanceId};
use crate::takeover::lease::Lease;
use crate::vrrp::Trouble;

/// What is over sooner is nothing to wake somebody for: a store elects a leader, a packet is lost.
const LASTS: Duration = Duration::from_secs(3);
/// Between two tries to fence a node other nodes have theirs: it is not over then.
const ROUND: Duration = Duration::from_secs(60);

/// One kind of trouble of a takeover.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seen {
    /// The first member of the takeover, whose hooks hear of it.
    of: InstanceId,
    what: Trouble,
    is_there: bool,
    since: Instant,
    is_told: bool,
}

impl Seen {
    /// When to tell what has changed.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let patience = if self.what == Trouble::Fence && !self.is_there { ROUND } else { LASTS };
        (self.is_there != self.is_told).then(|| self.since + patience)
    }
}

impl Guarded {
    fn has(&self, what: Trouble) -> bool {
        let lease = self.permit.as_ref().map(|permit| &permit.lease);
        match what {
            Trouble::Store => lease.is_some_and(Lease::is_silent) || self.store_fault().is_some(),
            Trouble::Path => lease.is_some_and(Lease::is_elsewhere),
            Trouble::Unguarded => {
                lease.is_some_and(Lease::is_unused_by_a_worse_node)
                    || self.permit.as_ref().is_some_and(|permit| permit.probe.finds_it_unused())
            }
            Trouble::Fence => self.fence.as_ref().is_some_and(|fence| fence.is_stuck()),
            Trouble::Unclean => self.takeover.is_littered(),
        }
    }
}

impl Engine {
    /// After every event.
    pub(super) fn look_for_troubles(&mut self, now: Instant, out: &mut Vec<Action>) {
        let mut there = Vec::new();
        for one in &self.takeovers.list {
            let first = one.members.first().map(|slot| self.routers[*slot].id);
            let all = Trouble::ALL.into_iter().filter(|what| one.has(*what));
            there.extend(all.filter_map(|what| Some((first?, what))));
        }
        let seen = &mut self.takeovers.troubles;
        for one in seen.iter_mut() {
            let is_there = there.contains(&(one.of, one.what));
            if is_there != one.is_there {
                (one.is_there, one.since) = (is_there, now);
            }
        }
        there.retain(|(of, what)| !seen.iter().any(|one| (one.of, one.what) == (*of, *what)));
        seen.extend(there.into_iter().map(|(of, what)| Seen {
            of,
            what,
            is_there: true,
            since: now,
            is_told: false,
        }));
        let is_due = |one: &Seen| one.deadline().is_some_and(|at| at <= now);
        let due: Vec<Seen> = seen.iter().copied().filter(is_due).collect();
        seen.iter_mut().filter(|one| is_due(one)).for_each(|one| one.is_told = one.is_there);
        seen.retain(|one| one.is_there || one.is_told);
        for Seen { of, what, is_there, .. } in due {
            if let Some(slot) = self.routers.iter().position(|router| router.id == of) {
                self.order_alone(slot, out, |instance, orders| {
                    instance.tell_trouble(what, !is_there, orders)
                });
            }
        }
    }
}
