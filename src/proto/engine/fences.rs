//! Fencing beside leases and services: nothing starts here that another node may still run.

use std::sync::Arc;

use vrrpd_model::config::VrrpTakeover;
use vrrpd_model::units::Instant;

use super::Action;
use super::engine::Engine;
use super::leases::Leases;
use super::steering::{Ending, Steer, Steered};
use super::takeovers::{Guarded, Takeovers};
use crate::takeover::fence::{Confirmed, Fencing, Order, Remark, Situation};
use crate::takeover::lease::{Question, QuestionId};
use crate::takeover::services::CallId;
use crate::track::Outcome;

/// What a reload leaves of fences that it has removed.
#[derive(Debug, Default)]
pub(super) struct Remains {
    /// They end what nobody wants any more.
    orders: Vec<Order>,
    /// Orders of operators that were under way, with the name of the takeover.
    unanswered: Vec<(u32, Arc<str>)>,
}

impl Remains {
    pub(super) fn add(&mut self, takeover: &str, mut fencing: Fencing) {
        fencing.stop(&mut self.orders);
        let numbers = fencing.unconfirmed().chain(fencing.confirmed());
        self.unanswered.extend(numbers.map(|number| (number, takeover.into())));
    }
}

/// That of these settings, which goes on with what is known.
pub(super) fn follow(
    before: Option<Fencing>,
    settings: &VrrpTakeover,
    remains: &mut Remains,
) -> Option<Fencing> {
    let Some(fences) = &settings.fence else {
        before.into_iter().for_each(|fencing| remains.add(&settings.name, fencing));
        return None;
    };
    let mut fencing = before.unwrap_or_else(|| Fencing::new(&settings.name, fences.clone()));
    fencing.reconfigure(fences);
    if let Some(lease) = &settings.lease {
        fencing.set_lease_ttl(lease.ttl);
    }
    Some(fencing)
}

impl Engine {
    /// Takes the next step with the nodes of a takeover; whether that changes what this one may do.
    pub(super) fn look_after_fence(&mut self, now: Instant, nth: usize, out: &mut Vec<Action>) -> bool {
        let node = self.known_as(nth);
        let Takeovers { list, leases, next_call, fence_calls, .. } = &mut self.takeovers;
        let Some(Guarded { takeover, members, fence: Some(fence), permit: Some(permit), .. }) =
            list.get_mut(nth)
        else {
            return false;
        };
        let known = permit.lease.known();
        let lease = known.filter(|(_, until)| until.is_some()).map(|(id, _)| id);
        let is_returning = known.is_some() && lease.is_none();
        let situation = Situation { lease, is_returning, is_clean: takeover.is_clean() };
        let before = (fence.is_clear(), fence.rests());
        let mut orders = Vec::new();
        let asked = fence.go_on(now, situation, [&mut leases.next_question, next_call], &mut orders);
        out.extend(fence_calls.order(orders).map(Action::Fence));
        out.extend(asked.map(|asked| permit.to_store(asked, [&takeover.settings().name, &node], true)));
        permit.unfit_until.take_if(|until| *until <= now || fence.is_clear());
        let (resigns, moved) = (fence.take_resignation(), (fence.is_clear(), fence.rests()) != before);
        if resigns {
            // Or it would ask who serves next to leave, and could not begin again.
            permit.unfit_until = Some(now + takeover.settings().fail_time);
            let members = members.clone();
            for slot in &members {
                self.order_alone(*slot, out, |instance, orders| instance.resign_for_services(now, orders));
            }
            members.first().into_iter().for_each(|slot| self.tell_group(*slot, out));
        }
        moved
    }

    /// The end of the daemon.
    pub(super) fn end_fencing(&mut self, out: &mut Vec<Action>) {
        let mut orders = Vec::new();
        let fences = self.takeovers.list.iter_mut().filter_map(|one| one.fence.as_mut());
        fences.for_each(|fence| fence.stop(&mut orders));
        out.extend(self.takeovers.fence_calls.order(orders).map(Action::Fence));
    }

    /// The end of the daemon: a mark that has outlived its lease goes too, if nothing runs here.
    pub(super) fn forget_mark(&mut self, nth: usize, out: &mut Vec<Action>) {
        let node = self.known_as(nth);
        let Takeovers { list, leases: Leases { next_question, .. }, .. } = &mut self.takeovers;
        let Some(Guarded { takeover, fence: Some(fence), permit: Some(permit), .. }) = list.get(nth) else {
            return;
        };
        if permit.lease.known().is_some() || !takeover.is_clean() {
            return;
        }
        if let Some(lease) = fence.left_behind() {
            let asked = (QuestionId::fresh(next_question), Question::Return(lease));
            out.push(permit.to_store(asked, [&takeover.settings().name, &node], true));
        }
    }

    /// The agent of a node has ended.
    pub(super) fn fence_called(&mut self, now: Instant, id: CallId, outcome: Outcome) {
        for (id, outcome) in self.takeovers.fence_calls.ended(id, outcome) {
            let mut fences = self.takeovers.list.iter_mut().filter_map(|one| one.fence.as_mut());
            // One that a reload has removed has nothing to say.
            let _ = fences.any(|fence| fence.ended(now, id, outcome));
        }
    }

    /// A fence agent could not be started for lack of resources.
    pub(super) fn fence_postponed(&mut self, now: Instant, id: CallId) {
        for id in self.takeovers.fence_calls.postponed(id) {
            let mut fences = self.takeovers.list.iter_mut().filter_map(|one| one.fence.as_mut());
            // A reload may have removed the caller.
            let _ = fences.any(|fence| fence.postpone(now, id));
        }
    }

    /// An operator says that these nodes are off.
    pub(super) fn confirm_fenced(&mut self, now: Instant, order: &Steer) {
        let mut fences = self.takeovers.list.iter_mut().filter_map(|one| one.fence.as_mut()).peekable();
        if fences.peek().is_none() {
            return self.answer_now(order.number, Steered::Ended(vec![("".into(), Ending::NoFence)]));
        }
        for fence in fences {
            order.names.iter().for_each(|node| fence.confirm(now, order.number, node));
        }
    }

    /// Ends what a reload has removed. Who waits for the word of a fence that is gone hears that, unless others have an answer.
    pub(super) fn bury_fences(&mut self, out: &mut Vec<Action>) {
        let Remains { orders, mut unanswered } = std::mem::take(&mut self.takeovers.former_fences);
        out.extend(self.takeovers.fence_calls.order(orders).map(Action::Fence));
        unanswered.sort_unstable();
        unanswered.dedup_by_key(|(number, _)| *number);
        for (number, takeover) in unanswered {
            let mut fences = self.takeovers.list.iter().filter_map(|one| one.fence.as_ref());
            if !fences.any(|fence| fence.unconfirmed().chain(fence.confirmed()).any(|one| one == number)) {
                self.answer_now(number, Steered::Ended(vec![(takeover, Ending::Gone)]));
            }
        }
    }

    /// Tells operators what came of that when all takeovers have heard it.
    pub(super) fn answer_confirmations(&mut self) {
        let fences = || self.takeovers.list.iter().filter_map(|one| one.fence.as_ref());
        let is_open = |number: &u32| fences().any(|fence| fence.unconfirmed().any(|open| open == *number));
        let mut over: Vec<u32> = fences().flat_map(Fencing::confirmed).filter(|one| !is_open(one)).collect();
        over.sort_unstable();
        over.dedup();
        for number in over {
            let mut endings = Vec::new();
            for one in &mut self.takeovers.list {
                let name: Arc<str> = one.takeover.settings().name.as_str().into();
                let confirmed = one.fence.iter_mut().flat_map(|fence| fence.take_confirmed(number));
                endings.extend(
                    confirmed.map(|(node, outcome)| (name.clone(), Ending::Fenced(node.into(), outcome))),
                );
            }
            // A node may be in some takeovers alone.
            let is_known = |node: &Arc<str>, (_, ending): &(_, Ending)| match ending {
                Ending::Fenced(other, outcome) => other == node && !matches!(outcome, Confirmed::Unknown(_)),
                _ => false,
            };
            let all = endings.clone();
            endings.retain(|(_, ending)| match ending {
                Ending::Fenced(node, Confirmed::Unknown(_)) => !all.iter().any(|one| is_known(node, one)),
                _ => true,
            });
            self.answer_now(number, Steered::Ended(endings));
        }
    }

    /// Which node keeps the services of an instance from starting here, and why others may not be able to fence this one.
    pub(super) fn fence_remarks(&self, slot: usize) -> [Option<Remark>; 2] {
        let one = self.takeovers.list.iter().find(|one| one.members.contains(&slot));
        let fence = one.and_then(|one| one.fence.as_ref());
        [fence.and_then(Fencing::obstacle), fence.and_then(Fencing::trouble)].map(Option::<&Remark>::cloned)
    }
}
