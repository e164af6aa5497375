//! One node's reported configuration, indexed so that an assessment takes linear time.

use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use vrrpd_model::cluster::{GroupSettings, InstanceSettings, NodeSettings};

/// The settings of a node. Those of an unknown node are empty.
#[derive(Debug, Default)]
pub(super) struct NodeConfig<'a> {
    settings: Option<&'a NodeSettings>,
    /// The sync groups, by the names of their members.
    groups: HashMap<&'a str, &'a GroupSettings>,
    /// The instances that have a `vrrp_takeover` block.
    takeover_members: HashSet<&'a str>,
    vips: OnceCell<HashSet<IpAddr>>,
}

impl<'a> NodeConfig<'a> {
    pub(super) fn new(settings: &'a NodeSettings) -> Self {
        let mut config = Self { settings: Some(settings), ..Self::default() };
        for group in &settings.sync_groups {
            for member in &group.members {
                config.groups.entry(member).or_insert(group);
            }
        }
        for takeover in &settings.takeovers {
            config.takeover_members.extend(takeover.members().iter().map(String::as_str));
        }
        config
    }

    pub(super) fn sync_group(&self, instance: &str) -> Option<&'a GroupSettings> {
        self.groups.get(instance).copied()
    }

    pub(super) fn has_takeover(&self, instance: &str) -> bool {
        self.takeover_members.contains(instance)
    }

    /// Whether any instance has `vip`.
    pub(super) fn has_vip(&self, vip: IpAddr) -> bool {
        let Some(settings) = self.settings else { return false };
        let vips =
            self.vips.get_or_init(|| settings.instances.iter().flat_map(InstanceSettings::vips).collect());
        vips.contains(&vip)
    }

    /// Whether a `# vrrpd: allow` comment marks the difference with the code `lint` in `instance` as intended.
    pub(super) fn allows(&self, lint: &str, instance: &str) -> bool {
        self.settings.is_some_and(|settings| settings.allowed_lints.allows(lint, instance))
    }

    pub(super) fn allows_other_groups(&self) -> bool {
        self.settings.is_some_and(|settings| settings.allowed_lints.allows_anywhere("groups-differ"))
    }
}
