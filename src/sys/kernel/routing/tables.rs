//! Adds and removes routes and rules on behalf of instances and `static_*` blocks.
//!
//! Removal needs care. Two configuration lines may mean one kernel object (`default via G` and
//! `0.0.0.0/0 via G dev eth0`), and a removal request may match another object that has all the requested
//! attributes.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;

use netlink_packet_core::{NLM_F_APPEND, NLM_F_CREATE, NLM_F_EXCL, NLM_F_REPLACE};
use netlink_packet_route::link::{InfoData, InfoVrf, LinkInfo, LinkMessage};
use netlink_packet_route::route::RouteMessage;
use nix::errno::Errno;
use tracing::{debug, info, trace, warn};
use vrrpd_host::netlink::{RouteNetlinkMessage, link_infos};
use vrrpd_model::config::{NetlinkBuffers, Placing, RouteTable, Rule};
use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::vrrp::{InterfaceRoute, Routing};

use super::installed::{Installed, Key, Released};
use super::lookup;
use super::rejections::{RejectedRouting, Rejections};
use super::restoration::{AddressChange, Missing, Restoration};
use super::watch::{RemovedRouting, Watch};
use crate::kernel::netlink::{NetlinkError, Requests, request_link_by_name};
use crate::kernel::owners::OwnerId;
use crate::kernel::retry_queue::RetryQueue;
use crate::kernel::{route, rule};

/// The routes and rules that the kernel rejected, each as its index in the request and the error.
type Failures = Vec<(usize, RoutingError)>;

/// The outcome of adding routes and rules, each identified by its index in the request.
struct Additions {
    /// The routes and rules that the kernel already had.
    adopted: Vec<usize>,
    failed: Failures,
}

/// A netlink request with its flags.
type Request = (RouteNetlinkMessage, u16);

/// Why a route or rule could not be added or removed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RoutingError {
    #[error("cannot add it: {0}")]
    Add(#[source] NetlinkError),
    #[error("cannot remove it: {0}")]
    Remove(#[source] NetlinkError),
    /// The interface named by `vrf` is not a VRF.
    #[error("{0} is not a VRF")]
    NoVrf(IfName),
}

/// Adds and removes routes and rules, and detects when another process removes one.
pub struct RoutingTables {
    requests: Requests,
    watch: Watch,
    installed: Installed,
    retries: RetryQueue<(OwnerId, Routing)>,
    rejections: Rejections,
    restoration: Restoration,
    /// Released routes that stay in the kernel until a new route to the same destination replaces them.
    to_replace: HashMap<Key, Routing>,
}

impl RoutingTables {
    pub fn new() -> io::Result<Self> {
        let mut requests = Requests::new()?;
        requests.filter_dumps();
        Ok(Self {
            watch: Watch::new(requests.port()),
            requests,
            installed: Installed::default(),
            retries: RetryQueue::default(),
            rejections: Rejections::default(),
            restoration: Restoration::default(),
            to_replace: HashMap::new(),
        })
    }

    pub fn set_receive_buffer(&mut self, buffers: &NetlinkBuffers) {
        self.requests.set_receive_buffer(buffers.requests);
        self.watch.set_receive_buffer(buffers.notices);
    }

    /// Starts or stops watching for removals by other processes. Must be called within a tokio runtime.
    pub fn watch(&mut self, on: bool) -> io::Result<()> {
        self.watch.switch(on)
    }

    /// Installs routes and rules for `owner`, in order. Existing ones are adopted.
    ///
    /// Returns the index and error of each that the kernel rejected. Those are retried at [`Self::deadline`]
    /// until they are removed.
    pub fn add(&mut self, now: Instant, owner: OwnerId, wanted: &[Routing]) -> Failures {
        let failed = self.try_add(now, wanted, |_| owner).failed;
        for (index, _) in &failed {
            self.retries.push(now, (owner, wanted[*index].clone()));
        }
        failed
    }

    /// Releases routes and rules for `owner`, in reverse order, and removes those that have no other owner.
    /// A missing route or rule is not an error.
    ///
    /// Returns the index and error of each installed route or rule that the kernel refused to remove.
    pub fn remove(&mut self, owner: OwnerId, unwanted: &[Routing]) -> Failures {
        let (mut sent, mut requests, mut stale) = (Vec::new(), Vec::new(), Vec::new());
        for (index, routing) in unwanted.iter().enumerate().rev() {
            self.forget_missing(owner, routing);
            let Some(key) = self.key(routing) else { continue };
            let released = self.installed.release(key, routing, owner);
            if released == Released::Unknown {
                // The route was released before it could replace its predecessor.
                stale.extend(self.to_replace.remove(&key));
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
                Err(error) if was_there && !is_absence(&error) => {
                    failed.push((index, RoutingError::Remove(error)));
                }
                Err(error) => trace!(
                    routing = %unwanted[index], refusal = %error,
                    "the route or rule does not exist"
                ),
                Ok(()) => {}
            }
        }
        failed
    }

    /// Removes the routes and rules that a reload has dropped, as [`Self::remove`] does. A route with a replacement in
    /// `to_come` stays until [`Self::add`] replaces it atomically, so that no packet is lost.
    pub fn remove_or_replace<'a>(
        &mut self,
        owner: OwnerId,
        unwanted: &[Routing],
        to_come: impl Iterator<Item = &'a Routing>,
    ) -> Failures {
        let mut successors: HashMap<Key, Vec<&Routing>> = HashMap::new();
        for routing in to_come {
            if let Some(key) = self.key(routing) {
                successors.entry(key).or_default().push(routing);
            }
        }
        let (mut indices, mut removed) = (Vec::new(), Vec::new());
        for (index, routing) in unwanted.iter().enumerate() {
            match self.key(routing) {
                // If several routes share a key, the kernel might replace the wrong one.
                Some(key)
                    if matches!(successors.get(&key).map(Vec::as_slice), Some([new]) if may_replace(new, routing))
                        && self.installed.is_sole_entry(key, routing, owner) =>
                {
                    self.installed.release(key, routing, owner);
                    self.to_replace.insert(key, routing.clone());
                }
                _ => {
                    indices.push(index);
                    removed.push(routing.clone());
                }
            }
        }
        let failed = self.remove(owner, &removed);
        failed.into_iter().map(|(index, error)| (indices[index], error)).collect()
    }

    /// Records that vrrpd changed an address, so that the next [`Self::retry`] checks for routes lost as a result.
    pub fn record_own_address_change(&mut self, change: AddressChange) {
        self.restoration.schedule(Instant::ZERO, change);
    }

    /// Records an address or interface change by another process. Routes are checked after a short delay.
    pub fn record_foreign_address_change(&mut self, now: Instant, change: AddressChange) {
        self.restoration.schedule(now + Restoration::CHECK_DELAY, change);
    }

    /// Returns the routes and rules that are missing because the kernel rejected them.
    pub fn rejected(&self) -> impl Iterator<Item = &RejectedRouting> {
        self.rejections.iter()
    }

    /// When rejected or missing routes and rules are next due for [`Self::retry`].
    pub fn deadline(&self) -> Option<Instant> {
        [self.retries.deadline(), self.restoration.deadline()].into_iter().flatten().min()
    }

    /// Retries rejected routes and rules that are still wanted, since a gateway may have become reachable.
    /// Also restores routes that the kernel dropped with an address or a link.
    pub fn retry(&mut self, now: Instant, is_wanted: impl Fn(&Routing) -> bool) {
        self.restore_missing(now, &is_wanted);
        if self.retries.deadline().is_none_or(|at| now < at) {
            return;
        }
        let waiting = self.retries.take(now, |(_, routing)| is_wanted(routing));
        let (owners, waiting): (Vec<OwnerId>, Vec<Routing>) = waiting.into_iter().unzip();
        let failed = self.try_add(now, &waiting, |index| owners[index]).failed;
        for (index, (owner, routing)) in owners.into_iter().zip(waiting).enumerate() {
            match failed.iter().find(|(of, _)| *of == index) {
                Some((_, error)) => {
                    debug!(%routing, %error, "the kernel still rejects the route or rule");
                    self.retries.requeue((owner, routing));
                }
                None => info!("added {routing} after a retry"),
            }
        }
    }

    /// Waits until another process removes a tracked route or rule. Cancel-safe.
    ///
    /// # Errors
    /// The runtime is shutting down.
    pub async fn next(&mut self) -> io::Result<RemovedRouting> {
        loop {
            if let Some(gone) = self.watch.pop_removed() {
                return Ok(gone);
            }
            // Read the socket only when it is ready, since the event loop calls this on every iteration.
            self.watch.readable().await?;
            self.watch.read(&mut self.requests, &mut self.installed);
        }
    }

    fn try_add(&mut self, now: Instant, wanted: &[Routing], owner: impl Fn(usize) -> OwnerId) -> Additions {
        let replaced: Vec<_> = wanted.iter().map(|routing| self.take_replaced(routing)).collect();
        let mut messages: Vec<_> = wanted.iter().map(|routing| self.addition(routing)).collect();
        for (index, message) in messages.iter_mut().enumerate() {
            let Ok((_, flags)) = message else { continue };
            // After a reload, two routes with one key would make the operator's next `ip route replace` fail.
            let is_displaced = self.is_replaced(&wanted[index]);
            if is_displaced {
                info!("restoring {}, which another program had replaced", wanted[index]);
            }
            if is_displaced || replaced[index].is_some() {
                *flags = NLM_F_CREATE | NLM_F_REPLACE;
            }
        }
        let sent = messages.iter().flatten().cloned();
        let mut results = self.requests.perform_each(sent).into_iter();
        let mut adopted = Vec::new();
        let mut failed = Vec::new();
        for (index, (routing, message)) in wanted.iter().zip(messages).enumerate() {
            if let Err(error) = message {
                failed.push((index, error));
                continue;
            }
            match results.next() {
                Some(Err(error)) if !self.is_adopted(routing, &error) => {
                    failed.push((index, RoutingError::Add(error)));
                }
                Some(Err(_)) => {
                    adopted.push(index);
                    self.record_installed(routing, owner(index));
                }
                Some(Ok(())) | None => self.record_installed(routing, owner(index)),
            }
        }
        for (index, error) in &failed {
            self.rejections.record(now, owner(*index), &wanted[*index], error.to_string());
        }
        // An old route must go even if its replacement was rejected.
        let stale: Vec<_> = failed.iter().filter_map(|(index, _)| replaced[*index].clone()).collect();
        self.remove_stale(&stale);
        Additions { adopted, failed }
    }

    fn take_replaced(&mut self, routing: &Routing) -> Option<Routing> {
        if self.to_replace.is_empty() {
            return None;
        }
        let key = self.key(routing)?;
        self.to_replace.remove(&key)
    }

    fn record_installed(&mut self, routing: &Routing, owner: OwnerId) {
        self.rejections.forget(owner, routing);
        if let Some(key) = self.key(routing) {
            self.installed.insert(key, routing, owner);
        }
    }

    /// Whether a rejection means that the route or rule already exists. For a route configured with `add`,
    /// any other route to the same destination also causes EEXIST.
    fn is_adopted(&mut self, routing: &Routing, error: &NetlinkError) -> bool {
        if !error.is(Errno::EEXIST) {
            return false;
        }
        match routing {
            Routing::Route(placed) if placed.route.placing == Placing::Add && !self.exists(placed) => false,
            Routing::Route(placed) => {
                self.complete_source(placed);
                true
            }
            Routing::Rule(_) => true,
        }
    }

    fn exists(&mut self, placed: &InterfaceRoute) -> bool {
        self.table(placed).is_ok_and(|table| lookup::exists(&mut self.requests, placed, table))
    }

    /// Whether an installed route may be missing. The kernel keeps some routes that it would not accept again, such as one
    /// with a next hop that is down.
    fn may_be_missing(&mut self, routing: &Routing) -> bool {
        let Routing::Route(placed) = routing else { return true };
        let Ok(table) = self.table(placed) else { return true };
        !lookup::is_selected(&mut self.requests, placed, table)
    }

    fn is_replaced(&mut self, routing: &Routing) -> bool {
        self.key(routing).is_some_and(|key| self.installed.is_replaced(key, routing))
    }

    /// Restores a route that another program has replaced, but only if the replacement is gone too.
    fn restore_if_vacant(&mut self, owner: OwnerId, routing: &Routing) {
        if let Ok((addition, _)) = self.addition(routing)
            && self.requests.perform_one(addition, NLM_F_CREATE | NLM_F_EXCL).is_ok()
        {
            self.record_installed(routing, owner);
        }
    }

    fn addition(&mut self, routing: &Routing) -> Result<Request, RoutingError> {
        match routing {
            Routing::Route(placed) => {
                let message = route::to_add(placed, self.table(placed)?);
                Ok((RouteNetlinkMessage::NewRoute(message), route::add_flags(&placed.route)))
            }
            Routing::Rule(rule) => Ok((RouteNetlinkMessage::NewRule(rule::message(rule)), rule::ADD_FLAGS)),
        }
    }

    fn key(&mut self, routing: &Routing) -> Option<Key> {
        Some(match routing {
            Routing::Route(placed) => Key::Route(route::key(&placed.route, self.table(placed).ok()?)),
            Routing::Rule(rule) => Key::Rule(rule::key(rule)),
        })
    }

    fn table(&mut self, placed: &InterfaceRoute) -> Result<u32, RoutingError> {
        match &placed.route.table {
            RouteTable::Number(number) => Ok(*number),
            RouteTable::Vrf(name) => {
                let table = match self.requests.get(request_link_by_name(name)) {
                    Ok(RouteNetlinkMessage::NewLink(link)) => vrf_table(&link),
                    Ok(_) | Err(_) => None,
                };
                table.ok_or_else(|| RoutingError::NoVrf(name.clone()))
            }
        }
    }

    /// Removes old routes whose replacement was not installed.
    fn remove_stale(&mut self, stale: &[Routing]) {
        let mut requests = Vec::new();
        for routing in stale {
            requests.extend(self.key(routing).map(|key| self.removal(key, routing)).unwrap_or_default());
        }
        for error in self.requests.perform_each(requests.into_iter()).into_iter().filter_map(Result::err) {
            debug!(refusal = %error, "cannot remove a replaced route");
        }
    }

    /// The requests that remove a released route or rule, and preserve or restore others with the same key.
    fn removal(&mut self, key: Key, routing: &Routing) -> Vec<Request> {
        let others: Vec<Routing> = self.installed.by_key(key).cloned().collect();
        match routing {
            Routing::Rule(rule) => removal_of_rule(rule, &others),
            Routing::Route(placed) if others.iter().any(|other| may_be_confused(placed, other)) => {
                self.removal_beside(placed, &others)
            }
            Routing::Route(placed) => self.plain_removal(placed).into_iter().collect(),
        }
    }

    /// The request that removes a route; `None` if its VRF does not exist, so that the route cannot exist
    /// either.
    fn plain_removal(&mut self, placed: &InterfaceRoute) -> Option<Request> {
        Some((RouteNetlinkMessage::DelRoute(route::to_remove(placed, self.table(placed).ok()?)), 0))
    }

    /// The netlink requests that remove the route `placed`, but keep the kernel routes that the configured
    /// routes in `others` still need.
    fn removal_beside(&mut self, placed: &InterfaceRoute, others: &[Routing]) -> Vec<Request> {
        let Ok(table) = self.table(placed) else { return Vec::new() };
        let Ok(found) = lookup::dump_same_key(&mut self.requests, placed, table) else {
            return self.plain_removal(placed).into_iter().collect();
        };
        let (mut ours, rest): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|found| route::describes(found, placed));

        // A kernel route that also matches another entry is removed only if that entry has a route of its own.
        let mut with_own_route: Vec<&InterfaceRoute> = Vec::new();
        for other in others {
            let Routing::Route(other) = other else { continue };
            if rest.iter().any(|found| route::describes(found, other)) {
                with_own_route.push(other);
            } else {
                ours.retain(|found| !route::describes(found, other));
            }
        }

        let mut requests = Vec::new();
        for unused in &ours {
            // The kernel removes the first route that matches the request, so move other matching routes behind ours.
            for found in &rest {
                if route::has_all_of(found, unused) {
                    requests.extend(self.move_to_end(found, &with_own_route));
                }
            }
            requests.push(exact_removal(unused));
        }
        requests
    }

    /// The requests that remove the kernel route `found` and append it again, if it is one of the `configured` routes.
    fn move_to_end(&mut self, found: &RouteMessage, configured: &[&InterfaceRoute]) -> Vec<Request> {
        let Some(placed) = configured.iter().find(|placed| route::describes(found, placed)) else {
            return Vec::new();
        };
        let Ok(table) = self.table(placed) else { return Vec::new() };

        let addition = RouteNetlinkMessage::NewRoute(route::to_add(placed, table));
        vec![exact_removal(found), (addition, NLM_F_CREATE | NLM_F_APPEND)]
    }

    /// Stops retrying a route or rule that `owner` has released.
    fn forget_missing(&mut self, owner: OwnerId, routing: &Routing) {
        self.restoration.forget(owner, routing);
        self.rejections.forget(owner, routing);
        if self.retries.deadline().is_some() {
            self.retries.forget(&(owner, routing.clone()));
        }
    }

    /// Adds a few of the routes again that an address change may have dropped or made possible. The kernel's reply shows
    /// whether a route was missing, so the host's other routes need not be read.
    fn restore_missing(&mut self, now: Instant, is_wanted: impl Fn(&Routing) -> bool) {
        if let Some(removed) = self.restoration.take_due(now) {
            self.enqueue_rejected(now);
            self.restoration.enqueue(self.installed.routes_affected_by(&removed), true);
        }
        let mut batch = Vec::new();
        for missing in self.restoration.next_batch(is_wanted) {
            if self.is_replaced(&missing.routing) {
                self.restore_if_vacant(missing.owner, &missing.routing);
            } else if !missing.was_installed || self.may_be_missing(&missing.routing) {
                batch.push(missing);
            }
        }

        let wanted: Vec<Routing> = batch.iter().map(|missing| missing.routing.clone()).collect();
        let Additions { adopted, failed } = self.try_add(now, &wanted, |index| batch[index].owner);
        for (index, Missing { owner, routing, was_installed }) in batch.into_iter().enumerate() {
            if was_installed && !adopted.contains(&index) {
                self.restoration.log_dropped(now, &routing);
            }
            if let Some((_, error)) = failed.iter().find(|(of, _)| *of == index) {
                debug!(%routing, %error, "cannot restore the route yet");
                if let Some(key) = self.key(&routing) {
                    self.installed.release(key, &routing, owner);
                }
                self.retries.push(now, (owner, routing));
            } else if !was_installed {
                info!("added {routing} after a retry");
            }
        }
    }

    /// Queues all rejected routes and rules for another attempt.
    fn enqueue_rejected(&mut self, now: Instant) {
        loop {
            let rejected = self.retries.take(now, |_| true);
            if rejected.is_empty() {
                return;
            }
            self.restoration.enqueue(rejected, false);
        }
    }

    /// Restores the preferred source of an IPv6 route. The kernel keeps the route but clears its source when
    /// that address is removed.
    fn complete_source(&mut self, placed: &InterfaceRoute) {
        let Some(IpAddr::V6(_)) = placed.route.source else { return };
        let Ok(table) = self.table(placed) else { return };
        let siblings = lookup::ipv6_siblings(&mut self.requests, placed, table);
        // If several routes share the key, the kernel would replace all of them.
        let [found] = siblings.as_slice() else { return };
        if route::source(found).is_some() || !route::describes(found, placed) {
            return;
        }
        let message = RouteNetlinkMessage::NewRoute(route::to_add(placed, table));
        if let Err(error) = self.requests.perform_one(message, NLM_F_CREATE | NLM_F_REPLACE) {
            warn!("{}: cannot restore the source address: {error}", placed.route);
        }
    }
}

/// The request that removes a route as the kernel has reported it.
fn exact_removal(found: &RouteMessage) -> Request {
    (RouteNetlinkMessage::DelRoute(route::to_remove_exact(found)), 0)
}

/// Whether a request to remove `placed` may remove `other` instead, which has the same [`Key`].
fn may_be_confused(placed: &InterfaceRoute, other: &Routing) -> bool {
    let Routing::Route(other) = other else { return false };
    let has_other_gateway =
        matches!((placed.route.gateway, other.route.gateway), (Some(a), Some(b)) if a != b);
    let has_other_interface = matches!((placed.interface, other.interface), (Some(a), Some(b)) if a != b);
    !has_other_gateway && !has_other_interface
}

/// Whether adding the route `new` with `NLM_F_REPLACE` would replace `old` in the kernel. The caller must have checked
/// that both have the same [`Key`].
fn may_replace(new: &Routing, old: &Routing) -> bool {
    match (new, old) {
        (Routing::Route(new), Routing::Route(old)) => new != old && new.route.from == old.route.from,
        _ => false,
    }
}

/// The routing table of `link`, if it is a VRF.
fn vrf_table(link: &LinkMessage) -> Option<u32> {
    let mut options = link_infos(link).iter().flat_map(|info| match info {
        LinkInfo::Data(InfoData::Vrf(options)) => options.as_slice(),
        _ => &[],
    });
    options.find_map(|option| if let InfoVrf::TableId(table) = option { Some(*table) } else { None })
}

/// Whether the error means that the route, rule or interface does not exist.
fn is_absence(error: &NetlinkError) -> bool {
    [Errno::ESRCH, Errno::ENOENT, Errno::ENODEV].iter().any(|errno| error.is(*errno))
}

/// Returns the netlink requests that remove the policy rule `rule`. The kernel removes the first matching rule, so any
/// rules in `others` that also match are removed too and then added again.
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
