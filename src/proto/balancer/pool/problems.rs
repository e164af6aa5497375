//! The health problems of virtual servers, real servers and their health checks.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::virtual_server::Forwarding;
use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;

use super::status::{SERVICE_MISSING, SORRY_SERVER_MISSING};
use super::{Pool, Real};
use crate::balancer::NotifyScript;
use crate::balancer::check::Check;
use crate::balancer::check_plan::Subject;
use crate::balancer::history::ServerState;
use crate::balancer::plan::Member;
use crate::balancer::table::Table;
use crate::health::{Code, ObjectKind, Problem, STARTUP_GRACE, Severity};
use crate::notify::ScriptFailure;

/// How long after its `warmup` a real server with `alpha` may wait for its first health check before it counts as down.
const FIRST_CHECK_GRACE: Duration = Duration::from_secs(10);
const SERVICE_EMPTIED: &str = "all real servers of a service were removed or set to weight 0";
const RESTORE_TABLE: &str = "Run `vrrpd reload`. To take a real server out of service, use `vrrpd server`.";

impl Pool {
    /// Returns the addresses of the real and sorry servers that use NAT.
    pub(in crate::balancer) fn nat_addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.members().filter(|member| member.forwarding == Forwarding::Nat).map(|member| member.address)
    }

    /// Returns the problem of a failed `script`, if that reports the current state of this virtual server or of one of its
    /// real servers.
    pub(in crate::balancer) fn script_problem(
        &self,
        script: &NotifyScript,
        failure: &ScriptFailure,
    ) -> Option<Problem> {
        if script.subject.pool != self.id {
            return None;
        }
        let (is_up, problem) = match script.subject.real {
            None => (self.has_quorum, failure.problem(ObjectKind::VirtualServer, self.plan.title())),
            Some(address) => {
                let real = self.reals.iter().find(|real| real.plan.member.key() == address)?;
                (real.is_alive, failure.problem(ObjectKind::RealServer, real.title()))
            }
        };
        (is_up == script.is_up).then(|| problem.affecting([self.plan.title()]))
    }
}

/// One virtual server with the state of the IPVS table, from which its health problems are derived.
pub(in crate::balancer) struct ProblemView<'b> {
    pub(in crate::balancer) now: Instant,
    pub(in crate::balancer) pool: &'b Pool,
    pub(in crate::balancer) table: &'b Table,
    /// When the configuration was last applied.
    pub(in crate::balancer) configured_at: Instant,
    /// Since when the IPVS table has lacked a configured entry; `None` if it is complete.
    pub(in crate::balancer) incomplete_since: Option<Instant>,
}

impl ProblemView<'_> {
    /// Appends the problems of one item: the virtual server at position 0, followed by its real servers. Returns `false`
    /// if there is no such item.
    pub(in crate::balancer) fn add_item(&self, position: usize, out: &mut Vec<Problem>) -> bool {
        let affecting = |problem: Problem| problem.affecting([self.pool.plan.title()]);
        let Some(index) = position.checked_sub(1) else {
            out.extend(self.quorum().into_iter().chain(self.ipvs()).map(affecting));
            return true;
        };
        let Some(real) = self.pool.reals.get(index) else { return false };
        let disabled = real.checks.iter().filter_map(|check| self.disabled_check(check));
        out.extend(self.real_server(real).into_iter().chain(disabled).map(affecting));
        true
    }

    fn quorum(&self) -> Option<Problem> {
        let pool = self.pool;
        let since = pool.history.quorum.since();
        // `ha_suspend` stops the checks on a backup, which could therefore never regain the quorum.
        if pool.has_quorum || pool.is_suspended || self.awaits_quorum(since) {
            return None;
        }
        let (name, weight, quorum) = (pool.plan.title(), pool.alive_weight(), pool.needed_weight());
        let mut cause = format!("Virtual server {name} has no quorum (weight {weight} of {quorum})");
        if let Some(sorry) = &pool.plan.sorry {
            cause += &format!(", so its sorry server {} gets all new connections", sorry.title());
        }
        Some(Problem::new(Code::QuorumLost, ObjectKind::VirtualServer, name, since, cause))
    }

    /// Whether first health checks may still bring the quorum that has been missing `since` that time. They get their
    /// whole `warmup` only while other real servers receive the clients.
    fn awaits_quorum(&self, since: Instant) -> bool {
        let pool = self.pool;
        let unchecked = pool.reals.iter().filter(|real| self.awaits_check(real));
        let Some(pending) = unchecked.map(|real| u64::from(real.weight)).reduce(u64::saturating_add) else {
            return false;
        };
        let alive = pool.alive_weight();
        self.is_in_grace(since, Duration::ZERO)
            || (alive > 0 && !pool.is_sorry_active() && alive + pending >= pool.needed_weight())
    }

    /// Returns the problem of an IPVS entry that the kernel has rejected, or of a service or sorry server that another
    /// program has removed or emptied.
    fn ipvs(&self) -> Option<Problem> {
        let plan = &self.pool.plan;
        let problem = |since, error: &str, is_outage| {
            let name = plan.title();
            let cause = format!("Virtual server {name} is not in IPVS as configured: {error}");
            Problem::new(Code::IpvsRejected, ObjectKind::VirtualServer, name, since, cause)
                .with_severity(if is_outage { Severity::Critical } else { Severity::Warning })
        };
        let is_emptied = || plan.services.iter().any(|service| self.table.is_emptied(service));
        if let Some((since, error)) = self.rejection() {
            return Some(problem(since, error, is_emptied()));
        }
        let since = self.incomplete_since?;
        let sorry = plan.sorry.as_ref().filter(|_| self.pool.is_sorry_active());
        let (error, is_outage) = if !plan.services.iter().all(|service| self.table.has(service)) {
            (SERVICE_MISSING, true)
        } else if sorry.is_some_and(|sorry| self.is_missing(sorry)) {
            (SORRY_SERVER_MISSING, false)
        } else {
            (is_emptied().then_some(SERVICE_EMPTIED)?, true)
        };
        Some(problem(since, error, is_outage).with_remedy(RESTORE_TABLE))
    }

    /// Returns since when and why the kernel rejects an IPVS entry of the virtual server.
    fn rejection(&self) -> Option<(Instant, &str)> {
        let rejections = Some(self.table.rejections()).filter(|rejections| !rejections.is_empty())?;
        self.pool.plan.services.iter().find_map(|service| {
            let destinations = self.pool.members().map(|member| Some(member.destination_in(service)));
            std::iter::once(None)
                .chain(destinations)
                .find_map(|destination| rejections.get(&(*service, destination)))
        })
    }

    /// Whether a real or sorry server is missing from an IPVS service that exists.
    fn is_missing(&self, member: &Member) -> bool {
        let mut services = self.pool.plan.services.iter().filter(|service| self.table.has(service));
        services.any(|service| self.table.destination(service, member.destination_in(service)).is_none())
    }

    fn real_server(&self, real: &Real) -> Option<Problem> {
        let (since, condition) = match (real.state(), &real.plan.active_override) {
            (ServerState::Down, _) if self.awaits_check(real) => return None,
            (ServerState::Down, _) => {
                (real.last_state.since(), Redacted::with_detail("down", &real.reason()))
            }
            (ServerState::Drained, Some(drain)) => {
                let name = real.title();
                let summary = format!("Real server {name} is drained");
                let cause = format!("{summary} ({drain})");
                let problem =
                    Problem::new(Code::RealServerDrained, ObjectKind::RealServer, name, drain.since, cause);
                return Some(problem.with_anonymous_cause(&summary.into()));
            }
            (ServerState::Up | ServerState::Drained, _) => {
                let is_missing =
                    || self.pool.table_weight(real).is_some() && self.is_missing(&real.plan.member);
                let since = self.incomplete_since.filter(|_| is_missing())?;
                (since, "missing from the IPVS table; `vrrpd reload` restores it".into())
            }
        };
        let name = real.title();
        let cause = condition.map(|condition| format!("Real server {name} is {condition}"));
        let problem =
            Problem::with_secrets(Code::RealServerDown, ObjectKind::RealServer, name, since, &cause);
        let is_removed = real.state() != ServerState::Down;
        Some(if is_removed { problem.with_remedy(RESTORE_TABLE) } else { problem })
    }

    /// Whether a server that has been down `since` that time may still wait for its first health check.
    fn is_in_grace(&self, since: Instant, warmup: Duration) -> bool {
        self.now < since.max(self.pool.resumed_at) + warmup + FIRST_CHECK_GRACE
    }

    /// Whether a real server is down only for lack of a current result: its health checks are suspended or have not run
    /// yet, or their BFD sessions are still coming up.
    fn awaits_check(&self, real: &Real) -> bool {
        let since = real.last_state.since();
        let awaits_check = |check: &Check| match check.plan.subject {
            Subject::Session(_) => self.now < since.min(self.configured_at) + STARTUP_GRACE,
            Subject::Probes { .. } if self.pool.is_suspended => true,
            Subject::Probes { .. } | Subject::File { .. } => {
                !check.has_result && self.is_in_grace(since, check.plan.timing.warmup)
            }
        };
        !real.is_alive && real.checks.iter().filter(|check| !check.is_up).all(awaits_check)
    }

    fn disabled_check(&self, check: &Check) -> Option<Problem> {
        let since = check.ignored_since()?;
        let status = check.status();
        let consequence =
            if status.is_unproven { "is ignored until it first succeeds" } else { "cannot run" };
        let name = format!("{} {}", status.keyword, status.target);
        let reason = status.last.map(|last| last.reason).filter(|reason| !reason.is_empty());
        let reason = reason.unwrap_or_else(|| "it returned weight 0".into());
        let server = self.pool.plan.title();
        let cause =
            Redacted::with_detail(format_args!("Health check {name} of {server} {consequence}"), &reason);
        let problem = Problem::with_secrets(Code::CheckDisabled, ObjectKind::Check, name, since, &cause);
        let remedy = "Repair or remove this check.";
        Some(if status.is_unproven { problem.with_remedy(remedy) } else { problem })
    }
}
