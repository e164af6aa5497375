//! Queries about the state of the engine: for the daemon's kernel code, status output and the state file.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Model, OmittedScript, Transport, VirtualAddress, VrrpInstance};
use vrrpd_model::units::{IfIndex, IfName, Instant, is_link_local};

use super::action::ScriptId;
use super::assess::{Contribution, contributions};
use super::assessor::Assessor;
use super::claims;
use super::group::SyncGroups;
use super::hiccups::HiccupLog;
use super::host::HostState;
use super::impairments::ImpairmentTable;
use super::index::Index;
use super::instances::InstanceTable;
use super::operator::{Operator, TakeoverView};
use super::resume::Resume;
use super::snapshot::{InstanceSnapshot, InstanceStatus, Snapshot};
use super::takeover_status::TakeoverStatus;
use super::taps::{self, Tap};
use super::tracking::Tracking;
use crate::drain::{DrainCoordinator, DrainProgress};
use crate::takeover::coordinator::{Coordinator, SavedLease, SavedTakeover, TakeoverEntry};
use crate::takeover::services::Condition;
use crate::track::{Interfaces, ScriptMonitor};
use crate::vrrp::{
    AdvertStatus, Announcement, Instance, InstanceId, InterfaceAddress, Notice, ResumeState, Routing, Slot,
    State,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// The engine collects interfaces, addresses and tracked values. No instance has started yet.
    Gathering,
    Running,
    /// The shutdown waits for the successors of the masters that have `fast_handover` or a VMAC, and for drains.
    HandingOver,
    Stopped,
}

/// A read-only view of the engine.
#[derive(Clone, Copy)]
pub struct EngineView<'a> {
    pub(super) model: &'a Arc<Model>,
    pub(super) index: &'a Index,
    pub(super) stage: Stage,
    pub(super) host: &'a HostState,
    pub(super) tracking: &'a Tracking,
    pub(super) instances: &'a InstanceTable,
    pub(super) groups: &'a SyncGroups,
    pub(super) impairments: &'a ImpairmentTable,
    pub(super) drains: &'a DrainCoordinator,
    pub(super) hiccups: &'a HiccupLog,
    pub(super) operator: &'a Operator,
    pub(super) takeovers: &'a Coordinator,
    pub(super) unix_at_zero: Duration,
}

impl<'a> EngineView<'a> {
    /// Returns the interfaces of this host.
    pub fn interfaces(self) -> &'a Interfaces {
        self.host.interfaces()
    }

    /// For the instance at `position` that receives no adverts, returns the master that another member of its sync group
    /// follows.
    pub fn group_master(self, now: Instant, position: usize) -> Option<IpAddr> {
        let slot = Slot::new(position);
        if self.instances[slot].adverts(now) != AdvertStatus::Absent {
            return None;
        }
        self.groups.with_siblings(slot).iter().find_map(|member| match self.instances[*member].adverts(now) {
            AdvertStatus::From(master, _) => Some(master),
            AdvertStatus::Absent | AdvertStatus::Unknown => None,
        })
    }

    /// Returns the ID under which the notify scripts of the sync group of the instance at `position` run.
    pub fn group_id(self, position: usize) -> Option<InstanceId> {
        self.groups.id(Slot::new(position))
    }

    /// Whether an interface called `name` exists.
    pub fn has_interface(self, name: &IfName) -> bool {
        self.host.interfaces().by_name(name).is_some()
    }

    /// Whether the interface of a VIP of `instance` is up.
    pub fn has_link_for(self, instance: &VrrpInstance, vip: &VirtualAddress) -> bool {
        let device = vip.dev.as_ref().or(instance.interface.as_ref());
        device.and_then(|name| self.host.interfaces().by_name(name)).is_some_and(|link| link.up)
    }

    /// Whether `address` is a static address, or a VIP that an instance holds at the moment.
    pub fn holds(self, address: &InterfaceAddress) -> bool {
        self.held_addresses().any(|held| held == address)
    }

    /// Returns the static addresses, and the VIPs that the instances hold at the moment.
    pub fn held_addresses(self) -> impl Iterator<Item = &'a InterfaceAddress> {
        let vips = self.instances.iter().flat_map(|instance| instance.vips().held());
        vips.chain(&*self.host.statics().held().addresses)
    }

    /// Returns the VIPs that are on `lo`, because their instances are draining.
    pub fn draining_vips(self) -> impl Iterator<Item = IpAddr> {
        self.drains.draining_vips()
    }

    /// Returns each member of a sync group that has `drain_connections`, with the ID of its group.
    pub fn groups_of_draining_instances(self) -> impl Iterator<Item = (InstanceId, InstanceId)> {
        let may_drain = move |slot: &Slot| self.instances[*slot].settings().drain_connections.is_some();
        let slots = self.instances.slots().filter(may_drain);
        slots.filter_map(move |slot| Some((self.instances.id(slot), self.groups.id_of(slot)?)))
    }

    /// Returns what the next VRRP process needs to continue an instance's drain, if it has one.
    pub fn drain_progress(self, id: InstanceId) -> Option<DrainProgress> {
        self.drains.progress(id)
    }

    /// Whether a `notify_drain` script may wait for a client probe, so that the engine needs
    /// [`crate::drain::DrainEvent::ClientProbes`].
    pub fn needs_probe_reports(self) -> bool {
        self.drains.needs_probes()
    }

    /// Whether `routing` is a static route or rule, or a virtual one that an instance holds at the moment.
    pub fn holds_routing(self, routing: &Routing) -> bool {
        self.instances.iter().any(|instance| instance.vips().held_routing().contains(routing))
            || self.host.statics().held().routing.contains(routing)
    }

    /// Whether `address` is a configured VIP that `interface` does not have with any prefix length.
    pub fn lacks_virtual_address(self, interface: IfIndex, address: IpAddr) -> bool {
        self.index.is_vip(address) && !self.host.interfaces().has_address(interface, address)
    }

    /// Whether the interface `name` exists and has any IPv6 address.
    pub fn has_ipv6_address(self, name: &IfName) -> bool {
        let interfaces = self.host.interfaces();
        interfaces.by_name(name).is_some_and(|link| interfaces.has_ipv6_address(link.index))
    }

    /// Returns the VIPs that masters currently announce.
    pub fn announced(self) -> impl Iterator<Item = &'a Announcement> {
        self.instances.iter().flat_map(|instance| instance.vips().announced())
    }

    /// Returns the VIPs to watch for other hosts' ARP and neighbour advertisements, which are reported as
    /// `Event::Claimed`. These are the VIPs that this node monitors as MASTER, and those that a switchover
    /// is moving to a peer.
    pub fn watched(self) -> impl Iterator<Item = (IfIndex, IpAddr)> {
        let monitored = self.instances.iter().flat_map(|instance| instance.vips().monitored());
        let moving = self.moving_vips().map(|vip| (vip.interface, vip.address));
        monitored.flat_map(move |vip| claims::watched(vip, self.host.interfaces())).chain(moving)
    }

    /// Returns the adverts to capture ahead of the firewall, which are reported as `Event::Tapped`: those for the
    /// virtual routers of which this node is MASTER.
    pub fn taps(self) -> impl Iterator<Item = Tap> {
        self.instances.slots().filter_map(move |slot| taps::of(slot, self.instances, self.host.interfaces()))
    }

    /// Returns the VIPs that a switchover is moving to a peer together with their services. The peer confirms
    /// that the services have started by sending gratuitous ARP for these VIPs.
    pub fn moving_vips(self) -> impl Iterator<Item = &'a Announcement> {
        self.operator.commands().moving_vips(self.instances)
    }

    /// Returns the names of the `vrrp_takeover` blocks that have an etcd lease configured.
    pub fn leased_takeovers(self) -> impl Iterator<Item = &'a str> {
        self.takeovers.entries().iter().filter(|entry| entry.needs_lease()).map(TakeoverEntry::name)
    }

    /// Returns the `vrrp_script` blocks in configuration order.
    pub fn checks(self) -> impl Iterator<Item = &'a ScriptMonitor> {
        self.tracking.checks()
    }

    /// Returns the checks whose probes the checker process must run. Their results come as `Event::Probed`.
    pub fn probed_checks(self) -> impl Iterator<Item = (ScriptId, &'a ScriptMonitor)> {
        self.tracking.probed_checks()
    }

    /// Returns the names of the instances that track the `vrrp_script` at this index of [`Self::checks`].
    pub fn check_trackers(self, check: usize) -> impl Iterator<Item = &'a str> {
        self.tracking.check_trackers(check).iter().map(move |slot| self.model.instances[*slot].name.as_str())
    }

    /// Returns the track scripts that the configuration names but that are not in effect, each with the time since
    /// which that is so.
    pub fn omitted_checks(self) -> &'a [(Instant, OmittedScript)] {
        self.tracking.omitted_checks()
    }

    /// Returns the value of each tracked file in configuration order; 0 for a file that has not been read.
    pub fn file_values(self) -> impl Iterator<Item = i32> {
        self.model.track_files.iter().map(move |file| self.tracking.file_value(&file.path))
    }

    /// Returns the process count of each `vrrp_track_process` and whether it meets the quorum, in configuration order.
    pub fn quorums(self) -> impl Iterator<Item = (u32, bool)> {
        self.tracking.quorums().iter().map(|quorum| (quorum.processes(), quorum.is_met()))
    }

    /// Returns a copy of the engine's state for dumps. It lacks the service, lease and fencing details that
    /// [`Self::statuses`] returns.
    pub fn snapshot(self) -> Snapshot {
        let instance = |slot| InstanceSnapshot {
            settings: self.instances[slot].settings().clone(),
            status: self.basic_status(slot),
        };
        Snapshot {
            model: self.model.clone(),
            unix_at_zero: self.unix_at_zero,
            instances: self.instances.slots().map(instance).collect(),
            checks: self.checks().cloned().collect(),
            quorums: self.tracking.quorums().to_vec(),
            file_values: self.tracking.file_values().clone(),
            sessions: self.tracking.sessions().clone(),
            interfaces: self.host.interfaces().clone(),
        }
    }

    /// Returns the name, status and priority adjustments of up to `limit` instances, beginning at index
    /// `first`.
    pub fn statuses(self, first: usize, limit: usize) -> Vec<(Arc<str>, InstanceStatus, Vec<Contribution>)> {
        let Self { model, index, host, tracking, instances, groups, takeovers, .. } = self;
        let admin = self.operator.admin();
        let assessor = Assessor { model, index, host, tracking, instances, groups, admin, takeovers };
        let status = |slot| {
            let instance = &self.instances[slot];
            let mut status = self.basic_status(slot);
            status.is_preempting = instance.election().backup().preempted_master().is_some();
            if let Some(entry) = self.takeovers.of_member(slot) {
                let services =
                    TakeoverStatus::of(entry.services(), instance.is_master(), self.operator.services());
                status.add_takeover(entry, services);
            }
            let adjustments = contributions(&self.model.instances[slot], &assessor.host_view(slot));
            (instance.settings().name.as_str().into(), status, adjustments)
        };
        (first..self.instances.len()).map(Slot::new).take(limit).map(status).collect()
    }

    /// Returns the master that a unicast backup follows, but to which it would send no adverts.
    pub(super) fn master_not_in_peers(self, slot: Slot) -> Option<IpAddr> {
        let instance = &self.instances[slot];
        let Transport::Unicast(unicast) = &instance.settings().transport else { return None };
        let master = instance.election().backup().active_master()?.address;

        // An IPv6 master without `unicast_src_ip` sends from its link-local address, whichever address its peers list.
        let may_be_master = |peer: IpAddr| peer == master || is_link_local(master) && !is_link_local(peer);
        if unicast.peers.iter().any(|peer| may_be_master(peer.address)) {
            return None;
        }

        let is_allowed = self.model.allowed_lints.allows("peers-one-sided", &instance.settings().name);
        if is_allowed { None } else { Some(master) }
    }

    fn basic_status(self, slot: Slot) -> InstanceStatus {
        let id = self.instances.id(slot);
        let status = InstanceStatus::of(
            &self.instances[slot],
            self.instances.since(slot),
            self.operator.admin().get(id),
        );
        let penalties = self.impairments.penalties(id).cloned().collect();
        let drain = self.drains.status(id).map(Box::new);
        let drain_warning = self.drains.warning(id).map(Box::new);
        InstanceStatus {
            is_master_unheard: self.operator.admin().unheard().contains(id),
            is_master_not_in_peers: self.master_not_in_peers(slot).is_some(),
            penalties,
            drain,
            drain_warning,
            hiccups: self.hiccups.of(id),
            ..status
        }
    }

    /// Returns the name and last known state of every service.
    pub fn services(self) -> impl Iterator<Item = (String, Condition)> {
        let conditions = self.takeovers.entries().iter().flat_map(|entry| entry.services().conditions());
        conditions.map(|(name, condition)| (name.to_owned(), condition))
    }

    /// Returns the services that a reload removed and that have not stopped, each as the name of its
    /// `vrrp_takeover` block and a number that identifies the service.
    pub fn left_running(self) -> impl Iterator<Item = (&'a str, u64)> {
        let entries = self.takeovers.entries().iter();
        entries.flat_map(|entry| entry.services().left_running().map(|service| (entry.name(), service)))
    }

    /// Returns the etcd leases to save, which a restarted VRRP process receives in [`Resume::leases`].
    pub fn leases(self) -> impl Iterator<Item = SavedLease> {
        self.takeovers.saved_leases()
    }

    /// Returns the state of the `vrrp_takeover` blocks to save for [`Resume::takeovers`]. Returns `None`
    /// before `Event::Start`, while the state that the previous VRRP process saved is still valid.
    pub fn saved_takeovers(self) -> Option<Vec<SavedTakeover>> {
        let view = TakeoverView::new(self.instances, self.operator, self.unix_at_zero);
        (self.stage != Stage::Gathering).then(|| self.takeovers.save(&view))
    }

    /// Returns the ID and name of each sync group, and the state that was last notified for it.
    pub fn groups(self) -> impl Iterator<Item = (InstanceId, &'a Arc<str>, Option<State>)> {
        self.groups.notified()
    }

    /// Returns the notification of the last notified state of each instance and sync group, with the current settings.
    pub fn last_notices(self) -> Vec<(InstanceId, Notice)> {
        let mut notices: Vec<_> = self.groups.last_notices().collect();
        for (id, instance) in self.instances.ids().zip(self.instances.iter()) {
            if let Some(notice) = instance.notifier().last_notice(instance.election()) {
                notices.push((id, notice));
            }
        }
        notices
    }

    /// Returns the state from which another engine resumes, provided that all actions so far have been performed.
    pub fn save(self) -> Resume {
        let state = |instance: &Instance| ResumeState {
            key: instance.settings().key(),
            state: instance.notifier().notified_state(),
            last_advert: instance.election().last_advert().unwrap_or(Instant::ZERO),
            is_notify_pending: instance.notifier().must_renotify(),
            replay: instance.replay_state(),
        };
        let mut drain_progress = Vec::new();
        for (id, instance) in self.instances.ids().zip(self.instances.iter()) {
            if let Some(progress) = self.drain_progress(id) {
                drain_progress.push((instance.settings().key(), progress));
            }
        }

        Resume {
            instances: self.instances.iter().map(state).collect(),
            groups: self.groups().filter_map(|(_, name, state)| Some((name.clone(), state?))).collect(),
            admin_states: self.operator.admin().save(self.model, self.instances),
            unmanaged: self.operator.services().save(),
            checks: self.tracking.save_checks(),
            services: self.services().collect(),
            left_running: self.left_running().map(|(name, service)| (name.to_owned(), service)).collect(),
            takeovers: self.saved_takeovers().unwrap_or_default(),
            leases: self.leases().collect(),
            drains: Vec::new(),
            drain_progress,
            delayed_drain_scripts: Vec::new(),
            is_stopping: self.takeovers.is_shutting_down(),
        }
    }
}
