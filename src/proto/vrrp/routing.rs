//! Routes and rules with their interface names resolved to indexes, ready for the kernel.

use std::fmt;

use vrrpd_model::config::{Route, Rule};
use vrrpd_model::units::IfIndex;

/// A virtual or static route or routing rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Routing {
    /// A line of `virtual_routes` or `static_routes`.
    Route(Box<InterfaceRoute>),
    /// A line of `virtual_rules` or `static_rules`. The kernel refers to a rule's interfaces by name.
    Rule(Box<Rule>),
}

impl Routing {
    /// Whether this is a route rather than a rule.
    pub fn is_route(&self) -> bool {
        matches!(self, Self::Route(_))
    }

    /// Whether vrrpd reacts when another program deletes this route or rule; false with `no_track`.
    pub fn is_tracked(&self) -> bool {
        match self {
            Self::Route(placed) => !placed.route.no_track,
            Self::Rule(rule) => !rule.no_track,
        }
    }

    /// Whether the kernel may have dropped this route while `interface` was down: it uses that interface, or
    /// names none. Always false for a rule.
    pub fn may_depend_on(&self, interface: IfIndex) -> bool {
        match self {
            Self::Route(placed) => {
                let named = [placed.interface].into_iter().chain(placed.hops.iter().copied());
                let mut named = named.flatten().peekable();
                named.peek().is_none() || named.any(|index| index == interface)
            }
            Self::Rule(_) => false,
        }
    }
}

impl fmt::Display for Routing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Route(placed) => placed.route.fmt(f),
            Self::Rule(rule) => rule.fmt(f),
        }
    }
}

/// A route with the indexes of the interfaces that it names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InterfaceRoute {
    /// The route with its options.
    pub route: Route,
    /// The index of the route's `dev`.
    pub interface: Option<IfIndex>,
    /// The interface index of each next hop.
    pub hops: Vec<Option<IfIndex>>,
}
