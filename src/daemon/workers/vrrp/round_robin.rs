//! Round-robin scheduling of queued jobs: an instance with thousands of addresses yields to the others after
//! each batch.

use std::collections::{HashSet, VecDeque};
use std::net::IpAddr;

use vrrpd_model::units::IfIndex;
use vrrpd_proto::engine::InstanceId;

use super::job::{Job, Work, address_key};

/// Round-robin scheduler for address and route changes: after one batch of a VRRP instance, it defers that
/// instance's remaining jobs until all other instances have run a batch.
#[derive(Debug, Default)]
pub(super) struct RoundRobin {
    served: HashSet<InstanceId>,
    /// The deferred jobs, in queue order.
    deferred: Vec<Job>,
    /// The addresses removed by any job that has been deferred, and the sequence numbers of those jobs.
    removed_addresses: HashSet<(IfIndex, IpAddr)>,
    removal_jobs: HashSet<u64>,
}

impl RoundRobin {
    /// The jobs that are deferred to the next round.
    pub(super) fn deferred(&self) -> &[Job] {
        &self.deferred
    }

    pub(super) fn deferred_mut(&mut self) -> &mut Vec<Job> {
        &mut self.deferred
    }

    /// Ends the turn of the instance whose job is first in `waiting`. A global job keeps its position.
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

    /// Starts a new round: moves the deferred jobs back to the front of `waiting`.
    pub(super) fn start_round(&mut self, waiting: &mut VecDeque<Job>) {
        self.served.clear();
        for job in self.deferred.drain(..).rev() {
            waiting.push_front(job);
        }
    }

    fn defer(&mut self, waiting: &mut VecDeque<Job>) {
        let Some(job) = waiting.pop_front() else { return };
        if let Work::Remove(addresses, _) = &job.work
            && self.removal_jobs.insert(job.sequence)
        {
            self.removed_addresses.extend(addresses.iter().map(address_key));
        }
        self.deferred.push(job);
    }

    /// Whether the job's VRRP instance has already run a batch in this round-robin cycle. A sync group's
    /// notification is always deferred, because it must follow those of its members.
    fn has_had_turn(&self, job: &Job) -> bool {
        job.owner.is_some_and(|id| self.served.contains(&id) || job.work.is_group_notice())
    }

    /// Whether a job must follow all deferred jobs. A global job must, and so must the addition of something
    /// whose removal is deferred: a reload may move it from one instance to another.
    fn depends_on_deferred(&self, job: &Job) -> bool {
        match (job.owner, &job.work) {
            (None, _) => true,
            (Some(_), Work::Add(addresses, ..)) => {
                !self.removed_addresses.is_empty()
                    && addresses.iter().any(|one| self.removed_addresses.contains(&address_key(one)))
            }
            (Some(_), Work::AddRouting(..)) => {
                self.deferred.iter().any(|job| matches!(job.work, Work::RemoveRouting(..)))
            }
            (Some(_), _) => false,
        }
    }
}
