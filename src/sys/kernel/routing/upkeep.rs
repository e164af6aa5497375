//! Restores routes that the kernel drops, mostly without a notification, when an address is removed: routes
//! with that source address, and routes through an interface that has no address left.

use std::collections::{HashSet, VecDeque};
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use rtnetlink::packet_core::{NLM_F_CREATE, NLM_F_REPLACE};
use rtnetlink::packet_route::route::RouteMessage;
use tracing::{debug, info, warn};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::units::{Backoff, Family, Instant, LogLimit};
use vrrpd_proto::vrrp::{InterfaceRoute, Routing};

use super::super::holders::Holder;
use super::super::route;
use super::installed::Key;
use super::{RoutingTables, SLICE};

/// Delay before routes are checked after address changes by other processes, so that a series of changes
/// causes one check.
//=> CHECK_DELAY
const SETTLE: Duration = Duration::from_millis(20);
/// Minimum interval between log lines about restored routes.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The pending work of restoring routes after address changes.
#[derive(Debug)]
pub(super) struct Upkeep {
    /// When to check the routes next.
    at: Option<Instant>,
    /// An address was removed, so routes may be missing.
    //=> may_have_lost_routes
    suspects: bool,
    /// Backoff between checks while the route dump fails.
    //=> backoff
    pauses: Backoff,
    /// Routes and rules that are missing, or were rejected and may succeed now.
    missing: VecDeque<Missing>,
    log: LogLimit<()>,
}

impl Default for Upkeep {
    fn default() -> Self {
        let log = LogLimit::new(LOG_INTERVAL);
        Self { at: None, suspects: false, pauses: Backoff::RETRY, missing: VecDeque::new(), log }
    }
}

/// A route or rule that should be installed but is not.
#[derive(Debug)]
struct Missing {
    holder: Holder,
    routing: Routing,
    /// The route was installed until an address was removed.
    //=> was_installed
    stood: bool,
}

/// A change of this host's addresses that may affect routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressChange {
    /// An address was removed, and the kernel may have dropped routes with it.
    //=> Removed
    Gone,
    /// An address was added, so a gateway may have become reachable.
    //=> Added
    Came,
}

impl RoutingTables {
    /// Records an address change by this process. Routes are checked at the next [`Self::retry`].
    //=> record_own_address_change
    pub fn changed_addresses(&mut self, change: AddressChange) {
        self.look_at(Instant::ZERO, change);
    }

    /// Records an address or interface change by another process. Routes are checked after a short delay.
    //=> record_foreign_address_change
    pub fn addresses_changed(&mut self, now: Instant, change: AddressChange) {
        self.look_at(now + SETTLE, change);
    }

    //=> schedule_check
    fn look_at(&mut self, at: Instant, change: AddressChange) {
        self.upkeep.suspects |= change == AddressChange::Gone;
        self.upkeep.at = Some(self.upkeep.at.map_or(at, |earlier| earlier.min(at)));
    }

    /// When routes must next be checked or restored.
    pub(super) fn upkeep_at(&self) -> Option<Instant> {
        if self.upkeep.missing.is_empty() { self.upkeep.at } else { Some(Instant::ZERO) }
    }

    /// Stops retrying a route or rule that `holder` has released.
    pub(super) fn forget_missing(&mut self, holder: Holder, routing: &Routing) {
        self.upkeep.missing.retain(|missing| missing.holder != holder || missing.routing != *routing);
        if self.refused.deadline().is_some() {
            self.refused.forget(&(holder, routing.clone()));
        }
    }

    /// Checks for routes that were dropped with an address, if that is due, and restores a few of the missing
    /// ones.
    //=> restore_missing
    pub(super) fn keep_up(&mut self, now: Instant, is_wanted: impl Fn(&Routing) -> bool) {
        if self.upkeep.at.is_some_and(|at| at <= now) {
            self.upkeep.at = None;
            self.find_missing(now, &is_wanted);
        }
        let batch = self.upkeep.missing.len().min(SLICE);
        let batch = self.upkeep.missing.drain(..batch).filter(|missing| is_wanted(&missing.routing));
        let (batch, routing): (Vec<_>, Vec<_>) =
            batch.map(|missing| ((missing.holder, missing.stood), missing.routing)).unzip();
        let failed = self.try_add(&routing, |index| batch[index].0);
        for (index, (routing, (holder, stood))) in routing.iter().zip(batch).enumerate() {
            match failed.iter().find(|(of, _)| *of == index) {
                Some((_, error)) => {
                    debug!(%routing, %error, "not yet");
                    self.refused.push(now, (holder, routing.clone()));
                }
                None if stood => debug!(%routing, "put back"),
                None => info!("{routing} is in place now"),
            }
        }
    }

    fn find_missing(&mut self, now: Instant, is_wanted: impl Fn(&Routing) -> bool) {
        // Rejected routes may succeed now.
        loop {
            let refused = self.refused.take(now, |_| true);
            if refused.is_empty() {
                break;
            }
            let missing = |(holder, routing)| Missing { holder, routing, stood: false };
            self.upkeep.missing.extend(refused.into_iter().map(missing));
        }
        if !std::mem::take(&mut self.upkeep.suspects) {
            return;
        }
        if let Err(error) = self.read_routes() {
            if self.upkeep.pauses.is_fresh() {
                warn!("cannot look for routes that went with an address, trying again: {error}");
            }
            let later = now + self.upkeep.pauses.next_pause();
            return self.look_at(later, AddressChange::Gone);
        }
        self.upkeep.pauses.reset();
        let mut missing = self.installed.take_unseen_routes();
        missing.retain(|(_, routing)| is_wanted(routing));
        if let Some(((_, first), others)) = missing.split_first()
            && let Some(left_out) = self.upkeep.log.admit(now, &())
        {
            let others =
                if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
            info!("{first}{others} went with an address; putting back what can be reached{left_out}");
        }
        let missing = missing.into_iter().map(|(holder, routing)| Missing { holder, routing, stood: true });
        self.upkeep.missing.extend(missing);
    }

    /// Dumps the kernel's routes and marks ours among them as seen.
    fn read_routes(&mut self) -> io::Result<()> {
        let routes = self.installed.all().filter_map(|routing| match routing {
            Routing::Route(placed) => Some((placed.route.family(), placed.route.protocol)),
            Routing::Rule(_) => None,
        });
        let kinds: HashSet<(Family, u8)> = routes.collect();
        // Finish all dumps first: marks from a failed attempt would carry over to the next one.
        let mut found = Vec::new();
        for (family, protocol) in kinds {
            let request = RouteNetlinkMessage::GetRoute(route::request(family, protocol));
            found.push(self.requests.dump(&request)?);
        }
        found.iter().flatten().for_each(|entry| self.installed.see_whole(entry));
        Ok(())
    }

    /// Restores the preferred source of an IPv6 route. The kernel keeps the route but clears its source when
    /// that address is removed.
    pub(super) fn complete_source(&mut self, placed: &InterfaceRoute) {
        let Some(IpAddr::V6(_)) = placed.route.source else { return };
        let Ok(table) = self.table(placed) else { return };
        let dumped = self.told_of(Key::Route(route::key(&placed.route, table)), placed);
        // If several routes share the key, the kernel would replace all of them.
        let Some([dumped]) = dumped.as_deref().ok() else { return };
        if route::source(dumped).is_some() || !route::is_about(dumped, placed) {
            return;
        }
        let message = RouteNetlinkMessage::NewRoute(route::to_add(placed, table));
        let results = self.requests.perform(std::iter::once(message), NLM_F_CREATE | NLM_F_REPLACE);
        for refusal in results.into_iter().filter_map(Result::err) {
            warn!("{}: without its source address: {refusal}", placed.route);
        }
    }

    /// Dumps the kernel's routes that have this key and the protocol of `placed`.
    //=> dump_by_key
    pub(super) fn told_of(&mut self, key: Key, placed: &InterfaceRoute) -> io::Result<Vec<RouteMessage>> {
        let request = route::request(placed.route.family(), placed.route.protocol);
        let entries = self.requests.dump(&RouteNetlinkMessage::GetRoute(request))?;
        let dumped = entries.iter().flat_map(|entry| match entry {
            RouteNetlinkMessage::NewRoute(dumped) => route::one_by_one(dumped),
            _ => Vec::new(),
        });
        Ok(dumped.filter(|dumped| route::told_key(dumped).map(Key::Route) == Some(key)).collect())
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::{Prefix, Route};

    use super::super::super::netlink::Requests;
    use super::*;

    #[test]
    //=> failed_route_dump_is_retried
    fn a_kernel_that_does_not_tell_its_routes_is_asked_again() {
        let route = Route::plain(Prefix::host([192, 0, 2, 1].into()));
        let routing = Routing::Route(Box::new(InterfaceRoute { interface: None, hops: Vec::new(), route }));
        let mut tables = RoutingTables::new().unwrap();
        tables.note(&routing, None);
        let working = std::mem::replace(&mut tables.requests, Requests::refused().unwrap());
        tables.changed_addresses(AddressChange::Gone);
        tables.retry(Instant::ZERO, |_| true);
        let again = tables.deadline().expect("a retry");
        assert!(again > Instant::ZERO, "not at once");
        tables.requests = working;
        // The route is not wanted, so the host's tables are not changed.
        tables.retry(again, |_| false);
        assert_eq!((tables.deadline(), tables.installed.all().count()), (None, 0));
    }
}
