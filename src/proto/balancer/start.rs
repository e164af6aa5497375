//! Load balancer startup. Every virtual server is put into the IPVS table first, and notifications are sent
//! afterwards. If the table already has a virtual server, the state of its real servers is recovered from
//! there.

use vrrpd_model::units::Instant;

use super::Action;
use super::check::InitialState;
use super::factory::CheckFactory;
use super::plan::{FullPlan, Member, Plan, RealPlans};
use super::pool::{Pool, QuorumChange, Real};
use super::table::Table;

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
    quorum: Option<QuorumChange>,
}

impl Start {
    /// Creates the virtual servers and puts them into the IPVS table. `is_daemon_start` is false after a
    /// restart of the checker process.
    pub(super) fn begin(
        now: Instant,
        plans: Vec<FullPlan>,
        is_daemon_start: bool,
        factory: &mut CheckFactory,
        table: &mut Table,
        out: &mut Vec<Action>,
    ) -> (Self, Vec<Pool>) {
        // Decided before the table changes: two virtual servers can share a kernel service.
        let inherits: Vec<bool> =
            plans.iter().map(|plan| can_inherit(plan, table, is_daemon_start)).collect();
        let mut pools = Vec::with_capacity(plans.len());
        let mut reports = Vec::with_capacity(plans.len());
        for (index, (plan, reals)) in plans.into_iter().enumerate() {
            let is_resumed = inherits[index] && !is_daemon_start;
            let mut pool = Pool::new(factory.new_id(), index, plan, Vec::new());
            let quorum = if inherits[index] {
                let has_sorry = inherit(&mut pool, reals, factory, table);
                if is_resumed { pool.resume(has_sorry) } else { pool.begin_over_table(has_sorry) }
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
            reports.push(InitialReport { is_resumed, quorum });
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
        for (pool, report) in pools.iter_mut().zip(&self.reports) {
            if !report.is_resumed {
                for index in 0..pool.reals.len() {
                    pool.notify_initial_state(index, out);
                }
            }
            if let Some(change) = report.quorum {
                pool.notify_quorum(change, out);
            }
        }
    }
}

/// Whether the state of this virtual server can be recovered from the IPVS table.
///
/// At daemon startup the table may have been restored from an outdated copy, so it is used only if a
/// configured server receives traffic.
fn can_inherit((plan, reals): &FullPlan, table: &Table, is_daemon_start: bool) -> bool {
    if !is_daemon_start {
        return plan.services.iter().any(|service| table.has(service));
    }
    let mut members = reals.iter().map(|(real, _)| &real.member).chain(&plan.sorry);
    members.any(|member| weight_in(table, plan, member).is_some_and(|weight| weight > 0))
}

/// Fills `pool` with its real servers in the state that the IPVS table shows. Returns whether the sorry
/// server is active.
fn inherit(pool: &mut Pool, reals: RealPlans, factory: &mut CheckFactory, table: &Table) -> bool {
    let weights: Vec<Option<u32>> =
        reals.iter().map(|(real, _)| weight_in(table, &pool.plan, &real.member)).collect();
    let sorry_weight = pool.plan.sorry.as_ref().and_then(|sorry| weight_in(table, &pool.plan, sorry));
    // A real server that is also the sorry server, and is alone in the table, counts as the sorry server.
    let active_reals = weights.iter().flatten().filter(|weight| **weight > 0).count();
    let is_sorry = sorry_weight.is_some_and(|weight| weight > 0) && active_reals <= 1;
    for ((plan, checks), weight) in reals.into_iter().zip(weights) {
        let weight = weight.filter(|_| !is_sorry || plan.is_drained());
        // A server that the previous checker process had taken out as failed must pass its checks first.
        let is_inhibited =
            plan.member.inhibit && weight == Some(0) && plan.weight() > 0 && !plan.is_drained();
        let weight = weight.filter(|_| !is_inhibited);
        let initial = if weight.is_some() { InitialState::Up } else { InitialState::Down };
        pool.reals.push(Real::inherited(plan, factory.new_checks(checks, initial), weight));
    }
    is_sorry
}

/// Returns a real or sorry server's highest weight among the IPVS services of its virtual server; `None` if
/// it is in none of them.
fn weight_in(table: &Table, plan: &Plan, member: &Member) -> Option<u32> {
    let destination = |service| table.destination(service, member.destination_in(service));
    plan.services.iter().filter_map(destination).map(|settings| settings.weight).max()
}
