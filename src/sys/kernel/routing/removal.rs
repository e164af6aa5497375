//! Removes routes and rules without affecting those that other holders still need.
//!
//! Two configuration lines may mean one kernel object (`default via G` and `0.0.0.0/0 via G dev eth0`), and a
//! removal request may match another object that has all the requested attributes.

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

/// A netlink request with its flags.
type Request = (RouteNetlinkMessage, u16);

impl RoutingTables {
    /// Releases routes and rules for `holder`, in reverse order, and removes those that no other holder
    /// needs. A missing one is not an error.
    ///
    /// Returns the index and error of each installed one that the kernel refused to remove.
    pub fn remove(&mut self, holder: Holder, unwanted: &[Routing]) -> Vec<(usize, RoutingError)> {
        let (mut sent, mut requests, mut stale) = (Vec::new(), Vec::new(), Vec::new());
        for (index, routing) in unwanted.iter().enumerate().rev() {
            self.forget_missing(holder, routing);
            let Some(key) = self.key(routing) else { continue };
            let released = self.installed.release(key, routing, holder);
            if released == Released::Unknown {
                // The route was released before it could replace its predecessor.
                stale.extend(self.giving_way.remove(&key));
            }
            if released != Released::Stays {
                let removal = self.removal(key, routing);
                sent.extend(removal.iter().map(|_| (index, released == Released::Free)));
                requests.extend(removal);
            }
        }
        let results = self.requests.perform_each(requests.into_iter());
        self.remove_stale(&stale);
        let mut failed = Vec::new();
        for ((index, was_there), result) in sent.into_iter().zip(results) {
            match result {
                Err(refusal) if was_there && !is_absence(&refusal) => {
                    failed.push((index, RoutingError::Remove(refusal)));
                }
                Err(refusal) => trace!(routing = %unwanted[index], %refusal, "nothing to remove"),
                Ok(()) => {}
            }
        }
        failed
    }

    /// Like [`Self::remove`], but a route with a successor in `to_come` stays until [`Self::add`] replaces it
    /// atomically, so that no packet is lost.
    //=> remove_or_replace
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
        let (mut indices, mut removed) = (Vec::new(), Vec::new());
        for (index, routing) in unwanted.iter().enumerate() {
            match self.key(routing) {
                // If several routes share a key, the kernel might replace the wrong one.
                Some(key)
                    if matches!(successors.get(&key).map(Vec::as_slice), Some([new]) if may_replace(new, routing))
                        && self.installed.is_alone(key, routing, holder) =>
                {
                    self.installed.release(key, routing, holder);
                    self.giving_way.insert(key, routing.clone());
                }
                _ => {
                    indices.push(index);
                    removed.push(routing.clone());
                }
            }
        }
        let failed = self.remove(holder, &removed);
        failed.into_iter().map(|(index, error)| (indices[index], error)).collect()
    }

    /// Removes old routes whose replacement was not installed.
    pub(super) fn remove_stale(&mut self, stale: &[Routing]) {
        let mut requests = Vec::new();
        for routing in stale {
            requests.extend(self.key(routing).map(|key| self.removal(key, routing)).unwrap_or_default());
        }
        for refusal in self.requests.perform_each(requests.into_iter()).into_iter().filter_map(Result::err) {
            debug!(%refusal, "a route stays behind");
        }
    }

    /// The requests that remove a released route or rule, and preserve or restore others with the same key.
    fn removal(&mut self, key: Key, routing: &Routing) -> Vec<Request> {
        let others: Vec<Routing> = self.installed.by_key(key).cloned().collect();
        match routing {
            Routing::Rule(rule) => removal_of_rule(rule, &others),
            Routing::Route(placed) if !others.is_empty() => self.removal_beside(key, placed, &others),
            Routing::Route(placed) => self.plain_removal(placed).into_iter().collect(),
        }
    }

    /// The request that removes a route; `None` if its VRF does not exist, so that the route cannot exist
    /// either.
    fn plain_removal(&mut self, placed: &InterfaceRoute) -> Option<Request> {
        Some((RouteNetlinkMessage::DelRoute(route::to_remove(placed, self.table(placed).ok()?)), 0))
    }

    /// The requests that remove the kernel routes matching `placed`, except those that `others` also need.
    fn removal_beside(&mut self, key: Key, placed: &InterfaceRoute, others: &[Routing]) -> Vec<Request> {
        let Ok(found) = self.told_of(key, placed) else {
            return self.plain_removal(placed).into_iter().collect();
        };
        let (ours, rest): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|found| route::is_about(found, placed));
        // A kernel route that also matches another entry is removed only if that entry has a route of its
        // own.
        let others = others.iter().filter_map(|other| match other {
            Routing::Route(other) => Some(&**other),
            Routing::Rule(_) => None,
        });
        let (with_own, without_own): (Vec<_>, Vec<_>) =
            others.partition(|other| rest.iter().any(|found| route::is_about(found, other)));
        let is_free = |found: &&RouteMessage| !without_own.iter().any(|other| route::is_about(found, other));
        let remove = |found| (RouteNetlinkMessage::DelRoute(route::to_remove_told(found)), 0);
        let mut requests = Vec::new();
        for free in ours.iter().filter(is_free) {
            // The kernel removes the first route that matches the request, so move other matching routes
            // behind ours.
            for found in rest.iter().filter(|found| route::has_all_of(found, free)) {
                let Some(wanted) = with_own.iter().find(|other| route::is_about(found, other)) else {
                    continue;
                };
                let Ok(table) = self.table(wanted) else { continue };
                let again = RouteNetlinkMessage::NewRoute(route::to_add(wanted, table));
                requests.extend([remove(found), (again, NLM_F_CREATE | NLM_F_APPEND)]);
            }
            requests.push(remove(free));
        }
        requests
    }
}

/// The requests that remove a rule. The kernel removes the first rule that matches the request, which may be
/// one of `others`, so those are removed too and added again.
fn removal_of_rule(rule: &Rule, others: &[Routing]) -> Vec<Request> {
    let others = others.iter().filter_map(|other| match other {
        Routing::Rule(other) => Some(&**other),
        Routing::Route(_) => None,
    });
    let shadowed: Vec<&Rule> = others.filter(|other| rule::has_all_of(other, rule)).collect();
    if shadowed.iter().any(|other| rule::has_all_of(rule, other)) {
        // Another entry is the same kernel rule.
        return Vec::new();
    }
    let remove = || (RouteNetlinkMessage::DelRule(rule::message(rule)), 0);
    let put_back = |other: &&Rule| (RouteNetlinkMessage::NewRule(rule::message(other)), rule::ADD_FLAGS);
    let removals = std::iter::repeat_with(remove).take(1 + shadowed.len());
    removals.chain(shadowed.iter().map(put_back)).collect()
}
