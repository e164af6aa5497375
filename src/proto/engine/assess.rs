//! Computes an instance's priority, faults, advert interface and source address from the state of the host.

use std::net::IpAddr;
use std::sync::Arc;

use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};
use vrrpd_model::config::{RoleChecks, Route, Rule, Transport, VirtualAddress, VrrpInstance};
use vrrpd_model::units::{IfIndex, IfName, Priority, Rank, Weight, is_link_local};
use vrrpd_model::weights::{Effect, effect_of_check, effect_of_file};

use super::index::Index;
use super::tracking::{TrackedObjects, Tracking};
use crate::track::{Interfaces, Link, ScriptMonitor, ScriptState};
use crate::vrrp::{
    AdminState, Announcement, Fault, HeldResources, InstanceConditions, InterfaceAddress, InterfaceRoute,
    Path, ReleasePath, Routing,
};

/// The amount that one tracked object adds to an instance's priority.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contribution {
    pub tracked: Tracked,
    /// The amount added to the priority; never 0.
    pub weight: i64,
}

/// The kind and name of an object that an instance tracks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Tracked {
    Interface(String),
    Script(String),
    File(String),
    Process(String),
    Bfd(String),
}

impl Tracked {
    /// Returns the tracked object that causes `fault`, if any does.
    pub fn of_fault(fault: &Fault) -> Option<Self> {
        Some(match fault {
            Fault::InterfaceMissing(name) | Fault::InterfaceDown(name) => Self::Interface(name.to_string()),
            Fault::Script(name) | Fault::Probes(name) => Self::Script(name.clone()),
            Fault::File(name) => Self::File(name.clone()),
            Fault::Process(name) => Self::Process(name.clone()),
            Fault::Bfd { name, .. } => Self::Bfd(name.clone()),
            Fault::NoMulticast(_)
            | Fault::NoSource
            | Fault::NoPeers
            | Fault::SocketFailed
            | Fault::CannotBalance(_)
            | Fault::SyncGroup(_)
            | Fault::AuthenticationUnusable => return None,
        })
    }

    /// Whether the object has `selects_role`.
    pub fn is_role_check(&self, roles: &RoleChecks) -> bool {
        match self {
            Self::Script(name) => roles.scripts.contains(name),
            Self::File(name) => roles.files.contains(name),
            Self::Interface(_) | Self::Process(_) | Self::Bfd(_) => false,
        }
    }
}

/// The state of the host that determines one instance's priority and faults.
pub(super) struct HostView<'a> {
    pub(super) interfaces: &'a Interfaces,
    pub(super) index: &'a Index,
    pub(super) tracking: &'a Tracking,
    /// The objects that the instance tracks.
    pub(super) tracks: &'a TrackedObjects,
    /// The interface on which the VRRP instance last sent and received adverts.
    pub(super) last_interface: Option<IfIndex>,
    /// A master's source address that a network manager has removed, and is expected to add again.
    pub(super) kept_source: Option<IpAddr>,
    /// Whether a network manager has removed the configured source address, and has not added it again in time.
    pub(super) has_lost_source: bool,
    /// Whether a network manager has just removed the configured source address, and is expected to add it again.
    pub(super) is_source_returning: bool,
}

impl<'a> HostView<'a> {
    /// Returns the `vrrp_script` with this name, if the instance tracks it.
    pub(super) fn check(&self, name: &str) -> Option<&'a ScriptMonitor> {
        let script = self.tracks.scripts.iter().find(|script| script.name == name)?;
        Some(self.tracking.check(script.key))
    }
}

/// Returns an instance's priority, faults and advert interface, before its sync group, `vrrp_takeover` block
/// and administrative state are taken into account.
pub(super) fn assess(
    settings: &VrrpInstance,
    has_socket_failed: bool,
    host: &HostView<'_>,
) -> InstanceConditions {
    let mut assessment = Assessment::default();
    let own = settings.interface.as_ref().map(|name| (name, host.interfaces.by_name(name)));
    if let Some((name, link)) = own {
        assessment.own_interface(settings, name, link);
    }
    if let Some(own) = &settings.own_interface {
        assessment.upper_interface(settings, &own.name, host.interfaces.by_name(&own.name));
    }
    if let Some(vrf) = &settings.vrf {
        assessment.require_interface(vrf, host);
    }
    assessment.tracked_devices(settings, host);
    assessment.tracked_objects(settings, host);

    let source = source(settings, own.and_then(|(_, link)| link), host).or(host.kept_source);
    if source.is_none() {
        assessment.faults.push(Fault::NoSource);
    }
    if matches!(&settings.transport, Transport::Unicast(unicast) if unicast.peers.is_empty()) {
        assessment.faults.push(Fault::NoPeers);
    }
    if settings.authentication_unusable {
        assessment.faults.push(Fault::AuthenticationUnusable);
    }
    if has_socket_failed {
        assessment.faults.push(Fault::SocketFailed);
    }

    InstanceConditions {
        path: source.and_then(|source| path(settings, source, host.interfaces)),
        priority: assessment.priority(settings),
        rank: assessment.rank,
        faults: assessment.faults,
        defers_fault: false,
        abstains: false,
        reported_master: None,
        has_services: false,
        awaited_master: None,
        waiting: assessment.waiting,
        admin_state: AdminState::Ordinary,
        release_path: release_path(settings, host),
    }
}

/// Returns the adjustments that make an instance's effective priority differ from the configured one.
pub(super) fn contributions(settings: &VrrpInstance, host: &HostView<'_>) -> Vec<Contribution> {
    let mut assessment = Assessment::default();
    assessment.tracked_objects(settings, host);
    assessment.contributions
}

/// Returns by how much each tracked object makes an instance's priority lower than on a healthy host. That includes
/// the positive weight that a failed object withholds.
pub(super) fn penalties(settings: &VrrpInstance, host: &HostView<'_>) -> Vec<Contribution> {
    let mut assessment = Assessment { counts_withheld: true, ..Assessment::default() };
    assessment.tracked_objects(settings, host);
    assessment.contributions.retain(|contribution| contribution.weight < 0);
    assessment.contributions
}

/// Returns an interface on which a failing master can still send its priority 0 advert. Prefers the interface
/// used so far, even if it was renamed, and falls back to a configured interface. If a VMAC was deleted, its
/// parent is used.
fn release_path(settings: &VrrpInstance, host: &HostView<'_>) -> Option<ReleasePath> {
    let named = [settings.advert_interface(), settings.interface.as_ref()];
    if named == [None, None] {
        return Some(ReleasePath { interface: None });
    }
    let before = host.last_interface.and_then(|index| host.interfaces.by_index(index));
    let named = named.into_iter().flatten().filter_map(|name| host.interfaces.by_name(name));
    let open = before.into_iter().chain(named).find(|link| link.up)?;
    Some(ReleasePath { interface: Some(open.index) })
}

#[derive(Default)]
struct Assessment {
    faults: Vec<Fault>,
    contributions: Vec<Contribution>,
    waiting: bool,
    /// The lowest rank that any check gives the node.
    rank: Rank,
    /// Whether the positive weight of a failed object is subtracted, instead of merely not being added.
    counts_withheld: bool,
}

impl Assessment {
    fn effect(&self, is_healthy: bool, weight: Weight, reverse: bool) -> Effect {
        if self.counts_withheld && !is_healthy && !reverse && weight.get() > 0 {
            Effect::Adds(-i64::from(weight.get()))
        } else {
            effect_of_check(is_healthy, weight, reverse)
        }
    }

    fn own_interface(&mut self, settings: &VrrpInstance, name: &IfName, link: Option<&Link>) {
        let Some(link) = link else { return self.faults.push(Fault::InterfaceMissing(name.clone())) };
        if !link.up && !settings.dont_track_primary {
            self.faults.push(Fault::InterfaceDown(name.clone()));
        }
        if !link.multicast && matches!(settings.transport, Transport::Multicast { .. }) {
            self.faults.push(Fault::NoMulticast(name.clone()));
        }
    }

    /// Adds a fault if the instance's VMAC or ipvlan interface is missing or down. A down interface is not reported if
    /// there is already a fault, such as its parent being down.
    fn upper_interface(&mut self, settings: &VrrpInstance, name: &IfName, link: Option<&Link>) {
        match link {
            None => self.faults.push(Fault::InterfaceMissing(name.clone())),
            Some(link) if link.up || settings.dont_track_primary || !self.faults.is_empty() => {}
            Some(_) => self.faults.push(Fault::InterfaceDown(name.clone())),
        }
    }

    fn require_interface(&mut self, name: &IfName, host: &HostView<'_>) {
        let fault = match host.interfaces.by_name(name) {
            None => Fault::InterfaceMissing(name.clone()),
            Some(link) if !link.up => Fault::InterfaceDown(name.clone()),
            Some(_) => return,
        };
        if !self.faults.contains(&fault) {
            self.faults.push(fault);
        }
    }

    /// Requires the `dev` interfaces of addresses, routes and rules without `no_track`. The interfaces of next
    /// hops are not tracked, because the route continues over the other hops.
    fn tracked_devices(&mut self, settings: &VrrpInstance, host: &HostView<'_>) {
        for address in settings.all_addresses() {
            if !address.no_track {
                self.require_device(settings, settings.device_of(address), host);
            }
        }
        for route in &settings.routes {
            if !route.no_track {
                self.require_device(settings, route.dev.as_ref(), host);
            }
        }
        for rule in &settings.rules {
            if !rule.no_track {
                self.require_device(settings, rule.incoming.as_ref(), host);
                self.require_device(settings, rule.outgoing.as_ref(), host);
            }
        }
    }

    /// Requires `device`, unless it is the instance's own interface, VMAC or ipvlan, which are assessed separately.
    fn require_device(&mut self, settings: &VrrpInstance, device: Option<&IfName>, host: &HostView<'_>) {
        let Some(name) = device else { return };
        let is_own = settings.interface.as_ref() == Some(name)
            || settings.own_interface.as_ref().is_some_and(|own| own.name == *name);
        if !is_own {
            self.require_interface(name, host);
        }
    }

    fn tracked_objects(&mut self, settings: &VrrpInstance, host: &HostView<'_>) {
        self.tracked_interfaces(settings, host);
        self.tracked_scripts(settings, host);
        self.tracked_files(host);
        self.tracked_processes(host);
        self.tracked_sessions(settings, host);
    }

    fn tracked_interfaces(&mut self, settings: &VrrpInstance, host: &HostView<'_>) {
        for tracked in &settings.track_interfaces {
            let up = host.interfaces.by_name(&tracked.name).is_some_and(|link| link.up);
            let effect = self.effect(up, tracked.weight, tracked.reverse);
            let name = &tracked.name;
            self.apply(
                effect,
                || Fault::InterfaceDown(name.clone()),
                || Tracked::Interface(name.to_string()),
            );
        }
    }

    /// Applies the `probe` lines of the instance or of another member of its sync group.
    fn ranking_check(&mut self, settings: &VrrpInstance, check: &ScriptMonitor, rank: Rank) {
        self.waiting |= check.state() == ScriptState::Unknown;
        self.rank = self.rank.min(rank);

        // A recovering node serves clients, so it has no penalty to report.
        let is_reported = rank.is_failing() || !self.counts_withheld;
        if is_reported && let Some(priority) = rank.priority() {
            let weight = i64::from(priority.get()) - i64::from(settings.priority.get());
            self.contributions
                .push(Contribution { tracked: Tracked::Script(check.settings().name.clone()), weight });
        }
    }

    fn tracked_scripts(&mut self, settings: &VrrpInstance, host: &HostView<'_>) {
        for script in &host.tracks.scripts {
            let check = host.tracking.check(script.key);
            if let Some(rank) = check.rank() {
                self.ranking_check(settings, check, rank);
                continue;
            }

            let state = host.tracking.script_state(script.key, script.weight);
            self.waiting |= state == ScriptState::Unknown && script.weight.is_fault();
            let effect = match state {
                ScriptState::Up => self.effect(true, script.weight, script.reverse),
                ScriptState::Down => self.effect(false, script.weight, script.reverse),
                ScriptState::Unknown | ScriptState::Unproven => continue,
            };
            self.apply(
                effect,
                || host.tracking.check_fault(script.key),
                || Tracked::Script(script.name.clone()),
            );
        }
    }

    fn tracked_files(&mut self, host: &HostView<'_>) {
        for file in &host.tracks.files {
            let effect = effect_of_file(host.tracking.file_value(&file.key), file.weight, file.reverse);
            self.apply(effect, || Fault::File(file.name.clone()), || Tracked::File(file.name.clone()));
        }
    }

    fn tracked_processes(&mut self, host: &HostView<'_>) {
        for process in &host.tracks.processes {
            let is_met = host.tracking.quorums()[process.key].is_met();
            let effect = self.effect(is_met, process.weight, process.reverse);
            let name = &process.name;
            self.apply(effect, || Fault::Process(name.clone()), || Tracked::Process(name.clone()));
        }
    }

    fn tracked_sessions(&mut self, settings: &VrrpInstance, host: &HostView<'_>) {
        for session in &settings.track_bfds {
            let up = host.tracking.is_session_up(&session.name);
            let effect = self.effect(up, session.weight, session.reverse);
            let name = &session.name;
            self.apply(effect, || Fault::Bfd { name: name.clone(), up }, || Tracked::Bfd(name.clone()));
        }
    }

    fn apply(&mut self, effect: Effect, fault: impl Fn() -> Fault, tracked: impl Fn() -> Tracked) {
        match effect {
            Effect::Fault => self.faults.push(fault()),
            Effect::Adds(0) => {}
            Effect::Adds(weight) => self.contributions.push(Contribution { tracked: tracked(), weight }),
        }
    }

    /// Returns the effective priority. Tracked objects do not change the priority of an address owner.
    fn priority(&self, settings: &VrrpInstance) -> Priority {
        if settings.priority.is_owner() {
            return settings.priority;
        }
        if let Some(of_rank) = self.rank.priority() {
            return of_rank;
        }

        let weights: i64 = self.contributions.iter().map(|contribution| contribution.weight).sum();
        let lowest = if settings.is_ranked { Rank::MIN_HEALTHY } else { 1 };
        Priority::clamped((i64::from(settings.priority.get()) + weights).max(lowest.into()))
    }
}

fn source(settings: &VrrpInstance, link: Option<&Link>, host: &HostView<'_>) -> Option<IpAddr> {
    let of_interface =
        || host.interfaces.source(link?.index, settings.family, |address| host.index.is_vip(address));
    match settings.source {
        Some(source) if settings.track_source => host.interfaces.holding(source).map(|_| source),
        // Adverts could still be sent, but the routes to clients have disappeared with the interface's last address.
        Some(source) if host.has_lost_source && link.is_some() => of_interface().map(|_| source),
        Some(source) if link.is_some_and(|link| awaits_address(settings, source, link, host)) => None,
        Some(source) => Some(source),
        None => of_interface(),
    }
}

/// Whether a unicast instance has neither its `source` address nor any other on its interface, as before a DHCP lease
/// arrives. It could not receive adverts or reach clients.
fn awaits_address(settings: &VrrpInstance, source: IpAddr, link: &Link, host: &HostView<'_>) -> bool {
    if !lacks_unicast_source(settings, host.interfaces) || host.is_source_returning {
        return false;
    }
    let is_own = |address: IpAddr| {
        address.is_ipv4() == source.is_ipv4() && !is_link_local(address) && !host.index.is_vip(address)
    };
    !host.interfaces.addresses_on(link.index).any(|(address, _)| is_own(address))
}

/// Whether the instance has a `unicast_src_ip` that is on no interface.
pub(super) fn lacks_unicast_source(settings: &VrrpInstance, interfaces: &Interfaces) -> bool {
    matches!(settings.transport, Transport::Unicast(_))
        && settings.source.is_some_and(|source| interfaces.holding(source).is_none())
}

/// Returns the VIPs, routes and rules that an instance would hold on the existing interfaces.
pub(super) fn resources(settings: &VrrpInstance, interfaces: &Interfaces) -> HeldResources {
    let addresses = on_links(settings, interfaces)
        .map(|(address, link)| InterfaceAddress { interface: link.index, address: address.clone() });
    let routing = routing(&settings.routes, &settings.rules, interfaces);
    HeldResources { addresses: addresses.collect(), routing }
}

/// Returns the routes whose interfaces exist, followed by the rules, which may name missing interfaces.
pub(super) fn routing(routes: &[Route], rules: &[Rule], interfaces: &Interfaces) -> Arc<[Routing]> {
    if routes.is_empty() && rules.is_empty() {
        // An empty `Arc` slice does not allocate.
        return Arc::default();
    }
    let rules = rules.iter().map(|rule| Routing::Rule(Box::new(rule.clone())));
    routes.iter().filter_map(|route| resolve_route(route, interfaces)).chain(rules).collect()
}

fn resolve_route(route: &Route, interfaces: &Interfaces) -> Option<Routing> {
    // `Some(None)` if no interface is named, `None` if the named interface does not exist.
    let index = |dev: &Option<IfName>| match dev {
        Some(name) => interfaces.by_name(name).map(|link| Some(link.index)),
        None => Some(None),
    };
    let hops: Option<Vec<_>> = route.next_hops.iter().map(|hop| index(&hop.dev)).collect();
    let resolved = InterfaceRoute { interface: index(&route.dev)?, hops: hops?, route: route.clone() };
    Some(Routing::Route(Box::new(resolved)))
}

fn on_links<'a>(
    settings: &'a VrrpInstance,
    interfaces: &'a Interfaces,
) -> impl Iterator<Item = (&'a VirtualAddress, &'a Link)> {
    settings.all_addresses().filter_map(|vip| Some((vip, interfaces.by_name(settings.device_of(vip)?)?)))
}

/// Resolves an instance's advert interface, VIPs and routes. Returns `None` while the advert interface does
/// not exist.
fn path(settings: &VrrpInstance, source: IpAddr, interfaces: &Interfaces) -> Option<Path> {
    let own = match settings.advert_interface() {
        Some(name) => Some(interfaces.by_name(name)?),
        None => None,
    };
    let HeldResources { addresses, routing } = resources(settings, interfaces);

    let all = announcements(on_links(settings, interfaces));
    let has_untracked = settings.all_addresses().any(|address| address.no_track);
    let monitored = if has_untracked {
        announcements(on_links(settings, interfaces).filter(|(address, _)| !address.no_track))
    } else {
        all.clone()
    };

    Some(Path {
        interface: own.map(|link| link.index),
        vmac_parent: vmac_parent(settings, interfaces),
        source,
        addresses,
        routing,
        monitored,
        announcements: all,
        extra_announcements: extra_announcements(settings, interfaces),
        own_announcement: source_announcement(settings, source, own, interfaces),
    })
}

fn vmac_parent(settings: &VrrpInstance, interfaces: &Interfaces) -> Option<IfIndex> {
    if !settings.has_vmac() {
        return None;
    }
    Some(interfaces.by_name(settings.interface.as_ref()?)?.index)
}

fn announcements<'a>(vips: impl Iterator<Item = (&'a VirtualAddress, &'a Link)>) -> Arc<[Announcement]> {
    vips.filter_map(|(address, link)| announcement(link, address.prefix.address())).collect()
}

/// Returns the announcement of a unicast instance's source address on its advert interface `link`.
fn source_announcement(
    settings: &VrrpInstance,
    source: IpAddr,
    link: Option<&Link>,
    interfaces: &Interfaces,
) -> Option<Announcement> {
    let link = link?;
    if !matches!(settings.transport, Transport::Unicast(_)) {
        return None;
    }

    // A configured source address may be on another interface, or not on this host at all.
    let has_source = settings.source.is_none()
        || interfaces.has_address(link.index, source)
        || interfaces.holding(source).is_some();
    if has_source { announcement(link, source) } else { None }
}

/// Returns the `garp_extra_if` announcements: the first VIP on each VMAC that carries no adverts. With `all`,
/// other kinds of interface are included.
fn extra_announcements(settings: &VrrpInstance, interfaces: &Interfaces) -> Arc<[Announcement]> {
    let Some(extra) = settings.announce.extra else { return Arc::default() };
    let advert_interface = settings.advert_interface();
    let is_vmac = |name: &IfName| settings.own_interfaces().any(|own| own.name == *name);
    let mut seen = FxHashSet::default();
    let first_on_interface = |address| {
        let name = settings.device_of(address)?;
        let applies = advert_interface != Some(name) && (extra.all || is_vmac(name)) && seen.insert(name);
        let link = interfaces.by_name(name).filter(|_| applies)?;
        announcement(link, address.prefix.address())
    };
    settings.all_addresses().filter_map(first_on_interface).collect()
}

/// Returns the announcement of `address` on `link`; `None` if the link has no ARP or no Ethernet address.
fn announcement(link: &Link, address: IpAddr) -> Option<Announcement> {
    if link.noarp {
        return None;
    }
    Some(Announcement { interface: link.index, mac: link.mac?, address })
}
