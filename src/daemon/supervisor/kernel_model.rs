//! Extracts the part of a configuration that describes kernel state, such as VIPs and routes.

use std::sync::Arc;

use vrrpd_model::config::{Authentication, GlobalDefs, Model, Route, RouteTable, Rule, VirtualAddress};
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
    let mut names = Vec::new();
    for instance in &model.instances {
        names.extend(&instance.interface);
        names.extend(&instance.vrf);
    }
    for instance in &model.instances {
        names.extend(instance.track_interfaces.iter().map(|tracked| &tracked.name));
    }

    for address in all_addresses(model) {
        names.extend(&address.dev);
    }
    for route in all_routes(model) {
        names.extend(&route.dev);
        for hop in &route.next_hops {
            names.extend(&hop.dev);
        }
        if let RouteTable::Vrf(vrf) = &route.table {
            names.push(vrf);
        }
    }
    for rule in all_rules(model) {
        names.extend(&rule.incoming);
        names.extend(&rule.outgoing);
    }

    for check in &model.scripts {
        for probe in check.probes() {
            names.extend(probe.interfaces());
        }
    }

    for probe in model.client_probes.iter().flat_map(|client_probe| &client_probe.probes) {
        names.extend(probe.interfaces());
    }

    for group in &model.announce_limits.groups {
        names.extend(&group.interfaces);
    }
    names.extend(model.link_delays.iter().map(|delay| &delay.name));
    names.extend(model.linkbeats.iter().map(|(name, _)| name));
    names.into_iter()
}

fn all_addresses(model: &Model) -> impl Iterator<Item = &VirtualAddress> {
    model.instances.iter().flat_map(|instance| instance.all_addresses()).chain(&model.statics.addresses)
}

fn all_routes(model: &Model) -> impl Iterator<Item = &Route> {
    model.instances.iter().flat_map(|instance| &instance.routes).chain(&model.statics.routes)
}

fn all_rules(model: &Model) -> impl Iterator<Item = &Rule> {
    model.instances.iter().flat_map(|instance| &instance.rules).chain(&model.statics.rules)
}
