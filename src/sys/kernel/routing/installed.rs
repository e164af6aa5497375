//! What was put in place and for whom, found by what the kernel tells of it.

use std::collections::HashMap;

use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::Route;
use vrrpd_proto::vrrp::Routing;

use super::super::holders::{Holder, Holders};
use super::super::route::{self, RouteKey};
use super::super::rule::{self, RuleKey};

/// What the kernel tells routes or rules apart by; several may have the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Route(RouteKey),
    Rule(RuleKey),
}

/// Everything that is there because of us.
#[derive(Debug, Default)]
pub(super) struct Installed {
    by_key: HashMap<Key, Vec<Entry>>,
    /// Entries that there have ever been.
    numbered: u64,
}

/// One spelling of a route or rule; two of them may mean the same to the kernel.
#[derive(Debug)]
struct Entry {
    /// In the order in which they came: one route may lead to the gateway of the next.
    number: u64,
    routing: Routing,
    holders: Holders,
    /// Found in the tables that are being read.
    seen: bool,
}

/// What it means that one holder gives something up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Released {
    /// Others want the very same.
    Stays,
    /// Nobody wants it in these words any more; it was there.
    Free,
    /// It was not there because of us.
    Unknown,
}

impl Installed {
    /// It is there now, for `holder` among others.
    pub(super) fn insert(&mut self, key: Key, routing: &Routing, holder: Holder) {
        let entries = self.by_key.entry(key).or_default();
        let place = entries.iter().position(|entry| entry.routing == *routing).unwrap_or(entries.len());
        if place == entries.len() {
            self.numbered += 1;
            let (number, routing, holders) = (self.numbered, routing.clone(), Holders::default());
            entries.push(Entry { number, routing, holders, seen: false });
        }
        entries[place].holders.insert(holder);
    }

    /// `holder` wants it no more.
    pub(super) fn release(&mut self, key: Key, routing: &Routing, holder: Holder) -> Released {
        let Some(entries) = self.by_key.get_mut(&key) else { return Released::Unknown };
        let Some(place) = entries.iter().position(|entry| entry.routing == *routing) else {
            return Released::Unknown;
        };
        entries[place].holders.remove(holder);
        if !entries[place].holders.is_empty() {
            return Released::Stays;
        }
        entries.remove(place);
        if entries.is_empty() {
            self.by_key.remove(&key);
        }
        Released::Free
    }

    /// Everything that the kernel knows by `key`.
    pub(super) fn by_key(&self, key: Key) -> impl Iterator<Item = &Routing> {
        self.by_key.get(&key).into_iter().flatten().map(|entry| &entry.routing)
    }

    /// Whether that is the only one that the kernel knows by `key`, and only `holder` wants it.
    pub(super) fn is_alone(&self, key: Key, routing: &Routing, holder: Holder) -> bool {
        self.by_key.get(&key).is_some_and(|entries| {
            matches!(&entries[..], [entry] if entry.routing == *routing && entry.holders.is_only(holder))
        })
    }

    /// The kernel says that something is gone: what of ours that was, in all the words that mean it.
    pub(super) fn take(&mut self, told: &RouteNetlinkMessage) -> Vec<Routing> {
        let Some(key) = told_key(told) else { return Vec::new() };
        let Some(entries) = self.by_key.get_mut(&key) else { return Vec::new() };
        let is_gone = |entry: &mut Entry| is_about(told, &entry.routing);
        let gone = entries.extract_if(.., is_gone).map(|entry| entry.routing).collect();
        if entries.is_empty() {
            self.by_key.remove(&key);
        }
        gone
    }

    /// The kernel says that something exists.
    pub(super) fn see(&mut self, told: &RouteNetlinkMessage) {
        self.see_if(told, |_| true);
    }

    /// The same, but a route without the source address that it should have does not count.
    pub(super) fn see_whole(&mut self, told: &RouteNetlinkMessage) {
        let source = match told {
            RouteNetlinkMessage::NewRoute(told) => route::source(told),
            _ => None,
        };
        self.see_if(told, |routing| match routing {
            Routing::Route(placed) => placed.route.source == source,
            Routing::Rule(_) => true,
        });
    }

    fn see_if(&mut self, told: &RouteNetlinkMessage, is_whole: impl Fn(&Routing) -> bool) {
        let Some(entries) = told_key(told).and_then(|key| self.by_key.get_mut(&key)) else { return };
        for entry in entries.iter_mut().filter(|entry| is_about(told, &entry.routing)) {
            entry.seen |= is_whole(&entry.routing);
        }
    }

    /// All rules have been read, and the routes of keepalived's protocol: takes out what was not seen among them.
    pub(super) fn take_unseen(&mut self) -> Vec<Routing> {
        let is_read = |routing: &Routing| match routing {
            Routing::Route(placed) => placed.route.protocol == Route::KEEPALIVED,
            Routing::Rule(_) => true,
        };
        self.take_unseen_of(is_read).into_iter().map(|entry| entry.routing).collect()
    }

    /// The tables of routes have been read: takes out those that were not seen in them, once for each who wants them and in
    /// the order in which they came.
    pub(super) fn take_unseen_routes(&mut self) -> Vec<(Holder, Routing)> {
        let mut missing = self.take_unseen_of(|routing| matches!(routing, Routing::Route(_)));
        missing.sort_unstable_by_key(|entry| entry.number);
        let for_each = |Entry { routing, holders, .. }: Entry| {
            holders.iter().map(|holder| (holder, routing.clone())).collect::<Vec<_>>()
        };
        missing.into_iter().flat_map(for_each).collect()
    }

    fn take_unseen_of(&mut self, is_read: impl Fn(&Routing) -> bool) -> Vec<Entry> {
        let mut gone = Vec::new();
        self.by_key.retain(|_, entries| {
            gone.extend(entries.extract_if(.., |entry| !entry.seen && is_read(&entry.routing)));
            entries.iter_mut().for_each(|entry| entry.seen = false);
            !entries.is_empty()
        });
        gone
    }

    /// Everything.
    pub(super) fn all(&self) -> impl Iterator<Item = &Routing> {
        self.by_key.values().flatten().map(|entry| &entry.routing)
    }
}

fn told_key(told: &RouteNetlinkMessage) -> Option<Key> {
    match told {
        RouteNetlinkMessage::NewRoute(told) | RouteNetlinkMessage::DelRoute(told) => {
            route::told_key(told).map(Key::Route)
        }
        RouteNetlinkMessage::NewRule(told) | RouteNetlinkMessage::DelRule(told) => {
            rule::told_key(told).map(Key::Rule)
        }
        _ => None,
    }
}

fn is_about(told: &RouteNetlinkMessage, routing: &Routing) -> bool {
    match (told, routing) {
        (
            RouteNetlinkMessage::NewRoute(told) | RouteNetlinkMessage::DelRoute(told),
            Routing::Route(placed),
        ) => route::is_about(told, placed),
        (RouteNetlinkMessage::NewRule(told) | RouteNetlinkMessage::DelRule(told), Routing::Rule(rule)) => {
            rule::is_about(told, rule)
        }
        _ => false,
    }
}
