//! Routes and rules in the tables of this host.
//!
//! Owns a netlink request socket, the subscription to notices, and the list of what was put in place. In: routes and
//! rules to add or remove. Out: those that the kernel refused, with its reason; those that somebody else removed.
//! Never here: when something is held, waiting for the kernel (it answers within the call).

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
    /// The kernel refused to add it.
    #[error("adding: {0}")]
    Add(#[source] Refusal),
    /// The kernel refused to remove it.
    #[error("removing: {0}")]
    Remove(#[source] Refusal),
    /// Its `vrf` is none.
    #[error("{0} is no VRF")]
    NoVrf(IfName),
}

/// Routes that are put back at once, some 0.2 ms each: adverts are due between them.
const SLICE: usize = 16;

/// Adds and removes routes and rules, and notices when somebody else removes one.
pub struct RoutingTables {
    requests: Requests,
    watch: Watch,
    installed: Installed,
    refused: Refused<(Holder, Routing)>,
    upkeep: Upkeep,
    /// Routes that stand until another one to the same destination takes their place.
    giving_way: HashMap<Key, Routing>,
}

impl RoutingTables {
    /// # Errors
    /// The kernel's refusal of a netlink socket.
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

    /// Room for what the kernel tells.
    pub fn set_receive_buffer(&mut self, buffers: &NetlinkBuffers) {
        self.requests.set_receive_buffer(buffers.requests);
        self.watch.set_receive_buffer(buffers.notices);
    }

    /// Begins or ends to notice what others remove. Needs the runtime.
    ///
    /// # Errors
    /// The kernel's refusal of a netlink socket.
    pub fn watch(&mut self, on: bool) -> io::Result<()> {
        self.watch.switch(on)
    }

    /// Puts routes and rules in place for `holder`, in order; what exists already is adopted.
    ///
    /// Returns the place in `wanted` of each that was refused, with the reason; those are tried again at
    /// [`Self::deadline`] until they are removed, the others are there now.
    pub fn add(&mut self, now: Instant, holder: Holder, wanted: &[Routing]) -> Vec<(usize, RoutingError)> {
        let failed = self.try_add(wanted, |_| holder);
        for (place, _) in &failed {
            self.refused.push(now, (holder, wanted[*place].clone()));
        }
        failed
    }

    /// When [`Self::retry`] wants to be called.
    pub fn deadline(&self) -> Option<Instant> {
        [self.refused.deadline(), self.upkeep_at()].into_iter().flatten().min()
    }

    /// Tries again what was refused and is still wanted: a gateway may be reachable now. Puts back what went with an
    /// address.
    pub fn retry(&mut self, now: Instant, is_wanted: impl Fn(&Routing) -> bool) {
        self.keep_up(now, &is_wanted);
        if self.refused.deadline().is_none_or(|at| now < at) {
            return;
        }
        let waiting = self.refused.take(now, |(_, routing)| is_wanted(routing));
        let (holders, waiting): (Vec<Holder>, Vec<Routing>) = waiting.into_iter().unzip();
        let failed = self.try_add(&waiting, |place| holders[place]);
        for (place, (holder, routing)) in holders.into_iter().zip(waiting).enumerate() {
            match failed.iter().find(|(of, _)| *of == place) {
                Some((_, error)) => {
                    debug!(%routing, %error, "still refused");
                    self.refused.keep((holder, routing));
                }
                None => info!("{routing} is in place now"),
            }
        }
    }

    /// Waits for something tracked to be removed by somebody else. Cancel-safe.
    ///
    /// # Errors
    /// The runtime's when it shuts down.
    pub async fn next(&mut self) -> io::Result<Routing> {
        loop {
            if let Some(gone) = self.watch.known() {
                return Ok(gone);
            }
            // Only then a look at the socket: the worker asks at every turn.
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
        let mut answers = self.requests.perform_each(sent).into_iter();
        let mut failed = Vec::new();
        for (place, (routing, message)) in wanted.iter().zip(messages).enumerate() {
            if let Err(error) = message {
                failed.push((place, error));
                continue;
            }
            match answers.next() {
                Some(Err(refusal)) if !self.is_adopted(routing, &refusal) => {
                    failed.push((place, RoutingError::Add(refusal)));
                }
                _ => self.note(routing, holder(place)),
            }
        }
        // What could not be replaced is not wanted all the same.
        let stale: Vec<_> = failed.iter().filter_map(|(place, _)| replaced[*place].clone()).collect();
        self.remove_stale(&stale);
        failed
    }

    fn take_giving_way(&mut self, routing: &Routing) -> Option<Routing> {
        if self.giving_way.is_empty() {
            return None;
        }
        let key = self.key(routing)?;
        self.giving_way.remove(&key)
    }

    fn note(&mut self, routing: &Routing, holder: Holder) {
        if let Some(key) = self.key(routing) {
            self.installed.insert(key, routing, holder);
        }
    }

    /// Whether it was there already. `add` is refused beside any other route to the same place.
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
        let told = self.told_of(Key::Route(route::key(&placed.route, table)), placed);
        told.unwrap_or_default().iter().any(|told| route::is_about(told, placed))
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

/// Whether the kernel puts `new` in the place of `old`, both being known by the same key.
fn may_replace(new: &Routing, old: &Routing) -> bool {
    match (new, old) {
        (Routing::Route(new), Routing::Route(old)) => new != old && new.route.from == old.route.from,
        _ => false,
    }
}

/// The table of the VRF of that name, if this is it.
fn vrf_table(link: &LinkMessage, name: &IfName) -> Option<u32> {
    let is_name =
        |attribute: &LinkAttribute| matches!(attribute, LinkAttribute::IfName(told) if told == name.as_str());
    if !link.attributes.iter().any(is_name) {
        return None;
    }
    let infos = link.attributes.iter().flat_map(|attribute| match attribute {
        LinkAttribute::LinkInfo(infos) => infos.as_slice(),
        _ => &[],
    });
    let vrf = infos.flat_map(|info| match info {
        LinkInfo::Data(InfoData::Vrf(told)) => told.as_slice(),
        _ => &[],
    });
    vrf.filter_map(|told| match told {
        InfoVrf::TableId(table) => Some(*table),
        _ => None,
    })
    .next()
}

/// No such route, no such rule, no such interface.
fn is_absence(refusal: &Refusal) -> bool {
    [Errno::ESRCH, Errno::ENOENT, Errno::ENODEV].iter().any(|errno| refusal.is(*errno))
}

/// Both families, for requests.
const FAMILIES: [Family; 2] = [Family::V4, Family::V6];
