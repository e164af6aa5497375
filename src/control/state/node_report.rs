//! Builds the report that this node gives to the other nodes.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use chrono::{DateTime, TimeDelta, Utc};
use vrrpd_model::cluster::NodeSettings;
use vrrpd_proto::engine::InstanceStatus;
use vrrpd_proto::health::{Code, Failure, ObjectKind, Problem, Severity};
use vrrpd_proto::takeover::fence::describe_wait;
use vrrpd_proto::takeover::lease::BlockedBy;
use vrrpd_proto::takeover::services::ServiceState;
use vrrpd_proto::track::{ClientProbeState, OwnTestResult, RunResult};
use vrrpd_proto::vrrp::{AdminState, AdvertStatus, Conflict, Difference, State};

use super::cache::StateCache;
use super::description::InstanceDescription;
use super::flapping::Flapping;
use super::monitors;
use super::role_failures::{RoleFailures, tracked_failure};
use super::server_failures::ServerFailures;
use crate::api::{OwnTestState, SCHEMA, Timestamp};
use crate::moves::MoveStatus;
use crate::nodes::{
    CheckReport, ClientProbeReport, InstanceReport, NodeReport, OutageReport, OwnTestReport, PausedProbe,
    ServiceReport, SilentLink,
};

/// How long a check may fail on a master before that counts as an outage. Operators move VIPs by making a weighted check
/// fail, and a backup needs a master down interval to preempt.
const FAILOVER_GRACE: TimeDelta = TimeDelta::seconds(8);

/// What is failing on this node, by the name of the instance that it affects.
#[derive(Default)]
struct FailureIndex<'a> {
    failing: HashMap<&'a str, Vec<Failure>>,
    lacks_vips: HashSet<&'a str>,
    cannot_fence: HashSet<&'a str>,
    lacks_lease: HashSet<&'a str>,
    /// The instances with a check or tracked process that has failed for [`FAILOVER_GRACE`].
    service_down: HashSet<&'a str>,
    /// The names of the services that failed at least [`FAILOVER_GRACE`] ago.
    failed_services: HashSet<&'a str>,
}

impl<'a> FailureIndex<'a> {
    fn new(cache: &'a StateCache, now: DateTime<Utc>) -> Self {
        let mut found = Self::default();
        for problem in cache.problems() {
            let instances = problem.affects().iter().map(String::as_str);
            if let Some(failure) = failure(problem) {
                for name in instances.clone() {
                    found.failing.entry(name).or_default().push(failure.clone());
                }
            }
            let has_lasted = || now - cache.clock().at(problem.since()).0 >= FAILOVER_GRACE;
            match problem.code() {
                Code::VipMissing if problem.severity() == Severity::Critical => {
                    found.lacks_vips.extend(instances)
                }
                Code::FencingUnavailable if problem.object().kind == ObjectKind::Node => {
                    found.cannot_fence.extend(instances);
                }
                Code::LeaseMissing => found.lacks_lease.extend(instances),
                Code::CheckFailed | Code::TrackProcessFailed if has_lasted() => {
                    found.service_down.extend(instances)
                }
                Code::ServiceFailed if has_lasted() => {
                    found.failed_services.insert(&problem.object().name);
                }
                _ => {}
            }
        }
        found
    }

    /// Names what impairs an instance, apart from its virtual servers and the normal failures of role checks.
    fn names(
        &self,
        described: &InstanceDescription,
        status: &InstanceStatus,
        roles: &RoleFailures<'_>,
    ) -> Vec<Failure> {
        let name = described.name.as_str();
        let mut failing = self.failing.get(name).cloned().unwrap_or_default();
        if is_in_maintenance(status) && status.state == State::Backup {
            // In maintenance a failure raises no problem of its own, but it matters when the maintenance ends.
            let penalties = status.penalties.iter().filter(|tracked| roles.role_check(tracked).is_none());
            failing.extend(penalties.map(tracked_failure));
        }
        failing.dedup();
        if failing.is_empty() {
            let faults = roles.remaining_faults(described, status);
            failing.extend(faults.iter().map(|fault| Failure::Other(fault.to_string())));
        }
        // No standby takes over from a crashed master that it cannot fence.
        if status.state == State::Master && self.cannot_fence.contains(name) {
            failing.push(Failure::FenceDevice);
        }
        if self.lacks_lease.contains(name) && status.adverts == AdvertStatus::Absent {
            failing.push(Failure::AdvertReception);
        }
        failing
    }

    fn is_service_down(&self, name: &str, services: &[ServiceReport]) -> bool {
        // The problem outlasts the recovery of a service for as long as it lowers the priority.
        let is_down = |one: &ServiceReport| {
            !one.is(ServiceState::Running) && self.failed_services.contains(one.name.as_str())
        };
        self.service_down.contains(name) || services.iter().any(is_down)
    }
}

/// Returns this node's report on `instances`. The cached status and health problems must be up to date.
pub(crate) fn node_report<'a>(
    cache: &StateCache,
    instances: impl Iterator<Item = (&'a InstanceDescription, &'a InstanceStatus)>,
    settings: NodeSettings,
) -> NodeReport {
    let now = cache.now().0;
    let failures = FailureIndex::new(cache, now);
    let server_failures = ServerFailures::new(cache);
    let roles = RoleFailures::new(cache);
    let flapping = Flapping::of(cache, now).certain_instances();

    let rising = rising_checks(cache);

    let mut reports = Vec::new();
    for (described, status) in instances {
        let name = described.name.as_str();
        let is_master = status.state == State::Master;
        let master = if is_master { None } else { other_master(status) };

        let mut failing = failures.names(described, status, &roles);
        failing.extend(server_failures.names(described.vips(), status.state));
        // A role check that has raised a problem is an ordinary failure.
        let role_checks: Vec<Failure> =
            roles.of(status).into_iter().filter(|check| !failing.contains(check)).collect();
        failing.extend_from_slice(&role_checks);

        let services: Vec<_> = services(status).collect();
        let moves = cache.moves_of(name);
        reports.push(InstanceReport {
            name: name.to_owned(),
            state: status.state.into(),
            since: cache.entered(name, status).0,
            priority: status.priority.get(),
            rank: status.rank.map(Into::into),
            holds_vip: is_master && !status.lacks_vip && !failures.lacks_vips.contains(name),
            maintenance: is_in_maintenance(status),
            abstains: status.abstains(),
            awaits_adverts: status.reported_master.is_some(),
            adverts_blocked: status
                .conflicts
                .iter()
                .any(|(_, one)| matches!(one, Conflict::AdvertsBlocked(..))),
            source: status.source,
            master,
            master_lacks_vips: described.vips().next().is_some() && follows_other_vips(status),
            master_not_in_peers: status.is_master_not_in_peers,
            outranks_master: status.master.is_some_and(|(_, priority)| priority < status.priority),
            is_paused: status.admin_override.as_ref().is_some_and(|one| one.is_pause()),
            foreign_vips: status.foreign_vips.clone(),
            rejects_master: master.is_some() && !matches!(status.adverts, AdvertStatus::From(..)),
            no_master: !is_master && shows_no_master(status),
            second_holder: if is_master { other_holders(status).next().map(Conflict::peer) } else { None },
            service_down: failures.is_service_down(name, &services)
                || (is_master && server_failures.is_outage(described.vips())),
            rising_checks: failing.iter().filter(|failure| is_rising(failure, &rising)).cloned().collect(),
            failing,
            role_checks,
            waits_for: waits_for(status),
            services,
            client_probe: client_probe(cache, described, status),
            probe_outage: probe_outage(cache, described, status),
            paused_probe: paused_probe(status),
            own_test: own_test(cache, status),
            probe_has_passed: moves.is_some_and(|moves| moves.probe_has_passed),
            failed_successor: moves.and_then(|moves| moves.failed_successor.clone()),
            acts_on_master: described.acts_on_master,
            notifies: described.acts_on_master && status.notified_at.is_none(),
            notified_at: status
                .notified_at
                .filter(|_| described.acts_on_master)
                .map(|at| cache.clock().at(at)),
            verifies_move: moves.is_some_and(MoveStatus::is_verifying),
            failover_suspended: moves.is_some_and(|moves| moves.is_suspended),
            flapping: flapping.contains(name),
            silent_link: silent_link(described, status),
        });
    }

    let checks = monitors::all(cache).checks.into_iter();
    let report = NodeReport {
        schema: SCHEMA,
        node: cache.description().node.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        daemon_id: cache.nodes.daemon_id().to_owned(),
        at: Timestamp(now),
        instances: reports,
        checks: checks.map(|check| CheckReport { name: check.name, state: check.state }).collect(),
        drained_servers: cache.virtual_servers.drained(),
        outages: Vec::new(),
        settings,
    };
    // Names are compared with those in other nodes' reports, which are escaped on receipt.
    report.escaped()
}

fn client_probe(
    cache: &StateCache,
    described: &InstanceDescription,
    status: &InstanceStatus,
) -> Option<ClientProbeReport> {
    let probe = status.client_probe.as_ref()?;
    let state = match &probe.state {
        ClientProbeState::Inherited(failure) if cache.resolved_outages.contains(described, status) => {
            &ClientProbeState::Pending(failure.clone())
        }
        state => state,
    };
    let failure = match state {
        ClientProbeState::Paused(_) => return None,
        ClientProbeState::Passing => None,
        ClientProbeState::Pending(failure) | ClientProbeState::Inherited(failure) => failure.as_ref(),
        ClientProbeState::Failing(failure) => Some(failure),
    };

    let time_to_fail = described.client_probe.unwrap_or_default().time_to_fail();
    Some(ClientProbeReport {
        state: state.into(),
        error: failure.map(|failure| failure.text.to_string()).unwrap_or_default(),
        failure: failure.map(|failure| failure.kind),
        answered_at: probe.answered_run.map(|began| cache.clock().at(began)),
        fails_after_ms: Some(time_to_fail.as_millis().try_into().unwrap_or(u32::MAX)),
        inherited: matches!(state, ClientProbeState::Inherited(_)),
        follows_move: probe.follows_move,
        failed_paths: failure.map(|failure| failure.paths.clone()).unwrap_or_default(),
    })
}

fn own_test(cache: &StateCache, status: &InstanceStatus) -> Option<OwnTestReport> {
    let probe = status.client_probe.as_ref()?;
    let test = probe.own_test.as_ref()?;
    let (state, error) = match &test.result {
        OwnTestResult::Pending => (OwnTestState::Pending, String::new()),
        OwnTestResult::Unknown => (OwnTestState::Unknown, String::new()),
        OwnTestResult::Passing => (OwnTestState::Passing, String::new()),
        OwnTestResult::Failing(error) => (OwnTestState::Failing, error.to_string()),
    };
    Some(OwnTestReport {
        state,
        since: cache.clock().at(test.since),
        error,
        confirmed: test.is_confirmed,
        answers_clients: probe.answers_clients,
    })
}

/// Returns the names of the checks that count as failed, although their last run has passed.
fn rising_checks(cache: &StateCache) -> HashSet<&str> {
    let mut names = HashSet::new();
    for script in &cache.global().scripts {
        if script.passes == Some(false) && script.last_result.as_ref().is_some_and(RunResult::is_success) {
            names.insert(script.name.as_str());
        }
    }
    names
}

fn is_rising(failure: &Failure, rising: &HashSet<&str>) -> bool {
    matches!(failure, Failure::Check(name) if rising.contains(name.as_str()))
}

fn paused_probe(status: &InstanceStatus) -> Option<PausedProbe> {
    let ClientProbeState::Paused(reason) = &status.client_probe.as_ref()?.state else { return None };
    Some(PausedProbe { reason: reason.to_string(), awaits_master: reason.awaits_master() })
}

fn probe_outage(
    cache: &StateCache,
    described: &InstanceDescription,
    status: &InstanceStatus,
) -> Option<OutageReport> {
    let outage = status.client_probe.as_ref()?.last_outage.as_ref()?;
    Some(OutageReport {
        master: outage.master,
        since: cache.clock().at(outage.since),
        until: cache.clock().at(outage.until),
        error: outage.failure.text.to_string(),
        unresolved: outage.is_unresolved && !cache.resolved_outages.contains(described, status),
    })
}

fn silent_link(described: &InstanceDescription, status: &InstanceStatus) -> Option<SilentLink> {
    Some(SilentLink {
        group_master: status.group_master?,
        interface: described.interface.clone(),
        is_new: status.last_master.is_none() && status.counters.became_master == 0,
    })
}

fn is_in_maintenance(status: &InstanceStatus) -> bool {
    status.admin_override.as_ref().is_some_and(|one| one.state == AdminState::Maintenance)
}

/// Whether adverts are absent, and nothing suggests that there is a master nevertheless.
fn shows_no_master(status: &InstanceStatus) -> bool {
    let may_be_leased =
        matches!(status.lease_blocker, Some((_, BlockedBy::Holder(_) | BlockedBy::FirstQuery)));
    // Nodes whose services keep failing resign so often that the master down interval rarely passes.
    let has_given_up = status.state == State::Backup
        && status.takeover.as_ref().is_some_and(|takeover| takeover.demoted_by.is_some());
    (status.adverts == AdvertStatus::Absent || (has_given_up && status.adverts == AdvertStatus::Unknown))
        && !may_be_leased
}

/// Returns the router that advertises the VIPs, even if the instance rejects its adverts.
fn other_master(status: &InstanceStatus) -> Option<IpAddr> {
    match status.adverts {
        AdvertStatus::From(address, _) => Some(address),
        AdvertStatus::Absent | AdvertStatus::Unknown => other_holders(status).find_map(Conflict::router),
    }
}

/// Whether the instance accepts the adverts of a master with which it has no VIP in common.
fn follows_other_vips(status: &InstanceStatus) -> bool {
    let AdvertStatus::From(master, _) = status.adverts else { return false };
    status.conflicts.iter().any(|(_, one)| *one == Conflict::Disagreement(master, Difference::Addresses))
}

/// Returns the conflicts that show a VIP on another host.
fn other_holders(status: &InstanceStatus) -> impl Iterator<Item = Conflict> {
    status.conflicts.iter().map(|(_, one)| *one).filter(|one| one.shows_holder())
}

/// Returns what is failing, if the problem would impair this node as MASTER.
fn failure(problem: &Problem) -> Option<Failure> {
    let variant = match problem.code() {
        Code::CheckFailed => Failure::Check,
        Code::InterfaceDown => Failure::Interface,
        Code::TrackFileFailed => Failure::TrackedFile,
        Code::TrackProcessFailed => Failure::TrackedProcess,
        Code::BfdDown => Failure::BfdSession,
        Code::ServiceFailed | Code::ServiceStopFailed => Failure::Service,
        Code::EtcdUnavailable => return Some(Failure::Etcd),
        _ => return None,
    };
    Some(variant(problem.object().name.clone()))
}

fn waits_for(status: &InstanceStatus) -> Option<String> {
    let service =
        status.pending.as_ref().map(|pending| format!("service {} to {}", pending.service, pending.task));
    let master = || status.awaited_master.map(|address| format!("{address} to stop its services"));
    let fence = || status.waits_for_fence.as_ref().map(|fence| describe_wait(&fence.node));
    // A master that `on_store_loss` lets run without the lease has completed its takeover.
    let lease = status.lease_blocker.as_ref().filter(|_| status.state != State::Master);
    service.or_else(master).or_else(fence).or_else(|| lease.map(|_| "the etcd lease".to_owned()))
}

fn services(status: &InstanceStatus) -> impl Iterator<Item = ServiceReport> {
    status
        .takeover
        .iter()
        .flat_map(|takeover| &takeover.services)
        .map(|(service, _)| ServiceReport { name: service.name.clone(), state: service.state.into() })
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::{Instant, Priority};
    use vrrpd_proto::engine::{FailurePenalty, TakeoverStatus};

    use super::*;
    use crate::test_support::instance_status;

    #[test]
    fn a_node_whose_services_failed_shows_no_master_until_one_advertises() {
        let penalty = FailurePenalty { service: None, until: None, backoff_until: None };
        let from_master = AdvertStatus::From([10, 0, 0, 2].into(), Priority::DEFAULT);
        for (demoted_by, adverts, expected) in [
            (Some(penalty.clone()), AdvertStatus::Unknown, true),
            (Some(penalty), from_master, false),
            (None, AdvertStatus::Unknown, false),
        ] {
            let takeover = Some(Box::new(TakeoverStatus {
                name: "web".to_owned(),
                services: Vec::new(),
                demoted_by,
                abstains: false,
                vip_blocked_by: None,
                removed_service_may_run: false,
            }));
            let status = InstanceStatus { takeover, adverts, ..instance_status(State::Backup) };
            assert_eq!(shows_no_master(&status), expected, "{adverts:?}");
        }
    }

    #[test]
    fn only_a_backup_waits_for_a_missing_lease() {
        for (state, expected) in [(State::Backup, Some("the etcd lease")), (State::Master, None)] {
            let lease_blocker = Some((Instant::ZERO, BlockedBy::Outage("no answer".to_owned())));
            let status = InstanceStatus { lease_blocker, ..instance_status(state) };
            assert_eq!(waits_for(&status).as_deref(), expected);
        }
    }
}
