//! Formats instances for `vrrpd status`, `vrrpd why` and `vrrpd status --check`.

use chrono::{DateTime, Utc};
use vrrpd_proto::engine::Tracked;

use super::format::{CRITICAL, WARNING, bfd_problem, columns, duration, escape, history};
use super::style::Style;
use super::{admin, services, virtual_servers};
use crate::api::{
    Conflict, Explanation, FenceStatus, Instance, InstanceExplanation, NoLease, Node, PendingService, Weight,
};

/// Formats the output of `vrrpd status`: the tables of instances, services and virtual servers.
pub fn table(node: &Node, now: DateTime<Utc>, _style: Style) -> String {
    let servers = virtual_servers::table(node, now);
    if node.instances.is_empty() && !servers.is_empty() {
        return servers;
    }
    let separator = if servers.is_empty() { "" } else { "\n" };
    let header = ["NAME", "STATE", "SINCE", "PRIORITY", "MASTER", "ADDRESS", "INTERFACE", "VRID", ""];
    let instances = columns(header, node.instances.iter().map(|instance| row(instance, now)));
    instances + &services::table(&node.instances) + separator + &servers
}

fn row(instance: &Instance, now: DateTime<Utc>) -> [String; 9] {
    let master = match &instance.master {
        None => "-".to_owned(),
        Some(master) if master.is_self => "this node".to_owned(),
        Some(master) => format!("{} ({})", master_address(instance), master.priority),
    };
    let address = match &instance.addresses[..] {
        [] => "-".to_owned(),
        [only] => only.address.clone(),
        [first, more @ ..] => format!("{} +{}", first.address, more.len()),
    };
    [
        escape(&instance.name),
        instance.state.to_ascii_uppercase(),
        duration(now - instance.since.0),
        priority(instance),
        master,
        address,
        instance.interface.as_deref().map_or("-".to_owned(), escape),
        instance.vrid.to_string(),
        notes(instance),
    ]
}

pub(crate) fn master_address(instance: &Instance) -> String {
    let address = instance.master.as_ref().and_then(|master| master.address);
    address.map_or("another node".to_owned(), |address| address.to_string())
}

pub(crate) fn priority(instance: &Instance) -> String {
    let Instance { priority, configured_priority, .. } = instance;
    if priority == configured_priority {
        priority.to_string()
    } else {
        format!("{priority} ({configured_priority})")
    }
}

/// Summarizes an instance's problems in one line: faults, lowered priority, maintenance, conflicts with other
/// hosts, and pending services or leases.
pub(crate) fn notes(instance: &Instance) -> String {
    let lowered = instance.weights.iter().filter(|weight| weight.weight < 0);
    let lowered = lowered.map(|weight| format!("{}: {}", tracked(&weight.tracked), weight.weight));
    let faults = instance.faults.iter().map(|fault| escape(fault));
    let conflicts = instance.conflicts.iter().map(|conflict| escape(&conflict.detail));
    let service = instance.waits_for.as_ref();
    let service = service.map(|one| format!("waits for {} to {}", escape(&one.service), escape(&one.task)));
    let lease = instance.missing_lease.as_ref();
    let phrase = if instance.state == "master" { "serves without" } else { "waits for" };
    let lease = lease.map(|one| format!("{phrase} its lease: {}", escape(&one.detail)));
    let etcd = standby_etcd_error(instance).map(|one| format!("{ETCD_UNREACHABLE}: {}", escape(&one.detail)));
    let fences = instance.waits_for_fence.iter().map(|one| format!("waits for {}", fence(one)));
    let fences = fences.chain(instance.fence_error.iter().map(|one| format!("fence {}", fence(one))));
    let others = admin::notes(instance).into_iter().chain(fences).chain(service).chain(lease);
    let others = others.chain(etcd).chain(conflicts).chain(services::notes(instance));
    faults.chain(lowered).chain(others).collect::<Vec<_>>().join(", ")
}

const ETCD_UNREACHABLE: &str = "the store of its lease does not answer";

/// Returns the instance's etcd error, unless the instance is currently waiting for its etcd lease.
fn standby_etcd_error(instance: &Instance) -> Option<&NoLease> {
    instance.etcd_error.as_deref().filter(|_| instance.missing_lease.is_none())
}

fn fence(FenceStatus { node, detail, .. }: &FenceStatus) -> String {
    format!("{}: {}", escape(node), escape(detail))
}

fn tracked(tracked: &Tracked) -> String {
    match tracked {
        Tracked::Interface(name) => format!("interface {}", escape(name)),
        Tracked::Script(name) => format!("check {}", escape(name)),
        Tracked::File(name) => format!("file {}", escape(name)),
        Tracked::Process(name) => format!("process {}", escape(name)),
        Tracked::Bfd(name) => format!("BFD session {}", escape(name)),
    }
}

/// Formats the output of `vrrpd why` for an instance or a virtual server.
pub fn explanation(explanation: &Explanation, now: DateTime<Utc>, _style: Style) -> String {
    match explanation {
        Explanation::Instance(instance) => why(instance),
        Explanation::Server(server) => virtual_servers::why(server, now),
    }
}

/// Describes the state of an instance in sentences, followed by its recent state changes.
fn why(why: &InstanceExplanation) -> String {
    let InstanceExplanation { instance, changes, .. } = why;
    let (name, state) = (escape(&instance.name), instance.state.to_ascii_uppercase());
    let reason = changes
        .first()
        .map_or_else(|| reason_text(&instance.reason, ""), |last| reason_text(&last.reason, &last.detail));
    let mut text = format!("{name} is {state} since {}: {reason}.\n", instance.since);
    if !instance.faults.is_empty() {
        text += &format!("What keeps it from serving: {}.\n", notes(instance));
    }
    text.extend(why.bfd_problems.iter().map(bfd_problem));
    text += &admin::sentences(instance);
    text += &services::sentences(instance);
    if let Some(pending) = instance.waits_for_fence.as_deref() {
        text += &format!("Its services wait since {} for {}.\n", pending.since, fence(pending));
    }
    if let Some(error @ FenceStatus { since, .. }) = instance.fence_error.as_deref() {
        text += &format!("Others may not be able to fence this node, since {since}: {}.\n", fence(error));
    }
    if let Some(PendingService { service, task, since, until }) = instance.waits_for.as_deref() {
        let (service, task) = (escape(service), escape(task));
        text += &format!(
            "It waits for service {service} to {task}, since {since}, until {until} at the latest.\n"
        );
    }
    if let Some(NoLease { detail, since, .. }) = instance.missing_lease.as_deref() {
        let phrase = if instance.state == "master" { "serves without" } else { "would serve, and waits for" };
        text += &format!("It {phrase} its lease since {since}: {}.\n", escape(detail));
    }
    if let Some(NoLease { detail, since, .. }) = standby_etcd_error(instance) {
        text +=
            &format!("It could not get its lease: since {since} {ETCD_UNREACHABLE}: {}.\n", escape(detail));
    }
    for Conflict { since, detail, .. } in &instance.conflicts {
        text += &format!("Since {since} {}.\n", escape(detail));
    }
    if !instance.weights.is_empty() {
        let weight = |one: &Weight| format!("{:+} by {}", one.weight, tracked(&one.tracked));
        let weights = instance.weights.iter().map(weight).collect::<Vec<_>>().join(", ");
        let Instance { priority, configured_priority: configured, .. } = instance;
        text += &format!("Its priority is {priority}: {configured} by the configuration, {weights}.\n");
    }
    text + &takeover_condition(instance).unwrap_or_default() + &history(changes)
}

/// Returns the line of `vrrpd why` that states when a backup will take over from the current master.
fn takeover_condition(instance: &Instance) -> Option<String> {
    let Some(master) = &instance.master else {
        let is_waiting = instance.waits_for.is_some() || instance.missing_lease.is_some();
        return instance
            .takes_over_after
            .filter(|_| !is_waiting)
            .map(|_| "No master has been heard yet.\n".into());
    };
    let condition = match instance.takes_over_after {
        _ if master.is_self => return None,
        Some(seconds) => format!("it is silent for {seconds:.3} s, or gives up"),
        None if instance.needs_lease => "that one gives up, or its lease is over".to_owned(),
        None => return None,
    };
    let (address, priority) = (master_address(instance), master.priority);
    Some(format!("{address} serves with priority {priority}; this node takes over when {condition}.\n"))
}

/// Describes why an instance changed its state, from the reason code and its detail text.
pub(crate) fn reason_text(reason: &str, detail: &str) -> String {
    let what = match reason {
        "start" => "the instance began",
        "silence" | "preempted" | "release" => "",
        "better_master" => "a higher-priority node takes over",
        "fault" => "something that it needs is missing",
        "recovered" => "what was missing is back",
        "group" => "its sync group changed",
        "address_removed" => "somebody else removed what it held",
        "stalled" => "this host had not run for too long",
        "switchover" => "an operator let another node take over",
        "maintenance" => "an operator took this node out of service",
        "services" => "services that its addresses need do not run here",
        "lease" => "its lease was over, without which the addresses must not be here",
        other => other,
    };
    match (what, detail) {
        ("", detail) => escape(detail),
        (what, "") => what.to_owned(),
        (what, detail) => format!("{what} ({})", escape(detail)),
    }
}

/// Returns the output line and exit status of `vrrpd status --check`, in the format of a monitoring plugin.
pub fn check(node: &Node, expected: &[(String, String)]) -> (String, u8) {
    let mut problems: Vec<_> = node.instances.iter().filter_map(|one| worst_problem(one, expected)).collect();
    problems.extend(services::problems(&node.instances));
    // An `--expect` for a renamed or removed instance must not pass silently.
    for (name, _) in expected.iter().filter(|(name, _)| node.instances.iter().all(|one| one.name != *name)) {
        problems.push((CRITICAL, format!("there is no instance {}", escape(name))));
    }
    if node.reload.as_ref().is_some_and(|reload| !reload.applied) {
        problems.push((WARNING, "the last reload was refused".to_owned()));
    }
    problems.extend(virtual_servers::problems(node));
    let (statuses, problems): (Vec<u8>, Vec<String>) = problems.into_iter().unzip();
    let worst = statuses.into_iter().max().unwrap_or(0);

    let (mut summary, mut performance_data) = (Vec::new(), String::new());
    for state in ["master", "backup", "fault"] {
        let count = node.instances.iter().filter(|instance| instance.state == state).count();
        summary.extend((count > 0).then(|| format!("{count} {state}")));
        performance_data += &format!(" {state}={count}");
    }
    if let count @ 1.. = node.virtual_servers.len() {
        summary.push(format!("{count} virtual server{}", if count == 1 { "" } else { "s" }));
        let reals = node.virtual_servers.iter().flat_map(|server| &server.real_servers);
        let down = reals.clone().filter(|real| virtual_servers::is_down(real)).count();
        performance_data += &format!(" real_up={} real_down={down}", reals.count() - down);
    }
    let text = if problems.is_empty() { summary.join(", ") } else { problems.join("; ") };
    let level = ["OK", "WARNING", "CRITICAL"][usize::from(worst)];
    // An unescaped `|` would start the performance data.
    (format!("{level} - {} |{performance_data}\n", text.replace('|', "\\x7c")), worst)
}

/// Returns an instance's most serious problem for `status --check`, with the exit status that it causes.
fn worst_problem(instance: &Instance, expected: &[(String, String)]) -> Option<(u8, String)> {
    let wanted = expected.iter().find(|(name, _)| *name == instance.name).map(|(_, state)| state);
    let name = escape(&instance.name);
    Some(if instance.state == "fault" {
        (CRITICAL, format!("{name} is in FAULT: {}", notes(instance)))
    } else if let Some(pending) = &instance.waits_for_fence {
        (CRITICAL, format!("{name} waits for {}", fence(pending)))
    } else if let Some(error) = instance.etcd_error.as_ref().filter(|error| error.no_master) {
        (CRITICAL, format!("{name} has no master and cannot get its lease: {}", escape(&error.detail)))
    } else if let Some(wanted) = wanted.filter(|wanted| **wanted != instance.state) {
        (CRITICAL, format!("{name} is {}, not {wanted}", instance.state))
    } else if let Some(note) = admin::notes(instance).first() {
        (WARNING, format!("{name} is {note}"))
    } else if let Some(error) = &instance.fence_error {
        (WARNING, format!("{name}: fence {}", fence(error)))
    } else if let Some(error) = &instance.etcd_error {
        (WARNING, format!("{name}: {ETCD_UNREACHABLE}: {}", escape(&error.detail)))
    } else if let Some(lease) = instance.missing_lease.as_ref().filter(|lease| lease.no_master) {
        (WARNING, format!("{name} waits for its lease: {}", escape(&lease.detail)))
    } else if let Some(conflict) = instance.conflicts.first() {
        (WARNING, format!("{name}: {}", escape(&conflict.detail)))
    } else if instance.priority < instance.configured_priority {
        (WARNING, format!("{name} has priority {}", priority(instance)))
    } else {
        return None;
    })
}

#[cfg(test)]
#[path = "instances_tests.rs"]
mod tests;
