//! Tests of the dumps of an engine that has not been started.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Authentication, Hmac, HmacKey, HmacMode, Model, Password, VrrpInstance};
use vrrpd_model::units::{AdvertInterval, Instant, Seconds, Vrid};
use vrrpd_proto::engine::{Engine, Snapshot};

use super::source::render;
use super::*;

fn instance(name: &str) -> VrrpInstance {
    VrrpInstance::with_defaults(name, Vrid::new(51).unwrap(), AdvertInterval::V2(Seconds::new(1).unwrap()))
}

fn snapshot(instances: Vec<VrrpInstance>) -> Snapshot {
    let instances = instances.into_iter().map(Arc::new).collect();
    Engine::new(Model { instances, ..Model::default() }, Instant::ZERO).view().snapshot()
}

#[test]
fn no_dump_holds_a_secret() {
    let password = Password::new(b"geheim12").unwrap();
    let key = HmacKey { id: 7, secret: b"geheim12geheim12geheim12geheim12".to_vec() };
    let hmac =
        Hmac { keys: vec![key], active: 7, mode: HmacMode::Enforce, window: Some(Duration::from_secs(5)) };
    let all = [Authentication::Pass(password), Authentication::Ah(password), Authentication::Hmac(hmac)];
    let snapshot = snapshot(
        all.into_iter().map(|authentication| VrrpInstance { authentication, ..instance("V") }).collect(),
    );
    let mut texts = vec![configuration(&snapshot)];
    for file in [DumpFile::ParentData, DumpFile::Data, DumpFile::CheckData, DumpFile::Stats, DumpFile::Json] {
        texts.push(render(file, &snapshot.clone().into()).unwrap());
    }
    for text in texts {
        assert!(!text.is_empty() && !text.contains("geheim"), "{text}");
    }
}

#[test]
fn without_instances_there_is_no_json() {
    assert_eq!(render(DumpFile::Json, &snapshot(vec![]).into()), None);
    assert_eq!(render(DumpFile::Stats, &snapshot(vec![]).into()).as_deref(), Some(""));
}

#[test]
fn a_name_cannot_forge_another_line() {
    let data = render(DumpFile::Data, &snapshot(vec![instance("A\n VRRP Instance = B")]).into()).unwrap();
    assert!(data.contains("\n VRRP Instance = A  VRRP Instance = B\n"), "{data}");
}
