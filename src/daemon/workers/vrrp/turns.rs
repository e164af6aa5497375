//! Whose turn it is in the backlog: an instance with thousands of addresses lets the others go first between its slices,
//! and what has become pointless is left undone.

use std::collections::{HashSet, VecDeque};
use std::net::IpAddr;

use vrrpd_model::units::IfIndex;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::Subject;

use super::pointless::place;
use super::work::{Order, Work};

/// Those who have had their turn and are not ready: what they have yet to do waits here until everybody else has had one.
#[derive(Debug, Default)]
pub(in crate::daemon) struct Turns {
    had: HashSet<InstanceId>,
    /// In the order in which it was ordered.
    later: Vec<Order>,
    /// Which addresses are given up by what has ever waited here, and by which orders.
    given_up: HashSet<(IfIndex, IpAddr)>,
    giving_up: HashSet<u64>,
}

impl Turns {
    /// What waits here.
    pub(in crate::daemon) fn later(&self) -> &[Order] {
        &self.later
    }

    /// The same, to be changed.
    pub(in crate::daemon) fn later_mut(&mut self) -> &mut Vec<Order> {
        &mut self.later
    }

    /// The instance whose order stands first in `waiting` lets the others go first; what concerns all keeps its place.
    pub(in crate::daemon) fn pass(&mut self, waiting: &mut VecDeque<Order>) {
        if let Some(id) = waiting.front().and_then(|order| order.of) {
            self.had.insert(id);
            self.put_off(waiting);
        }
    }

    /// Whether the first order in `waiting` gives way to another one, whose turn it is.
    pub(in crate::daemon) fn give_way(&mut self, waiting: &mut VecDeque<Order>) -> bool {
        match waiting.front() {
            _ if self.had.is_empty() => return false,
            Some(first) if self.had_theirs(first) => self.put_off(waiting),
            Some(first) if !self.comes_after_them(first) => return false,
            _ => self.begin_anew(waiting),
        }
        true
    }

    /// Everybody may have a turn again.
    pub(in crate::daemon) fn begin_anew(&mut self, waiting: &mut VecDeque<Order>) {
        self.had.clear();
        self.later.drain(..).rev().for_each(|order| waiting.push_front(order));
    }

    fn put_off(&mut self, waiting: &mut VecDeque<Order>) {
        let Some(order) = waiting.pop_front() else { return };
        if let Work::Remove(addresses, _) = &order.work
            && self.giving_up.insert(order.number)
        {
            self.given_up.extend(addresses.iter().map(place));
        }
        self.later.push(order);
    }

    /// The hooks of a group are told after those of its members, one of which may be waiting.
    fn had_theirs(&self, order: &Order) -> bool {
        let is_of_a_group = matches!(&order.work, Work::Notify(notice) if notice.subject == Subject::Group);
        order.of.is_some_and(|id| self.had.contains(&id) || is_of_a_group)
    }

    /// Whether this comes after everything that waits here: what concerns all does, and what takes something that has yet to
    /// be given up, for a reload may move it from one instance to another.
    fn comes_after_them(&self, order: &Order) -> bool {
        match (order.of, &order.work) {
            (None, _) => true,
            (Some(_), Work::Add(addresses, ..)) => {
                !self.given_up.is_empty() && addresses.iter().any(|one| self.given_up.contains(&place(one)))
            }
            (Some(_), Work::AddRouting(..)) => {
                self.later.iter().any(|order| matches!(order.work, Work::RemoveRouting(..)))
            }
            (Some(_), _) => false,
        }
    }
}
