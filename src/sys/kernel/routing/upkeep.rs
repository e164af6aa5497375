//! Routes that the kernel drops with an address, mostly without a word: by an interface without any other address, or with
//! that source. They are put back as soon as they may.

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

/// Others change addresses one by one: they are looked at together.
const SETTLE: Duration = Duration::from_millis(20);
/// Between two lines that say that routes were put back.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// What has to be looked for since addresses changed.
#[derive(Debug)]
pub(super) struct Upkeep {
    /// When to look.
    at: Option<Instant>,
    /// An address has gone, so that routes may be missing.
    suspects: bool,
    /// Between two looks while the kernel does not tell its routes.
    pauses: Backoff,
    /// What is missing, or was refused and may be possible now.
    missing: VecDeque<Missing>,
    log: LogLimit<()>,
}

impl Default for Upkeep {
    fn default() -> Self {
        let log = LogLimit::new(LOG_INTERVAL);
        Self { at: None, suspects: false, pauses: Backoff::RETRY, missing: VecDeque::new(), log }
    }
}

/// Something that is wanted and not there.
#[derive(Debug)]
struct Missing {
    holder: Holder,
    routing: Routing,
    /// It was there until an address went.
    stood: bool,
}

/// What became of the addresses of this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressChange {
    /// One is gone: the kernel may have dropped routes with it.
    Gone,
    /// One came: a gateway may be reachable now.
    Came,
}

impl RoutingTables {
    /// We changed addresses: routes are looked at when [`Self::retry`] is called next.
    pub fn changed_addresses(&mut self, change: AddressChange) {
        self.look_at(Instant::ZERO, change);
    }

    /// Others changed addresses, or an interface: routes are looked at soon.
    pub fn addresses_changed(&mut self, now: Instant, change: AddressChange) {
        self.look_at(now + SETTLE, change);
    }

    fn look_at(&mut self, at: Instant, change: AddressChange) {
        self.upkeep.suspects |= change == AddressChange::Gone;
        self.upkeep.at = Some(self.upkeep.at.map_or(at, |earlier| earlier.min(at)));
    }

    /// When there is something to look for.
    pub(super) fn upkeep_at(&self) -> Option<Instant> {
        if self.upkeep.missing.is_empty() { self.upkeep.at } else { Some(Instant::ZERO) }
    }

    /// Whoever wanted it wants it no more.
    pub(super) fn forget_missing(&mut self, holder: Holder, routing: &Routing) {
        self.upkeep.missing.retain(|missing| missing.holder != holder || missing.routing != *routing);
        if self.refused.deadline().is_some() {
            self.refused.forget(&(holder, routing.clone()));
        }
    }

    /// Looks for routes that went with an address, and puts back a few of those that are missing.
    pub(super) fn keep_up(&mut self, now: Instant, is_wanted: impl Fn(&Routing) -> bool) {
        if self.upkeep.at.is_some_and(|at| at <= now) {
            self.upkeep.at = None;
            self.find_missing(now, &is_wanted);
        }
        let few = self.upkeep.missing.len().min(SLICE);
        let few = self.upkeep.missing.drain(..few).filter(|missing| is_wanted(&missing.routing));
        let (few, routing): (Vec<_>, Vec<_>) =
            few.map(|missing| ((missing.holder, missing.stood), missing.routing)).unzip();
        let failed = self.try_add(&routing, |place| few[place].0);
        for (place, (routing, (holder, stood))) in routing.iter().zip(few).enumerate() {
            match failed.iter().find(|(of, _)| *of == place) {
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
        // What was refused may be possible now.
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

    /// Marks those of our routes that are in the tables.
    fn read_routes(&mut self) -> io::Result<()> {
        let routes = self.installed.all().filter_map(|routing| match routing {
            Routing::Route(placed) => Some((placed.route.family(), placed.route.protocol)),
            Routing::Rule(_) => None,
        });
        let kinds: HashSet<(Family, u8)> = routes.collect();
        // First everything: marks of a reading that failed would count for the next one.
        let mut found = Vec::new();
        for (family, protocol) in kinds {
            let request = RouteNetlinkMessage::GetRoute(route::request(family, protocol));
            found.push(self.requests.dump(&request)?);
        }
        found.iter().flatten().for_each(|entry| self.installed.see_whole(entry));
        Ok(())
    }

    /// An IPv6 route stays when its source address is removed from this host, but without it.
    pub(super) fn complete_source(&mut self, placed: &InterfaceRoute) {
        let Some(IpAddr::V6(_)) = placed.route.source else { return };
        let Ok(table) = self.table(placed) else { return };
        let told = self.told_of(Key::Route(route::key(&placed.route, table)), placed);
        // Where several share a destination, the kernel would replace all of them.
        let Some([told]) = told.as_deref().ok() else { return };
        if route::source(told).is_some() || !route::is_about(told, placed) {
            return;
        }
        let message = RouteNetlinkMessage::NewRoute(route::to_add(placed, table));
        let answers = self.requests.perform(std::iter::once(message), NLM_F_CREATE | NLM_F_REPLACE);
        for refusal in answers.into_iter().filter_map(Result::err) {
            warn!("{}: without its source address: {refusal}", placed.route);
        }
    }

    /// What the tables have by that key, of the protocol of this route.
    ///
    /// # Errors
    /// The kernel's refusal to tell them.
    pub(super) fn told_of(&mut self, key: Key, placed: &InterfaceRoute) -> io::Result<Vec<RouteMessage>> {
        let request = route::request(placed.route.family(), placed.route.protocol);
        let entries = self.requests.dump(&RouteNetlinkMessage::GetRoute(request))?;
        let told = entries.iter().flat_map(|entry| match entry {
            RouteNetlinkMessage::NewRoute(told) => route::one_by_one(told),
            _ => Vec::new(),
        });
        Ok(told.filter(|told| route::told_key(told).map(Key::Route) == Some(key)).collect())
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::{Prefix, Route};

    use super::super::super::netlink::Requests;
    use super::*;

    #[test]
    fn a_kernel_that_does_not_tell_its_routes_is_asked_again() {
        let route = Route::plain(Prefix::host([192, 0, 2, 1].into()));
        let routing = Routing::Route(Box::new(InterfaceRoute { interface: None, hops: Vec::new(), route }));
        let mut tables = RoutingTables::new().unwrap();
        tables.note(&routing, None);
        let answered = std::mem::replace(&mut tables.requests, Requests::refused().unwrap());
        tables.changed_addresses(AddressChange::Gone);
        tables.retry(Instant::ZERO, |_| true);
        let again = tables.deadline().expect("another look");
        assert!(again > Instant::ZERO, "not at once");
        tables.requests = answered;
        // Nobody wants it, so nothing is changed here.
        tables.retry(again, |_| false);
        assert_eq!((tables.deadline(), tables.installed.all().count()), (None, 0));
    }
}
