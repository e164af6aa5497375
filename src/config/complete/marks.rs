//! `nftables_ipvs`: which groups of virtual servers get a firewall mark, and which one.

use std::collections::HashSet;

use vrrpd_model::config::virtual_server::{GroupEntry, Protocol, Service};
use vrrpd_model::config::{Given, VirtualServer, VirtualServerGroup};

use crate::draft::GlobalDraft;

/// One for each group and protocol, in the order of the file; groups that have marks of their own get none.
pub(super) fn give(global: &mut GlobalDraft, servers: &[VirtualServer], groups: &[VirtualServerGroup]) {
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
