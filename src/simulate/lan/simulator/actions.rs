//! Executes an engine's actions against the simulated kernel, network, agents and etcd.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::engine::{Action, EtcdQuery, InstanceId};
use vrrpd_proto::packet::{Claim, ClaimKind, ReceivedClaim};
use vrrpd_proto::takeover::fence;
use vrrpd_proto::takeover::lease::{QueryReply, Response};
use vrrpd_proto::takeover::services::{AgentSignal, CallId, ServiceCommand, Task};
use vrrpd_proto::track::{Outcome, ScriptAction};
use vrrpd_proto::vrrp::{self, Announcement, InterfaceAddress, NoticeKind, Transmission};

use super::Lan;
use crate::lan::host::{FenceCall, HeldAddress, Input};
use crate::lan::queue::Scheduled;
use crate::lan::services::CALL;
use crate::lan::{AgentBehavior, Host, HostState, Observer, Packet};

/// Duration of one run of a track script.
const SCRIPT_DURATION: Duration = Duration::from_millis(10);
/// Duration of a fence agent call that does not hang.
const FENCE_DURATION: Duration = Duration::from_millis(500);
/// Time from a reboot by a fence agent until the daemon starts.
const BOOT_DURATION: Duration = Duration::from_secs(4);
/// Exit status of a fence agent's `status` action for a host that is powered off.
const IS_OFF: i32 = 2;
/// Maximum transit time of a delayed etcd request.
const MAX_REQUEST_DELAY: Duration = Duration::from_secs(4);
/// How long before the end of an etcd lease the kernel lifetime of its VIPs ends.
const EXPIRY_MARGIN: Duration = Duration::from_millis(1_200);
/// Maximum delay with which the kernel removes an expired address.
const MAX_EXPIRY_DELAY: Duration = Duration::from_millis(1_070);

impl<W: Observer> Lan<W> {
    /// Executes one action. Kernel notifications that result from it are appended to `notifications`.
    pub(super) fn perform(&mut self, host: usize, action: &Action, notifications: &mut Vec<Input>) {
        match action {
            Action::Listen(listen) => {
                let listens = &mut self.hosts[host].listens;
                if !listens.contains(listen) {
                    listens.push(*listen);
                }
            }
            Action::Unlisten(listen) => self.hosts[host].listens.retain(|open| open != listen),
            Action::ReceiveBuffer(..) | Action::ReportRemover(_) | Action::RefreshClaimFilter => {}
            Action::CreateInterface(make) => self.hosts[host].create_interface(make, notifications),
            Action::RemoveInterface(own) => self.hosts[host].remove_interface(own, notifications),
            Action::AddStatics(places) => {
                self.add_addresses(host, &places.addresses, notifications);
                self.hosts[host].add_routing(&places.routing);
            }
            Action::RemoveStatics(places) => {
                self.hosts[host].remove_routing(&places.routing);
                self.remove_addresses(host, &places.addresses);
            }
            Action::Script(id, script, ScriptAction::Run { .. }) => {
                let Host { worker, failing, .. } = &self.hosts[host];
                let passed = !failing.contains(&script.name);
                let ended = Input::CheckEnded(*worker, *id, script.clone(), passed);
                self.queue.push(self.now + SCRIPT_DURATION, host, Scheduled::Input(ended));
            }
            Action::Script(_, _, ScriptAction::Kill(_)) => {}
            Action::Service(order) => self.perform_service(host, order),
            Action::Fence(order) => self.perform_fence(host, order),
            Action::QueryEtcd(asked) => self.send_store_request(host, asked),
            Action::Expire(id, at) => self.set_expiry(host, *id, *at),
            Action::AnnounceReady(vip) => self.announce(host, vip, ClaimKind::Ready),
            Action::Vrrp(id, vrrp::Action::AddAddresses(list)) => {
                self.add_addresses(host, list, notifications);
                self.apply_expiry(host, *id, list);
            }
            Action::Vrrp(_, order) => self.perform_vrrp(host, order, notifications),
        }
    }

    fn perform_vrrp(&mut self, host: usize, order: &vrrp::Action, notifications: &mut Vec<Input>) {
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
            vrrp::Action::SaveReplayState(..) | vrrp::Action::Reject(_) => {}
        }
    }

    fn add_addresses(&mut self, host: usize, list: &[InterfaceAddress], notifications: &mut Vec<Input>) {
        for InterfaceAddress { interface, address } in list {
            let prefix = address.prefix;
            let new =
                HeldAddress { since: self.now, prefix_len: prefix.length(), instance: None, until: None };
            let held = self.hosts[host].held.entry((prefix.address(), *interface));
            if matches!(held, std::collections::btree_map::Entry::Vacant(_)) {
                held.or_insert(new);
                self.added.push(prefix.address());
                self.changed = self.now;
                notifications.push(Input::Address(new.to_link_address(prefix.address(), *interface)));
            }
        }
    }

    fn remove_addresses(&mut self, host: usize, list: &[InterfaceAddress]) {
        for InterfaceAddress { interface, address } in list {
            let address = address.prefix.address();
            if self.hosts[host].held.remove(&(address, *interface)).is_some() {
                self.removed.push(address);
                self.changed = self.now;
            }
        }
    }

    fn send(&mut self, from: usize, sent: &Transmission) {
        let Some(segment) = self.outgoing_segment(from, sent) else { return };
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
                for journey in self.network.transit_times(&mut self.random).into_iter().flatten() {
                    self.queue.push(self.now + journey, to, Scheduled::Packet(interface, packet.clone()));
                }
            }
        }
    }

    /// Delivers a gratuitous ARP or neighbour advertisement to the hosts that wait for it during a
    /// switchover. Masters do not receive it, because simulated hosts have no neighbour caches to correct.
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
                for journey in self.network.transit_times(&mut self.random).into_iter().flatten() {
                    self.queue.push(
                        self.now + journey,
                        to,
                        Scheduled::Input(Input::Claimed(interface, received)),
                    );
                }
            }
        }
    }

    /// Returns the network segment on which an advert is sent. An advert without an interface uses the
    /// segment of its peer.
    fn outgoing_segment(&self, from: usize, sent: &Transmission) -> Option<usize> {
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

    pub(super) fn perform_service(&mut self, host: usize, order: &ServiceCommand) {
        if !matches!(order, ServiceCommand::Call(_, _, Task::Monitor)) {
            self.changed = self.now;
        }
        let worker = self.hosts[host].worker;
        let services = &mut self.hosts[host].services;
        match order {
            ServiceCommand::Call(id, service, task) => {
                if let (number, Some(duration)) = services.spawn((worker, *id), &service.name, *task) {
                    self.queue.push(self.now + duration, host, Scheduled::Agent(number));
                }
            }
            ServiceCommand::Signal(id, how) => {
                if services.signal((worker, *id), *how) {
                    let ended = Input::ServiceEnded(worker, *id, Outcome::Killed(9).into());
                    self.queue.push(self.now, host, Scheduled::Input(ended));
                }
            }
            ServiceCommand::AssignVips | ServiceCommand::WithholdVips => {}
        }
    }

    /// Completes a resource agent call. It takes effect even if the VRRP process that started it has died.
    pub(super) fn finish_job(&mut self, host: usize, number: u64) {
        if self.hosts[host].state == HostState::Suspended {
            return self.queue.push(self.now + CALL, host, Scheduled::Agent(number));
        }
        if let Some((worker, id, result)) = self.hosts[host].services.finish(number) {
            self.deliver(host, Input::ServiceEnded(worker, id, result));
        }
    }

    pub(super) fn perform_fence(&mut self, host: usize, order: &fence::FenceCommand) {
        let habit = self.fence_agents;
        let Host { worker, fence_calls, .. } = &mut self.hosts[host];
        let worker = *worker;
        match order {
            fence::FenceCommand::Call(id, node, task) => {
                fence_calls.push(FenceCall { id: *id, node: node.name.clone(), task: *task });
                if habit != AgentBehavior::Hangs {
                    self.queue.push(self.now + FENCE_DURATION, host, Scheduled::Fence(worker, *id));
                }
            }
            fence::FenceCommand::Signal(_, AgentSignal::Term) | fence::FenceCommand::TimedOut(_)
                if habit == AgentBehavior::Hangs => {}
            fence::FenceCommand::Signal(id, _) | fence::FenceCommand::TimedOut(id) => {
                fence_calls.retain(|call| call.id != *id);
                // A call that is cancelled or times out is killed.
                let ended = Input::FenceEnded(worker, *id, Outcome::Killed(9));
                self.queue.push(self.now, host, Scheduled::Input(ended));
            }
        }
    }

    /// Applies the effect of a fence agent call. It takes effect even if the calling daemon is paused or
    /// dead.
    pub(super) fn finish_fence_call(&mut self, host: usize, worker: u32, id: CallId) {
        let Host { state: life, fence_calls, worker: current, .. } = &mut self.hosts[host];
        let Some(at) = fence_calls.iter().position(|call| call.id == id) else { return };
        if matches!(life, HostState::Off | HostState::Suspended) || *current != worker {
            return;
        }
        let FenceCall { node, task, .. } = fence_calls.remove(at);
        let is_it = |host: &Host| {
            host.model.takeovers.iter().any(|one| one.fence.as_ref().is_some_and(|fences| fences.own == node))
        };
        let target = self.hosts.iter().position(is_it);
        let status = match (self.fence_agents, target, task) {
            (AgentBehavior::Fails, ..) | (_, None, _) => 1,
            (AgentBehavior::FalseSuccess, _, fence::AgentAction::Status) => IS_OFF,
            (AgentBehavior::FalseSuccess, ..) => 0,
            (_, Some(target), fence::AgentAction::Status) if self.hosts[target].state == HostState::Off => {
                IS_OFF
            }
            (_, Some(_), fence::AgentAction::Status) => 0,
            (_, Some(target), task) => {
                self.fence_count += 1;
                // Cannot fail, because `target` is a valid index.
                let _ = self.crash(target);
                if task == fence::AgentAction::Reboot {
                    self.queue.push(self.now + BOOT_DURATION, target, Scheduled::Power);
                }
                0
            }
        };
        self.deliver(host, Input::FenceEnded(worker, id, Outcome::Exited(status)));
    }

    /// Powers a fenced host on, unless it has been started in the meantime.
    pub(super) fn power_on(&mut self, host: usize) {
        if self.hosts[host].state == HostState::Off {
            // Cannot fail, because a host that is off can always be started.
            let _ = self.start(host);
        }
    }

    pub(super) fn send_store_request(&mut self, host: usize, asked: &EtcdQuery) {
        let Host { worker, clock_lag: asleep, store_process_since, .. } = self.hosts[host];
        let sent = self.now - asleep;
        if sent < store_process_since {
            let finding = Response::Failed("the store process has died".to_owned());
            let failure =
                Input::StoreAnswered(worker, QueryReply { query_id: asked.id, sent, response: finding });
            return self.queue.push(self.now, host, Scheduled::Input(failure));
        }
        let random = &mut self.random;
        let way = match random.chance(self.store.loss) {
            true => random.up_to(MAX_REQUEST_DELAY),
            false => Duration::from_micros(500) + random.up_to(Duration::from_millis(5)),
        };
        if !random.chance(self.store.loss) {
            self.queue.push(
                self.now + way + self.store.latency,
                host,
                Scheduled::StoreRequest(Box::new(asked.clone()), worker, sent),
            );
        }
        let finding = Response::Failed("no answer".to_owned());
        let silence =
            Input::StoreAnswered(worker, QueryReply { query_id: asked.id, sent, response: finding });
        self.queue.push(self.now + asked.timeouts.total(), host, Scheduled::Input(silence));
    }

    pub(super) fn handle_store_request(
        &mut self,
        host: usize,
        asked: &EtcdQuery,
        worker: u32,
        sent: Instant,
    ) {
        if self.store.is_down || self.store.cut.contains(&host) {
            return;
        }
        if let Some(until) = self.store.election_end(self.now) {
            // The request may still be executed after the etcd leader election.
            let again = Scheduled::StoreRequest(Box::new(asked.clone()), worker, sent);
            if self.random.chance(500) {
                self.queue.push(until, host, again);
            }
            return;
        }
        let finding = self.store.answer(self.now, asked);
        let way = Duration::from_micros(500) + self.random.up_to(Duration::from_millis(5));
        if !self.random.chance(self.store.loss) && sent >= self.hosts[host].store_process_since {
            let answer =
                Input::StoreAnswered(worker, QueryReply { query_id: asked.id, sent, response: finding });
            self.queue.push(self.now + way, host, Scheduled::Input(answer));
        }
    }

    /// Sets the time by which the kernel must remove the VIPs of an instance, even if the VRRP process is
    /// dead.
    pub(super) fn set_expiry(&mut self, host: usize, id: InstanceId, at: Option<Instant>) {
        let Host { expiries, clock_lag: asleep, .. } = &mut self.hosts[host];
        expiries.retain(|(known, _)| *known != id);
        expiries.extend(at.map(|at| (id, at + *asleep)));
        self.set_lifetimes(host, id);
    }

    /// Limits the lifetime of newly added VIPs to their instance's expiry time, if it has one.
    pub(super) fn apply_expiry(&mut self, host: usize, id: InstanceId, list: &[InterfaceAddress]) {
        if !self.hosts[host].expiries.iter().any(|(known, _)| *known == id) {
            return;
        }
        for placed in list {
            let place = (placed.address.prefix.address(), placed.interface);
            if let Some(held) = self.hosts[host].held.get_mut(&place) {
                held.instance = Some(id);
            }
        }
        self.set_lifetimes(host, id);
    }

    fn set_lifetimes(&mut self, host: usize, id: InstanceId) {
        let until = self.hosts[host].expiries.iter().find(|(known, _)| *known == id).map(|(_, at)| {
            // Address lifetimes are whole seconds.
            let left = at.since(self.now).saturating_sub(EXPIRY_MARGIN).as_secs();
            self.now + Duration::from_secs(left) + self.random.up_to(MAX_EXPIRY_DELAY)
        });
        let theirs = self.hosts[host].held.iter_mut().filter(|(_, held)| held.instance == Some(id));
        let places: Vec<(IpAddr, IfIndex)> = theirs
            .map(|(place, held)| {
                held.until = until;
                *place
            })
            .collect();
        let Some(until) = until else { return };
        for (address, interface) in places {
            self.queue.push(until, host, Scheduled::Expiry(address, interface));
        }
    }

    /// Removes an address whose lifetime has ended, unless the lifetime has been extended.
    pub(super) fn address_expires(&mut self, host: usize, address: IpAddr, interface: IfIndex) {
        let Host { held, state: life, .. } = &mut self.hosts[host];
        let place = (address, interface);
        if *life != HostState::Suspended
            && held.get(&place).is_some_and(|held| held.until.is_some_and(|until| until <= self.now))
        {
            let gone = held.remove(&place).map(|held| held.to_link_address(address, interface));
            self.changed = self.now;
            if let Some(gone) = gone {
                self.deliver(host, Input::AddressGone(gone));
            }
        }
    }
}
