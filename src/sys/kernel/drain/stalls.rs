//! Finds the connections that hang because this node drains them, and resets them. The other connections continue.
//!
//! A route lookup cannot show whether a router passes the replies from a VIP, or whether the firewall accepts segments for
//! an address that is no longer local. The client's retransmissions show both.

use std::collections::hash_map::Entry;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use rustc_hash::{FxHashMap, FxHashSet};
use tracing::warn;
use vrrpd_proto::drain::{ConnectionCount, CountTarget, DrainTarget, DrainWarning};

use super::connection::Connection;
use super::flow::Flow;
use super::lookups::Lookups;
use super::route_cache::Path;
use super::route_cache::RouteCache;
use super::segment_tap::{Arrival, SegmentTap};
use crate::kernel::netlink::Requests;
use crate::kernel::sock_diag::DiagMessage;

/// For how long after the start of a drain clients may acknowledge data that this node has sent as MASTER.
const SETTLE_TIME: Duration = Duration::from_millis(500);
/// Limit on the connections that are observed. When it is exceeded, the less recently active half is dropped.
const MAX_FLOWS: usize = 10_000;

/// Observes the drained connections from one count to the next. Dropping the last clone blocks for milliseconds.
#[derive(Clone, Default)]
pub struct StallWatch(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    observer: Option<Observer>,
    has_failed: bool,
}

impl StallWatch {
    /// Resets the connections of `targets` that hang, and adds the reasons to their `counts`. `may_change_routing` is set
    /// if any instance has virtual routes, virtual rules or notify scripts, which may have changed the route of the replies.
    pub fn examine(
        &self,
        targets: &[CountTarget],
        may_change_routing: bool,
        routes: &RouteCache,
        counts: &mut [ConnectionCount],
    ) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let warnings = state.examine(targets, may_change_routing, routes).unwrap_or_else(|error| {
            if !std::mem::replace(&mut state.has_failed, true) {
                warn!("cannot observe the drained TCP connections, so one that hangs is not reset: {error}");
            }
            FxHashMap::default()
        });

        for CountTarget { instance, target, .. } in targets {
            if let Some(warning) = target.vips().iter().find_map(|vip| warnings.get(vip))
                && let Some(count) = counts.iter_mut().find(|count| count.instance == *instance)
            {
                count.warnings.push(*warning);
            }
        }
    }
}

impl State {
    /// Returns a warning for each VIP of which a connection has been reset.
    fn examine(
        &mut self,
        targets: &[CountTarget],
        may_change_routing: bool,
        routes: &RouteCache,
    ) -> io::Result<FxHashMap<IpAddr, DrainWarning>> {
        let observer = match &mut self.observer {
            Some(observer) => observer,
            none => none.insert(Observer::open()?),
        };
        observer.set_targets(targets);
        let retransmitting = observer.read();
        let mut warnings = FxHashMap::default();
        if retransmitting.is_empty() {
            return Ok(warnings);
        }

        let mut kernel = Kernel { lookups: Lookups::new(routes.take()?)?, sockets: Requests::new()? };
        observer.record_working_routes(&mut kernel.lookups);
        for connection in retransmitting {
            if let Some(warning) = observer.reset_if_hanging(connection, may_change_routing, &mut kernel) {
                warnings.entry(connection.local.ip()).or_insert(warning);
            }
        }
        routes.store(kernel.lookups.into_paths());
        Ok(warnings)
    }
}

/// The netlink sockets of one examination.
struct Kernel {
    lookups: Lookups,
    sockets: Requests<DiagMessage>,
}

struct Observer {
    tap: SegmentTap,
    vips: FxHashMap<IpAddr, ObservedVip>,
    connections: FxHashMap<Connection, Observed>,
}

struct ObservedVip {
    target: Arc<DrainTarget>,
    settled_at: Duration,
    /// The routes over which some client has received a reply from the VIP.
    working_routes: FxHashSet<Path>,
}

struct Observed {
    flow: Flow,
    /// The state of the socket when the client began to retransmit its latest segment.
    sample: Option<SocketSample>,
    is_route_recorded: bool,
    /// Why the connection has been reset.
    warning: Option<DrainWarning>,
}

#[derive(Clone, Copy)]
struct SocketSample {
    at: Duration,
    received_segments: u32,
}

impl Observer {
    fn open() -> io::Result<Self> {
        Ok(Self {
            tap: SegmentTap::open_incoming()?,
            vips: FxHashMap::default(),
            connections: FxHashMap::default(),
        })
    }

    fn set_targets(&mut self, targets: &[CountTarget]) {
        let mut earlier = std::mem::take(&mut self.vips);
        let settled_at = wall_clock() + SETTLE_TIME;
        for CountTarget { target, .. } in targets {
            for &vip in target.vips() {
                let new = || ObservedVip {
                    target: target.clone(),
                    settled_at,
                    working_routes: FxHashSet::default(),
                };
                self.vips.entry(vip).or_insert_with(|| earlier.remove(&vip).unwrap_or_else(new));
            }
        }
        if !earlier.is_empty() {
            self.connections.retain(|connection, _| !earlier.contains_key(&connection.local.ip()));
        }
    }

    /// Records the segments that have arrived. Returns the connections that have had a retransmission.
    fn read(&mut self) -> FxHashSet<Connection> {
        self.limit_connections();

        let mut retransmitting = FxHashSet::default();
        for arrival in self.tap.read() {
            let connection = arrival.segment.connection;
            // The tap also shows each segment on the interfaces below the instance's, such as the ports of a bond.
            let Some(vip) = self.vips.get(&connection.local.ip()) else { continue };
            if vip.target.interface() != arrival.interface {
                continue;
            }
            match self.connections.entry(connection) {
                Entry::Vacant(entry) => {
                    entry.insert(Observed::new(arrival));
                }
                Entry::Occupied(mut entry) => {
                    let observed = entry.get_mut();
                    observed.flow.record(arrival, vip.settled_at);
                    if observed.flow.is_retransmitting() {
                        retransmitting.insert(connection);
                    } else {
                        observed.sample = None;
                    }
                }
            }
        }
        retransmitting
    }

    fn limit_connections(&mut self) {
        if self.connections.len() > MAX_FLOWS {
            let mut times: Vec<Duration> =
                self.connections.values().map(|one| one.flow.latest().at).collect();
            let (_, &mut median, _) = times.select_nth_unstable(self.connections.len() / 2);
            self.connections.retain(|_, one| one.flow.latest().at > median);
        }
    }

    /// Looks up the routes of the clients that have received a reply. Only a stall makes that worth its time.
    fn record_working_routes(&mut self, lookups: &mut Lookups) {
        if !self.connections.values().any(|one| one.flow.is_stalled()) {
            return;
        }
        for (connection, observed) in &mut self.connections {
            if observed.flow.is_answered()
                && !std::mem::replace(&mut observed.is_route_recorded, true)
                && let Some(vip) = self.vips.get_mut(&connection.local.ip())
            {
                vip.working_routes.insert(reply_path(*connection, lookups));
            }
        }
    }

    /// Resets a connection whose client retransmits, if the drain is the cause. Returns the reason in that case.
    fn reset_if_hanging(
        &mut self,
        connection: Connection,
        may_change_routing: bool,
        kernel: &mut Kernel,
    ) -> Option<DrainWarning> {
        let vip = self.vips.get(&connection.local.ip())?;
        let observed = self.connections.get_mut(&connection)?;
        // A connection that NAT translates has no socket.
        let socket = kernel.find_socket(connection, &vip.target);
        let is_dropped = socket.as_ref().is_some_and(|socket| observed.has_missed_segments(socket));
        if !observed.flow.is_stalled() {
            return None;
        }

        // A connection that has been reset is still stalled if its reset was lost.
        if observed.warning.is_none() {
            observed.warning = if is_dropped {
                Some(DrainWarning::Filtered(connection.local))
            } else {
                vip.dead_route(connection, may_change_routing, &mut kernel.lookups)
            };
        }
        let warning = observed.warning?;

        self.tap.send_back(observed.flow.latest());
        if let Some(socket) = socket.filter(DiagMessage::can_be_destroyed) {
            // If this fails, the socket only prolongs the drain.
            drop(kernel.sockets.perform_one(socket.into_destroy(), 0));
        }
        Some(warning)
    }
}

impl ObservedVip {
    /// Returns the warning for a stalled connection, if this node may have had another route to the client as MASTER, and
    /// no client has received a reply over the present one. Any other stall is presumably loss near the client.
    fn dead_route(
        &self,
        connection: Connection,
        may_change_routing: bool,
        lookups: &mut Lookups,
    ) -> Option<DrainWarning> {
        let (vip, client) = (connection.local.ip(), connection.remote.ip());
        if !may_change_routing && !self.target.is_routed_by_master(client) {
            return None;
        }
        let path = reply_path(connection, lookups);
        if self.working_routes.contains(&path) {
            return None;
        }

        let router = match path {
            Path::OnLink(interface) if interface == self.target.interface() => return None,
            Path::Local => return None,
            Path::Router(_, router) => Some(router),
            Path::OnLink(_) | Path::NoRoute | Path::Other => None,
        };
        Some(DrainWarning::DeadRoute { vip, client, router })
    }
}

impl Observed {
    fn new(first: Arrival) -> Self {
        Self { flow: Flow::new(first), sample: None, is_route_recorded: false, warning: None }
    }

    /// Whether `socket` has received nothing since the first call for this segment, although the segment has arrived
    /// again. That first call takes the sample.
    fn has_missed_segments(&mut self, socket: &DiagMessage) -> bool {
        let Some(received_segments) = socket.received_segments() else { return false };
        let sample = self.sample.get_or_insert(SocketSample { at: wall_clock(), received_segments });
        sample.at < self.flow.latest().at && sample.received_segments == received_segments
    }
}

impl Kernel {
    fn find_socket(&mut self, connection: Connection, target: &DrainTarget) -> Option<DiagMessage> {
        let request = DiagMessage::find(connection.local, connection.remote, target.interface());
        // The kernel returns the listening socket if the connection has none.
        self.sockets.get(request).ok().filter(|socket| Connection::from(socket) == connection)
    }
}

fn reply_path(connection: Connection, lookups: &mut Lookups) -> Path {
    lookups.path(Some(connection.local.ip()), connection.remote.ip())
}

/// Returns the time on the clock of [`Arrival::at`].
fn wall_clock() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}
