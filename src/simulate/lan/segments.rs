//! The path of a client's TCP segments through the switch and the hosts, and the drain actions that change it.

use std::net::IpAddr;

use vrrpd_model::units::{Instant, MacAddr};
use vrrpd_proto::drain::{DrainAction, NextHop};
use vrrpd_proto::engine::InstanceId;

use super::switch::{Station, Switch};
use super::tcp::{Connection, Rules, SegmentOutcome};
use super::{Host, HostState};

/// Everything that decides where a segment goes.
pub(super) struct SegmentPath<'a> {
    pub(super) now: Instant,
    pub(super) switch: &'a Switch,
    pub(super) hosts: &'a [Host],
    /// The entry for the VIP in the client's neighbor cache.
    pub(super) neighbor: Option<Station>,
}

impl SegmentPath<'_> {
    /// Returns the host that accepts a new connection to `vip`.
    pub(super) fn acceptor(&self, vip: IpAddr) -> Option<usize> {
        self.receivers().find(|host| is_local(&self.hosts[*host], self.now, vip))
    }

    pub(super) fn outcome(&self, connection: Connection) -> SegmentOutcome {
        let outcomes: Vec<_> =
            self.receivers().map(|host| self.outcome_on(&self.hosts[host], connection)).collect();
        if self.hosts[connection.host].tcp.has_reset(connection) || outcomes.contains(&SegmentOutcome::Reset)
        {
            SegmentOutcome::Reset
        } else if outcomes.contains(&SegmentOutcome::Delivered) {
            SegmentOutcome::Delivered
        } else {
            SegmentOutcome::Lost
        }
    }

    /// Returns the hosts that receive the client's frames. A switch that floods them reaches several.
    fn receivers(&self) -> impl Iterator<Item = usize> {
        (0..self.hosts.len()).filter(|&host| {
            self.neighbor
                .is_some_and(|to| self.switch.forwards_to(to, host) && self.hosts[host].port_of(to).is_some())
        })
    }

    fn outcome_on(&self, host: &Host, connection: Connection) -> SegmentOutcome {
        let rules = host.tcp.rules_for(self.now, connection.vip).filter(|_| !host.tcp.has(connection));
        let Some(rules) = rules else { return self.deliver(host, connection) };

        let has_mac = |host: &&Host| host.links().any(|link| link.up && link.mac == Some(rules.forward_to));
        match self.hosts.iter().find(has_mac) {
            Some(predecessor) => self.deliver(predecessor, connection),
            None => SegmentOutcome::Lost,
        }
    }

    fn deliver(&self, host: &Host, connection: Connection) -> SegmentOutcome {
        if !is_local(host, self.now, connection.vip) {
            SegmentOutcome::Lost
        } else if host.tcp.has(connection) {
            SegmentOutcome::Delivered
        } else {
            SegmentOutcome::Reset
        }
    }
}

fn is_local(host: &Host, now: Instant, vip: IpAddr) -> bool {
    let is_running = !matches!(host.state, HostState::Off | HostState::Suspended);
    host.answering_ports(vip).next().is_some() || is_running && host.tcp.is_on_loopback(now, vip)
}

/// Performs a drain action of the host with the number `host`.
pub(super) fn perform(
    hosts: &mut [Host],
    host: usize,
    now: Instant,
    instance: InstanceId,
    action: &DrainAction,
) {
    let clock_lag = hosts[host].clock_lag;
    match action {
        DrainAction::Forward { target, to, until } => {
            let until = *until + clock_lag;
            let rules =
                resolve(hosts, *to).map(|forward_to| Rules { target: target.clone(), forward_to, until });
            hosts[host].tcp.set_rules(instance, rules);
        }
        DrainAction::Keep { target, until } => hosts[host].tcp.add_to_loopback(target, *until + clock_lag),
        // They cover the time that a real host needs for its rules.
        DrainAction::Prepare { .. } | DrainAction::DropMisdirected { .. } => {}
        DrainAction::Reset(target) => {
            for &vip in target.vips() {
                let is_sent = is_local(&hosts[host], now, vip);
                hosts[host].tcp.reset(vip, is_sent);
            }
        }
        DrainAction::RemoveFromLoopback(target) => hosts[host].tcp.remove_from_loopback(target),
        DrainAction::StopForwarding | DrainAction::RemoveRules => hosts[host].tcp.set_rules(instance, None),
    }
}

/// Returns the MAC address of a predecessor that would answer ARP.
fn resolve(hosts: &[Host], to: NextHop) -> Option<MacAddr> {
    match to {
        NextHop::Installed(mac) => Some(mac),
        NextHop::Address(address) => {
            hosts.iter().find_map(|host| host.answering_ports(address).next()?.link.mac)
        }
    }
}
