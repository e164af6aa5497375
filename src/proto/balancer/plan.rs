//! The resolved configuration of virtual servers. A health check inherits unset values from its real server,
//! and then from its virtual server.

use std::borrow::Borrow;
use std::collections::HashSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use tracing::warn;
use vrrpd_model::config::virtual_server::{
    Forwarding, GroupEntry, Protocol, RealServer, Service, SorryServer, VirtualServer, addresses_between,
};
use vrrpd_model::config::{Command, Model};
use vrrpd_model::units::{Family, stable_hash};

use super::check_plan::{CheckContext, CheckPlan};
use super::names::{self, Groups, Key};
use super::{
    DestinationId, DestinationSettings, OverrideKind, RealServerOverride, Selector, ServiceId,
    ServiceSettings,
};

/// Maximum number of addresses per virtual server.
const MAX_ADDRESSES: usize = vrrpd_model::config::VirtualServerGroup::MAX_ADDRESSES;

/// The resolved configuration of a virtual server, without its real servers.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) key: Key,
    /// The virtual server's name in logs, FIFOs and emails.
    pub(super) name: String,
    /// The transport protocol; `None` if the virtual server matches only firewall marks.
    pub(super) protocol: Option<Protocol>,
    /// The default forwarding method of the real servers.
    pub(super) forwarding: Forwarding,
    /// The virtual server's IPVS services: one for each of its addresses and firewall marks.
    pub(super) services: Vec<ServiceId>,
    pub(super) settings: ServiceSettings,
    pub(super) quorum: u64,
    pub(super) hysteresis: u64,
    pub(super) omega: bool,
    /// With `ha_suspend`: the address ranges of the virtual server. Its checks run only while this host has
    /// an address in one of them.
    pub(super) ha_suspend_ranges: Option<Vec<(IpAddr, IpAddr)>>,
    pub(super) smtp_alert: bool,
    pub(super) quorum_up: Option<Command>,
    pub(super) quorum_down: Option<Command>,
    pub(super) sorry: Option<Member>,
}

/// A real or sorry server, which becomes an IPVS destination.
#[derive(Clone, Debug)]
pub(super) struct Member {
    /// The protocol and port from which the real server's log name is formatted. The name itself is not stored, since
    /// few of thousands of servers are ever logged.
    protocol_and_port: (Option<Protocol>, u16),
    pub(super) address: IpAddr,
    /// The real server's configured port; 0 means the virtual server's port.
    pub(super) port: u16,
    pub(super) forwarding: Forwarding,
    pub(super) weight: u32,
    pub(super) upper_threshold: u32,
    pub(super) lower_threshold: u32,
    /// `inhibit_on_failure`: the server stays in the IPVS table with weight 0 while it is down.
    pub(super) inhibit: bool,
}

/// The resolved configuration of a real server, without its health checks.
#[derive(Debug)]
pub(super) struct RealPlan {
    pub(super) member: Member,
    pub(super) smtp_alert: bool,
    /// Also send an email alert when a health check changes state but its real server does not.
    pub(super) alerts_on_checks: bool,
    /// `rs_init_notifies`: send a notification for the real server's initial state.
    pub(super) notifies_at_start: bool,
    /// The operator's drain or weight override of the real server, if any.
    pub(super) active_override: Option<Arc<RealServerOverride>>,
    /// The `notify_up` script. It is boxed because few real servers have notify scripts.
    pub(super) notify_up: Option<Box<Command>>,
    pub(super) notify_down: Option<Box<Command>>,
}

impl Plan {
    /// The protocol, and whether there are IPv4 and IPv6 services. These distinguish virtual servers with the same key.
    pub(super) fn identity(&self) -> (Option<Protocol>, [bool; 2]) {
        let has = |family| self.services.iter().any(|service| service.family == family);
        (self.protocol, [Family::V4, Family::V6].map(has))
    }

    /// A hash of the name and the identity that is the same in every version.
    pub(super) fn fingerprint(&self) -> u64 {
        let (protocol, families) = self.identity();
        stable_hash(
            self.name.bytes().chain(names::protocol_name(protocol).bytes()).chain(families.map(u8::from)),
        )
    }

    /// The virtual server's display name in status output and commands.
    pub(super) fn title(&self) -> String {
        names::title_of_virtual_server(&self.key)
    }
}

impl RealPlan {
    pub(super) fn is_drained(&self) -> bool {
        self.active_override.as_ref().is_some_and(|active| active.task == OverrideKind::Drain)
    }

    /// Whether an operator has drained the real server or set its weight to 0.
    pub(super) fn is_quiesced(&self) -> bool {
        self.is_drained() || (self.active_override.is_some() && self.weight() == 0)
    }

    /// Returns the real server's weight before health checks adjust it: the operator's override, or else the
    /// configured weight.
    pub(super) fn weight(&self) -> u32 {
        match self.active_override.as_ref().map(|active| active.task) {
            Some(OverrideKind::Weight(weight)) => weight,
            Some(OverrideKind::Drain) | None => self.member.weight,
        }
    }
}

impl Member {
    /// The real or sorry server's name in logs, FIFOs and emails.
    pub(super) fn name(&self) -> String {
        let (protocol, port) = self.protocol_and_port;
        names::endpoint(self.address, protocol, port)
    }

    /// The real or sorry server's display name, such as `10.0.0.2:80`.
    pub(super) fn title(&self) -> String {
        let (_, port) = self.protocol_and_port;
        SocketAddr::new(self.address, port).to_string()
    }

    /// Identifies the real server within its virtual server.
    pub(super) fn key(&self) -> (IpAddr, u16) {
        (self.address, self.port)
    }

    /// The IPVS destination of this server in `service`. Only NAT can change the port of a packet.
    pub(super) fn destination_in(&self, service: &ServiceId) -> DestinationId {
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

/// A virtual server with its real servers and their health checks.
pub(super) type FullPlan = (Plan, RealPlans);
/// The real servers of one virtual server, each with its health checks.
pub(super) type RealPlans = Vec<(RealPlan, Vec<CheckPlan>)>;

/// Returns the virtual servers in `servers` with their defaults applied. They come from an iterator, so that
/// they need not all be in memory at once.
pub(super) fn plans(model: &Model, servers: impl Iterator<Item: Borrow<VirtualServer>>) -> Vec<FullPlan> {
    let mut groups = Groups::default();
    servers.map(|server| full_plan(model, server.borrow(), groups.key(server.borrow()))).collect()
}

/// Applies the defaults to one virtual server, its real servers and their health checks.
pub(super) fn full_plan(model: &Model, server: &VirtualServer, key: Key) -> FullPlan {
    let name = names::of_virtual_server(&key);
    let services = services(model, server, &name);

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
        ha_suspend_ranges: server.ha_suspend.then(|| ranges(&entries(model, server))),
        smtp_alert: server.defaults.smtp_alert.or(model.global.mail.checkers).unwrap_or(false),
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

/// Returns the addresses and firewall marks of a virtual server as `virtual_server_group` entries, whether or
/// not it uses a group.
pub(super) fn entries(model: &Model, server: &VirtualServer) -> Vec<GroupEntry> {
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

/// The IPVS services of a virtual server: first those with addresses, then those with firewall marks.
fn services(model: &Model, server: &VirtualServer, name: &str) -> Vec<ServiceId> {
    let protocol = server.effective_protocol();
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
    let mut seen = HashSet::new();
    for entry in entries(model, server) {
        match entry {
            GroupEntry::Range { first, last, port } => {
                let remaining = MAX_ADDRESSES - addresses.len();
                let mut range = addresses_between(first, last);
                let all = range.by_ref().take(remaining).map(|address| ServiceId {
                    family: Family::of(address),
                    selector: Selector::Address { protocol, address, port },
                });
                addresses.extend(all.filter(|service| seen.insert(*service)));
                if range.next().is_some() {
                    warn!(
                        "VS {name} has more than {MAX_ADDRESSES} addresses; the remaining ones are ignored"
                    );
                }
            }
            GroupEntry::Fwmark { mark, family } => {
                let family = family.or(server.family).unwrap_or(Family::V4);
                let service = ServiceId { family, selector: Selector::Fwmark(mark) };
                marks.extend(Some(service).filter(|service| seen.insert(*service)));
            }
        }
    }
    addresses.append(&mut marks);
    addresses
}

/// Returns one IPVS service per address family for a `virtual_server_group` whose packets get a firewall mark
/// from nftables.
fn marked(mark: u32, entries: &[GroupEntry]) -> Vec<ServiceId> {
    let ranges = ranges(entries);
    let has = |family: &Family| ranges.iter().any(|(first, _)| Family::of(*first) == *family);
    let families = [Family::V4, Family::V6].into_iter().filter(has);
    families.map(|family| ServiceId { family, selector: Selector::Fwmark(mark) }).collect()
}

fn sorry_member(server: &VirtualServer, sorry: &SorryServer) -> Member {
    Member {
        protocol_and_port: (server.protocol, names::shown_port(server, sorry.port)),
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
        protocol_and_port: (server.protocol, names::shown_port(server, real.port)),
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
        // The virtual server's `smtp_alert` applies only to its quorum.
        smtp_alert: real.defaults.smtp_alert.or(model.global.mail.checkers).unwrap_or(true),
        alerts_on_checks: !model.global.balancing.real_server_mails_only,
        notifies_at_start: model.global.balancing.notify_at_start,
        active_override: None,
        notify_up: real.notify_up.clone().map(Box::new),
        notify_down: real.notify_down.clone().map(Box::new),
    };
    let context = CheckContext { model, server, real };
    let mut checks = Vec::with_capacity(real.checkers.len());
    checks.extend(real.checkers.iter().filter_map(|checker| context.plan(checker)));
    (plan, checks)
}
