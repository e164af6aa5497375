//! All clients of a simulation, and the path of their requests through the switch to a host.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use vrrpd_model::units::Instant;

use super::Host;
use super::client::{Client, RequestOutcome};
use super::notify_scripts::NotifyScripts;
use super::switch::{Station, Switch};

/// The clients by their VIPs.
#[derive(Debug, Default)]
pub(super) struct Clients {
    by_vip: BTreeMap<IpAddr, Client>,
    /// The VIPs whose clients may have another outcome than the recorded one.
    outdated: BTreeSet<IpAddr>,
}

/// Everything that decides whether a request is answered.
pub(super) struct RequestPath<'a> {
    pub(super) switch: &'a Switch,
    pub(super) hosts: &'a [Host],
    pub(super) scripts: &'a NotifyScripts,
}

/// The time at which the client of a VIP will resolve it again.
pub(super) struct Resolution {
    pub(super) at: Instant,
    pub(super) vip: IpAddr,
}

impl Clients {
    pub(super) fn add(&mut self, vip: IpAddr, checks: Vec<String>) {
        self.by_vip.insert(vip, Client::new(checks));
        self.outdated.insert(vip);
    }

    pub(super) fn get(&self, vip: IpAddr) -> Option<&Client> {
        self.by_vip.get(&vip)
    }

    /// Returns a client for a change, after which its outcome is determined again.
    pub(super) fn get_mut(&mut self, vip: IpAddr) -> Option<&mut Client> {
        self.invalidate(vip);
        self.by_vip.get_mut(&vip)
    }

    pub(super) fn receive_announcement(&mut self, vip: IpAddr, source: Station) {
        if let Some(client) = self.get_mut(vip) {
            client.receive_announcement(source);
        }
    }

    pub(super) fn receive_reply(&mut self, vip: IpAddr, source: Station) {
        if let Some(client) = self.get_mut(vip) {
            client.receive_reply(source);
        }
    }

    pub(super) fn invalidate(&mut self, vip: IpAddr) {
        if self.by_vip.contains_key(&vip) {
            self.outdated.insert(vip);
        }
    }

    pub(super) fn invalidate_all(&mut self) {
        self.outdated.extend(self.by_vip.keys());
    }

    /// Invalidates the outcomes of the clients that send to `station`.
    pub(super) fn invalidate_senders_to(&mut self, station: Station) {
        for (vip, client) in &self.by_vip {
            if client.neighbor() == Some(station) {
                self.outdated.insert(*vip);
            }
        }
    }

    /// Determines the outcomes that may have changed, and returns the resolutions that the caller must schedule.
    pub(super) fn update(&mut self, now: Instant, path: &RequestPath<'_>) -> Vec<Resolution> {
        let mut resolutions = Vec::new();
        while let Some(vip) = self.outdated.pop_first() {
            let Some(client) = self.by_vip.get_mut(&vip) else { continue };
            if let Some(at) = client.record(now, path.outcome(vip, client)) {
                resolutions.push(Resolution { at, vip });
            }
        }
        resolutions
    }
}

impl RequestPath<'_> {
    /// Returns the outcome of a request. One that is flooded to several holders is answered if any of them answers.
    fn outcome(&self, vip: IpAddr, client: &Client) -> RequestOutcome {
        let mut outcome = RequestOutcome::NoHolder;
        for (number, host) in self.hosts.iter().enumerate() {
            if host.answering_ports(vip).next().is_none() {
                continue;
            }
            if client.neighbor().is_some_and(|neighbor| self.leads_to(neighbor, number)) {
                outcome = self.outcome_on(number, vip, client);
            } else if outcome == RequestOutcome::NoHolder {
                outcome = RequestOutcome::Misdirected;
            }
            if outcome == RequestOutcome::Answered {
                break;
            }
        }
        outcome
    }

    fn leads_to(&self, neighbor: Station, host: usize) -> bool {
        self.switch.forwards_to(neighbor, host) && self.hosts[host].port_of(neighbor).is_some()
    }

    /// Returns the outcome of a request that reaches a holder of the VIP.
    fn outcome_on(&self, host: usize, vip: IpAddr, client: &Client) -> RequestOutcome {
        if self.hosts[host].blocked().contains(&vip) {
            return RequestOutcome::Dropped { host };
        }
        for check in client.checks() {
            if !self.scripts.check_passes(self.hosts, host, check) {
                return RequestOutcome::CheckFails { host, check: check.clone() };
            }
        }
        if self.scripts.lacks_resource(host) {
            return RequestOutcome::NoResource { host };
        }
        RequestOutcome::Answered
    }
}
