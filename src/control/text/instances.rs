//! Formats instances for `vrrpd status`, `vrrpd why` and `vrrpd status --check`.

use std::fmt::Write;

use chrono::{DateTime, Utc};
use vrrpd_proto::engine::Tracked;

use super::format::{self, bfd_problems, columns, duration, escape, local_time};
use super::{admin, services, virtual_servers};
use crate::api::{
    Conflict, Explanation, FenceStatus, Instance, InstanceExplanation, NoLease, Node, PendingService,
};

/// Formats the output of `vrrpd status`: the tables of instances, services and virtual servers.
pub fn table(node: &Node, now: DateTime<Utc>) -> String {
    let balancing = virtual_servers::table(node, now);
    if node.instances.is_empty() && !balancing.is_empty() {
        return balancing;
    }
    let between = if balancing.is_empty() { "" } else { "\n" };
    instances(node, now) + &services::table(&node.instances) + between + &balancing
}

fn instances(node: &Node, now: DateTime<Utc>) -> String {
    const HEAD: [&str; 9] =
        ["NAME", "STATE", "SINCE", "PRIORITY", "MASTER", "ADDRESS", "INTERFACE", "VRID", ""];
    let rows = node.instances.iter().map(|instance| row(instance, now));
    columns(&std::iter::once(HEAD.map(ToOwned::to_owned)).chain(rows).collect::<Vec<_>>())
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
        remark(instance),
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

/// Summarizes an instance's problems: faults, negative weights, administrative states, conflicts, and what it
/// is waiting for.
pub(crate) fn remark(instance: &Instance) -> String {
    let lowered = instance.weights.iter().filter(|weight| weight.weight < 0);
    let lowered = lowered.map(|weight| format!("{}: {}", tracked(&weight.tracked), weight.weight));
    let faults = instance.faults.iter().map(|fault| escape(fault));
    let conflicts = instance.conflicts.iter().map(|conflict| escape(&conflict.detail));
    let service = instance.waits_for.as_ref();
    let service = service.map(|one| format!("waits for {} to {}", escape(&one.service), escape(&one.task)));
    let lease = instance.lacks_lease.as_ref();
    let phrase = if instance.state == "master" { "serves without" } else { "waits for" };
    let lease = lease.map(|one| format!("{phrase} its lease: {}", escape(&one.detail)));
    let store = standby_etcd_error(instance).map(|one| format!("{STORE}: {}", escape(&one.detail)));
    let fences = instance.waits_for_fence.iter().map(|one| format!("waits for {}", fence(one)));
    let fences = fences.chain(instance.fence_fault.iter().map(|one| format!("fence {}", fence(one))));
    let lasting = admin::remarks(instance).into_iter().chain(fences).chain(service).chain(lease);
    let lasting = lasting.chain(store).chain(conflicts).chain(services::remarks(instance));
    faults.chain(lowered).chain(lasting).collect::<Vec<_>>().join(", ")
}

const STORE: &str = "the store of its lease does not answer";

/// Returns the etcd error of an instance that is not yet trying to acquire its etcd lease.
fn standby_etcd_error(instance: &Instance) -> Option<&NoLease> {
    instance.store_fault.as_deref().filter(|_| instance.lacks_lease.is_none())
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
pub fn explained(explained: &Explanation, now: DateTime<Utc>) -> String {
    match explained {
        Explanation::Instance(explanation) => why(explanation),
        Explanation::Server(server) => virtual_servers::why(server, now),
    }
}

/// Describes the state of an instance in sentences, followed by its recent state changes.
pub(crate) fn why(why: &InstanceExplanation) -> String {
    let InstanceExplanation { instance, changes, .. } = why;
    let mut text = format!(
        "{} is {} since {}",
        escape(&instance.name),
        instance.state.to_ascii_uppercase(),
        local_time(&instance.since.0)
    );
    let because = changes
        .first()
        .map_or_else(|| sentence(&instance.reason, ""), |last| sentence(&last.reason, &last.detail));
    let _ = writeln!(text, "{because}.");
    if !instance.faults.is_empty() {
        let _ = writeln!(text, "What keeps it from serving: {}.", remark(instance));
    }
    text.push_str(&bfd_problems(&why.bfd_problems));
    text.push_str(&admin::sentences(instance));
    text.push_str(&services::sentences(instance));
    if let Some(remark) = instance.waits_for_fence.as_deref() {
        let _ =
            writeln!(text, "Its services wait since {} for {}.", local_time(&remark.since.0), fence(remark));
    }
    if let Some(remark) = instance.fence_fault.as_deref() {
        let since = local_time(&remark.since.0);
        let _ =
            writeln!(text, "Others may not be able to fence this node, since {since}: {}.", fence(remark));
    }
    if let Some(PendingService { service, task, since, until }) = instance.waits_for.as_deref() {
        let (service, task) = (escape(service), escape(task));
        let (since, until) = (local_time(&since.0), local_time(&until.0));
        let _ = writeln!(
            text,
            "It waits for service {service} to {task}, since {since}, until {until} at the latest."
        );
    }
    if let Some(NoLease { detail, since, .. }) = instance.lacks_lease.as_deref() {
        let (detail, since) = (escape(detail), local_time(&since.0));
        let _ = if instance.state == "master" {
            writeln!(text, "It serves without its lease since {since}: {detail}.")
        } else {
            writeln!(text, "It would serve, and waits for its lease since {since}: {detail}.")
        };
    }
    if let Some(NoLease { detail, since, .. }) = standby_etcd_error(instance) {
        let (detail, since) = (escape(detail), local_time(&since.0));
        let _ = writeln!(text, "It could not get its lease: since {since} {STORE}: {detail}.");
    }
    for Conflict { since, detail, .. } in &instance.conflicts {
        let _ = writeln!(text, "Since {} {}.", local_time(&since.0), escape(detail));
    }
    if !instance.weights.is_empty() {
        let parts: Vec<String> = instance
            .weights
            .iter()
            .map(|weight| format!("{:+} by {}", weight.weight, tracked(&weight.tracked)))
            .collect();
        let _ = writeln!(
            text,
            "Its priority is {}: {} by the configuration, {}.",
            instance.priority,
            instance.configured_priority,
            parts.join(", ")
        );
    }
    match (&instance.master, instance.takes_over_after) {
        (Some(master), Some(seconds)) if !master.is_self => {
            let _ = writeln!(
                text,
                "{} serves with priority {}; this node takes over when it is silent for {seconds:.3} s, or gives up.",
                master_address(instance),
                master.priority
            );
        }
        (Some(master), None) if instance.needs_lease && !master.is_self => {
            let _ = writeln!(
                text,
                "{} serves with priority {}; this node takes over when that one gives up, or its lease is over.",
                master_address(instance),
                master.priority
            );
        }
        (None, Some(_)) if instance.waits_for.is_none() && instance.lacks_lease.is_none() => {
            text.push_str("No master has been heard yet.\n")
        }
        _ => {}
    }
    changes.iter().for_each(|change| {
        let _ = writeln!(text, "  {}", format::change(change));
    });
    text
}

/// Formats the reason for a state change as a clause that starts with a colon.
pub(crate) fn sentence(reason: &str, detail: &str) -> String {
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
        ("", detail) => format!(": {}", escape(detail)),
        (what, "") => format!(": {what}"),
        (what, detail) => format!(": {what} ({})", escape(detail)),
    }
}

/// Returns the output line and exit status of `vrrpd status --check`, in the format of a monitoring plugin.
pub fn check(node: &Node, expected: &[(String, String)]) -> (String, u8) {
    const LEVELS: [&str; 3] = ["OK", "WARNING", "CRITICAL"];
    let mut worst = 0;
    let mut found = Vec::new();
    for instance in &node.instances {
        let wanted = expected.iter().find(|(name, _)| *name == instance.name).map(|(_, state)| state);
        let name = escape(&instance.name);
        if instance.state == "fault" {
            worst = 2;
            found.push(format!("{name} is in FAULT: {}", remark(instance)));
        } else if let Some(remark) = &instance.waits_for_fence {
            worst = 2;
            found.push(format!("{name} waits for {}", fence(remark)));
        } else if let Some(fault) = instance.store_fault.as_ref().filter(|fault| fault.no_master) {
            worst = 2;
            found.push(format!("{name} has no master and cannot get its lease: {}", escape(&fault.detail)));
        } else if let Some(wanted) = wanted.filter(|wanted| **wanted != instance.state) {
            worst = 2;
            found.push(format!("{name} is {}, not {wanted}", instance.state));
        } else if let [remark, ..] = &admin::remarks(instance)[..] {
            worst = worst.max(1);
            found.push(format!("{name} is {remark}"));
        } else if let Some(remark) = &instance.fence_fault {
            worst = worst.max(1);
            found.push(format!("{name}: fence {}", fence(remark)));
        } else if let Some(fault) = &instance.store_fault {
            worst = worst.max(1);
            found.push(format!("{name}: {STORE}: {}", escape(&fault.detail)));
        } else if let Some(lease) = instance.lacks_lease.as_ref().filter(|lease| lease.no_master) {
            worst = worst.max(1);
            found.push(format!("{name} waits for its lease: {}", escape(&lease.detail)));
        } else if let [conflict, ..] = &instance.conflicts[..] {
            worst = worst.max(1);
            found.push(format!("{name}: {}", escape(&conflict.detail)));
        } else if instance.priority < instance.configured_priority {
            worst = worst.max(1);
            found.push(format!("{name} has priority {}", priority(instance)));
        }
    }
    for (status, problem) in services::problems(&node.instances) {
        worst = worst.max(status);
        found.push(problem);
    }
    // An `--expect` for a renamed or removed instance must not pass silently.
    let exists = |name: &str| node.instances.iter().any(|instance| instance.name == name);
    for (name, _) in expected.iter().filter(|(name, _)| !exists(name)) {
        worst = 2;
        found.push(format!("there is no instance {}", escape(name)));
    }
    if node.reload.as_ref().is_some_and(|reload| !reload.applied) {
        worst = worst.max(1);
        found.push("the last reload was refused".to_owned());
    }
    let balancing = virtual_servers::check(node);
    worst = worst.max(balancing.worst);
    found.extend(balancing.problems);
    let count = |state| node.instances.iter().filter(|instance| instance.state == state).count();
    let counts = ["master", "backup", "fault"].map(|state| (state, count(state)));
    if found.is_empty() {
        let held =
            counts.iter().filter(|(_, count)| *count > 0).map(|(state, count)| format!("{count} {state}"));
        found.push(held.chain(balancing.summary).collect::<Vec<_>>().join(", "));
    }
    let performance_data = counts.map(|(state, count)| format!("{state}={count}")).join(" ");
    // An unescaped `|` would start the performance data.
    let found = found.join("; ").replace('|', "\\x7c");
    (
        format!(
            "{} - {found} | {performance_data}{}\n",
            LEVELS[usize::from(worst)],
            balancing.performance_data
        ),
        worst,
    )
}

#[cfg(test)]
#[path = "instances_tests.rs"]
mod tests;
