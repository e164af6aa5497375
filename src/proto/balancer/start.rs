//! The start of a balancer: every virtual server is put into the table first, and reported afterwards.

use vrrpd_model::units::Instant;

use super::Action;
use super::balancer::Balancer;
use super::check::Birth;
use super::history::Cause;
use super::plan::Whole;
use super::pool::{Pool, QuorumChange, Real, settle};

/// The pending notifications of a start.
#[derive(Debug)]
pub(super) struct Start {
    pub(super) since: Instant,
    /// One for each virtual server.
    reports: Vec<InitialReport>,
}

/// The pending notifications for one virtual server.
#[derive(Debug)]
struct InitialReport {
    /// An earlier checker process of this daemon has already reported it.
    is_resumed: bool,
    quorum: Option<QuorumChange>,
}

impl Balancer {
    pub(super) fn start(&mut self, now: Instant, plans: Vec<Whole>, out: &mut Vec<Action>) {
        // Decided before the table changes: two virtual servers can share a kernel service.
        let inherits: Vec<bool> = plans.iter().map(|whole| self.can_inherit(whole)).collect();
        let mut reports = Vec::with_capacity(plans.len());
        for (place, (plan, reals)) in plans.into_iter().enumerate() {
            let is_resumed = inherits[place] && !self.is_daemon_start;
            let mut pool = Pool::new(self.new_id(), place, plan, Vec::new());
            let quorum = if inherits[place] {
                let has_sorry = self.inherit(&mut pool, reals);
                if is_resumed { pool.resume(has_sorry) } else { pool.begin_over_table(has_sorry) }
            } else {
                let new = |(plan, checks): (_, Vec<_>)| {
                    let checks = checks.into_iter().map(|check| self.new_check(check, Birth::OnTrial));
                    Real::new(plan, checks.collect())
                };
                pool.reals = reals.into_iter().map(new).collect();
                pool.begin_quorum(false)
            };
            pool.ask_all(&mut self.table);
            settle(&mut self.table, out);
            // This only records the initial state; it is not a transition.
            pool.look_back(now, 0..pool.reals.len(), Cause::Check, 1, out);
            reports.push(InitialReport { is_resumed, quorum });
            self.pools.push(pool);
        }
        self.to_tell = Some(Start { since: now, reports });
    }

    /// Logs the initial state and sends its notifications.
    pub(super) fn tell_start(&mut self, start: &Start, out: &mut Vec<Action>) {
        for (pool, report) in self.pools.iter().zip(&start.reports) {
            if let (false, Some(change)) = (report.is_resumed, report.quorum) {
                pool.log_quorum(change);
            }
        }
        for (pool, report) in self.pools.iter_mut().zip(&start.reports) {
            if !report.is_resumed {
                (0..pool.reals.len()).for_each(|place| pool.tell_arrival(place, out));
            }
            if let Some(change) = report.quorum {
                pool.tell_quorum(change, out);
            }
        }
    }
}
