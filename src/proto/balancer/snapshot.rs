//! What readers see of the rules: dumps.

use std::collections::HashMap;
use std::time::Duration;

use vrrpd_model::units::Instant;

use super::check::Check;
use super::check_plan::Subject;
use super::pool::{Pool, Real};
use super::{Balancer, Outcome, Target};

/// The state of everything at one moment, in the order of the configuration that runs.
#[derive(Clone, Debug, Default)]
pub struct Standing {
    /// The virtual servers; none before the first [`Event::Due`](super::Event::Due).
    pub servers: Vec<ServerStanding>,
    /// Number in each tracked file that was read, by its path.
    pub numbers: HashMap<String, i32>,
}

/// How a virtual server is.
#[derive(Clone, Debug)]
pub struct ServerStanding {
    /// As logs have it.
    pub name: String,
    /// Enough real servers are alive.
    pub has_quorum: bool,
    /// Its checks rest (`ha_suspend`).
    pub rests: bool,
    /// Mails tell of its quorum.
    pub mails: bool,
    /// Its sorry server, as logs have it, and whether it stands in the table.
    pub sorry: Option<(String, bool)>,
    /// Its real servers.
    pub reals: Vec<RealStanding>,
}

/// How a real server is.
#[derive(Clone, Debug)]
pub struct RealStanding {
    /// As logs have it.
    pub name: String,
    /// All of its checks are well.
    pub is_alive: bool,
    /// It stands in the table, maybe with weight 0.
    pub is_listed: bool,
    /// The configured weight and what checks add.
    pub weight: u32,
    /// Mails tell of it.
    pub mails: bool,
    /// Its checks.
    pub checks: Vec<CheckStanding>,
}

/// How a check is, with the times that it goes by.
#[derive(Clone, Debug)]
pub struct CheckStanding {
    /// It is well, or nothing else is known.
    pub is_up: bool,
    /// It has had a result.
    pub has_run: bool,
    /// What it adds to the weight.
    pub adds: i64,
    /// `alpha`.
    pub alpha: bool,
    /// `delay_loop`.
    pub delay_loop: Duration,
    /// `warmup`.
    pub warmup: Duration,
    /// `retry`.
    pub retry: u32,
    /// `delay_before_retry`.
    pub delay_before_retry: Duration,
    /// `log_all_failures`.
    pub log_all_failures: bool,
    /// Failures in a row that were forgiven.
    pub failures: u32,
    /// Which of its pages has failed.
    pub failed_page: Option<usize>,
    /// What it looks at; of no meaning to programs, and `None` without looks.
    pub target: Option<Target>,
    /// When a program ran last, and what came of it.
    pub last_run: Option<(Instant, Outcome)>,
}

impl Balancer {
    /// What a reader may see.
    pub fn standing(&self) -> Standing {
        Standing { servers: self.pools.iter().map(of_pool).collect(), numbers: self.facts.files.clone() }
    }
}

fn of_pool(pool: &Pool) -> ServerStanding {
    let sorry = pool.plan.sorry.as_ref();
    ServerStanding {
        name: pool.plan.name.clone(),
        has_quorum: pool.has_quorum,
        rests: pool.rests,
        mails: pool.plan.mails,
        sorry: sorry.map(|sorry| (sorry.name(), pool.due_to_sorry(sorry).is_some())),
        reals: pool.reals.iter().map(|real| of_real(pool, real)).collect(),
    }
}

fn of_real(pool: &Pool, real: &Real) -> RealStanding {
    let configured = real.plan.member.weight;
    RealStanding {
        name: real.plan.member.name(),
        is_alive: real.is_alive,
        is_listed: pool.due_to(real).is_some(),
        weight: real.weight,
        mails: real.plan.mails,
        checks: real.checks.iter().map(|check| of_check(check, configured)).collect(),
    }
}

fn of_check(check: &Check, configured: u32) -> CheckStanding {
    let rhythm = &check.plan.rhythm;
    let probe = match &check.plan.subject {
        Subject::Looks { probes, .. } => Some(&probes.first),
        Subject::File { .. } | Subject::Session(_) => None,
    };
    let last_run = check.last.as_ref().filter(|_| check.is_program());
    CheckStanding {
        is_up: check.is_up,
        has_run: check.is_judged,
        adds: check.adds_to(configured),
        alpha: rhythm.alpha,
        delay_loop: rhythm.delay_loop,
        warmup: rhythm.warmup,
        retry: rhythm.retry,
        delay_before_retry: rhythm.delay_before_retry,
        log_all_failures: rhythm.log_all_failures,
        failures: check.failures,
        failed_page: (check.failures > 0).then_some(check.step),
        target: probe.map(|probe| probe.target.clone()),
        last_run: last_run.map(|look| (look.began, look.outcome.clone())),
    }
}
