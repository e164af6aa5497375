//! The queue of address, route, rule and notification jobs, which are done in small batches (slices) so that
//! thousands of them delay no advert.
//!
//! The jobs of one instance run in order. Between two slices the event loop handles packets and timers, and
//! other instances get a turn (`round_robin`). Addresses are announced as soon as they are added. An instance
//! with `no_accept` waits for its firewall rules without blocking the other instances.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use vrrpd_model::config::OwnInterface;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::{
    Action, Announcement, HeldResources, InterfaceAddress, Routing, Subject, Transmission,
};
use vrrpd_sys::kernel::{FirewallTicket, Holder};

use super::cancel::Released;
use super::job::{ANNOUNCEMENTS_PER_SLICE, FirstRound, Job, Slice, Work, single_slice};
use super::round_robin::RoundRobin;

/// Number of addresses, routes or rules that are added or removed in one batch. Each takes about 0.1 ms.
const CHANGES_PER_SLICE: usize = 16;
/// Queue capacity that is kept when the queue becomes empty.
const RETAINED_CAPACITY: usize = 64;

/// The jobs that have not been completed yet.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    waiting: VecDeque<Job>,
    /// Total number of jobs queued so far; the source of their sequence numbers.
    last_sequence: u64,
    /// The remaining jobs of the instances that have had their turn in the current round-robin cycle.
    round_robin: RoundRobin,
    /// Number of queued notifications per instance.
    notices: HashMap<InstanceId, usize>,
    /// The instances that wait for firewall rules, with the jobs that follow those rules.
    suspended: HashMap<InstanceId, Suspended>,
    /// The first job in the queue depends on an instance that waits for firewall rules.
    is_blocked: bool,
    /// The instances (`None` for static entries) that may have a queued addition or announcement, which a
    /// removal would cancel.
    adding: HashSet<Holder>,
}

#[derive(Debug)]
struct Suspended {
    until: FirewallTicket,
    /// When the instance continues even without its firewall rules.
    timeout_at: Instant,
    jobs: Vec<Job>,
}

impl Backlog {
    /// Queues the job for `action`. An advert is never queued: it is returned, to be sent at once.
    pub(super) fn push(&mut self, id: InstanceId, action: Action) -> Option<Transmission> {
        self.shrink_if_empty();
        let work = match action {
            Action::Send(transmission) => return Some(transmission),
            Action::BlockPackets(addresses) => Work::Block(addresses),
            Action::UnblockPackets(addresses) => Work::Unblock(addresses),
            Action::AddAddresses(addresses) => {
                self.adding.insert(Some(id));
                Work::Add(addresses, 0, None)
            }
            Action::RemoveAddresses(addresses) => {
                self.cancel_addresses(Some(id), &addresses);
                Work::Remove(addresses, 0)
            }
            Action::AddRouting(routing) => {
                self.adding.insert(Some(id));
                Work::AddRouting(routing, 0)
            }
            Action::RemoveRouting(routing) => {
                self.cancel(Some(id), &Released::routing(&routing));
                Work::RemoveRouting(routing, 0)
            }
            Action::Announce { addresses, repeat } => self.announce(id, addresses, repeat)?,
            Action::Notify(notice) => {
                *self.notices.entry(id).or_default() += 1;
                Work::Notify(notice)
            }
            // These are reported to the supervisor and change nothing in the kernel.
            Action::SaveReplayState(..) | Action::Reject(_) => return None,
        };
        self.enqueue(Some(id), work);
        None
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

    fn enqueue(&mut self, of: Option<InstanceId>, work: Work) {
        self.last_sequence += 1;
        self.waiting.push_back(Job { sequence: self.last_sequence, owner: of, work });
    }

    /// Cancels the queued additions and announcements of the addresses `gone`, which the instance `of` is
    /// releasing. `None` stands for the static addresses.
    fn cancel_addresses(&mut self, of: Holder, gone: &[InterfaceAddress]) {
        if !self.adding.contains(&of) {
            return;
        }
        self.cancel(of, &Released::addresses(gone));
        let Some(id) = of else { return };
        let Some(held_up) = self.suspended.get(&id) else { return };
        let adds = |order: &Job| order.owner == of && matches!(order.work, Work::Add(..));
        if !held_up.jobs.iter().chain(self.jobs()).any(adds) {
            // No addition is left that needs the rules, and a release must not wait: another router is
            // already MASTER.
            self.resume(|of, _| of == id);
        }
    }

    fn cancel(&mut self, of: Holder, gone: &Released<'_>) {
        if !self.adding.contains(&of) {
            return;
        }
        let mut is_needed = |order: &mut Job| order.owner != of || gone.cancel_in(&mut order.work);
        self.waiting.retain_mut(&mut is_needed);
        self.round_robin.deferred_mut().retain_mut(&mut is_needed);
        let held_up = of.and_then(|id| self.suspended.get_mut(&id));
        if let Some(held_up) = held_up {
            held_up.jobs.retain_mut(&mut is_needed);
        }
    }

    /// Merges the first round of gratuitous ARPs or neighbour advertisements into the preceding job, if that
    /// adds the instance's addresses. Returns a job for the remaining rounds.
    fn announce(&mut self, id: InstanceId, of: Arc<[Announcement]>, repeat: u32) -> Option<Work> {
        let mut rounds = repeat;
        match self.waiting.back_mut() {
            Some(Job { owner: last, work: Work::Add(_, _, news @ None), .. }) if *last == Some(id) => {
                *news = Some(FirstRound { announcements: of.clone(), sent: 0, matched: 0 });
                rounds -= 1;
            }
            _ => {}
        }
        self.adding.insert(Some(id));
        (rounds > 0).then_some(Work::Announce { addresses: of, rounds, done: 0 })
    }

    /// Queues the removal of a VMAC or ipvlan interface, which follows the removal of its addresses.
    pub(super) fn push_removal(&mut self, own: Arc<OwnInterface>) {
        self.push_global([Work::RemoveInterface(own)]);
    }

    /// Queues the addition of static addresses, routes and rules.
    pub(super) fn add_statics(&mut self, places: HeldResources) {
        self.adding.insert(None);
        self.push_global([Work::Add(places.addresses, 0, None), Work::AddRouting(places.routing, 0)]);
    }

    /// Queues the removal of static addresses, routes and rules.
    pub(super) fn remove_statics(&mut self, places: HeldResources) {
        self.cancel(None, &Released::routing(&places.routing));
        self.cancel_addresses(None, &places.addresses);
        self.push_global([Work::RemoveRouting(places.routing, 0), Work::Remove(places.addresses, 0)]);
    }

    /// Queues the removal of unused firewall tables that a previous VRRP process left.
    pub(super) fn sweep_firewall(&mut self) {
        self.push_global([Work::SweepFirewall]);
    }

    fn push_global(&mut self, work: impl IntoIterator<Item = Work>) {
        work.into_iter().for_each(|work| self.enqueue(None, work));
    }

    /// The queued jobs in order, except those set aside to wait for firewall rules.
    fn jobs(&self) -> impl Iterator<Item = &Job> {
        self.round_robin.deferred().iter().chain(&self.waiting)
    }

    /// The addresses for which `no_accept` firewall rules are queued.
    pub(super) fn blocks(&self) -> impl Iterator<Item = (InstanceId, Arc<[InterfaceAddress]>)> {
        self.jobs().filter_map(|order| match order {
            Job { owner: Some(id), work: Work::Block(addresses), .. } => Some((*id, addresses.clone())),
            _ => None,
        })
    }

    /// Returns the routes and rules whose addition is queued for the instance `of`, or the static ones for
    /// `None`.
    pub(super) fn pending_routing(&self, of: Option<InstanceId>) -> impl Iterator<Item = &Routing> {
        let to_come = self.jobs().filter_map(move |order| match order {
            Job { owner: id, work: Work::AddRouting(routing, _), .. } if *id == of => Some(&**routing),
            _ => None,
        });
        to_come.flatten()
    }

    /// Suspends all present and future jobs of instance `id` until the firewall has completed the change
    /// `until`.
    pub(super) fn suspend(&mut self, id: InstanceId, until: FirewallTicket, patience_ends: Instant) {
        self.suspended.insert(id, Suspended { until, timeout_at: patience_ends, jobs: Vec::new() });
    }

    /// The earliest timeout of a wait for firewall rules. The wait is limited because a MASTER without its
    /// VIPs is useless.
    pub(super) fn firewall_timeout(&self) -> Option<Instant> {
        self.suspended.values().map(|held_up| held_up.timeout_at).min()
    }

    /// Resumes the instances whose wait for firewall rules has timed out.
    pub(super) fn resume_timed_out(&mut self, now: Instant) {
        self.resume(|_, held_up| held_up.timeout_at <= now);
    }

    /// Resumes the instances whose firewall rules have been installed.
    pub(super) fn resume_ready(&mut self, is_installed: impl Fn(FirewallTicket) -> bool) {
        self.resume(|_, held_up| is_installed(held_up.until));
    }

    /// Resumes the suspended instances for which `select` returns true. Their jobs return to their original positions,
    /// because one instance may release an address that another one adds.
    fn resume(&mut self, select: impl Fn(InstanceId, &Suspended) -> bool) {
        self.round_robin.start_round(&mut self.waiting);
        let released = self.suspended.extract_if(|id, held_up| select(*id, held_up));
        self.waiting.extend(released.flat_map(|(_, held_up)| held_up.jobs));
        self.waiting.make_contiguous().sort_unstable_by_key(|order| order.sequence);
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
        while self.set_aside() || self.round_robin.give_way(&mut self.waiting) {}
        self.is_blocked = self.waiting.front().is_some_and(|order| self.depends_on_suspended(order));
        if self.is_blocked {
            return None;
        }
        let Some(Job { owner: id, work, .. }) = self.waiting.front_mut() else {
            self.shrink_if_empty();
            return None;
        };
        let id = *id;
        let (slice, finished) = match work {
            Work::Add(addresses, done, news) => {
                let due = news.as_mut().map(|news| (news.announcements.clone(), news.next(addresses, *done)));
                let slice = match due.filter(|(_, range)| !range.is_empty()) {
                    Some((of, range)) => Slice::Announce(of, range),
                    None => {
                        Slice::Add(id, addresses.clone(), advance(done, addresses.len(), CHANGES_PER_SLICE))
                    }
                };
                (slice, *done >= addresses.len() && news.as_ref().is_none_or(FirstRound::is_complete))
            }
            Work::Remove(addresses, done) => {
                let range = advance(done, addresses.len(), CHANGES_PER_SLICE);
                (Slice::Remove(id, addresses.clone(), range), *done >= addresses.len())
            }
            Work::AddRouting(routing, done) => {
                let range = advance(done, routing.len(), CHANGES_PER_SLICE);
                (Slice::AddRouting(id, routing.clone(), range), *done >= routing.len())
            }
            Work::RemoveRouting(routing, done) => {
                let range = advance(done, routing.len(), CHANGES_PER_SLICE);
                let from_the_end = routing.len() - range.end..routing.len() - range.start;
                (Slice::RemoveRouting(id, routing.clone(), from_the_end), *done >= routing.len())
            }
            Work::Announce { addresses, rounds, done } => {
                let range = advance(done, addresses.len(), ANNOUNCEMENTS_PER_SLICE);
                let round_over = *done >= addresses.len();
                if round_over {
                    *rounds = rounds.saturating_sub(1);
                    *done = 0;
                }
                (Slice::Announce(addresses.clone(), range), round_over && *rounds == 0)
            }
            Work::Block(_)
            | Work::Unblock(_)
            | Work::SweepFirewall
            | Work::RemoveInterface(_)
            | Work::Notify(_) => {
                let order = self.waiting.pop_front()?;
                self.record_dequeued(&order);
                return single_slice(id, order.work);
            }
        };
        let must_announce = matches!((&slice, &work), (Slice::Add(..), Work::Add(_, _, Some(_))));
        if finished {
            self.waiting.pop_front();
        } else if !must_announce {
            self.round_robin.end_turn(&mut self.waiting);
        }
        Some(slice)
    }

    /// Updates the count of queued notifications after a job has left the queue.
    fn record_dequeued(&mut self, done: &Job) {
        if let Job { owner: Some(id), work: Work::Notify(_), .. } = done
            && let Entry::Occupied(mut left) = self.notices.entry(*id)
        {
            *left.get_mut() -= 1;
            if *left.get() == 0 {
                left.remove();
            }
        }
    }

    /// Sets the first job aside if its instance waits for firewall rules. Returns whether it did.
    fn set_aside(&mut self) -> bool {
        let first = self.waiting.front().and_then(|order| order.owner);
        let Some(held_up) = first.and_then(|id| self.suspended.get_mut(&id)) else { return false };
        held_up.jobs.extend(self.waiting.pop_front());
        true
    }

    /// Whether a job must wait for the suspended instances. A global job follows all earlier jobs, an
    /// addition follows suspended removals (which may be of the same address or route), and the notification
    /// of a sync group follows those of its members.
    fn depends_on_suspended(&self, order: &Job) -> bool {
        let any = |is: fn(&Work) -> bool| {
            self.suspended.values().flat_map(|held_up| &held_up.jobs).any(|order| is(&order.work))
        };
        match (order.owner, &order.work) {
            (None, Work::SweepFirewall) => false,
            (None, _) => !self.suspended.is_empty(),
            (Some(_), Work::Add(..)) => any(|work| matches!(work, Work::Remove(..))),
            (Some(_), Work::AddRouting(..)) => any(|work| matches!(work, Work::RemoveRouting(..))),
            (Some(_), Work::Notify(notice)) if notice.subject == Subject::Group => {
                any(|work| matches!(work, Work::Notify(_)))
            }
            (Some(_), _) => false,
        }
    }
}

/// Returns the next range of at most `max` indexes, and advances `done` past it.
fn advance(done: &mut usize, len: usize, max: usize) -> Range<usize> {
    let from = *done;
    *done = len.min(from + max);
    from..*done
}

#[cfg(test)]
#[path = "backlog_tests.rs"]
mod tests;
