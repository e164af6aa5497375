//! Stores that are tried before they are needed: who could not take over is told so by then.

use super::Action;
use super::engine::Engine;
use super::takeovers::{Guarded, Takeovers};
use crate::lease::Answer;
use crate::units::Instant;

impl Guarded {
    /// When to try its store next.
    pub(super) fn probe_at(&self) -> Option<Instant> {
        self.permit.as_ref().and_then(|permit| permit.probe.deadline(&permit.lease))
    }

    /// Why its store would be of no use.
    pub(super) fn store_fault(&self) -> Option<&(Instant, String)> {
        self.permit.as_ref()?.probe.fault()
    }
}

impl Engine {
    /// Takes the next step with the store of a takeover that does not need it yet.
    pub(super) fn probe_store(&mut self, now: Instant, nth: usize, out: &mut Vec<Action>) {
        let Takeovers { list, leases, .. } = &mut self.takeovers;
        let Some(Guarded { takeover, members, permit: Some(permit), .. }) = list.get_mut(nth) else { return };
        let name = &takeover.settings().name;
        permit.probe.follow(now, members.iter().any(|slot| self.routers[*slot].instance.follows_a_master()));
        let asked = permit.probe.go_on(now, name, &permit.lease, &mut leases.next_question);
        let Some(asked) = asked else { return };
        let node = self.known_as(nth);
        let one = &self.takeovers.list[nth];
        let name = &one.takeover.settings().name;
        out.extend(one.permit.as_ref().map(|permit| permit.to_store(asked, [name, &node], true)));
    }

    /// Whether this is what came of such a try.
    pub(super) fn probe_answered(&mut self, now: Instant, answer: &Answer) -> bool {
        self.takeovers.list.iter_mut().any(|one| {
            let name = &one.takeover.settings().name;
            one.permit.as_mut().is_some_and(|permit| permit.probe.hear(now, name, answer))
        })
    }

    /// What is wrong with the store of an instance, and since when that is known.
    pub(super) fn store_fault(&self, slot: usize) -> Option<&(Instant, String)> {
        self.takeovers.list.iter().find(|one| one.members.contains(&slot))?.store_fault()
    }
}
