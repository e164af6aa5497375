//! Formats the table of instances. The status page shares its cells, which are not escaped yet.

use chrono::{DateTime, Utc};
use vrrpd_proto::engine::Tracked;
use vrrpd_proto::takeover::fence::describe_wait;

use super::drain::describe_drain;
use super::format::duration;
use super::state_tones::StateTones;
use super::style::{Style, Tone};
use super::table::{self, Cell, align_with_notes};
use super::{admin, services};
use crate::api::{Instance, InstanceState, Node, ReportedRank};

const HEADER: [&str; 8] = ["NAME", "STATE", "SINCE", "PRIORITY", "MASTER", "ADDRESS", "INTERFACE", "VRID"];
/// The number of columns that even a narrow terminal shows. The others only repeat the configuration.
const ESSENTIAL_COLUMNS: usize = 6;

pub(super) fn table(node: &Node, now: DateTime<Utc>, style: Style) -> String {
    if node.instances.is_empty() {
        return String::new();
    }

    let state_tones = StateTones::of_node(node);
    let mut rows = vec![Vec::from(HEADER.map(Cell::heading))];
    let mut all_notes = vec![String::new()];
    for instance in &node.instances {
        let mut row = vec![
            Cell::new(instance.name.clone(), Tone::Plain),
            Cell::new(
                instance.state.as_str().to_ascii_uppercase(),
                state_tones.tone(&instance.name, &instance.state),
            ),
        ];
        row.extend(details(instance, now).map(|text| Cell::new(text, Tone::Plain)));
        rows.push(row);
        all_notes.push(notes(instance).join(", "));
    }

    if let Some(width) = style.width() {
        drop_columns_to_fit(&mut rows, width);
    }
    align_with_notes(&rows, &all_notes, style)
}

fn drop_columns_to_fit(rows: &mut [Vec<Cell>], width: usize) {
    for columns in (ESSENTIAL_COLUMNS..HEADER.len()).rev() {
        if table::width(rows) <= width {
            return;
        }
        for row in rows.iter_mut() {
            row.truncate(columns);
        }
    }
}

/// Returns the cells after the name and the state.
fn details(instance: &Instance, now: DateTime<Utc>) -> [String; 6] {
    let master = match &instance.master {
        None => "-".to_owned(),
        Some(master) if master.is_self => "this node".to_owned(),
        Some(master) => format!("{} ({})", master_address(instance), master.priority),
    };
    [
        duration(now - instance.since.0),
        priority(instance),
        master,
        vip_summary(instance).unwrap_or_else(|| "-".to_owned()),
        instance.interface.as_deref().unwrap_or("-").to_owned(),
        instance.vrid.to_string(),
    ]
}

/// Formats the first VIP, and the number of further ones.
pub(crate) fn vip_summary(instance: &Instance) -> Option<String> {
    match &instance.addresses[..] {
        [] => None,
        [only] => Some(only.address.clone()),
        [first, more @ ..] => Some(format!("{} +{}", first.address, more.len())),
    }
}

/// Lists the VIPs of each instance for which [`vip_summary`] omits some.
pub(super) fn vip_lists(node: &Node, style: Style) -> String {
    let mut text = String::new();
    for instance in node.instances.iter().filter(|instance| instance.addresses.len() > 1) {
        let vips: Vec<&str> = instance.addresses.iter().map(|vip| vip.address.as_str()).collect();
        text += &style.sentence(&format!("VIPs of {}: {}", instance.name, vips.join(", ")));
    }
    text
}

pub(crate) fn master_address(instance: &Instance) -> String {
    let address = instance.master.as_ref().and_then(|master| master.address);
    address.map_or("another node".to_owned(), |address| address.to_string())
}

/// Formats the effective priority, followed by the configured one if that differs.
pub(crate) fn priority(instance: &Instance) -> String {
    let Instance { priority, configured_priority, .. } = instance;
    if priority == configured_priority {
        priority.to_string()
    } else {
        format!("{priority} ({configured_priority})")
    }
}

/// Returns short notes that explain an instance's state and priority, and what it is waiting for.
pub(crate) fn notes(instance: &Instance) -> Vec<String> {
    let mut notes = instance.faults.clone();
    match &instance.rank {
        None | Some(ReportedRank::Healthy) => {
            let lowered = instance.weights.iter().filter(|weight| weight.weight < 0);
            notes.extend(lowered.map(|weight| format!("{}: {}", tracked(&weight.tracked), weight.weight)));
        }
        // The note on the administrative state has the reason.
        Some(ReportedRank::Unserving) => {}
        Some(ReportedRank::Recovering) => {
            notes.push("recovering, until the probe has passed for 30 s".to_owned());
        }
        Some(rank) => notes.push(rank.to_string()),
    }
    notes.extend(admin::notes(instance));
    notes.extend(instance.drain.as_deref().map(describe_drain));
    notes.extend(instance.drain_warning.clone());
    if let Some(fence) = &instance.waits_for_fence {
        notes.push(format!("waiting for {}", describe_wait(&fence.node)));
    }
    if let Some(master) = instance.waits_for_master {
        notes.push(format!("waiting for {master} to stop its services"));
    }
    if let Some(pending) = &instance.waits_for {
        notes.push(format!("waiting for service {} to {}", pending.service, pending.task));
    }
    if let Some(lease) = &instance.missing_lease {
        notes.push(format!("{}: {}", lease_state(instance), lease.detail));
    }
    notes.extend(services::notes(instance));
    notes
}

/// Describes an instance that needs the etcd lease and does not have it.
pub(super) fn lease_state(instance: &Instance) -> &'static str {
    if instance.state == InstanceState::Master {
        "holding the VIP without the etcd lease"
    } else {
        "waiting for the etcd lease"
    }
}

pub(super) fn tracked(tracked: &Tracked) -> String {
    match tracked {
        Tracked::Interface(name) => format!("interface {name}"),
        Tracked::Script(name) => format!("check {name}"),
        Tracked::File(name) => format!("file {name}"),
        Tracked::Process(name) => format!("process {name}"),
        Tracked::Bfd(name) => format!("BFD session {name}"),
    }
}
