//! The `Interfaces` section of `keepalived.data`: each interface's kernel state, and the instances that track
//! it.

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{Family, IfName, Weight};
use vrrpd_proto::track::Link;

use super::Data;
use super::values::weighted;

impl Data<'_> {
    pub(super) fn interface(&mut self, link: &Link) {
        let address = |family| {
            let found = self.snapshot.interfaces.source(link.index, family, |_| false);
            found.map_or_else(|| "(none)".to_owned(), |address| address.to_string())
        };
        let (v4, v6) = (address(Family::V4), address(Family::V6));
        self.page.object("Name", &link.name);
        self.page.field("index", link.index.get());
        self.page.field("IPv4 address", v4);
        self.page.field("IPv6 address", v6);
        if let Some(mac) = link.mac {
            self.page.field("MAC", mac);
        }
        self.page.field("State", state(link));
        self.page.field("MTU", link.mtu);
        let instances = self.snapshot.model.instances.iter();
        let tracking = instances.filter_map(|instance| {
            let (weight, reverse) = looks_at(instance, &link.name)?;
            Some(weighted(&format!("{},", instance.name), weight, reverse))
        });
        self.page.list("Tracking VRRP instances :", tracking);
    }
}

fn state(link: &Link) -> String {
    let mut state = if link.up { "UP, RUNNING" } else { "not RUNNING" }.to_owned();
    let lacks = [(link.loopback, "loopback"), (link.noarp, "no arp"), (!link.multicast, "no multicast")];
    lacks.iter().filter(|(lacks, _)| *lacks).for_each(|(_, what)| {
        state.push_str(", ");
        state.push_str(what);
    });
    state
}

/// Returns the weight and `reverse` flag with which `instance` tracks an interface. Its own interface has
/// weight 0.
//=> tracking_weight
fn looks_at(instance: &VrrpInstance, name: &IfName) -> Option<(Weight, bool)> {
    let tracked = instance.track_interfaces.iter().find(|tracked| tracked.name == *name);
    let own = || instance.interface.as_ref() == Some(name) && !instance.dont_track_primary;
    tracked
        .map(|tracked| (tracked.weight, tracked.reverse))
        .or_else(|| own().then_some((Weight::FAULT, false)))
}
