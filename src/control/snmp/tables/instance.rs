//! `vrrpInstanceTable`, `vrrpSyncGroupTable` and `vrrpSyncGroupMemberTable` of KEEPALIVED-MIB.

use std::collections::HashMap;

use vrrpd_model::config::{
    Authentication, InitialState, Model, NotifyScripts, Preemption, SyncGroup, Transport, VrrpInstance,
};
use vrrpd_model::units::{AdvertInterval, Version};

use super::columns::{groups, numbered, vrrp};
use crate::snmp::objects::{RowBuilder, Table};
use crate::snmp::variable::Variable;

pub(super) fn table(model: &Model) -> Table {
    let mut table = vrrp(3);
    let groups = groups(model);
    for (index, instance) in numbered(&model.instances) {
        add_instance(table.row(&[index]), index - 1, instance, groups.get(&*instance.name).copied(), model);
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
    let own = instance.own_interface.as_ref().map(|own| &own.name);
    let interface = own.or(instance.interface.as_ref()).map_or("", |name| name.as_str());
    let interval = match instance.advert_interval {
        AdvertInterval::V2(seconds) => u32::from(seconds.get()),
        AdvertInterval::V3(hundredths) => u32::from(hundredths.get()),
    };
    let delay = match instance.preemption {
        Preemption::Delayed(delay) => delay.as_secs(),
        Preemption::Immediate | Preemption::Never => 0,
    };
    let authentication = match &instance.authentication {
        Authentication::Pass(_) => 1,
        Authentication::Ah(_) => 2,
        Authentication::None | Authentication::Hmac(_) => 0,
    };
    let accepts = match instance.version() {
        Version::V2 => 0,
        Version::V3 if instance.accept => 1,
        Version::V3 => 2,
    };
    let multicast_group = match &instance.transport {
        Transport::Multicast { group } => Some(*group),
        Transport::Unicast(_) => None,
    };
    let inherited = group.map_or(&[][..], |group| &group.track_interfaces);
    let tracks = instance.track_interfaces.iter().any(|own| inherited.iter().all(|one| one.name != own.name));
    let sync_daemon = model.global.balancing.sync_daemon.as_ref();
    let sync_daemon = sync_daemon.filter(|daemon| daemon.instance.as_ref() == Some(&instance.name));
    let notify = &*instance.notify;
    row.text(2, &instance.name)
        .gauge(3, instance.vrid.get())
        .dynamic(4, Variable::State(position))
        .integer(5, if instance.initial_state == InitialState::Master { 2 } else { 1 })
        .dynamic(6, Variable::State(position))
        .integer(7, instance.priority.get())
        .dynamic(8, Variable::Priority(position))
        .dynamic(9, Variable::Installed(position))
        .text(10, interface)
        .truth(11, tracks)
        .gauge(12, interval)
        .truth(13, instance.preemption != Preemption::Never)
        .gauge(14, delay)
        .integer(15, authentication)
        .truth(16, sync_daemon.is_some())
        .optional(17, sync_daemon.map(|daemon| daemon.interface.as_str().into()))
        .optional(18, group.map(|group| group.name.as_str().into()))
        .gauge(19, instance.announce.delay.as_secs())
        .truth(20, notify.smtp_alert)
        .truth(21, has_scripts(notify))
        .script(22, notify.master.as_deref())
        .script(23, notify.backup.as_deref())
        .script(24, notify.fault.as_deref())
        .script(25, notify.stop.as_deref())
        .script(26, notify.every.as_deref())
        .integer(27, accepts)
        .truth(28, instance.promote_secondaries)
        .truth(29, model.linkbeats.iter().any(|(name, _)| Some(name) == instance.interface.as_ref()))
        .integer(30, instance.version().number())
        .script(31, notify.master_rx_lower_pri.as_deref())
        .script(32, notify.deleted.as_deref())
        .truth(33, notify.reports_deleted)
        .address(34, multicast_group)
        .truth(36, instance.v3_checksum_as_v2);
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
