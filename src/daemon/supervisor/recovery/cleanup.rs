//! Removal of addresses, routes, rules and interfaces by the supervisor, when no VRRP process is left to do
//! it.

use std::fmt::Display;

use nix::net::if_::if_nametoindex;
use tracing::{error, warn};
use vrrpd_model::config::{FirewallTable, Model, OwnInterface, Route, Rule, VirtualAddress};
use vrrpd_model::units::{IfIndex, IfName};
use vrrpd_proto::vrrp::{InterfaceAddress, InterfaceRoute, Routing};
use vrrpd_sys::kernel::drain::{self, KeptVips};
use vrrpd_sys::kernel::{Addresses, ChangedSetting, Firewall, OwnInterfaces, OwnRemovals, RoutingTables};

/// The addresses, routes, rules and firewall table that a configuration adds to the kernel.
#[derive(Default)]
pub(crate) struct KernelEntries {
    addresses: Vec<InterfaceAddress>,
    routing: Vec<Routing>,
    firewall: Option<FirewallTable>,
}

impl KernelEntries {
    /// Returns the addresses, routes and rules of `model` that exist only in MASTER state, and its firewall
    /// table.
    pub(crate) fn virtual_of(model: &Model) -> Self {
        let firewall = (!model.global.process.without_vrrp).then(|| model.global.firewall.clone());
        let mut entries = Self { firewall, ..Self::default() };
        for instance in &model.instances {
            for address in instance.all_addresses() {
                entries.add_address(address, instance.device_of(address));
            }
            entries.add_routing(&instance.routes, &instance.rules);
        }
        entries
    }

    /// Returns all addresses, routes and rules of `model`, including the static ones.
    pub(crate) fn all_of(model: &Model) -> Self {
        let mut entries = Self::virtual_of(model);
        for address in &model.statics.addresses {
            entries.add_address(address, address.dev.as_ref());
        }
        entries.add_routing(&model.statics.routes, &model.statics.rules);
        entries
    }

    /// Drops the addresses, routes, rules and firewall table that `other` also contains.
    pub(crate) fn except(mut self, other: &Self) -> Self {
        self.addresses.retain(|address| !other.addresses.contains(address));
        self.routing.retain(|routing| !other.routing.contains(routing));
        self.firewall = self.firewall.filter(|table| other.firewall.as_ref() != Some(table));
        self
    }

    /// Removes the entries from the kernel: first rules and routes, then addresses, then the firewall table.
    pub(crate) fn remove(&self) {
        if !self.routing.is_empty() {
            match RoutingTables::new() {
                Ok(mut tables) => log_failures(&tables.remove(None, &self.routing)),
                Err(error) => warn!(
                    "cannot remove the virtual routes and rules; check `ip route` and `ip rule`: {error}"
                ),
            }
        }
        if !self.addresses.is_empty() {
            let removed = Addresses::new(OwnRemovals::default())
                .and_then(|mut addresses| addresses.remove_leftovers(&self.addresses));
            match removed {
                Ok(failed) => log_failures(&failed),
                Err(error) => warn!("cannot remove the VIPs; check `ip address`: {error}"),
            }
        }
        // The firewall goes last, so that no VIP accepts packets just before its removal.
        if let Some(table) = &self.firewall {
            Firewall::sweep_now(table);
        }
    }

    fn add_address(&mut self, address: &VirtualAddress, device: Option<&IfName>) {
        let interface = device.and_then(index);
        let placed = interface.map(|interface| InterfaceAddress { interface, address: address.clone() });
        self.addresses.extend(placed);
    }

    fn add_routing(&mut self, routes: &[Route], rules: &[Rule]) {
        self.routing.extend(routes.iter().filter_map(resolve_route));
        self.routing.extend(rules.iter().map(|rule| Routing::Rule(Box::new(rule.clone()))));
    }
}

/// Removes the VMAC and ipvlan interfaces of the configuration `model`, except those that the next configuration,
/// `successor`, needs. Restores their sysctls, and returns the entries of `changed` that were not restored.
pub(crate) fn remove_interfaces(
    model: &Model,
    successor: Option<&Model>,
    changed: &[ChangedSetting],
) -> Vec<ChangedSetting> {
    let unneeded = unneeded_interfaces(model, successor);
    let demoted = no_longer_promoted(model, successor);
    let changed = changed.to_vec();
    if unneeded.is_empty() && demoted.is_empty() {
        return changed;
    }

    let mut own_interfaces = match OwnInterfaces::new(changed.clone()) {
        Ok(own_interfaces) => own_interfaces,
        Err(error) => {
            warn!("cannot remove the VMAC and ipvlan interfaces; check `ip link`: {error}");
            return changed;
        }
    };

    for own in &unneeded {
        if let Err(error) = own_interfaces.remove(own) {
            error!("cannot remove interface {}: {error}", own.name);
        }
    }
    for name in demoted {
        own_interfaces.demote_secondaries(name);
    }
    own_interfaces.changed_settings().unwrap_or(changed)
}

/// Removes the addresses, routes and rules of the drains of `model`, and restores the offloads of the adapters.
pub(crate) fn remove_drains(model: &Model) {
    if model.instances.iter().all(|instance| instance.drain_connections.is_none()) {
        return;
    }
    if let Err(error) = KeptVips::default().sweep().and_then(|()| drain::remove_table(&model.global.firewall))
    {
        warn!("cannot end a drain; check `ip rule` and `ip address show dev lo`: {error}");
    }
    drain::restore_lro(&model.global.firewall);
}

/// Returns the VMAC and ipvlan interfaces that `model` has and `successor` does not.
fn unneeded_interfaces(model: &Model, successor: Option<&Model>) -> Vec<OwnInterface> {
    let mut unneeded = model.own_interfaces();
    if let Some(successor) = successor {
        let needed = successor.own_interfaces();
        unneeded.retain(|old| !needed.iter().any(|new| new.is_same_as(old) && new.name == old.name));
    }
    unneeded
}

/// Returns the interfaces that have `promote_secondaries` in `model`, but not in `successor`.
fn no_longer_promoted<'a>(model: &'a Model, successor: Option<&Model>) -> Vec<&'a IfName> {
    let mut names: Vec<&IfName> = model.promoted().collect();
    if let Some(successor) = successor {
        names.retain(|name| !successor.promoted().any(|kept| kept == *name));
    }
    names
}

fn log_failures(failed: &[(usize, impl Display)]) {
    for (_, error) in failed {
        error!("cannot remove a VIP, route or rule: {error}");
    }
}

/// Resolves the interfaces of a route. Returns `None` if one is gone, because the kernel has then removed the
/// route.
fn resolve_route(route: &Route) -> Option<Routing> {
    let resolve = |dev: &Option<IfName>| dev.as_ref().map_or(Some(None), |name| index(name).map(Some));
    let hops: Option<Vec<_>> = route.next_hops.iter().map(|hop| resolve(&hop.dev)).collect();
    let placed = InterfaceRoute { interface: resolve(&route.dev)?, hops: hops?, route: route.clone() };
    Some(Routing::Route(Box::new(placed)))
}

fn index(name: &IfName) -> Option<IfIndex> {
    if_nametoindex(name.as_str()).ok().and_then(IfIndex::new)
}
