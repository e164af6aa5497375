//! The health problems of the services in a `vrrp_takeover` block.

use vrrpd_model::config::UnmonitoredUnit;
use vrrpd_model::text::{Redacted, name_argument};
use vrrpd_model::units::Instant;

use crate::engine::takeover_status::TakeoverStatus;
use crate::health::{Code, ObjectKind, Problem, Severity};
use crate::takeover::coordinator::FailurePenalty;
use crate::takeover::services::{ServiceState, ServiceStatus, Takeover};

/// The consequence of a service that keeps a MASTER from adding its VIPs.
const BLOCKS_VIPS: &str = ", so the VIPs are down";
const REMOVED_REMEDY: &str = "If a service still runs with its previous settings, stop it by hand. Then run \
    `vrrpd service NAME cleanup` with the name of the `vrrp_takeover`.";

/// The services of one `vrrp_takeover` block, with their status.
pub(super) struct ServiceView<'a> {
    pub(super) takeover: &'a Takeover,
    pub(super) status: &'a TakeoverStatus,
}

impl ServiceView<'_> {
    /// Returns the problem of a service that has failed, or that has lowered this node's priority by failing.
    pub(super) fn failure(&self, service: &ServiceStatus) -> Option<Problem> {
        let ServiceStatus { name, state, last_failure, .. } = service;
        let is_demoting =
            self.status.demoted_by.as_ref().is_some_and(|one| one.service.as_ref() == Some(name));
        let (code, condition) = match state {
            ServiceState::StopFailed => (Code::ServiceStopFailed, "failed to stop and may still be running"),
            ServiceState::Retrying => (Code::ServiceFailed, "failed and is being retried"),
            _ if service.is_failed || is_demoting => (Code::ServiceFailed, "failed"),
            _ => return None,
        };
        let blocks_vips = self.blocks_vips(name);
        let consequence = match (blocks_vips, is_demoting) {
            (true, _) => BLOCKS_VIPS,
            (false, true) => ", so this node has the lowest priority",
            (false, false) => "",
        };
        let since = self.takeover.failing_since(name).or(self.takeover.failed_stop_since());
        let summary = format!("Service {name} {condition}{consequence}");
        let cause = match last_failure {
            Some(failure) => Redacted::with_detail(summary, &failure.describe()),
            None => summary.into(),
        };
        let problem =
            Problem::with_secrets(code, ObjectKind::Service, name, since.unwrap_or(Instant::ZERO), &cause);
        Some(if blocks_vips { problem.with_severity(Severity::Critical) } else { problem })
    }

    /// Returns the problem of a service that runs again after a failed stop, for which this master refuses preemption.
    pub(super) fn refusal(&self, service: &ServiceStatus) -> Option<Problem> {
        let name = &service.name;
        let failure = service.last_failure.as_ref().filter(|_| service.has_stop_failure())?;
        let summary =
            format!("Service {name} failed to stop, so this node stays MASTER and refuses preemption");
        let cause = Redacted::with_detail(summary, &failure.describe());

        let problem =
            Problem::with_secrets(Code::ServiceStopFailed, ObjectKind::Service, name, failure.at, &cause);
        let remedy = format!(
            "Repair the service's stop action or raise its `stop_timeout`. Then run `vrrpd service {} cleanup`, \
             which lets the other node take over.",
            name_argument(name)
        );
        Some(problem.with_severity(Severity::Warning).with_remedy(&remedy))
    }

    /// Returns the problem of an unmanaged service. `author` names the operator and the reason.
    pub(super) fn unmanaged(&self, name: &str, since: Instant, author: &str) -> Problem {
        let (severity, consequence) = match (self.blocks_vips(name), self.status.abstains) {
            (true, _) => (Severity::Critical, BLOCKS_VIPS),
            (false, true) => (Severity::Warning, ", so this node cannot take over"),
            (false, false) => (Severity::Warning, ""),
        };
        let summary = format!("Service {name} is unmanaged{consequence}");
        let cause = format!("{summary} ({author})");
        Problem::new(Code::ServiceUnmanaged, ObjectKind::Service, name, since, cause)
            .with_anonymous_cause(&summary.into())
            .with_severity(severity)
    }

    /// Returns the problems that services have left behind although a reload has removed them.
    pub(super) fn removed(&self, now: Instant) -> impl Iterator<Item = Problem> {
        let name = &self.status.name;
        let unstopped = self.status.removed_service_may_run.then(|| {
            let since = self.takeover.failed_stop_since().unwrap_or(now);
            let cause = format_args!(
                "A service of {name} that a reload removed or changed failed to stop and may still be running; the \
                 log names it"
            );
            Problem::new(Code::ServiceStopFailed, ObjectKind::Takeover, name, since, cause)
        });
        let unnamed = self.status.demoted_by.as_ref().filter(|penalty| penalty.service.is_none());
        let demoted = unnamed.map(|FailurePenalty { until, .. }| {
            let since = until.map_or(now, |until| until - self.takeover.settings().fail_time);
            let cause = format_args!("A service of {name} failed, so this node has the lowest priority");
            Problem::new(Code::ServiceFailed, ObjectKind::Takeover, name, since, cause)
        });
        unstopped.into_iter().chain(demoted).map(|problem| problem.with_remedy(REMOVED_REMEDY))
    }

    fn blocks_vips(&self, service: &str) -> bool {
        self.status.vip_blocked_by.as_deref() == Some(service)
    }
}

/// Returns the problem of a service whose systemd unit would stay active if the service failed.
pub(super) fn unmonitored(name: &str, unit: UnmonitoredUnit, since: Instant) -> Problem {
    let (reason, remedy) = match unit {
        UnmonitoredUnit::Placeholder => (
            "runs no process itself",
            "In `agent`, name the unit that runs the service, such as `postgresql@15-main` instead of `postgresql`. \
             Then run `vrrpd reload`.",
        ),
        UnmonitoredUnit::RemainsActive => (
            "has `RemainAfterExit=yes`",
            "In `agent`, name the unit that runs the service, or set `interval 0` if the service needs no \
             monitoring. Then run `vrrpd reload`.",
        ),
    };
    let cause =
        format_args!("A failure of service {name} would not be detected, because its systemd unit {reason}");
    Problem::new(Code::CheckDisabled, ObjectKind::Service, name, since, cause).with_remedy(remedy)
}
