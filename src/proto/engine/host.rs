//! The host's interfaces and addresses, and what vrrpd maintains on them apart from the VIPs.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::info;
use vrrpd_model::config::{Model, OwnInterface};
use vrrpd_model::units::{IfIndex, IfName, Instant, LogLimit};

use super::action::Action;
use super::event::IpvsStatus;
use super::index::Index;
use super::own_interfaces::OwnInterfaces;
use super::reconfiguration::Reconfiguration;
use super::removals::Removals;
use super::statics::StaticResources;
use crate::track::{Interfaces, Link, LinkDelays};

/// Minimum time between two log messages about restored VIPs on one interface.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The network state of the host, as the instances see it.
#[derive(Debug)]
pub(super) struct HostState {
    interfaces: Interfaces,
    link_delays: LinkDelays,
    own_interfaces: OwnInterfaces,
    statics: StaticResources,
    removals: Removals,
    reconfiguration: Reconfiguration,
    balancer: IpvsStatus,
    restore_log: LogLimit<IfName>,
}

impl HostState {
    pub(super) fn new() -> Self {
        Self {
            interfaces: Interfaces::default(),
            link_delays: LinkDelays::default(),
            own_interfaces: OwnInterfaces::default(),
            statics: StaticResources::default(),
            removals: Removals::default(),
            reconfiguration: Reconfiguration::default(),
            balancer: IpvsStatus::All,
            restore_log: LogLimit::new(LOG_INTERVAL),
        }
    }

    pub(super) fn interfaces(&self) -> &Interfaces {
        &self.interfaces
    }

    pub(super) fn interfaces_mut(&mut self) -> &mut Interfaces {
        &mut self.interfaces
    }

    pub(super) fn own_interfaces(&self) -> &OwnInterfaces {
        &self.own_interfaces
    }

    pub(super) fn statics(&self) -> &StaticResources {
        &self.statics
    }

    pub(super) fn removals_mut(&mut self) -> &mut Removals {
        &mut self.removals
    }

    pub(super) fn reconfiguration(&self) -> &Reconfiguration {
        &self.reconfiguration
    }

    pub(super) fn reconfiguration_mut(&mut self) -> &mut Reconfiguration {
        &mut self.reconfiguration
    }

    /// Ends the wait for the addresses that a network manager removed too long ago. Returns whether there were any.
    pub(super) fn expire_sources(&mut self, now: Instant, model: &Model) -> bool {
        self.reconfiguration.expire_sources(now, model, &self.interfaces)
    }

    pub(super) fn balancer(&self) -> &IpvsStatus {
        &self.balancer
    }

    pub(super) fn set_balancer(&mut self, status: IpvsStatus) {
        self.balancer = status;
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[
            self.own_interfaces.deadline(),
            self.link_delays.deadline(),
            self.reconfiguration.deadline(),
        ])
    }

    /// Applies a configuration without adding anything yet. Returns the VMAC and ipvlan interfaces that it lacks.
    pub(super) fn configure(&mut self, model: &Model, out: &mut Vec<Action>) -> Vec<Arc<OwnInterface>> {
        self.statics.remove_unwanted(&model.statics, &mut self.interfaces, out);
        self.link_delays.set(&model.all_link_delays());
        self.own_interfaces.replace(model)
    }

    pub(super) fn start(&mut self, now: Instant, model: &Model, out: &mut Vec<Action>) {
        self.ensure_own_interfaces(now, out);
        self.statics.add_missing(&model.statics, &self.interfaces, out);
    }

    /// Creates or repairs all VMAC and ipvlan interfaces.
    pub(super) fn ensure_own_interfaces(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.own_interfaces.ensure_all(now, &self.interfaces, out);
    }

    /// Creates or repairs the VMAC and ipvlan interfaces that a change of the interface `name` affects.
    pub(super) fn ensure_own_interfaces_on(&mut self, now: Instant, name: &IfName, out: &mut Vec<Action>) {
        self.own_interfaces.ensure(name, now, &self.interfaces, out);
    }

    /// Adapts the static addresses, routes and rules to the interfaces that exist.
    pub(super) fn update_statics(&mut self, model: &Model, out: &mut Vec<Action>) {
        self.statics.remove_unwanted(&model.statics, &mut self.interfaces, out);
        self.statics.add_missing(&model.statics, &self.interfaces, out);
    }

    pub(super) fn reload_statics(&mut self, model: &Model, out: &mut Vec<Action>) {
        self.statics.reload(&model.statics, &self.interfaces, out);
    }

    pub(super) fn remove_statics(&mut self, out: &mut Vec<Action>) {
        self.statics.remove_all(out);
    }

    /// Holds back a change of `link` between up and down for its configured delay. Returns whether the kernel's link has
    /// come up.
    pub(super) fn delay_link(
        &mut self,
        now: Instant,
        link: &mut Link,
        index: &Index,
        is_running: bool,
    ) -> bool {
        let old = self.interfaces.by_name(&link.name).filter(|old| old.index == link.index);
        // The kernel's previous state differs from the recorded one while a delay is running.
        let was_up = old.is_some_and(|old| old.up != self.link_delays.is_pending(&link.name));
        let came_up = link.up && !was_up && is_running;
        let is_monitored = is_running && !self.own_interfaces.awaits(&link.name);
        let effective = old.map(|old| old.up).filter(|_| is_monitored);
        if effective.is_some() && was_up != link.up && !index.on_interface(&link.name).is_empty() {
            info!("Netlink reports {} {}", link.name, if link.up { "up" } else { "down" });
        }
        link.up = self.link_delays.update(now, &link.name, link.up, effective);
        came_up
    }

    /// Returns the links whose delay has ended, in their new state.
    pub(super) fn take_delayed_links(&mut self, now: Instant) -> Vec<Link> {
        let links =
            self.link_delays.take_due(now).into_iter().filter_map(|name| self.interfaces.by_name(&name));
        links.map(|link| Link { up: !link.up, ..link.clone() }).collect()
    }

    /// Forgets a deleted link, and returns its name.
    pub(super) fn remove_link(&mut self, index: IfIndex) -> Option<IfName> {
        self.removals.forget(index);
        let name = self.interfaces.remove(index)?;
        self.link_delays.forget(&name);
        info!("Interface {name} deleted");
        Some(name)
    }

    pub(super) fn log_restored_secondary(&mut self, now: Instant, name: &IfName, address: IpAddr) {
        if let Some(suppressed) = self.restore_log.admit(now, name) {
            info!(
                "the kernel removed {address} from {name} with the primary address of its subnet; restoring it{suppressed}"
            );
        }
    }
}
