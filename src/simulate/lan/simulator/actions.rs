//! Executes an engine's actions against the simulated kernel, network, agents and etcd.

use std::collections::btree_map::Entry;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Instant, WirePriority};
use vrrpd_proto::drain::{ConnectionCount, CountTarget, DrainAction, DrainEvent};
use vrrpd_proto::engine::{Action, EtcdQuery, InstanceId};
use vrrpd_proto::takeover::fence::{AgentAction, FenceCommand};
use vrrpd_proto::takeover::lease::{Query, QueryReply, Response};
use vrrpd_proto::takeover::services::{AgentSignal, CallId, ServiceCommand, Task};
use vrrpd_proto::track::{Outcome, ScriptAction};
use vrrpd_proto::vrrp::{self, InterfaceAddress, Notice, NoticeKind, Transmission};

use super::Lan;
use crate::lan::frame::FrameKind;
use crate::lan::host::{FenceCall, HeldAddress, Input, Port};
use crate::lan::network::Flow;
use crate::lan::queue::Scheduled;
use crate::lan::segments;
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
            Action::ReceiveBuffer(..)
            | Action::ReportRemover(_)
            | Action::RefreshClaimFilter
            | Action::ReadClaims => {}
            Action::CreateInterface(request) => self.hosts[host].create_interface(request, notifications),
            Action::RemoveInterface(own) => {
                if let Some(station) = self.hosts[host].remove_interface(own, notifications) {
                    self.clients.invalidate_senders_to(station);
                }
            }
            Action::AddStatics(statics) => {
                self.add_addresses(host, &statics.addresses, notifications);
                self.hosts[host].add_routing(&statics.routing);
            }
            Action::RemoveStatics(statics) => {
                self.hosts[host].remove_routing(&statics.routing);
                self.remove_addresses(host, &statics.addresses);
            }
            Action::Script(id, script, action) if self.hosts[host].hanging.contains(&script.name) => {
                if let ScriptAction::Kill(_) = action {
                    notifications.push(Input::CheckEnded(
                        self.hosts[host].worker,
                        *id,
                        script.clone(),
                        false,
                    ));
                }
            }
            Action::Script(id, script, ScriptAction::Run { .. }) => {
                let passed = self.notify_scripts.check_passes(&self.hosts, host, &script.name);
                let ended = Input::CheckEnded(self.hosts[host].worker, *id, script.clone(), passed);
                self.queue.push(self.now + SCRIPT_DURATION, host, Scheduled::Input(ended));
            }
            Action::Script(_, _, ScriptAction::Kill(_))
            | Action::SaveCheck(..)
            | Action::SaveDrain(..)
            | Action::MasterChanged(_) => {}
            Action::Service(command) => self.perform_service(host, command),
            Action::Fence(command) => self.perform_fence(host, command),
            Action::QueryEtcd(query) => self.send_etcd_request(host, query),
            Action::Expire(id, at) => {
                let Host { expiries, clock_lag, .. } = &mut self.hosts[host];
                match at {
                    Some(at) => expiries.insert(*id, *at + *clock_lag),
                    None => expiries.remove(id),
                };
                self.set_lifetimes(host, *id);
            }
            Action::AnnounceByReply(vip) => self.neighbor_traffic().announce(host, vip, FrameKind::Ready, 1),
            Action::Drain(_, DrainAction::Signal(outgoing) | DrainAction::SignalAfterResets(outgoing)) => {
                self.neighbor_traffic().send_signal(host, outgoing)
            }
            Action::Drain(id, action) => {
                let result = segments::perform(&mut self.hosts, host, self.now, *id, action);
                notifications.extend(result.map(Input::Drain));
            }
            Action::CountConnections(targets) => {
                let mut counts = Vec::new();
                for CountTarget { instance, target, .. } in targets {
                    let connections = self.hosts[host].tcp.count(target);
                    counts.push(ConnectionCount { instance: *instance, connections, warnings: Vec::new() });
                }
                notifications.push(Input::Drain(DrainEvent::Counted(counts)));
            }
            Action::Vrrp(id, action) => self.perform_vrrp(host, *id, action, notifications),
        }
    }

    fn perform_vrrp(&mut self, host: usize, id: InstanceId, action: &vrrp::Action, inputs: &mut Vec<Input>) {
        let ip = |vip: &InterfaceAddress| vip.address.prefix.address();
        match action {
            vrrp::Action::Send(sent) => self.send(host, sent),
            vrrp::Action::AddAddresses(list) => {
                self.add_addresses(host, list, inputs);
                self.apply_expiry(host, id, list);
            }
            vrrp::Action::RemoveAddresses(list) => self.remove_addresses(host, list),
            vrrp::Action::AddRouting(list) => self.hosts[host].add_routing(list),
            vrrp::Action::RemoveRouting(list) => self.hosts[host].remove_routing(list),
            vrrp::Action::BlockPackets(list) => {
                for vip in list.iter().map(ip) {
                    self.hosts[host].blocked.insert(vip);
                    self.clients.invalidate(vip);
                }
            }
            vrrp::Action::UnblockPackets(list) => {
                for vip in list.iter().map(ip) {
                    self.hosts[host].blocked.remove(&vip);
                    self.clients.invalidate(vip);
                }
            }
            vrrp::Action::Notify(notice) | vrrp::Action::NotifyScripts(notice) => self.notify(host, notice),
            vrrp::Action::Announce { addresses, repeat } => {
                for vip in addresses.iter() {
                    self.neighbor_traffic().announce(host, vip, FrameKind::Announcement, *repeat);
                }
            }
            vrrp::Action::Probe(probe) => self.neighbor_traffic().send_probe(host, probe),
            vrrp::Action::DropRefusals(list) => {
                self.hosts[host].tcp.set_handed_over(id, list.iter().map(ip).collect())
            }
            vrrp::Action::StopDroppingRefusals => self.hosts[host].tcp.set_handed_over(id, Vec::new()),
            vrrp::Action::RecordTransition(_)
            | vrrp::Action::SaveReplayState(..)
            | vrrp::Action::Reject(_) => {}
        }
    }

    fn notify(&mut self, host: usize, notice: &Notice) {
        if matches!(notice.kind, NoticeKind::Entered(_)) {
            self.changed = self.now;
        }
        if self.notify_scripts.queue(host, notice) {
            self.advance_notify_scripts(host);
        }
    }

    pub(super) fn advance_notify_scripts(&mut self, host: usize) {
        self.changed = self.now;
        self.clients.invalidate_all();
        if let Some(end) = self.notify_scripts.advance(self.now, host) {
            self.queue.push(end, host, Scheduled::NotifyScript);
        }
    }

    fn add_addresses(&mut self, host: usize, list: &[InterfaceAddress], notifications: &mut Vec<Input>) {
        for InterfaceAddress { interface, address } in list {
            let key = (address.prefix.address(), *interface);
            let Entry::Vacant(entry) = self.hosts[host].held.entry(key) else { continue };
            let prefix_len = address.prefix.length();
            let held = entry.insert(HeldAddress { since: self.now, prefix_len, instance: None, until: None });
            notifications.push(Input::Address(held.to_link_address(key)));
            self.added.push(key.0);
            self.clients.invalidate(key.0);
            self.changed = self.now;
        }
    }

    fn remove_addresses(&mut self, host: usize, list: &[InterfaceAddress]) {
        for InterfaceAddress { interface, address } in list {
            let address = address.prefix.address();
            if self.hosts[host].held.remove(&(address, *interface)).is_some() {
                self.removed.push(address);
                self.clients.invalidate(address);
                self.changed = self.now;
            }
        }
    }

    fn send(&mut self, from: usize, sent: &Transmission) {
        let Some(port) = self.outgoing_port(from, sent) else { return };
        let (segment, mac) = (port.segment, port.link.mac);
        if let Some(source) = port.station() {
            self.neighbor_traffic().learn(source, from);
        }

        let (advert, endpoints) = (sent.advert.clone(), [sent.source, sent.destination]);
        let packet =
            Packet::new(advert, &sent.authentication, sent.checksum, endpoints, sent.hop_limit, self.now);
        let packet = Rc::new(packet);
        for to in (0..self.hosts.len()).filter(|to| *to != from) {
            let Some(interface) = self.hosts[to].interface_for(segment, sent.destination) else { continue };
            if self.network.reaches(segment, from, to) {
                let vrid = sent.advert.vrid.get();
                let flow = match sent.advert.priority {
                    WirePriority::Is(_) => Flow::Adverts { from, to, vrid },
                    WirePriority::Release => Flow::Releases { from, to, vrid },
                };
                self.transmit(flow, to, || Scheduled::Packet(interface, mac, packet.clone()));
            }
        }
    }

    /// Returns the interface on which an advert is sent. An advert without an interface uses the segment of its peer.
    fn outgoing_port(&self, from: usize, sent: &Transmission) -> Option<&Port> {
        for port in self.hosts[from].ports.iter().filter(|port| port.link.up) {
            let is_outgoing = match sent.interface {
                Some(index) => port.link.index == index,
                None => self.has_receiver(port.segment, from, sent.destination),
            };
            if is_outgoing {
                return Some(port);
            }
        }
        None
    }

    /// Whether a host other than `sender` has an interface on `segment` that receives packets for `destination`.
    fn has_receiver(&self, segment: usize, sender: usize, destination: IpAddr) -> bool {
        let mut hosts = self.hosts.iter().enumerate();
        hosts.any(|(number, host)| number != sender && host.interface_for(segment, destination).is_some())
    }

    fn perform_service(&mut self, host: usize, command: &ServiceCommand) {
        if !matches!(command, ServiceCommand::Call(_, _, Task::Monitor | Task::Probe)) {
            self.changed = self.now;
        }
        let worker = self.hosts[host].worker;
        let services = &mut self.hosts[host].services;
        match command {
            ServiceCommand::Call(id, service, task) => {
                if let (number, Some(duration)) = services.spawn((worker, *id), &service.name, *task) {
                    self.queue.push(self.now + duration, host, Scheduled::Agent(number));
                }
            }
            ServiceCommand::Signal(id, how) => {
                if services.signal((worker, *id), *how) {
                    let ended = Input::AgentEnded(worker, *id, Outcome::Killed(9).into());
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
            self.deliver(host, Input::AgentEnded(worker, id, result));
        }
    }

    fn perform_fence(&mut self, host: usize, command: &FenceCommand) {
        let behavior = self.fence_agents;
        let Host { worker, fence_calls, .. } = &mut self.hosts[host];
        let worker = *worker;
        match command {
            FenceCommand::Call(id, node, task) => {
                fence_calls.push(FenceCall {
                    id: *id,
                    node: node.name.clone(),
                    task: *task,
                    has_cut_power: false,
                });
                if behavior != AgentBehavior::Hangs {
                    self.queue.push(
                        self.now + fence_step_time(behavior),
                        host,
                        Scheduled::Fence(worker, *id),
                    );
                }
            }
            FenceCommand::Signal(_, AgentSignal::Term) | FenceCommand::TimedOut(_)
                if behavior == AgentBehavior::Hangs => {}
            FenceCommand::Signal(id, _) | FenceCommand::TimedOut(id) => {
                fence_calls.retain(|call| call.id != *id);
                // A call that is cancelled or times out is killed.
                let ended = Input::AgentEnded(worker, *id, Outcome::Killed(9).into());
                self.queue.push(self.now, host, Scheduled::Input(ended));
            }
        }
    }

    /// Applies the effect of a fence agent call. It takes effect even if the calling daemon is paused or
    /// dead.
    pub(super) fn finish_fence_call(&mut self, host: usize, worker: u32, id: CallId) {
        let Host { state, fence_calls, worker: current, .. } = &mut self.hosts[host];
        let Some(at) = fence_calls.iter().position(|call| call.id == id) else { return };
        if matches!(state, HostState::Off | HostState::Suspended) || *current != worker {
            return;
        }
        let call = fence_calls.remove(at);
        let is_target = |host: &Host| {
            host.model
                .takeovers
                .iter()
                .any(|one| one.fence.as_ref().is_some_and(|fences| fences.own == call.node))
        };
        let target = self.hosts.iter().position(is_target);
        let status = match (self.fence_agents, target, call.task) {
            (AgentBehavior::Fails, ..) => 1,
            // A node that has a `fence` block but is not simulated counts as powered off.
            (_, None, AgentAction::Status) => IS_OFF,
            (_, None, _) => 1,
            (AgentBehavior::FalseSuccess, _, AgentAction::Status) => IS_OFF,
            (AgentBehavior::FalseSuccess, ..) => 0,
            (_, Some(target), AgentAction::Status) if self.hosts[target].state == HostState::Off => IS_OFF,
            (_, Some(_), AgentAction::Status) => 0,
            (_, Some(target), task) if task == AgentAction::On || call.has_cut_power => {
                self.queue.push(self.now + BOOT_DURATION, target, Scheduled::Power);
                0
            }
            (behavior, Some(target), task) => {
                self.fence_count += 1;
                // Cannot fail, because `target` is a valid index.
                let _ = self.crash(target);
                if task == AgentAction::Reboot && matches!(behavior, AgentBehavior::Slow(_)) {
                    self.hosts[host].fence_calls.push(FenceCall { has_cut_power: true, ..call });
                    return self.queue.push(
                        self.now + fence_step_time(behavior),
                        host,
                        Scheduled::Fence(worker, id),
                    );
                }
                if task == AgentAction::Reboot {
                    self.queue.push(self.now + BOOT_DURATION, target, Scheduled::Power);
                }
                0
            }
        };
        self.deliver(host, Input::AgentEnded(worker, id, Outcome::Exited(status).into()));
    }

    /// Powers a fenced host on, unless it has been started in the meantime.
    pub(super) fn power_on(&mut self, host: usize) {
        if self.hosts[host].state == HostState::Off {
            // Cannot fail, because a host that is off can always be started.
            let _ = self.start(host);
        }
    }

    fn send_etcd_request(&mut self, host: usize, query: &EtcdQuery) {
        let Host { worker, clock_lag, etcd_client_since, is_stopping, .. } = self.hosts[host];
        let sent = self.now - clock_lag;
        let failure = |error: &str| etcd_response(worker, query, sent, Response::Failed(error.to_owned()));
        if let Some(restart) = etcd_client_since.filter(|since| sent < *since) {
            // Before it exits, the daemon repeats a revocation that deletes its fencing record.
            if is_stopping && matches!(query.query, Query::Release(_)) && query.fencing_name.is_some() {
                let request = Scheduled::EtcdRequest(Box::new(query.clone()), worker, sent);
                self.queue.push(restart + clock_lag, host, request);
            }
            return self.queue.push(self.now, host, failure("the etcd client process exited"));
        }
        let is_delayed = self.random.chance(self.etcd.loss);
        let delay = if is_delayed { self.random.up_to(MAX_REQUEST_DELAY) } else { self.etcd_transit_time() };
        if !self.random.chance(self.etcd.loss) {
            let request = Scheduled::EtcdRequest(Box::new(query.clone()), worker, sent);
            self.queue.push(self.now + delay + self.etcd.latency, host, request);
        }
        self.queue.push(self.now + query.timeouts.total(), host, failure("no answer"));
    }

    pub(super) fn handle_etcd_request(
        &mut self,
        host: usize,
        query: Box<EtcdQuery>,
        worker: u32,
        sent: Instant,
    ) {
        if self.etcd.is_down || self.etcd.cut.contains(&host) {
            return;
        }
        if let Some(until) = self.etcd.election_end(self.now) {
            // The request may still be executed after the etcd leader election.
            if self.random.chance(500) {
                self.queue.push(until, host, Scheduled::EtcdRequest(query, worker, sent));
            }
            return;
        }
        let response = self.etcd.execute(self.now, &query);
        let delay = self.etcd_transit_time();
        let is_client_alive = self.hosts[host].etcd_client_since.is_none_or(|since| sent >= since);
        if !self.random.chance(self.etcd.loss) && is_client_alive {
            self.queue.push(self.now + delay, host, etcd_response(worker, &query, sent, response));
        }
    }

    fn etcd_transit_time(&mut self) -> Duration {
        Duration::from_micros(500) + self.random.up_to(Duration::from_millis(5))
    }

    /// Limits the lifetime of newly added VIPs to their instance's expiry time, if it has one.
    fn apply_expiry(&mut self, host: usize, id: InstanceId, list: &[InterfaceAddress]) {
        if !self.hosts[host].expiries.contains_key(&id) {
            return;
        }
        for (interface, address) in list.iter().map(InterfaceAddress::key) {
            self.hosts[host].held.entry((address, interface)).and_modify(|held| held.instance = Some(id));
        }
        self.set_lifetimes(host, id);
    }

    /// Makes the kernel remove the VIPs of an instance before its expiry time, even if the VRRP process is dead.
    fn set_lifetimes(&mut self, host: usize, id: InstanceId) {
        let until = self.hosts[host].expiries.get(&id).map(|at| {
            // Address lifetimes are whole seconds.
            let left = at.since(self.now).saturating_sub(EXPIRY_MARGIN).as_secs();
            self.now + Duration::from_secs(left) + self.random.up_to(MAX_EXPIRY_DELAY)
        });
        for (key, held) in self.hosts[host].held.iter_mut().filter(|(_, held)| held.instance == Some(id)) {
            held.until = until;
            if let Some(until) = until {
                self.queue.push(until, host, Scheduled::Expiry(key.0, key.1));
            }
        }
    }

    /// Removes an address whose lifetime has ended, unless the lifetime has been extended.
    pub(super) fn address_expires(&mut self, host: usize, address: IpAddr, interface: IfIndex) {
        let Host { held, state, .. } = &self.hosts[host];
        let until = held.get(&(address, interface)).and_then(|held| held.until);
        if *state != HostState::Suspended && until.is_some_and(|until| until <= self.now) {
            self.delete_addresses(host, &[(address, interface)]);
        }
    }

    /// Removes addresses from the kernel without the daemon, and then notifies the VRRP process.
    pub(super) fn delete_addresses(&mut self, host: usize, keys: &[(IpAddr, IfIndex)]) {
        let held = &mut self.hosts[host].held;
        let deleted: Vec<_> =
            keys.iter().filter_map(|key| Some(held.remove(key)?.to_link_address(*key))).collect();
        for address in deleted {
            self.changed = self.now;
            self.clients.invalidate(address.address);
            self.deliver(host, Input::AddressGone(address));
        }
    }
}

/// Returns the simulator event that delivers an etcd `response` to the VRRP process that sent `query`.
fn etcd_response(worker: u32, query: &EtcdQuery, sent: Instant, response: Response) -> Scheduled {
    Scheduled::Input(Input::EtcdResponse(worker, QueryReply { query_id: query.id, sent, response }))
}

/// Returns the time that a fence agent needs to switch the power once.
fn fence_step_time(behavior: AgentBehavior) -> Duration {
    if let AgentBehavior::Slow(time) = behavior { time } else { FENCE_DURATION }
}
