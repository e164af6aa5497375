//! Round-robin scheduling of queued jobs: an instance with thousands of addresses yields to the others after
//! each batch.

use std::collections::{HashSet, VecDeque};
use std::net::IpAddr;

use vrrpd_model::units::IfIndex;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::InterfaceAddress;

use super::job::{Job, Work};

/// Round-robin scheduler for address and route changes: after one batch of a VRRP instance, it defers that
/// instance's remaining jobs until all other instances have run a batch.
#[derive(Debug, Default)]
pub(super) struct RoundRobin {
    served: HashSet<InstanceId>,
    /// The address and route jobs that are postponed until the other instances have had their turn, in queue order.
    deferred: Vec<Job>,
    /// The addresses that deferred jobs remove, each with its interface.
    removed_addresses: HashSet<(IfIndex, IpAddr)>,
    removal_jobs: HashSet<u64>,
}

impl RoundRobin {
    /// Returns the address and route jobs that are postponed until every VRRP instance has had its turn.
    pub(super) fn deferred(&self) -> &[Job] {
        &self.deferred
    }

    pub(super) fn deferred_mut(&mut self) -> &mut Vec<Job> {
        &mut self.deferred
    }

    /// Defers the first job in `waiting`, so that other VRRP instances run before that job's instance runs again. A job
    /// that belongs to no instance stays first.
    pub(super) fn end_turn(&mut self, waiting: &mut VecDeque<Job>) {
        if let Some(id) = waiting.front().and_then(|job| job.owner) {
            self.served.insert(id);
            self.defer(waiting);
        }
    }

    /// If the first job in `waiting` may not run in this round-robin cycle, defers it or starts the next
    /// cycle. Returns whether the queue has changed.
    pub(super) fn skip_blocked(&mut self, waiting: &mut VecDeque<Job>) -> bool {
        match waiting.front() {
            _ if self.served.is_empty() => return false,
            Some(first) if self.has_had_turn(first) => self.defer(waiting),
            Some(first) if !self.depends_on_deferred(first) => return false,
            _ => self.start_round(waiting),
        }
        true
    }

    /// Starts a round-robin cycle in which every instance may run again. Deferred jobs return to the front of
    /// `waiting`.
    pub(super) fn start_round(&mut self, waiting: &mut VecDeque<Job>) {
        self.served.clear();
        for job in self.deferred.drain(..).rev() {
            waiting.push_front(job);
        }
    }

    fn defer(&mut self, waiting: &mut VecDeque<Job>) {
        let Some(job) = waiting.pop_front() else { return };
        if let Work::Remove(addresses) = &job.work
            && self.removal_jobs.insert(job.sequence)
        {
            self.removed_addresses.extend(addresses.items().iter().map(InterfaceAddress::key));
        }
        self.deferred.push(job);
    }

    /// Whether `job` must be deferred because its VRRP instance has already had its turn in this round-robin cycle.
    /// Also true for a sync group's notification, which must follow the notifications of the group's members.
    fn has_had_turn(&self, job: &Job) -> bool {
        job.owner.is_some_and(|id| self.served.contains(&id) || job.work.is_group_notice())
    }

    /// Whether `job` must wait until all deferred jobs have run. That applies to a job that belongs to no instance. It
    /// also applies to adding an address or route that a deferred job may remove, because a reload can move one between
    /// instances.
    fn depends_on_deferred(&self, job: &Job) -> bool {
        match (job.owner, &job.work) {
            (None, _) => true,
            (Some(_), Work::Add { addresses, .. }) => {
                !self.removed_addresses.is_empty()
                    && addresses.items().iter().any(|address| self.removed_addresses.contains(&address.key()))
            }
            (Some(_), Work::AddRouting(..)) => {
                self.deferred.iter().any(|job| matches!(job.work, Work::RemoveRouting(..)))
            }
            (Some(_), _) => false,
        }
    }
}
