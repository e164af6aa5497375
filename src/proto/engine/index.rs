//! Which routers a fact concerns.

use std::net::IpAddr;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::config::virtual_server::{GroupEntry, Service};
use vrrpd_model::config::{Model, VirtualAddress, VrrpInstance};
use vrrpd_model::units::{IfName, Vrid};

use super::ScriptId;
use super::assess::Tracks;
use super::statics;

/// Who is concerned by what, made anew when the configuration changes.
#[derive(Debug, Default)]
pub(super) struct Index {
    pub(super) by_vrid: FxHashMap<Vrid, Vec<usize>>,
    pub(super) by_interface: FxHashMap<IfName, Vec<usize>>,
    /// Routers that any address of the host may concern.
    pub(super) by_any_address: Vec<usize>,
    pub(super) by_check: Vec<Vec<usize>>,
    /// Slot of each check.
    pub(super) checks: FxHashMap<ScriptId, usize>,
    pub(super) by_file: FxHashMap<Arc<str>, Vec<usize>>,
    pub(super) by_quorum: Vec<Vec<usize>>,
    /// By the name of the `bfd_instance`.
    pub(super) by_session: FxHashMap<String, Vec<usize>>,
    /// Each with the slot of an instance that has it.
    pub(super) virtual_addresses: FxHashMap<IpAddr, usize>,
    /// Addresses of virtual servers.
    pub(super) balanced: FxHashSet<IpAddr>,
    /// A virtual server takes packets by their mark, whatever their address.
    pub(super) balances_by_mark: bool,
    /// Interfaces that static entries name.
    pub(super) static_devices: FxHashSet<IfName>,
}

impl Index {
    /// Records the load-balanced addresses: those of the model's virtual servers and of `services`.
    pub(super) fn balance(&mut self, model: &Model, services: &[Service]) {
        self.balanced.clear();
        self.balances_by_mark = false;
        for service in model.virtual_servers.iter().map(|server| &server.service).chain(services) {
            match service {
                Service::Address { address, .. } => drop(self.balanced.insert(*address)),
                Service::Fwmark(_) => self.balances_by_mark = true,
                Service::Group(name) => {
                    let group = model.virtual_server_groups.iter().find(|group| group.name == *name);
                    for entry in group.into_iter().flat_map(|group| &group.entries) {
                        match entry {
                            GroupEntry::Range { first, last, .. } => {
                                let held =
                                    self.virtual_addresses.keys().filter(|one| (first..=last).contains(one));
                                self.balanced.extend(held.copied().collect::<Vec<_>>());
                            }
                            GroupEntry::Fwmark { .. } => self.balances_by_mark = true,
                        }
                    }
                }
            }
        }
    }

    /// Whether an instance with these settings draws traffic that is to be balanced.
    pub(super) fn is_balanced(&self, settings: &VrrpInstance) -> bool {
        let holds = |address: &VirtualAddress| self.balanced.contains(&address.prefix.address());
        self.balances_by_mark || settings.all_addresses().any(holds)
    }

    /// Takes the router in `slot` up.
    pub(super) fn add(&mut self, slot: usize, settings: &VrrpInstance, tracks: &Tracks) {
        self.by_vrid.entry(settings.vrid).or_default().push(slot);
        let devices = settings.all_addresses().filter_map(|address| settings.device_of(address));
        let tracked = settings.track_interfaces.iter().map(|tracked| &tracked.name);
        let routes = settings.routes.iter().flat_map(statics::route_devices);
        let rules = settings.rules.iter().flat_map(|rule| rule.incoming.iter().chain(&rule.outgoing));
        let devices = devices.chain(routes).chain(rules);
        let own = settings.interface.iter().chain(settings.own_interfaces().map(|own| &own.name));
        for name in own.chain(&settings.vrf).chain(devices).chain(tracked) {
            match self.by_interface.get_mut(name) {
                Some(slots) if slots.last() == Some(&slot) => {}
                Some(slots) => slots.push(slot),
                None => drop(self.by_interface.insert(name.clone(), vec![slot])),
            }
        }
        if settings.track_source {
            self.by_any_address.push(slot);
        }
        for script in &tracks.scripts {
            self.by_check[script.check].push(slot);
        }
        for file in &tracks.files {
            self.by_file.entry(file.path.clone()).or_default().push(slot);
        }
        for process in &tracks.processes {
            self.by_quorum[process.quorum].push(slot);
        }
        for session in &settings.track_bfds {
            self.by_session.entry(session.name.clone()).or_default().push(slot);
        }
        let addresses = settings.all_addresses().map(|address| (address.prefix.address(), slot));
        self.virtual_addresses.extend(addresses);
    }
}
