//! Entry points for `tests/fuzz` into the parsers of the files that the supervisor reads. Each panics if what it has
//! parsed would be stored in a form that it rejects. None changes the host.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_control::{InstanceTransition, OutageLog, ServerRecord};
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::RealServerOverride;
use vrrpd_proto::engine::{AdminOverride, InstanceRef, Unmanaged};
use vrrpd_proto::vrrp::{ReplayState, State};

use super::children::{OverrideFile, StoredUndoLog};
use super::history::format::{self, Entry};
use super::node_alerts::NodeAlerts;
use super::recovery::{Inventory, KernelEntries};
use super::upgrade::UpgradeHandover;
use crate::daemon::ipc::state_file::Records;

/// The parts of a state file from which a VRRP process resumes, without their keys.
pub struct SavedStates {
    /// The state and the last advert of each instance.
    pub instances: Vec<(State, Instant)>,
    /// The ID and the expiry time of each lease.
    pub leases: Vec<[u64; 2]>,
}

/// Parses a state file with the host ID 0.
pub fn state_file(bytes: &[u8]) -> Option<SavedStates> {
    let records = Records::read(bytes, 0)?;
    assert_eq!(Records::read(&records.to_bytes(0), 0).as_ref(), Some(&records));
    Some(SavedStates {
        instances: records.instances.values().map(|record| (record.state, record.last_advert)).collect(),
        leases: records.leases.iter().map(|(_, lease)| *lease).collect(),
    })
}

/// Parses an inventory, and determines what a daemon with the configuration `model` would remove.
pub fn inventory(bytes: &[u8], model: &Model) {
    let mut inventory = Inventory::default();
    // The entries before a damaged one are used.
    drop(inventory.add(bytes));
    assert!(Inventory::default().add(&json(&inventory)).is_ok());
    for old in &inventory.models {
        drop(KernelEntries::all_of(old).except(&KernelEntries::all_of(model)));
    }
}

/// Parses an upgrade handover for a daemon with the configuration `model`. Returns its replay states and history.
pub fn handover(bytes: &[u8], model: &Model) -> Option<(Vec<ReplayState>, Vec<InstanceTransition>)> {
    let handover = UpgradeHandover::read(bytes).ok()?;
    assert!(UpgradeHandover::read(&json(&handover)).is_ok());
    drop((handover.differs_from(model), KernelEntries::all_of(&handover.model)));
    let mut alerts = NodeAlerts::default();
    alerts.restore(&handover.node_alerts);
    alerts.configure(model);
    drop((alerts.resume_messages(), alerts.problems().count()));
    let changes = handover.changes.iter().filter_map(|change| InstanceTransition::deserialize(change).ok());
    Some((handover.instances.iter().map(|saved| saved.memory.clone()).collect(), changes.collect()))
}

/// Parses a maintenance file in the boot with the ID `boot`.
pub fn maintenance(bytes: &[u8], boot: &str) -> Option<(Vec<(InstanceRef, AdminOverride)>, Unmanaged)> {
    super::commands::parse_maintenance_file(bytes, boot).ok()
}

/// Parses the file of real server overrides.
pub fn overrides(bytes: &[u8]) -> Option<Vec<RealServerOverride>> {
    Some(serde_json::from_slice::<OverrideFile>(bytes).ok()?.overrides)
}

/// Parses the IPVS undo log.
pub fn undo_log(bytes: &[u8]) {
    if let Ok(log) = serde_json::from_slice::<StoredUndoLog>(bytes) {
        assert!(serde_json::from_slice::<StoredUndoLog>(&json(&log)).is_ok());
    }
}

/// Parses a history file. Returns the state changes of instances, and those of virtual servers.
pub fn history(bytes: &[u8]) -> (Vec<InstanceTransition>, Vec<ServerRecord>) {
    let (entries, _) = format::decode(bytes);
    let lines: Vec<u8> = format::encode(entries.iter().cloned(), Duration::ZERO).flatten().collect();
    let rewritten = [format::HEADER, &lines].concat();
    let (again, damage) = format::decode(&rewritten);
    assert_eq!((again.len(), damage), (entries.len(), None));
    let (mut instances, mut servers) = (Vec::new(), Vec::new());
    let mut outages = OutageLog::default();
    for entry in entries {
        match entry {
            Entry::Instance(change) => instances.push(change),
            Entry::Server(record) => servers.push(record),
            Entry::Outage(record) => drop(outages.add(&record)),
        }
    }
    (instances, servers)
}

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("what was read from JSON can be written as JSON")
}
