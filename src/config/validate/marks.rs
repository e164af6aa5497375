//! `nftables_ipvs`: assigns firewall marks to virtual server groups.

use std::collections::HashSet;

use vrrpd_model::config::virtual_server::{GroupEntry, Protocol, Service};
use vrrpd_model::config::{Given, VirtualServer, VirtualServerGroup};

use crate::draft::GlobalDraft;

/// Assigns one mark per group and protocol, in file order. Groups with `fwmark` entries get none.
pub(super) fn assign(global: &mut GlobalDraft, servers: &[&VirtualServer], groups: &[VirtualServerGroup]) {
    let marks = &mut global.model.balancing.marks;
    if marks.table.is_none() {
        return;
    }
    let is_marked = |entry: &GroupEntry| matches!(entry, GroupEntry::Fwmark { .. });
    let marked = groups.iter().filter(|group| group.entries.iter().any(is_marked));
    let marked: HashSet<&str> = marked.map(|group| group.name.as_str()).collect();
    let used = servers.iter().filter_map(|server| match &server.service {
        Service::Group(name) if !marked.contains(&**name) => {
            Some((name.clone(), server.protocol.unwrap_or(Protocol::Udp)))
        }
        Service::Group(_) | Service::Address { .. } | Service::Fwmark(_) => None,
    });
    marks.give(used, &Given::new());
}
