//! Decides whether the old binary must reload before an upgrade, to stop the instances that an edit has dropped.

use std::collections::HashSet;

use vrrpd_model::config::Model;
use vrrpd_proto::engine::InstanceRef;

use super::handover::UpgradeHandover;
use crate::daemon::supervisor::commands::AdminStore;

/// The old binary must reload, but would thereby end the maintenance of this instance.
#[derive(Debug, thiserror::Error)]
#[error(
    "the running version would end the maintenance of {0} by applying the edited configuration. Undo the edit, \
     upgrade, and then apply it with `vrrpd reload`"
)]
pub(super) struct EndsMaintenance(String);

/// Returns whether the old binary must reload, because `model` lacks some of the running instances.
pub(super) fn needs_reload(handover: &UpgradeHandover, model: &Model) -> Result<bool, EndsMaintenance> {
    let keys: HashSet<_> = model.instances.iter().map(|instance| instance.key()).collect();
    let dropped: Vec<_> = handover.instances.iter().filter(|saved| !keys.contains(&saved.instance)).collect();
    if dropped.is_empty() || handover.previews_edits {
        return Ok(!dropped.is_empty());
    }
    let store = AdminStore::load(&handover.pid_files);
    let in_maintenance: HashSet<_> = store.maintenance_keys().collect();
    let (old, new) = (InstanceRef::of_all(&handover.model.instances), InstanceRef::of_all(&model.instances));
    let recreated = old.iter().zip(InstanceRef::successors(&old, &new)).find(|(old, successor)| {
        in_maintenance.contains(old.key()) && successor.is_some_and(|index| new[index].key() != old.key())
    });
    match recreated {
        None => Ok(true),
        // An instance in maintenance has no VIP to release.
        Some(_) if dropped.iter().all(|saved| in_maintenance.contains(&saved.instance)) => Ok(false),
        Some((instance, _)) => Err(EndsMaintenance(instance.name().unwrap_or_default().to_owned())),
    }
}
