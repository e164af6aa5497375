//! Executes an engine's actions against the simulated kernel, network, agents and etcd.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::engine::{Action, InstanceId, ToStore};
use vrrpd_proto::packet::{Claim, ClaimKind, ReceivedClaim};
use vrrpd_proto::takeover::fence;
use vrrpd_proto::takeover::lease::{Answer, Finding};
use vrrpd_proto::takeover::services::{CallId, How, Order, Task};
use vrrpd_proto::track::{Outcome, ScriptAction};
use vrrpd_proto::vrrp::{self, Announcement, InterfaceAddress, NoticeKind, Transmission};

use super::Lan;
use crate::lan::host::{Fact, FenceCall, Held};
use crate::lan::queue::Coming;
use crate::lan::services::CALL;
use crate::lan::{Habit, Host, Life, Packet, Witness};

/// Duration of one run of a track script.
//=> SCRIPT_DURATION
const CHECK_RUN: Duration = Duration::from_millis(10);
/// Duration of a fence agent call that does not hang.
const FENCE_DURATION: Duration = Duration::from_millis(500);
/// Time from a reboot by a fence agent until the daemon starts.
const BOOT_DURATION: Duration = Duration::from_secs(4);
/// Exit status of a fence agent's `status` action for a host that is powered off.
const IS_OFF: i32 = 2;
/// Maximum transit time of a delayed request.
//=> MAX_REQUEST_DELAY
const LATEST: Duration = Duration::from_secs(4);
/// How long before the end of a lease its addresses are due to expire.
//=> EXPIRY_MARGIN
const BEFORE: Duration = Duration::from_millis(1_200);
/// Maximum delay with which the kernel removes an expired address.
//=> MAX_EXPIRY_DELAY
const LATE: Duration = Duration::from_millis(1_070);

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
                self.queue.push(self.now + CHECK_RUN, host, Coming::Fact(ended));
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
                    self.queue.push(self.now + journey, to, Coming::Packet(interface, packet.clone()));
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
                    self.queue.push(self.now + journey, to, Coming::Fact(Fact::Claimed(interface, received)));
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

    pub(super) fn perform_service(&mut self, host: usize, order: &Order) {
        if !matches!(order, Order::Call(_, _, Task::Monitor)) {
            self.changed = self.now;
        }
        let worker = self.hosts[host].worker;
        let services = &mut self.hosts[host].services;
        match order {
            Order::Call(id, service, task) => {
                if let (number, Some(duration)) = services.spawn((worker, *id), &service.name, *task) {
                    self.queue.push(self.now + duration, host, Coming::Agent(number));
                }
            }
            Order::End(id, how) => {
                if services.signal((worker, *id), *how) {
                    let ended = Fact::ServiceEnded(worker, *id, Outcome::Killed(9).into());
                    self.queue.push(self.now, host, Coming::Fact(ended));
                }
            }
            Order::Release | Order::Withhold => {}
        }
    }

    /// A job takes effect, whether or not the worker that started it is still there.
    pub(super) fn finish_job(&mut self, host: usize, number: u64) {
        if self.hosts[host].life == Life::Suspended {
            return self.queue.push(self.now + CALL, host, Coming::Agent(number));
        }
        if let Some((worker, id, result)) = self.hosts[host].services.finish(number) {
            self.happen(host, Fact::ServiceEnded(worker, id, result));
        }
    }

    pub(super) fn perform_fence(&mut self, host: usize, order: &fence::Order) {
        let habit = self.fence_agents;
        let Host { worker, fence_calls, .. } = &mut self.hosts[host];
        let worker = *worker;
        match order {
            fence::Order::Call(id, node, task) => {
                fence_calls.push(FenceCall { id: *id, node: node.name.clone(), task: *task });
                if habit != Habit::Hangs {
                    self.queue.push(self.now + FENCE_DURATION, host, Coming::Fence(worker, *id));
                }
            }
            fence::Order::End(_, How::Politely) | fence::Order::Late(_) if habit == Habit::Hangs => {}
            fence::Order::End(id, _) | fence::Order::Late(id) => {
                fence_calls.retain(|call| call.id != *id);
                // A call that is cancelled or times out is killed.
                let ended = Fact::FenceEnded(worker, *id, Outcome::Killed(9));
                self.queue.push(self.now, host, Coming::Fact(ended));
            }
        }
    }

    /// Applies the effect of a fence agent call. It takes effect even if the calling daemon is paused or
    /// dead.
    //=> finish_fence_call
    pub(super) fn fence_agent_ends(&mut self, host: usize, worker: u32, id: CallId) {
        let Host { life, fence_calls, worker: current, .. } = &mut self.hosts[host];
        let Some(at) = fence_calls.iter().position(|call| call.id == id) else { return };
        if matches!(life, Life::Off | Life::Suspended) || *current != worker {
            return;
        }
        let FenceCall { node, task, .. } = fence_calls.remove(at);
        let is_it = |host: &Host| {
            host.model.takeovers.iter().any(|one| one.fence.as_ref().is_some_and(|fences| fences.own == node))
        };
        let target = self.hosts.iter().position(is_it);
        let status = match (self.fence_agents, target, task) {
            (Habit::Fails, ..) | (_, None, _) => 1,
            (Habit::Lies, _, fence::Task::Status) => IS_OFF,
            (Habit::Lies, ..) => 0,
            (_, Some(target), fence::Task::Status) if self.hosts[target].life == Life::Off => IS_OFF,
            (_, Some(_), fence::Task::Status) => 0,
            (_, Some(target), task) => {
                self.shots += 1;
                // Cannot fail, because `target` is a valid index.
                let _ = self.crash(target);
                if task == fence::Task::Reboot {
                    self.queue.push(self.now + BOOT_DURATION, target, Coming::Power);
                }
                0
            }
        };
        self.happen(host, Fact::FenceEnded(worker, id, Outcome::Exited(status)));
    }

    /// Powers a fenced host on, unless it has been started in the meantime.
    //=> power_on
    pub(super) fn power_comes(&mut self, host: usize) {
        if self.hosts[host].life == Life::Off {
            // Cannot fail, because a host that is off can always be started.
            let _ = self.start(host);
        }
    }

    //=> send_store_request
    pub(super) fn ask_store(&mut self, host: usize, asked: &ToStore) {
        let Host { worker, asleep, store_process_since, .. } = self.hosts[host];
        let sent = self.now - asleep;
        if sent < store_process_since {
            let finding = Finding::Unknown("the store process has died".to_owned());
            let failure = Fact::StoreAnswered(worker, Answer { to: asked.id, sent, finding });
            return self.queue.push(self.now, host, Coming::Fact(failure));
        }
        let random = &mut self.random;
        let way = match random.chance(self.store.trouble) {
            true => random.up_to(LATEST),
            false => Duration::from_micros(500) + random.up_to(Duration::from_millis(5)),
        };
        if !random.chance(self.store.trouble) {
            self.queue.push(
                self.now + way + self.store.latency,
                host,
                Coming::Question(Box::new(asked.clone()), worker, sent),
            );
        }
        let finding = Finding::Unknown("no answer".to_owned());
        let silence = Fact::StoreAnswered(worker, Answer { to: asked.id, sent, finding });
        self.queue.push(self.now + asked.timeouts.total(), host, Coming::Fact(silence));
    }

    //=> handle_store_request
    pub(super) fn store_hears(&mut self, host: usize, asked: &ToStore, worker: u32, sent: Instant) {
        if self.store.is_away || self.store.cut.contains(&host) {
            return;
        }
        if let Some(until) = self.store.election_end(self.now) {
            // The request may still be executed after the election.
            let again = Coming::Question(Box::new(asked.clone()), worker, sent);
            if self.random.chance(500) {
                self.queue.push(until, host, again);
            }
            return;
        }
        let finding = self.store.answer(self.now, asked);
        let way = Duration::from_micros(500) + self.random.up_to(Duration::from_millis(5));
        if !self.random.chance(self.store.trouble) && sent >= self.hosts[host].store_process_since {
            let answer = Fact::StoreAnswered(worker, Answer { to: asked.id, sent, finding });
            self.queue.push(self.now + way, host, Coming::Fact(answer));
        }
    }

    /// Sets the time by which the kernel must remove the addresses of an instance, even if its worker is
    /// dead.
    //=> set_expiry
    pub(super) fn expire(&mut self, host: usize, id: InstanceId, at: Option<Instant>) {
        let Host { expiries, asleep, .. } = &mut self.hosts[host];
        expiries.retain(|(known, _)| *known != id);
        expiries.extend(at.map(|at| (id, at + *asleep)));
        self.set_lifetimes(host, id);
    }

    /// Applies the instance's expiry time, if it has one, to these newly added addresses.
    //=> apply_expiry
    pub(super) fn limit(&mut self, host: usize, id: InstanceId, list: &[InterfaceAddress]) {
        if !self.hosts[host].expiries.iter().any(|(known, _)| *known == id) {
            return;
        }
        for placed in list {
            let place = (placed.address.prefix.address(), placed.interface);
            if let Some(held) = self.hosts[host].held.get_mut(&place) {
                held.of = Some(id);
            }
        }
        self.set_lifetimes(host, id);
    }

    fn set_lifetimes(&mut self, host: usize, id: InstanceId) {
        let until = self.hosts[host].expiries.iter().find(|(known, _)| *known == id).map(|(_, at)| {
            // Address lifetimes are whole seconds.
            let left = at.since(self.now).saturating_sub(BEFORE).as_secs();
            self.now + Duration::from_secs(left) + self.random.up_to(LATE)
        });
        let theirs = self.hosts[host].held.iter_mut().filter(|(_, held)| held.of == Some(id));
        let places: Vec<(IpAddr, IfIndex)> = theirs
            .map(|(place, held)| {
                held.until = until;
                *place
            })
            .collect();
        let Some(until) = until else { return };
        for (address, interface) in places {
            self.queue.push(until, host, Coming::Expiry(address, interface));
        }
    }

    /// Removes an address whose lifetime has ended, unless the lifetime has been extended.
    pub(super) fn address_expires(&mut self, host: usize, address: IpAddr, interface: IfIndex) {
        let Host { held, life, .. } = &mut self.hosts[host];
        let place = (address, interface);
        if *life != Life::Suspended
            && held.get(&place).is_some_and(|held| held.until.is_some_and(|until| until <= self.now))
        {
            let gone = held.remove(&place).map(|held| held.told(address, interface));
            self.changed = self.now;
            if let Some(gone) = gone {
                self.happen(host, Fact::AddressGone(gone));
            }
        }
    }
}
