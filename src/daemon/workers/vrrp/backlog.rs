//! Work on addresses, routes and rules that waits for its turn: thousands of them must not hold up an advert that is due.
//!
//! What one instance ordered first is done first, a slice at a time; between two slices the worker looks at its sockets
//! and timers, and other instances get their turn (`turns`). Addresses are announced as soon as they are there. An
//! instance whose addresses are to be blocked waits until they are, and the others do not wait for it.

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

use super::pointless::GivenUp;
use super::turns::Turns;
use super::work::{ANNOUNCEMENTS, News, Order, Slice, Work, whole};

/// Addresses, routes or rules added or removed in a slice: some 0.1 ms each.
const CHANGES: usize = 16;
/// Orders for which there is room all the time; that of more is given back when all are done.
const ROOM: usize = 64;

/// Orders that are not carried out yet.
#[derive(Debug, Default)]
pub(in crate::daemon) struct Backlog {
    waiting: VecDeque<Order>,
    /// Orders that have ever been given.
    ordered: u64,
    /// What is left of it of those who have had their turn.
    turns: Turns,
    /// How many notices the hooks of an instance have yet to hear.
    notices: HashMap<InstanceId, usize>,
    /// By instance, what comes after the rules that it waits for.
    held_up: HashMap<InstanceId, HeldUp>,
    /// The first order waits for instances that are held up.
    stuck: bool,
    /// Who may have something to take or to announce in it.
    taking: HashSet<Holder>,
}

#[derive(Debug)]
struct HeldUp {
    until: Ordered,
    /// When it waits no longer, whatever becomes of the rules.
    patience_ends: Instant,
    work: Vec<Order>,
}

impl Backlog {
    /// Takes an order; gives an advert back, which waits for nothing.
    pub(in crate::daemon) fn push(&mut self, id: InstanceId, action: Action) -> Option<Transmission> {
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
            // For the supervisor; there is nothing to do here.
            Action::Remember(..) | Action::Reject(_) => return None,
        };
        self.put(Some(id), work);
        None
    }

    /// With its memory: thousands of instances may have changed their state at once.
    fn forget_if_done(&mut self) {
        if self.is_empty() {
            self.waiting.shrink_to(ROOM);
            self.notices.shrink_to(ROOM);
            (self.taking, self.turns) = Default::default();
        }
    }

    fn put(&mut self, of: Option<InstanceId>, work: Work) {
        self.ordered += 1;
        self.waiting.push_back(Order { number: self.ordered, of, work });
    }

    /// `of` gives these addresses up: it need neither take nor announce what is left of them.
    fn forget_addresses(&mut self, of: Holder, gone: &[InterfaceAddress]) {
        if !self.taking.contains(&of) {
            return;
        }
        self.forget(of, &GivenUp::addresses(gone));
        let Some(id) = of else { return };
        let Some(held_up) = self.held_up.get(&id) else { return };
        let takes = |order: &Order| order.of == of && matches!(order.work, Work::Add(..));
        if !held_up.work.iter().chain(self.orders()).any(takes) {
            // It takes nothing that rules would be for, and who gives up must not wait: another router serves.
            self.release(|of, _| of == id);
        }
    }

    fn forget(&mut self, of: Holder, gone: &GivenUp<'_>) {
        if !self.taking.contains(&of) {
            return;
        }
        let mut has_a_point = |order: &mut Order| order.of != of || gone.cut(&mut order.work);
        self.waiting.retain_mut(&mut has_a_point);
        self.turns.later_mut().retain_mut(&mut has_a_point);
        let held_up = of.and_then(|id| self.held_up.get_mut(&id));
        held_up.into_iter().for_each(|held_up| held_up.work.retain_mut(&mut has_a_point));
    }

    /// What is left to do for an announcement: some of it may go with other work.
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

    /// Takes the order to remove an interface after the addresses.
    pub(in crate::daemon) fn push_removal(&mut self, own: Arc<OwnInterface>) {
        self.push_for_all([Work::RemoveInterface(own)]);
    }

    /// Static entries come to stand.
    pub(in crate::daemon) fn keep(&mut self, places: HeldResources) {
        self.taking.insert(None);
        self.push_for_all([Work::Add(places.addresses, 0, None), Work::AddRouting(places.routing, 0)]);
    }

    /// Static entries go.
    pub(in crate::daemon) fn drop_all(&mut self, places: HeldResources) {
        self.forget(None, &GivenUp::routing(&places.routing));
        self.forget_addresses(None, &places.addresses);
        self.push_for_all([Work::RemoveRouting(places.routing, 0), Work::Remove(places.addresses, 0)]);
    }

    /// When everything so far is done, firewall tables of a predecessor that nobody wants are to go.
    pub(in crate::daemon) fn sweep_firewall(&mut self) {
        self.push_for_all([Work::SweepFirewall]);
    }

    fn push_for_all(&mut self, work: impl IntoIterator<Item = Work>) {
        work.into_iter().for_each(|work| self.put(None, work));
    }

    /// Those that nobody holds up, in the order in which they were given.
    fn orders(&self) -> impl Iterator<Item = &Order> {
        self.turns.later().iter().chain(&self.waiting)
    }

    /// What will be blocked.
    pub(in crate::daemon) fn blocks(&self) -> impl Iterator<Item = (InstanceId, Arc<[InterfaceAddress]>)> {
        self.orders().filter_map(|order| match order {
            Order { of: Some(id), work: Work::Block(addresses), .. } => Some((*id, addresses.clone())),
            _ => None,
        })
    }

    /// What the same one will put in place.
    pub(in crate::daemon) fn routing_to_come(
        &self,
        of: Option<InstanceId>,
    ) -> impl Iterator<Item = &Routing> {
        let to_come = self.orders().filter_map(move |order| match order {
            Order { of: id, work: Work::AddRouting(routing, _), .. } if *id == of => Some(&**routing),
            _ => None,
        });
        to_come.flatten()
    }

    /// What `id` has ordered, and will order, waits for its rules.
    pub(in crate::daemon) fn hold_up(&mut self, id: InstanceId, until: Ordered, patience_ends: Instant) {
        self.held_up.insert(id, HeldUp { until, patience_ends, work: Vec::new() });
    }

    /// When the first of those held up has waited for too long: a master without addresses serves nobody.
    pub(in crate::daemon) fn patience_ends(&self) -> Option<Instant> {
        self.held_up.values().map(|held_up| held_up.patience_ends).min()
    }

    /// Rules did not come to stand in time: who waited for them goes on without.
    pub(in crate::daemon) fn lose_patience(&mut self, now: Instant) {
        self.release(|_, held_up| held_up.patience_ends <= now);
    }

    /// Rules have come to stand: whoever waited for them goes on.
    pub(in crate::daemon) fn go_on(&mut self, stand: impl Fn(Ordered) -> bool) {
        self.release(|_, held_up| stand(held_up.until));
    }

    /// Whoever `may` is held up no more. Its orders go where they would be without the wait: one instance may give up what
    /// another one takes.
    fn release(&mut self, may: impl Fn(InstanceId, &HeldUp) -> bool) {
        self.turns.begin_anew(&mut self.waiting);
        let released = self.held_up.extract_if(|id, held_up| may(*id, held_up));
        self.waiting.extend(released.flat_map(|(_, held_up)| held_up.work));
        self.waiting.make_contiguous().sort_unstable_by_key(|order| order.number);
        self.stuck = false;
    }

    /// Whether the hooks of this instance have yet to hear of something.
    pub(in crate::daemon) fn has_notice(&self, instance: InstanceId) -> bool {
        self.notices.contains_key(&instance)
    }

    /// Whether everything is done.
    pub(in crate::daemon) fn is_empty(&self) -> bool {
        self.orders().next().is_none() && self.held_up.is_empty()
    }

    /// Whether there is nothing to do before [`Self::go_on`].
    pub(in crate::daemon) fn is_idle(&self) -> bool {
        self.orders().next().is_none() || self.stuck
    }

    /// What to do next.
    pub(in crate::daemon) fn next(&mut self) -> Option<Slice> {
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
        let owes_news = matches!((&slice, &work), (Slice::Add(..), Work::Add(_, _, Some(_))));
        if finished {
            self.waiting.pop_front();
        } else if !owes_news {
            self.turns.pass(&mut self.waiting);
        }
        Some(slice)
    }

    /// One notice less is to come.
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

    /// Puts the first order to those of its instance, if that is held up.
    fn set_aside(&mut self) -> bool {
        let first = self.waiting.front().and_then(|order| order.of);
        let Some(held_up) = first.and_then(|id| self.held_up.get_mut(&id)) else { return false };
        held_up.work.extend(self.waiting.pop_front());
        true
    }

    /// What concerns all comes after everything that was ordered before it. And what somebody still has to give up may be
    /// the same as what another takes. A group's hooks are told after those of its members.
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

/// The next at most `most` places after `done`, which moves on.
fn advance(done: &mut usize, len: usize, most: usize) -> Range<usize> {
    let from = *done;
    *done = len.min(from + most);
    from..*done
}

#[cfg(test)]
#[path = "backlog_tests.rs"]
mod tests;
