//! The routing rules and tables that deliver a draining node's segments to it.
//!
//! Each interface has its own table, with a local route for each draining VIP. Two rules select that table for the TCP and
//! ICMP packets that arrive on the interface. ARP and the host's own packets find no local route. The rules and routes have
//! the protocol `kernel`, which network managers leave alone.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use netlink_packet_core::{NLM_F_CREATE, NLM_F_REPLACE};
use netlink_packet_route::IpProtocol;
use netlink_packet_route::route::{
    RouteAddress, RouteAttribute, RouteHeader, RouteMessage, RouteProtocol, RouteScope, RouteType,
};
use netlink_packet_route::rule::{RuleAction, RuleAttribute, RuleMessage};
use nix::errno::Errno;
use vrrpd_host::netlink::RouteNetlinkMessage::{DelRoute, DelRule, GetRoute, GetRule, NewRoute, NewRule};
use vrrpd_model::config::Prefix;
use vrrpd_model::units::{Family, IfIndex, IfName};

use crate::kernel::netlink::{NetlinkError, Requests};
use crate::kernel::{route, rule};

/// The index that `lo` has in every network namespace.
pub(super) const LOOPBACK: u32 = 1;
/// A table's number is this plus the interface's index, so it is far from the numbers that operators choose.
const FIRST_TABLE: u32 = 1_120_000_000;
const TABLES: u32 = 10_000_000;
/// The kernel's table `local`.
const LOCAL_TABLE: u32 = 255;

/// The routing table of one interface and address family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct RouteTable {
    family: Family,
    number: u32,
}

/// A route in a [`RouteTable`].
pub(super) struct LocalRoute {
    pub(super) vip: IpAddr,
    /// The remaining lifetime, which only an IPv6 route has.
    pub(super) expires_in: Option<Duration>,
}

impl RouteTable {
    pub(super) fn new(interface: IfIndex, family: Family) -> Self {
        Self { family, number: FIRST_TABLE + interface.get() % TABLES }
    }

    /// Returns the tables that have a rule, from this process or an earlier one.
    pub(super) fn all(requests: &mut Requests) -> io::Result<Vec<Self>> {
        let mut tables = Vec::new();
        for family in [Family::V4, Family::V6] {
            for rule in own_rules(requests, family)? {
                let table = Self { family, number: rule::table_of(&rule) };
                if !tables.contains(&table) {
                    tables.push(table);
                }
            }
        }
        Ok(tables)
    }

    /// Adds the rules that are missing. The kernel puts them ahead of all rules but that for the table `local`, which
    /// changes neither the order of the other rules nor that of later ones without a priority.
    pub(super) fn add_rules(self, requests: &mut Requests, interface: &IfName) -> io::Result<()> {
        let icmp = if self.family == Family::V4 { libc::IPPROTO_ICMP } else { libc::IPPROTO_ICMPV6 };
        for protocol in [libc::IPPROTO_TCP, icmp] {
            let selector = RuleAttribute::IpProtocol(IpProtocol::from(protocol as u8));
            if self.has_rule(requests, &selector)? {
                continue;
            }
            let request = NewRule(self.rule(interface, selector.clone()));
            requests.perform_one(request, NLM_F_CREATE).map_err(io::Error::other)?;

            // Such a rule would match ARP requests too.
            if !self.has_rule(requests, &selector)? {
                return Err(io::Error::other(
                    "the kernel ignores `ipproto` in routing rules; a drain needs Linux 5.0",
                ));
            }
        }
        Ok(())
    }

    pub(super) fn remove_rules(self, requests: &mut Requests) -> io::Result<()> {
        let rules = self.rules(requests)?;
        check(requests.perform(rules.into_iter().map(DelRule), 0), Errno::ENOENT)
    }

    /// Adds a route for `vip`, or changes the lifetime of the existing one.
    pub(super) fn add_route(self, requests: &mut Requests, vip: IpAddr, seconds: u32) -> io::Result<()> {
        let mut message = local_route(vip, self.number);
        message.attributes.extend(vip.is_ipv6().then_some(RouteAttribute::Expires(seconds)));
        requests.perform_one(NewRoute(message), NLM_F_CREATE | NLM_F_REPLACE).map_err(io::Error::other)
    }

    pub(super) fn remove_route(self, requests: &mut Requests, vip: IpAddr) -> io::Result<()> {
        check([requests.perform_one(DelRoute(local_route(vip, self.number)), 0)], Errno::ESRCH)
    }

    pub(super) fn routes(self) -> io::Result<Vec<LocalRoute>> {
        let mut request = RouteMessage::default();
        request.header.address_family = route::netlink_family(self.family);
        request.attributes.push(RouteAttribute::Table(self.number));
        let mut requests = Requests::new()?;
        requests.filter_dumps();

        let mut routes = Vec::new();
        for reply in requests.dump(&GetRoute(request))? {
            if let NewRoute(message) = reply
                && message.attributes.contains(&RouteAttribute::Table(self.number))
            {
                routes.extend(parse(&message));
            }
        }
        Ok(routes)
    }

    fn rules(self, requests: &mut Requests) -> io::Result<Vec<RuleMessage>> {
        let mut rules = own_rules(requests, self.family)?;
        rules.retain(|rule| rule::table_of(rule) == self.number);
        Ok(rules)
    }

    fn has_rule(self, requests: &mut Requests, selector: &RuleAttribute) -> io::Result<bool> {
        Ok(self.rules(requests)?.iter().any(|rule| rule.attributes.contains(selector)))
    }

    fn rule(self, interface: &IfName, selector: RuleAttribute) -> RuleMessage {
        let mut message = rule::request(self.family);
        message.header.action = RuleAction::ToTable;
        message.attributes = vec![
            RuleAttribute::Iifname(interface.as_str().to_owned()),
            selector,
            RuleAttribute::Table(self.number),
            RuleAttribute::Protocol(RouteProtocol::Kernel),
        ];
        message
    }
}

/// Removes the route that the kernel has added to the table `local` for an IPv4 address of `lo`.
pub(super) fn remove_kernel_route(requests: &mut Requests, address: IpAddr) -> io::Result<()> {
    check([requests.perform_one(DelRoute(local_route(address, LOCAL_TABLE)), 0)], Errno::ESRCH)
}

/// Returns the first error that is not `harmless`.
pub(super) fn check(
    results: impl IntoIterator<Item = Result<(), NetlinkError>>,
    harmless: Errno,
) -> io::Result<()> {
    let mut errors = results.into_iter().filter_map(Result::err);
    errors.find(|error| !error.is(harmless)).map_or(Ok(()), |error| Err(io::Error::other(error)))
}

fn own_rules(requests: &mut Requests, family: Family) -> io::Result<Vec<RuleMessage>> {
    let mut rules = Vec::new();
    for reply in requests.dump(&GetRule(rule::request(family)))? {
        if let NewRule(rule) = reply
            && (FIRST_TABLE..FIRST_TABLE + TABLES).contains(&rule::table_of(&rule))
            && !rule.attributes.iter().any(is_foreign_protocol)
        {
            rules.push(rule);
        }
    }
    Ok(rules)
}

/// Before Linux 4.17, a rule has no protocol.
fn is_foreign_protocol(attribute: &RuleAttribute) -> bool {
    matches!(attribute, RuleAttribute::Protocol(protocol) if *protocol != RouteProtocol::Kernel)
}

fn local_route(vip: IpAddr, table: u32) -> RouteMessage {
    let mut message = RouteMessage::default();
    message.header = RouteHeader {
        address_family: route::netlink_family(Family::of(vip)),
        destination_prefix_length: Prefix::host(vip).length(),
        protocol: RouteProtocol::Kernel,
        scope: RouteScope::Host,
        kind: RouteType::Local,
        ..message.header
    };
    message.attributes = vec![
        RouteAttribute::Destination(vip.into()),
        RouteAttribute::Oif(LOOPBACK),
        RouteAttribute::Table(table),
    ];
    message
}

fn parse(message: &RouteMessage) -> Option<LocalRoute> {
    let mut vip = None;
    let mut expires_in = None;
    for attribute in &message.attributes {
        match attribute {
            RouteAttribute::Destination(RouteAddress::Inet(address)) => vip = Some(IpAddr::V4(*address)),
            RouteAttribute::Destination(RouteAddress::Inet6(address)) => vip = Some(IpAddr::V6(*address)),
            // The time is in hundredths of a second, and negative for an expired route that is still listed.
            RouteAttribute::CacheInfo(cache) if cache.expires.cast_signed() > 0 => {
                expires_in = Some(Duration::from_millis(u64::from(cache.expires) * 10));
            }
            _ => {}
        }
    }
    Some(LocalRoute { vip: vip?, expires_in })
}
