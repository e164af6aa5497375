//! A snapshot of the balancer's state, for keepalived's dump files.

use std::collections::HashMap;
use std::time::Duration;

use vrrpd_model::units::Instant;

use super::check::Check;
use super::check_plan::Subject;
use super::pool::{Pool, Real};
use super::{Outcome, Target};

/// The state of all virtual servers at one time, in configuration order.
#[derive(Clone, Debug, Default)]
pub struct BalancerSnapshot {
    /// The virtual servers; empty before the first [`Event::Due`](super::Event::Due).
    pub servers: Vec<VirtualServerSnapshot>,
    /// The value of each tracked file that has been read, by path.
    pub file_values: HashMap<String, i32>,
}

impl BalancerSnapshot {
    pub(super) fn new(pools: &[Pool], file_values: &HashMap<String, i32>) -> Self {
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

/// The state and the timing settings of a health check, for dump files.
#[derive(Clone, Debug)]
pub struct CheckSnapshot {
    /// The health check has passed, or is assumed to pass until its first result.
    pub is_up: bool,
    /// The health check has had at least one result.
    pub has_run: bool,
    /// The amount that the health check adds to the real server's weight.
    pub weight_adjustment: i64,
    pub alpha: bool,
    pub delay_loop: Duration,
    pub warmup: Duration,
    pub retry: u32,
    pub delay_before_retry: Duration,
    pub log_all_failures: bool,
    /// Number of consecutive failed probes.
    pub failures: u32,
    /// Index of the URL that has failed in an `HTTP_GET` or `SSL_GET` check.
    pub failed_url: Option<usize>,
    /// The endpoint that the health check probes. It is unused by `MISC_CHECK`, and `None` for `FILE_CHECK`
    /// and `BFD_CHECK`.
    pub target: Option<Target>,
    /// The start time and result of the last run of a `MISC_CHECK`.
    pub last_run: Option<(Instant, Outcome)>,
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
        checks: real.checks.iter().map(|check| of_check(check, configured)).collect(),
    }
}

fn of_check(check: &Check, configured: u32) -> CheckSnapshot {
    let rhythm = &check.plan.timing;
    let probe = match &check.plan.subject {
        Subject::Probes { probes, .. } => Some(&probes.first),
        Subject::File { .. } | Subject::Session(_) => None,
    };
    let last_run = check.last.as_ref().filter(|_| check.is_misc_check());
    CheckSnapshot {
        is_up: check.is_up,
        has_run: check.has_result,
        weight_adjustment: check.weight_adjustment(configured),
        alpha: rhythm.alpha,
        delay_loop: rhythm.delay_loop,
        warmup: rhythm.warmup,
        retry: rhythm.retry,
        delay_before_retry: rhythm.delay_before_retry,
        log_all_failures: rhythm.log_all_failures,
        failures: check.failures,
        failed_url: (check.failures > 0).then_some(check.step),
        target: probe.map(|probe| probe.target.clone()),
        last_run: last_run.map(|record| (record.began, record.outcome.clone())),
    }
}
