//! Captures adverts as they enter the host, ahead of the firewall, and as they leave it.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_doctor::{AdvertLog, Observation, Plan};
use vrrpd_model::units::IfIndex;
use vrrpd_proto::packet::captured_datagram;
use vrrpd_proto::track::Interfaces;

use super::ports;
use super::socket::{Frame, Receiver};
use crate::kernel::vrrp_socket::any_advert;

/// The packet socket for adverts, and what it has captured.
pub(super) struct Capture<'a> {
    socket: Receiver,
    scope: Scope<'a>,
    arrived: AdvertLog,
    sent: AdvertLog,
}

/// Decides which captured adverts concern this host.
struct Scope<'a> {
    interfaces: &'a Interfaces,
    /// The interfaces that the plan names.
    named: BTreeSet<IfIndex>,
    /// The other interfaces on which unicast adverts count, because an instance has no `interface`.
    routed: BTreeSet<IfIndex>,
    /// The source addresses of this node's adverts, which need not be local.
    sources: BTreeSet<IpAddr>,
}

impl<'a> Capture<'a> {
    pub(super) fn open(plan: &Plan, interfaces: &'a Interfaces) -> io::Result<Self> {
        let is_any_interface = plan.endpoints.iter().any(|endpoint| endpoint.interface.is_none());
        let scope = Scope {
            interfaces,
            named: plan.endpoints.iter().filter_map(|endpoint| endpoint.interface).collect(),
            routed: if is_any_interface { routing_interfaces(interfaces)? } else { BTreeSet::new() },
            sources: plan.endpoints.iter().filter_map(|endpoint| endpoint.source).collect(),
        };
        let socket = Receiver::packet(&any_advert())?;
        Ok(Self { socket, scope, arrived: AdvertLog::default(), sent: AdvertLog::default() })
    }

    pub(super) fn socket(&self) -> &Receiver {
        &self.socket
    }

    /// Returns the adverts that have entered the host so far.
    pub(super) fn arrived(&self) -> &AdvertLog {
        &self.arrived
    }

    /// Reads a batch of adverts. Returns whether more may be queued.
    pub(super) fn read(&mut self, at: Duration) -> bool {
        self.socket.read_frames(|frame| {
            let Some(datagram) = captured_datagram(frame.bytes) else { return };
            if self.scope.is_arrival(frame, datagram.destination) {
                self.arrived.record(at, frame.interface, &datagram);
            } else if self.scope.is_own(frame, datagram.source, datagram.destination) {
                self.sent.record(at, frame.interface, &datagram);
            }
        })
    }

    /// Ends the capture at the time `at`, and stores its results.
    pub(super) fn finish(mut self, at: Duration, observation: &mut Observation) {
        if self.socket.stop() {
            while self.read(at) {}
        }
        if self.socket.has_overflowed() {
            self.arrived.mark_incomplete();
            self.sent.mark_incomplete();
        }
        observation.duration = at;
        observation.arrived = self.arrived;
        observation.sent = self.sent;
    }
}

impl Scope<'_> {
    /// Whether the advert is addressed to this host. One that is merely flooded or routed through it is not.
    fn is_arrival(&self, frame: &Frame<'_>, destination: IpAddr) -> bool {
        !matches!(frame.packet_type, libc::PACKET_OUTGOING | libc::PACKET_OTHERHOST)
            && self.is_advert_interface(frame.interface, destination)
            && (destination.is_multicast() || self.interfaces.holding(destination).is_some())
    }

    /// Whether this host sent the advert. Forwarded adverts and those of containers are outgoing too.
    fn is_own(&self, frame: &Frame<'_>, source: IpAddr, destination: IpAddr) -> bool {
        frame.packet_type == libc::PACKET_OUTGOING
            && self.is_advert_interface(frame.interface, destination)
            && (self.sources.contains(&source) || self.interfaces.holding(source).is_some())
    }

    fn is_advert_interface(&self, interface: IfIndex, destination: IpAddr) -> bool {
        self.named.contains(&interface) || (!destination.is_multicast() && self.routed.contains(&interface))
    }
}

/// Returns the interfaces that pass packets to the IP layer. The port of a bridge or bond does not, and a packet socket
/// sees its packets again on the bridge or bond.
fn routing_interfaces(interfaces: &Interfaces) -> io::Result<BTreeSet<IfIndex>> {
    let ports = ports::read()?;
    Ok(interfaces
        .all()
        .into_iter()
        .map(|link| link.index)
        .filter(|index| !ports.contains_key(index))
        .collect())
}
