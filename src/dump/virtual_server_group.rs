//! The `Virtual server group` entries of `keepalived_check.data`.

use vrrpd_model::config::virtual_server::{GroupEntry, Protocol, Service};
use vrrpd_model::config::{Model, VirtualServerGroup};
use vrrpd_model::units::Family;
use vrrpd_proto::balancer::BalancerSnapshot;

use super::page::Page;
use super::values::yes;

pub(super) fn write_group(page: &mut Page, group: &VirtualServerGroup, balancer: &BalancerSnapshot) {
    let users = group_users(group, &page.snapshot().model, balancer);
    let has_ipv4 = yes(has_family(group, &users, Family::V4));
    let has_ipv6 = yes(has_family(group, &users, Family::V6));
    page.top_level("------< Virtual server group >------");
    page.object("Virtual Server Group", format_args!("{}, IPv4 = {has_ipv4}, IPv6 = {has_ipv6}", group.name));

    let alive = AliveCounts::of(&users);
    for entry in &group.entries {
        match entry {
            GroupEntry::Range { first, last, port } => {
                let range = if first == last { first.to_string() } else { format!("{first}-{last}") };
                let kind = if first == last { "VIP" } else { "VIP Range" };
                page.field(kind, format_args!("{range}, VPORT = {port}"));
                page.item(format_args!("Alive: {} tcp, {} udp, {} sctp", alive.tcp, alive.udp, alive.sctp));
            }
            GroupEntry::Fwmark { mark, family } => {
                let only = match family {
                    Some(Family::V4) => " IPv4",
                    Some(Family::V6) => " IPv6",
                    None => "",
                };
                page.field("FWMARK", format_args!("{mark}{only}"));
                page.item(format_args!("Alive: {} IPv4, {} IPv6", alive.ipv4, alive.ipv6));
            }
        }
        page.item("reloaded = False");
    }
}

/// A virtual server that uses a virtual server group.
struct GroupUser {
    family: Family,
    protocol: Option<Protocol>,
    /// The number of the virtual server's real servers that are in the IPVS table.
    alive: usize,
}

fn group_users(group: &VirtualServerGroup, model: &Model, balancer: &BalancerSnapshot) -> Vec<GroupUser> {
    let mut users = Vec::new();
    for (server, state) in model.virtual_servers.iter().zip(&balancer.servers) {
        if matches!(&server.service, Service::Group(name) if *name == group.name) {
            users.push(GroupUser {
                family: server.family.unwrap_or(Family::V4),
                protocol: server.protocol,
                alive: state.reals.iter().filter(|real| real.is_listed).count(),
            });
        }
    }
    users
}

/// Whether `group` has an entry of `family`. An entry without a family has those of the group's virtual servers.
fn has_family(group: &VirtualServerGroup, users: &[GroupUser], family: Family) -> bool {
    group.entries.iter().any(|entry| match entry.family() {
        Some(entry_family) => entry_family == family,
        None => users.iter().any(|user| user.family == family),
    })
}

/// The numbers of a group's real servers in the IPVS table, by the protocol and family of their virtual server.
#[derive(Default)]
struct AliveCounts {
    tcp: usize,
    udp: usize,
    sctp: usize,
    ipv4: usize,
    ipv6: usize,
}

impl AliveCounts {
    fn of(users: &[GroupUser]) -> Self {
        let mut counts = Self::default();
        for user in users {
            match user.protocol {
                Some(Protocol::Tcp) => counts.tcp += user.alive,
                Some(Protocol::Udp) => counts.udp += user.alive,
                Some(Protocol::Sctp) => counts.sctp += user.alive,
                None => {}
            }
            match user.family {
                Family::V4 => counts.ipv4 += user.alive,
                Family::V6 => counts.ipv6 += user.alive,
            }
        }
        counts
    }
}
