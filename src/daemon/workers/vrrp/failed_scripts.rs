//! Reports the failed notify scripts of instances and sync groups as health problems.

use vrrpd_proto::engine::Engine;
use vrrpd_proto::health::{ObjectKind, Problem};
use vrrpd_sys::notify::NotifyRunner;

pub(super) fn problems(engine: &Engine, scripts: &NotifyRunner) -> Vec<Problem> {
    let model = engine.model();
    if !model.global.warn_on_notify_failure {
        return Vec::new();
    }
    let instances = engine.ids().zip(&model.instances).filter_map(|(id, instance)| {
        Some(scripts.failure(id)?.problem(ObjectKind::Instance, &instance.name).affecting([&instance.name]))
    });
    let groups = engine.view().groups().zip(&model.sync_groups).filter_map(|((id, ..), group)| {
        Some(scripts.failure(id)?.problem(ObjectKind::SyncGroup, &group.name).affecting(&group.members))
    });
    instances.chain(groups).collect()
}
