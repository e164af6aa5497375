//! Formats `vrrpd why`: the problems, the state in sentences, and the recent outages and state changes with their causes.

use std::slice;

use chrono::{DateTime, Utc};

use vrrpd_model::text::quote;
use vrrpd_proto::health::Severity;
use vrrpd_proto::takeover::fence::describe_wait;
use vrrpd_proto::track::RECOVERY_TIME;

use super::drain::describe_drain;
use super::format::{cause, paragraphs, reason_text, time};
use super::instances::{lease_state, master_address, tracked};
use super::style::Style;
use super::{admin, changes, monitors, outages, problems, services, status, vips, virtual_servers};
use crate::api::{
    BfdProblem, Change, Explanation, Health, Instance, InstanceExplanation, InstanceState, MoveState,
    NodeExplanation, Quorum, ReportedRank, ServerExplanation, VirtualServer, Weight,
};
use crate::diagnosis::{Diagnosis, Evidence, is_local_failure};

/// Limit on the instances, and on the virtual servers, that get a sentence when several are explained.
const MAX_EXPLAINED: usize = 20;

/// Formats the output of `vrrpd why`.
pub fn explanation(explanation: &Explanation, now: DateTime<Utc>, style: Style) -> String {
    match explanation {
        Explanation::Instance(why) => instance(why, now, style),
        Explanation::Server(why) => server(why, now, style),
        Explanation::Node(why) => node(why, now, style),
    }
}

fn instance(why: &InstanceExplanation, now: DateTime<Utc>, style: Style) -> String {
    let InstanceExplanation { instance, changes, .. } = why;
    let health = &why.health;
    let instances = slice::from_ref(instance);
    let evidence = Evidence { vips: &why.vips, problems: &health.problems, instances, findings: &[] };
    let diagnosis = Diagnosis::new(evidence, problems::MAX_CAUSES);

    let mut lines = vec![instance_state(instance, changes, health)];
    if !instance.faults.is_empty() && !has_local_failure(instance, health) {
        lines.push(format!("{} cannot become MASTER: {}", instance.name, instance.faults.join(", ")));
    }
    lines.extend(instance_details(instance));
    lines.extend(last_move(instance));
    lines.extend(why.bfd_problems.iter().map(bfd_problem));

    paragraphs([
        vips::lines(&diagnosis.vips, style),
        problems::list(&diagnosis, now, style),
        sentences(lines, style),
        monitors::tables(&monitors::without_causes(&why.monitors, &diagnosis), now, style),
        services::table(instances, style),
        outages::table(&why.outages, style),
        changes::table(changes, style),
    ])
}

fn server(why: &ServerExplanation, now: DateTime<Utc>, style: Style) -> String {
    let server = &why.virtual_server;
    let health = &why.health;
    let mut lines = vec![server_state(server)];
    if let Some(sorry) = server.sorry_server.as_ref().filter(|sorry| sorry.used) {
        lines.push(format!("The sorry server {} receives all traffic", sorry.address));
    }
    lines.extend(why.bfd_problems.iter().map(bfd_problem));
    let evidence = Evidence { problems: &health.problems, ..Evidence::default() };
    paragraphs([
        sentences(lines, style),
        problems::list(&Diagnosis::new(evidence, problems::MAX_CAUSES), now, style),
        virtual_servers::table(slice::from_ref(server), now, style),
        changes::table(&why.changes, style),
    ])
}

fn node(why: &NodeExplanation, now: DateTime<Utc>, style: Style) -> String {
    let NodeExplanation { node, changes, .. } = why;
    let mut lines = Vec::new();
    let health = &node.health;
    for instance in node.instances.iter().take(MAX_EXPLAINED) {
        lines.push(instance_state(instance, changes, health));
    }
    lines.extend(node.virtual_servers.iter().take(MAX_EXPLAINED).map(server_state));
    if let more @ 1.. = node.instances.len() + node.virtual_servers.len() - lines.len() {
        lines.push(format!("`vrrpd status` lists {more} more, and `vrrpd why NAME` explains one"));
    }
    paragraphs([
        status::opening(node, now, style),
        sentences(lines, style),
        outages::table(&why.outages, style),
        changes::table(changes, style),
    ])
}

/// Describes a move that is being verified or has failed, for an operator whose command was interrupted.
fn last_move(instance: &Instance) -> Vec<String> {
    let (name, Some(last)) = (&instance.name, &instance.last_move) else { return Vec::new() };
    if last.verification == MoveState::Verifying {
        return vec![format!("vrrpd is verifying a move of {name}")];
    }
    let Some(at) = last.at.filter(|_| last.verification.is_failure()) else { return Vec::new() };

    let mut lines = vec![format!("The last move of {name} failed at {}", time(at))];
    lines.extend(last.message.lines().map(|line| line.trim_end_matches('.').to_owned()));
    lines
}

fn sentences(lines: Vec<String>, style: Style) -> String {
    lines.iter().map(|line| style.sentence(line)).collect()
}

/// Whether a problem already describes why `instance` is in FAULT or has a lower priority.
fn has_local_failure(instance: &Instance, health: &Health) -> bool {
    let mut problems = health.problems.iter().filter(|problem| problem.affects.contains(&instance.name));
    // A warning only lowers the priority, so it does not explain a FAULT.
    problems.any(|problem| {
        is_local_failure(problem) && (instance.faults.is_empty() || problem.severity == Severity::Critical)
    })
}

fn instance_state(instance: &Instance, changes: &[Change], health: &Health) -> String {
    let state = instance.state.as_str().to_ascii_uppercase();
    let sentence = format!("{} is {state} since {}", instance.name, time(instance.since));
    if instance.state != InstanceState::Master && has_local_failure(instance, health) {
        return sentence;
    }

    let last = changes
        .iter()
        .find(|change| change.name == instance.name)
        .filter(|last| last.to.is(&instance.state) && !last.earlier_run);
    // With many instances, `changes` may not reach back to this instance's last change.
    let reason = last.map_or_else(|| reason_text(&instance.reason, &instance.faults.join(", ")), cause);
    format!("{sentence}: {reason}")
}

/// Describes what determines an instance's priority, what it is waiting for, and when it would take over.
fn instance_details(instance: &Instance) -> Vec<String> {
    let Instance { name, priority, configured_priority, .. } = instance;
    let mut lines = Vec::new();
    lines.extend(admin::sentences(instance));
    if let Some(drain) = &instance.drain {
        lines.push(format!("{name} is {}", describe_drain(drain)));
    }
    if let Some(warning) = &instance.drain_warning {
        lines.push(format!("{name}: {warning}"));
    }
    lines.extend(services::sentences(instance));
    if let Some(fence) = &instance.waits_for_fence {
        lines.push(format!("{name} is waiting for {}: {}", describe_wait(&fence.node), fence.detail));
    }
    if let Some(master) = instance.waits_for_master {
        lines.push(format!("{name} has won the election, and is waiting for {master} to stop its services"));
    }
    if let Some(pending) = &instance.waits_for {
        let (service, task, until) = (&pending.service, &pending.task, time(pending.until));
        lines.push(format!("{name} is waiting for service {service} to {task}, until {until} at the latest"));
    }
    if let Some(lease) = &instance.missing_lease {
        lines.push(format!(
            "{name} has been {} since {}: {}",
            lease_state(instance),
            time(lease.since),
            lease.detail
        ));
    }
    if !instance.weights.is_empty() {
        let weight = |one: &Weight| format!("{:+} from {}", one.weight, tracked(&one.tracked));
        let weights = instance.weights.iter().map(weight).collect::<Vec<_>>().join(", ");
        lines.push(format!(
            "The effective priority is {priority}: {configured_priority} configured, {weights}"
        ));
    }
    if instance.rank == Some(ReportedRank::Recovering) {
        let seconds = RECOVERY_TIME.as_secs();
        lines.push(format!("The rank is recovering until the probe has passed for {seconds} s"));
    }
    lines.extend(takeover_condition(instance));
    lines
}

/// States when a backup will take over from the current master.
fn takeover_condition(instance: &Instance) -> Option<String> {
    let Some(master) = &instance.master else {
        let is_waiting = instance.waits_for.is_some() || instance.missing_lease.is_some();
        let is_listening = instance.takes_over_after.is_some() && !is_waiting;
        return is_listening.then(|| "No valid advert from a MASTER has arrived yet".to_owned());
    };
    let condition = match instance.takes_over_after {
        _ if master.is_self || instance.state == InstanceState::Fault => return None,
        Some(seconds) => format!("sends no advert for {seconds:.3} s"),
        None if instance.needs_lease => "loses the etcd lease".to_owned(),
        None => return None,
    };
    let (address, priority) = (master_address(instance), master.priority);
    let preemption = preemption(instance, priority);
    Some(format!(
        "{address} is MASTER with priority {priority}. This node takes over if the MASTER releases the VIP or \
         {condition}{preemption}"
    ))
}

/// Returns the sentences about a backup that outranks its master, each after a period. Otherwise the text is empty.
fn preemption(instance: &Instance, master_priority: u8) -> String {
    if instance.priority <= master_priority {
        return String::new();
    }
    if !instance.preempt {
        let name = quote(&instance.name);
        return format!(
            ". This node has the higher priority, but `nopreempt` keeps it BACKUP. To move the VIP here, run \
             `vrrpd switchover --release {}` on the MASTER. If that node has `nopreempt` too, omit `--release`, which \
             prevents a drain",
            name.as_deref().unwrap_or("--all")
        );
    }
    if instance.hold.is_some() || instance.waits_for.is_some() {
        return String::new();
    }
    ". It also preempts, but only with its whole sync group and after any `preempt_delay`".to_owned()
}

fn server_state(server: &VirtualServer) -> String {
    let (name, state, since) = (&server.name, server.state.as_str().to_ascii_uppercase(), time(server.since));
    let Quorum { weight, needed, .. } = server.quorum;
    format!(
        "{name} is {state} since {since}: its live real servers have weight {weight}, and its quorum is {needed}"
    )
}

fn bfd_problem(BfdProblem { session, detail, at, .. }: &BfdProblem) -> String {
    format!("BFD session {session} at {}: {detail}", time(*at))
}
