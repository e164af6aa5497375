//! A host's TCP connections, and the kernel state of `drain_connections` that decides where their segments go.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::units::{Instant, MacAddr};
use vrrpd_proto::drain::{DrainTarget, SavedDrain};
use vrrpd_proto::engine::InstanceId;

/// A TCP connection of a simulated client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Connection {
    pub(super) vip: IpAddr,
    pub(super) number: u64,
    /// The host that has accepted the connection.
    pub(super) host: usize,
}

impl Connection {
    /// Returns the number of the host that has accepted the connection.
    pub fn host(self) -> usize {
        self.host
    }
}

/// What happens to a segment of a [`Connection`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SegmentOutcome {
    Delivered,
    /// Nothing replies, so the client would retransmit the segment.
    Lost,
    /// The client has received a reset, in reply to this segment or before.
    Reset,
}

/// The rules of one instance that forward the segments of unknown connections.
#[derive(Debug)]
pub(super) struct Rules {
    pub(super) target: Arc<DrainTarget>,
    /// `None` if the segments are dropped.
    pub(super) forward_to: Option<MacAddr>,
    pub(super) until: Instant,
}

/// The rules of one instance that keep a draining host from refusing connections.
#[derive(Debug)]
pub(super) struct Refusals {
    pub(super) target: Arc<DrainTarget>,
    pub(super) drops_syns: bool,
}

/// The TCP state of one host. All times are on the simulation clock.
#[derive(Debug, Default)]
pub(super) struct Tcp {
    open: BTreeSet<Connection>,
    /// The connections whose clients this host has sent a reset.
    reset: BTreeSet<Connection>,
    /// The VIPs whose segments a drain still accepts, each with the end of its lifetime.
    kept: BTreeMap<IpAddr, Instant>,
    rules: BTreeMap<InstanceId, Rules>,
    /// The VIPs for which `fast_handover` drops the resets that refuse a connection.
    handed_over: BTreeMap<InstanceId, Vec<IpAddr>>,
    /// The VIPs for which a drain drops those resets.
    drain_refusals: BTreeMap<InstanceId, Refusals>,
}

impl Tcp {
    pub(super) fn accept(&mut self, connection: Connection) {
        self.open.insert(connection);
    }

    pub(super) fn close(&mut self, connection: Connection) {
        self.open.remove(&connection);
    }

    pub(super) fn has(&self, connection: Connection) -> bool {
        self.open.contains(&connection)
    }

    pub(super) fn has_reset(&self, connection: Connection) -> bool {
        self.reset.contains(&connection)
    }

    pub(super) fn count(&self, target: &DrainTarget) -> u64 {
        self.open.iter().filter(|connection| target.vips().contains(&connection.vip)).count() as u64
    }

    /// Closes the connections of `vip`, and sends their clients a reset.
    pub(super) fn reset(&mut self, vip: IpAddr) {
        self.reset.extend(self.open.iter().filter(|connection| connection.vip == vip));
        self.open.retain(|connection| connection.vip != vip);
    }

    /// Sets the VIPs that an instance is handing over.
    pub(super) fn set_handed_over(&mut self, instance: InstanceId, vips: Vec<IpAddr>) {
        self.handed_over.insert(instance, vips);
    }

    pub(super) fn set_drain_refusals(&mut self, instance: InstanceId, refusals: Option<Refusals>) {
        match refusals {
            Some(refusals) => self.drain_refusals.insert(instance, refusals),
            None => self.drain_refusals.remove(&instance),
        };
    }

    pub(super) fn drops_refusals(&self, vip: IpAddr) -> bool {
        self.handed_over.values().any(|vips| vips.contains(&vip))
            || self.drain_refusals.values().any(|refusals| refusals.target.vips().contains(&vip))
    }

    pub(super) fn drops_syns(&self, vip: IpAddr) -> bool {
        self.drain_refusals
            .values()
            .any(|refusals| refusals.drops_syns && refusals.target.vips().contains(&vip))
    }

    pub(super) fn keep(&mut self, target: &DrainTarget, until: Instant) {
        self.kept.extend(target.vips().iter().map(|vip| (*vip, until)));
    }

    pub(super) fn release(&mut self, target: &DrainTarget) {
        self.kept.retain(|vip, _| !target.vips().contains(vip));
    }

    pub(super) fn is_kept(&self, now: Instant, vip: IpAddr) -> bool {
        self.kept.get(&vip).is_some_and(|until| now < *until)
    }

    pub(super) fn set_rules(&mut self, instance: InstanceId, rules: Option<Rules>) {
        match rules {
            Some(rules) => self.rules.insert(instance, rules),
            None => self.rules.remove(&instance),
        };
    }

    pub(super) fn renew_rules(&mut self, instance: InstanceId, until: Instant) {
        if let Some(rules) = self.rules.get_mut(&instance) {
            rules.until = until;
        }
    }

    /// Returns the rules for `vip` that have not expired.
    pub(super) fn rules_for(&self, now: Instant, vip: IpAddr) -> Option<&Rules> {
        self.rules.values().find(|rules| now < rules.until && rules.target.vips().contains(&vip))
    }

    /// Extends all lifetimes by the `time` for which the kernel has not run.
    pub(super) fn postpone(&mut self, time: Duration) {
        for until in self.kept.values_mut() {
            *until = *until + time;
        }
        for rules in self.rules.values_mut() {
            rules.until = rules.until + time;
        }
    }

    /// Whether the daemon has left any route or rule, expired or not.
    pub(super) fn has_drain_state(&self) -> bool {
        !self.kept.is_empty() || !self.rules.is_empty() || !self.drain_refusals.is_empty()
    }

    /// Returns what a new VRRP process finds in the kernel, by the host's clock, and takes over.
    pub(super) fn take_saved(&mut self, now: Instant, clock_lag: Duration) -> Vec<SavedDrain> {
        self.handed_over.clear();
        self.drain_refusals.clear();
        let mut saved = Vec::new();
        for (vip, until) in std::mem::take(&mut self.kept) {
            saved.push(SavedDrain { vip, until, forwards_to: None });
        }
        for Rules { target, forward_to, until } in std::mem::take(&mut self.rules).into_values() {
            if forward_to.is_some() {
                saved.extend(target.vips().iter().map(|&vip| SavedDrain {
                    vip,
                    until,
                    forwards_to: forward_to,
                }));
            }
        }

        saved.retain(|drain| now < drain.until);
        for drain in &mut saved {
            drain.until = drain.until - clock_lag;
        }
        saved
    }
}
