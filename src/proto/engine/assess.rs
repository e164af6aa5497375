//! Computes an instance's priority, faults, advert interface and source address from the state of the host.

use std::net::IpAddr;
use std::sync::Arc;

use rustc_hash::FxHashSet;
use vrrpd_model::config::{Route, Rule, Transport, VirtualAddress, VrrpInstance};
use vrrpd_model::units::{IfIndex, IfName, Priority, Weight};

use super::index::Index;
use super::tracking::{Track, Tracking, Tracks};
use crate::track::{Effect, Interfaces, Link, ScriptState, effect_of_file};
use crate::vrrp::{
    AdminState, Announcement, Fault, HeldResources, InstanceConditions, InterfaceAddress, InterfaceRoute,
    Path, ReleasePath, Routing,
};

/// The state of the host that determines one instance's priority and faults.
pub(super) struct HostView<'a> {
    pub(super) interfaces: &'a Interfaces,
    pub(super) index: &'a Index,
    pub(super) tracking: &'a Tracking,
    /// The objects that the instance tracks.
    pub(super) tracks: &'a Tracks,
    /// The interface that the instance has used for adverts until now.
    pub(super) last_interface: Option<IfIndex>,
}

/// Returns an instance's priority, faults and advert interface, before its sync group, `vrrp_takeover` block
/// and administrative state are taken into account.
pub(super) fn assess(
    settings: &VrrpInstance,
    has_socket_failed: bool,
    facts: &HostView<'_>,
) -> InstanceConditions {
    let mut assessment = Assessment { faults: Vec::new(), weights: 0, waiting: false };
    let own = settings.interface.as_ref().map(|name| (name, facts.interfaces.by_name(name)));
    if let Some((name, link)) = own {
        assessment.own_interface(settings, name, link);
    }
    if let Some(own) = &settings.own_interface {
        assessment.upper_interface(settings, &own.name, facts.interfaces.by_name(&own.name));
    }
    if let Some(vrf) = &settings.vrf {
        assessment.require_interface(vrf, facts);
    }
    for name in tracked_devices(settings) {
        assessment.require_interface(name, facts);
    }
    for tracked in &settings.track_interfaces {
        let up = facts.interfaces.by_name(&tracked.name).is_some_and(|link| link.up);
        let fault = || Fault::InterfaceDown(tracked.name.clone());
        assessment.apply_weight(up, tracked.weight, tracked.reverse, fault);
    }
    for script in &facts.tracks.scripts {
        assessment.script(script, facts.tracking.verdict(script.key));
    }
    for file in &facts.tracks.files {
        match effect_of_file(facts.tracking.file_value(&file.key), file.weight, file.reverse) {
            Effect::Fault => assessment.faults.push(Fault::File(file.name.clone())),
            Effect::Adds(weight) => assessment.weights += weight,
        }
    }
    for process in &facts.tracks.processes {
        let met = facts.tracking.quorums()[process.key].is_met();
        let fault = || Fault::Process(process.name.clone());
        assessment.apply_weight(met, process.weight, process.reverse, fault);
    }
    for session in &settings.track_bfds {
        let up = facts.tracking.is_session_up(&session.name);
        let fault = || Fault::Bfd { name: session.name.clone(), up };
        assessment.apply_weight(up, session.weight, session.reverse, fault);
    }
    let source = source(settings, own.and_then(|(_, link)| link), facts);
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
        assessment.faults.push(Fault::Deaf);
    }
    InstanceConditions {
        path: source.and_then(|source| path(settings, source, facts.interfaces)),
        priority: assessment.priority(settings.priority),
        faults: assessment.faults,
        defers_fault: false,
        abstains: false,
        waiting: assessment.waiting,
        admin_state: AdminState::Ordinary,
        release_path: release_path(settings, facts),
    }
}

/// Returns the interface for a final priority 0 advert, whatever else has failed. The interface used so far
/// is preferred, even if it was renamed; otherwise a configured interface is used. The parent of a deleted
/// VMAC still works.
fn release_path(settings: &VrrpInstance, facts: &HostView<'_>) -> Option<ReleasePath> {
    let named = [settings.advert_interface(), settings.interface.as_ref()];
    if named == [None, None] {
        return Some(ReleasePath { interface: None });
    }
    let before = facts.last_interface.and_then(|index| facts.interfaces.by_index(index));
    let named = named.into_iter().flatten().filter_map(|name| facts.interfaces.by_name(name));
    let open = before.into_iter().chain(named).find(|link| link.up)?;
    Some(ReleasePath { interface: Some(open.index) })
}

/// Returns the `dev` interfaces of addresses, routes and rules without `no_track`. The interfaces of next
/// hops are not tracked, because the route continues over the other hops.
fn tracked_devices(settings: &VrrpInstance) -> impl Iterator<Item = &IfName> {
    let addresses = settings.all_addresses().filter(|address| !address.no_track);
    let routes = settings.routes.iter().filter(|route| !route.no_track);
    let rules = settings.rules.iter().filter(|rule| !rule.no_track);
    let devices = addresses.filter_map(|address| settings.device_of(address));
    let devices = devices.chain(routes.filter_map(|route| route.dev.as_ref()));
    let devices = devices.chain(rules.flat_map(|rule| rule.incoming.iter().chain(&rule.outgoing)));
    let own = settings.own_interface.as_ref().map(|own| &own.name);
    let is_own = move |dev: &&IfName| settings.interface.as_ref() == Some(dev) || own == Some(dev);
    devices.filter(move |dev| !is_own(dev))
}

/// Returns the priority adjustment of a tracked object. A positive weight applies while the object is healthy
/// and a negative one while it has failed; `reverse` inverts the sign.
pub(super) fn priority_adjustment(is_healthy: bool, weight: Weight, reverse: bool) -> i64 {
    let weight = i64::from(weight.get());
    let applies = if weight > 0 { is_healthy } else { !is_healthy };
    match (applies, reverse) {
        (false, _) => 0,
        (true, false) => weight,
        (true, true) => -weight,
    }
}

struct Assessment {
    faults: Vec<Fault>,
    weights: i64,
    waiting: bool,
}

impl Assessment {
    fn own_interface(&mut self, settings: &VrrpInstance, name: &IfName, link: Option<&Link>) {
        let Some(link) = link else {
            self.faults.push(Fault::InterfaceMissing(name.clone()));
            return;
        };
        if !link.up && !settings.dont_track_primary {
            self.faults.push(Fault::InterfaceDown(name.clone()));
        }
        if !link.multicast && matches!(settings.transport, Transport::Multicast { .. }) {
            self.faults.push(Fault::NoMulticast(name.clone()));
        }
    }

    /// Checks the instance's VMAC or ipvlan interface. It adds no fault if it is down only because its parent
    /// is.
    fn upper_interface(&mut self, settings: &VrrpInstance, name: &IfName, link: Option<&Link>) {
        match link {
            None => self.faults.push(Fault::InterfaceMissing(name.clone())),
            Some(link) if link.up || settings.dont_track_primary || !self.faults.is_empty() => {}
            Some(_) => self.faults.push(Fault::InterfaceDown(name.clone())),
        }
    }

    fn require_interface(&mut self, name: &IfName, facts: &HostView<'_>) {
        let fault = match facts.interfaces.by_name(name) {
            None => Fault::InterfaceMissing(name.clone()),
            Some(link) if !link.up => Fault::InterfaceDown(name.clone()),
            Some(_) => return,
        };
        if !self.faults.contains(&fault) {
            self.faults.push(fault);
        }
    }

    fn script(&mut self, script: &Track<usize>, verdict: ScriptState) {
        let fault = || Fault::Script(script.name.clone());
        match verdict {
            ScriptState::Up => self.apply_weight(true, script.weight, script.reverse, fault),
            ScriptState::Down => self.apply_weight(false, script.weight, script.reverse, fault),
            ScriptState::Unknown => self.waiting |= script.weight.is_fault(),
            ScriptState::Unproven => {}
        }
    }

    /// Applies the weight of a tracked object. With weight 0 its failure is a fault, or its success if
    /// `reverse` is set.
    fn apply_weight(&mut self, is_healthy: bool, weight: Weight, reverse: bool, fault: impl Fn() -> Fault) {
        if weight.is_fault() {
            if is_healthy == reverse {
                self.faults.push(fault());
            }
        } else {
            self.weights += priority_adjustment(is_healthy, weight, reverse);
        }
    }

    /// Returns the effective priority. Tracked objects do not change the priority of an address owner.
    fn priority(&self, configured: Priority) -> Priority {
        if configured.is_owner() {
            configured
        } else {
            Priority::clamped(i64::from(configured.get()) + self.weights)
        }
    }
}

fn source(settings: &VrrpInstance, link: Option<&Link>, facts: &HostView<'_>) -> Option<IpAddr> {
    match settings.source {
        Some(source) if settings.track_source => facts.interfaces.holding(source).map(|_| source),
        Some(source) => Some(source),
        None => {
            let is_virtual = |address: IpAddr| facts.index.is_vip(address);
            facts.interfaces.source(link?.index, settings.family, is_virtual)
        }
    }
}

/// Returns the VIPs, routes and rules that an instance would hold on the existing interfaces.
pub(super) fn resources(settings: &VrrpInstance, interfaces: &Interfaces) -> HeldResources {
    let place = |(address, link): (&VirtualAddress, &Link)| InterfaceAddress {
        interface: link.index,
        address: address.clone(),
    };
    HeldResources {
        addresses: on_links(settings, interfaces).map(place).collect(),
        routing: routing(&settings.routes, &settings.rules, interfaces),
    }
}

/// Returns the routes whose interfaces exist, followed by the rules, which may name missing interfaces.
pub(super) fn routing(routes: &[Route], rules: &[Rule], interfaces: &Interfaces) -> Arc<[Routing]> {
    if routes.is_empty() && rules.is_empty() {
        // An empty `Arc` slice does not allocate.
        return Arc::default();
    }
    let rules = rules.iter().map(|rule| Routing::Rule(Box::new(rule.clone())));
    routes.iter().filter_map(|route| placed_route(route, interfaces)).chain(rules).collect()
}

fn placed_route(route: &Route, interfaces: &Interfaces) -> Option<Routing> {
    // `Some(None)` if no interface is named, `None` if the named interface does not exist.
    let index = |dev: &Option<IfName>| match dev {
        Some(name) => interfaces.by_name(name).map(|link| Some(link.index)),
        None => Some(None),
    };
    let hops: Option<Vec<_>> = route.next_hops.iter().map(|hop| index(&hop.dev)).collect();
    let placed = InterfaceRoute { interface: index(&route.dev)?, hops: hops?, route: route.clone() };
    Some(Routing::Route(Box::new(placed)))
}

fn on_links<'a>(
    settings: &'a VrrpInstance,
    interfaces: &'a Interfaces,
) -> impl Iterator<Item = (&'a VirtualAddress, &'a Link)> {
    settings.all_addresses().filter_map(move |address| {
        let link = interfaces.by_name(settings.device_of(address)?)?;
        Some((address, link))
    })
}

/// Resolves an instance's advert interface, VIPs and routes. Returns `None` while the advert interface does
/// not exist.
fn path(settings: &VrrpInstance, source: IpAddr, interfaces: &Interfaces) -> Option<Path> {
    let own = match settings.advert_interface() {
        Some(name) => Some(interfaces.by_name(name)?),
        None => None,
    };
    let HeldResources { addresses, routing } = resources(settings, interfaces);
    let announcements = |include_untracked: bool| -> Arc<[Announcement]> {
        on_links(settings, interfaces)
            .filter(|(address, _)| include_untracked || !address.no_track)
            .filter_map(|(address, link)| announcement(link, address.prefix.address()))
            .collect()
    };
    let all = announcements(true);
    let has_untracked = settings.all_addresses().any(|address| address.no_track);
    // A configured source address may be on another interface, or not on this host at all.
    let has_source = |link: &&Link| {
        settings.source.is_none()
            || interfaces.has_address(link.index, source)
            || interfaces.holding(source).is_some()
    };
    let is_unicast = matches!(settings.transport, Transport::Unicast(_));
    Some(Path {
        interface: own.map(|link| link.index),
        source,
        addresses,
        routing,
        defended: if has_untracked { announcements(false) } else { all.clone() },
        announcements: all,
        extra_announcements: extra_announcements(settings, interfaces),
        own_announcement: own
            .filter(|link| is_unicast && has_source(link))
            .and_then(|link| announcement(link, source)),
    })
}

/// Returns the `garp_extra_if` announcements: the first VIP on each VMAC that carries no adverts. With `all`,
/// other kinds of interface are included.
fn extra_announcements(settings: &VrrpInstance, interfaces: &Interfaces) -> Arc<[Announcement]> {
    let Some(extra) = settings.announce.extra else { return Arc::default() };
    let advert_interface = settings.advert_interface();
    let is_vmac = |name: &IfName| settings.own_interfaces().any(|own| own.name == *name);
    let mut seen = FxHashSet::default();
    let first_there = |address| {
        let name = settings.device_of(address)?;
        let applies = advert_interface != Some(name) && (extra.all || is_vmac(name)) && seen.insert(name);
        let link = interfaces.by_name(name).filter(|_| applies)?;
        announcement(link, address.prefix.address())
    };
    settings.all_addresses().filter_map(first_there).collect()
}

/// Returns the announcement of `address` on `link`; `None` if the link has no ARP or no Ethernet address.
fn announcement(link: &Link, address: IpAddr) -> Option<Announcement> {
    if link.noarp {
        return None;
    }
    Some(Announcement { interface: link.index, mac: link.mac?, address })
}
