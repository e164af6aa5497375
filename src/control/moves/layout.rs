//! The election groups of the configuration: its sync groups, and the instances that are in none.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use vrrpd_model::config::{ClientProbe, Model};

use crate::nodes::{SwitchoverQuery, escape};

/// An election group is identified by its name in observations, which is escaped.
#[derive(Debug, Default)]
pub(super) struct Layout {
    /// The names of each election group's instances.
    members: BTreeMap<String, Vec<String>>,
    /// The election group of each instance and sync group.
    groups: HashMap<String, String>,
    /// The client probes with `failover` of each election group that has any.
    with_failover: BTreeMap<String, Vec<ClientProbe>>,
    has_client_probes: bool,
    has_nodes: bool,
    advert_timeout: Duration,
}

impl Layout {
    pub(super) fn of(model: &Model) -> Self {
        let mut layout = Self {
            has_client_probes: !model.client_probes.is_empty(),
            has_nodes: !model.global.nodes.is_empty(),
            advert_timeout: SwitchoverQuery::advert_timeout(model),
            ..Self::default()
        };
        if !layout.can_observe() {
            return layout;
        }

        for sync_group in &model.sync_groups {
            for name in sync_group.members.iter().chain([&sync_group.name]) {
                layout.groups.entry(name.clone()).or_insert_with(|| escape(&sync_group.name));
            }
        }
        for instance in &model.instances {
            let group = layout.groups.entry(instance.name.clone()).or_insert_with(|| escape(&instance.name));
            layout.members.entry(group.clone()).or_default().push(instance.name.clone());
        }
        for probe in model.client_probes.iter().filter(|probe| probe.failover) {
            if let Some(group) = layout.groups.get(&probe.instance) {
                layout.with_failover.entry(group.clone()).or_default().push(probe.clone());
            }
        }
        layout
    }

    pub(super) fn has_client_probes(&self) -> bool {
        self.has_client_probes
    }

    pub(super) fn has_nodes(&self) -> bool {
        self.has_nodes
    }

    /// Returns how long the control process may wait for an advert before it polls for the end of a maintenance or hold.
    pub(super) fn advert_timeout(&self) -> Duration {
        self.advert_timeout
    }

    /// Whether this node can learn the result of any client probe. Otherwise the layout is empty.
    pub(super) fn can_observe(&self) -> bool {
        self.has_client_probes || self.has_nodes
    }

    /// Returns the groups that the `names` of a command select. No name selects all.
    pub(super) fn select(&self, names: &[String]) -> BTreeSet<String> {
        if names.is_empty() {
            return self.members.keys().cloned().collect();
        }
        names.iter().filter_map(|name| self.groups.get(name)).cloned().collect()
    }

    /// Returns the names of the group's instances, or none if a reload has removed it.
    pub(super) fn members(&self, group: &str) -> &[String] {
        self.members.get(group).map_or(&[], Vec::as_slice)
    }

    /// Iterates over the groups in which a client probe has `failover`.
    pub(super) fn with_failover(&self) -> impl Iterator<Item = &String> {
        self.with_failover.keys()
    }

    /// Returns the group's client probes with `failover`.
    pub(super) fn failover_probes(&self, group: &str) -> &[ClientProbe] {
        self.with_failover.get(group).map_or(&[], Vec::as_slice)
    }
}
