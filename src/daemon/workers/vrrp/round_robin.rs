//! Round-robin scheduling in the backlog: an instance with thousands of addresses yields to the others after
//! each slice.

use std::collections::{HashSet, VecDeque};
use std::net::IpAddr;

use vrrpd_model::units::IfIndex;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::Subject;

use super::cancel::place;
use super::job::{Order, Work};

/// Holds the remaining jobs of the instances that have had a turn, until all other instances have had one.
#[derive(Debug, Default)]
//=> RoundRobin
pub(super) struct Turns {
    //=> served
    had: HashSet<InstanceId>,
    /// The deferred jobs, in queue order.
    //=> deferred
    later: Vec<Order>,
    /// The addresses removed by any job that has been deferred, and the sequence numbers of those jobs.
    //=> removed_addresses
    given_up: HashSet<(IfIndex, IpAddr)>,
    //=> removal_jobs
    giving_up: HashSet<u64>,
}

impl Turns {
    /// The jobs that are deferred to the next round.
    //=> deferred
    pub(super) fn later(&self) -> &[Order] {
        &self.later
    }

    //=> deferred_mut
    pub(super) fn later_mut(&mut self) -> &mut Vec<Order> {
        &mut self.later
    }

    /// Ends the turn of the instance whose job is first in `waiting`. A global job keeps its position.
    //=> end_turn
    pub(super) fn pass(&mut self, waiting: &mut VecDeque<Order>) {
        if let Some(id) = waiting.front().and_then(|order| order.of) {
            self.had.insert(id);
            self.put_off(waiting);
        }
    }

    /// Defers the first job in `waiting` or starts a new round, if that job may not run now. Returns whether
    /// it did either.
    pub(super) fn give_way(&mut self, waiting: &mut VecDeque<Order>) -> bool {
        match waiting.front() {
            _ if self.had.is_empty() => return false,
            Some(first) if self.had_theirs(first) => self.put_off(waiting),
            Some(first) if !self.comes_after_them(first) => return false,
            _ => self.begin_anew(waiting),
        }
        true
    }

    /// Starts a new round: moves the deferred jobs back to the front of `waiting`.
    //=> start_round
    pub(super) fn begin_anew(&mut self, waiting: &mut VecDeque<Order>) {
        self.had.clear();
        self.later.drain(..).rev().for_each(|order| waiting.push_front(order));
    }

    //=> defer
    fn put_off(&mut self, waiting: &mut VecDeque<Order>) {
        let Some(order) = waiting.pop_front() else { return };
        if let Work::Remove(addresses, _) = &order.work
            && self.giving_up.insert(order.number)
        {
            self.given_up.extend(addresses.iter().map(place));
        }
        self.later.push(order);
    }

    /// Whether the job's instance has had its turn. A sync group's notification is always deferred, because
    /// it must follow those of its members.
    //=> has_had_turn
    fn had_theirs(&self, order: &Order) -> bool {
        let is_of_a_group = matches!(&order.work, Work::Notify(notice) if notice.subject == Subject::Group);
        order.of.is_some_and(|id| self.had.contains(&id) || is_of_a_group)
    }

    /// Whether a job must follow all deferred jobs. A global job must, and so must the addition of something
    /// whose removal is deferred: a reload may move it from one instance to another.
    //=> depends_on_deferred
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
