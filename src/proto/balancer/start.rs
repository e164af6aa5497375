//! Load balancer startup. Every virtual server is put into the IPVS table first, and notifications are sent
//! afterwards. If the table already has a virtual server, the state of its real servers is recovered from
//! there. A replacement checker process notifies only what differs from the last notifications.

use vrrpd_model::units::Instant;

use super::check::{Check, InitialState};
use super::check_plan::CheckPlan;
use super::factory::CheckFactory;
use super::plan::{FullPlan, Member, Plan, RealPlan, RealPlans};
use super::pool::{Pool, QuorumChange, Real};
use super::table::Table;
use super::{Action, Notified, NotifiedServer, NotifiedUpdate};

/// The load balancer's startup notifications, which are delayed until the IPVS table is filled.
#[derive(Debug)]
pub(super) struct Start {
    since: Instant,
    /// The pending startup notifications of each virtual server.
    reports: Vec<InitialReport>,
}

/// The pending startup notifications of one virtual server.
#[derive(Debug)]
struct InitialReport {
    /// An earlier checker process of this daemon has already sent the virtual server's startup notifications.
    is_resumed: bool,
    /// The indices of the real servers whose state is not the one that the earlier process notified.
    changed: Vec<usize>,
    quorum: Option<QuorumChange>,
}

impl Start {
    /// Creates the virtual servers and puts them into the IPVS table. `notified` is `None` if an earlier checker
    /// process has kept no record of its notifications.
    pub(super) fn begin(
        now: Instant,
        plans: Vec<FullPlan>,
        notified: Option<Notified>,
        factory: &mut CheckFactory,
        table: &mut Table,
        out: &mut Vec<Action>,
    ) -> (Self, Vec<Pool>) {
        let is_recorded = notified.is_some();
        let records = notified.unwrap_or_default().into_matches(&plans);
        // Decided before the table changes: two virtual servers can share a kernel service.
        let inherits: Vec<bool> = plans
            .iter()
            .map(|plan| if is_recorded { gets_traffic(plan, table) } else { is_in(table, &plan.0) })
            .collect();
        let mut pools = Vec::with_capacity(plans.len());
        let mut reports = Vec::with_capacity(plans.len());
        for (index, ((plan, reals), record)) in plans.into_iter().zip(records).enumerate() {
            let (id, record) = record.unzip();
            let is_resumed = record.is_some() || (inherits[index] && !is_recorded);
            let mut pool = Pool::new(id.unwrap_or_else(|| factory.new_id()), index, plan, Vec::new());
            let mut changed = Vec::new();
            let quorum = if is_resumed {
                let previous = inherit(&mut pool, reals, record.as_ref(), factory, table);
                changed = previous.changed;
                pool.resume(previous.quorum)
            } else if inherits[index] {
                let previous = inherit(&mut pool, reals, None, factory, table);
                pool.begin_over_table(previous.has_sorry)
            } else {
                let new =
                    |(plan, checks)| Real::new(plan, factory.new_checks(checks, InitialState::Provisional));
                pool.reals = reals.into_iter().map(new).collect();
                pool.begin_quorum(false)
            };
            pool.claim_all(table);
            table.emit_changes(out);
            // This only records the initial state; it is not a transition.
            pool.record_states(now, inherits.len(), out);
            reports.push(InitialReport { is_resumed, changed, quorum });
            pools.push(pool);
        }
        (Self { since: now, reports }, pools)
    }

    /// Returns when the load balancer started. Its startup notifications are due from then on.
    pub(super) fn since(&self) -> Instant {
        self.since
    }

    /// Logs the initial state of the virtual servers and sends their notifications.
    pub(super) fn report(self, pools: &mut [Pool], out: &mut Vec<Action>) {
        for (pool, report) in pools.iter().zip(&self.reports) {
            if let (false, Some(change)) = (report.is_resumed, report.quorum) {
                pool.log_quorum(change);
            }
        }
        out.push(Action::Record(NotifiedUpdate::Clear));
        for (pool, report) in pools.iter_mut().zip(self.reports) {
            for index in report.changed {
                pool.notify_real(index, out);
            }
            if !report.is_resumed {
                for index in 0..pool.reals.len() {
                    pool.notify_initial_state(index, out);
                }
            }
            if let Some(change) = report.quorum {
                pool.notify_quorum(change, out);
            }
            pool.record_notified(out);
        }
    }
}

fn is_in(table: &Table, plan: &Plan) -> bool {
    plan.services.iter().any(|service| table.has(service))
}

/// Whether a configured server receives traffic. At daemon startup the IPVS table is used only then, because it may have
/// been restored from an outdated copy.
fn gets_traffic((plan, reals): &FullPlan, table: &Table) -> bool {
    let mut members = reals.iter().map(|(real, _)| &real.member).chain(&plan.sorry);
    members.any(|member| weight_in(table, plan, member).is_some_and(|weight| weight > 0))
}

/// The state in which an earlier process has left a virtual server.
struct Previous {
    /// The sorry server was active.
    has_sorry: bool,
    /// Whether the quorum was met; `None` if that is unknown or has not been notified.
    quorum: Option<bool>,
    /// The indices of the real servers whose state has changed since.
    changed: Vec<usize>,
}

/// Fills `pool` with its real servers in the state that `record` and the IPVS table show.
fn inherit(
    pool: &mut Pool,
    reals: RealPlans,
    record: Option<&NotifiedServer>,
    factory: &mut CheckFactory,
    table: &Table,
) -> Previous {
    let weights: Vec<Option<u32>> =
        reals.iter().map(|(real, _)| weight_in(table, &pool.plan, &real.member)).collect();
    let total_weight = weights.iter().flatten().copied().map(u64::from).sum();
    let has_sorry = was_sorry_active(&pool.plan, &weights, record, table);
    let recovery =
        Recovery { record, has_sorry, table_lists_healthy: !has_sorry && is_in(table, &pool.plan) };

    let mut changed = Vec::new();
    for (index, (plan, checks)) in reals.into_iter().enumerate() {
        let recovered = recovery.recover(plan, checks, weights[index], factory);
        if recovered.has_changed {
            changed.push(index);
        }
        pool.reals.push(recovered.real);
    }

    let quorum = match record {
        Some(record) => record.quorum(),
        None if pool.plan.sorry.is_some() => Some(!has_sorry),
        None => pool.quorum_at(total_weight),
    };
    Previous { has_sorry, quorum, changed }
}

/// Whether an earlier process has left the sorry server active. `weights` are those of the real servers in `table`.
fn was_sorry_active(
    plan: &Plan,
    weights: &[Option<u32>],
    record: Option<&NotifiedServer>,
    table: &Table,
) -> bool {
    let Some(sorry) = &plan.sorry else { return false };
    if let Some(had_quorum) = record.and_then(NotifiedServer::quorum) {
        return !had_quorum;
    }

    // A real server that is also the sorry server, and is alone in the table, counts as the sorry server.
    let active_reals = weights.iter().flatten().filter(|weight| **weight > 0).count();
    weight_in(table, plan, sorry).is_some_and(|weight| weight > 0) && active_reals <= 1
}

/// The facts about a virtual server from which the state of its real servers is recovered.
struct Recovery<'a> {
    /// The last notifications of the earlier process, if it has recorded them.
    record: Option<&'a NotifiedServer>,
    /// The sorry server was active.
    has_sorry: bool,
    /// The IPVS table contains every healthy real server, so an absent one was down.
    table_lists_healthy: bool,
}

struct RecoveredReal {
    real: Real,
    /// The real server's state is not the one that the earlier process notified.
    has_changed: bool,
}

impl Recovery<'_> {
    /// Creates a real server in the state in which the earlier process has left it.
    fn recover(
        &self,
        plan: RealPlan,
        checks: Vec<CheckPlan>,
        table_weight: Option<u32>,
        factory: &mut CheckFactory,
    ) -> RecoveredReal {
        let table_weight = if self.has_sorry && !plan.is_drained() { None } else { table_weight };
        let notified_up = self.record.and_then(|record| record.real(&plan.member));
        let is_up = self.was_up(&plan, table_weight, notified_up);

        let mut checks =
            factory.new_checks(checks, if is_up { InitialState::Up } else { InitialState::Down });
        if notified_up.is_some() {
            checks.iter_mut().for_each(Check::mark_resumed);
        }

        let weight = if !is_up {
            None
        } else if self.has_sorry {
            // The table has no `misc_dynamic` weights while the sorry server is active, and a guess could gain the
            // quorum.
            Some(table_weight.unwrap_or(0))
        } else {
            table_weight
        };
        let is_reported = self.record.is_none() || notified_up.is_some();
        let real = Real::inherited(plan, checks, weight, is_reported);

        let has_changed =
            self.is_previous_state_known(&real) && real.passes() != notified_up.unwrap_or(is_up);
        RecoveredReal { real, has_changed }
    }

    fn was_up(&self, plan: &RealPlan, table_weight: Option<u32>, notified_up: Option<bool>) -> bool {
        if let Some(is_up) = notified_up {
            // The table changes before the record does.
            let was_removed = self.table_lists_healthy && table_weight.is_none();
            return is_up && !was_removed;
        }

        // A server that the previous checker process had taken out as failed must pass its checks first.
        let is_inhibited =
            plan.member.inhibit && table_weight == Some(0) && plan.weight() > 0 && !plan.is_drained();
        table_weight.is_some() && !is_inhibited
    }

    fn is_previous_state_known(&self, real: &Real) -> bool {
        // In the table, a healthy server with weight 0 looks like an inhibited one.
        let is_ambiguous = real.plan.member.inhibit && real.weight() == 0;
        self.record.is_some() || (self.table_lists_healthy && !is_ambiguous)
    }
}

/// Returns a real or sorry server's highest weight among the IPVS services of its virtual server; `None` if
/// it is in none of them.
fn weight_in(table: &Table, plan: &Plan, member: &Member) -> Option<u32> {
    let destination = |service| table.destination(service, member.destination_in(service));
    plan.services.iter().filter_map(destination).map(|settings| settings.weight).max()
}
