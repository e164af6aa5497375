//! Reloads the load balancer. Servers that are in both the old and the new configuration keep their traffic,
//! connections and health check results.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use tracing::info;
use vrrpd_model::units::Instant;

use super::check::{Check, InitialState, cancel};
use super::check_plan::CheckPlan;
use super::factory::CheckFactory;
use super::names::Key;
use super::notifications::Notifications;
use super::plan::{FullPlan, Plan, RealPlan};
use super::pool::{Pool, Real};
use super::table::Table;
use super::{Action, NotifiedUpdate, ServiceId};

/// The state that a virtual server inherits in a reload from other virtual servers that had the same IPVS
/// service, for example before a `virtual_server_group` was renamed.
#[derive(Default)]
struct Inherited {
    had_quorum: bool,
    /// The health check state that each real server keeps across a reload, by the server's index in the new
    /// configuration.
    reals: HashMap<usize, InheritedChecks>,
}

/// For one real server in a reload: the initial state for newly added health checks, and its previous health checks.
type InheritedChecks = (InitialState, Vec<Check>);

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

/// A load balancer reload in progress. The IPVS table changes in a single step, so that an entry that stays
/// is never removed in between. Notifications are sent afterwards.
pub(super) struct Reload<'b> {
    now: Instant,
    factory: &'b mut CheckFactory,
    table: &'b mut Table,
    notifications: Notifications,
    /// The real server and quorum state changes to publish and record after the reload's notifications.
    transitions: Vec<Action>,
    out: &'b mut Vec<Action>,
}

impl<'b> Reload<'b> {
    pub(super) fn new(
        now: Instant,
        factory: &'b mut CheckFactory,
        table: &'b mut Table,
        out: &'b mut Vec<Action>,
    ) -> Self {
        Self { now, factory, table, notifications: Notifications::default(), transitions: Vec::new(), out }
    }

    /// Replaces the running virtual servers `old` with the newly configured `plans`.
    pub(super) fn replace_all(mut self, old: Vec<Pool>, plans: Vec<FullPlan>) -> Vec<Pool> {
        for pool in old.iter().rev() {
            pool.withdraw(self.table);
        }
        let old_plans: Vec<&Plan> = old.iter().map(|pool| &pool.plan).collect();
        let new_plans: Vec<&Plan> = plans.iter().map(|(plan, _)| plan).collect();
        let matches = predecessors(&old_plans, &new_plans);
        let inherited = inherit_from_others(&old, &plans, &matches);

        let mut old: Vec<Option<Pool>> = old.into_iter().map(Some).collect();
        let mut rebuilt = Vec::with_capacity(plans.len());
        for (index, (plan, inherited)) in plans.into_iter().zip(inherited).enumerate() {
            let previous = matches[index].and_then(|old_index| old[old_index].take());
            rebuilt.push(self.rebuild(index, plan, previous, inherited));
        }
        for mut pool in old.into_iter().flatten() {
            info!("Removing Virtual Server {}", pool.plan.name);
            cancel(pool.checks(), self.out);
            self.notifications.record_removed(&pool.reals);
            pool.end("Removing", true, self.notifications.of_state(false));
        }
        self.transitions.push(Action::Record(NotifiedUpdate::Clear));
        let count = rebuilt.len();
        let pools = rebuilt.into_iter().map(|rebuilt| self.activate(rebuilt, count)).collect();
        self.finish();
        pools
    }

    /// Applies a partial reload: replaces only the virtual servers at the indices in `changed`. Each must keep its
    /// index and its IPVS service.
    pub(super) fn replace_some(mut self, old: Vec<Pool>, changed: Vec<(usize, FullPlan)>) -> Vec<Pool> {
        let count = old.len();
        let mut pools: Vec<Option<Pool>> = old.into_iter().map(Some).collect();
        let mut rebuilt = Vec::new();
        for (index, plan) in changed {
            let previous = pools[index].take().inspect(|previous| previous.withdraw(self.table));
            rebuilt.push((index, self.rebuild(index, plan, previous, Inherited::default())));
        }
        for (index, rebuilt) in rebuilt {
            pools[index] = Some(self.activate(rebuilt, count));
        }
        self.finish();
        pools.into_iter().flatten().collect()
    }

    /// Evaluates the state of a reloaded virtual server and adds its entries to the desired IPVS table.
    fn activate(&mut self, rebuilt: Rebuilt, pool_count: usize) -> Pool {
        let mut pool = rebuilt.evaluate(&mut self.notifications);
        pool.claim_all(self.table);
        pool.record_states(self.now, pool_count, &mut self.transitions);
        pool.record_notified(&mut self.transitions);
        pool
    }

    fn finish(mut self) {
        self.table.emit_changes(self.out);
        self.notifications.emit(self.out);
        self.out.append(&mut self.transitions);
    }

    /// Builds a virtual server from its new configuration and its previous state, and sends notifications for
    /// its removed real servers.
    fn rebuild(
        &mut self,
        pool_index: usize,
        (plan, real_plans): FullPlan,
        mut previous: Option<Pool>,
        mut inherited: Inherited,
    ) -> Rebuilt {
        let mut old_reals: Vec<Option<Real>> = Vec::new();
        let mut old_indices = HashMap::new();
        let mut is_renamed = false;
        if let Some(previous) = &mut previous {
            is_renamed = previous.plan.name != plan.name || previous.plan.protocol != plan.protocol;
            if is_renamed {
                self.notifications.record_old_names(previous);
            }
            for (index, real) in previous.reals.drain(..).enumerate() {
                old_indices.insert(real.plan.member.key(), index);
                old_reals.push(Some(real));
            }
        }
        let mut reals = Vec::with_capacity(real_plans.len());
        let mut added = Vec::with_capacity(real_plans.len());
        for (index, (plan, checks)) in real_plans.into_iter().enumerate() {
            let old_index = old_indices.get(&plan.member.key());
            let kept = old_index.and_then(|old_index| old_reals[*old_index].take());
            added.push(kept.is_none());
            reals.push(match kept {
                Some(real) => self.kept_real(real, plan, checks),
                None => self.added_real(plan, checks, inherited.reals.remove(&index)),
            });
        }
        let Some(mut pool) = previous else {
            let pool = Pool::new(self.factory.new_id(), pool_index, plan, reals);
            return Rebuilt { pool, origin: Origin::New { had_quorum: inherited.had_quorum }, added };
        };
        // Removed real servers are reported under the previous name.
        pool.reals = old_reals.into_iter().flatten().collect();
        cancel(pool.checks(), self.out);
        self.notifications.record_removed(&pool.reals);
        for removed in 0..pool.reals.len() {
            info!("service {} no longer exist", pool.reals[removed].plan.member.name());
            pool.end_real(removed, "Removing", true, self.notifications.of_state(false));
        }
        pool.index = pool_index;
        pool.plan = plan;
        pool.reals = reals;
        Rebuilt { pool, origin: Origin::Kept { is_renamed }, added }
    }

    fn kept_real(&mut self, mut real: Real, plan: RealPlan, checks: Vec<CheckPlan>) -> Real {
        real.checks = self.carry_checks((real.state_for_new_checks(), real.checks), checks);
        real.plan = plan;
        real
    }

    fn added_real(&mut self, plan: RealPlan, checks: Vec<CheckPlan>, old: Option<InheritedChecks>) -> Real {
        let (initial, mut copies) = old.unwrap_or((InitialState::Added, Vec::new()));
        for copy in &mut copies {
            // The original check may still exist, and a probe in progress belongs to it.
            copy.id.0 = self.factory.new_id();
            copy.suspend();
        }
        Real::new(plan, self.carry_checks((initial, copies), checks))
    }

    /// Creates the health checks configured in `plans`. A check that tests the same thing as a check in
    /// `old` keeps that check's state.
    fn carry_checks(&mut self, (initial, mut old): InheritedChecks, plans: Vec<CheckPlan>) -> Vec<Check> {
        let mut checks = Vec::with_capacity(plans.len());
        for plan in plans {
            let same = old.iter().position(|check| check.plan.subject.is_same(&plan.subject));
            checks.push(match same {
                Some(same) => {
                    let mut check = old.remove(same);
                    check.reconfigure(plan);
                    check
                }
                None => {
                    self.factory.succeeded_commands().inherit(&plan, &old);
                    self.factory.new_check(plan, initial)
                }
            });
        }
        cancel(old.iter(), self.out);
        checks
    }
}

impl Rebuilt {
    /// Evaluates the real servers and the quorum of a reloaded virtual server. All servers that the reload
    /// removes must already be recorded in `notifications`.
    fn evaluate(self, notifications: &mut Notifications) -> Pool {
        let Self { mut pool, origin, added } = self;
        for (index, is_added) in added.into_iter().enumerate() {
            let mut has_changed = false;
            if is_added {
                if notifications.replaces_removed(&pool.reals[index]) {
                    pool.reals[index].require_up_report();
                }
                pool.notify_initial_state(index, notifications.of_state(true));
            } else {
                pool.update_weight(index);
                has_changed = pool.update_state(index);
            }
            if has_changed || pool.reals[index].is_up_report_due() {
                pool.notify_real(index, notifications.of_state(pool.reals[index].passes()));
            }
        }
        let change = match origin {
            Origin::New { had_quorum } => {
                pool.begin_quorum(had_quorum).inspect(|change| pool.log_quorum(*change))
            }
            Origin::Kept { .. } => pool.assess(),
        };
        if let Some(change) = change {
            pool.notify_quorum(change, notifications.of_state(pool.has_quorum()));
        }
        if matches!(origin, Origin::Kept { is_renamed: true }) {
            notifications.record_new_names(&pool);
        }
        pool
    }
}

/// Returns, for each new virtual server in a reload, the state that it inherits from old virtual servers with which it
/// shares an IPVS service. Its own previous version, given in `matches`, is not considered.
fn inherit_from_others(old: &[Pool], plans: &[FullPlan], matches: &[Option<usize>]) -> Vec<Inherited> {
    let mut owners: FxHashMap<ServiceId, usize> = FxHashMap::default();
    for (index, pool) in old.iter().enumerate() {
        owners.extend(pool.plan.services.iter().map(|service| (*service, index)));
    }
    let inherit = |((plan, reals), predecessor): (&FullPlan, &Option<usize>)| {
        let mut inherited = Inherited::default();
        let mut visited = Vec::from_iter(*predecessor);
        for service in &plan.services {
            let Some(owner) = owners.get(service).filter(|owner| !visited.contains(owner)) else { continue };
            visited.push(*owner);
            let owner = &old[*owner];
            inherited.had_quorum |= owner.has_quorum();
            let destinations: HashMap<_, &Real> =
                owner.reals.iter().map(|real| (real.plan.member.destination_in(service), real)).collect();
            for (index, (real, _)) in reals.iter().enumerate() {
                if let Some(real) = destinations.get(&real.member.destination_in(service)) {
                    // `FILE_CHECK` and `BFD_CHECK` get their state from their file or session instead.
                    let probed = real.checks.iter().filter(|check| check.has_probes());
                    let copy = || (real.state_for_new_checks(), probed.cloned().collect());
                    inherited.reals.entry(index).or_insert_with(copy);
                }
            }
        }
        inherited
    };
    plans.iter().zip(matches).map(inherit).collect()
}

/// For each virtual server in `new`, returns the index of the same virtual server in `old`.
///
/// A fwmark or a group can be used once per family and protocol, so both are part of the identity. The
/// position in the configuration only decides between exact duplicates.
fn predecessors(old: &[&Plan], new: &[&Plan]) -> Vec<Option<usize>> {
    let mut unmatched: HashMap<Key, Vec<usize>> = HashMap::with_capacity(old.len());
    for (index, plan) in old.iter().enumerate() {
        unmatched.entry(without_position(&plan.key)).or_default().push(index);
    }
    let mut found = vec![None; new.len()];
    let has_same_identity: fn(&Plan, &Plan) -> bool = |old, new| old.identity() == new.identity();
    for is_match in [has_same_identity, is_same_edited_group] {
        for (plan, found) in new.iter().zip(&mut found).filter(|(_, found)| found.is_none()) {
            let Some(candidates) = unmatched.get_mut(&without_position(&plan.key)) else { continue };
            let position = candidates.iter().position(|index| is_match(old[*index], plan));
            *found = position.map(|position| candidates.remove(position));
        }
    }
    found
}

fn without_position(key: &Key) -> Key {
    match key {
        Key::Group(name, _) => Key::Group(name.clone(), 0),
        Key::Address(..) | Key::Fwmark(_) => key.clone(),
    }
}

/// Whether `old` and `new` are the same virtual server before and after an edit of its `virtual_server_group`. They
/// must share an address family, and their protocols must be equal if both have one.
fn is_same_edited_group(old: &Plan, new: &Plan) -> bool {
    let ((old_protocol, old_families), (new_protocol, new_families)) = (old.identity(), new.identity());
    let shares_family = old_families.into_iter().zip(new_families).any(|(old, new)| old && new);
    shares_family && old_protocol.zip(new_protocol).is_none_or(|(old, new)| old == new)
}
