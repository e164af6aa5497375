//! The routes and rules that vrrpd has installed, with their owners, indexed for matching against kernel
//! messages.

use std::collections::HashMap;

use netlink_packet_route::route::RouteMessage;
use vrrpd_host::netlink::RouteNetlinkMessage::{self, DelRoute, DelRule, NewRoute, NewRule};
use vrrpd_model::config::Route;
use vrrpd_proto::vrrp::{InterfaceRoute, Routing};

use super::removed_addresses::RemovedAddresses;
use crate::kernel::owners::{OwnerId, Owners};
use crate::kernel::route::{self, RouteKey};
use crate::kernel::rule::{self, RuleKey};

/// The protocols of the routes whose deletion is noticed: those of `ip route`, of network managers and of keepalived.
/// The updates of a routing daemon would overflow the socket, and each overflow requires a dump.
pub(super) const WATCHED_PROTOCOLS: [u8; 3] = [libc::RTPROT_BOOT, libc::RTPROT_STATIC, Route::KEEPALIVED];

/// The fields by which the kernel looks up a route or rule. Several may share a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Route(RouteKey),
    Rule(RuleKey),
}

/// All routes and rules that vrrpd has installed.
#[derive(Debug, Default)]
pub(super) struct Installed {
    by_key: HashMap<Key, Vec<Entry>>,
    /// The number of routes and rules recorded so far, which gives each its sequence number.
    numbered: u64,
}

/// One configured route or rule. Two entries that are written differently may be the same kernel object.
#[derive(Debug)]
struct Entry {
    /// The position of a route or rule in the order of installation. The order matters because one route may
    /// lead to the gateway of the next.
    number: u64,
    routing: Routing,
    owners: Owners,
    /// The route or rule was found in the netlink dump that is being processed.
    seen: bool,
    /// Another program has put its own route in place of this one, as an operator does to bypass a dead gateway.
    is_replaced: bool,
}

/// The result of one owner releasing a route or rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Released {
    /// Another owner still uses the identical route or rule.
    Stays,
    /// The route or rule was installed and has no owner left.
    Free,
    /// The route or rule was not installed by vrrpd.
    Unknown,
}

impl Installed {
    /// Records that a route or rule is installed for `owner`.
    pub(super) fn insert(&mut self, key: Key, routing: &Routing, owner: OwnerId) {
        let entries = self.by_key.entry(key).or_default();
        let index = entries.iter().position(|entry| entry.routing == *routing).unwrap_or(entries.len());
        if index == entries.len() {
            self.numbered += 1;
            let (number, routing, owners) = (self.numbered, routing.clone(), Owners::default());
            entries.push(Entry { number, routing, owners, seen: false, is_replaced: false });
        }
        entries[index].is_replaced = false;
        entries[index].owners.insert(owner);
    }

    /// Releases a route or rule for `owner`.
    pub(super) fn release(&mut self, key: Key, routing: &Routing, owner: OwnerId) -> Released {
        let Some(entries) = self.by_key.get_mut(&key) else { return Released::Unknown };
        let Some(index) = entries.iter().position(|entry| entry.routing == *routing) else {
            return Released::Unknown;
        };
        entries[index].owners.remove(owner);
        if !entries[index].owners.is_empty() {
            return Released::Stays;
        }
        entries.remove(index);
        if entries.is_empty() {
            self.by_key.remove(&key);
        }
        Released::Free
    }

    /// All installed routes or rules with this lookup key.
    pub(super) fn by_key(&self, key: Key) -> impl Iterator<Item = &Routing> {
        self.by_key.get(&key).into_iter().flatten().map(|entry| &entry.routing)
    }

    /// Whether `routing` is the only route or rule with this lookup key, and `owner` its only owner.
    pub(super) fn is_sole_entry(&self, key: Key, routing: &Routing, owner: OwnerId) -> bool {
        self.by_key.get(&key).is_some_and(|entries| {
            matches!(&entries[..], [entry] if entry.routing == *routing && entry.owners.is_only(owner))
        })
    }

    /// Removes and returns all routes or rules that match a deletion reported by the kernel.
    pub(super) fn take(&mut self, message: &RouteNetlinkMessage) -> Vec<Routing> {
        let Some(key) = key_of(message) else { return Vec::new() };
        let Some(entries) = self.by_key.get_mut(&key) else { return Vec::new() };
        let is_gone = |entry: &mut Entry| describes(message, &entry.routing);
        let gone = entries.extract_if(.., is_gone).map(|entry| entry.routing).collect();
        if entries.is_empty() {
            self.by_key.remove(&key);
        }
        gone
    }

    /// Marks the routes that another program's `replacement` has displaced. Of several routes with one key, the kernel
    /// replaces only one, so `is_missing` must look each up in the given table.
    pub(super) fn mark_replaced(
        &mut self,
        replacement: &RouteMessage,
        mut is_missing: impl FnMut(&InterfaceRoute, u32) -> bool,
    ) {
        let Some(key) = route::key_of(replacement) else { return };
        for entry in self.by_key.get_mut(&Key::Route(key)).into_iter().flatten() {
            if let Routing::Route(placed) = &entry.routing {
                entry.is_replaced = is_missing(placed, key.table());
            }
        }
    }

    /// Whether another program has replaced this route.
    pub(super) fn is_replaced(&self, key: Key, routing: &Routing) -> bool {
        self.by_key
            .get(&key)
            .into_iter()
            .flatten()
            .any(|entry| entry.is_replaced && entry.routing == *routing)
    }

    /// Marks the installed routes or rules that match a message of a netlink dump as seen.
    pub(super) fn mark_seen(&mut self, message: &RouteNetlinkMessage) {
        let Some(entries) = key_of(message).and_then(|key| self.by_key.get_mut(&key)) else { return };
        for entry in entries.iter_mut().filter(|entry| describes(message, &entry.routing)) {
            entry.seen = true;
        }
    }

    /// Removes and returns the installed routes and rules that the last dump lacked. The dump covers all
    /// rules, but only the routes with keepalived's protocol.
    pub(super) fn take_unseen(&mut self) -> Vec<Routing> {
        let is_read = |routing: &Routing| match routing {
            Routing::Route(placed) => placed.route.protocol == Route::KEEPALIVED,
            Routing::Rule(_) => true,
        };
        let mut gone = Vec::new();
        self.by_key.retain(|_, entries| {
            gone.extend(
                entries.extract_if(.., |entry| !entry.seen && !entry.is_replaced && is_read(&entry.routing)),
            );
            for entry in entries.iter_mut() {
                entry.seen = false;
            }
            !entries.is_empty()
        });
        gone.into_iter().map(|entry| entry.routing).collect()
    }

    /// Returns the routes that the kernel may have dropped, once per owner and in installation order. A route that is not
    /// watched is left out, because an operator may have deleted it.
    pub(super) fn routes_affected_by(&self, removed: &RemovedAddresses) -> Vec<(OwnerId, Routing)> {
        let mut affected = Vec::new();
        for entry in self.by_key.values().flatten() {
            if let Routing::Route(placed) = &entry.routing
                && WATCHED_PROTOCOLS.contains(&placed.route.protocol)
                && removed.may_affect(placed)
            {
                affected.push(entry);
            }
        }
        affected.sort_unstable_by_key(|entry| entry.number);

        let mut routes = Vec::new();
        for entry in affected {
            routes.extend(entry.owners.iter().map(|owner| (owner, entry.routing.clone())));
        }
        routes
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Routing> {
        self.by_key.values().flatten().map(|entry| &entry.routing)
    }
}

fn key_of(message: &RouteNetlinkMessage) -> Option<Key> {
    match message {
        NewRoute(message) | DelRoute(message) => route::key_of(message).map(Key::Route),
        NewRule(message) | DelRule(message) => rule::key_of(message).map(Key::Rule),
        _ => None,
    }
}

fn describes(message: &RouteNetlinkMessage, routing: &Routing) -> bool {
    match (message, routing) {
        (NewRoute(message) | DelRoute(message), Routing::Route(placed)) => route::describes(message, placed),
        (NewRule(message) | DelRule(message), Routing::Rule(rule)) => rule::describes(message, rule),
        _ => false,
    }
}
