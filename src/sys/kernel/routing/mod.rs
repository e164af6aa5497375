//! Installs and removes routes and policy rules through synchronous netlink requests, and detects their
//! removal by other processes.

mod installed;
mod removal;
mod upkeep;
mod watch;

use std::collections::HashMap;
use std::io;

use installed::{Installed, Key};
use nix::errno::Errno;
use rtnetlink::packet_core::{NLM_F_CREATE, NLM_F_REPLACE};
use rtnetlink::packet_route::link::{InfoData, InfoVrf, LinkAttribute, LinkInfo, LinkMessage};
use tracing::{debug, info};
pub use upkeep::AddressChange;
use upkeep::Upkeep;
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::{NetlinkBuffers, Placing, RouteTable};
use vrrpd_model::units::{Family, IfName, Instant};
use vrrpd_proto::vrrp::{InterfaceRoute, Routing};
use watch::Watch;

use super::holders::Holder;
use super::netlink::{Refusal, Requests, request_links};
use super::refused::Refused;
use super::{route, rule};

/// Why a route or rule could not be added or removed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RoutingError {
    /// The kernel rejected adding the route or rule.
    #[error("adding: {0}")]
    Add(#[source] Refusal),
    /// The kernel rejected removing the route or rule.
    #[error("removing: {0}")]
    Remove(#[source] Refusal),
    /// The interface named by `vrf` is not a VRF.
    #[error("{0} is no VRF")]
    NoVrf(IfName),
}

/// Number of routes restored in one step, at about 0.2 ms each, so that adverts can be sent between steps.
const SLICE: usize = 16;

/// Adds and removes routes and rules, and detects when another process removes one.
pub struct RoutingTables {
    requests: Requests,
    watch: Watch,
    installed: Installed,
    //=> retries
    refused: Refused<(Holder, Routing)>,
    upkeep: Upkeep,
    /// Released routes that stay in the kernel until a new route to the same destination replaces them.
    //=> to_replace
    giving_way: HashMap<Key, Routing>,
}

impl RoutingTables {
    /// Opens the netlink socket.
    pub fn new() -> io::Result<Self> {
        let mut requests = Requests::new()?;
        requests.filter_dumps();
        Ok(Self {
            watch: Watch::new(requests.port()),
            requests,
            installed: Installed::default(),
            refused: Refused::default(),
            upkeep: Upkeep::default(),
            giving_way: HashMap::new(),
        })
    }

    /// Sets the receive buffer sizes of the netlink sockets.
    pub fn set_receive_buffer(&mut self, buffers: &NetlinkBuffers) {
        self.requests.set_receive_buffer(buffers.requests);
        self.watch.set_receive_buffer(buffers.notices);
    }

    /// Starts or stops watching for removals by other processes. Must be called within a tokio runtime.
    pub fn watch(&mut self, on: bool) -> io::Result<()> {
        self.watch.switch(on)
    }

    /// Installs routes and rules for `holder`, in order. Existing ones are adopted.
    ///
    /// Returns the index and error of each that the kernel rejected. Those are retried at [`Self::deadline`]
    /// until they are removed.
    pub fn add(&mut self, now: Instant, holder: Holder, wanted: &[Routing]) -> Vec<(usize, RoutingError)> {
        let failed = self.try_add(wanted, |_| holder);
        for (index, _) in &failed {
            self.refused.push(now, (holder, wanted[*index].clone()));
        }
        failed
    }

    /// When to call [`Self::retry`].
    pub fn deadline(&self) -> Option<Instant> {
        [self.refused.deadline(), self.upkeep_at()].into_iter().flatten().min()
    }

    /// Retries rejected routes and rules that are still wanted, since a gateway may have become reachable.
    /// Also restores routes that the kernel dropped with an address.
    pub fn retry(&mut self, now: Instant, is_wanted: impl Fn(&Routing) -> bool) {
        self.keep_up(now, &is_wanted);
        if self.refused.deadline().is_none_or(|at| now < at) {
            return;
        }
        let waiting = self.refused.take(now, |(_, routing)| is_wanted(routing));
        let (holders, waiting): (Vec<Holder>, Vec<Routing>) = waiting.into_iter().unzip();
        let failed = self.try_add(&waiting, |index| holders[index]);
        for (index, (holder, routing)) in holders.into_iter().zip(waiting).enumerate() {
            match failed.iter().find(|(of, _)| *of == index) {
                Some((_, error)) => {
                    debug!(%routing, %error, "still refused");
                    self.refused.keep((holder, routing));
                }
                None => info!("{routing} is in place now"),
            }
        }
    }

    /// Waits until another process removes a tracked route or rule. Cancel-safe.
    ///
    /// # Errors
    /// The runtime is shutting down.
    pub async fn next(&mut self) -> io::Result<Routing> {
        loop {
            if let Some(gone) = self.watch.known() {
                return Ok(gone);
            }
            // Read the socket only when it is ready, since the event loop calls this on every iteration.
            self.watch.readable().await?;
            if let Some(gone) = self.watch.next(&mut self.requests, &mut self.installed) {
                return Ok(gone);
            }
        }
    }

    fn try_add(
        &mut self,
        wanted: &[Routing],
        holder: impl Fn(usize) -> Holder,
    ) -> Vec<(usize, RoutingError)> {
        let replaced: Vec<_> = wanted.iter().map(|routing| self.take_giving_way(routing)).collect();
        let messages: Vec<_> = wanted.iter().map(|routing| self.addition(routing)).collect();
        let messages: Vec<_> = messages
            .into_iter()
            .zip(&replaced)
            .map(|(message, replaced)| match replaced {
                Some(_) => message.map(|(message, _)| (message, NLM_F_CREATE | NLM_F_REPLACE)),
                None => message,
            })
            .collect();
        let sent = messages.iter().flatten().cloned();
        let mut results = self.requests.perform_each(sent).into_iter();
        let mut failed = Vec::new();
        for (index, (routing, message)) in wanted.iter().zip(messages).enumerate() {
            if let Err(error) = message {
                failed.push((index, error));
                continue;
            }
            match results.next() {
                Some(Err(refusal)) if !self.is_adopted(routing, &refusal) => {
                    failed.push((index, RoutingError::Add(refusal)));
                }
                _ => self.note(routing, holder(index)),
            }
        }
        // An old route must go even if its replacement was rejected.
        let stale: Vec<_> = failed.iter().filter_map(|(index, _)| replaced[*index].clone()).collect();
        self.remove_stale(&stale);
        failed
    }

    //=> take_replaced
    fn take_giving_way(&mut self, routing: &Routing) -> Option<Routing> {
        if self.giving_way.is_empty() {
            return None;
        }
        let key = self.key(routing)?;
        self.giving_way.remove(&key)
    }

    //=> record_installed
    fn note(&mut self, routing: &Routing, holder: Holder) {
        if let Some(key) = self.key(routing) {
            self.installed.insert(key, routing, holder);
        }
    }

    /// Whether a rejection means that the route or rule already exists. With `add`, any other route to the
    /// same destination also causes EEXIST.
    fn is_adopted(&mut self, routing: &Routing, refusal: &Refusal) -> bool {
        if !refusal.is(Errno::EEXIST) {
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
        let Ok(table) = self.table(placed) else { return false };
        let found = self.told_of(Key::Route(route::key(&placed.route, table)), placed);
        found.unwrap_or_default().iter().any(|found| route::is_about(found, placed))
    }

    fn addition(&mut self, routing: &Routing) -> Result<(RouteNetlinkMessage, u16), RoutingError> {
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
                let links = self.requests.dump(&request_links()).unwrap_or_default();
                let table = links.iter().find_map(|entry| match entry {
                    RouteNetlinkMessage::NewLink(link) => vrf_table(link, name),
                    _ => None,
                });
                table.ok_or_else(|| RoutingError::NoVrf(name.clone()))
            }
        }
    }
}

/// Whether `NLM_F_REPLACE` makes the kernel replace `old` by `new`, given that they have the same key.
fn may_replace(new: &Routing, old: &Routing) -> bool {
    match (new, old) {
        (Routing::Route(new), Routing::Route(old)) => new != old && new.route.from == old.route.from,
        _ => false,
    }
}

/// The routing table of `link`, if it is the VRF called `name`.
fn vrf_table(link: &LinkMessage, name: &IfName) -> Option<u32> {
    let is_name = |attribute: &LinkAttribute| matches!(attribute, LinkAttribute::IfName(found) if found == name.as_str());
    if !link.attributes.iter().any(is_name) {
        return None;
    }
    let infos = link.attributes.iter().flat_map(|attribute| match attribute {
        LinkAttribute::LinkInfo(infos) => infos.as_slice(),
        _ => &[],
    });
    let vrf = infos.flat_map(|info| match info {
        LinkInfo::Data(InfoData::Vrf(found)) => found.as_slice(),
        _ => &[],
    });
    vrf.filter_map(|found| match found {
        InfoVrf::TableId(table) => Some(*table),
        _ => None,
    })
    .next()
}

/// Whether the error means that the route, rule or interface does not exist.
fn is_absence(refusal: &Refusal) -> bool {
    [Errno::ESRCH, Errno::ENOENT, Errno::ENODEV].iter().any(|errno| refusal.is(*errno))
}

/// The address families to dump.
const FAMILIES: [Family; 2] = [Family::V4, Family::V6];
