//! Extracts the part of a configuration that describes kernel state, such as VIPs and routes.

use std::sync::Arc;

use vrrpd_model::config::{Authentication, GlobalDefs, Model, RouteTable};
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
