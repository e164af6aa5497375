//! A random virtual server with its real servers and health checks.

use std::collections::BTreeMap;

use super::random::Random;
use super::syntax::block;
use crate::topology::{Family, HEALTH_PORT, Lan, SERVICE_ADDRESS, SERVICE_PORT, Server};

/// These schedulers reach every real server within a few connections, so the client can list the servers in use.
const SCHEDULERS: [&str; 2] = ["rr", "wrr"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Forwarding {
    Nat,
    DirectRouting,
}

impl Forwarding {
    /// Returns the LAN of the real servers.
    pub(crate) fn lan(self) -> Lan {
        match self {
            Self::Nat => Lan::Back,
            Self::DirectRouting => Lan::Front,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Check {
    Tcp,
    Http,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VirtualServerEdit {
    /// Sets the weight of a real server, and adds the server if it is missing.
    Weight(Server, u8),
    Remove(Server),
    Scheduler(&'static str),
    Check(Check),
    InhibitOnFailure(bool),
}

impl VirtualServerEdit {
    pub(super) fn random(random: &mut Random) -> Self {
        // The first server stays, so that the configuration always has one that accepts connections.
        let server = random.pick(&Server::ALL[1..]);
        match random.below(6) {
            0 | 1 => Self::Weight(server, random.pick(&[0, 1, 2])),
            2 => Self::Remove(server),
            3 => Self::Scheduler(random.pick(&SCHEDULERS)),
            4 => Self::Check(random.pick(&[Check::Tcp, Check::Http])),
            _ => Self::InhibitOnFailure(random.percent(50)),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct VirtualServer {
    forwarding: Forwarding,
    scheduler: &'static str,
    check: Check,
    alpha: bool,
    inhibit_on_failure: bool,
    synchronizes_connections: bool,
    weights: BTreeMap<Server, u8>,
}

impl VirtualServer {
    pub(super) fn random(random: &mut Random) -> Self {
        let servers = &Server::ALL[..random.pick(&[2, 3])];
        Self {
            forwarding: random.pick(&[Forwarding::Nat, Forwarding::DirectRouting]),
            scheduler: random.pick(&SCHEDULERS),
            check: random.pick(&[Check::Tcp, Check::Http]),
            alpha: random.percent(33),
            inhibit_on_failure: random.percent(50),
            synchronizes_connections: random.percent(67),
            weights: servers.iter().map(|&server| (server, random.pick(&[1, 1, 2]))).collect(),
        }
    }

    pub(super) fn forwarding(&self) -> Forwarding {
        self.forwarding
    }

    pub(super) fn servers(&self) -> Vec<Server> {
        self.weights.keys().copied().collect()
    }

    pub(super) fn synchronizes_connections(&self) -> bool {
        self.synchronizes_connections
    }

    pub(super) fn apply(&mut self, edit: VirtualServerEdit) {
        match edit {
            VirtualServerEdit::Weight(server, weight) => {
                self.weights.insert(server, weight);
            }
            VirtualServerEdit::Remove(server) => {
                self.weights.remove(&server);
            }
            VirtualServerEdit::Scheduler(scheduler) => self.scheduler = scheduler,
            VirtualServerEdit::Check(check) => self.check = check,
            VirtualServerEdit::InhibitOnFailure(inhibit) => self.inhibit_on_failure = inhibit,
        }
    }

    pub(super) fn configuration(&self) -> String {
        let kind = match self.forwarding {
            Forwarding::Nat => "NAT",
            Forwarding::DirectRouting => "DR",
        };
        let mut entries = vec![
            "protocol TCP".into(),
            "delay_loop 1".into(),
            format!("lb_algo {}", self.scheduler),
            format!("lb_kind {kind}"),
        ];
        if self.alpha {
            entries.push("alpha".into());
        }
        entries.extend(self.weights.iter().map(|(&server, &weight)| self.real_server(server, weight)));
        block(&format!("virtual_server {SERVICE_ADDRESS} {SERVICE_PORT}"), entries)
    }

    fn real_server(&self, server: Server, weight: u8) -> String {
        let options = format!("connect_port {HEALTH_PORT}\nconnect_timeout 1\nretry 1\ndelay_before_retry 1");
        let check = match self.check {
            Check::Tcp => block("TCP_CHECK", [options]),
            Check::Http => block("HTTP_GET", [options, block("url", ["path /", "status_code 200"])]),
        };
        let mut entries = vec![format!("weight {weight}"), check];
        if self.inhibit_on_failure {
            entries.push("inhibit_on_failure".into());
        }
        let address = self.forwarding.lan().address(Family::V4, server.number());
        block(&format!("real_server {address} {SERVICE_PORT}"), entries)
    }
}
