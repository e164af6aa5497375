//! Applies a new configuration. Servers that are in both keep their traffic, connections and check results.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use tracing::info;
use vrrpd_model::config::{Model, VirtualServer};
use vrrpd_model::units::Instant;

use super::balancer::{Balancer, Phase};
use super::check::{Birth, Check};
use super::check_plan::{CheckPlan, Subject};
use super::history::Cause;
use super::matching::predecessors;
use super::notifications::Notifications;
use super::plan::{Plan, RealPlan, Whole, plans, whole};
use super::pool::{Pool, Real, settle};
use super::{Action, ServiceId};

/// State taken from other virtual servers that had the same kernel service, for example before a group was renamed.
#[derive(Default)]
struct Inherited {
    had_quorum: bool,
    /// By index of the new real server: how additional checks start, and copies of the previous checks.
    reals: HashMap<usize, (Birth, Vec<Check>)>,
}

/// A virtual server of the new configuration whose state has not been evaluated or reported yet.
struct Rebuilt {
    pool: Pool,
    origin: Origin,
    /// For each real server, whether it is new in this virtual server.
    added: Vec<bool>,
}

#[derive(Clone, Copy)]
enum Origin {
    New { had_quorum: bool },
    Kept { is_renamed: bool },
}

impl Balancer {
    /// Switches to `model`. The table changes in one step, so that an entry that stays is never removed in between.
    /// Notifications follow.
    pub(super) fn reload(&mut self, now: Instant, model: &Model, out: &mut Vec<Action>) {
        let mut plans = plans(model);
        self.orders.enter(&mut plans);
        self.at_stop = model.global.balancing.at_stop;
        if let Phase::New(waiting, _) = &mut self.phase {
            *waiting = plans;
            return;
        }
        self.reloads = self.reloads.wrapping_add(1);
        let old = std::mem::take(&mut self.pools);
        for pool in old.iter().rev() {
            pool.withdraw(&mut self.table);
        }
        let old_plans: Vec<&Plan> = old.iter().map(|pool| &pool.plan).collect();
        let new_plans: Vec<&Plan> = plans.iter().map(|(plan, _)| plan).collect();
        let matches = predecessors(&old_plans, &new_plans);
        let inherited = inherit_from_others(&old, &plans, &matches);

        let mut notifications = Notifications::default();
        let mut old: Vec<Option<Pool>> = old.into_iter().map(Some).collect();
        let mut rebuilt = Vec::with_capacity(plans.len());
        for (place, (whole, inherited)) in plans.into_iter().zip(inherited).enumerate() {
            let previous = matches[place].and_then(|index| old[index].take());
            rebuilt.push(self.rebuild(place, whole, previous, inherited, &mut notifications, out));
        }
        for mut pool in old.into_iter().flatten() {
            info!("Removing Virtual Server {}", pool.plan.name);
            cancel(pool.reals.iter().flat_map(|real| &real.checks), out);
            notifications.record_removed(&pool.reals);
            pool.end("Removing", true, notifications.of_state(false));
        }
        let count = rebuilt.len();
        let mut turns = Vec::new();
        for rebuilt in rebuilt {
            let mut pool = rebuilt.evaluate(&mut notifications);
            pool.ask_all(&mut self.table);
            pool.look_back(now, 0..pool.reals.len(), Cause::Reload, count, &mut turns);
            self.pools.push(pool);
        }
        settle(&mut self.table, out);
        notifications.emit(out);
        out.append(&mut turns);
        self.index(now, out);
    }

    /// Like [`Self::reload`] when only `servers` differ, and each keeps its identity.
    pub(super) fn reload_some(
        &mut self,
        now: Instant,
        model: &Model,
        servers: &[(usize, VirtualServer)],
        out: &mut Vec<Action>,
    ) {
        self.reloads = self.reloads.wrapping_add(1);
        let places: Vec<usize> = servers.iter().map(|(place, _)| *place).collect();
        let key = |place: usize| match &self.phase {
            Phase::New(waiting, _) => waiting[place].0.key.clone(),
            _ => self.pools[place].plan.key.clone(),
        };
        let mut plans: Vec<Whole> =
            servers.iter().map(|(place, server)| whole(model, server, key(*place))).collect();
        self.orders.enter(&mut plans);
        let changed = places.iter().copied().zip(plans);
        if let Phase::New(waiting, _) = &mut self.phase {
            changed.for_each(|(place, whole)| waiting[place] = whole);
            return;
        }
        let mut notifications = Notifications::default();
        let count = self.pools.len();
        let mut pools: Vec<Option<Pool>> = self.pools.drain(..).map(Some).collect();
        let mut rebuilt = Vec::with_capacity(places.len());
        for (place, whole) in changed {
            let previous = pools[place].take();
            if let Some(previous) = &previous {
                previous.withdraw(&mut self.table);
                self.forget_checks(previous);
            }
            rebuilt.push(self.rebuild(place, whole, previous, Inherited::default(), &mut notifications, out));
        }
        let mut turns = Vec::new();
        for (place, rebuilt) in places.iter().zip(rebuilt) {
            let pool = pools[*place].insert(rebuilt.evaluate(&mut notifications));
            pool.ask_all(&mut self.table);
            pool.look_back(now, 0..pool.reals.len(), Cause::Reload, count, &mut turns);
        }
        self.pools.extend(pools.into_iter().flatten());
        settle(&mut self.table, out);
        notifications.emit(out);
        out.append(&mut turns);
        places.iter().for_each(|place| self.index_pool(now, *place, out));
        self.follow_sessions(now, out);
    }

    /// Builds a virtual server from its plan and its previous state, and reports the real servers that it has lost.
    fn rebuild(
        &mut self,
        place: usize,
        (plan, real_plans): Whole,
        mut previous: Option<Pool>,
        mut inherited: Inherited,
        notifications: &mut Notifications,
        out: &mut Vec<Action>,
    ) -> Rebuilt {
        let mut old_reals: Vec<Option<Real>> = Vec::new();
        let mut old_places = HashMap::new();
        let mut is_renamed = false;
        if let Some(previous) = &mut previous {
            is_renamed = previous.plan.name != plan.name || previous.plan.protocol != plan.protocol;
            if is_renamed {
                notifications.record_old_names(previous);
            }
            for (index, real) in previous.reals.drain(..).enumerate() {
                old_places.insert((real.plan.member.address, real.plan.member.port), index);
                old_reals.push(Some(real));
            }
        }
        let mut reals = Vec::with_capacity(real_plans.len());
        let mut added = Vec::with_capacity(real_plans.len());
        for (index, (plan, checks)) in real_plans.into_iter().enumerate() {
            let old_place = old_places.get(&(plan.member.address, plan.member.port));
            let kept = old_place.and_then(|place| old_reals[*place].take());
            added.push(kept.is_none());
            reals.push(match kept {
                Some(real) => self.kept_real(real, plan, checks, out),
                None => self.added_real(plan, checks, inherited.reals.remove(&index), out),
            });
        }
        let Some(mut pool) = previous else {
            let pool = Pool::new(self.new_id(), place, plan, reals);
            return Rebuilt { pool, origin: Origin::New { had_quorum: inherited.had_quorum }, added };
        };
        // Removed real servers are reported under the previous name.
        pool.reals = old_reals.into_iter().flatten().collect();
        cancel(pool.reals.iter().flat_map(|real| &real.checks), out);
        notifications.record_removed(&pool.reals);
        for removed in 0..pool.reals.len() {
            info!("service {} no longer exist", pool.reals[removed].plan.member.name());
            pool.end_real(removed, "Removing", true, notifications.of_state(false));
        }
        Rebuilt { pool: Pool { place, plan, reals, ..pool }, origin: Origin::Kept { is_renamed }, added }
    }

    fn kept_real(
        &mut self,
        mut real: Real,
        plan: RealPlan,
        checks: Vec<CheckPlan>,
        out: &mut Vec<Action>,
    ) -> Real {
        let birth = real.birth_of_more();
        real.checks = self.carry_checks(real.checks, checks, birth, out);
        real.plan = plan;
        real
    }

    fn added_real(
        &mut self,
        plan: RealPlan,
        checks: Vec<CheckPlan>,
        inherited: Option<(Birth, Vec<Check>)>,
        out: &mut Vec<Action>,
    ) -> Real {
        let (birth, mut copies) = inherited.unwrap_or((Birth::Added, Vec::new()));
        for copy in &mut copies {
            // The original may still exist, and a probe in progress belongs to it.
            copy.id.0 = self.new_id();
            copy.rest();
        }
        Real::new(plan, self.carry_checks(copies, checks, birth, out))
    }

    /// Creates the checks for `plans`. Those with the same subject as one in `previous` continue from its state.
    fn carry_checks(
        &mut self,
        mut previous: Vec<Check>,
        plans: Vec<CheckPlan>,
        birth: Birth,
        out: &mut Vec<Action>,
    ) -> Vec<Check> {
        let mut checks = Vec::with_capacity(plans.len());
        for plan in plans {
            let same = previous.iter().position(|check| check.plan.subject.is_same(&plan.subject));
            checks.push(match same {
                Some(same) => {
                    let mut check = previous.remove(same);
                    check.adopt(plan);
                    check
                }
                None => {
                    self.proven().inherit(&plan, &previous);
                    self.new_check(plan, birth)
                }
            });
        }
        cancel(previous.iter(), out);
        checks
    }
}

impl Rebuilt {
    /// Evaluates the real servers and the quorum. All removals of the reload must already be in `notifications`.
    fn evaluate(self, notifications: &mut Notifications) -> Pool {
        let Self { mut pool, origin, added } = self;
        for (place, is_added) in added.into_iter().enumerate() {
            let mut has_changed = false;
            if is_added {
                if notifications.replaces_removed(&pool.reals[place]) && !pool.reals[place].reports_arrival()
                {
                    pool.reals[place].is_known = false;
                }
                pool.tell_arrival(place, notifications.of_state(true));
            } else {
                pool.note_weight(place);
                has_changed = pool.note_life(place);
            }
            if has_changed || pool.reals[place].is_up_report_due() {
                pool.tell(place, notifications.of_state(pool.reals[place].is_alive));
            }
        }
        let change = match origin {
            Origin::New { had_quorum } => {
                pool.begin_quorum(had_quorum).inspect(|change| pool.log_quorum(*change))
            }
            Origin::Kept { .. } => pool.assess(),
        };
        if let Some(change) = change {
            pool.tell_quorum(change, notifications.of_state(pool.has_quorum));
        }
        if matches!(origin, Origin::Kept { is_renamed: true }) {
            notifications.record_new_names(&pool);
        }
        pool
    }
}

/// For each of `plans`, the state of its kernel services in virtual servers other than its predecessor in `matches`.
fn inherit_from_others(old: &[Pool], plans: &[Whole], matches: &[Option<usize>]) -> Vec<Inherited> {
    let mut owners: FxHashMap<ServiceId, usize> = FxHashMap::default();
    for (index, pool) in old.iter().enumerate() {
        owners.extend(pool.plan.services.iter().map(|service| (*service, index)));
    }
    let inherit = |((plan, reals), predecessor): (&Whole, &Option<usize>)| {
        let mut inherited = Inherited::default();
        let mut visited = Vec::from_iter(*predecessor);
        for service in &plan.services {
            let Some(owner) = owners.get(service).filter(|owner| !visited.contains(owner)) else { continue };
            visited.push(*owner);
            let owner = &old[*owner];
            inherited.had_quorum |= owner.has_quorum;
            let destinations: HashMap<_, &Real> =
                owner.reals.iter().map(|real| (real.plan.member.within(service), real)).collect();
            for (index, (real, _)) in reals.iter().enumerate() {
                if let Some(real) = destinations.get(&real.member.within(service)) {
                    inherited.reals.entry(index).or_insert_with(|| (real.birth_of_more(), copy_probed(real)));
                }
            }
        }
        inherited
    };
    plans.iter().zip(matches).map(inherit).collect()
}

/// Copies the checks that send probes. The others get their state from the tracked file or the BFD session.
fn copy_probed(real: &Real) -> Vec<Check> {
    real.checks.iter().filter(|check| matches!(check.plan.subject, Subject::Looks { .. })).cloned().collect()
}

fn cancel<'c>(checks: impl Iterator<Item = &'c Check>, out: &mut Vec<Action>) {
    let running = checks.filter(|check| check.is_running());
    out.extend(running.map(|check| Action::Cancel(check.id)));
}
