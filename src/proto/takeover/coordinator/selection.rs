//! The combined state of the services, leases and fencing of a set of instances, for operator commands and
//! status output.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{OnFail, VrrpService, VrrpTakeover};
use vrrpd_model::units::Instant;

use super::entry::TakeoverEntry;
use super::session::EtcdSession;
use crate::takeover::services::{Failure, ServiceState, ServiceStatus, Takeover, Task};
use crate::vrrp::Slot;

/// Time to terminate a resource or fence agent after its timeout, plus slack.
const KILL_TIMEOUT: Duration = Duration::from_secs(3);

/// Number of etcd queries that move a lease to a peer: release, read and acquire.
const QUERIES_PER_MOVE: u32 = 3;

/// A failed action of a service on this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedService {
    pub service: String,
    /// How the service's start, stop or check failed, with the resource agent's exit reason.
    pub failure: Failure,
}

/// The `vrrp_takeover` blocks of the VRRP instances that an operator command applies to.
#[derive(Clone, Copy)]
pub(crate) struct Selection<'a> {
    all: &'a [TakeoverEntry],
    slots: &'a [Slot],
}

impl<'a> Selection<'a> {
    pub(super) fn new(all: &'a [TakeoverEntry], slots: &'a [Slot]) -> Self {
        Self { all, slots }
    }

    pub(crate) fn is_empty(self) -> bool {
        self.entries().next().is_none()
    }

    /// Returns the selected `vrrp_takeover` blocks that have at least one service, as opposed to only a
    /// lease.
    pub(crate) fn with_services(self) -> impl Iterator<Item = &'a TakeoverEntry> {
        self.entries().filter(|entry| entry.services().settings().services().next().is_some())
    }

    pub(crate) fn has_services(self) -> bool {
        self.with_services().next().is_some()
    }

    /// Whether no service is running or being stopped.
    pub(crate) fn is_stopped(self) -> bool {
        self.entries().all(|entry| entry.services().is_stopped())
    }

    pub(crate) fn is_started(self) -> bool {
        self.takeovers().all(Takeover::is_complete)
    }

    /// Whether a handover has stopped all that it can, and a service may still run.
    pub(crate) fn cannot_stop(self) -> bool {
        self.takeovers().any(Takeover::cannot_stop)
    }

    /// Whether a service failed to stop and may still run here.
    pub(crate) fn has_failed_stop(self) -> bool {
        self.takeovers().any(Takeover::has_failed_stop)
    }

    /// Whether the services cannot finish starting until a retry succeeds or an operator intervenes, which
    /// can take indefinitely.
    pub(crate) fn is_start_stalled(self) -> bool {
        self.takeovers().any(|takeover| {
            takeover.pending().is_none() && takeover.statuses().any(|status| stalls_start(&status))
        })
    }

    /// Whether a service has `on_fail retry`, so that a master keeps the VIP when its start fails.
    pub(crate) fn retries_in_place(self) -> bool {
        self.services().any(|service| service.on_fail == OnFail::Retry)
    }

    /// Whether a peer can fence this node before it starts the services.
    pub(crate) fn can_be_fenced(self) -> bool {
        self.with_services().all(TakeoverEntry::can_be_fenced)
    }

    /// Whether a fence agent of this node may be about to cut the power of a peer.
    pub(crate) fn is_fence_agent_running(self) -> bool {
        self.entries().any(TakeoverEntry::is_fence_agent_running)
    }

    /// Returns the name of an unmanaged service, if any. This node could not start it again after a failed
    /// switchover.
    pub(crate) fn unmanaged_service(self) -> Option<String> {
        self.statuses().find(|status| !status.is_managed).map(|status| status.name)
    }

    /// Returns the service that could not be stopped.
    pub(crate) fn stop_error(self) -> Option<FailedService> {
        self.last_failure(|status, _| status.state == ServiceState::StopFailed)
    }

    /// Returns the service that failed to start.
    pub(crate) fn start_error(self) -> Option<FailedService> {
        self.last_failure(|status, failure| {
            failure.task == Task::Start && status.state != ServiceState::Running
        })
    }

    fn last_failure(self, matches: impl Fn(&ServiceStatus, &Failure) -> bool) -> Option<FailedService> {
        let mut failures = Vec::new();
        for status in self.statuses() {
            if let Some(failure) = &status.last_failure
                && matches(&status, failure)
            {
                failures.push(FailedService { service: status.name, failure: failure.clone() });
            }
        }
        failures.into_iter().max_by_key(|failed| failed.failure.at)
    }

    /// Whether the VIPs cannot move to a peer, because etcd is unreachable and `on_store_loss keep` is set.
    pub(crate) fn is_pinned(self) -> bool {
        self.sessions().any(EtcdSession::pins_vips)
    }

    /// Whether this node holds a lease that etcd must grant to a peer before the peer can take over.
    pub(crate) fn peer_needs_grant(self) -> bool {
        self.sessions().any(EtcdSession::peer_needs_grant)
    }

    /// Whether the etcd health probe has finished for every lease that a peer would need to take over.
    pub(crate) fn is_probed(self) -> bool {
        self.sessions().all(|session| !session.peer_needs_grant() || session.probe().result().is_some())
    }

    /// Returns why etcd would not grant a peer the lease, according to the latest probe.
    pub(crate) fn grant_error(self) -> Option<String> {
        for session in self.sessions() {
            if session.peer_needs_grant()
                && let Some(Err(error)) = session.probe().result()
            {
                return Some(error.to_string());
            }
        }
        None
    }

    /// Returns the extra time that moving the lease to a peer may take because its TTL is longer than the
    /// default.
    pub(crate) fn move_extension(self) -> Duration {
        let extensions = self.sessions().map(|session| session.timeouts().extension());
        extensions.max().unwrap_or_default() * QUERIES_PER_MOVE
    }

    /// Returns the longest lease TTL among the selected `vrrp_takeover` blocks with services, or zero.
    pub(crate) fn lease_ttl(self) -> Duration {
        let leases = self.takeovers().filter_map(|takeover| takeover.settings().lease.as_ref());
        leases.map(|lease| lease.ttl).max().unwrap_or_default()
    }

    /// Returns the longest time that stopping all services can take on this node.
    pub(crate) fn time_to_stop(self) -> Duration {
        self.entries().map(|entry| entry.services().effective_settings().longest_stop()).sum()
    }

    /// Returns the time that a peer with this configuration is expected to need at most to stop all services.
    pub(crate) fn time_for_peer_to_stop(self) -> Duration {
        self.entries().map(|entry| entry.services().settings().longest_stop()).sum()
    }

    /// Returns the longest time from becoming MASTER until every service runs. A preempted master first stops its
    /// services, and a failed one is fenced.
    pub(crate) fn time_to_take_over(self) -> Duration {
        self.time_to_stop() + self.time_to_fence() + self.time_to_restart()
    }

    /// Returns the longest time that probing, stopping and starting every service can take on this node.
    fn time_to_restart(self) -> Duration {
        let mut total = Duration::ZERO;
        for takeover in self.takeovers() {
            for service in takeover.effective_settings().services() {
                total += service.timeout + KILL_TIMEOUT + time_to_start_and_stop(service);
            }
        }
        total
    }

    /// Returns the time that a peer with this configuration is expected to need at most to start its services, or to
    /// stop them again after a failed start. The peer keeps advertising until then.
    pub(crate) fn time_to_start_or_resign(self) -> Duration {
        self.services().map(time_to_start_and_stop).sum()
    }

    /// Returns how much longer a peer may take to add the VIPs, if it has extended its default start timeouts as far as
    /// this node has. A longer wait would prolong the outage when the peer's agent is broken.
    pub(crate) fn start_extension(self) -> Duration {
        let time_to_add_vips = |settings: &VrrpTakeover| {
            settings.above.iter().map(|service| service.start_timeout).sum::<Duration>()
        };

        let mut total = Duration::ZERO;
        for takeover in self.takeovers() {
            let effective = time_to_add_vips(&takeover.effective_settings());
            total += effective.saturating_sub(time_to_add_vips(takeover.settings()));
        }
        total
    }

    /// Returns the time for the two attempts that a new master makes to fence a node.
    pub(crate) fn time_to_fence(self) -> Duration {
        let fences = self.takeovers().filter_map(|takeover| takeover.settings().fence.as_ref());
        let attempts = fences.flat_map(|fences| &fences.nodes).map(|node| node.timeout + KILL_TIMEOUT);
        attempts.max().unwrap_or_default() * 2
    }

    fn entries(self) -> impl Iterator<Item = &'a TakeoverEntry> {
        self.all.iter().filter(move |entry| entry.members().iter().any(|slot| self.slots.contains(slot)))
    }

    fn takeovers(self) -> impl Iterator<Item = &'a Takeover> {
        self.with_services().map(TakeoverEntry::services)
    }

    fn statuses(self) -> impl Iterator<Item = ServiceStatus> {
        self.takeovers().flat_map(Takeover::statuses)
    }

    fn services(self) -> impl Iterator<Item = &'a VrrpService> {
        self.takeovers().flat_map(|takeover| takeover.settings().services()).map(|service| &**service)
    }

    fn sessions(self) -> impl Iterator<Item = &'a EtcdSession> {
        self.entries().filter_map(TakeoverEntry::session)
    }
}

/// Whether a service starts only after a retry or an operator's intervention.
fn stalls_start(status: &ServiceStatus) -> bool {
    matches!(status.state, ServiceState::StopFailed | ServiceState::Retrying) || !status.is_managed
}

/// The priority penalty of a node whose services have failed: its cause and its duration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailurePenalty {
    /// The service whose failure lowered the node's priority, unless a reload has removed that service.
    pub service: Option<String>,
    /// When the priority penalty for failed services ends; `None` while the services are still stopping.
    pub until: Option<Instant>,
    /// Until when the node refuses to become MASTER after its services have failed.
    pub backoff_until: Option<Instant>,
}

impl FailurePenalty {
    /// Returns the priority penalty for failed services, or `None` if the node has its configured priority.
    pub(crate) fn of(takeover: &Takeover) -> Option<Self> {
        let until = takeover.penalty_until();
        if until.is_none() && !takeover.is_giving_up() {
            return None;
        }

        let cause = takeover.statuses().filter_map(PenaltyCause::of).max();
        let service = cause.map(|cause| cause.service);
        Some(Self { service, until, backoff_until: takeover.backoff_until() })
    }
}

/// A failure that may have caused a penalty. The greatest one is reported, comparing the fields in this order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PenaltyCause {
    /// Whether the service is still failed, and is not being retried.
    is_final: bool,
    at: Instant,
    service: String,
}

impl PenaltyCause {
    fn of(status: ServiceStatus) -> Option<Self> {
        let is_final = status.is_failed && status.state != ServiceState::Retrying;
        Some(Self { is_final, at: status.last_failure?.at, service: status.name })
    }
}

/// Returns the longest time for one start and one stop of a service, if the agent has to be killed in both.
fn time_to_start_and_stop(service: &VrrpService) -> Duration {
    service.start_timeout + service.stop_timeout + KILL_TIMEOUT * 2
}
