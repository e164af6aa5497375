//! A configuration whose VRRP instances are serialized individually. There may be thousands, of which a reload changes a few.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use tracing::warn;
use vrrpd_config::BaseModel;
use vrrpd_model::config::{GlobalDefs, Model, Test, VrrpInstance};
use vrrpd_sys::kernel;

use crate::daemon::ipc::state_file::build_hash;
use crate::daemon::process::packed::{PackedList, unpack};

/// A [`BaseModel`] with serialized instances, which the supervisor forwards in a reload without decoding them.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SplitModel {
    /// The configuration without its VRRP instances.
    base: BaseModel,
    instances: Instances,
    has_own_interfaces: bool,
}

impl SplitModel {
    pub(crate) fn new(mut model: BaseModel) -> Self {
        let has_own_interfaces = !model.without_servers().own_interfaces().is_empty();
        let instances = Instances::take(model.without_servers_mut());
        Self { base: model, instances, has_own_interfaces }
    }

    /// Returns the configuration with its VRRP instances deserialized.
    pub(crate) fn unpack(&self) -> BaseModel {
        self.with_instances(self.instances.unpack())
    }

    /// Like [`Self::unpack`], but reuses the instances whose hashes are in `running`.
    pub(super) fn unpack_after(&self, running: &FxHashMap<u64, Arc<VrrpInstance>>) -> BaseModel {
        self.with_instances(self.instances.unpack_after(running).0)
    }

    fn with_instances(&self, instances: Vec<Arc<VrrpInstance>>) -> BaseModel {
        let mut model = self.base.clone();
        model.without_servers_mut().instances = instances;
        model
    }

    pub(crate) fn global(&self) -> &GlobalDefs {
        self.base.global()
    }

    /// Returns the configuration without its instances and virtual servers.
    pub(crate) fn without_instances(&self) -> &Model {
        self.base.without_servers()
    }

    /// Returns the command or probe of each track script.
    pub(crate) fn tests(&self) -> impl Iterator<Item = &Test> {
        self.base.without_servers().scripts.iter().map(|script| &script.test)
    }

    /// Marks the track scripts in `proven` as having succeeded once.
    pub(crate) fn trust(&mut self, proven: &[Test]) {
        self.base.without_servers_mut().trust(proven);
    }

    /// Chooses the names of the VMAC and ipvlan interfaces, then splits the VRRP instances off the configuration. The
    /// instances are deserialized only if one of them needs such an interface.
    pub(super) fn choose_interface_names(self) -> (BaseModel, Instances) {
        let Self { mut base, mut instances, has_own_interfaces } = self;
        if has_own_interfaces {
            let model = base.without_servers_mut();
            model.instances = instances.unpack();
            if let Err(error) = kernel::choose_names(model) {
                warn!("cannot check VMAC names against the existing interfaces: {error}");
            }
            instances = Instances::take(model);
        }
        (base, instances)
    }
}

/// A list of individually serialized instances, so that a change is detected by comparing bytes. Clones share
/// the bytes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Instances(PackedList<VrrpInstance>);

impl Instances {
    /// Moves the VRRP instances out of `model` and serializes them.
    fn take(model: &mut Model) -> Self {
        Self(PackedList::of(std::mem::take(&mut model.instances)))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.iter().next().is_none()
    }

    pub(super) fn unpack(&self) -> Vec<Arc<VrrpInstance>> {
        self.unpack_or_reuse(std::iter::repeat(None))
    }

    /// Returns a hash of each VRRP instance, by which the next reload recognizes unchanged instances. The
    /// chance of a collision is 1 in 2^64.
    fn fingerprints(&self) -> Vec<u64> {
        self.0.iter().map(|bytes| build_hash(&bytes)).collect()
    }

    /// Returns all VRRP instances and their hashes. An instance whose hash is in `running` is reused instead of
    /// being deserialized again.
    pub(super) fn unpack_after(
        &self,
        running: &FxHashMap<u64, Arc<VrrpInstance>>,
    ) -> (Vec<Arc<VrrpInstance>>, Vec<u64>) {
        let fingerprints = self.fingerprints();
        (self.unpack_or_reuse(fingerprints.iter().map(|one| running.get(one).cloned())), fingerprints)
    }

    fn unpack_or_reuse(
        &self,
        running: impl Iterator<Item = Option<Arc<VrrpInstance>>>,
    ) -> Vec<Arc<VrrpInstance>> {
        let (mut scripts, mut interface) = (Arc::default(), None);
        let mut new = |bytes| {
            let mut instance: VrrpInstance = unpack(bytes);
            // Adjacent instances usually have the same interface and the same notify scripts, or none.
            share(&mut instance.notify, &mut scripts);
            share(&mut instance.interface, &mut interface);
            Arc::new(instance)
        };
        self.0.iter().zip(running).map(|(bytes, running)| running.unwrap_or_else(|| new(bytes))).collect()
    }

    /// Deserializes only the VRRP instances that are not in `before`.
    pub(super) fn new_after(&self, before: &Self) -> Vec<Arc<VrrpInstance>> {
        let mut running = FxHashSet::default();
        running.reserve(before.0.iter().count());
        running.extend(before.0.iter());
        self.0.iter().filter(|bytes| !running.contains(bytes)).map(|bytes| Arc::new(unpack(bytes))).collect()
    }
}

/// Makes the reference-counted `value` share the allocation of `previous` if they are equal, and otherwise replaces
/// `previous`.
fn share<T: Clone + PartialEq>(value: &mut T, previous: &mut T) {
    if value == previous { value.clone_from(previous) } else { previous.clone_from(value) }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::NotifyScripts;
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};

    use super::*;

    fn instance(vrid: u8, smtp_alert: bool) -> Arc<VrrpInstance> {
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let plain = VrrpInstance::with_defaults("web", Vrid::new(vrid).unwrap(), interval);
        Arc::new(VrrpInstance {
            notify: Arc::new(NotifyScripts { smtp_alert, ..NotifyScripts::default() }),
            ..plain
        })
    }

    #[test]
    fn an_unchanged_instance_is_shared_even_if_it_moves() {
        let packed = |all: &[_]| Instances::take(&mut Model { instances: all.to_vec(), ..Model::default() });
        let old = [instance(1, false), instance(2, false), instance(3, true)];
        let new = [instance(3, true), instance(2, true), instance(4, false), instance(1, false)];
        let (before, after) = (packed(&old), packed(&new));
        let running = before.unpack();
        assert_eq!(running, old);
        let (unpacked, _) =
            after.unpack_after(&before.fingerprints().into_iter().zip(running.clone()).collect());
        assert_eq!(unpacked, new);
        let indexes = unpacked.iter().map(|one| running.iter().position(|running| Arc::ptr_eq(running, one)));
        assert_eq!(indexes.collect::<Vec<_>>(), [Some(2), None, None, Some(0)]);
        assert_eq!(after.new_after(&before), new[1..3]);
        assert!(packed(&[]).is_empty() && !before.is_empty());
    }
}
