//! Virtual servers with every value settled: what a checker leaves open comes from its real server, and from there from
//! the virtual server.

use std::borrow::Borrow;
use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use tracing::warn;
use vrrpd_model::config::virtual_server::{
    Forwarding, GroupEntry, Protocol, RealServer, Service, SorryServer, VirtualServer,
};
use vrrpd_model::config::{Command, Model};
use vrrpd_model::units::Family;

use super::check_plan::{CheckPlan, Origin};
use super::names;
use super::{DestinationId, DestinationSettings, Selector, ServerOrder, ServiceId, ServiceSettings};

/// Most addresses of one virtual server: a network of IPv6 has more than any table holds.
const MOST_ADDRESSES: usize = 65_536;

/// What the name of a virtual server consists of. Its IPv4 and IPv6 variants can have the same key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Address(IpAddr, u16, Option<Protocol>),
    Fwmark(u32),
    /// A group, and how many virtual servers before this one use it.
    Group(String, usize),
}

/// A virtual server.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) key: Key,
    /// As logs, FIFOs and mails have it.
    pub(super) name: String,
    /// `None` if it has only fwmarks.
    pub(super) protocol: Option<Protocol>,
    /// Unless a real server has another one.
    pub(super) forwarding: Forwarding,
    /// Every address and mark.
    pub(super) services: Vec<ServiceId>,
    pub(super) settings: ServiceSettings,
    pub(super) quorum: u64,
    pub(super) hysteresis: u64,
    pub(super) omega: bool,
    /// With `ha_suspend`: checks run while one of these ranges of addresses has one that is on this host.
    pub(super) needs_one_of: Option<Vec<(IpAddr, IpAddr)>>,
    pub(super) mails: bool,
    pub(super) quorum_up: Option<Command>,
    pub(super) quorum_down: Option<Command>,
    pub(super) sorry: Option<Member>,
}

/// A server that can stand in the table.
#[derive(Clone, Debug)]
pub(super) struct Member {
    /// What its name says besides its address: there are thousands, and few are ever named.
    named: (Option<Protocol>, u16),
    pub(super) address: IpAddr,
    /// As the file has it; 0 means that of the service.
    pub(super) port: u16,
    pub(super) forwarding: Forwarding,
    /// As the file has it.
    pub(super) weight: u32,
    pub(super) upper_threshold: u32,
    pub(super) lower_threshold: u32,
    /// Stays in the table with weight 0 while it gets nothing.
    pub(super) inhibit: bool,
}

/// A real server.
#[derive(Debug)]
pub(super) struct RealPlan {
    pub(super) member: Member,
    pub(super) mails: bool,
    /// Also when a check turns and the real server does not.
    pub(super) mails_checks: bool,
    /// Its first day is news.
    pub(super) tells_arrival: bool,
    /// What people have ordered for it.
    pub(super) order: Option<Arc<ServerOrder>>,
    /// Few have scripts of their own.
    pub(super) notify_up: Option<Box<Command>>,
    pub(super) notify_down: Option<Box<Command>>,
}

impl Plan {
    /// As people call it.
    pub(super) fn title(&self) -> String {
        names::title_of_virtual_server(&self.key)
    }
}

impl Member {
    /// As logs, FIFOs and mails have it.
    pub(super) fn name(&self) -> String {
        let (protocol, port) = self.named;
        names::at(self.address, protocol, port)
    }

    /// What it is called in a service: only NAT can change the port of a packet.
    pub(super) fn within(&self, service: &ServiceId) -> DestinationId {
        let port = match service.selector {
            _ if self.port != 0 && self.forwarding == Forwarding::Nat => self.port,
            Selector::Address { port, .. } => port,
            Selector::Fwmark(_) => 0,
        };
        DestinationId { address: self.address, port }
    }

    pub(super) fn settings(&self, weight: u32) -> DestinationSettings {
        DestinationSettings {
            forwarding: self.forwarding,
            weight,
            upper_threshold: self.upper_threshold,
            lower_threshold: self.lower_threshold,
        }
    }
}

/// A virtual server with its pool: each real server with its checks.
pub(super) type Whole = (Plan, Vec<(RealPlan, Vec<CheckPlan>)>);

/// Every virtual server of a configuration, in its order.
pub(super) fn plans(model: &Model) -> Vec<Whole> {
    plans_of(model, model.virtual_servers.iter())
}

/// The same for `servers`, which are those of `model` and need not all be there at the same time.
pub(super) fn plans_of(
    model: &Model,
    servers: impl Iterator<Item = impl Borrow<VirtualServer>>,
) -> Vec<Whole> {
    let mut groups = Groups::default();
    let plan = |server: _| {
        let server: &VirtualServer = Borrow::borrow(&server);
        whole(model, server, groups.key(server))
    };
    servers.map(plan).collect()
}

/// The key of each virtual server.
pub(super) fn keys(model: &Model) -> impl Iterator<Item = Key> {
    let mut groups = Groups::default();
    model.virtual_servers.iter().map(move |server| groups.key(server))
}

/// How many virtual servers have used each group so far.
#[derive(Default)]
struct Groups(HashMap<String, usize>);

impl Groups {
    /// The key of the next virtual server.
    fn key(&mut self, server: &VirtualServer) -> Key {
        key(server, |name| {
            let count = self.0.entry(name.to_owned()).or_default();
            *count += 1;
            *count - 1
        })
    }
}

/// `before` counts the virtual servers before it that use its group.
fn key(server: &VirtualServer, before: impl FnOnce(&str) -> usize) -> Key {
    match &server.service {
        Service::Address { address, port } => Key::Address(*address, *port, server.protocol),
        Service::Fwmark(mark) => Key::Fwmark(*mark),
        Service::Group(name) => Key::Group(name.clone(), before(name)),
    }
}

/// Builds the plan of one virtual server.
pub(super) fn whole(model: &Model, server: &VirtualServer, key: Key) -> Whole {
    let name = names::of_virtual_server(&key);
    let services = services(model, server, &name);
    let needs_one_of = server.ha_suspend.then(|| ranges(&entries(model, server)));
    let reals = server.real_servers.iter().map(|real| real_plan(model, server, real)).collect();
    let plan = Plan {
        forwarding: server.forwarding.unwrap_or(Forwarding::Nat),
        key,
        name,
        protocol: server.protocol,
        services,
        settings: settings(server),
        quorum: server.quorum.into(),
        hysteresis: server.hysteresis.into(),
        omega: server.omega,
        needs_one_of,
        mails: server.defaults.smtp_alert.or(model.global.mail.checkers).unwrap_or(false),
        quorum_up: server.quorum_up.clone(),
        quorum_down: server.quorum_down.clone(),
        sorry: server.sorry_server.as_ref().map(|sorry| sorry_member(server, sorry)),
    };
    (plan, reals)
}

fn settings(server: &VirtualServer) -> ServiceSettings {
    let persists = server.persistence.is_some();
    ServiceSettings {
        scheduler: server.scheduler.clone().unwrap_or_else(|| "wlc".to_owned()),
        scheduler_flags: server.scheduler_flags,
        one_packet: server.one_packet,
        persistence: server.persistence,
        granularity: server.granularity.filter(|_| persists),
        engine: server.engine.clone().filter(|_| persists),
    }
}

/// Its lines, as if each virtual server had a group.
fn entries(model: &Model, server: &VirtualServer) -> Vec<GroupEntry> {
    match &server.service {
        Service::Address { address, port } => {
            vec![GroupEntry::Range { first: *address, last: *address, port: *port }]
        }
        Service::Fwmark(mark) => vec![GroupEntry::Fwmark { mark: *mark, family: None }],
        Service::Group(name) => {
            let group = model.virtual_server_groups.iter().find(|group| group.name == *name);
            group.map(|group| group.entries.clone()).unwrap_or_default()
        }
    }
}

fn ranges(entries: &[GroupEntry]) -> Vec<(IpAddr, IpAddr)> {
    let range = |entry: &GroupEntry| match entry {
        GroupEntry::Range { first, last, .. } => Some((*first, *last)),
        GroupEntry::Fwmark { .. } => None,
    };
    entries.iter().filter_map(range).collect()
}

/// Every address first, then every mark.
fn services(model: &Model, server: &VirtualServer, name: &str) -> Vec<ServiceId> {
    let protocol = server.protocol.unwrap_or(Protocol::Udp);
    if let Service::Address { address, port } = server.service {
        let selector = Selector::Address { protocol, address, port };
        return vec![ServiceId { family: Family::of(address), selector }];
    }
    if let Service::Group(group) = &server.service
        && let Some(mark) = model.global.balancing.marks.given.get(&(group.clone(), protocol))
    {
        return marked(*mark, &entries(model, server));
    }
    let (mut addresses, mut marks) = (Vec::new(), Vec::new());
    let mut known = HashSet::new();
    for entry in entries(model, server) {
        match entry {
            GroupEntry::Range { first, last, port } => {
                let room = MOST_ADDRESSES - addresses.len();
                let mut range = addresses_between(first, last);
                let all = range.by_ref().take(room).map(|address| ServiceId {
                    family: Family::of(address),
                    selector: Selector::Address { protocol, address, port },
                });
                addresses.extend(all.filter(|service| known.insert(*service)));
                if range.next().is_some() {
                    warn!(
                        "VS {name} has more than {MOST_ADDRESSES} addresses; those behind them are left out"
                    );
                }
            }
            GroupEntry::Fwmark { mark, family } => {
                let family = family.or(server.family).unwrap_or(Family::V4);
                let service = ServiceId { family, selector: Selector::Fwmark(mark) };
                marks.extend(Some(service).filter(|service| known.insert(*service)));
            }
        }
    }
    addresses.append(&mut marks);
    addresses
}

/// The services of a group whose packets bear a mark: one for each family of its addresses.
fn marked(mark: u32, entries: &[GroupEntry]) -> Vec<ServiceId> {
    let ranges = ranges(entries);
    let has = |family: &Family| ranges.iter().any(|(first, _)| Family::of(*first) == *family);
    let families = [Family::V4, Family::V6].into_iter().filter(has);
    families.map(|family| ServiceId { family, selector: Selector::Fwmark(mark) }).collect()
}

fn addresses_between(first: IpAddr, last: IpAddr) -> Box<dyn Iterator<Item = IpAddr>> {
    match (first, last) {
        (IpAddr::V4(first), IpAddr::V4(last)) => {
            Box::new((first.to_bits()..=last.to_bits()).map(|bits| Ipv4Addr::from_bits(bits).into()))
        }
        (IpAddr::V6(first), IpAddr::V6(last)) => {
            Box::new((first.to_bits()..=last.to_bits()).map(|bits| Ipv6Addr::from_bits(bits).into()))
        }
        (IpAddr::V4(_) | IpAddr::V6(_), _) => Box::new(std::iter::once(first)),
    }
}

fn sorry_member(server: &VirtualServer, sorry: &SorryServer) -> Member {
    Member {
        named: names::named(server, sorry.port),
        address: sorry.address,
        port: sorry.port,
        forwarding: sorry.forwarding.or(server.forwarding).unwrap_or(Forwarding::Nat),
        weight: 1,
        upper_threshold: 0,
        lower_threshold: 0,
        inhibit: sorry.inhibit,
    }
}

fn real_plan(model: &Model, server: &VirtualServer, real: &RealServer) -> (RealPlan, Vec<CheckPlan>) {
    let member = Member {
        named: names::named(server, real.port),
        address: real.address,
        port: real.port,
        forwarding: real.forwarding.or(server.forwarding).unwrap_or(Forwarding::Nat),
        weight: real.weight.unwrap_or(server.weight),
        upper_threshold: real.upper_threshold,
        lower_threshold: real.lower_threshold,
        inhibit: real.defaults.inhibit.or(server.defaults.inhibit).unwrap_or(false),
    };
    let plan = RealPlan {
        member,
        // What the virtual server says is about its quorum alone.
        mails: real.defaults.smtp_alert.or(model.global.mail.checkers).unwrap_or(true),
        mails_checks: !model.global.balancing.real_server_mails_only,
        tells_arrival: model.global.balancing.notify_at_start,
        order: None,
        notify_up: real.notify_up.clone().map(Box::new),
        notify_down: real.notify_down.clone().map(Box::new),
    };
    let origin = Origin { model, server, real };
    let mut checks = Vec::with_capacity(real.checkers.len());
    checks.extend(real.checkers.iter().filter_map(|checker| origin.plan(checker)));
    (plan, checks)
}
