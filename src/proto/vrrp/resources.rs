//! Addresses, routes and rules with their interface names resolved to indexes, ready for the kernel.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use vrrpd_model::config::{Route, Rule, VirtualAddress};
use vrrpd_model::units::IfIndex;

/// The addresses, routes and rules of an instance, or the static ones, on the interfaces that exist.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HeldResources {
    pub addresses: Arc<[InterfaceAddress]>,
    /// The routes, followed by the rules.
    pub routing: Arc<[Routing]>,
}

impl HeldResources {
    pub(crate) fn is_empty(&self) -> bool {
        self.addresses.is_empty() && self.routing.is_empty()
    }

    /// Returns the addresses, routes and rules that are not in `other`.
    pub(crate) fn without(&self, other: &Self) -> Self {
        let addresses = without(&self.addresses, &other.addresses);
        Self { addresses, routing: without(&self.routing, &other.routing) }
    }
}

/// Returns the elements of `all` that are not in `others`.
pub(super) fn without<T: Clone + PartialEq>(all: &[T], others: &[T]) -> Arc<[T]> {
    // Usually nothing has changed, and the search below takes quadratic time.
    if all == others {
        return Arc::default();
    }
    all.iter().filter(|item| !others.contains(item)).cloned().collect()
}

/// A VIP or static address, with the interface to which it is assigned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InterfaceAddress {
    pub interface: IfIndex,
    pub address: VirtualAddress,
}

impl InterfaceAddress {
    /// Returns the interface index and the IP address, without prefix length and options.
    pub fn key(&self) -> (IfIndex, IpAddr) {
        (self.interface, self.address.prefix.address())
    }
}

/// A virtual or static route or routing rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Routing {
    /// A line of `virtual_routes` or `static_routes`.
    Route(Box<InterfaceRoute>),
    /// A line of `virtual_rules` or `static_rules`. The kernel refers to a rule's interfaces by name.
    Rule(Box<Rule>),
}

impl Routing {
    pub fn is_route(&self) -> bool {
        matches!(self, Self::Route(_))
    }

    /// Whether vrrpd reacts when another program deletes this route or rule; false with `no_track`.
    pub fn is_tracked(&self) -> bool {
        match self {
            Self::Route(resolved) => !resolved.route.no_track,
            Self::Rule(rule) => !rule.no_track,
        }
    }
}

impl fmt::Display for Routing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Route(resolved) => resolved.route.fmt(f),
            Self::Rule(rule) => rule.fmt(f),
        }
    }
}

/// A route with the indexes of the interfaces that it names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InterfaceRoute {
    pub route: Route,
    /// The index of the route's `dev`.
    pub interface: Option<IfIndex>,
    /// The interface index of each next hop.
    pub hops: Vec<Option<IfIndex>>,
}
