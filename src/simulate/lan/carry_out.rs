//! Executes an engine's actions against the simulated kernel, network, agents and etcd.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use vrrpd_model::config::{OwnInterface, OwnKind, Prefix};
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::engine::{Action, Listen, ListenTo, Make};
use vrrpd_proto::packet::{Claim, ClaimKind, ReceivedClaim};
use vrrpd_proto::track::{Link, Over, OverKind, ScriptAction};
use vrrpd_proto::vrrp::{self, Announcement, InterfaceAddress, NoticeKind, Routing, Transmission};

use super::host::{Fact, Held, Port, free_index};
use super::lan::Coming;
use super::{Host, Lan, Packet, Witness};

/// Duration of one run of a track script.
//=> SCRIPT_DURATION
const CHECK_RUN: Duration = Duration::from_millis(10);

impl<W: Witness> Lan<W> {
    /// Executes one action. Kernel notifications that result from it are appended to `notifications`.
    pub(super) fn perform(&mut self, host: usize, action: &Action, notifications: &mut Vec<Fact>) {
        match action {
            Action::Listen(listen) => {
                let listens = &mut self.hosts[host].listens;
                if !listens.contains(listen) {
                    listens.push(*listen);
                }
            }
            Action::Unlisten(listen) => self.hosts[host].listens.retain(|open| open != listen),
            Action::ReceiveBuffer(..) | Action::NameRemover(_) | Action::RefreshClaimFilter => {}
            Action::MakeInterface(make) => self.hosts[host].make(make, notifications),
            Action::RemoveInterface(own) => self.hosts[host].remove(own, notifications),
            Action::KeepStatics(places) => {
                self.add_addresses(host, &places.addresses, notifications);
                self.hosts[host].add_routing(&places.routing);
            }
            Action::DropStatics(places) => {
                self.hosts[host].remove_routing(&places.routing);
                self.remove_addresses(host, &places.addresses);
            }
            Action::Script(id, script, ScriptAction::Run { .. }) => {
                let Host { worker, failing, .. } = &self.hosts[host];
                let passed = !failing.contains(&script.name);
                let ended = Fact::CheckEnded(*worker, *id, script.clone(), passed);
                self.push(self.now + CHECK_RUN, host, Coming::Fact(ended));
            }
            Action::Script(_, _, ScriptAction::Kill(_)) => {}
            Action::Service(order) => self.perform_service(host, order),
            Action::Fence(order) => self.perform_fence(host, order),
            Action::AskStore(asked) => self.ask_store(host, asked),
            Action::Expire(id, at) => self.expire(host, *id, *at),
            Action::AnnounceReady(vip) => self.announce(host, vip, ClaimKind::Ready),
            Action::Vrrp(id, vrrp::Action::AddAddresses(list)) => {
                self.add_addresses(host, list, notifications);
                self.limit(host, *id, list);
            }
            Action::Vrrp(_, order) => self.perform_order(host, order, notifications),
        }
    }

    //=> perform_vrrp
    fn perform_order(&mut self, host: usize, order: &vrrp::Action, notifications: &mut Vec<Fact>) {
        let addresses = |list: &[InterfaceAddress]| -> Vec<IpAddr> {
            list.iter().map(|placed| placed.address.prefix.address()).collect()
        };
        match order {
            vrrp::Action::Send(sent) => self.send(host, sent),
            vrrp::Action::AddAddresses(list) => self.add_addresses(host, list, notifications),
            vrrp::Action::RemoveAddresses(list) => self.remove_addresses(host, list),
            vrrp::Action::AddRouting(list) => self.hosts[host].add_routing(list),
            vrrp::Action::RemoveRouting(list) => self.hosts[host].remove_routing(list),
            vrrp::Action::BlockPackets(list) => self.hosts[host].blocked.extend(addresses(list)),
            vrrp::Action::UnblockPackets(list) => {
                let gone = addresses(list);
                self.hosts[host].blocked.retain(|blocked| !gone.contains(blocked));
            }
            vrrp::Action::Notify(notice) => {
                if matches!(notice.kind, NoticeKind::Entered(_)) {
                    self.changed = self.now;
                }
            }
            vrrp::Action::Announce { addresses, .. } => {
                for vip in addresses.iter() {
                    self.announce(host, vip, ClaimKind::Announcement);
                }
            }
            vrrp::Action::Remember(..) | vrrp::Action::Reject(_) => {}
        }
    }

    fn add_addresses(&mut self, host: usize, list: &[InterfaceAddress], notifications: &mut Vec<Fact>) {
        for InterfaceAddress { interface, address } in list {
            let prefix = address.prefix;
            let new = Held { since: self.now, prefix_len: prefix.length(), of: None, until: None };
            let held = self.hosts[host].held.entry((prefix.address(), *interface));
            if matches!(held, std::collections::btree_map::Entry::Vacant(_)) {
                held.or_insert(new);
                self.took.push(prefix.address());
                self.changed = self.now;
                notifications.push(Fact::Address(new.told(prefix.address(), *interface)));
            }
        }
    }

    fn remove_addresses(&mut self, host: usize, list: &[InterfaceAddress]) {
        for InterfaceAddress { interface, address } in list {
            let address = address.prefix.address();
            if self.hosts[host].held.remove(&(address, *interface)).is_some() {
                self.released.push(address);
                self.changed = self.now;
            }
        }
    }

    fn send(&mut self, from: usize, sent: &Transmission) {
        let Some(segment) = self.way_out(from, sent) else { return };
        let way = [sent.source, sent.destination];
        let packet = Packet::new(
            sent.advert.clone(),
            &sent.authentication,
            sent.checksum,
            way,
            sent.hop_limit,
            self.now,
        );
        let packet = Rc::new(packet);
        for to in (0..self.hosts.len()).filter(|to| *to != from) {
            let Some(interface) = self.hosts[to].interface_for(segment, sent.destination) else { continue };
            if self.network.reaches(segment, from, to) {
                for journey in self.network.journeys(&mut self.random).into_iter().flatten() {
                    self.push(self.now + journey, to, Coming::Packet(interface, packet.clone()));
                }
            }
        }
    }

    /// Delivers an announcement to the hosts that wait for it during a switchover. Masters do not receive it: no host here
    /// has a neighbour cache that would need defending.
    fn announce(&mut self, from: usize, sent: &Announcement, kind: ClaimKind) {
        let port = self.hosts[from].port(sent.interface).filter(|port| port.link.up);
        let Some(segment) = port.map(|port| port.segment).filter(|_| !self.network.drops_announcements)
        else {
            return;
        };
        let received = ReceivedClaim { claim: Claim { address: sent.address, mac: sent.mac }, kind };
        for to in (0..self.hosts.len()).filter(|to| *to != from) {
            let Some(interface) = self.hosts[to].awaiting_interface(segment, sent.address) else { continue };
            if self.network.reaches(segment, from, to) {
                for journey in self.network.journeys(&mut self.random).into_iter().flatten() {
                    self.push(self.now + journey, to, Coming::Fact(Fact::Claimed(interface, received)));
                }
            }
        }
    }

    /// Returns the segment on which an advert leaves. An advert without an interface takes the segment of its
    /// peer.
    //=> outgoing_segment
    fn way_out(&self, from: usize, sent: &Transmission) -> Option<usize> {
        let is_there = |segment| {
            let mut others = self.hosts.iter().enumerate().filter(|(to, _)| *to != from);
            others.any(|(_, host)| host.interface_for(segment, sent.destination).is_some())
        };
        let mut ports = self.hosts[from].ports.iter().filter(|port| port.link.up);
        let port = match sent.interface {
            Some(index) => ports.find(|port| port.link.index == index),
            None => ports.find(|port| is_there(port.segment)),
        };
        port.map(|port| port.segment)
    }
}

impl Host {
    /// Returns the interface through which a packet for `destination` arrives from `segment`.
    fn interface_for(&self, segment: usize, destination: IpAddr) -> Option<IfIndex> {
        let mut there = self.ports.iter().filter(|port| port.segment == segment && port.link.over.is_none());
        let meant = |port: &&Port| destination.is_multicast() || port.has(destination);
        there.find(meant).map(|port| port.link.index)
    }

    /// The interface on `segment` where this host waits for a peer to announce `address`.
    fn awaiting_interface(&self, segment: usize, address: IpAddr) -> Option<IfIndex> {
        if self.holds_since(address).is_some() {
            return None;
        }
        let vips = self.engine.as_ref()?.moving_vips().filter(|vip| vip.address == address);
        let mut ports = vips.filter_map(|vip| self.port(vip.interface));
        ports.find(|port| port.segment == segment && port.link.up).map(|port| port.link.index)
    }

    /// Whether the socket `listen` receives a packet that arrived on `interface`.
    //=> socket_receives
    pub(super) fn hears(&self, listen: Listen, interface: IfIndex, packet: &Packet) -> bool {
        let is_over = |index| {
            let over = self.port(index).and_then(|port| port.link.over);
            over.is_some_and(|over| over.parent == Some(interface))
        };
        let by = listen.interface.is_none_or(|index| index == interface || is_over(index));
        let to = match listen.to {
            ListenTo::Group(group) => group == packet.destination,
            ListenTo::Unicast => !packet.destination.is_multicast(),
        };
        let family = if packet.destination.is_ipv4() { Family::V4 } else { Family::V6 };
        by && to && listen.family == family && listen.sealed == packet.headers.is_some()
    }

    fn add_routing(&mut self, list: &[Routing]) {
        let new: Vec<_> = list.iter().filter(|new| !self.routing.contains(new)).cloned().collect();
        self.routing.extend(new);
    }

    fn remove_routing(&mut self, list: &[Routing]) {
        self.routing.retain(|held| !list.contains(held));
    }

    /// Creates a VMAC or an ipvlan. Its link state is that of its parent.
    //=> create_interface
    fn make(&mut self, make: &Make, notifications: &mut Vec<Fact>) {
        let Some(parent) = self.port(make.parent) else { return };
        let own = &make.interface;
        let (mac, kind, address) = match own.kind {
            OwnKind::Vmac(mac) => (Some(mac), OverKind::PrivateMacvlan, None),
            OwnKind::Ipvlan { address, .. } => (parent.link.mac, OverKind::IpvlanL2, address),
        };
        let before = self.ports.iter().find(|port| port.link.name == own.name);
        let index = before.map_or_else(|| free_index(&self.ports), |port| port.link.index);
        let link = Link {
            up: parent.link.up,
            mac,
            mtu: parent.link.mtu,
            over: Some(Over { parent: Some(make.parent), kind }),
            vrf: make.vrf,
            ..Link::plain(index, own.name.clone())
        };
        let link_local = make.link_local.and_then(|address| Prefix::new(address.into(), 64));
        let addresses = link_local.into_iter().chain(address).collect();
        let port = Port { link, segment: parent.segment, addresses };
        notifications.push(Fact::Link(port.link.clone()));
        notifications.extend(port.link_addresses().map(Fact::Address));
        self.ports.retain(|port| port.link.index != index);
        self.ports.push(port);
    }

    //=> remove_interface
    fn remove(&mut self, own: &OwnInterface, notifications: &mut Vec<Fact>) {
        let Some(place) = self.ports.iter().position(|port| port.link.name == own.name) else { return };
        let index = self.ports.remove(place).link.index;
        self.held.retain(|(_, interface), _| *interface != index);
        notifications.push(Fact::LinkGone(index));
    }
}
