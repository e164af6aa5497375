//! Recovers the state of real servers from an existing IPVS table.

use super::balancer::Balancer;
use super::check::Birth;
use super::check_plan::CheckPlan;
use super::plan::{Member, Plan, RealPlan, Whole};
use super::pool::{Pool, Real};

impl Balancer {
    /// Whether the table shows the state of this virtual server.
    ///
    /// At daemon start the table may be a restored, outdated one. It is used only if a configured server receives traffic.
    pub(super) fn can_inherit(&self, (plan, reals): &Whole) -> bool {
        if !self.is_daemon_start {
            return plan.services.iter().any(|service| self.table.has(service));
        }
        let mut members = reals.iter().map(|(real, _)| &real.member).chain(&plan.sorry);
        members.any(|member| self.weight_left(plan, member).is_some_and(|weight| weight > 0))
    }

    /// Fills `pool` with its real servers in the state that the table shows. Returns whether the sorry server is active.
    pub(super) fn inherit(&mut self, pool: &mut Pool, reals: Vec<(RealPlan, Vec<CheckPlan>)>) -> bool {
        let left: Vec<Option<u32>> =
            reals.iter().map(|(real, _)| self.weight_left(&pool.plan, &real.member)).collect();
        let sorry = pool.plan.sorry.as_ref();
        let has_sorry =
            sorry.and_then(|sorry| self.weight_left(&pool.plan, sorry)).is_some_and(|weight| weight > 0);
        // One that is the sorry server too, and is there alone, is there as that.
        let others = left.iter().filter(|weight| weight.is_some_and(|weight| weight > 0)).count();
        let is_sorry = has_sorry && others <= 1;
        for ((plan, checks), left) in reals.into_iter().zip(left) {
            let left = left.filter(|_| !is_sorry || plan.is_drained());
            let real = self.inherited_real(plan, checks, left);
            pool.reals.push(real);
        }
        is_sorry
    }

    /// The greatest weight of a server in the services of `plan`; `None` when it is in none of them.
    fn weight_left(&self, plan: &Plan, member: &Member) -> Option<u32> {
        plan.services.iter().filter_map(|service| self.table.weight(service, &member.within(service))).max()
    }

    /// One that the predecessor had taken out, or given weight 0, must pass its checks.
    fn inherited_real(&mut self, plan: RealPlan, checks: Vec<CheckPlan>, left: Option<u32>) -> Real {
        let is_inhibited = plan.member.inhibit && left == Some(0) && plan.weight() > 0 && !plan.is_drained();
        let left = left.filter(|_| !is_inhibited);
        let birth = if left.is_some() { Birth::Trusted } else { Birth::Fallen };
        let checks = checks.into_iter().map(|check| self.new_check(check, birth)).collect();
        let mut real = Real::new(plan, checks);
        real.is_known = true;
        let weight = real.weight;
        let dynamic = real.checks.iter_mut().find(|check| check.is_dynamic());
        if let (Some(left), Some(check)) = (left.filter(|left| *left != weight), dynamic) {
            // What its program said last, until it says something again.
            check.assume_weight(left);
            real.weight = real.weighs();
        }
        real
    }
}
