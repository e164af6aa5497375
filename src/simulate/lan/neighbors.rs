//! Carries ARP and neighbor discovery between the hosts, the switch and the clients.

use std::net::IpAddr;

use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::drain::{DrainEvent, OutgoingSignal};
use vrrpd_proto::vrrp::{AddressProbe, Announcement};

use super::clients::{Clients, RequestPath, Resolution};
use super::frame::{Frame, FrameKind};
use super::host::{Input, Port};
use super::network::Flow;
use super::notify_scripts::NotifyScripts;
use super::queue::{Queue, Scheduled};
use super::switch::{Station, Switch};
use super::{Host, Network, Random};

/// The switch and the clients, with what carries their frames at one instant.
pub(super) struct NeighborTraffic<'a> {
    pub(super) now: Instant,
    pub(super) hosts: &'a [Host],
    pub(super) scripts: &'a NotifyScripts,
    pub(super) switch: &'a mut Switch,
    pub(super) clients: &'a mut Clients,
    pub(super) network: &'a mut Network,
    pub(super) random: &'a mut Random,
    pub(super) queue: &'a mut Queue,
}

impl NeighborTraffic<'_> {
    /// Broadcasts the request of the client of `vip` for its MAC address.
    pub(super) fn resolve(&mut self, vip: IpAddr) {
        let Some(client) = self.clients.get_mut(vip) else { return };
        client.begin_resolution(self.now);
        for host in 0..self.hosts.len() {
            self.transmit_once(Flow::FromClient { to: host, vip }, 1, host, Scheduled::ClientRequest(vip));
        }
    }

    /// Records what the clients see after the changes so far. Must be called before the time advances.
    pub(super) fn update_clients(&mut self) {
        let path = RequestPath { switch: self.switch, hosts: self.hosts, scripts: self.scripts };
        for Resolution { at, vip } in self.clients.update(self.now, &path) {
            self.queue.push(at, 0, Scheduled::Resolution(vip));
        }
    }

    pub(super) fn resolve_if_due(&mut self, vip: IpAddr) {
        if self.clients.get(vip).is_some_and(|client| client.is_resolution_due(self.now)) {
            self.resolve(vip);
        }
    }

    /// Lets the kernel of `host` reply to a client's request for the MAC address of `vip`.
    pub(super) fn reply_to_client(&mut self, host: usize, vip: IpAddr) {
        let Some(source) = self.hosts[host].answering_ports(vip).find_map(Port::station) else { return };
        self.learn(source, host);
        self.transmit_once(Flow::ToClient { from: host, vip }, 1, host, Scheduled::ClientReply(vip, source));
    }

    pub(super) fn learn(&mut self, source: Station, host: usize) {
        if self.switch.learn(source, host) {
            self.clients.invalidate_senders_to(source);
        }
    }

    /// Sends `copies` of an announcement of a VIP.
    pub(super) fn announce(&mut self, from: usize, sent: &Announcement, kind: FrameKind, copies: u32) {
        let Some(segment) = self.segment_if_up(from, sent.interface) else { return };
        if self.network.drops_announcements {
            return;
        }
        let source = Station { segment, mac: sent.mac };
        self.send_frame(from, Frame { source, address: sent.address, kind }, copies);

        let vip = sent.address;
        if kind == FrameKind::Announcement && self.clients.get(vip).is_some() {
            self.transmit_once(
                Flow::ToClient { from, vip },
                copies,
                from,
                Scheduled::ClientAnnouncement(vip, source),
            );
        }
    }

    pub(super) fn send_probe(&mut self, from: usize, probe: &AddressProbe) {
        let Some(segment) = self.segment_if_up(from, probe.interface) else { return };
        let source = Station { segment, mac: probe.mac };
        self.send_frame(from, Frame { source, address: probe.target, kind: FrameKind::Probe(probe.mark) }, 1);
    }

    pub(super) fn send_signal(&mut self, from: usize, outgoing: &OutgoingSignal) {
        let Some(segment) = self.segment_if_up(from, outgoing.interface) else { return };
        let destination = Station { segment, mac: outgoing.to };
        for to in 0..self.hosts.len() {
            if let Some(port) = self.hosts[to].port_of(destination)
                && to != from
                && self.switch.forwards_to(destination, to)
                && self.network.reaches(segment, from, to)
            {
                let flow = Flow::DrainSignals { from, to, vrid: outgoing.signal.vrid.get() };
                let arrival = Input::Drain(DrainEvent::Signal(port.link.index, outgoing.signal));
                self.transmit_once(flow, 1, to, Scheduled::Input(arrival));
            }
        }
    }

    fn segment_if_up(&self, host: usize, interface: IfIndex) -> Option<usize> {
        let port = self.hosts[host].port(interface)?;
        port.link.up.then_some(port.segment)
    }

    fn send_frame(&mut self, from: usize, frame: Frame, copies: u32) {
        self.learn(frame.source, from);
        for to in 0..self.hosts.len() {
            let is_forwarded = frame.destination().is_none_or(|station| self.switch.forwards_to(station, to));
            if to != from && is_forwarded && self.network.reaches(frame.source.segment, from, to) {
                let flow = Flow::Neighbor { from, to, address: frame.address };
                self.transmit_once(flow, copies, to, Scheduled::Frame(frame));
            }
        }
    }

    /// Schedules the `arrival` of the first of `copies` frames that is not lost. A daemon discards the others.
    fn transmit_once(&mut self, flow: Flow, copies: u32, host: usize, arrival: Scheduled) {
        for _ in 0..copies {
            if let [Some(delay), _] = self.network.transit_times(flow, self.random) {
                return self.queue.push(self.now + delay, host, arrival);
            }
        }
    }

    /// Passes a frame to the kernel of `host`, which may reply.
    pub(super) fn reply_to_host(&mut self, host: usize, frame: Frame) {
        if let Some(reply) = self.hosts[host].reply_to(frame) {
            self.send_frame(host, reply, 1);
        }
    }
}
