//! The instances of a configuration on their way to the worker: there may be thousands, of which a reload changes a few.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::config::model::{Model, NotifyScripts, VrrpInstance};
use crate::daemon::process::packed::{PackedList, unpack};

/// Each one packed by itself, so that its bytes say whether it has changed. Copies share them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in crate::daemon) struct Instances(PackedList<VrrpInstance>);

impl Instances {
    /// Takes them out of a Model.
    pub(in crate::daemon) fn take(model: &mut Model) -> Self {
        Self(PackedList::of(std::mem::take(&mut model.instances)))
    }

    pub(in crate::daemon) fn is_empty(&self) -> bool {
        self.0.each().next().is_none()
    }

    /// All of them again.
    pub(in crate::daemon) fn unpack(&self) -> Vec<Arc<VrrpInstance>> {
        self.unpack_after(&Self::default(), &[])
    }

    /// The same for who has unpacked `before` to `known`: what has not changed is not there twice.
    pub(in crate::daemon) fn unpack_after(
        &self,
        before: &Self,
        known: &[Arc<VrrpInstance>],
    ) -> Vec<Arc<VrrpInstance>> {
        let mut hooks = Arc::<NotifyScripts>::default();
        let mut new = |bytes| {
            let mut instance: VrrpInstance = unpack(bytes);
            // Neighbours mostly have the same, or none.
            if instance.notify == hooks {
                instance.notify = hooks.clone();
            }
            hooks = instance.notify.clone();
            Arc::new(instance)
        };
        let old = |place: Option<usize>| known.get(place?).cloned();
        self.places_in(before).map(|(bytes, place)| old(place).unwrap_or_else(|| new(bytes))).collect()
    }

    /// Those that differ from all `before`.
    pub(in crate::daemon) fn new_after(&self, before: &Self) -> Vec<Arc<VrrpInstance>> {
        let new = self.places_in(before).filter(|(_, place)| place.is_none());
        new.map(|(bytes, _)| Arc::new(unpack(bytes))).collect()
    }

    fn places_in<'a>(&'a self, before: &'a Self) -> impl Iterator<Item = (&'a [u8], Option<usize>)> {
        let mut places = FxHashMap::default();
        places.reserve(before.0.each().count());
        places.extend(before.0.each().zip(0..));
        self.0.each().map(move |bytes| (bytes, places.get(bytes).copied()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::{AdvertInterval, Seconds, Vrid};

    fn instance(vrid: u8, smtp_alert: bool) -> Arc<VrrpInstance> {
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let plain = VrrpInstance::with_defaults("web", Vrid::new(vrid).unwrap(), interval);
        Arc::new(VrrpInstance {
            notify: Arc::new(NotifyScripts { smtp_alert, ..NotifyScripts::default() }),
            ..plain
        })
    }

    #[test]
    fn an_instance_that_has_not_changed_is_not_there_twice_wherever_it_stands() {
        let packed = |all: &[_]| Instances::take(&mut Model { instances: all.to_vec(), ..Model::default() });
        let old = [instance(1, false), instance(2, false), instance(3, true)];
        let new = [instance(3, true), instance(2, true), instance(4, false), instance(1, false)];
        let (before, after) = (packed(&old), packed(&new));
        let known = before.unpack();
        assert_eq!(known, old);
        let unpacked = after.unpack_after(&before, &known);
        assert_eq!(unpacked, new);
        let places = unpacked.iter().map(|one| known.iter().position(|known| Arc::ptr_eq(known, one)));
        assert_eq!(places.collect::<Vec<_>>(), [Some(2), None, None, Some(0)]);
        assert_eq!(after.new_after(&before), new[1..3]);
        assert!(packed(&[]).is_empty() && !before.is_empty());
    }
}
