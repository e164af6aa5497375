//! Counts the connections of the draining instances, and finds those that a drain would harm.

use std::io;
use std::mem::discriminant;
use std::net::IpAddr;

use rustc_hash::{FxHashMap, FxHashSet};
use tracing::debug;
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::drain::{ConnectionCount, CountTarget, DrainTarget, DrainWarning};

use super::connection::Connection;
use super::conntrack::{self, Translated, Translation};
use super::lookups::Lookups;
use super::route_cache::Path;
use super::route_cache::RouteCache;
use super::sockets;
use crate::kernel::netlink::Requests;
use crate::kernel::sock_diag::DiagMessage;

/// Counts the connections of each target, and resets this host's own connections to the VIPs that have moved.
/// `backup_links` are the interfaces on which another node holds a VIP of this one, and `masters` has the source of the
/// adverts for each such VIP. It blocks for as long as it takes to visit every connection of the host.
///
/// # Errors
/// The sockets or the conntrack entries cannot be listed.
pub fn count_connections(
    targets: &[CountTarget],
    backup_links: &[IfIndex],
    masters: &FxHashMap<IpAddr, IpAddr>,
    routes: &RouteCache,
) -> io::Result<Vec<ConnectionCount>> {
    let mut lookups = Lookups::new(routes.take()?)?;
    let vips = targets.iter().flat_map(|one| one.target.vips()).copied().collect();
    let mut by_vip: FxHashMap<IpAddr, OfVip> = FxHashMap::default();
    for socket in sockets::list(&vips)? {
        by_vip.entry(socket.local().ip()).or_default().sockets.push(socket);
    }
    for translated in conntrack::list(&vips)? {
        by_vip.entry(translated.connection.local.ip()).or_default().translated.push(translated);
    }

    let mut counts = Vec::new();
    for CountTarget { instance, target, has_successor, successor_mac } in targets {
        let mut successor = successor_mac.map(|mac| lookups.addresses_of(mac)).unwrap_or_default();
        // The neighbor cache may have dropped the address of an idle connection.
        successor.extend(target.vips().iter().filter_map(|vip| masters.get(vip)));

        let mut inspection = Inspection::new(target, &vips, successor, backup_links, &mut lookups);
        for of_vip in target.vips().iter().filter_map(|vip| by_vip.get(vip)) {
            inspection.add(of_vip);
        }

        let Inspection { connections, warnings, own_sockets, .. } = inspection;
        if *has_successor {
            reset(own_sockets);
        }
        counts.push(ConnectionCount { instance: *instance, connections: connections.len() as u64, warnings });
    }
    routes.store(lookups.into_paths());
    Ok(counts)
}

/// The connections of one VIP.
#[derive(Default)]
struct OfVip {
    sockets: Vec<DiagMessage>,
    translated: Vec<Translated>,
}

/// What has been found for one instance.
struct Inspection<'a> {
    target: &'a DrainTarget,
    /// The VIPs of all draining instances.
    vips: &'a FxHashSet<IpAddr>,
    /// The new master's own addresses, as far as they are known.
    successor: FxHashSet<IpAddr>,
    backup_links: &'a [IfIndex],
    lookups: &'a mut Lookups,
    connections: FxHashSet<Connection>,
    warnings: Vec<DrainWarning>,
    /// The sockets whose peer is this host itself.
    own_sockets: Vec<DiagMessage>,
    /// The VIPs for which the delivery of arriving segments has been verified.
    verified: FxHashSet<IpAddr>,
    has_bridge_netfilter: FxHashMap<Family, bool>,
    /// Whether the instance's interface is up, once that has been looked up.
    is_up: Option<bool>,
}

impl<'a> Inspection<'a> {
    fn new(
        target: &'a DrainTarget,
        vips: &'a FxHashSet<IpAddr>,
        successor: FxHashSet<IpAddr>,
        backup_links: &'a [IfIndex],
        lookups: &'a mut Lookups,
    ) -> Self {
        Self {
            target,
            vips,
            successor,
            backup_links,
            lookups,
            connections: FxHashSet::default(),
            warnings: Vec::new(),
            own_sockets: Vec::new(),
            verified: FxHashSet::default(),
            has_bridge_netfilter: FxHashMap::default(),
            is_up: None,
        }
    }

    fn add(&mut self, of_vip: &OfVip) {
        for socket in &of_vip.sockets {
            let connection = Connection::from(socket);
            if self.is_own(connection) {
                self.own_sockets.push(socket.clone());
            } else if self.is_covered(connection) {
                self.count(connection);
            }
        }
        for &Translated { connection, translation } in &of_vip.translated {
            if !self.is_own(connection) && self.is_covered(connection) {
                self.add_translated(connection, translation);
            }
        }
    }

    fn is_own(&mut self, connection: Connection) -> bool {
        self.vips.contains(&connection.remote.ip()) || self.reply_path(connection) == Path::Local
    }

    /// The new master delivers its own segments for a VIP to itself, so its connections to this node can never end. They
    /// stay open during the drain, in case the VIP returns.
    fn is_covered(&self, connection: Connection) -> bool {
        !self.target.balanced().contains(&connection.local)
            && !self.successor.contains(&connection.remote.ip())
    }

    fn reply_path(&mut self, connection: Connection) -> Path {
        self.lookups.path(Some(connection.local.ip()), connection.remote.ip())
    }

    fn add_translated(&mut self, connection: Connection, translation: Translation) {
        match translation {
            Translation::Source => self.warn(DrainWarning::SourceNat(connection.local.ip())),
            Translation::Destination { server, keeps_source: true } if self.is_behind_a_vip(server) => {
                self.warn(DrainWarning::PortForward(connection.local));
            }
            Translation::Destination { .. } if self.is_bridged(Family::of(connection.local.ip())) => {
                // The new master resets it, so there is nothing to wait for.
                return self.warn(DrainWarning::BridgedNat(connection.local));
            }
            Translation::Destination { .. } => {}
        }
        self.count(connection);
    }

    /// Whether `server` is on the side of a VIP that another node holds, which is presumably its gateway. A container of
    /// this host is not.
    fn is_behind_a_vip(&mut self, server: IpAddr) -> bool {
        match self.lookups.path(None, server) {
            Path::OnLink(interface) | Path::Router(interface, _) => self.backup_links.contains(&interface),
            Path::NoRoute => true,
            Path::Local | Path::Other => false,
        }
    }

    /// The new master is assumed to be set up like this node.
    fn is_bridged(&mut self, family: Family) -> bool {
        let look_up = || self.lookups.has_bridge_netfilter(self.target.interface(), family);
        *self.has_bridge_netfilter.entry(family).or_insert_with(look_up)
    }

    /// Counts a connection, and checks that its segments can still arrive and be answered.
    fn count(&mut self, connection: Connection) {
        self.connections.insert(connection);

        let (vip, client) = (connection.local.ip(), connection.remote.ip());
        match self.reply_path(connection) {
            Path::OnLink(interface) | Path::Router(interface, _) if interface == self.target.interface() => {
                if self.verified.insert(vip) && !self.lookups.is_delivered(interface, client, vip) {
                    self.warn_of_lost_delivery(vip, client);
                }
            }
            // What is left is typically the default route of a management network.
            Path::Router(..) if self.target.is_routed_by_master(client) => self.warn_of_lost_route(client),
            Path::NoRoute => self.warn_of_lost_route(client),
            Path::OnLink(_) | Path::Router(..) | Path::Local | Path::Other => {}
        }
    }

    /// A reverse path filter also stops the delivery if the route to the client has gone since it was looked up.
    fn warn_of_lost_delivery(&mut self, vip: IpAddr, client: IpAddr) {
        if self.lookups.current_path(Some(vip), client) == Path::NoRoute {
            self.warn_of_lost_route(client);
        } else {
            self.warn(DrainWarning::NotDelivered(vip));
        }
    }

    fn warn_of_lost_route(&mut self, client: IpAddr) {
        let is_up = *self.is_up.get_or_insert_with(|| self.lookups.is_up(self.target.interface()));
        self.warn(if is_up { DrainWarning::NoRoute(client) } else { DrainWarning::InterfaceDown });
    }

    fn warn(&mut self, warning: DrainWarning) {
        if !self.warnings.iter().any(|known| discriminant(known) == discriminant(&warning)) {
            self.warnings.push(warning);
        }
    }
}

/// Resets the connections of `sockets`. A kernel that cannot do that is reported as `reset_unavailable` already.
fn reset(mut sockets: Vec<DiagMessage>) {
    sockets.retain(DiagMessage::can_be_destroyed);
    if sockets.is_empty() {
        return;
    }
    match Requests::new() {
        Ok(mut requests) => drop(requests.perform(sockets.into_iter().map(DiagMessage::into_destroy), 0)),
        Err(error) => debug!(%error, "cannot reset this host's own connections to a VIP"),
    }
}
