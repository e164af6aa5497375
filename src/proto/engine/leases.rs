//! Leases of takeovers: who is elected asks the store first, and who has no lease any more gives everything up at once.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{LeaseStore, StoreLoss, VrrpTakeover};
use vrrpd_model::units::skew;
use vrrpd_model::units::{Instant, stable_hash};

use super::engine::{Engine, Router};
use super::giving_way::GivingWay;
use super::takeovers::Guarded;
use super::{Action, InstanceId};
use crate::takeover::fence::Fencing;
use crate::takeover::lease::{Answer, Lease, LeaseId, Obstacle, Probe, Question, QuestionId, Timeouts, Wish};
use crate::takeover::services::Takeover;
use crate::vrrp::{Instance, State};

/// A question on its way to the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ToStore {
    /// For which takeover.
    pub takeover: String,
    /// Where it is asked, and for how long a lease is to be.
    pub store: Arc<LeaseStore>,
    /// By what others know this node.
    pub node: String,
    /// The number of the question.
    pub id: QuestionId,
    /// The question.
    pub question: Question,
    /// Name of this node if it has a mark that comes and goes with the lease.
    pub mark: Option<String>,
    /// How long etcd may take to respond.
    pub timeouts: Timeouts,
}

/// What a successor must know of the lease of a takeover: its number, and until when the addresses may be here by it.
pub type KnownLease = (String, LeaseId, Option<Instant>);

/// What all leases share.
#[derive(Debug, Default)]
pub(super) struct Leases {
    pub(super) next_question: u32,
    known: Vec<KnownLease>,
    /// The instances that are to have one.
    of: Vec<InstanceId>,
    /// Of takeovers that have none any more, until the store knows that.
    former: Vec<Former>,
}

/// A lease that is to be returned.
#[derive(Debug)]
struct Former {
    takeover: String,
    permit: Permit,
    /// Nothing ran here when it left the configuration. Services that run on are what the mark stands for.
    is_clean: bool,
}

impl Leases {
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.former.iter().filter_map(|one| one.permit.lease.deadline()).min()
    }

    /// It is to be returned.
    pub(super) fn retire(&mut self, takeover: &Takeover, permit: Option<Permit>) {
        let (name, is_clean) = (&takeover.settings().name, takeover.is_clean());
        self.former.extend(permit.map(|permit| Former { takeover: name.clone(), permit, is_clean }));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.former.is_empty()
    }
}

/// The lease of a takeover.
#[derive(Debug)]
pub(super) struct Permit {
    pub(super) lease: Lease,
    store: Arc<LeaseStore>,
    /// What its members know.
    until: Option<Instant>,
    /// The same: they serve without the store.
    is_alone: bool,
    /// Name of this node for who may have to fence it. It has a mark to delete also when that has left the configuration.
    mark: Option<String>,
    pub(super) probe: Probe,
    pub(super) giving_way: GivingWay,
    /// No node could be fenced from here that may run the services: until then this one serves only where nobody else would.
    pub(super) unfit_until: Option<Instant>,
}

impl Permit {
    /// That of these settings. The store is the same one, whichever of its members are named.
    pub(super) fn follow(before: &mut Option<Self>, settings: &VrrpTakeover) -> Option<Self> {
        let store = settings.lease.clone()?;
        let new = || Self {
            lease: Lease::new(&settings.name, store.ttl, store.on_loss),
            store: store.clone(),
            until: None,
            is_alone: false,
            mark: None,
            probe: Probe::default(),
            giving_way: GivingWay::default(),
            unfit_until: None,
        };
        let mut permit = before.take().unwrap_or_else(new);
        permit.lease.reconfigure(store.ttl, store.on_loss);
        if permit.store != store {
            permit.probe.ask_again();
        }
        permit.unfit_until.take_if(|_| settings.fence.is_none());
        let mark = settings.fence.as_ref().map(|fences| fences.own.clone()).or(permit.mark.take());
        Some(Self { store, mark, ..permit })
    }

    fn ask(
        &mut self,
        now: Instant,
        wish: Wish,
        next: &mut u32,
        [takeover, node]: [&str; 2],
        unix: Duration,
        is_clean: bool,
    ) -> Option<Action> {
        let unix = unix.as_nanos().to_ne_bytes();
        let fresh = || fresh(&[takeover.as_bytes(), node.as_bytes(), &unix]);
        let asked = self.lease.go_on(now, wish, next, fresh)?;
        Some(self.to_store(asked, [takeover, node], is_clean))
    }

    /// A question with what it is about. The mark stays where something may still run.
    pub(super) fn to_store(
        &self,
        (id, question): (QuestionId, Question),
        [takeover, node]: [&str; 2],
        is_clean: bool,
    ) -> Action {
        let mark = self.mark.clone().filter(|_| is_clean || !matches!(question, Question::Return(_)));
        let (takeover, node, store) = (takeover.to_owned(), node.to_owned(), self.store.clone());
        let timeouts = match question {
            Question::Take(_) | Question::Renew(_) => self.lease.timeouts(),
            _ => self.timeouts(),
        };
        Action::AskStore(ToStore { takeover, store, node, id, question, mark, timeouts })
    }

    /// Returns the timeouts for queries on which no held lease depends.
    pub(super) fn timeouts(&self) -> Timeouts {
        Timeouts::for_ttl(self.store.ttl)
    }

    /// Whether this node holds the lease, and a peer can take over only if etcd grants it a new one.
    pub(super) fn successor_needs_grant(&self) -> bool {
        self.lease.is_granted() && self.store.on_loss != StoreLoss::Vrrp
    }

    pub(super) fn is_valid(&self) -> bool {
        self.until.is_some()
    }
}

impl Engine {
    pub(super) fn assume_leases(&mut self, known: Vec<KnownLease>) {
        self.takeovers.leases.known = known;
    }

    /// What a successor must know.
    pub fn leases(&self) -> impl Iterator<Item = KnownLease> {
        self.takeovers.list.iter().filter_map(|one| {
            let (id, until) = one.permit.as_ref()?.lease.known()?;
            Some((one.takeover.settings().name.clone(), id, until))
        })
    }

    /// The takeovers that have a lease, or are to.
    pub fn leased(&self) -> impl Iterator<Item = &str> {
        let leased = self.takeovers.list.iter().filter(|one| one.permit.is_some());
        leased.map(|one| one.takeover.settings().name.as_str())
    }

    /// Before the first instance begins: one without a lease that is valid gives up what a predecessor had.
    pub(super) fn begin_leases(&mut self, now: Instant, out: &mut Vec<Action>) {
        let known = std::mem::take(&mut self.takeovers.leases.known);
        for one in &mut self.takeovers.list {
            let Some(permit) = &mut one.permit else { continue };
            let name = &one.takeover.settings().name;
            if let Some((_, id, until)) = known.iter().find(|(known, ..)| known == name) {
                permit.lease.resume(now, *id, until.filter(|until| *until > now));
            }
            permit.until = permit.lease.until();
            for slot in &one.members {
                let router = &mut self.routers[*slot];
                router.instance.permit(permit.until.is_some());
                if permit.until.is_some() {
                    out.push(Action::Expire(router.id, permit.lease.ends()));
                }
            }
        }
    }

    /// Whatever an event is about, nobody speaks for an address whose lease is over.
    pub(super) fn end_leases(&mut self, now: Instant, out: &mut Vec<Action>) {
        for nth in 0..self.takeovers.list.len() {
            let permit = self.takeovers.list[nth].permit.as_mut();
            if permit.is_some_and(|permit| permit.lease.ends_now(now)) && self.is_running() {
                self.follow_lease(now, nth, out);
            }
        }
    }

    pub(super) fn leases_slept(&mut self, time: Duration) {
        let permits = self.takeovers.list.iter_mut().filter_map(|one| one.permit.as_mut());
        permits.for_each(|permit| permit.lease.slept(time));
    }

    pub(super) fn store_answered(&mut self, now: Instant, answer: Answer) {
        if self.probe_answered(now, &answer) {
            return;
        }
        if self
            .takeovers
            .list
            .iter_mut()
            .filter_map(|one| one.fence.as_mut())
            .any(|one| one.hear(now, &answer))
        {
            return;
        }
        let former = self.takeovers.leases.former.iter_mut().map(|one| &mut one.permit);
        for permit in self.takeovers.list.iter_mut().filter_map(|one| one.permit.as_mut()).chain(former) {
            permit.lease.hear(now, answer.clone());
        }
    }

    /// Returns leases that a reload has made useless.
    pub(super) fn return_former_leases(&mut self, now: Instant, out: &mut Vec<Action>) {
        let Leases { former, next_question, .. } = &mut self.takeovers.leases;
        let ask = |Former { takeover, permit, is_clean }: &mut Former| {
            permit.ask(now, Wish::Leave, next_question, [takeover, ""], Duration::ZERO, *is_clean)
        };
        out.extend(former.iter_mut().filter_map(ask));
        former.retain(|one| one.permit.lease.known().is_some());
    }

    /// In a reload, before any instance acts: who has come under a lease has its end, and who lacks it claims nothing. A
    /// master without one goes on until the reload is done.
    pub(super) fn come_under_leases(&mut self, out: &mut Vec<Action>) {
        for nth in 0..self.takeovers.list.len() {
            let Guarded { permit: Some(permit), members, .. } = &self.takeovers.list[nth] else { continue };
            let (is_valid, ends, members) = (permit.is_valid(), permit.lease.ends(), members.clone());
            let is_alone = permit.is_alone;
            for slot in members {
                let Router { id, instance, .. } = &self.routers[slot];
                if is_valid {
                    out.push(Action::Expire(*id, ends));
                } else if instance.state() == State::Master {
                    continue;
                }
                self.order_alone(slot, out, |instance, orders| {
                    instance.permit(is_valid);
                    instance.go_without_the_store(is_alone);
                    // The end is for what is put in place from now on.
                    instance.hold_again(orders);
                });
            }
        }
    }

    /// Instances that a reload has freed from their lease are like any others.
    pub(super) fn free_from_leases(&mut self, out: &mut Vec<Action>) {
        let leased = self.takeovers.list.iter().filter(|one| one.permit.is_some());
        let leased: Vec<usize> = leased.flat_map(|one| &one.members).copied().collect();
        let ids: Vec<InstanceId> = leased.iter().map(|slot| self.routers[*slot].id).collect();
        let before = std::mem::replace(&mut self.takeovers.leases.of, ids);
        for slot in (0..self.routers.len()).filter(|slot| !leased.contains(slot)) {
            let id = self.routers[slot].id;
            if before.contains(&id) {
                self.routers[slot].instance.need_no_lease();
                out.push(Action::Expire(id, None));
                self.reschedule(slot);
            }
        }
    }

    /// Takes the next step with the lease of a takeover; whether its members have changed.
    pub(super) fn look_after_lease(&mut self, now: Instant, nth: usize, out: &mut Vec<Action>) -> bool {
        let moved = self.follow_lease(now, nth, out);
        self.doubt_lease(nth);
        self.heed_asker(now, nth);
        let wish = self.wish(nth);
        self.ask_store(now, nth, wish, out);
        self.probe_store(now, nth, out);
        // Who returns it is no master any more.
        self.follow_lease(now, nth, out) || moved
    }

    /// A member has heard another master.
    fn doubt_lease(&mut self, nth: usize) {
        let Guarded { permit: Some(permit), members, .. } = &mut self.takeovers.list[nth] else { return };
        for slot in members {
            if self.routers[*slot].instance.take_doubt() {
                permit.lease.doubt();
            }
        }
    }

    /// The end of the daemon.
    pub(super) fn return_leases(&mut self, now: Instant, out: &mut Vec<Action>) {
        for nth in 0..self.takeovers.list.len() {
            let permit = self.takeovers.list[nth].permit.as_mut();
            permit.into_iter().for_each(|permit| permit.lease.hear_no_more(now));
            self.ask_store(now, nth, Wish::Leave, out);
            self.forget_mark(nth, out);
        }
        self.takeovers.leases.former.iter_mut().for_each(|one| one.permit.lease.hear_no_more(now));
        self.return_former_leases(now, out);
    }

    fn ask_store(&mut self, now: Instant, nth: usize, wish: Wish, out: &mut Vec<Action>) {
        let node = self.known_as(nth);
        let Some(one) = self.takeovers.list.get_mut(nth) else { return };
        let Guarded { takeover, permit: Some(permit), .. } = one else { return };
        let unix = self.unix_at_zero + now.since(Instant::ZERO);
        let next = &mut self.takeovers.leases.next_question;
        out.extend(permit.ask(
            now,
            wish,
            next,
            [&takeover.settings().name, &node],
            unix,
            takeover.is_clean(),
        ));
    }

    /// By what others know this node.
    pub(super) fn known_as(&self, nth: usize) -> String {
        let first = self.takeovers.list.get(nth).and_then(|one| one.members.first());
        let source = first.and_then(|slot| self.routers[*slot].instance.source());
        source.map_or_else(|| "a node without an address".to_owned(), |source| source.to_string())
    }

    fn wish(&self, nth: usize) -> Wish {
        let Some(one) = self.takeovers.list.get(nth) else { return Wish::Leave };
        let members = || one.members.iter().map(|slot| &self.routers[*slot].instance);
        let serves = members().any(|member| member.state() == State::Master);
        // One that could not fence another node lets others try.
        let rests = one.fence.as_ref().is_some_and(Fencing::rests);
        // Nor does one that has not stopped its services yet: it would return the lease that keeps others from fencing it.
        let is_busy = one.fence.is_some() && !one.takeover.is_at_rest();
        let is_elected = !rests && !is_busy && members().all(Instance::is_ready_to_claim);
        if serves || is_elected {
            let skews = members().map(|member| skew(member.priority(), member.settings().advert_interval));
            let skew = skews.max().unwrap_or_default();
            match self.replaces_with(&one.members).filter(|_| !serves) {
                Some(claim) => Wish::Replace(skew, claim),
                None => Wish::Serve(skew),
            }
        } else if one.takeover.is_at_rest() {
            Wish::Leave
        } else {
            Wish::Keep
        }
    }

    /// Tells the members of a takeover what has become of its lease; whether that has changed them.
    fn follow_lease(&mut self, now: Instant, nth: usize, out: &mut Vec<Action>) -> bool {
        let is_elected = self.wish(nth).is_to_serve();
        let Some(one) = self.takeovers.list.get_mut(nth) else { return false };
        let Some(permit) = &mut one.permit else { return false };
        let until = permit.lease.until();
        let before = std::mem::replace(&mut permit.until, until);
        let is_alone = permit.lease.is_alone();
        let is_news = std::mem::replace(&mut permit.is_alone, is_alone) != is_alone;
        let (ends, members) = (permit.lease.ends(), one.members.clone());
        if before == until
            && !is_news
            && members.iter().all(|slot| self.routers[*slot].instance.lacks_lease() == until.is_none())
        {
            return false;
        }
        for slot in &members {
            let router = &mut self.routers[*slot];
            router.instance.permit(until.is_some());
            router.instance.go_without_the_store(is_alone);
            if until.is_some() {
                out.push(Action::Expire(router.id, ends));
            }
            self.reschedule(*slot);
        }
        if until.is_some() && before.is_some() {
            return false;
        }
        for slot in &members {
            self.order_alone(*slot, out, |instance, orders| match until {
                Some(_) if is_elected => instance.claim(now, orders),
                Some(_) => {}
                None => instance.leave_for_want_of_a_lease(now, orders),
            });
        }
        members.first().into_iter().for_each(|slot| self.tell_group(*slot, out));
        true
    }

    /// Whether an instance may be master only by a lease.
    pub(super) fn needs_lease(&self, slot: usize) -> bool {
        self.takeovers.list.iter().any(|one| one.permit.is_some() && one.members.contains(&slot))
    }

    /// Whether nobody else could have what these members serve, as far as this node knows: the store does not answer, and is
    /// not done without.
    pub(super) fn is_bound_to(&self, members: &[usize]) -> bool {
        let theirs =
            self.takeovers.list.iter().filter(|one| members.iter().any(|slot| one.members.contains(slot)));
        theirs.filter_map(|one| one.permit.as_ref()).any(|permit| {
            permit.store.on_loss == StoreLoss::Keep && (permit.lease.is_alone() || permit.lease.is_silent())
        })
    }

    /// Why the lease of an instance that would be master is not here, and since when.
    pub fn lacks(&self, slot: usize) -> Option<(Instant, &Obstacle)> {
        let one = self.takeovers.list.iter().find(|one| one.members.contains(&slot))?;
        one.permit.as_ref()?.lease.obstacle()
    }
}

/// A number that no lease has had: no two nodes have the same address, and none takes two leases in one nanosecond. The store
/// takes positive ones.
pub(super) fn fresh(parts: &[&[u8]]) -> LeaseId {
    let hash = stable_hash(parts.concat());
    LeaseId((hash >> 1).max(1))
}
