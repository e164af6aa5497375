//! Extracts and deserializes the part of a configuration that describes kernel state, such as VIPs and routes. It is
//! saved for crash cleanup and for upgrades, so other vrrpd versions must be able to read it.

use std::sync::Arc;

use serde::{Deserialize, Deserializer};
use vrrpd_model::config::{
    Authentication, Balancing, FirewallTable, GlobalDefs, Model, RouteTable, Statics, VirtualServer,
    VirtualServerGroup, VrrpInstance,
};
use vrrpd_model::units::IfName;

/// Reduces `model` to its instances, static entries and firewall table, without passwords or notify scripts.
pub(super) fn kernel_part(mut model: Model) -> Model {
    let no_scripts = Arc::default();
    // Modified in place: there may be thousands, and most are not shared.
    for instance in &mut model.instances {
        let bare = Arc::make_mut(instance);
        bare.authentication = Authentication::None;
        bare.notify = Arc::clone(&no_scripts);
    }
    Model {
        global: GlobalDefs { firewall: model.global.firewall, ..GlobalDefs::default() },
        instances: model.instances,
        statics: model.statics,
        ..Model::default()
    }
}

/// The interfaces that instances, static entries, probes and link settings name; names may repeat.
pub(super) fn interface_names(model: &Model) -> impl Iterator<Item = &IfName> {
    let instances = || model.instances.iter();
    let own = instances().flat_map(|instance| instance.interface.iter().chain(&instance.vrf));
    let tracked = instances().flat_map(|instance| &instance.track_interfaces).map(|tracked| &tracked.name);
    let addresses = instances().flat_map(|instance| instance.all_addresses()).chain(&model.statics.addresses);
    let routes = instances().flat_map(|instance| &instance.routes).chain(&model.statics.routes);
    let rules = instances().flat_map(|instance| &instance.rules).chain(&model.statics.rules);
    own.chain(tracked)
        .chain(addresses.flat_map(|address| &address.dev))
        .chain(routes.flat_map(|route| {
            let vrf = match &route.table {
                RouteTable::Vrf(name) => Some(name),
                RouteTable::Number(_) => None,
            };
            route.dev.iter().chain(route.next_hops.iter().flat_map(|hop| &hop.dev)).chain(vrf)
        }))
        .chain(rules.flat_map(|rule| rule.incoming.iter().chain(&rule.outgoing)))
        .chain(model.scripts.iter().flat_map(|check| check.probes()).flat_map(|probe| probe.interfaces()))
        .chain(model.announce_limits.groups.iter().flat_map(|group| &group.interfaces))
        .chain(model.link_delays.iter().map(|delay| &delay.name))
        .chain(model.linkbeats.iter().map(|(name, _)| name))
}

/// The kernel-related fields of a saved configuration. Other fields are not deserialized and get their defaults.
#[derive(Default, Deserialize)]
#[serde(default)]
struct StoredModel {
    global: StoredGlobal,
    instances: Vec<Arc<VrrpInstance>>,
    statics: Statics,
    virtual_server_groups: Vec<VirtualServerGroup>,
    virtual_servers: Vec<VirtualServer>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct StoredGlobal {
    firewall: FirewallTable,
    balancing: Balancing,
}

impl From<StoredModel> for Model {
    fn from(stored: StoredModel) -> Self {
        let StoredModel { global: StoredGlobal { firewall, balancing }, .. } = stored;
        Self {
            global: GlobalDefs { firewall, balancing, ..GlobalDefs::default() },
            instances: stored.instances,
            statics: stored.statics,
            virtual_server_groups: stored.virtual_server_groups,
            virtual_servers: stored.virtual_servers,
            ..Self::default()
        }
    }
}

/// Deserializes the kernel-related part of a configuration, which another vrrpd version may have saved.
pub(super) fn deserialize<'de, D: Deserializer<'de>>(stored: D) -> Result<Model, D::Error> {
    StoredModel::deserialize(stored).map(Model::from)
}

/// Deserializes the kernel-related parts of a list of configurations, which another vrrpd version may have saved.
pub(super) fn deserialize_all<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Model>, D::Error> {
    Ok(Vec::<StoredModel>::deserialize(deserializer)?.into_iter().map(Model::from).collect())
}
