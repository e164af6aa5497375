//! Requests the runs of client probes from the checker process, and keeps their results for the status.
//!
//! This only reads the engine's state, so a client probe cannot affect an election.

use std::collections::VecDeque;
use std::net::IpAddr;

use rustc_hash::FxHashMap;
use vrrpd_model::config::{Probe, ProbeEndpoint, ProbeHost, VrrpInstance};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Action, Engine, InstanceId};
use vrrpd_proto::track::{
    ClientProbeMonitor, ClientProbeStatus, HeardMaster, Interfaces, PauseReason, ProbeKey, RunResult,
};
use vrrpd_proto::vrrp::{Adverts, Instance, State};
use vrrpd_sys::kernel::{self, SelectedRoute, route_to};

use crate::daemon::ipc::probes::{MAX_RUNS_PER_REQUEST, key_of};

/// The client probes of all instances. Without any, it has no timer.
#[derive(Debug, Default)]
pub(super) struct ClientProbes {
    entries: FxHashMap<InstanceId, Entry>,
    instances: FxHashMap<ProbeKey, InstanceId>,
    /// The next run of each probe, the earliest first.
    schedule: VecDeque<(Instant, InstanceId)>,
}

#[derive(Debug)]
struct Entry {
    key: ProbeKey,
    /// The index of the instance in the configuration.
    position: usize,
    hosts: Vec<ProbeHost>,
    /// The destination that a virtual server of this node has.
    balanced: Option<ProbeEndpoint>,
    monitor: ClientProbeMonitor,
}

impl ClientProbes {
    /// Applies the engine's configuration. An unchanged probe keeps its state.
    pub(super) fn configure(&mut self, now: Instant, engine: &Engine) {
        let mut previous = std::mem::take(self).entries;
        let model = engine.model();
        let configured: FxHashMap<_, _> =
            model.client_probes.iter().map(|one| (&one.instance, one)).collect();
        if configured.is_empty() {
            return;
        }

        // The runs are spread over the interval, so that they do not overflow the listen queue of a shared server.
        let spacing = ClientProbeMonitor::INTERVAL / u32::try_from(configured.len()).unwrap_or(u32::MAX);
        let mut first_run = now;
        for (position, (id, settings)) in engine.ids().zip(&model.instances).enumerate() {
            let Some(client_probe) = configured.get(&settings.name) else { continue };
            let key = key_of(client_probe);
            let monitor = match previous.remove(&id) {
                Some(entry) if entry.key == key => entry.monitor,
                _ => ClientProbeMonitor::new(now),
            };
            let hosts = client_probe.probes.iter().flat_map(Probe::hosts).cloned().collect();
            let balanced = client_probe.balanced_destination(model, engine.balanced_traffic()).cloned();
            self.entries.insert(id, Entry { key, position, hosts, balanced, monitor });
            self.instances.insert(key, id);
            self.schedule.push_back((first_run, id));
            first_run = first_run + spacing;
        }
    }

    /// Records that this process continues with the instances of an earlier one.
    pub(super) fn resume(&mut self, now: Instant) {
        for entry in self.entries.values_mut() {
            entry.monitor.resume(now);
        }
    }

    /// Returns when to call [`Self::take_due`].
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.schedule.front().map(|(due, _)| *due)
    }

    /// Returns the probes that the checker process must run now.
    pub(super) fn take_due(&mut self, now: Instant, engine: &Engine) -> Vec<ProbeKey> {
        let mut keys = Vec::new();
        for _ in 0..MAX_RUNS_PER_REQUEST {
            let Some(&(_, id)) = self.schedule.front().filter(|(due, _)| *due <= now) else { break };
            self.schedule.pop_front();
            self.schedule.push_back((now + ClientProbeMonitor::INTERVAL, id));
            let Some(entry) = self.entries.get_mut(&id) else { continue };
            match entry.reachable_master(now, engine) {
                Ok(master) => {
                    entry.monitor.observe(now, master);
                    keys.push(entry.key);
                }
                Err(reason) => entry.monitor.pause(now, reason),
            }
        }
        keys
    }

    /// Records the result of a run, if `key` is that of a client probe.
    pub(super) fn record_result(&mut self, now: Instant, engine: &Engine, key: ProbeKey, result: &RunResult) {
        let Some(entry) = self.instances.get(&key).and_then(|id| self.entries.get_mut(id)) else { return };
        match entry.reachable_master(now, engine) {
            Ok(master) => entry.monitor.record(now, master, result),
            Err(reason) => entry.monitor.pause(now, reason),
        }
    }

    /// Notices that an instance becomes MASTER, which it may be only between two runs.
    pub(super) fn record_action(&mut self, action: &Action) {
        if let Action::Vrrp(id, action) = action
            && let Some(entry) = self.entries.get_mut(id)
            && let Some((State::Master, _)) = action.transition()
        {
            entry.monitor.pause(kernel::now(), PauseReason::HoldsVip);
        }
    }

    pub(super) fn status(
        &self,
        now: Instant,
        id: InstanceId,
        instance: &Instance,
    ) -> Option<ClientProbeStatus> {
        Some(self.entries.get(&id)?.monitor.status(now, heard_master(now, instance)))
    }
}

impl Entry {
    /// Returns the master that a run would reach, or why its result would not be that of a client.
    fn reachable_master(&self, now: Instant, engine: &Engine) -> Result<HeardMaster, PauseReason> {
        let instance = engine.instances().nth(self.position).ok_or(PauseReason::NoAdverts)?;
        let master = heard_master(now, instance)?;
        if let Some(endpoint) = &self.balanced {
            return Err(PauseReason::VirtualServer(endpoint.clone()));
        }
        for host in &self.hosts {
            for &address in host.addresses() {
                check_route(address, host, instance.settings(), engine.view().interfaces())?;
            }
        }
        Ok(master)
    }
}

fn heard_master(now: Instant, instance: &Instance) -> Result<HeardMaster, PauseReason> {
    match instance.adverts(now) {
        _ if instance.is_master() => Err(PauseReason::HoldsVip),
        Adverts::From(address, _) => Ok(HeardMaster { address, adverts_received: instance.adverts_heard() }),
        Adverts::Absent | Adverts::Unknown => Err(PauseReason::NoAdverts),
    }
}

/// Checks that packets to `address`, which belongs to `host`, leave this node through a link that works.
fn check_route(
    address: IpAddr,
    host: &ProbeHost,
    settings: &VrrpInstance,
    interfaces: &Interfaces,
) -> Result<(), PauseReason> {
    // Without the VIP's own link, a default route may lead to a network from which no client connects.
    let vip = settings.all_addresses().find(|vip| vip.prefix.address() == address);
    let vip_link = vip.and_then(|vip| interfaces.by_name(settings.device_of(vip)?));
    if let Some(link) = vip_link.filter(|link| !link.up) {
        return Err(PauseReason::InterfaceDown(link.name.clone()));
    }

    let zone = host.zone().and_then(|name| interfaces.by_name(name)).map(|link| link.index);
    let output = match route_to(address, zone) {
        Some(SelectedRoute::Local) => return Err(PauseReason::LocalAddress(address)),
        Some(SelectedRoute::Through(index)) => interfaces.by_index(index),
        None => None,
    };
    match output {
        Some(link) if !link.up => Err(PauseReason::InterfaceDown(link.name.clone())),
        // A probe does not enter the VIP's VRF.
        Some(link) if vip_link.is_none_or(|own| own.vrf == link.vrf) => Ok(()),
        Some(_) | None => Err(PauseReason::NoRoute(address)),
    }
}
