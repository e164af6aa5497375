//! Which addresses, routes, rules and interfaces may stand in the kernel, in a file that outlives all processes: those
//! of an instance that has left the configuration when the next daemon starts must go as well.

use std::fs::File;
use std::io;

use serde::{Deserialize, Serialize};
use tracing::warn;
use vrrpd_model::config::Model;
use vrrpd_sys::kernel::ChangedSetting;

use super::bare::{self, bare};
use super::json;
use crate::daemon::ipc::state_file::here;
use crate::daemon::ipc::vrrp::PackedConfig;
use crate::daemon::process::run_files::RunFile;

/// What a daemon may have put in place.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(in crate::daemon) struct Inventory {
    /// Where that was; see [`here`].
    here: u64,
    /// The configurations that it ran: two during a reload.
    #[serde(deserialize_with = "bare::all")]
    pub(in crate::daemon) models: Vec<Model>,
    /// Settings of the kernel that it changed.
    pub(in crate::daemon) settings: Vec<ChangedSetting>,
}

impl Inventory {
    /// What a dead daemon left in this run of this host, in this network namespace; nothing when that is not sure.
    pub(in crate::daemon) fn left_in(file: Option<&RunFile>) -> Self {
        let Some(file) = file else { return Self::default() };
        let mut left = Self::default();
        let read = file.read().and_then(|text| {
            let text = text.unwrap_or_default();
            for part in serde_json::Deserializer::from_slice(&text).into_iter::<Self>() {
                let Self { here, models, settings } = part?;
                left.here = here;
                left.models.extend(models);
                left.settings = settings;
            }
            Ok(())
        });
        if let Err(error) = read {
            warn!("ignoring {file}: {error}");
        }
        if left.here == here() { left } else { Self::default() }
    }

    /// Writes down what these configurations may put in place.
    pub(in crate::daemon) fn write(file: Option<&RunFile>, models: Vec<Model>, settings: &[ChangedSetting]) {
        tell(file, |file| file.replace_by(|new| write_to(new, models, settings)).map(drop));
    }

    /// Adds what `after` may put in place and `before`, which is written down, does not: a reload waits for this. One that is
    /// broken off here has changed nothing.
    pub(in crate::daemon) fn add(
        file: Option<&RunFile>,
        before: &PackedConfig,
        after: &PackedConfig,
        settings: &[ChangedSetting],
    ) {
        tell(file, |file| write_to(&file.at_its_end()?, vec![after.differences(before)], settings));
    }
}

fn tell(file: Option<&RunFile>, write: impl FnOnce(&RunFile) -> io::Result<()>) {
    if let Some(file) = file
        && let Err(error) = write(file)
    {
        warn!("cannot write {file}: {error}");
    }
}

fn write_to(mut file: &File, models: Vec<Model>, settings: &[ChangedSetting]) -> io::Result<()> {
    let models = models.into_iter().map(bare).collect();
    let inventory = Inventory { here: here(), models, settings: settings.to_vec() };
    // With names, unlike what our own processes say to each other: the reader may be another build.
    json::write(&mut file, &inventory)
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::sync::Arc;

    use vrrpd_model::config::VrrpInstance;
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};
    use vrrpd_sys::script::ScriptPermissions;

    use super::*;
    use crate::daemon::ipc::vrrp::{Pools, StoredConfig, WorkerConfig};

    #[test]
    fn what_a_reload_brings_is_found_and_half_a_line_hides_nothing() {
        let folder = tempfile::tempdir_in("/dev/shm").unwrap();
        let file = RunFile::beside(&folder.path().join("vrrp.pid"), "inventory").unwrap();
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let instance = |name: &str, vrid| {
            Arc::new(VrrpInstance::with_defaults(name, Vrid::new(vrid).unwrap(), interval))
        };
        let model = |instances: &[_]| Model { instances: instances.to_vec(), ..Model::default() };
        let packed = |model: Model| {
            let permissions = ScriptPermissions::of(&model);
            StoredConfig::new(WorkerConfig { model, pools: Pools::new(), permissions, fifos: Vec::new() })
                .config
        };
        let (old, new) = (instance("old", 1), instance("new", 2));
        let before = model(std::slice::from_ref(&old));
        Inventory::write(Some(&file), vec![before.clone()], &[]);
        Inventory::add(Some(&file), &packed(before), &packed(model(&[old, new])), &[]);
        // Killed in the middle of the next one.
        file.at_its_end().unwrap().write_all(b"{\"here\":").unwrap();
        let left = Inventory::left_in(Some(&file));
        let names: Vec<_> =
            left.models.iter().flat_map(|model| &model.instances).map(|one| &one.name).collect();
        assert_eq!(names, ["old", "new"]);
    }
}
