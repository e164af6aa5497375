//! The two configurations of a reload, with their instances matched.

use rustc_hash::FxHashMap;
use vrrpd_model::config::{Model, OwnInterface, SyncGroup, VrrpInstance, VrrpScript, VrrpTakeover};

use super::facts::Facts;
use super::pair::{Pair, match_remaining, pairs};

/// The running configuration and the new one.
pub(super) struct Edit<'a> {
    pub(super) old: Indexed<'a>,
    pub(super) new: Indexed<'a>,
    /// Matched by key, as the engine does, and then by name and by VIP. Only a match by key keeps its VRRP state.
    pub(super) instances: Vec<Pair<&'a VrrpInstance>>,
}

/// A configuration with lookups by name.
pub(super) struct Indexed<'a> {
    pub(super) model: &'a Model,
    groups: FxHashMap<&'a str, &'a SyncGroup>,
    takeovers: FxHashMap<&'a str, &'a VrrpTakeover>,
    scripts: FxHashMap<&'a str, &'a VrrpScript>,
}

impl<'a> Edit<'a> {
    pub(super) fn new(old: &'a Model, new: &'a Model) -> Self {
        let [before, after] = [old, new].map(|model| model.instances.iter().map(|one| &**one));
        let by_name = match_remaining(pairs(before, after, VrrpInstance::key), |one| Some(&one.name));
        let instances =
            match_remaining(by_name, |one| one.all_addresses().map(|vip| vip.prefix.address()).min());
        Self { old: Indexed::new(old), new: Indexed::new(new), instances }
    }

    pub(super) fn models(&self) -> Pair<&'a Model> {
        Pair::Kept(self.old.model, self.new.model)
    }

    /// Whether new instances start in maintenance, because the whole node is in it.
    pub(super) fn inherits_maintenance(&self, facts: &Facts) -> bool {
        let removed = self.instances.iter().filter(|pair| pair.after().is_none()).count();
        facts.node_maintenance > removed
    }

    /// Returns the instances except those that both configurations share, of which there may be thousands.
    pub(super) fn edited_instances(&self) -> impl Iterator<Item = Pair<&'a VrrpInstance>> {
        self.instances
            .iter()
            .copied()
            .filter(|pair| !matches!(pair, Pair::Kept(old, new) if std::ptr::eq(*old, *new)))
    }
}

impl<'a> Indexed<'a> {
    fn new(model: &'a Model) -> Self {
        let groups =
            model.sync_groups.iter().flat_map(|one| one.members.iter().map(move |name| (&**name, one)));
        let takeovers =
            model.takeovers.iter().flat_map(|one| one.members.iter().map(move |name| (&**name, one)));
        // Reversed, because a name refers to the first script that has it.
        let scripts = model.scripts.iter().rev().map(|one| (&*one.name, one));
        Self { model, groups: groups.collect(), takeovers: takeovers.collect(), scripts: scripts.collect() }
    }

    pub(super) fn group_of(&self, instance: &VrrpInstance) -> Option<&'a SyncGroup> {
        self.groups.get(&*instance.name).copied()
    }

    pub(super) fn takeover_of(&self, instance: &VrrpInstance) -> Option<&'a VrrpTakeover> {
        self.takeovers.get(&*instance.name).copied()
    }

    /// Returns the name by which commands refer to an instance: that of its sync group, or else its own.
    pub(super) fn election_group_of(&self, instance: &'a VrrpInstance) -> &'a str {
        self.group_of(instance).map_or(&instance.name, |group| &group.name)
    }

    pub(super) fn script(&self, name: &str) -> Option<&'a VrrpScript> {
        self.scripts.get(name).copied()
    }
}

/// Whether an instance keeps the VMAC or ipvlan that carries its adverts. Generated names are chosen only when a
/// configuration is applied, so they are ignored.
pub(super) fn keeps_own_interface(old: &VrrpInstance, new: &VrrpInstance) -> bool {
    let identity =
        |own: &OwnInterface| (own.kind.clone(), own.wish.given.clone(), own.wish.prefix.clone(), own.group);
    old.own_interface.as_deref().map(identity) == new.own_interface.as_deref().map(identity)
        && old.vmac_for_addresses == new.vmac_for_addresses
}
