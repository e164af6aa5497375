//! The inventory: a runtime file that lists the addresses, routes, rules and interfaces that the daemon may
//! have added. After a crash, the next daemon uses it to remove even those that have left the configuration.

use std::fs::File;
use std::io::{self, BufWriter, Write};

use serde::{Deserialize, Serialize};
use tracing::warn;
use vrrpd_model::config::Model;
use vrrpd_sys::kernel::ChangedSetting;

use crate::daemon::ipc::host_id::host_id;
use crate::daemon::process::run_files::RunFile;
use crate::daemon::stored;
use crate::daemon::supervisor::kernel_model::kernel_part;

/// What a daemon may have added to the kernel. It is saved as a sequence of JSON values, for cleanup after a crash.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Inventory {
    /// Identifies the boot and the network namespace of the daemon that wrote this record.
    #[serde(rename = "here")]
    host_id: u64,
    /// The daemon's configuration. During a reload, both the old and the new one are listed.
    #[serde(serialize_with = "stored::model::serialize_all")]
    #[serde(deserialize_with = "stored::model::deserialize_all")]
    pub(crate) models: Vec<Model>,
    /// The sysctls that the daemon changed.
    pub(crate) settings: Vec<ChangedSetting>,
}

impl Inventory {
    /// Reads the list of kernel entries that a dead daemon may have added. Returns an empty list unless it was written
    /// in this boot and network namespace.
    pub(crate) fn load(file: Option<&RunFile>) -> Self {
        let Some(file) = file else { return Self::default() };
        let mut inventory = Self::default();
        if let Err(error) = inventory.read_from(file) {
            warn!("ignoring {file}: {error}");
        }
        if inventory.host_id == host_id() { inventory } else { Self::default() }
    }

    /// Adds the entries of the inventory file to `self`.
    fn read_from(&mut self, file: &RunFile) -> io::Result<()> {
        Ok(self.add(&file.read()?.unwrap_or_default())?)
    }

    /// Adds the entries in the content of an inventory file, up to the first damaged one.
    pub(crate) fn add(&mut self, bytes: &[u8]) -> serde_json::Result<()> {
        for part in serde_json::Deserializer::from_slice(bytes).into_iter::<Self>() {
            let Self { host_id, models, settings } = part?;
            self.host_id = host_id;
            self.models.extend(models);
            self.settings = settings;
        }
        Ok(())
    }

    /// Replaces the inventory file with what these configurations may add to the kernel.
    pub(crate) fn write(file: &RunFile, models: Vec<Model>, settings: &[ChangedSetting]) {
        if let Err(error) = file.replace_with(|new| write_to(new, models, settings)) {
            warn!("cannot write {file}: {error}");
        }
    }

    /// Appends only the `added` entries to the inventory file, because a reload waits for this write. If the write is
    /// interrupted, the earlier content stays readable.
    pub(crate) fn append(file: &RunFile, added: Model, settings: &[ChangedSetting]) {
        if let Err(error) = file.open_for_append().and_then(|open| write_to(&open, vec![added], settings)) {
            warn!("cannot write {file}: {error}");
        }
    }
}

fn write_to(file: &File, models: Vec<Model>, settings: &[ChangedSetting]) -> io::Result<()> {
    let models = models.into_iter().map(kernel_part).collect();
    let inventory = Inventory { host_id: host_id(), models, settings: settings.to_vec() };
    // JSON rather than postcard, because another version may read the file.
    let mut writer = BufWriter::new(file);
    serde_json::to_writer(&mut writer, &inventory)?;
    writer.flush()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use vrrpd_config::BaseModel;
    use vrrpd_model::config::VrrpInstance;
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};
    use vrrpd_sys::notify::FifoFiles;
    use vrrpd_sys::script::ScriptPermissions;

    use super::*;
    use crate::daemon::ipc::split_model::SplitModel;
    use crate::daemon::ipc::vrrp::StoredConfig;

    #[test]
    fn appended_entries_are_read_despite_a_truncated_last_one() {
        let directory = tempfile::tempdir_in("/dev/shm").unwrap();
        let file = RunFile::beside(&directory.path().join("vrrp.pid"), "inventory").unwrap();
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let instance = |name: &str, vrid| {
            Arc::new(VrrpInstance::with_defaults(name, Vrid::new(vrid).unwrap(), interval))
        };
        let model = |instances: &[_]| Model { instances: instances.to_vec(), ..Model::default() };
        let packed = |model: Model| {
            let permissions = ScriptPermissions::of(&model);
            let model = SplitModel::new(BaseModel::new(model));
            StoredConfig::new(
                model,
                Vec::new(),
                permissions,
                Default::default(),
                Default::default(),
                Default::default(),
                &mut FifoFiles::new(None),
            )
            .config
        };
        let (old, new) = (instance("old", 1), instance("new", 2));
        let before = model(std::slice::from_ref(&old));
        Inventory::write(&file, vec![before.clone()], &[]);
        Inventory::append(&file, packed(model(&[old, new])).differences(&packed(before)), &[]);
        // The daemon was killed in the middle of the next append.
        file.open_for_append().unwrap().write_all(b"{\"here\":").unwrap();
        let inventory = Inventory::load(Some(&file));
        let names: Vec<_> =
            inventory.models.iter().flat_map(|model| &model.instances).map(|one| &one.name).collect();
        assert_eq!(names, ["old", "new"]);
    }
}
