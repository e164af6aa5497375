//! The units of the configuration: its sync groups, and the instances that are in none.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use vrrpd_model::config::Model;

use crate::nodes::escape;

/// A unit is identified by its name in observations, which is escaped.
#[derive(Debug, Default)]
pub(super) struct Layout {
    /// The names of each unit's instances.
    members: BTreeMap<String, Vec<String>>,
    /// The unit of each instance and sync group.
    units: HashMap<String, String>,
    with_failover: BTreeSet<String>,
    has_client_probes: bool,
    has_nodes: bool,
}

impl Layout {
    pub(super) fn of(model: &Model) -> Self {
        let mut layout = Self {
            has_client_probes: !model.client_probes.is_empty(),
            has_nodes: !model.global.nodes.is_empty(),
            ..Self::default()
        };
        if !layout.can_observe() {
            return layout;
        }

        for group in &model.sync_groups {
            for name in group.members.iter().chain([&group.name]) {
                layout.units.entry(name.clone()).or_insert_with(|| escape(&group.name));
            }
        }
        for instance in &model.instances {
            let unit = layout.units.entry(instance.name.clone()).or_insert_with(|| escape(&instance.name));
            layout.members.entry(unit.clone()).or_default().push(instance.name.clone());
        }
        for probe in model.client_probes.iter().filter(|probe| probe.failover) {
            layout.with_failover.extend(layout.units.get(&probe.instance).cloned());
        }
        layout
    }

    pub(super) fn has_client_probes(&self) -> bool {
        self.has_client_probes
    }

    pub(super) fn has_nodes(&self) -> bool {
        self.has_nodes
    }

    /// Whether this node can learn the result of any client probe. Otherwise the layout is empty.
    pub(super) fn can_observe(&self) -> bool {
        self.has_client_probes || self.has_nodes
    }

    /// Returns the units that the `names` of a command select. No name selects all.
    pub(super) fn select(&self, names: &[String]) -> BTreeSet<String> {
        if names.is_empty() {
            return self.members.keys().cloned().collect();
        }
        names.iter().filter_map(|name| self.units.get(name)).cloned().collect()
    }

    /// Returns the names of the unit's instances, or none if a reload has removed it.
    pub(super) fn members(&self, unit: &str) -> &[String] {
        self.members.get(unit).map_or(&[], Vec::as_slice)
    }

    /// Returns the units in which a client probe has `failover`.
    pub(super) fn with_failover(&self) -> &BTreeSet<String> {
        &self.with_failover
    }
}
