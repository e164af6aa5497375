//! Calls of fence agents that several takeovers want at the same time: a machine is switched off once, and some power strips
//! allow one login.

use std::sync::Arc;

use vrrpd_model::config::FenceNode;

use super::{Order, Task};
use crate::takeover::services::{CallId, How};
use crate::track::Outcome;

/// By SIGTERM.
const ENDED: Outcome = Outcome::Killed(15);

/// Those that are under way.
#[derive(Debug, Default)]
pub struct SharedCalls(Vec<SharedCall>);

#[derive(Debug)]
struct SharedCall {
    node: Arc<FenceNode>,
    task: Task,
    /// Who waits for it, and how each has told it to end. It has the number of the first.
    callers: Vec<(CallId, Option<How>)>,
}

impl SharedCalls {
    /// What is left to do of these orders.
    pub fn order(&mut self, orders: Vec<Order>) -> impl Iterator<Item = Order> {
        orders.into_iter().filter_map(|order| self.take(order))
    }

    fn take(&mut self, order: Order) -> Option<Order> {
        match order {
            Order::Call(id, node, task) => {
                // One that is late for somebody may hang.
                let is_it = |one: &&mut SharedCall| {
                    one.task == task && one.node == node && one.callers.iter().all(|(_, told)| told.is_none())
                };
                if let Some(one) = self.0.iter_mut().find(is_it) {
                    one.callers.push((id, None));
                    return None;
                }
                self.0.push(SharedCall { node: node.clone(), task, callers: vec![(id, None)] });
                Some(Order::Call(id, node, task))
            }
            Order::End(id, how) => {
                let one =
                    self.0.iter_mut().find(|one| one.callers.iter().any(|(caller, _)| *caller == id))?;
                one.callers
                    .iter_mut()
                    .filter(|(caller, _)| *caller == id)
                    .for_each(|(_, told)| *told = Some(how));
                let is_wanted = one.callers.iter().any(|(_, told)| told.is_none());
                let is_forced = one.callers.iter().all(|(_, told)| *told == Some(How::ByForce));
                let (first, _) = one.callers.first()?;
                let how = if is_forced { How::ByForce } else { How::Politely };
                (!is_wanted).then_some(Order::End(*first, how))
            }
            Order::Late(id) => {
                let began =
                    |one: &&mut SharedCall| one.callers.first().is_some_and(|(first, _)| *first == id);
                let Some(one) = self.0.iter_mut().find(began) else {
                    // Who joined later may have had less time left than the agent needs.
                    return self.take(Order::End(id, How::Politely));
                };
                // It hangs for all of them: who waited on would keep it alive beside the next one.
                one.callers.iter_mut().for_each(|(_, told)| *told = Some(How::ByForce));
                Some(order)
            }
        }
    }

    /// An agent has ended so: who is to hear of it, and what. One that was ended may say that all is well, which a caller whose own
    /// time was not over would believe.
    pub fn ended(&mut self, id: CallId, outcome: Outcome) -> Vec<(CallId, Outcome)> {
        let heard = |(caller, told): (_, Option<How>)| (caller, told.map_or(outcome, |_| ENDED));
        self.remove(id).into_iter().map(heard).collect()
    }

    /// The agent could not be started for lack of resources. Returns the calls that were waiting for it.
    pub fn postponed(&mut self, id: CallId) -> Vec<CallId> {
        self.remove(id).into_iter().map(|(caller, _)| caller).collect()
    }

    fn remove(&mut self, id: CallId) -> Vec<(CallId, Option<How>)> {
        let is_it = |one: &SharedCall| one.callers.first().is_some_and(|(first, _)| *first == id);
        self.0.iter().position(is_it).map(|place| self.0.swap_remove(place).callers).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vrrpd_model::config::FenceAction;

    use super::*;

    const DONE: Outcome = Outcome::Exited(0);

    fn node(name: &str) -> Arc<FenceNode> {
        let (agent, timeout) = ("/agent".to_owned(), Duration::from_secs(10));
        Arc::new(FenceNode {
            name: name.to_owned(),
            agent,
            action: FenceAction::Off,
            params: Vec::new(),
            timeout,
        })
    }

    #[test]
    fn who_wants_the_same_waits_for_the_same_call() {
        let mut calls = SharedCalls::default();
        let call = |id, name, task| Order::Call(CallId(id), node(name), task);
        for (order, is_new) in [
            (call(1, "a", Task::Off), true),
            (call(2, "a", Task::Off), false),
            (call(3, "b", Task::Off), true),
            (call(4, "a", Task::Status), true),
        ] {
            assert_eq!(calls.take(order.clone()), is_new.then_some(order));
        }
        assert_eq!(calls.ended(CallId(1), DONE), [(CallId(1), DONE), (CallId(2), DONE)]);
        assert_eq!(calls.ended(CallId(1), DONE), []);
        assert_eq!(calls.take(call(5, "a", Task::Off)), Some(call(5, "a", Task::Off)), "that one is over");
    }

    #[test]
    fn a_call_ends_when_nobody_waits_for_it_and_nobody_joins_one_that_may_hang() {
        let mut calls = SharedCalls::default();
        let call = |id| Order::Call(CallId(id), node("a"), Task::Off);
        let end = |id, how| Order::End(CallId(id), how);
        assert_eq!((calls.take(call(1)), calls.take(call(2))), (Some(call(1)), None));
        assert_eq!(calls.take(end(1, How::Politely)), None);
        assert_eq!(calls.take(call(3)), Some(call(3)));
        assert_eq!(calls.take(end(1, How::ByForce)), None);
        assert_eq!(calls.take(end(2, How::Politely)), Some(end(1, How::Politely)));
        assert_eq!(calls.take(end(2, How::ByForce)), Some(end(1, How::ByForce)));
        assert_eq!(calls.ended(CallId(1), DONE), [(CallId(1), ENDED), (CallId(2), ENDED)]);
        assert_eq!(calls.take(end(3, How::ByForce)), Some(end(3, How::ByForce)));
    }

    #[test]
    fn a_call_that_is_late_for_who_began_it_ends_for_all() {
        let mut calls = SharedCalls::default();
        let call = |id| Order::Call(CallId(id), node("a"), Task::Off);
        let (late, kill) = (|id| Order::Late(CallId(id)), |id| Order::End(CallId(id), How::ByForce));
        assert_eq!((calls.take(call(1)), calls.take(call(2))), (Some(call(1)), None));
        assert_eq!(calls.take(call(4)), None);
        assert_eq!(calls.take(late(2)), None);
        assert_eq!(calls.take(late(1)), Some(late(1)));
        assert_eq!(calls.take(kill(1)), Some(kill(1)));
        assert_eq!(calls.take(call(3)), Some(call(3)), "nobody joins one that hangs");
        let heard = [1, 2, 4].map(|id| (CallId(id), ENDED));
        assert_eq!(calls.ended(CallId(1), DONE), heard, "whatever it says then");
    }
}
