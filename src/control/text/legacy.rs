//! Derives problems from the status of an older daemon, which lists none or not all of them.
//!
//! A package upgrade replaces the command line before the daemon, and `status --check` must not report OK for a
//! broken node in between. No other view code derives problems.

use std::borrow::Cow;
use std::collections::HashSet;

use chrono::Utc;
use vrrpd_proto::health::{Code, ObjectKind, Severity};

use crate::api::{
    ConflictKind, Health, Instance, InstanceState, Node, Problem, RealServerState, ReportedServiceState,
    Timestamp, Verdict, Verification, VirtualServer,
};

/// Returns the health that the daemon reported, or else derives it.
pub(super) fn health(node: &Node) -> Cow<'_, Health> {
    let Some(health) = &node.health else { return Cow::Owned(node_health(node)) };
    let outages = unlisted_outages(node, health);
    if outages.is_empty() {
        return Cow::Borrowed(health);
    }
    Cow::Owned(Health::new([health.problems.clone(), outages].concat()))
}

/// Returns a problem for each critical verdict that has none, as in the status of 1.0.0.
fn unlisted_outages(node: &Node, health: &Health) -> Vec<Problem> {
    let mut listed = HashSet::new();
    for problem in &health.problems {
        listed.extend(problem.affects.iter().map(|name| (problem.code.as_str(), name)));
    }

    let mut outages = Vec::new();
    for vip in node.vips.iter().filter(|vip| vip.severity == Verdict::Critical) {
        // The verdict `master_failing` also stands for `client_probe_failed`.
        let is_listed =
            listed.contains(&(vip.verdict.as_str(), &vip.name)) || vip.verification == Verification::Failed;
        let code = Code::from_name(vip.verdict.as_str()).unwrap_or(Code::MasterFailing);
        if !is_listed {
            let usual = Problem::new(
                code,
                ObjectKind::Instance,
                &vip.name,
                Timestamp(Utc::now()),
                vip.message.clone(),
            );
            let remedy = vip.remedy.clone().unwrap_or(usual.remedy);
            outages.push(Problem { affects: vec![vip.name.clone()], remedy, ..usual });
        }
    }
    outages
}

fn node_health(node: &Node) -> Health {
    let mut problems: Vec<Problem> = node.instances.iter().flat_map(instance_problems).collect();
    problems.extend(node.virtual_servers.iter().flat_map(server_problems));
    if let Some(reload) = node.reload.as_ref().filter(|reload| !reload.applied) {
        let cause = "The last reload was rejected".to_owned();
        problems.push(Problem::new(
            Code::ReloadRejected,
            ObjectKind::File,
            "configuration",
            reload.at,
            cause,
        ));
    }
    if let Some(error) = &node.virtual_servers_error {
        let (now, cause) = (Timestamp(Utc::now()), format!("Virtual servers are unavailable: {error}"));
        problems.push(Problem::new(Code::ProcessUnresponsive, ObjectKind::Process, "checker", now, cause));
    }
    Health::new(problems)
}

pub(super) fn instance_problems(instance: &Instance) -> Vec<Problem> {
    let mut problems = Vec::new();
    let name = &instance.name;
    let mut add = |code, is_critical, since, cause: &str| {
        let problem = Problem::new(code, ObjectKind::Instance, name, since, cause.to_owned());
        let severity = if is_critical { Severity::Critical } else { Severity::Warning };
        problems.push(Problem { severity, affects: vec![name.clone()], ..problem });
    };
    if instance.state == InstanceState::Fault {
        add(Code::InstanceFault, true, instance.since, &format!("In FAULT: {}", instance.faults.join(", ")));
    } else if instance.priority < instance.configured_priority {
        let cause =
            format!("The priority is {} instead of {}", instance.priority, instance.configured_priority);
        add(Code::CheckFailed, false, instance.since, &cause);
    }
    if let Some(maintenance) = &instance.maintenance {
        add(Code::Maintenance, false, maintenance.since, "In maintenance");
    }
    if let Some(hold) = &instance.hold {
        add(Code::SwitchoverHold, false, hold.since, "Preemption is suspended after a switchover");
    }
    if let Some(fence) = &instance.waits_for_fence {
        add(Code::FencingPending, true, fence.since, &format!("{}: {}", fence.node, fence.detail));
    }
    if let Some(fence) = &instance.fence_error {
        add(Code::FencingUnavailable, false, fence.since, &format!("{}: {}", fence.node, fence.detail));
    }
    if let Some(error) = &instance.etcd_error {
        add(Code::EtcdUnavailable, error.no_master, error.since, &error.detail);
    } else if let Some(lease) = instance.missing_lease.as_ref().filter(|lease| lease.no_master) {
        add(Code::LeaseMissing, false, lease.since, &lease.detail);
    }
    for conflict in &instance.conflicts {
        let code = match conflict.kind {
            ConflictKind::SecondMaster => Code::SplitBrain,
            ConflictKind::AddressClaimed => Code::DuplicateAddress,
            ConflictKind::ForeignRouter => Code::VridMismatch,
            _ => Code::ConfigMismatch,
        };
        add(code, true, conflict.since, &conflict.detail);
    }
    if let Some(takeover) = &instance.takeover {
        let mut services = takeover.services.iter();
        let may_run = takeover.removed_service_may_run
            || services.clone().any(|one| one.state == ReportedServiceState::StopFailed);
        let is_critical = may_run || takeover.vip_blocked_by.is_some();
        if is_critical
            || takeover.penalty.is_some()
            || services.any(|one| one.failed || one.unmanaged.is_some())
        {
            add(Code::ServiceFailed, is_critical, instance.since, "A service has failed or is unmanaged");
        }
    }
    problems
}

pub(super) fn server_problems(server: &VirtualServer) -> Vec<Problem> {
    let name = &server.name;
    let own = |code, cause| Problem::new(code, ObjectKind::VirtualServer, name, server.since, cause);
    let mut problems = Vec::new();
    if !server.quorum.reached {
        problems.push(own(Code::QuorumLost, "Too few real servers are up".to_owned()));
    }
    if let Some(error) = &server.ipvs_error {
        problems.push(own(Code::IpvsRejected, error.clone()));
    }
    for real in server.real_servers.iter().filter(|real| real.is_down()) {
        let code = if real.state == RealServerState::Drained {
            Code::RealServerDrained
        } else {
            Code::RealServerDown
        };
        let cause = format!("{} of {name} is {}", real.address, real.state);
        problems.push(Problem::new(code, ObjectKind::RealServer, &real.address, real.since, cause));
    }
    problems
}
