//! Tests that handovers can be read back, and that their JSON does not change.

use std::path::{Path, PathBuf};

use vrrpd_config::{Request, read};

use super::*;
use crate::daemon::supervisor::recovery::Inventory;

fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/stored")
}

fn model_of(file: &Path) -> Option<Model> {
    read(&Request::offline(file)).for_start().ok()
}

fn handover_of(model: &Model) -> UpgradeHandover {
    let known = |instance: &std::sync::Arc<vrrpd_model::config::VrrpInstance>| SavedInstance {
        instance: instance.key(),
        number: 7,
        memory: ReplayState::default(),
    };
    let fifo = |fifo: &Fifo| OpenFifo { fifo: fifo.clone(), open: 3, made: true };
    UpgradeHandover {
        instances: model.instances.iter().map(known).collect(),
        fifos: model.global.fifos.iter().map(fifo).collect(),
        proven: model.scripts.iter().map(|script| script.test.clone()).collect(),
        checker: CheckerState {
            marks: model.global.balancing.marks.given.clone().into_iter().collect(),
            ..CheckerState::default()
        },
        ..UpgradeHandover::new(model, &PidPaths::defaults(&model.global))
    }
}

/// The last release reads this JSON. Add a new field to the fixture, but never rename or remove one that it uses.
#[test]
fn the_written_json_does_not_change() {
    let text = std::fs::read(fixtures().join("handover-written.json")).unwrap();
    let handover: Value = serde_json::from_slice(&text).unwrap();
    assert_written_as(&UpgradeHandover::read(&text).unwrap(), &handover);

    let expected =
        serde_json::json!({"here": 1, "models": [handover["model"]], "settings": handover["settings"]});
    let mut inventory = Inventory::default();
    inventory.add(expected.to_string().as_bytes()).unwrap();
    assert_written_as(&inventory, &expected);
}

/// Compares by line, so that a failure shows the field that differs.
fn assert_written_as(value: &impl Serialize, expected: &Value) {
    let [written, expected] = [serde_json::to_value(value).unwrap(), expected.clone()].map(|mut json| {
        json.sort_all_objects();
        format!("{json:#}")
    });
    for (written, expected) in written.lines().zip(expected.lines()) {
        assert_eq!(written.trim_end_matches(','), expected.trim_end_matches(','));
    }
}

#[test]
fn every_configuration_can_be_handed_over() {
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/configurations/*/*.conf");
    let mut tried = 0;
    for file in glob::glob(&files.to_string_lossy()).unwrap().map(Result::unwrap) {
        let Some(model) = model_of(&file) else { continue };
        let handover = handover_of(&model);
        let text =
            serde_json::to_vec(&handover).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let read = UpgradeHandover::read(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        assert_eq!(read.model, handover.model, "{}", file.display());
        tried += 1;
    }
    assert!(tried > 100, "{tried}");
}

#[test]
fn an_unknown_format_and_malformed_text_are_rejected() {
    let later = br#"{"form":2,"version":"vrrpd v9.0.0","anything":[]}"#;
    let refusal = UpgradeHandover::read(later).unwrap_err().to_string();
    assert!(refusal.starts_with("vrrpd v9.0.0 uses upgrade format 2, but vrrpd v"), "{refusal}");
    for damaged in ["", "{", "[]", r#"{"form":1,"version":"x"}"#] {
        assert!(UpgradeHandover::read(damaged.as_bytes()).is_err(), "{damaged}");
    }
}

#[test]
fn only_a_daemon_of_at_least_2_0_0_can_be_replaced() {
    for version in ["0.1.0", "1.2.0", "1.10.0", "1.1.10-rc.1"] {
        // The handover of such a version lacks required fields, which must not hide the reason.
        let text = format!(r#"{{"form":1,"version":"vrrpd v{version}"}}"#);
        let refusal = UpgradeHandover::read(text.as_bytes()).unwrap_err().to_string();
        assert!(refusal.contains(version) && refusal.contains("Install 2.0.0"), "{refusal}");
    }
    for version in ["2.0.0", "2.0.1-rc.1", "10.0.0", env!("CARGO_PKG_VERSION")] {
        assert!(!is_too_old(&format!("vrrpd v{version}")), "{version}");
    }
}
