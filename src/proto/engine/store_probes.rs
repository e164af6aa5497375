//! Sends the etcd probes, and defers a command that gives up a lease until a probe has shown that etcd would grant a new one.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::engine::Engine;
use super::leases::{Permit, fresh};
use super::steering::{Steer, Task};
use super::takeovers::{Guarded, Takeovers};
use super::{Action, InstanceId};
use crate::takeover::lease::Answer;

/// Queries between the start of a handover and the peer's grant: a return, a read and the grant itself.
const QUERIES_PER_HANDOVER: u32 = 3;

/// A switchover or maintenance that waits for the probes of its leases. A probe always ends, by its own timeout if necessary.
#[derive(Debug)]
pub(super) struct DeferredCommand {
    command: Steer,
    members: Vec<InstanceId>,
}

impl DeferredCommand {
    pub(super) fn concerns(&self, id: InstanceId) -> bool {
        self.members.contains(&id)
    }
}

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

    /// Defers `command` and starts probes, if it would give up a lease of the instances in `slots`. Returns whether it does.
    pub(super) fn defer_until_probed(
        &mut self,
        now: Instant,
        command: &Steer,
        slots: &[usize],
        out: &mut Vec<Action>,
    ) -> bool {
        let needs_peer = matches!(
            command.task,
            Task::SwitchOver { .. }
                | Task::ForceSwitchOver { .. }
                | Task::EnterMaintenance { force: false, .. }
        );
        let leased: Vec<usize> = self.leases_to_hand_over(slots).map(|(nth, _)| nth).collect();
        if !needs_peer || leased.is_empty() {
            return false;
        }
        for nth in leased {
            if let Some(permit) = &mut self.takeovers.list[nth].permit {
                permit.probe.request(now);
            }
            self.probe_store(now, nth, out);
        }
        let members = slots.iter().map(|slot| self.routers[*slot].id).collect();
        self.steering.deferred.push(DeferredCommand { command: command.clone(), members });
        true
    }

    /// Removes and returns a deferred command whose probes have all ended.
    pub(super) fn take_probed_command(&mut self) -> Option<Steer> {
        let is_ready = |deferred: &DeferredCommand| {
            let slots: Vec<usize> =
                (0..self.routers.len()).filter(|slot| deferred.concerns(self.routers[*slot].id)).collect();
            self.leases_to_hand_over(&slots).all(|(_, permit)| permit.probe.result().is_some())
        };
        let place = self.steering.deferred.iter().position(is_ready)?;
        Some(self.steering.deferred.remove(place).command)
    }

    /// Returns why etcd would not grant a peer the lease of `members`, according to the latest probe.
    pub(super) fn grant_error(&self, members: &[usize]) -> Option<String> {
        self.leases_to_hand_over(members).find_map(|(_, permit)| permit.probe.result()?.clone().err())
    }

    /// Returns how much longer than at the default TTL a slow etcd may take to move the lease of `members`.
    pub(super) fn handover_extension(&self, members: &[usize]) -> Duration {
        let extensions = self.permits_of(members).map(|(_, permit)| permit.timeouts().extension());
        extensions.max().unwrap_or_default() * QUERIES_PER_HANDOVER
    }

    fn leases_to_hand_over(&self, slots: &[usize]) -> impl Iterator<Item = (usize, &Permit)> {
        self.permits_of(slots).filter(|(_, permit)| permit.successor_needs_grant())
    }

    /// Returns the leases of the instances in `slots`, each with the index of its takeover.
    fn permits_of(&self, slots: &[usize]) -> impl Iterator<Item = (usize, &Permit)> {
        let all = self.takeovers.list.iter().enumerate();
        let theirs = all.filter(|(_, one)| one.members.iter().any(|slot| slots.contains(slot)));
        theirs.filter_map(|(nth, one)| Some((nth, one.permit.as_ref()?)))
    }

    /// What is wrong with the store of an instance, and since when that is known.
    pub(super) fn store_fault(&self, slot: usize) -> Option<&(Instant, String)> {
        self.takeovers.list.iter().find(|one| one.members.contains(&slot))?.store_fault()
    }
}
