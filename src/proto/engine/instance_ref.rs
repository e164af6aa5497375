//! Recognizes an instance after an edit of the configuration, even if its key or its name has changed.

use std::net::IpAddr;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use vrrpd_model::config::{InstanceKey, VrrpInstance};

/// The properties by which an instance is recognized. Stored as JSON in the maintenance file, where version 0.1.0
/// writes only the key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceRef {
    #[serde(rename = "instance")]
    key: InstanceKey,
    #[serde(default)]
    name: Option<String>,
    /// Without link-local addresses, because unrelated instances on different links often share `fe80::1`.
    #[serde(default)]
    vips: Vec<IpAddr>,
}

#[derive(Clone, Copy, PartialEq)]
enum Property {
    Key,
    Name,
    Vip,
}

/// The properties of an instance that one criterion compares. The others are `None`.
#[derive(PartialEq, Eq, Hash)]
struct Values<'a> {
    key: Option<&'a InstanceKey>,
    name: Option<&'a str>,
    vip: Option<&'a IpAddr>,
}

/// What two instances must share to match, best first. Two properties outweigh one, so that an edit may swap names or
/// VRIDs.
const CRITERIA: [&[Property]; 6] = {
    use Property::{Key, Name, Vip};
    [&[Key, Name], &[Key, Vip], &[Name, Vip], &[Key], &[Name], &[Vip]]
};

impl InstanceRef {
    pub fn of(instance: &VrrpInstance) -> Self {
        let is_link_local = |vip: &IpAddr| matches!(vip, IpAddr::V6(vip) if vip.is_unicast_link_local());
        let vips = instance.all_addresses().map(|vip| vip.prefix.address()).filter(|vip| !is_link_local(vip));
        Self { key: instance.key(), name: Some(instance.name.clone()), vips: vips.collect() }
    }

    pub fn of_all(instances: &[Arc<VrrpInstance>]) -> Vec<Self> {
        instances.iter().map(|instance| Self::of(instance)).collect()
    }

    pub fn key(&self) -> &InstanceKey {
        &self.key
    }

    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    pub(super) fn vips(&self) -> &[IpAddr] {
        &self.vips
    }

    /// For each of the `old` instances, returns the index of the one in `new` that it has become. No index is returned
    /// twice.
    pub fn successors<'a>(old: impl IntoIterator<Item = &'a Self>, new: &[Self]) -> Vec<Option<usize>> {
        let old: Vec<&Self> = old.into_iter().collect();
        let mut successors = vec![None; old.len()];
        let mut is_taken = vec![false; new.len()];

        for criterion in CRITERIA {
            if successors.iter().all(Option::is_some) {
                break;
            }

            let candidates = Self::candidates(new, &is_taken, criterion);
            for (instance, successor) in old.iter().zip(&mut successors) {
                if successor.is_some() {
                    continue;
                }
                let matches = instance.values(criterion).filter_map(|value| candidates.get(&value));
                *successor = matches.flatten().copied().find(|index| !is_taken[*index]);
                if let Some(index) = *successor {
                    is_taken[index] = true;
                }
            }
        }
        successors
    }

    /// Groups the indexes of the `new` instances that are not taken by their values for `criterion`.
    fn candidates<'a>(
        new: &'a [Self],
        is_taken: &[bool],
        criterion: &[Property],
    ) -> FxHashMap<Values<'a>, Vec<usize>> {
        let mut candidates: FxHashMap<_, Vec<usize>> = FxHashMap::default();
        for (index, instance) in new.iter().enumerate() {
            if is_taken[index] {
                continue;
            }
            for value in instance.values(criterion) {
                candidates.entry(value).or_default().push(index);
            }
        }
        candidates
    }

    /// Returns the properties in `criterion`: once for each VIP if it includes those, and otherwise once.
    fn values(&self, criterion: &[Property]) -> impl Iterator<Item = Values<'_>> {
        let key = if criterion.contains(&Property::Key) { Some(&self.key) } else { None };
        let name = if criterion.contains(&Property::Name) { self.name() } else { None };
        let has_vip = criterion.contains(&Property::Vip);

        let count = if has_vip { self.vips.len() } else { 1 };
        (0..count).map(move |index| {
            let vip = if has_vip { self.vips.get(index) } else { None };
            Values { key, name, vip }
        })
    }
}
