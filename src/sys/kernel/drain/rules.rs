//! Keeps the netdev table in step with the instances that drain or forward. It runs on the firewall thread.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedSender;
use tracing::warn;
use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::{IfIndex, Instant, MacAddr};
use vrrpd_proto::drain::{DrainTarget, NextHop};
use vrrpd_proto::engine::InstanceId;

use super::ruleset::MAX_CONNECTIONS;
use super::table::{DrainTable, Draining, Forwarding, Policies, Prepared};
use super::{connections, neighbor};
use crate::kernel::{SelectedRoute, now, route_to};

/// The interval at which the table is checked for an overflow, and for its removal by another process.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A change of one instance's rules. The variants are those of [`vrrpd_proto::drain::DrainAction`].
#[derive(Debug, PartialEq)]
pub enum RuleChange {
    Prepare { target: Arc<DrainTarget>, until: Instant },
    Forward { target: Arc<DrainTarget>, to: NextHop, until: Instant },
    StopForwarding,
    DropMisdirected { target: Arc<DrainTarget>, until: Instant },
    RemoveAll,
}

/// A result from the firewall thread.
#[derive(Debug)]
pub enum DrainReport {
    /// Whether the kernel accepts the rules.
    Support(io::Result<()>),
    /// An instance does not forward, although it was to do so until the given time.
    NotForwarding { instance: InstanceId, until: Instant },
}

pub(in crate::kernel) struct DrainRules {
    settings: FirewallTable,
    /// The socket stays open, because closing it waits for the kernel's pending work.
    table: Option<DrainTable>,
    policies: Policies,
    /// The predecessors that the current batch of changes has resolved; `None` for one that does not reply.
    neighbors: HashMap<(IfIndex, IpAddr), Option<MacAddr>>,
    is_outdated: bool,
    /// Whether the table has connections from a forwarding that has ended. It must then be created again: a client may
    /// reuse such a port for the successor, and that connection must be forwarded if the VIP returns.
    has_old_connections: bool,
    next_check: Instant,
    reports: UnboundedSender<DrainReport>,
}

impl DrainRules {
    /// Creates the state without accessing the kernel.
    pub(in crate::kernel) fn new(settings: FirewallTable, reports: UnboundedSender<DrainReport>) -> Self {
        Self {
            settings,
            table: None,
            policies: Policies::default(),
            neighbors: HashMap::new(),
            is_outdated: false,
            has_old_connections: false,
            next_check: Instant::ZERO,
            reports,
        }
    }

    /// Follows a change of the firewall table's name, unless the table is in use.
    pub(in crate::kernel) fn reconfigure(&mut self, settings: &FirewallTable) {
        self.settings = settings.clone();
        if self.policies.is_empty() && !self.is_outdated {
            self.table = None;
        }
    }

    pub(in crate::kernel) fn check_support(&mut self) {
        let result = open(&mut self.table, &self.settings).and_then(DrainTable::check_support);
        self.report(DrainReport::Support(result));
    }

    /// Records a change, which [`Self::apply`] sends to the kernel.
    pub(in crate::kernel) fn change(&mut self, instance: InstanceId, change: RuleChange) {
        self.is_outdated = true;
        match change {
            RuleChange::Prepare { target, until } => {
                self.policies.prepared.insert(instance, Prepared { target, until });
            }
            RuleChange::Forward { target, to, until } => {
                self.policies.prepared.remove(&instance);
                self.policies.draining.remove(&instance);
                if let Some(to) = self.resolve(&target, to) {
                    self.policies.forwarding.insert(instance, Forwarding { target, to, until });
                } else {
                    self.stop_forwarding(instance);
                    self.report(DrainReport::NotForwarding { instance, until });
                }
            }
            RuleChange::StopForwarding => self.stop_forwarding(instance),
            RuleChange::DropMisdirected { target, until } => {
                self.policies.draining.insert(instance, Draining { target, until });
            }
            RuleChange::RemoveAll => {
                self.stop_forwarding(instance);
                self.policies.draining.remove(&instance);
            }
        }
    }

    fn stop_forwarding(&mut self, instance: InstanceId) {
        let forwarding = &mut self.policies.forwarding;
        self.has_old_connections |= forwarding.remove(&instance).is_some() && forwarding.is_empty();
    }

    /// Makes the next [`Self::apply`] remove what an earlier process has left, unless an instance continues it.
    pub(in crate::kernel) fn sweep(&mut self) {
        self.is_outdated |= self.table.is_some();
        self.has_old_connections |= self.policies.forwarding.is_empty();
    }

    /// Makes the next [`Self::apply`] delete the table.
    pub(in crate::kernel) fn clear(&mut self) {
        self.is_outdated |= !std::mem::take(&mut self.policies).is_empty();
    }

    fn resolve(&mut self, target: &DrainTarget, to: NextHop) -> Option<MacAddr> {
        let address = match to {
            NextHop::Installed(mac) => return Some(mac),
            NextHop::Address(address) => address,
        };
        let resolve = || match neighbor::resolve(target.interface(), address) {
            Ok(mac) => Some(mac),
            Err(error) => {
                warn!("cannot forward TCP connections to {address} on {}: {error}", target.interface_name());
                None
            }
        };
        *self.neighbors.entry((target.interface(), address)).or_insert_with(resolve)
    }

    /// Brings the table up to date. After a failure the table is deleted, so that no wrong segment is forwarded.
    pub(in crate::kernel) fn apply(&mut self) {
        self.neighbors.clear();
        if !std::mem::take(&mut self.is_outdated) {
            return;
        }
        self.next_check = now() + CHECK_INTERVAL;

        if !self.policies.is_empty()
            && let Err(error) = self.install()
        {
            warn!(
                "cannot install the nftables rules of `drain_connections`, so no connection is forwarded: {error}"
            );
            for (instance, Forwarding { until, .. }) in std::mem::take(&mut self.policies).forwarding {
                self.report(DrainReport::NotForwarding { instance, until });
            }
        }
        if self.policies.is_empty()
            && let Some(Err(error)) = self.table.as_mut().map(DrainTable::remove)
        {
            warn!("cannot remove the nftables table of `drain_connections`: {error}");
        }
    }

    /// Existing connections are listed after the recording of new ones has begun, and before any segment is forwarded.
    fn install(&mut self) -> io::Result<()> {
        let table = open(&mut self.table, &self.settings)?;
        if std::mem::take(&mut self.has_old_connections) {
            table.remove()?;
        }

        let mut new_vips = table.prepare(&self.policies)?;
        // A node without the VIP has no connections, and its takeover need not wait for the list.
        new_vips.retain(|vip| route_to(*vip, None) == Some(SelectedRoute::Local));
        if !new_vips.is_empty() {
            table.add_connections(&connections::list(&new_vips)?)?;
        }
        table.set_policies(&self.policies)
    }

    /// Returns when to call [`Self::check`]; `None` means never.
    pub(in crate::kernel) fn deadline(&self) -> Option<Instant> {
        (!self.policies.is_empty()).then_some(self.next_check)
    }

    /// Restores a table that another process has deleted, and reports the instances whose forwarding has stopped.
    pub(in crate::kernel) fn check(&mut self) {
        self.next_check = now() + CHECK_INTERVAL;
        self.policies.prepared.retain(|_, prepared| prepared.until > now());
        if self.policies.is_empty() {
            // The expected takeover has not happened.
            self.is_outdated = true;
            return self.apply();
        }

        let Some(table) = &mut self.table else { return };
        if !table.exists() {
            warn!("another process removed the nftables table of `drain_connections`; restoring it");
            self.is_outdated = true;
            return self.apply();
        }

        let overflowed = table.overflowed_vips().unwrap_or_default();
        for (&instance, Forwarding { target, until, .. }) in &self.policies.forwarding {
            if let Some(vip) = target.vips().iter().find(|vip| overflowed.contains(vip)) {
                warn!(
                    "stopped forwarding the TCP connections of {vip} after {MAX_CONNECTIONS} new connections"
                );
                self.report(DrainReport::NotForwarding { instance, until: *until });
            }
        }
    }

    fn report(&self, report: DrainReport) {
        // The receiver is gone only while the process exits.
        drop(self.reports.send(report));
    }
}

fn open<'t>(table: &'t mut Option<DrainTable>, settings: &FirewallTable) -> io::Result<&'t mut DrainTable> {
    Ok(match table {
        Some(table) => table,
        none => none.insert(DrainTable::open(settings)?),
    })
}
