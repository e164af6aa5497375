//! `vrrpInstanceTable` of KEEPALIVED-MIB.

use vrrpd_model::config::{
    Authentication, InitialState, Model, Preemption, SyncDaemon, Transport, VrrpInstance,
};
use vrrpd_model::units::{AdvertInterval, Version};

use super::columns::{counted, family, groups, has_hooks, hook, vrrp};
use super::tracked::Own;
use crate::snmp::objects::{Fact, Table, Writing};
use crate::snmp::value::Value;

pub(super) fn table(model: &Model) -> Table {
    let mut table = vrrp(3);
    let groups = groups(model);
    for (index, instance) in counted(&model.instances) {
        let group = groups.get(instance.name.as_str()).copied();
        let tracks = !Own::of(instance, group).interfaces.is_empty();
        let row = state(table.row(&[index]).text(2, &instance.name), index - 1, instance);
        let row = speaking(row, instance, tracks);
        let daemon = model.global.balancing.sync_daemon.as_ref();
        let row =
            synchronising(row, daemon.filter(|daemon| daemon.instance.as_ref() == Some(&instance.name)))
                .may_be(18, group.map(|group| group.name.as_str().into()));
        let row = notifying(row, instance);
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
        row.word(27, accepts)
            .truth(28, instance.promote_secondaries)
            .truth(29, polls)
            .word(30, instance.version().number().into())
            .may_be(31, hook(instance.notify.master_rx_lower_pri.as_deref()))
            .may_be(32, hook(instance.notify.deleted.as_deref()))
            .truth(33, instance.notify.reports_deleted)
            .may_be(34, group.map(|group| Value::Integer(family(group))))
            .may_be(35, group.map(Value::address))
            .truth(36, instance.v3_checksum_as_v2);
    }
    table
}

fn state<'t>(row: Writing<'t>, position: u32, instance: &VrrpInstance) -> Writing<'t> {
    let initial = match instance.initial_state {
        InitialState::Backup => 1,
        InitialState::Master => 2,
    };
    row.number(3, instance.vrid.get())
        .asked(4, Fact::State(position))
        .word(5, initial)
        .asked(6, Fact::State(position))
        .word(7, instance.priority.get().into())
        .asked(8, Fact::Priority(position))
        .asked(9, Fact::Holds(position))
}

//=> advert_columns
fn speaking<'t>(row: Writing<'t>, instance: &VrrpInstance, tracks: bool) -> Writing<'t> {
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
        .number(12, interval)
        .truth(13, instance.preemption != Preemption::Never)
        .number(14, delay)
        .word(15, authentication)
}

//=> sync_daemon_columns
fn synchronising<'t>(row: Writing<'t>, daemon: Option<&SyncDaemon>) -> Writing<'t> {
    row.truth(16, daemon.is_some()).may_be(17, daemon.map(|daemon| daemon.interface.as_str().into()))
}

//=> notify_columns
fn notifying<'t>(row: Writing<'t>, instance: &VrrpInstance) -> Writing<'t> {
    let notify = &*instance.notify;
    row.number(19, instance.announce.delay.as_secs())
        .truth(20, notify.smtp_alert)
        .truth(21, has_hooks(notify))
        .may_be(22, hook(notify.master.as_deref()))
        .may_be(23, hook(notify.backup.as_deref()))
        .may_be(24, hook(notify.fault.as_deref()))
        .may_be(25, hook(notify.stop.as_deref()))
        .may_be(26, hook(notify.every.as_deref()))
}
