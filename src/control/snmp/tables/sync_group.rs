//! `vrrpSyncGroupTable` and `vrrpSyncGroupMemberTable` of KEEPALIVED-MIB.

use std::collections::HashMap;

use vrrpd_model::config::Model;

use super::columns::{counted, has_hooks, hook, vrrp};
use crate::snmp::objects::{Fact, Table};

pub(super) fn tables(model: &Model) -> [Table; 2] {
    let (mut groups, mut members) = (vrrp(1), vrrp(2));
    let positions: HashMap<&str, u32> =
        counted(&model.instances).map(|(index, instance)| (instance.name.as_str(), index - 1)).collect();
    for (index, group) in counted(&model.sync_groups) {
        let notify = &*group.notify;
        // All members have the same state, so the first one represents the group.
        let position = group.members.first().and_then(|first| positions.get(first.as_str()));
        let row = groups.row(&[index]).text(2, &group.name);
        match position {
            Some(position) => row.asked(3, Fact::State(*position)),
            None => row,
        }
        .truth(4, notify.smtp_alert)
        .truth(5, has_hooks(notify))
        .may_be(6, hook(notify.master.as_deref()))
        .may_be(7, hook(notify.backup.as_deref()))
        .may_be(8, hook(notify.fault.as_deref()))
        .may_be(9, hook(notify.every.as_deref()))
        .truth(10, group.tracking_weight)
        .may_be(11, hook(notify.stop.as_deref()));
        for (member, name) in counted(&group.members) {
            members.row(&[index, member]).text(2, name);
        }
    }
    [groups, members]
}
