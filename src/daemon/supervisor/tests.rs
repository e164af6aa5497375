//! Tests that the files of versions before the last release can still be read. No test runs those versions.

use std::path::Path;

use vrrpd_proto::balancer::OverrideKind;
use vrrpd_proto::vrrp::{AdminState, State};

use super::children::StoredUndoLog;
use super::fuzz;
use super::recovery::Inventory;
use crate::daemon::ipc::state_file::Records;

fn sample(name: &str) -> Vec<u8> {
    std::fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/stored").join(name)).unwrap()
}

#[test]
fn state_files_of_earlier_versions_can_be_read() {
    for (name, masters, backups, leases) in [("0.1.0/state", 2, 2, 1), ("1.1.0/state", 1, 1, 0)] {
        let bytes = sample(name);
        let host = u64::from_ne_bytes(bytes[8..16].try_into().unwrap());
        let records = Records::read(&bytes, host).unwrap();

        let found = (records.count(State::Master), records.count(State::Backup), records.leases.len());
        assert_eq!(found, (masters, backups, leases), "{name}");
    }
}

#[test]
fn inventories_of_earlier_versions_can_be_read() {
    // In 0.1.0, an inventory had the whole configuration, as in this handover.
    let handover: serde_json::Value = serde_json::from_slice(&sample("form-1.json")).unwrap();
    let whole = serde_json::json!({"here": 1, "models": [handover["model"]], "settings": []});

    for (bytes, vip) in
        [(whole.to_string().into_bytes(), "10.0.0.100"), (sample("1.1.0/inventory"), "192.0.2.100")]
    {
        let mut inventory = Inventory::default();
        inventory.add(&bytes).unwrap();
        assert_eq!(inventory.models[0].instances[0].addresses[0].prefix.address().to_string(), vip);
    }
}

#[test]
fn maintenance_files_of_earlier_versions_can_be_read_after_a_reboot() {
    for (name, instance, reason, unmanaged) in [
        ("0.1.0/maintenance", None, "disk", &["fs"][..]),
        ("1.1.0/maintenance", Some("spare"), "new disk", &[]),
    ] {
        let (states, services) = fuzz::maintenance(&sample(name), "a later boot").unwrap();
        let [(saved, admin)] = &states[..] else { panic!("{name}: {states:?}") };

        assert_eq!(
            (saved.name(), admin.state, &*admin.info.reason),
            (instance, AdminState::Maintenance, reason)
        );
        assert_eq!(services.keys().collect::<Vec<_>>(), unmanaged, "{name}");
    }
}

#[test]
fn the_overrides_and_the_undo_log_of_0_1_0_can_be_read() {
    let overrides = fuzz::overrides(&sample("0.1.0/overrides")).unwrap();
    assert_eq!((&*overrides[0].real, overrides[0].task), ("192.0.2.5:80", OverrideKind::Drain));

    serde_json::from_slice::<StoredUndoLog>(&sample("0.1.0/undo-log")).unwrap();
}

#[test]
fn the_history_of_1_1_0_can_be_read() {
    let (changes, _) = fuzz::history(&sample("1.1.0/history"));
    assert_eq!(changes.len(), 5);
    assert_eq!(changes[4].cause.as_deref(), Some("requested by root: new disk"));
}
