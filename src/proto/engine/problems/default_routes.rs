//! Finds the default routes that this host has lost.
//!
//! The kernel deletes the routes of an interface that is set down, and does not restore them. The node then holds its VIPs
//! and answers on the LAN, but no client behind a router gets a reply.

use std::collections::{BTreeMap, HashSet};
use std::net::IpAddr;

use vrrpd_model::config::{Route, RouteTable, VrrpInstance};
use vrrpd_model::text::quote;
use vrrpd_model::units::{Family, IfIndex, IfName, Instant};

use crate::engine::view::EngineView;
use crate::health::{Code, ObjectKind, Problem, Severity};
use crate::vrrp::{Instance, State};

/// A default route in the main routing table that vrrpd has not added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DefaultRoute {
    pub family: Family,
    /// `None` for a multipath route.
    pub interface: Option<IfIndex>,
    pub gateway: Option<IpAddr>,
}

/// The last default route that the host has had in each address family.
#[derive(Debug, Default)]
pub struct DefaultRouteMemory(BTreeMap<Family, KnownRoute>);

#[derive(Debug)]
struct KnownRoute {
    interface: Option<IfName>,
    gateway: Option<IpAddr>,
    /// The instances with a notify script or service that were MASTER whenever the route appeared. One of them may add
    /// the route as a virtual one, so it is expected only while they all are MASTER.
    possible_owners: HashSet<String>,
    missing_since: Option<Instant>,
}

impl DefaultRouteMemory {
    /// Records that the host has `route` now.
    pub fn record(&mut self, view: EngineView<'_>, route: DefaultRoute) {
        let acting = view.model.instances_that_act_on_master();
        let mut possible_owners = HashSet::new();
        for instance in instances(view).filter(|instance| instance.is_master()) {
            let name = &instance.settings().name;
            let was_owner =
                self.0.get(&route.family).is_none_or(|known| known.possible_owners.contains(name));
            if was_owner && acting.contains(name) {
                possible_owners.insert(name.clone());
            }
        }

        let link = route.interface.and_then(|index| view.interfaces().by_index(index));
        let interface = link.map(|link| link.name.clone());
        let known = KnownRoute { interface, gateway: route.gateway, possible_owners, missing_since: None };
        self.0.insert(route.family, known);
    }

    /// Returns a problem for each lost route that an instance needs. `is_missing` looks up whether the host has no
    /// default route in a family.
    pub fn problems(
        &mut self,
        view: EngineView<'_>,
        now: Instant,
        is_missing: impl Fn(Family) -> bool,
    ) -> Vec<Problem> {
        let mut problems = Vec::new();
        for (&family, known) in &mut self.0 {
            if !is_missing(family) {
                known.missing_since = None;
                continue;
            }

            let since = *known.missing_since.get_or_insert(now);
            if !known.is_virtual(view, family) {
                problems.extend(known.problem(view, family, since));
            }
        }
        problems
    }
}

impl KnownRoute {
    /// Whether the route comes and goes with the state of an instance.
    fn is_virtual(&self, view: EngineView<'_>, family: Family) -> bool {
        instances(view).any(|instance| {
            let settings = instance.settings();
            let is_former_owner = !instance.is_master() && self.possible_owners.contains(&settings.name);
            is_former_owner || settings.routes.iter().any(|route| is_main_default(route, family))
        })
    }

    fn problem(&self, view: EngineView<'_>, family: Family, since: Instant) -> Option<Problem> {
        // An instance in FAULT already reports an interface that is still down.
        let is_down = self
            .interface
            .as_ref()
            .is_some_and(|name| view.interfaces().by_name(name).is_none_or(|link| !link.up));
        let mut affected = Vec::new();
        let mut severity = Severity::Warning;
        for instance in instances(view) {
            let settings = instance.settings();
            if !uses_main_table(view, settings, family) || is_down && instance.state() == State::Fault {
                continue;
            }
            affected.push(&settings.name);
            // The VIPs on another interface may have only local clients.
            if instance.is_master() && settings.interface == self.interface {
                severity = Severity::Critical;
            }
        }
        if affected.is_empty() {
            return None;
        }

        let via = self.gateway.map(|gateway| format!(" via {gateway}")).unwrap_or_default();
        let on = self.interface.as_ref().map(|name| format!(" on {name}")).unwrap_or_default();
        let cause = format!(
            "The {family} default route{via}{on} is gone, so this node cannot answer clients behind a router"
        );
        let mut problem = Problem::new(Code::DefaultRouteLost, ObjectKind::Route, family, since, cause);
        if let Some(command) = self.command(family) {
            problem = problem.with_remedy(&format!("Run `{command}`. {}", Code::DefaultRouteLost.remedy()));
        }
        Some(problem.with_severity(severity).affecting(affected))
    }

    /// Returns the command that adds the route again.
    fn command(&self, family: Family) -> Option<String> {
        let interface = quote(self.interface.as_ref()?.as_str())?;
        let option = if family == Family::V6 { " -6" } else { "" };
        let gateway = self.gateway.filter(|gateway| Family::of(*gateway) == family)?;
        Some(format!("ip{option} route add default via {gateway} dev {interface}"))
    }
}

fn instances(view: EngineView<'_>) -> impl Iterator<Item = &Instance> {
    view.instances.slots().map(move |slot| &view.instances[slot])
}

fn is_main_default(route: &Route, family: Family) -> bool {
    let is_main = matches!(route.table, RouteTable::Number(0 | Route::MAIN));
    is_main && route.family() == family && route.destination.length() == 0
}

/// Whether an instance has a VIP of `family`, and is in no VRF.
fn uses_main_table(view: EngineView<'_>, settings: &VrrpInstance, family: Family) -> bool {
    let link = settings.interface.as_ref().and_then(|name| view.interfaces().by_name(name));
    let is_in_vrf = settings.vrf.is_some() || link.is_some_and(|link| link.vrf.is_some());
    !is_in_vrf && settings.all_addresses().any(|vip| vip.prefix.family() == family)
}
