//! The queue of address, route, rule and notification jobs, which are done in slices so that thousands of
//! them delay no advert.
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
use vrrpd_sys::kernel::{Holder, Ordered};

use super::cancel::GivenUp;
use super::job::{ANNOUNCEMENTS, News, Order, Slice, Work, whole};
use super::round_robin::Turns;

/// Number of addresses, routes or rules that one slice adds or removes. Each takes about 0.1 ms.
//=> CHANGES_PER_SLICE
const CHANGES: usize = 16;
/// Queue capacity that is kept when the queue becomes empty.
//=> RETAINED_CAPACITY
const ROOM: usize = 64;

/// The jobs that have not been completed yet.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    waiting: VecDeque<Order>,
    /// Total number of jobs queued so far; the source of their sequence numbers.
    //=> last_sequence
    ordered: u64,
    /// The remaining jobs of the instances that have had a turn in this round.
    //=> round_robin
    turns: Turns,
    /// Number of queued notifications per instance.
    notices: HashMap<InstanceId, usize>,
    /// The instances that wait for firewall rules, with the jobs that follow those rules.
    //=> suspended
    held_up: HashMap<InstanceId, HeldUp>,
    /// The first job in the queue depends on an instance that waits for firewall rules.
    //=> is_blocked
    stuck: bool,
    /// The owners that may have a queued addition or announcement, which a removal would cancel.
    //=> adding
    taking: HashSet<Holder>,
}

#[derive(Debug)]
//=> Suspended
struct HeldUp {
    until: Ordered,
    /// When the instance continues even without its firewall rules.
    //=> timeout_at
    patience_ends: Instant,
    //=> jobs
    work: Vec<Order>,
}

impl Backlog {
    /// Queues the job for `action`. An advert is never queued: it is returned, to be sent at once.
    pub(super) fn push(&mut self, id: InstanceId, action: Action) -> Option<Transmission> {
        self.forget_if_done();
        let work = match action {
            Action::Send(transmission) => return Some(transmission),
            Action::BlockPackets(addresses) => Work::Block(addresses),
            Action::UnblockPackets(addresses) => Work::Unblock(addresses),
            Action::AddAddresses(addresses) => {
                self.taking.insert(Some(id));
                Work::Add(addresses, 0, None)
            }
            Action::RemoveAddresses(addresses) => {
                self.forget_addresses(Some(id), &addresses);
                Work::Remove(addresses, 0)
            }
            Action::AddRouting(routing) => {
                self.taking.insert(Some(id));
                Work::AddRouting(routing, 0)
            }
            Action::RemoveRouting(routing) => {
                self.forget(Some(id), &GivenUp::routing(&routing));
                Work::RemoveRouting(routing, 0)
            }
            Action::Announce { addresses, repeat } => self.announce(id, addresses, repeat)?,
            Action::Notify(notice) => {
                *self.notices.entry(id).or_default() += 1;
                Work::Notify(notice)
            }
            // These are reported to the supervisor and change nothing in the kernel.
            Action::Remember(..) | Action::Reject(_) => return None,
        };
        self.put(Some(id), work);
        None
    }

    /// Frees the memory of an empty queue, which grows large when thousands of instances change state at
    /// once.
    //=> shrink_if_empty
    fn forget_if_done(&mut self) {
        if self.is_empty() {
            self.waiting.shrink_to(ROOM);
            self.notices.shrink_to(ROOM);
            self.taking = HashSet::new();
            self.turns = Turns::default();
        }
    }

    //=> enqueue
    fn put(&mut self, of: Option<InstanceId>, work: Work) {
        self.ordered += 1;
        self.waiting.push_back(Order { number: self.ordered, of, work });
    }

    /// Cancels the queued additions and announcements of the addresses `gone`, which the owner `of` is
    /// releasing.
    //=> cancel_addresses
    fn forget_addresses(&mut self, of: Holder, gone: &[InterfaceAddress]) {
        if !self.taking.contains(&of) {
            return;
        }
        self.forget(of, &GivenUp::addresses(gone));
        let Some(id) = of else { return };
        let Some(held_up) = self.held_up.get(&id) else { return };
        let adds = |order: &Order| order.of == of && matches!(order.work, Work::Add(..));
        if !held_up.work.iter().chain(self.orders()).any(adds) {
            // No addition is left that needs the rules, and a release must not wait: another router is
            // already MASTER.
            self.release(|of, _| of == id);
        }
    }

    //=> cancel
    fn forget(&mut self, of: Holder, gone: &GivenUp<'_>) {
        if !self.taking.contains(&of) {
            return;
        }
        let mut is_needed = |order: &mut Order| order.of != of || gone.cut(&mut order.work);
        self.waiting.retain_mut(&mut is_needed);
        self.turns.later_mut().retain_mut(&mut is_needed);
        let held_up = of.and_then(|id| self.held_up.get_mut(&id));
        if let Some(held_up) = held_up {
            held_up.work.retain_mut(&mut is_needed);
        }
    }

    /// Merges the first round of announcements into the preceding addition, if there is one. Returns a job
    /// for the remaining rounds.
    fn announce(&mut self, id: InstanceId, of: Arc<[Announcement]>, repeat: u32) -> Option<Work> {
        let mut rounds = repeat;
        match self.waiting.back_mut() {
            Some(Order { of: last, work: Work::Add(_, _, news @ None), .. }) if *last == Some(id) => {
                *news = Some(News { of: of.clone(), told: 0, seen: 0 });
                rounds -= 1;
            }
            _ => {}
        }
        self.taking.insert(Some(id));
        (rounds > 0).then_some(Work::Announce { addresses: of, rounds, done: 0 })
    }

    /// Queues the removal of a VMAC or ipvlan interface, which follows the removal of its addresses.
    pub(super) fn push_removal(&mut self, own: Arc<OwnInterface>) {
        self.push_for_all([Work::RemoveInterface(own)]);
    }

    /// Queues the addition of static addresses, routes and rules.
    //=> add_statics
    pub(super) fn keep(&mut self, places: HeldResources) {
        self.taking.insert(None);
        self.push_for_all([Work::Add(places.addresses, 0, None), Work::AddRouting(places.routing, 0)]);
    }

    /// Queues the removal of static addresses, routes and rules.
    //=> remove_statics
    pub(super) fn drop_all(&mut self, places: HeldResources) {
        self.forget(None, &GivenUp::routing(&places.routing));
        self.forget_addresses(None, &places.addresses);
        self.push_for_all([Work::RemoveRouting(places.routing, 0), Work::Remove(places.addresses, 0)]);
    }

    /// Queues the removal of unused firewall tables that a previous VRRP process left.
    pub(super) fn sweep_firewall(&mut self) {
        self.push_for_all([Work::SweepFirewall]);
    }

    //=> push_global
    fn push_for_all(&mut self, work: impl IntoIterator<Item = Work>) {
        work.into_iter().for_each(|work| self.put(None, work));
    }

    /// The queued jobs in order, except those set aside to wait for firewall rules.
    //=> jobs
    fn orders(&self) -> impl Iterator<Item = &Order> {
        self.turns.later().iter().chain(&self.waiting)
    }

    /// The addresses for which `no_accept` firewall rules are queued.
    pub(super) fn blocks(&self) -> impl Iterator<Item = (InstanceId, Arc<[InterfaceAddress]>)> {
        self.orders().filter_map(|order| match order {
            Order { of: Some(id), work: Work::Block(addresses), .. } => Some((*id, addresses.clone())),
            _ => None,
        })
    }

    /// The routes and rules whose addition is queued for the owner `of`.
    //=> pending_routing
    pub(super) fn routing_to_come(&self, of: Option<InstanceId>) -> impl Iterator<Item = &Routing> {
        let to_come = self.orders().filter_map(move |order| match order {
            Order { of: id, work: Work::AddRouting(routing, _), .. } if *id == of => Some(&**routing),
            _ => None,
        });
        to_come.flatten()
    }

    /// Suspends all present and future jobs of instance `id` until the firewall has completed the change
    /// `until`.
    //=> suspend
    pub(super) fn hold_up(&mut self, id: InstanceId, until: Ordered, patience_ends: Instant) {
        self.held_up.insert(id, HeldUp { until, patience_ends, work: Vec::new() });
    }

    /// The earliest timeout of a wait for firewall rules. The wait is limited because a MASTER without its
    /// VIPs is useless.
    //=> firewall_timeout
    pub(super) fn patience_ends(&self) -> Option<Instant> {
        self.held_up.values().map(|held_up| held_up.patience_ends).min()
    }

    /// Resumes the instances whose wait for firewall rules has timed out.
    //=> resume_timed_out
    pub(super) fn lose_patience(&mut self, now: Instant) {
        self.release(|_, held_up| held_up.patience_ends <= now);
    }

    /// Resumes the instances whose firewall rules have been installed.
    //=> resume_ready
    pub(super) fn go_on(&mut self, is_installed: impl Fn(Ordered) -> bool) {
        self.release(|_, held_up| is_installed(held_up.until));
    }

    /// Resumes the suspended instances for which `select` returns true. Their jobs return to their original positions,
    /// because one instance may release an address that another one adds.
    //=> resume
    fn release(&mut self, select: impl Fn(InstanceId, &HeldUp) -> bool) {
        self.turns.begin_anew(&mut self.waiting);
        let released = self.held_up.extract_if(|id, held_up| select(*id, held_up));
        self.waiting.extend(released.flat_map(|(_, held_up)| held_up.work));
        self.waiting.make_contiguous().sort_unstable_by_key(|order| order.number);
        self.stuck = false;
    }

    /// Whether a notification of this instance is still queued.
    pub(super) fn has_notice(&self, instance: InstanceId) -> bool {
        self.notices.contains_key(&instance)
    }

    /// Whether all jobs are complete.
    pub(super) fn is_empty(&self) -> bool {
        self.orders().next().is_none() && self.held_up.is_empty()
    }

    /// Whether no job can run at the moment: the queue is empty or waits for firewall rules.
    pub(super) fn is_idle(&self) -> bool {
        self.orders().next().is_none() || self.stuck
    }

    /// Takes the next slice of work from the queue.
    pub(super) fn next(&mut self) -> Option<Slice> {
        while self.set_aside() || self.turns.give_way(&mut self.waiting) {}
        self.stuck = self.waiting.front().is_some_and(|order| self.comes_after_those_held_up(order));
        if self.stuck {
            return None;
        }
        let Some(Order { of: id, work, .. }) = self.waiting.front_mut() else {
            self.forget_if_done();
            return None;
        };
        let id = *id;
        let (slice, finished) = match work {
            Work::Add(addresses, done, news) => {
                let due = news.as_mut().map(|news| (news.of.clone(), news.next(addresses, *done)));
                let slice = match due.filter(|(_, range)| !range.is_empty()) {
                    Some((of, range)) => Slice::Announce(of, range),
                    None => Slice::Add(id, addresses.clone(), advance(done, addresses.len(), CHANGES)),
                };
                (slice, *done >= addresses.len() && news.as_ref().is_none_or(News::is_told))
            }
            Work::Remove(addresses, done) => {
                let range = advance(done, addresses.len(), CHANGES);
                (Slice::Remove(id, addresses.clone(), range), *done >= addresses.len())
            }
            Work::AddRouting(routing, done) => {
                let range = advance(done, routing.len(), CHANGES);
                (Slice::AddRouting(id, routing.clone(), range), *done >= routing.len())
            }
            Work::RemoveRouting(routing, done) => {
                let range = advance(done, routing.len(), CHANGES);
                let from_the_end = routing.len() - range.end..routing.len() - range.start;
                (Slice::RemoveRouting(id, routing.clone(), from_the_end), *done >= routing.len())
            }
            Work::Announce { addresses, rounds, done } => {
                let range = advance(done, addresses.len(), ANNOUNCEMENTS);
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
                self.note(&order);
                return whole(id, order.work);
            }
        };
        let must_announce = matches!((&slice, &work), (Slice::Add(..), Work::Add(_, _, Some(_))));
        if finished {
            self.waiting.pop_front();
        } else if !must_announce {
            self.turns.pass(&mut self.waiting);
        }
        Some(slice)
    }

    /// Updates the count of queued notifications after a job has left the queue.
    //=> record_dequeued
    fn note(&mut self, done: &Order) {
        if let Order { of: Some(id), work: Work::Notify(_), .. } = done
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
        let first = self.waiting.front().and_then(|order| order.of);
        let Some(held_up) = first.and_then(|id| self.held_up.get_mut(&id)) else { return false };
        held_up.work.extend(self.waiting.pop_front());
        true
    }

    /// Whether a job must wait for the suspended instances. A global job follows all earlier jobs, an
    /// addition follows suspended removals (which may be of the same address or route), and the notification
    /// of a sync group follows those of its members.
    //=> depends_on_suspended
    fn comes_after_those_held_up(&self, order: &Order) -> bool {
        let any = |is: fn(&Work) -> bool| {
            self.held_up.values().flat_map(|held_up| &held_up.work).any(|order| is(&order.work))
        };
        match (order.of, &order.work) {
            (None, Work::SweepFirewall) => false,
            (None, _) => !self.held_up.is_empty(),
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
