//! `vrrpInstanceTable`, `vrrpSyncGroupTable` and `vrrpSyncGroupMemberTable` of KEEPALIVED-MIB.

use std::collections::HashMap;
use std::net::IpAddr;

use vrrpd_model::config::{
    Authentication, InitialState, Model, NotifyScripts, Preemption, SyncGroup, Transport, VrrpInstance,
};
use vrrpd_model::units::{AdvertInterval, IfName, Version};

use super::columns::{groups, has_linkbeat, numbered, vrrp};
use crate::mib::objects::{RowBuilder, Table};
use crate::mib::variable::Variable;

/// The number of `vrrpInstanceTable` in the MIB's `vrrp` group.
const INSTANCE_TABLE: u32 = 3;

pub(super) fn table(model: &Model) -> Table {
    let mut table = vrrp(INSTANCE_TABLE);
    let groups = groups(model);
    for (index, instance) in numbered(&model.instances) {
        // Rows are numbered from 1, and the positions of the instances in the configuration from 0.
        let position = index - 1;
        let group = groups.get(&*instance.name).copied();
        add_instance(table.row(&[index]), position, instance, group, model);
    }
    table
}

fn add_instance(
    row: RowBuilder<'_>,
    position: u32,
    instance: &VrrpInstance,
    group: Option<&SyncGroup>,
    model: &Model,
) {
    let sync_interface = sync_daemon_interface(instance, model);
    let uses_linkbeat = instance.interface.as_ref().is_some_and(|name| has_linkbeat(model, name));
    let notify = &*instance.notify;

    row.text(2, &instance.name)
        .gauge(3, instance.vrid.get())
        .dynamic(4, Variable::State(position))
        .integer(5, if instance.initial_state == InitialState::Master { 2 } else { 1 })
        .dynamic(6, Variable::State(position))
        .integer(7, instance.priority.get())
        .dynamic(8, Variable::Priority(position))
        .dynamic(9, Variable::Installed(position))
        .text(10, interface_name(instance))
        .truth(11, has_own_tracked_interface(instance, group))
        .gauge(12, advert_interval(instance))
        .truth(13, instance.preemption != Preemption::Never)
        .gauge(14, preempt_delay_seconds(instance))
        .integer(15, authentication_code(instance))
        .truth(16, sync_interface.is_some())
        .interface(17, sync_interface)
        .optional(18, group.map(|group| group.name.as_str().into()))
        .gauge(19, instance.announce.delay.as_secs())
        .truth(20, notify.smtp_alert)
        .truth(21, has_scripts(notify))
        .script(22, notify.master.as_deref())
        .script(23, notify.backup.as_deref())
        .script(24, notify.fault.as_deref())
        .script(25, notify.stop.as_deref())
        .script(26, notify.every.as_deref())
        .integer(27, accept_code(instance))
        .truth(28, instance.promote_secondaries)
        .truth(29, uses_linkbeat)
        .integer(30, instance.version().number())
        .script(31, notify.master_rx_lower_pri.as_deref())
        .script(32, notify.deleted.as_deref())
        .truth(33, notify.reports_deleted)
        .address(34, multicast_group(instance))
        .truth(36, instance.v3_checksum_as_v2);
}

/// Returns the name of the instance's VMAC or ipvlan, or else that of its configured interface.
fn interface_name(instance: &VrrpInstance) -> &str {
    match &instance.own_interface {
        Some(own) => own.name.as_str(),
        None => instance.interface.as_ref().map_or("", IfName::as_str),
    }
}

/// Whether the instance tracks an interface that it has not inherited from its sync group.
fn has_own_tracked_interface(instance: &VrrpInstance, group: Option<&SyncGroup>) -> bool {
    let Some(group) = group else { return !instance.track_interfaces.is_empty() };
    let is_inherited = |name: &IfName| group.track_interfaces.iter().any(|tracked| tracked.name == *name);
    instance.track_interfaces.iter().any(|tracked| !is_inherited(&tracked.name))
}

/// Returns the advert interval in the unit of the instance's VRRP version.
fn advert_interval(instance: &VrrpInstance) -> u32 {
    match instance.advert_interval {
        AdvertInterval::V2(seconds) => u32::from(seconds.get()),
        AdvertInterval::V3(hundredths) => u32::from(hundredths.get()),
    }
}

fn preempt_delay_seconds(instance: &VrrpInstance) -> u64 {
    match instance.preemption {
        Preemption::Delayed(delay) => delay.as_secs(),
        Preemption::Immediate | Preemption::Never => 0,
    }
}

fn authentication_code(instance: &VrrpInstance) -> i32 {
    match &instance.authentication {
        Authentication::Pass(_) => 1,
        Authentication::Ah(_) => 2,
        Authentication::None | Authentication::Hmac(_) => 0,
    }
}

fn accept_code(instance: &VrrpInstance) -> i32 {
    match instance.version() {
        Version::V2 => 0,
        Version::V3 if instance.accept => 1,
        Version::V3 => 2,
    }
}

fn multicast_group(instance: &VrrpInstance) -> Option<IpAddr> {
    match &instance.transport {
        Transport::Multicast { group } => Some(*group),
        Transport::Unicast(_) => None,
    }
}

/// Returns the interface of `lvs_sync_daemon`, if the sync daemon follows the state of this instance.
fn sync_daemon_interface<'a>(instance: &VrrpInstance, model: &'a Model) -> Option<&'a IfName> {
    match &model.global.balancing.sync_daemon {
        Some(daemon) if daemon.instance.as_ref() == Some(&instance.name) => Some(&daemon.interface),
        _ => None,
    }
}

fn has_scripts(notify: &NotifyScripts) -> bool {
    let NotifyScripts { master, backup, fault, stop, deleted, every, master_rx_lower_pri, .. } = notify;
    [master, backup, fault, stop, deleted, every, master_rx_lower_pri].into_iter().any(Option::is_some)
}

pub(super) fn sync_groups(model: &Model) -> [Table; 2] {
    let (mut groups, mut members) = (vrrp(1), vrrp(2));
    let positions: HashMap<&str, u32> =
        numbered(&model.instances).map(|(index, instance)| (instance.name.as_str(), index - 1)).collect();
    for (index, group) in numbered(&model.sync_groups) {
        let notify = &*group.notify;
        // All members have the same state, so the first one represents the group.
        let position = group.members.first().and_then(|first| positions.get(first.as_str()));
        let row = groups.row(&[index]).text(2, &group.name);
        match position {
            Some(position) => row.dynamic(3, Variable::State(*position)),
            None => row,
        }
        .truth(4, notify.smtp_alert)
        .truth(5, has_scripts(notify))
        .script(6, notify.master.as_deref())
        .script(7, notify.backup.as_deref())
        .script(8, notify.fault.as_deref())
        .script(9, notify.every.as_deref())
        .truth(10, group.tracking_weight)
        .script(11, notify.stop.as_deref());
        for (member, name) in numbered(&group.members) {
            members.row(&[index, member]).text(2, name);
        }
    }
    [groups, members]
}
