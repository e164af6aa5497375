//! Keeps the packet socket for the clients' requests open only while another node's probe fails.

use tracing::debug;
use vrrpd_host::resources::blocking;
use vrrpd_model::config::{Model, Probe};
use vrrpd_model::units::Instant;
use vrrpd_proto::track::SeenPacket;
use vrrpd_sys::kernel::ClientTap;

#[derive(Default)]
pub(super) struct ClientWatch {
    udp_ports: Vec<u16>,
    /// The socket, and when to close it.
    tap: Option<(ClientTap, Instant)>,
}

impl ClientWatch {
    pub(super) fn configure(&mut self, model: &Model) {
        self.close();
        self.udp_ports.clear();
        for probe in model.client_probes.iter().flat_map(|client_probe| &client_probe.probes) {
            if let Probe::Dns(dns) = probe {
                self.udp_ports.push(dns.endpoint.port);
            }
        }
    }

    /// Returns the packets since the last call, and keeps collecting them `until` that time.
    pub(super) fn read(&mut self, until: Instant) -> Vec<SeenPacket> {
        if let Some((tap, closes_at)) = &mut self.tap {
            *closes_at = until;
            return tap.read();
        }
        match ClientTap::open(&self.udp_ports) {
            Ok(tap) => self.tap = Some((tap, until)),
            Err(error) => debug!(%error, "cannot open the packet socket that counts the clients' requests"),
        }
        Vec::new()
    }

    /// Returns when to call [`Self::close`].
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.tap.as_ref().map(|(_, closes_at)| *closes_at)
    }

    pub(super) fn close(&mut self) {
        if let Some((tap, _)) = self.tap.take() {
            // Closing would delay the adverts.
            drop(blocking::spawn_or_run(move || drop(tap)));
        }
    }
}
