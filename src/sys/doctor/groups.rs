//! Joins the multicast groups of a plan, on the interfaces where a daemon receives them.
//!
//! A VMAC is joined only if it is a member already, which sends no report. A report from the virtual MAC address would
//! make the switch forward the master's traffic to this host. Its parent does not join the group then, because leaving it
//! afterwards could make a switch with fast leave cut off the VMAC.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::{fs, io};

use socket2::{Domain, Socket, Type};
use vrrpd_doctor::{Check, Destination, Endpoint, Plan};
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::track::Interfaces;

use super::routes::output_interface;
use super::skips::Skips;
use crate::kernel::vrrp_socket::join_group;

/// A multicast group on an interface.
pub(super) type Membership = (IfIndex, IpAddr);

/// The memberships of one run. They end when the value is dropped.
#[derive(Default)]
pub(super) struct Groups<'a> {
    /// The sockets that hold the memberships. They receive nothing, because they have no port.
    sockets: BTreeMap<Family, Vec<Socket>>,
    joined: BTreeSet<Membership>,
    of_endpoint: BTreeMap<&'a Endpoint, Membership>,
    of_parent: BTreeMap<&'a Endpoint, Membership>,
    idle_uppers: Vec<IfIndex>,
}

impl<'a> Groups<'a> {
    pub(super) fn join(plan: &'a Plan, interfaces: &Interfaces, skips: &mut Skips) -> Self {
        let existing = existing_memberships();
        let mut groups = Self::default();
        for endpoint in &plan.endpoints {
            let (check, membership) = match &endpoint.destination {
                Destination::Group(group) => {
                    let interface = if plan.listens_only {
                        joined_upper(endpoint, *group, interfaces, &existing).or(endpoint.interface)
                    } else {
                        groups.receiving_interface(endpoint, *group, interfaces, &existing)
                    };
                    (Check::Capture, interface.map(|interface| (interface, *group)))
                }
                Destination::Peers(_) if plan.listens_only => continue,
                // Only the test packets need a group.
                Destination::Peers(peers) => {
                    let routed = || peers.iter().find_map(|peer| output_interface(*peer, endpoint.upper));
                    let interface = endpoint.interface.or_else(routed);
                    (Check::TestPacket, interface.map(|interface| (interface, all_hosts(endpoint.family))))
                }
            };
            let Some(membership) = membership else {
                skips.add(check, None, "there is no route to a unicast peer");
                continue;
            };
            if let Some(parent) = endpoint.interface.filter(|parent| *parent != membership.0) {
                let on_parent = (parent, all_hosts(endpoint.family));
                if groups.add(on_parent).is_ok() {
                    groups.of_parent.insert(endpoint, on_parent);
                }
            }
            match groups.add(membership) {
                Ok(()) => drop(groups.of_endpoint.insert(endpoint, membership)),
                // A packet socket captures IPv6 on a host without it too.
                Err(error) if plan.listens_only && error.raw_os_error() == Some(libc::EAFNOSUPPORT) => {}
                Err(error) => {
                    skips.add(check, endpoint.interface, format!("cannot join {}: {error}", membership.1))
                }
            }
        }
        groups
    }

    /// Returns the membership through which the endpoint's test packets are looped back, if it has been joined.
    pub(super) fn of_endpoint(&self, endpoint: &Endpoint) -> Option<Membership> {
        self.of_endpoint.get(endpoint).copied()
    }

    /// Returns the membership for a test packet on the parent, if the endpoint's own is on a VMAC or ipvlan.
    pub(super) fn of_parent(&self, endpoint: &Endpoint) -> Option<Membership> {
        self.of_parent.get(endpoint).copied()
    }

    pub(super) fn has_joined(&self, membership: Membership) -> bool {
        self.joined.contains(&membership)
    }

    /// Returns the VMACs and ipvlans that are up, but on which no daemon has joined the group.
    pub(super) fn idle_uppers(&self) -> &[IfIndex] {
        &self.idle_uppers
    }

    /// Selects the endpoint's VMAC or ipvlan if a daemon receives `group` there, and otherwise its interface.
    fn receiving_interface(
        &mut self,
        endpoint: &Endpoint,
        group: IpAddr,
        interfaces: &Interfaces,
        existing: &BTreeSet<Membership>,
    ) -> Option<IfIndex> {
        let upper = endpoint.upper.and_then(|upper| interfaces.by_index(upper));
        if let Some(upper) = upper.filter(|upper| upper.up && upper.stacking.is_some()) {
            if existing.contains(&(upper.index, group)) {
                return Some(upper.index);
            }
            self.idle_uppers.push(upper.index);
        }
        endpoint.interface
    }

    fn add(&mut self, membership: Membership) -> io::Result<()> {
        if self.joined.contains(&membership) {
            return Ok(());
        }
        let (interface, group) = membership;
        let family = Family::of(group);
        let sockets = self.sockets.entry(family).or_default();
        // `igmp_max_memberships` and `optmem_max` limit the memberships of one socket.
        if sockets.last().is_none_or(|socket| join_group(socket, Some(interface), group).is_err()) {
            let domain = if family == Family::V4 { Domain::IPV4 } else { Domain::IPV6 };
            let socket = Socket::new(domain, Type::DGRAM, None)?;
            join_group(&socket, Some(interface), group)?;
            sockets.push(socket);
        }
        self.joined.insert(membership);
        Ok(())
    }
}

/// Returns any VMAC or ipvlan on the endpoint's interface that is a member of `group`.
fn joined_upper(
    endpoint: &Endpoint,
    group: IpAddr,
    interfaces: &Interfaces,
    existing: &BTreeSet<Membership>,
) -> Option<IfIndex> {
    let members = existing.iter().filter(|(_, joined)| *joined == group);
    let mut members = members.filter_map(|(member, _)| interfaces.by_index(*member));
    let upper =
        members.find(|link| link.up && link.stacking.is_some_and(|on| on.parent == endpoint.interface));
    upper.map(|link| link.index)
}

/// Returns the group for the test packets of a unicast instance or a parent interface. Joining it sends no report, and
/// a rule that accepts only VRRP's own group does not make a unicast test pass.
fn all_hosts(family: Family) -> IpAddr {
    match family {
        Family::V4 => Ipv4Addr::new(224, 0, 0, 1).into(),
        Family::V6 => Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1).into(),
    }
}

/// Returns the memberships of all processes in this network namespace.
fn existing_memberships() -> BTreeSet<Membership> {
    // Interface names need not be UTF-8.
    let read = |file| {
        let bytes = fs::read(format!("/proc/thread-self/net/{file}")).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    };
    parse_igmp(&read("igmp")).into_iter().chain(read("igmp6").lines().filter_map(parse_igmp6)).collect()
}

/// Parses `/proc/net/igmp`, in which an interface's line is followed by an indented line for each group.
fn parse_igmp(text: &str) -> Vec<Membership> {
    let (mut memberships, mut interface) = (Vec::new(), None);
    for line in text.lines() {
        let first = line.split_whitespace().next().unwrap_or_default();
        if line.starts_with('\t') {
            let group = u32::from_str_radix(first, 16).ok().map(|group| IpAddr::from(group.to_ne_bytes()));
            memberships.extend(interface.zip(group));
        } else {
            interface = first.parse().ok().and_then(IfIndex::new);
        }
    }
    memberships
}

/// Parses a line of `/proc/net/igmp6`: the interface's index and name, then the group.
fn parse_igmp6(line: &str) -> Option<Membership> {
    let mut fields = line.split_whitespace();
    let interface = IfIndex::new(fields.next()?.parse().ok()?)?;
    let group = u128::from_str_radix(fields.nth(1)?, 16).ok()?;
    Some((interface, Ipv6Addr::from_bits(group).into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_lists_of_memberships_are_parsed() {
        let on = |index, family| (IfIndex::new(index).unwrap(), all_hosts(family));
        let group = u32::from_ne_bytes([224, 0, 0, 1]);
        let igmp = format!(
            "Idx\tDevice    : Count Querier\tGroup    Users Timer\tReporter\n\
             2\teth0      :     0      V3\n\
             13\tvrrp.51   :     1      V3\n\
             \t\t\t\t{group:08X}     2 0:00000000\t\t0\n"
        );
        assert_eq!(parse_igmp(&igmp), [on(13, Family::V4)]);
        let igmp6 = "3    vrrp.51         ff020000000000000000000000000001     1 00000004 0";
        assert_eq!(parse_igmp6(igmp6), Some(on(3, Family::V6)));
    }
}
