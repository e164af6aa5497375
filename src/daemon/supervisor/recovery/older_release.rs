//! Reconstructs the notification records that releases up to 84e3157 do not write to the state file.

use rustc_hash::FxHashMap;
use vrrpd_model::config::Model;

use crate::daemon::ipc::state_records::{Record, Records, name_hash};

/// Adds a record for each sync group whose members were all in one state, unless the writer has saved the groups.
pub(super) fn infer_groups(records: &mut Records, model: &Model) {
    if records.has_notifications {
        return;
    }
    let instances: FxHashMap<_, _> = model.instances.iter().map(|one| (&one.name, one)).collect();
    for group in &model.sync_groups {
        let state = |name| Some(records.instance(&instances.get(name)?.key())?.state);
        let mut states = group.members.iter().map(state);
        if let Some(first) = states.next().flatten()
            && states.all(|state| state == Some(first))
        {
            records.groups.entry(name_hash(&group.name)).or_insert(Record::new(first, false));
        }
    }
}
