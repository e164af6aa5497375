//! A snapshot of the balancer's state, for keepalived's dump files.

use std::collections::HashMap;

use super::{Pool, Real};
use crate::balancer::CheckSnapshot;

/// The state of all virtual servers at one time, in configuration order.
#[derive(Clone, Debug, Default)]
pub struct BalancerSnapshot {
    /// The virtual servers; empty before the first [`Event::Due`](crate::balancer::Event::Due).
    pub servers: Vec<VirtualServerSnapshot>,
    /// The value of each tracked file that has been read, by path.
    pub file_values: HashMap<String, i32>,
}

impl BalancerSnapshot {
    pub(in crate::balancer) fn new(pools: &[Pool], file_values: &HashMap<String, i32>) -> Self {
        Self { servers: pools.iter().map(of_pool).collect(), file_values: file_values.clone() }
    }
}

/// The state of a virtual server, for dump files.
#[derive(Clone, Debug)]
pub struct VirtualServerSnapshot {
    /// The virtual server's name in keepalived's log format.
    pub name: String,
    pub has_quorum: bool,
    /// The health checks are suspended by `ha_suspend`.
    pub is_suspended: bool,
    /// Quorum changes are reported by email.
    pub smtp_alert: bool,
    /// The log name of the sorry server, and whether it is in the IPVS table.
    pub sorry: Option<(String, bool)>,
    pub reals: Vec<RealServerSnapshot>,
}

/// The state of a real server, for dump files.
#[derive(Clone, Debug)]
pub struct RealServerSnapshot {
    /// The real server's name in keepalived's log format.
    pub name: String,
    /// All health checks of the real server are up.
    pub is_alive: bool,
    /// The real server is in the IPVS table, possibly with weight 0.
    pub is_listed: bool,
    /// The configured weight plus the adjustments of the health checks.
    pub weight: u32,
    /// State changes of the real server are reported by email.
    pub smtp_alert: bool,
    pub checks: Vec<CheckSnapshot>,
}

fn of_pool(pool: &Pool) -> VirtualServerSnapshot {
    let sorry = pool.plan.sorry.as_ref();
    VirtualServerSnapshot {
        name: pool.plan.name.clone(),
        has_quorum: pool.has_quorum,
        is_suspended: pool.is_suspended,
        smtp_alert: pool.plan.smtp_alert,
        sorry: sorry.map(|sorry| (sorry.name(), pool.sorry_table_weight(sorry).is_some())),
        reals: pool.reals.iter().map(|real| of_real(pool, real)).collect(),
    }
}

fn of_real(pool: &Pool, real: &Real) -> RealServerSnapshot {
    let configured = real.plan.member.weight;
    RealServerSnapshot {
        name: real.plan.member.name(),
        is_alive: real.is_alive,
        is_listed: pool.table_weight(real).is_some(),
        weight: real.weight,
        smtp_alert: real.plan.smtp_alert,
        checks: real.checks.iter().map(|check| check.snapshot(configured)).collect(),
    }
}
