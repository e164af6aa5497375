//! Taking routes and rules away, but not from others who want them.
//!
//! Two lines of a configuration may mean one object of the kernel (`default via G` and `0.0.0.0/0 via G dev eth0`), and a
//! request to remove one may hit another one that has all that is asked for.

use std::collections::HashMap;

use rtnetlink::packet_core::{NLM_F_APPEND, NLM_F_CREATE};
use rtnetlink::packet_route::route::RouteMessage;
use tracing::{debug, trace};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::Rule;
use vrrpd_proto::vrrp::{InterfaceRoute, Routing};

use super::super::holders::Holder;
use super::super::{route, rule};
use super::installed::{Key, Released};
use super::{RoutingError, RoutingTables, is_absence, may_replace};

/// A message with its flags.
type Request = (RouteNetlinkMessage, u16);

impl RoutingTables {
    /// Takes routes and rules away that `holder` wants no more, the last first; what is absent counts as taken away, what
    /// others want stays.
    ///
    /// Returns the place in `unwanted` of each that was there and that the kernel refused to remove.
    pub fn remove(&mut self, holder: Holder, unwanted: &[Routing]) -> Vec<(usize, RoutingError)> {
        let (mut asked, mut requests, mut stale) = (Vec::new(), Vec::new(), Vec::new());
        for (place, routing) in unwanted.iter().enumerate().rev() {
            self.forget_missing(holder, routing);
            let Some(key) = self.key(routing) else { continue };
            let released = self.installed.release(key, routing, holder);
            if released == Released::Unknown {
                // It was given up before it could take the place of this one.
                stale.extend(self.giving_way.remove(&key));
            }
            if released != Released::Stays {
                let removal = self.removal(key, routing);
                asked.extend(removal.iter().map(|_| (place, released == Released::Free)));
                requests.extend(removal);
            }
        }
        let answers = self.requests.perform_each(requests.into_iter());
        self.remove_stale(&stale);
        let mut failed = Vec::new();
        for ((place, was_there), answer) in asked.into_iter().zip(answers) {
            match answer {
                Err(refusal) if was_there && !is_absence(&refusal) => {
                    failed.push((place, RoutingError::Remove(refusal)));
                }
                Err(refusal) => trace!(routing = %unwanted[place], %refusal, "nothing to remove"),
                Ok(()) => {}
            }
        }
        failed
    }

    /// As [`Self::remove`], but a route stays until [`Self::add`] puts the one of those `to_come` in its place that leads
    /// to the same destination: no packet misses it.
    pub fn give_way<'a>(
        &mut self,
        holder: Holder,
        unwanted: &[Routing],
        to_come: impl Iterator<Item = &'a Routing>,
    ) -> Vec<(usize, RoutingError)> {
        let mut successors: HashMap<Key, Vec<&Routing>> = HashMap::new();
        for routing in to_come {
            self.key(routing).into_iter().for_each(|key| successors.entry(key).or_default().push(routing));
        }
        let (mut places, mut removed) = (Vec::new(), Vec::new());
        for (place, routing) in unwanted.iter().enumerate() {
            match self.key(routing) {
                // Where several share a destination, the kernel might replace the wrong one.
                Some(key)
                    if matches!(successors.get(&key).map(Vec::as_slice), Some([new]) if may_replace(new, routing))
                        && self.installed.is_alone(key, routing, holder) =>
                {
                    self.installed.release(key, routing, holder);
                    self.giving_way.insert(key, routing.clone());
                }
                _ => {
                    places.push(place);
                    removed.push(routing.clone());
                }
            }
        }
        let failed = self.remove(holder, &removed);
        failed.into_iter().map(|(place, error)| (places[place], error)).collect()
    }

    /// Takes away what could not be replaced: it is not wanted all the same.
    pub(super) fn remove_stale(&mut self, stale: &[Routing]) {
        let mut requests = Vec::new();
        for routing in stale {
            requests.extend(self.key(routing).map(|key| self.removal(key, routing)).unwrap_or_default());
        }
        for refusal in self.requests.perform_each(requests.into_iter()).into_iter().filter_map(Result::err) {
            debug!(%refusal, "a route stays behind");
        }
    }

    /// What removes one that nobody wants in these words, and leaves or puts back what is wanted in others.
    fn removal(&mut self, key: Key, routing: &Routing) -> Vec<Request> {
        let others: Vec<Routing> = self.installed.by_key(key).cloned().collect();
        match routing {
            Routing::Rule(rule) => removal_of_rule(rule, &others),
            Routing::Route(placed) if !others.is_empty() => self.removal_beside(key, placed, &others),
            Routing::Route(placed) => self.plain_removal(placed).into_iter().collect(),
        }
    }

    /// `None` for a route whose table cannot be told, so that it cannot be there.
    fn plain_removal(&mut self, placed: &InterfaceRoute) -> Option<Request> {
        Some((RouteNetlinkMessage::DelRoute(route::to_remove(placed, self.table(placed).ok()?)), 0))
    }

    /// Removes what the tables have of this route, but for what `others` mean as well.
    fn removal_beside(&mut self, key: Key, placed: &InterfaceRoute, others: &[Routing]) -> Vec<Request> {
        let Ok(told) = self.told_of(key, placed) else {
            return self.plain_removal(placed).into_iter().collect();
        };
        let (ours, rest): (Vec<_>, Vec<_>) = told.into_iter().partition(|told| route::is_about(told, placed));
        // One that another line means too goes only when that line has one of its own.
        let others = others.iter().filter_map(|other| match other {
            Routing::Route(other) => Some(&**other),
            Routing::Rule(_) => None,
        });
        let (with_own, without_own): (Vec<_>, Vec<_>) =
            others.partition(|other| rest.iter().any(|told| route::is_about(told, other)));
        let is_free = |told: &&RouteMessage| !without_own.iter().any(|other| route::is_about(told, other));
        let remove = |told| (RouteNetlinkMessage::DelRoute(route::to_remove_told(told)), 0);
        let mut requests = Vec::new();
        for free in ours.iter().filter(is_free) {
            // The kernel would take the first that has all that is asked for: those go behind it.
            for told in rest.iter().filter(|told| route::has_all_of(told, free)) {
                let Some(wanted) = with_own.iter().find(|other| route::is_about(told, other)) else {
                    continue;
                };
                let Ok(table) = self.table(wanted) else { continue };
                let again = RouteNetlinkMessage::NewRoute(route::to_add(wanted, table));
                requests.extend([remove(told), (again, NLM_F_CREATE | NLM_F_APPEND)]);
            }
            requests.push(remove(free));
        }
        requests
    }
}

/// The kernel removes the first rule that has all that is asked for: that may be one of `others`, which is put back.
fn removal_of_rule(rule: &Rule, others: &[Routing]) -> Vec<Request> {
    let others = others.iter().filter_map(|other| match other {
        Routing::Rule(other) => Some(&**other),
        Routing::Route(_) => None,
    });
    let in_danger: Vec<&Rule> = others.filter(|other| rule::has_all_of(other, rule)).collect();
    if in_danger.iter().any(|other| rule::has_all_of(rule, other)) {
        // It is the same one.
        return Vec::new();
    }
    let remove = || (RouteNetlinkMessage::DelRule(rule::message(rule)), 0);
    let put_back = |other: &&Rule| (RouteNetlinkMessage::NewRule(rule::message(other)), rule::ADD_FLAGS);
    let removals = std::iter::repeat_with(remove).take(1 + in_danger.len());
    removals.chain(in_danger.iter().map(put_back)).collect()
}
