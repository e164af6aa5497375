//! Parses the entries of `virtual_routes` and `static_routes`, which use the syntax of `ip route`, including
//! `nexthop`.

use std::net::IpAddr;

use vrrpd_host::Kind;
use vrrpd_model::config::{NextHop, Placing, Prefix, Route, RouteKind, RouteTable};
use vrrpd_model::units::{Family, IfName};

use super::encap::encap;
use super::iproute::{PROTOCOLS, SCOPES, TABLES, TOS, c_number, named, named_byte, realms};
use super::line::{Line, LineResult, Rejected, Words, address, expected, number};
use super::route_metric::{metric, parse_u32};
use crate::draft::{Draft, InstanceDraft, Located};
use crate::problem_kind::ProblemKind;
use crate::text::{Position, Word};

/// The destination prefix of `default` in each family.
const DEFAULT4: Prefix = Prefix::whole(Family::V4.unspecified());
const DEFAULT6: Prefix = Prefix::whole(Family::V6.unspecified());

/// The warning for a tracked route or rule whose `protocol` is not keepalived's.
pub(super) const FOREIGN_PROTOCOL: &str = "entries can be tracked only with protocol 18, which is used instead; add \
                                           `no_track` to keep another protocol";

/// A route that is being parsed.
struct RouteLine {
    model: Route,
    family: RouteFamily,
    destination: bool,
    /// Whether the route's destination is `default` or a synonym. Its address family then follows from other options.
    is_default: bool,
    /// The gateway after `or`, the deprecated syntax for a second next hop.
    second_gateway: Option<IpAddr>,
    /// Position of the route's `protocol` argument, if it is not keepalived's routing protocol ID (18).
    foreign_protocol: Option<Position>,
    track_group: Option<Located<String>>,
}

/// Parses an entry of `virtual_routes`.
pub(super) fn virtual_route(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let (route, _) = route(line, false)?;
    draft.routes.push(route);
    Ok(())
}

/// Parses an entry of `static_routes`, which may name a `track_group`.
pub(super) fn static_route(draft: &mut Draft, line: &mut Line<'_, '_>) -> LineResult {
    let (route, group) = route(line, true)?;
    draft.statics.add_to_track_group(group, route.dev.as_ref());
    draft.statics.routes.push(route);
    Ok(())
}

fn route(line: &mut Line<'_, '_>, of_static: bool) -> Result<(Route, Option<Located<String>>), Rejected> {
    let mut route = RouteLine {
        model: Route::plain(DEFAULT4),
        family: RouteFamily::default(),
        destination: false,
        is_default: false,
        second_gateway: None,
        foreign_protocol: None,
        track_group: None,
    };
    let mut words = Words::new(line.all());
    while let Some(word) = words.next() {
        if &**word == "nexthop" {
            if route.second_gateway.is_some() {
                return Err(expected(word, "either `nexthop` or `or`, not both"));
            }
            next_hops(&mut route.model.next_hops, &mut route.family, &mut words, line)?;
            break;
        }
        match &**word {
            "track_group" if of_static => track_group(&mut route.track_group, word, &mut words, line)?,
            _ => route.option(word, &mut words, line)?,
        }
    }
    route.finish(line)
}

impl RouteLine {
    fn finish(mut self, line: &mut Line<'_, '_>) -> Result<(Route, Option<Located<String>>), Rejected> {
        if !self.destination {
            return Err(line.missing("a destination"));
        }
        if self.is_default && self.family.known() == Some(Family::V6) {
            self.model.destination = DEFAULT6;
        }
        if let Some(position) = self.foreign_protocol.filter(|_| !self.model.no_track) {
            line.adjusted_with_warning(position, FOREIGN_PROTOCOL);
            self.model.protocol = Route::KEEPALIVED;
        }
        if let Some(second) = self.second_gateway {
            // Like keepalived, turn both gateways into next hops.
            let first = NextHop { gateway: self.model.gateway.take(), ..NextHop::default() };
            self.model.next_hops = vec![first, NextHop { gateway: Some(second), ..NextHop::default() }];
        }
        match &self.track_group {
            Some(group) if self.model.dev.is_none() => {
                Err(without_interface(group.position, "an entry with `dev`"))
            }
            _ => Ok((self.model, self.track_group)),
        }
    }

    fn option(&mut self, word: &Word, words: &mut Words<'_>, line: &mut Line<'_, '_>) -> LineResult {
        match &**word {
            "inet" | "inet6" => {
                self.family.require(if &**word == "inet" { Family::V4 } else { Family::V6 }, word)?;
                // keepalived ignores the word after this option.
                words.next();
            }
            "to" => self.destination(words.value(word)?, line)?,
            "src" => self.model.source = Some(self.family.address(words.value(word)?)?),
            "as" => {
                if &**words.value(word)? == "to" {
                    words.next();
                }
                line.adjusted(word.position, "entries support `as` only for MPLS; the option is ignored");
            }
            "via" => self.model.gateway = Some(self.family.gateway(word, words)?),
            "gw" => {
                let problem = ProblemKind::Deprecated { keyword: "gw", what: "use `via`" };
                line.report(word.position, problem);
                self.model.gateway = Some(self.family.gateway(word, words)?);
            }
            "or" => self.second_gateway(word, words, line)?,
            "from" => self.source(words.value(word)?, line)?,
            "dev" | "oif" => self.model.dev = Some(line.interface(words.value(word)?)?),
            "vrf" => self.model.table = RouteTable::Vrf(vrf(words.value(word)?, line)?),
            "tos" | "dsfield" => self.model.tos = named_byte(words.value(word)?, &TOS, line)?,
            "table" => self.model.table = RouteTable::Number(named(words.value(word)?, &TABLES, line)?),
            "scope" => self.model.scope = Some(named_byte(words.value(word)?, &SCOPES, line)?),
            "protocol" => {
                let value = words.value(word)?;
                self.model.protocol = named_byte(value, &PROTOCOLS, line)?;
                let own = self.model.protocol == Route::KEEPALIVED;
                self.foreign_protocol = (!own).then_some(value.position);
            }
            "metric" | "priority" | "preference" => self.model.metric = Some(parse_u32(words.value(word)?)?),
            "onlink" => self.model.onlink = true,
            "add" => self.model.placing = Placing::Add,
            "append" => self.model.placing = Placing::Append,
            "prepend" => self.model.placing = Placing::Prepend,
            "no_track" => self.model.no_track = true,
            "encap" => self.model.encap = Some(encap(words, line)?),
            "expires" => {
                self.model.expires = Some(parse_u32(words.value(word)?)?);
                self.family.require(Family::V6, word)?;
            }
            "realms" => {
                let value = words.value(word)?;
                self.family.require(Family::V4, word)?;
                self.model.realms = Some(realms(value, line)?);
            }
            "pref" => {
                let value = words.value(word)?;
                self.family.require(Family::V6, word)?;
                self.model.preference = Some(preference(value)?);
            }
            "ttl-propagate" => self.ttl_propagate(words.value(word)?, line),
            _ => return self.other(word, words, line),
        }
        Ok(())
    }

    /// Parses a route argument that is a metric, a route type with its destination, or a plain destination.
    fn other(&mut self, word: &Word, words: &mut Words<'_>, line: &mut Line<'_, '_>) -> LineResult {
        if metric(&mut self.model, word, words, line)? {
            return Ok(());
        }
        let Some(kind) = kind(word) else { return self.destination(word, line) };
        self.model.kind = kind;
        let destination = words.value(word)?;
        self.destination(destination, line)
    }

    /// Parses a route's destination. `default`, `any` and `all` are rejected after an option that has already
    /// fixed the address family.
    fn destination(&mut self, word: &Word, line: &mut Line<'_, '_>) -> LineResult {
        match (&**word, self.family.known()) {
            ("default" | "any" | "all", Some(_)) => return Err(mixed(word)),
            ("default" | "any" | "all", None) => self.is_default = true,
            ("default6", _) => {
                self.family.require(Family::V6, word)?;
                self.is_default = true;
                line.warn(word.position, "destination `default6` is deprecated; use `::/0`");
            }
            _ => {
                let (prefix, _) = super::address::prefix(word, line)?;
                self.family.require(prefix.family(), word)?;
                self.model.destination = prefix;
                self.is_default = false;
            }
        }
        self.destination = true;
        Ok(())
    }

    fn second_gateway(&mut self, word: &Word, words: &mut Words<'_>, line: &mut Line<'_, '_>) -> LineResult {
        let problem = ProblemKind::Deprecated { keyword: "or", what: "use `nexthop`" };
        line.report(word.position, problem);
        let value = words.value(word)?;
        if self.second_gateway.is_some() {
            return Err(Rejected::repeated(word.position, "or"));
        }
        self.second_gateway = Some(self.family.address(value)?);
        Ok(())
    }

    /// Parses the source prefix of `from`, which only IPv6 supports.
    fn source(&mut self, word: &Word, line: &mut Line<'_, '_>) -> LineResult {
        let (prefix, _) = super::address::prefix(word, line)?;
        if prefix.family() == Family::V4 {
            return Err(expected(word, "an IPv6 source prefix"));
        }
        self.model.from = Some(prefix);
        self.family.require(Family::V6, word)
    }

    fn ttl_propagate(&mut self, word: &Word, line: &mut Line<'_, '_>) {
        match &**word {
            "enabled" => self.model.ttl_propagate = Some(true),
            "disabled" => self.model.ttl_propagate = Some(false),
            _ => line.reject(expected(word, "enabled or disabled")),
        }
    }
}

/// Parses a route type, by name or number.
fn kind(word: &str) -> Option<RouteKind> {
    Some(RouteKind(match word {
        "unicast" => 1,
        "local" => 2,
        "broadcast" | "brd" => 3,
        "anycast" => 4,
        "multicast" => 5,
        "blackhole" => 6,
        "unreachable" => 7,
        "prohibit" => 8,
        "throw" => 9,
        "nat" => 10,
        "xresolve" => 11,
        _ => return c_number(word).and_then(|number| u8::try_from(number).ok()).map(RouteKind),
    }))
}

/// Parses a router preference into its RFC 4191 encoding.
fn preference(word: &Word) -> Result<u8, Rejected> {
    match &**word {
        "low" => Ok(3),
        "medium" => Ok(0),
        "high" => Ok(1),
        _ => number(word, 0, 255),
    }
}

/// Parses a VRF name. A missing VRF, or an interface of another type, only drops the route.
fn vrf(word: &Word, line: &mut Line<'_, '_>) -> Result<IfName, Rejected> {
    let name = IfName::new(word).ok_or_else(|| expected(word, "the name of a VRF"))?;
    let host = line.context.host;
    match host.link(&name) {
        Some(link) if link.kind == Kind::Vrf || !host.is_real() => Ok(name),
        None if line.context.accepts_vanished(&name, word.position) => Ok(name),
        _ => Err(expected(word, "an existing VRF")),
    }
}

/// Parses `track_group NAME` in a static entry. The group must already be defined.
pub(super) fn track_group(
    known: &mut Option<Located<String>>,
    word: &Word,
    words: &mut Words<'_>,
    line: &Line<'_, '_>,
) -> LineResult {
    if known.is_some() {
        return Err(Rejected::repeated(word.position, "track_group"));
    }
    let name = words.value(word)?;
    *known = Some(Located::new(name.to_string(), word.position));
    super::track_group::defined(name, line)
}

/// Creates the error for a `track_group` on an entry without an interface.
pub(super) fn without_interface(position: Position, what: &'static str) -> Rejected {
    Rejected { position, problem: ProblemKind::Incomplete { keyword: "track_group".to_owned(), what } }
}

/// The address family of a route or rule, set by the first argument that implies one.
#[derive(Default)]
pub(super) struct RouteFamily(Option<Family>);

impl RouteFamily {
    pub(super) fn known(&self) -> Option<Family> {
        self.0
    }

    /// Sets the route's family, or rejects `word` if the route already has the other one.
    pub(super) fn require(&mut self, family: Family, word: &Word) -> LineResult {
        if *self.0.get_or_insert(family) == family { Ok(()) } else { Err(mixed(word)) }
    }

    /// Parses a gateway: `[inet|inet6] ADDRESS`.
    pub(super) fn gateway(&mut self, word: &Word, words: &mut Words<'_>) -> Result<IpAddr, Rejected> {
        let mut value = words.value(word)?;
        let family = match &**value {
            "inet" => Some(Family::V4),
            "inet6" => Some(Family::V6),
            _ => None,
        };
        if let Some(family) = family {
            value = words.value(value)?;
            self.require(family, value)?;
        }
        self.address(value)
    }

    /// Parses an address, which must have the route's family.
    fn address(&mut self, word: &Word) -> Result<IpAddr, Rejected> {
        let address = address(word)?;
        self.require(Family::of(address), word)?;
        Ok(address)
    }
}

/// Creates the error for an argument whose address family differs from that of the arguments before it.
pub(super) fn mixed(word: &Word) -> Rejected {
    expected(word, "the same address family as the rest of the line")
}

/// Parses `nexthop ...` to the end of the line. An error drops that next hop and the following ones, but not
/// the route.
fn next_hops(
    hops: &mut Vec<NextHop>,
    family: &mut RouteFamily,
    words: &mut Words<'_>,
    line: &mut Line<'_, '_>,
) -> LineResult {
    loop {
        match next_hop(family, words, line) {
            Ok(hop) => hops.push(hop),
            Err(rejected) => {
                // A missing argument is fatal in keepalived. Any other error only ends the line.
                line.reject(rejected);
                return Ok(());
            }
        }
        match words.next() {
            None => return Ok(()),
            Some(word) if &**word == "nexthop" => {}
            Some(word) => return Err(line.surplus(word)),
        }
    }
}

fn next_hop(
    family: &mut RouteFamily,
    words: &mut Words<'_>,
    line: &mut Line<'_, '_>,
) -> Result<NextHop, Rejected> {
    let mut hop = NextHop::default();
    while let Some(word) = words.next_if(is_hop_option) {
        match &**word {
            "via" => hop.gateway = Some(family.gateway(word, words)?),
            "dev" => hop.dev = Some(line.interface(words.value(word)?)?),
            "weight" => {
                let weight: u16 = number(words.value(word)?, 1, 256)?;
                hop.weight = u8::try_from(weight - 1).unwrap_or(u8::MAX);
            }
            "onlink" => hop.onlink = true,
            "encap" => hop.encap = Some(encap(words, line)?),
            "realms" => {
                let value = words.value(word)?;
                family.require(Family::V4, word)?;
                hop.realms = Some(realms(value, line)?);
            }
            _ => return Err(expected(word, "a supported option (`as` is not supported)")),
        }
    }
    Ok(hop)
}

fn is_hop_option(word: &str) -> bool {
    matches!(word, "via" | "dev" | "weight" | "onlink" | "encap" | "realms" | "as")
}
