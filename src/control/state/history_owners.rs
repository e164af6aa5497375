//! Decides to which instance of a new configuration each recorded state change belongs.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::Instant;

use super::identity::Identity;
use super::updates::InstanceTransition;

/// The instances of a configuration, by identity and by name.
pub(super) struct Owners<'a> {
    names: HashMap<Identity, &'a str>,
    identities: HashMap<&'a str, Identity>,
}

impl<'a> Owners<'a> {
    pub(super) fn new(instances: &'a [Arc<VrrpInstance>]) -> Self {
        let mut owners = Self { names: HashMap::new(), identities: HashMap::new() };
        for (instance, identity) in instances.iter().zip(Identity::of_all(instances)) {
            owners.names.insert(identity, &instance.name);
            owners.identities.insert(&instance.name, identity);
        }
        owners
    }

    /// Returns `change` with the current name of its instance, or `None` if that has been removed or recreated.
    pub(super) fn continued(&self, change: &InstanceTransition) -> Option<InstanceTransition> {
        let identity = change.identity.or_else(|| self.identities.get(&*change.name).copied())?;
        let name = (*self.names.get(&identity)?).into();
        Some(InstanceTransition { name, identity: Some(identity), ..change.clone() })
    }

    /// Returns the changes that still have an instance. An instance that was recreated under its name, as for a new
    /// VRID, keeps its changes as an earlier run, so that they affect neither its state nor its counters.
    pub(super) fn reassign(
        &self,
        changes: impl Iterator<Item = InstanceTransition> + Clone,
        unix_at_zero: Duration,
    ) -> Vec<InstanceTransition> {
        let renamed = self.renamed(changes.clone());
        let mut kept = Vec::new();
        for mut change in changes {
            if let Some(continued) = self.continued(&change) {
                kept.push(continued);
            } else if let Some(identity) = self.identities.get(&*change.name)
                && !renamed.contains(identity)
            {
                change.identity = Some(*identity);
                change.earlier_run.get_or_insert(unix_at_zero + change.at.since(Instant::ZERO));
                kept.push(change);
            }
        }
        kept
    }

    /// Returns the instances that have `changes` under another name.
    fn renamed(&self, changes: impl Iterator<Item = InstanceTransition>) -> HashSet<Identity> {
        let mut renamed = HashSet::new();
        for change in changes {
            if let Some(identity) = change.identity
                && self.names.get(&identity).is_some_and(|name| **name != *change.name)
            {
                renamed.insert(identity);
            }
        }
        renamed
    }
}
