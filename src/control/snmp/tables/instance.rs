//! `vrrpInstanceTable` of KEEPALIVED-MIB.

use vrrpd_model::config::{
    Authentication, InitialState, Model, Preemption, SyncDaemon, Transport, VrrpInstance,
};
use vrrpd_model::units::{AdvertInterval, Version};

use super::columns::{family, groups, has_notify_scripts, numbered, script_value, vrrp};
use super::tracked::OwnTrackers;
use crate::snmp::objects::{RowBuilder, Table, Variable};
use crate::snmp::value::Value;

pub(super) fn table(model: &Model) -> Table {
    let mut table = vrrp(3);
    let groups = groups(model);
    for (index, instance) in numbered(&model.instances) {
        let group = groups.get(instance.name.as_str()).copied();
        let tracks = !OwnTrackers::of(instance, group).interfaces.is_empty();
        let row = state(table.row(&[index]).text(2, &instance.name), index - 1, instance);
        let row = advert_columns(row, instance, tracks);
        let daemon = model.global.balancing.sync_daemon.as_ref();
        let row = sync_daemon_columns(
            row,
            daemon.filter(|daemon| daemon.instance.as_ref() == Some(&instance.name)),
        )
        .optional(18, group.map(|group| group.name.as_str().into()));
        let row = notify_columns(row, instance);
        let polls = instance
            .interface
            .as_ref()
            .is_some_and(|own| model.linkbeats.iter().any(|(name, _)| name == own));
        let accepts = match instance.version() {
            Version::V2 => 0,
            Version::V3 if instance.accept => 1,
            Version::V3 => 2,
        };
        let group = match &instance.transport {
            Transport::Multicast { group } => Some(*group),
            Transport::Unicast(_) => None,
        };
        row.integer(27, accepts)
            .truth(28, instance.promote_secondaries)
            .truth(29, polls)
            .integer(30, instance.version().number().into())
            .optional(31, script_value(instance.notify.master_rx_lower_pri.as_deref()))
            .optional(32, script_value(instance.notify.deleted.as_deref()))
            .truth(33, instance.notify.reports_deleted)
            .optional(34, group.map(|group| Value::Integer(family(group))))
            .optional(35, group.map(Value::address))
            .truth(36, instance.v3_checksum_as_v2);
    }
    table
}

fn state<'t>(row: RowBuilder<'t>, position: u32, instance: &VrrpInstance) -> RowBuilder<'t> {
    let initial = match instance.initial_state {
        InitialState::Backup => 1,
        InitialState::Master => 2,
    };
    row.gauge(3, instance.vrid.get())
        .dynamic(4, Variable::State(position))
        .integer(5, initial)
        .dynamic(6, Variable::State(position))
        .integer(7, instance.priority.get().into())
        .dynamic(8, Variable::Priority(position))
        .dynamic(9, Variable::Installed(position))
}

fn advert_columns<'t>(row: RowBuilder<'t>, instance: &VrrpInstance, tracks: bool) -> RowBuilder<'t> {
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
    row.text(10, interface)
        .truth(11, tracks)
        .gauge(12, interval)
        .truth(13, instance.preemption != Preemption::Never)
        .gauge(14, delay)
        .integer(15, authentication)
}

fn sync_daemon_columns<'t>(row: RowBuilder<'t>, daemon: Option<&SyncDaemon>) -> RowBuilder<'t> {
    row.truth(16, daemon.is_some()).optional(17, daemon.map(|daemon| daemon.interface.as_str().into()))
}

fn notify_columns<'t>(row: RowBuilder<'t>, instance: &VrrpInstance) -> RowBuilder<'t> {
    let notify = &*instance.notify;
    row.gauge(19, instance.announce.delay.as_secs())
        .truth(20, notify.smtp_alert)
        .truth(21, has_notify_scripts(notify))
        .optional(22, script_value(notify.master.as_deref()))
        .optional(23, script_value(notify.backup.as_deref()))
        .optional(24, script_value(notify.fault.as_deref()))
        .optional(25, script_value(notify.stop.as_deref()))
        .optional(26, script_value(notify.every.as_deref()))
}
