//! Combines the state of the host, sync groups, commands and services into the inputs of an instance's election.

use std::net::IpAddr;

use vrrpd_model::config::Model;
use vrrpd_model::units::{Priority, Rank};

use super::action::Listen;
use super::assess::{self, HostView};
use super::causes::Circumstances;
use super::commands::AdminStateTable;
use super::event::{FailedVirtualServers, IpvsStatus};
use super::group::SyncGroups;
use super::host::HostState;
use super::index::Index;
use super::instances::InstanceTable;
use super::tracking::Tracking;
use crate::takeover::coordinator::Coordinator;
use crate::vrrp::{AdminState, Fault, InstanceConditions, Reason, Slot};

/// Everything that determines the priority and faults of the instances.
#[derive(Clone, Copy)]
pub(super) struct Assessor<'a> {
    pub(super) model: &'a Model,
    pub(super) index: &'a Index,
    pub(super) host: &'a HostState,
    pub(super) tracking: &'a Tracking,
    pub(super) instances: &'a InstanceTable,
    pub(super) groups: &'a SyncGroups,
    pub(super) admin: &'a AdminStateTable,
    pub(super) takeovers: &'a Coordinator,
}

impl<'a> Assessor<'a> {
    /// Returns an instance's priority, faults and advert interface, with its sync group, administrative state
    /// and `vrrp_takeover` block taken into account.
    pub(super) fn assess(&self, slot: Slot) -> InstanceConditions {
        self.restrict(slot, self.assess_own(slot))
    }

    /// Returns an instance's priority, faults and advert interface as determined by the host's interfaces and
    /// tracked objects. Uses the newest configuration, even if a reload in progress has not reached the
    /// instance yet.
    pub(super) fn assess_own(&self, slot: Slot) -> InstanceConditions {
        let settings = &self.model.instances[slot];
        let has_socket_failed = self.instances.socket_retry_at(slot).is_some();
        let mut own = assess::assess(settings, has_socket_failed, &self.host_view(slot));
        match self.host.balancer() {
            // An address owner would become MASTER at once, and take the VIP from a node whose IPVS table is ready.
            IpvsStatus::NotYet => own.waiting |= self.index.is_balanced(settings),
            IpvsStatus::Except(unserved) if self.has_only_failed_servers(slot, unserved) => {
                own.faults.push(Fault::CannotBalance(unserved.reason.clone()));
            }
            IpvsStatus::All | IpvsStatus::Except(_) => {}
        }
        own
    }

    /// Adds the restrictions from an instance's sync group, administrative state and `vrrp_takeover` block to
    /// `conditions`.
    pub(super) fn restrict(&self, slot: Slot, mut conditions: InstanceConditions) -> InstanceConditions {
        self.groups.restrict(slot, &mut conditions);
        if !self.admin.is_empty() {
            // The most restrictive administrative state in a sync group applies to all its members.
            let members = self.groups.election_group(slot).into_iter();
            conditions.admin_state =
                members.map(|slot| self.admin.state(self.instances.id(slot))).max().unwrap_or_default();
            if conditions.admin_state == AdminState::Yielding {
                conditions.priority = Priority::clamped(1);
            }
            if conditions.admin_state == AdminState::Hold && self.is_unserving(slot) {
                self.rank_as_unserving(slot, &mut conditions);
            }
            let id = self.instances.id(slot);
            conditions.abstains = self.admin.unheard().abstains(id);
            conditions.reported_master = self.admin.unheard().reported_master(id);
        }
        if self.instances[slot].election().switchover_role().overrules() {
            conditions.priority = Priority::OWNER;
        }
        self.takeovers.restrict(slot, &self.instances[slot], &mut conditions);
        conditions
    }

    fn is_unserving(&self, slot: Slot) -> bool {
        let mut members = self.groups.election_group(slot).into_iter();
        members.any(|member| self.admin.is_unserving(self.instances.id(member)))
    }

    fn rank_as_unserving(&self, slot: Slot, conditions: &mut InstanceConditions) {
        conditions.rank = conditions.rank.min(Rank::Unserving);
        if let Some(priority) = conditions.rank.priority()
            && !conditions.priority.is_owner()
        {
            conditions.priority = conditions.priority.min(priority);
        }
        // Only among ranks does a still lower priority show a node that is worse.
        if self.model.instances[slot].is_ranked {
            conditions.admin_state = AdminState::Ordinary;
        }
    }

    /// Whether an instance's VIPs belong to virtual servers, and IPVS has rejected all of those. Returns
    /// `false` if any virtual server of the instance's sync group works, because FAULT would release every
    /// VIP of the group, usually on all nodes.
    fn has_only_failed_servers(&self, slot: Slot, unserved: &FailedVirtualServers) -> bool {
        // The index is checked too, because no checker process updates `unserved` once the last virtual server is removed.
        let Some(failed) = &unserved.addresses else {
            return self.index.is_balanced(&self.model.instances[slot]);
        };
        let balanced = |slot: Slot| self.index.balanced_vips(&self.model.instances[slot]);
        let mut group = self.groups.election_group(slot).into_iter().flat_map(balanced);
        balanced(slot).next().is_some() && group.all(|address| failed.contains(&address))
    }

    /// Identifies the socket that an instance needs for receiving adverts, whether or not it is open.
    pub(super) fn wanted_socket(&self, slot: Slot) -> Option<Listen> {
        Some(self.instances.socket_for(slot, &self.assess(slot).path?))
    }

    pub(super) fn host_view(&self, slot: Slot) -> HostView<'a> {
        let instance = &self.instances[slot];
        let is_kept =
            |source: &IpAddr| instance.is_master() && self.host.reconfiguration().keeps_source(*source);
        HostView {
            interfaces: self.host.interfaces(),
            index: self.index,
            tracking: self.tracking,
            tracks: self.tracking.tracks(slot),
            last_interface: instance.election().conditions().advert_interface(),
            kept_source: instance.election().source().filter(is_kept),
            has_lost_source: self.model.instances[slot]
                .source
                .is_some_and(|source| self.host.reconfiguration().has_lost_source(source)),
            is_source_returning: self.model.instances[slot]
                .source
                .is_some_and(|source| self.host.reconfiguration().keeps_source(source)),
        }
    }

    /// Returns what may have caused an instance's last state change.
    pub(super) fn circumstances(&self, slot: Slot) -> Circumstances<'a> {
        let instance = &self.instances[slot];
        let command_of = |slot| self.admin.get(self.instances.id(slot)).map(|admin| &*admin.info);
        let command = match instance.election().reason() {
            Reason::Maintenance
            | Reason::MaintenanceMove(..)
            | Reason::Switchover(_)
            | Reason::ClientProbe(_) => {
                command_of(slot).or_else(|| self.groups.siblings(slot).into_iter().find_map(command_of))
            }
            _ => None,
        };
        let needs_member = matches!(instance.election().reason(), Reason::Fault | Reason::Services);
        let failed_member = needs_member.then(|| self.groups.failed_member(slot)).flatten();
        Circumstances {
            since: self.instances.since(slot),
            id: self.instances.id(slot),
            instance,
            settings: &self.model.instances[slot],
            host: self.host_view(slot),
            group: self.groups.name(slot),
            failed_member: failed_member
                .map(|member| (&*self.model.instances[member], self.host_view(member))),
            command,
            takeover: self.takeovers.of_member(slot),
        }
    }
}
