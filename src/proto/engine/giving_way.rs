//! A better node asks for the lease by which this one serves: everything stops here in order, then that node takes over.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::{Instant, Priority};

use super::Action;
use super::engine::Engine;
use super::leases::Permit;
use super::takeovers::Guarded;
use crate::takeover::fence::Fencing;
use crate::takeover::lease::{Asker, Claim};
use crate::takeover::services::{Takeover, Task};
use crate::vrrp::State;

/// Who has left for a better node and serves again does so for this long at least: a node that cannot serve for long would move the
/// address all the time.
const REST: Duration = Duration::from_secs(60);
/// Nobody leaves for one that has not been seen to ask for so long. That is more than an etcd needs to elect a leader.
const PATIENCE: Duration = Duration::from_secs(4);

/// Whether a node leaves for a better one, and since when it has served again after that.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct GivingWay {
    /// For whom, and when that one was seen to ask last.
    to: Option<(Asker, Instant)>,
    /// While it does not serve that goes with the time.
    back_since: Option<Instant>,
    /// The highest priority that it has had since it serves.
    highest: Option<Priority>,
    /// A failed stop has aborted an attempt. Each attempt interrupts the services, so there is none until a cleanup.
    is_blocked: bool,
}

impl Permit {
    /// Whether everything is to stop for a better node.
    pub(super) fn gives_way(&self) -> bool {
        self.giving_way.to.is_some()
    }
}

/// Whether the last failure of a service was a stop, and no cleanup has cleared it.
fn has_stop_failure(takeover: &Takeover) -> bool {
    takeover.statuses().filter_map(|status| status.last_failure).any(|failure| failure.task == Task::Stop)
}

impl Engine {
    /// Looks whether a better node asks for what a takeover serves. While services stop for that one it may die, or lose its store:
    /// then this node serves on.
    pub(super) fn heed_asker(&mut self, now: Instant, nth: usize) {
        let can_be_fenced = self.takeovers.list.get(nth).is_some_and(Guarded::can_be_fenced);
        let Some(Guarded { takeover, members, permit: Some(permit), fence, .. }) =
            self.takeovers.list.get_mut(nth)
        else {
            return;
        };
        let instances = || members.iter().map(|slot| &self.routers[*slot].instance);
        let GivingWay { to, back_since, highest, is_blocked } = &mut permit.giving_way;
        if !instances().any(|member| member.state() == State::Master) {
            (*to, *back_since, *highest) = (None, back_since.map(|_| now), None);
            *is_blocked = false;
            return;
        }
        let own = instances().map(|member| member.priority()).min();
        *highest = own.max(*highest);
        let is_better = |asker: &Asker| {
            own.is_some_and(|own| asker.claim.priority > own)
                && instances().all(|member| member.source() != Some(asker.address))
        };
        let (name, asker) = (&takeover.settings().name, permit.lease.asker().filter(is_better));
        if let Some((Asker { address, .. }, seen)) = to {
            if (takeover.is_blocked() || (takeover.is_at_rest() && takeover.is_littered())) && !can_be_fenced
            {
                warn!(
                    "({name}) not giving way to {address}: a service failed to stop; staying MASTER until \
                     `vrrpd service NAME cleanup` or a switchover"
                );
                *to = None;
                *is_blocked = true;
            } else if asker.is_some() {
                *seen = now;
            } else if now.since(*seen) > PATIENCE {
                info!("({name}) {address} does not ask for the lease any more: serving on");
                (*to, *back_since) = (None, Some(now));
            }
            return;
        }
        let Some(asker) = asker else { return };
        *is_blocked = *is_blocked && has_stop_failure(takeover);
        if (*is_blocked || takeover.is_littered()) && !can_be_fenced {
            return;
        }
        // Whose own check has failed does not serve well: the other one is not what is unsteady then.
        let is_urgent = asker.claim.is_ordered || own < *highest;
        let rests = !is_urgent && back_since.is_some_and(|since| now.since(since) < REST);
        // While another node is being fenced, the next one would have to begin anew.
        let is_busy = !fence.as_ref().is_none_or(Fencing::is_clear);
        if !rests && !is_busy {
            let Asker { address, claim: Claim { priority, .. } } = asker;
            info!(
                "({name}) {address} asks for the lease with the higher priority {priority}: leaving in order"
            );
            *to = Some((asker, now));
        }
    }

    /// Nothing runs here any more: the node that has asked may take over, if it still does. Answers whether it may.
    pub(super) fn give_way(&mut self, now: Instant, nth: usize, out: &mut Vec<Action>) -> bool {
        let Some(Guarded { members, permit: Some(permit), .. }) = self.takeovers.list.get_mut(nth) else {
            return false;
        };
        if permit.lease.asker().is_none() {
            return false;
        }
        let Some((Asker { address, claim }, _)) = permit.giving_way.to.take() else { return false };
        permit.giving_way.back_since = Some(now);
        for slot in members.clone() {
            self.order_alone(slot, out, |instance, orders| {
                instance.leave_to(now, (address, claim.priority), orders);
            });
        }
        true
    }

    /// With what a takeover asks a worse node to leave, if its members hear one.
    pub(super) fn replaces_with(&self, members: &[usize]) -> Option<Claim> {
        let instances = members.iter().map(|slot| &self.routers[*slot].instance);
        // Each of these is better than its peer, so the worst of them is better than the worst of those. One that hears nobody is
        // compared with nobody.
        let priority = instances.filter(|one| one.replaces().is_some()).map(|one| one.priority()).min()?;
        Some(Claim { priority, is_ordered: self.is_ordered_back(members) })
    }
}
