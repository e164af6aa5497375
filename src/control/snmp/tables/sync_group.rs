//! `vrrpSyncGroupTable` and `vrrpSyncGroupMemberTable` of KEEPALIVED-MIB.

use std::collections::HashMap;

use vrrpd_model::config::Model;

use super::columns::{has_notify_scripts, numbered, script_value, vrrp};
use crate::snmp::objects::{Table, Variable};

pub(super) fn tables(model: &Model) -> [Table; 2] {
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
        .truth(5, has_notify_scripts(notify))
        .optional(6, script_value(notify.master.as_deref()))
        .optional(7, script_value(notify.backup.as_deref()))
        .optional(8, script_value(notify.fault.as_deref()))
        .optional(9, script_value(notify.every.as_deref()))
        .truth(10, group.tracking_weight)
        .optional(11, script_value(notify.stop.as_deref()));
        for (member, name) in numbered(&group.members) {
            members.row(&[index, member]).text(2, name);
        }
    }
    [groups, members]
}
