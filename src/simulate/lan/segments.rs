//! The path of a client's TCP segments through the switch and the hosts, and the drain actions that change it.

use std::net::IpAddr;

use vrrpd_model::units::Instant;
use vrrpd_proto::drain::{DrainAction, DrainEvent, ForwardRules};
use vrrpd_proto::engine::InstanceId;

use super::host::Port;
use super::switch::{Station, Switch};
use super::tcp::{Connection, Refusals, Rules, SegmentOutcome};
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
        self.receivers().find(|host| {
            self.is_accepted_by(&self.hosts[*host], vip) && !self.hosts[*host].tcp.drops_syns(vip)
        })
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

    pub(super) fn reply_outcome(&self, connection: Connection) -> SegmentOutcome {
        let host = &self.hosts[connection.host];
        if host.tcp.has_reset(connection) {
            SegmentOutcome::Reset
        } else if host.tcp.has(connection) && is_local(host, self.now, connection.vip) {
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
        let Some(rules) = rules else {
            let is_accepted = self.is_accepted_by(host, connection.vip);
            return if is_accepted { self.deliver(host, connection) } else { SegmentOutcome::Lost };
        };

        let Some(mac) = rules.forward_to else { return SegmentOutcome::Lost };
        let has_mac = |host: &&Host| host.links().any(|link| link.up && link.mac == Some(mac));
        match self.hosts.iter().find(has_mac) {
            Some(predecessor) => self.deliver(predecessor, connection),
            None => SegmentOutcome::Lost,
        }
    }

    /// Whether `host` accepts the frames that the client sends to it. A drain accepts none on a VMAC interface.
    fn is_accepted_by(&self, host: &Host, vip: IpAddr) -> bool {
        let is_for_vmac = self.neighbor.and_then(|to| host.port_of(to)).is_some_and(Port::is_vmac);
        if is_for_vmac { host.answering_ports(vip).next().is_some() } else { is_local(host, self.now, vip) }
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
    let is_connected = is_running && host.links().any(|link| link.up);
    host.answering_ports(vip).next().is_some() || is_connected && host.tcp.is_kept(now, vip)
}

/// Performs a drain action in the kernel of the host with the number `host`, and returns its result.
pub(super) fn perform(
    hosts: &mut [Host],
    host: usize,
    now: Instant,
    instance: InstanceId,
    action: &DrainAction,
) -> Option<DrainEvent> {
    let clock_lag = hosts[host].clock_lag;
    match action {
        DrainAction::Forward(ForwardRules { request, target, to, until, .. }) => {
            let rules = Rules { target: target.clone(), forward_to: Some(*to), until: *until + clock_lag };
            hosts[host].tcp.set_rules(instance, Some(rules));
            return Some(DrainEvent::Forwarding { instance, request: *request, needs_confirmation: false });
        }
        DrainAction::Withhold { request, target, until } => {
            let rules = Rules { target: target.clone(), forward_to: None, until: *until + clock_lag };
            hosts[host].tcp.set_rules(instance, Some(rules));
            return Some(DrainEvent::Forwarding { instance, request: *request, needs_confirmation: false });
        }
        DrainAction::RenewForwarding(until) => hosts[host].tcp.renew_rules(instance, *until + clock_lag),
        DrainAction::StopForwarding | DrainAction::ResetForwarded => {
            hosts[host].tcp.set_rules(instance, None)
        }
        DrainAction::Keep { target, until, .. } => hosts[host].tcp.keep(target, *until + clock_lag),
        DrainAction::Release(target) => hosts[host].tcp.release(target),
        DrainAction::DropRefusals { target, drops_syns } => {
            let refusals = Refusals { target: target.clone(), drops_syns: *drops_syns };
            hosts[host].tcp.set_drain_refusals(instance, Some(refusals));
        }
        DrainAction::StopDroppingRefusals => hosts[host].tcp.set_drain_refusals(instance, None),
        DrainAction::Reset(target) => {
            for &vip in target.vips() {
                if is_local(&hosts[host], now, vip) {
                    hosts[host].tcp.reset(vip);
                }
            }
        }
        // The preparation covers the time that a real host needs for its rules. A simulated host is no gateway, its
        // clients retransmit without a pause, and the caller sends signals.
        DrainAction::Prepare { .. }
        | DrainAction::ConfirmForwarding
        | DrainAction::WatchSegments(_)
        | DrainAction::Signal(_)
        | DrainAction::SignalAfterResets(_) => {}
    }
    None
}
