//! Lookup tables from VRIDs, interfaces and addresses to the instances that they affect.

use std::net::IpAddr;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::config::virtual_server::{BalancedTraffic, VirtualService};
use vrrpd_model::config::{Model, Route, VrrpInstance};
use vrrpd_model::units::{IfName, Vrid};

use crate::vrrp::Slot;

/// Maps VRIDs, interfaces and addresses to the affected instances.
#[derive(Debug, Default)]
pub(super) struct Index {
    by_vrid: FxHashMap<Vrid, Vec<Slot>>,
    by_interface: FxHashMap<IfName, Vec<Slot>>,
    /// The instances with `track_src_ip`, which an address on any interface may affect.
    tracking_source: Vec<Slot>,
    /// The instances with each configured source address, which may appear on any interface.
    by_source: FxHashMap<IpAddr, Vec<Slot>>,
    /// Maps each VIP to one instance that has it.
    vips: FxHashMap<IpAddr, Slot>,
    /// The addresses of virtual servers.
    balanced: FxHashSet<IpAddr>,
    traffic: BalancedTraffic,
    /// The interfaces that static addresses and routes name.
    static_devices: FxHashSet<IfName>,
}

impl Index {
    pub(super) fn new(model: &Model, services: &[VirtualService]) -> Self {
        let mut index = Self::default();
        index.vips.reserve(model.instances.len());
        for (slot, settings) in Slot::enumerate(&model.instances) {
            index.add_instance(slot, settings);
        }
        index.set_virtual_servers(model, services);
        let addresses = model.statics.addresses.iter().filter_map(|address| address.dev.as_ref());
        let routes = model.statics.routes.iter().flat_map(route_devices);
        index.static_devices = addresses.chain(routes).cloned().collect();
        index
    }

    fn add_instance(&mut self, slot: Slot, settings: &VrrpInstance) {
        self.by_vrid.entry(settings.vrid).or_default().push(slot);
        let own = settings.interface.iter().chain(settings.own_interfaces().map(|own| &own.name));
        let addresses = settings.all_addresses().filter_map(|address| settings.device_of(address));
        let routes = settings.routes.iter().flat_map(route_devices);
        let rules = settings.rules.iter().flat_map(|rule| rule.incoming.iter().chain(&rule.outgoing));
        let tracked = settings.track_interfaces.iter().map(|tracked| &tracked.name);
        for name in own.chain(&settings.vrf).chain(addresses).chain(routes).chain(rules).chain(tracked) {
            match self.by_interface.get_mut(name) {
                Some(slots) if slots.last() == Some(&slot) => {}
                Some(slots) => slots.push(slot),
                None => drop(self.by_interface.insert(name.clone(), vec![slot])),
            }
        }
        if let Some(source) = settings.source {
            self.by_source.entry(source).or_default().push(slot);
        }
        if settings.track_source {
            self.tracking_source.push(slot);
        }
        self.vips.extend(settings.all_addresses().map(|address| (address.prefix.address(), slot)));
    }

    /// Records which IP addresses are load-balanced, from the configured virtual servers and the additional `services`.
    pub(super) fn set_virtual_servers(&mut self, model: &Model, services: &[VirtualService]) {
        self.traffic = model.balanced_traffic(services);
        self.balanced.clear();
        for range in self.traffic.addresses() {
            if range.start() == range.end() {
                self.balanced.insert(*range.start());
            } else {
                self.balanced.extend(self.vips.keys().filter(|vip| range.contains(*vip)));
            }
        }
    }

    pub(super) fn balanced_traffic(&self) -> &BalancedTraffic {
        &self.traffic
    }

    #[inline]
    pub(super) fn with_vrid(&self, vrid: Vrid) -> &[Slot] {
        self.by_vrid.get(&vrid).map_or(&[], Vec::as_slice)
    }

    /// Returns the instances that use or track the interface `name`.
    pub(super) fn on_interface(&self, name: &IfName) -> &[Slot] {
        self.by_interface.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns the instances with `track_src_ip`.
    pub(super) fn tracking_source(&self) -> &[Slot] {
        &self.tracking_source
    }

    pub(super) fn with_source(&self, address: IpAddr) -> &[Slot] {
        self.by_source.get(&address).map_or(&[], Vec::as_slice)
    }

    pub(super) fn is_vip(&self, address: IpAddr) -> bool {
        self.vips.contains_key(&address)
    }

    /// Returns an instance that has `address` as a VIP.
    pub(super) fn with_vip(&self, address: IpAddr) -> Option<Slot> {
        self.vips.get(&address).copied()
    }

    /// Whether a static address or route names the interface `name`.
    pub(super) fn has_statics_on(&self, name: &IfName) -> bool {
        self.static_devices.contains(name)
    }

    /// Whether the VIPs of an instance may receive traffic for a virtual server.
    pub(super) fn is_balanced(&self, settings: &VrrpInstance) -> bool {
        self.traffic.has_fwmark() || self.balanced_vips(settings).next().is_some()
    }

    /// Returns the VIPs of an instance that are the address of a virtual server.
    pub(super) fn balanced_vips(&self, settings: &VrrpInstance) -> impl Iterator<Item = IpAddr> {
        settings
            .all_addresses()
            .map(|address| address.prefix.address())
            .filter(|vip| self.balanced.contains(vip))
    }
}

/// Returns the interfaces that a route and its next hops name.
fn route_devices(route: &Route) -> impl Iterator<Item = &IfName> {
    route.dev.iter().chain(route.next_hops.iter().filter_map(|hop| hop.dev.as_ref()))
}
