//! Stores that are tried before they are needed: who could not take over is told so by then.

use super::Action;
use super::engine::Engine;
use super::leases::fresh;
use super::takeovers::{Guarded, Takeovers};
use crate::lease::Answer;
use crate::units::Instant;

impl Guarded {
    /// When to try its store next.
    pub(super) fn probe_at(&self) -> Option<Instant> {
        self.permit.as_ref().and_then(|permit| permit.probe.deadline(&permit.lease))
    }

    /// Returns why etcd does not, or would not, grant the lease, and since when.
    pub(super) fn store_fault(&self) -> Option<&(Instant, String)> {
        let permit = self.permit.as_ref()?;
        permit.lease.outage().or(permit.probe.fault())
    }
}

impl Engine {
    /// Sends the etcd probe of takeover `nth`, if it is due.
    pub(super) fn probe_store(&mut self, now: Instant, nth: usize, out: &mut Vec<Action>) {
        let node = self.known_as(nth);
        let unix = (self.unix_at_zero + now.since(Instant::ZERO)).as_nanos().to_ne_bytes();
        let Takeovers { list, leases, .. } = &mut self.takeovers;
        let Some(Guarded { takeover, members, permit: Some(permit), .. }) = list.get_mut(nth) else { return };
        let name = &takeover.settings().name;
        permit.probe.follow(now, members.iter().any(|slot| self.routers[*slot].instance.follows_a_master()));
        // The probe revokes its lease, so the ID must differ from that of a real lease requested at the same instant.
        let id = || fresh(&[b"probe", name.as_bytes(), node.as_bytes(), &unix]);
        let asked = permit.probe.go_on(now, &permit.lease, &mut leases.next_question, id);
        out.extend(asked.map(|asked| permit.to_store(asked, [name, &node], true)));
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
