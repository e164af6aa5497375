//! The host of a real server, set up for NAT or direct routing, and its failures.

use std::io;

use vrrpd_test_support::namespace::{Namespace, write_sysctl};

use super::ip::{bring_up, ip_batch};
use super::listener::{Listener, Protocol};
use super::switch::Switch;
use crate::plan::{Failure, Forwarding, ServerFailure};
use crate::topology::{Family, Lan, SECOND_VIP, SERVICE_ADDRESS, Server};

pub(super) struct RealServer {
    server: Server,
    lan: Lan,
    namespace: Namespace,
    service: Option<Listener>,
    health: Option<Listener>,
}

impl RealServer {
    pub(super) fn start(server: Server, forwarding: Forwarding, switch: &Switch) -> io::Result<Self> {
        let lan = forwarding.lan();
        let namespace = Namespace::named(&format!("{server:?}"));
        // With direct routing, the server has the VIP too, but must not use it in ARP packets.
        namespace.inside(|| {
            write_sysctl("net/ipv4/conf/all/arp_ignore", "1");
            write_sysctl("net/ipv4/conf/all/arp_announce", "2");
        });
        switch.plug(&namespace, server.number(), lan);
        bring_up(&namespace, lan, server.number())?;
        let return_path = match forwarding {
            Forwarding::Nat => format!("route add default via {}", lan.address(Family::V4, SECOND_VIP)),
            Forwarding::DirectRouting => format!("address add {SERVICE_ADDRESS}/32 dev lo"),
        };
        ip_batch(&namespace, &["link set lo up".into(), return_path])?;

        let mut real_server = Self { server, lan, namespace, service: None, health: None };
        real_server.apply(&[], switch)?;
        Ok(real_server)
    }

    /// Configures the server from all current failures, so that repairing one does not undo another.
    pub(super) fn apply(&mut self, failures: &[Failure], switch: &Switch) -> io::Result<()> {
        let has = |failure| failures.contains(&Failure::Server(self.server, failure));
        switch.set_connected(self.server.number(), self.lan, !has(ServerFailure::Disconnected));

        if has(ServerFailure::Stopped) {
            self.service = None;
        } else if self.service.is_none() {
            self.service = Some(self.namespace.inside(|| Listener::start(Protocol::Echo(self.server)))?);
        }

        if has(ServerFailure::Stopped) || has(ServerFailure::Unhealthy) {
            self.health = None;
        } else if self.health.is_none() {
            self.health = Some(self.namespace.inside(|| Listener::start(Protocol::Health))?);
        }
        Ok(())
    }
}
