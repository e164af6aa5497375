//! The `Interfaces` section of `keepalived.data`: each interface's kernel state, and the instances that track
//! it.

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{Family, IfName, Weight};
use vrrpd_proto::track::Link;

use super::page::Page;
use super::values::weighted;

pub(super) fn write_interface(page: &mut Page, link: &Link) {
    let address = |family| {
        let found = page.snapshot().interfaces.source(link.index, family, |_| false);
        found.map_or_else(|| "(none)".to_owned(), |address| address.to_string())
    };
    let (v4, v6) = (address(Family::V4), address(Family::V6));
    page.object("Name", &link.name);
    page.field("index", link.index.get());
    page.field("IPv4 address", v4);
    page.field("IPv6 address", v6);
    page.optional_field("MAC", &link.mac);
    page.field("State", state(link));
    page.field("MTU", link.mtu);
    let instances = page.snapshot().model.instances.iter();
    let tracking = instances.filter_map(|instance| {
        let (weight, reverse) = tracking_weight(instance, &link.name)?;
        Some(weighted(&format!("{},", instance.name), weight, reverse))
    });
    page.list("Tracking VRRP instances :", tracking);
}

fn state(link: &Link) -> String {
    let mut parts = vec![if link.up { "UP, RUNNING" } else { "not RUNNING" }];
    let flags = [(link.loopback, "loopback"), (link.noarp, "no arp"), (!link.multicast, "no multicast")];
    parts.extend(flags.into_iter().filter_map(|(is_set, name)| is_set.then_some(name)));
    parts.join(", ")
}

/// Returns the weight and `reverse` flag with which `instance` tracks an interface. The instance's own
/// interface has weight 0.
fn tracking_weight(instance: &VrrpInstance, name: &IfName) -> Option<(Weight, bool)> {
    if let Some(tracked) = instance.track_interfaces.iter().find(|tracked| tracked.name == *name) {
        return Some((tracked.weight, tracked.reverse));
    }
    let is_own = instance.interface.as_ref() == Some(name) && !instance.dont_track_primary;
    is_own.then_some((Weight::FAULT, false))
}
