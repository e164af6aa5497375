//! The queue of address, route, rule and notification jobs, which are done in small batches (slices) so that
//! thousands of them delay no advert.
//!
//! The jobs of one instance run in order. Between two slices the event loop handles packets and timers, and
//! other instances get a turn (`round_robin`). Addresses are announced as soon as they are added. An instance
//! that needs firewall rules before its VIPs waits for them without blocking the other instances.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;

use vrrpd_model::config::OwnInterface;
use vrrpd_model::units::Instant;
use vrrpd_proto::drain::DrainAction;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::{
    Action, Announcement, HeldResources, InterfaceAddress, Notice, Routing, Transmission,
};
use vrrpd_sys::kernel::drain::RuleChange;
use vrrpd_sys::kernel::{FirewallTicket, OwnerId};

use super::drains::DrainStep;
use super::job::{Batches, CHANGES_PER_SLICE, FirstRound, Job, Released, Slice, Step, Work};
use super::round_robin::RoundRobin;

/// Capacity, in jobs, to which the job queue shrinks when it becomes empty.
const RETAINED_CAPACITY: usize = 64;

/// The queued address, route, firewall and notification jobs of the VRRP process.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    waiting: VecDeque<Job>,
    /// Total number of jobs queued so far; the source of their sequence numbers.
    last_sequence: u64,
    /// Unfinished jobs that wait for their instance's next turn. Instances take turns so that one with many addresses
    /// does not delay the others.
    round_robin: RoundRobin,
    /// Number of queued notifications per instance.
    notices: HashMap<InstanceId, usize>,
    /// The instances that wait for firewall rules, with the jobs that follow those rules.
    suspended: HashMap<InstanceId, Suspended>,
    /// Whether the job queue is blocked, because its first job depends on an instance that waits for firewall rules.
    is_blocked: bool,
    /// The instances that may have queued jobs to add or announce addresses; `None` stands for the static addresses.
    /// Those jobs must be cancelled when the addresses are removed.
    adding: HashSet<OwnerId>,
}

#[derive(Debug)]
struct Suspended {
    until: FirewallTicket,
    /// When the instance stops waiting for its firewall rules to be installed, and its queued jobs run anyway.
    timeout_at: Instant,
    jobs: Vec<Job>,
}

impl Backlog {
    /// Queues the kernel change or notification for an instance's `action`. An advert is never queued: it is
    /// returned, to be sent at once.
    pub(super) fn push(&mut self, id: InstanceId, action: Action) -> Option<Transmission> {
        self.shrink_if_empty();

        let work = match action {
            Action::Send(transmission) => return Some(transmission),
            Action::BlockPackets(addresses) => Work::Single(Slice::Block(id, addresses)),
            Action::UnblockPackets(addresses) => Work::Single(Slice::Unblock(id, addresses)),
            Action::DropRefusals(addresses) => Work::Single(Slice::DropRefusals(id, addresses)),
            Action::StopDroppingRefusals => Work::Single(Slice::StopDroppingRefusals(id)),
            Action::AddAddresses(addresses) => Work::addition(addresses),
            Action::RemoveAddresses(addresses) => {
                self.cancel_addresses(Some(id), &addresses);
                Work::Remove(Batches::new(addresses))
            }
            Action::AddRouting(routing) => Work::AddRouting(Batches::new(routing)),
            Action::RemoveRouting(routing) => {
                self.cancel(Some(id), &Released::Routing(&routing));
                Work::RemoveRouting(Batches::new(routing))
            }
            Action::Announce { addresses, repeat } => self.announce(id, addresses, repeat)?,
            Action::Probe(probe) => Work::Single(Slice::Probe(probe)),
            Action::Notify(notice) | Action::NotifyScripts(notice) => {
                *self.notices.entry(id).or_default() += 1;
                Work::Single(Slice::Notify(id, notice))
            }
            // These are reported to the supervisor and change nothing in the kernel.
            Action::RecordTransition(_) | Action::SaveReplayState(..) | Action::Reject(_) => return None,
        };

        self.enqueue(Some(id), work);
        None
    }

    /// Queues the steps of a drain action.
    pub(super) fn push_drain(&mut self, id: InstanceId, action: DrainAction) {
        let mut push = |step| self.enqueue(Some(id), Work::Single(Slice::Drain(id, step)));
        match action {
            DrainAction::Prepare { target, until } => {
                push(DrainStep::ChangeRules(RuleChange::Prepare { target, until }));
            }
            DrainAction::Forward(rules) => push(DrainStep::ChangeRules(RuleChange::Forward(rules))),
            DrainAction::RenewForwarding(until) => {
                push(DrainStep::ChangeRules(RuleChange::RenewForwarding(until)))
            }
            DrainAction::WatchSegments(is_on) => {
                push(DrainStep::ChangeRules(RuleChange::WatchSegments(is_on)))
            }
            DrainAction::ResetForwarded => push(DrainStep::ChangeRules(RuleChange::ResetForwarded)),
            DrainAction::Withhold { request, target, until } => {
                push(DrainStep::ChangeRules(RuleChange::Withhold { request, target, until }));
            }
            DrainAction::ConfirmForwarding => push(DrainStep::ChangeRules(RuleChange::ConfirmForwarding)),
            DrainAction::StopForwarding => push(DrainStep::ChangeRules(RuleChange::StopForwarding)),
            DrainAction::Keep { request, target, until } => {
                for vips in target.vips().chunks(CHANGES_PER_SLICE) {
                    push(DrainStep::Keep { request, target: target.clone(), vips: vips.to_vec(), until });
                }
            }
            DrainAction::Release(target) => {
                for vips in target.vips().chunks(CHANGES_PER_SLICE) {
                    push(DrainStep::Release(vips.to_vec()));
                }
            }
            DrainAction::DropRefusals { target, drops_syns } => {
                push(DrainStep::DropRefusals { vips: target.vips().to_vec(), drops_syns });
            }
            DrainAction::StopDroppingRefusals => {
                push(DrainStep::DropRefusals { vips: Vec::new(), drops_syns: false });
            }
            DrainAction::SignalAfterResets(signal) => push(DrainStep::Signal(signal)),
            // These run ahead of the queue.
            DrainAction::Reset(_) | DrainAction::Signal(_) => {}
        }
    }

    /// Queues the removal of what a previous VRRP process has left of its drains.
    pub(super) fn sweep_drains(&mut self) {
        self.enqueue(None, Work::Single(Slice::SweepDrains));
    }

    pub(super) fn push_notice(&mut self, id: InstanceId, notice: Notice) {
        self.push(id, Action::Notify(notice));
    }

    /// Frees the memory of an empty queue, which grows large when thousands of instances change state at
    /// once.
    fn shrink_if_empty(&mut self) {
        if self.is_empty() {
            self.waiting.shrink_to(RETAINED_CAPACITY);
            self.notices.shrink_to(RETAINED_CAPACITY);
            self.adding = HashSet::new();
            self.round_robin = RoundRobin::default();
        }
    }

    fn enqueue(&mut self, owner: Option<InstanceId>, work: Work) {
        if matches!(work, Work::Add { .. } | Work::AddRouting(..) | Work::Announce { .. }) {
            self.adding.insert(owner);
        }
        self.last_sequence += 1;
        self.waiting.push_back(Job { sequence: self.last_sequence, owner, work });
    }

    /// Cancels the queued additions and announcements of the addresses `released`, which the instance `owner` is
    /// releasing. `None` stands for the static addresses.
    fn cancel_addresses(&mut self, owner: OwnerId, released: &[InterfaceAddress]) {
        if !self.adding.contains(&owner) {
            return;
        }
        self.cancel(owner, &Released::addresses(released));

        let Some(id) = owner else { return };
        if self.suspended.contains_key(&id) && !self.has_addition(id) {
            // No addition is left that needs the rules, and a release must not wait: another router is
            // already MASTER.
            self.resume(|other, _| other == id);
        }
    }

    /// Whether the addition of some VIPs of this instance is queued or suspended.
    fn has_addition(&self, id: InstanceId) -> bool {
        let suspended = self.suspended.get(&id).into_iter().flat_map(|suspended| &suspended.jobs);
        suspended.chain(self.jobs()).any(|job| job.owner == Some(id) && matches!(job.work, Work::Add { .. }))
    }

    fn cancel(&mut self, owner: OwnerId, released: &Released<'_>) {
        if !self.adding.contains(&owner) {
            return;
        }

        let mut is_needed = |job: &mut Job| job.owner != owner || released.cancel_in(&mut job.work);
        self.waiting.retain_mut(&mut is_needed);
        self.round_robin.deferred_mut().retain_mut(&mut is_needed);
        if let Some(suspended) = owner.and_then(|id| self.suspended.get_mut(&id)) {
            suspended.jobs.retain_mut(&mut is_needed);
        }
    }

    /// Schedules `rounds` rounds of gratuitous ARP or neighbour advertisements. If the last queued job adds this
    /// instance's addresses, it also sends the first round. Returns a job for the remaining rounds, if any.
    fn announce(&mut self, id: InstanceId, addresses: Arc<[Announcement]>, mut rounds: u32) -> Option<Work> {
        if let Some(Job { owner, work: Work::Add { first_round: first_round @ None, .. }, .. }) =
            self.waiting.back_mut()
            && *owner == Some(id)
        {
            *first_round = Some(FirstRound::new(addresses.clone()));
            rounds -= 1;
        }

        if rounds == 0 {
            return None;
        }
        Some(Work::Announce { addresses: Batches::new(addresses), rounds })
    }

    /// Queues the removal of a VMAC or ipvlan interface, which follows the removal of its addresses.
    pub(super) fn push_removal(&mut self, own: Arc<OwnInterface>) {
        self.enqueue(None, Work::Single(Slice::RemoveInterface(own)));
    }

    /// Queues the addition of static addresses, routes and rules.
    pub(super) fn add_statics(&mut self, statics: HeldResources) {
        self.enqueue(None, Work::addition(statics.addresses));
        self.enqueue(None, Work::AddRouting(Batches::new(statics.routing)));
    }

    /// Queues the removal of static addresses, routes and rules.
    pub(super) fn remove_statics(&mut self, statics: HeldResources) {
        self.cancel(None, &Released::Routing(&statics.routing));
        self.cancel_addresses(None, &statics.addresses);
        self.enqueue(None, Work::RemoveRouting(Batches::new(statics.routing)));
        self.enqueue(None, Work::Remove(Batches::new(statics.addresses)));
    }

    /// Queues the removal of unused firewall tables that a previous VRRP process left.
    pub(super) fn sweep_firewall(&mut self) {
        self.enqueue(None, Work::Single(Slice::SweepFirewall));
    }

    /// The queued jobs in order, except those set aside to wait for firewall rules.
    fn jobs(&self) -> impl Iterator<Item = &Job> {
        self.round_robin.deferred().iter().chain(&self.waiting)
    }

    /// The addresses for which `no_accept` firewall rules are queued.
    pub(super) fn blocks(&self) -> impl Iterator<Item = (InstanceId, Arc<[InterfaceAddress]>)> {
        self.jobs().filter_map(|job| match &job.work {
            Work::Single(Slice::Block(id, addresses)) => Some((*id, addresses.clone())),
            _ => None,
        })
    }

    /// Returns the routes and rules whose addition is queued for the instance `owner`, or the static ones for
    /// `None`.
    pub(super) fn pending_routing(&self, owner: Option<InstanceId>) -> impl Iterator<Item = &Routing> {
        let pending = self.jobs().filter_map(move |job| match &job.work {
            Work::AddRouting(routing) if job.owner == owner => Some(routing.items().iter()),
            _ => None,
        });
        pending.flatten()
    }

    /// Suspends all present and future jobs of instance `id` until the firewall has completed the change
    /// `until`.
    pub(super) fn suspend(&mut self, id: InstanceId, until: FirewallTicket, timeout_at: Instant) {
        self.suspended.insert(id, Suspended { until, timeout_at, jobs: Vec::new() });
    }

    /// The earliest timeout of a wait for firewall rules. The wait is limited because a MASTER without its
    /// VIPs is useless.
    pub(super) fn firewall_timeout(&self) -> Option<Instant> {
        self.suspended.values().map(|suspended| suspended.timeout_at).min()
    }

    /// Whether an instance whose wait for firewall rules has timed out will add VIPs. One that leaves MASTER waits too,
    /// but so briefly that a timeout is normal.
    pub(super) fn has_timed_out_addition(&self, now: Instant) -> bool {
        self.suspended.iter().any(|(id, suspended)| suspended.timeout_at <= now && self.has_addition(*id))
    }

    /// Resumes the instances whose wait for firewall rules has timed out.
    pub(super) fn resume_timed_out(&mut self, now: Instant) {
        self.resume(|_, suspended| suspended.timeout_at <= now);
    }

    /// Resumes the instances whose firewall rules have been installed.
    pub(super) fn resume_ready(&mut self, is_installed: impl Fn(FirewallTicket) -> bool) {
        self.resume(|_, suspended| is_installed(suspended.until));
    }

    /// Resumes the suspended instances for which `select` returns true. Their jobs return to their original positions,
    /// because one instance may release an address that another one adds.
    fn resume(&mut self, select: impl Fn(InstanceId, &Suspended) -> bool) {
        self.round_robin.start_round(&mut self.waiting);
        let released = self.suspended.extract_if(|id, suspended| select(*id, suspended));
        self.waiting.extend(released.flat_map(|(_, suspended)| suspended.jobs));
        self.waiting.make_contiguous().sort_unstable_by_key(|job| job.sequence);
        self.is_blocked = false;
    }

    /// Whether a notification of this instance is still queued.
    pub(super) fn has_notice(&self, instance: InstanceId) -> bool {
        self.notices.contains_key(&instance)
    }

    /// Whether all jobs are complete.
    pub(super) fn is_empty(&self) -> bool {
        self.jobs().next().is_none() && self.suspended.is_empty()
    }

    /// Whether no job can run at the moment: the queue is empty or waits for firewall rules.
    pub(super) fn is_idle(&self) -> bool {
        self.jobs().next().is_none() || self.is_blocked
    }

    /// Takes the next batch of work from the queue.
    pub(super) fn next(&mut self) -> Option<Slice> {
        while self.park_suspended() || self.round_robin.skip_blocked(&mut self.waiting) {}
        self.is_blocked = self.waiting.front().is_some_and(|job| self.depends_on_suspended(job));
        if self.is_blocked {
            return None;
        }

        let Some(job) = self.waiting.front_mut() else {
            self.shrink_if_empty();
            return None;
        };
        let Some(Step { slice, is_last }) = job.work.step_if_batched(job.owner) else {
            return self.pop_single();
        };

        let must_announce =
            matches!(slice, Slice::Add(..)) && matches!(job.work, Work::Add { first_round: Some(_), .. });
        if is_last {
            self.waiting.pop_front();
        } else if !must_announce {
            self.round_robin.end_turn(&mut self.waiting);
        }
        Some(slice)
    }

    /// Removes and returns the first queued job, which must be a [`Work::Single`]. Updates the count of queued
    /// notifications.
    fn pop_single(&mut self) -> Option<Slice> {
        let Work::Single(slice) = self.waiting.pop_front()?.work else { return None };
        if let Slice::Notify(id, _) = &slice
            && let Entry::Occupied(mut count) = self.notices.entry(*id)
        {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
        Some(slice)
    }

    /// Moves the first queued job to its instance's suspended jobs, if that instance waits for firewall rules. Returns
    /// whether the job was moved.
    fn park_suspended(&mut self) -> bool {
        let Some(Job { owner: Some(id), .. }) = self.waiting.front() else { return false };
        let Some(suspended) = self.suspended.get_mut(id) else { return false };
        suspended.jobs.extend(self.waiting.pop_front());
        true
    }

    /// Whether `job` must wait for jobs that are suspended until firewall rules are installed:
    /// - A job that belongs to no instance waits for all of them, unless it only removes what an earlier process has left.
    /// - An addition waits for removals, which may concern the same address or route.
    /// - A sync group's notification waits for other notifications, which may be those of its members.
    fn depends_on_suspended(&self, job: &Job) -> bool {
        if job.owner.is_none() {
            let is_sweep = matches!(job.work, Work::Single(Slice::SweepFirewall | Slice::SweepDrains));
            return !is_sweep && !self.suspended.is_empty();
        }

        let mut suspended = self.suspended_jobs();
        match &job.work {
            Work::Add { .. } => suspended.any(|other| matches!(other.work, Work::Remove(_))),
            Work::AddRouting(_) => suspended.any(|other| matches!(other.work, Work::RemoveRouting(_))),
            work => work.is_group_notice() && suspended.any(|other| other.work.notice().is_some()),
        }
    }

    fn suspended_jobs(&self) -> impl Iterator<Item = &Job> {
        self.suspended.values().flat_map(|suspended| &suspended.jobs)
    }
}

#[cfg(test)]
mod tests;
