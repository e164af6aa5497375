//! Builds the report that this node gives to the other nodes.

use std::collections::{HashMap, HashSet};

use chrono::Utc;
use vrrpd_proto::engine::InstanceStatus;
use vrrpd_proto::health::{Code, Problem, Severity};
use vrrpd_proto::vrrp::{AdminState, Conflict, State};

use super::cache::StateCache;
use super::monitors;
use crate::api::{SCHEMA, Timestamp, service_state_name, state_name};
use crate::nodes::{CheckReport, InstanceReport, NodeReport, ServiceReport};

/// Returns this node's report. The cached status and health problems must be up to date.
pub(crate) fn node_report(cache: &StateCache, daemon_id: &str) -> NodeReport {
    let mut failing: HashMap<&str, Vec<String>> = HashMap::new();
    let mut incomplete = HashSet::new();
    for problem in cache.problems() {
        let instances = problem.affects().iter().map(String::as_str);
        if problem.code() == Code::VipMissing && problem.severity() == Severity::Critical {
            incomplete.extend(instances);
        } else if let Some(failure) = failure(problem) {
            instances.for_each(|name| failing.entry(name).or_default().push(failure.clone()));
        }
    }
    let instances = cache.instances().map(|(described, status)| {
        let name = described.name.as_str();
        let mut failing = failing.remove(name).unwrap_or_default();
        failing.dedup();
        if failing.is_empty() {
            failing.extend(status.faults.iter().map(ToString::to_string));
        }
        InstanceReport {
            name: name.to_owned(),
            state: state_name(status.state).to_owned(),
            since: cache.entered(name, status).0,
            priority: status.priority.get(),
            holds_vip: status.state == State::Master && !status.lacks_vip && !incomplete.contains(name),
            maintenance: status
                .admin_override
                .as_ref()
                .is_some_and(|one| one.state == AdminState::Maintenance),
            abstains: status.takeover.as_ref().is_some_and(|takeover| takeover.abstains),
            adverts_blocked: status
                .conflicts
                .iter()
                .any(|(_, one)| matches!(one, Conflict::AdvertsBlocked(..))),
            failing,
            waits_for: waits_for(status),
            services: services(status).collect(),
        }
    });
    let checks = monitors::all(cache).checks.into_iter();
    let report = NodeReport {
        schema: SCHEMA,
        node: cache.description().node.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        daemon_id: daemon_id.to_owned(),
        at: Timestamp(Utc::now()),
        instances: instances.collect(),
        checks: checks.map(|check| CheckReport { name: check.name, state: check.state }).collect(),
        settings: cache.description().settings.clone(),
    };
    // Names are compared with those in other nodes' reports, which are escaped on receipt.
    report.escaped()
}

/// Names what is failing, if the problem would impair this node as MASTER. The cause is left out, because it can quote the
/// output of a script.
fn failure(problem: &Problem) -> Option<String> {
    let kind = match problem.code() {
        Code::CheckFailed => "check",
        Code::InterfaceDown => "interface",
        Code::TrackFileFailed => "tracked file",
        Code::TrackProcessFailed => "tracked process",
        Code::BfdDown => "BFD session",
        Code::ServiceFailed | Code::ServiceStopFailed => "service",
        Code::EtcdUnavailable => return Some("access to etcd".to_owned()),
        _ => return None,
    };
    Some(format!("{kind} {}", problem.object().name))
}

fn waits_for(status: &InstanceStatus) -> Option<String> {
    let service =
        status.pending.as_ref().map(|pending| format!("service {} to {}", pending.service, pending.task));
    let fence = || status.waits_for_fence.as_ref().map(|fence| format!("{} to be fenced", fence.node));
    service.or_else(fence).or_else(|| status.lease_blocker.as_ref().map(|_| "the etcd lease".to_owned()))
}

fn services(status: &InstanceStatus) -> impl Iterator<Item = ServiceReport> {
    status.takeover.iter().flat_map(|takeover| &takeover.services).map(|(service, _)| ServiceReport {
        name: service.name.clone(),
        state: service_state_name(service.state).to_owned(),
    })
}
