//! The entries of `virtual_routes` and `static_routes`, which use the syntax of `ip route`, and their `encap`
//! tunnels.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::Prefix;
use crate::units::{Family, IfName};

/// A virtual route, installed while the instance is MASTER, or a static route, installed while the daemon
/// runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// Destination prefix. `default` is the /0 prefix of the route's family.
    pub destination: Prefix,
    /// Route type: `unicast`, `blackhole` and so on.
    pub kind: RouteKind,
    /// `from`: source prefix, IPv6 only.
    pub from: Option<Prefix>,
    /// `src`: preferred source address.
    pub source: Option<IpAddr>,
    /// `via`: gateway address.
    pub gateway: Option<IpAddr>,
    /// `dev`: output interface.
    pub dev: Option<IfName>,
    /// `onlink`: treat the gateway as directly reachable on `dev`, even if no prefix matches it.
    pub onlink: bool,
    /// `table` or `vrf`: the routing table.
    pub table: RouteTable,
    /// `protocol`: routing protocol ID. Only routes with keepalived's ID, 18, are tracked.
    pub protocol: u8,
    /// `scope`, as the kernel's number. `None` selects the kernel's default.
    pub scope: Option<u8>,
    /// `metric`. `None` selects the kernel's default: 0 for IPv4 and 1024 for IPv6.
    pub metric: Option<u32>,
    /// `tos`: type of service to match.
    pub tos: u8,
    /// `realms`: source and destination routing realm, IPv4 only.
    pub realms: Option<Realms>,
    /// `encap`: lightweight tunnel encapsulation.
    pub encap: Option<Encap>,
    /// `expires`: lifetime of the route in seconds, IPv6 only.
    pub expires: Option<u32>,
    /// `pref`: the IPv6 router preference (`low`, `medium` or `high`), as the kernel encodes it.
    pub preference: Option<u8>,
    /// `ttl-propagate`: whether MPLS propagates the TTL.
    pub ttl_propagate: Option<bool>,
    /// Route metrics such as `mtu` and `advmss`. If one is repeated, the last value applies.
    pub metrics: BTreeMap<RouteMetric, MetricValue>,
    /// `congctl`: TCP congestion control algorithm.
    pub congestion_control: Option<CongestionControl>,
    /// `nexthop`: the next hops of a multipath route, in file order.
    pub next_hops: Vec<NextHop>,
    /// `add`, `append` or `prepend`: position among routes with the same destination and metric.
    pub placing: Placing,
    /// `no_track`: ignore removal of the route and the state of its `dev`.
    pub no_track: bool,
}

impl Route {
    /// The routing protocol ID that keepalived uses (`RTPROT_KEEPALIVED`).
    pub const KEEPALIVED: u8 = 18;
    /// ID of the `main` routing table.
    pub const MAIN: u32 = 254;

    /// Creates a route to `destination` with default options.
    pub fn plain(destination: Prefix) -> Self {
        Self {
            destination,
            kind: RouteKind::UNICAST,
            from: None,
            source: None,
            gateway: None,
            dev: None,
            onlink: false,
            table: RouteTable::Number(Self::MAIN),
            protocol: Self::KEEPALIVED,
            scope: None,
            metric: None,
            tos: 0,
            realms: None,
            encap: None,
            expires: None,
            preference: None,
            ttl_propagate: None,
            metrics: BTreeMap::new(),
            congestion_control: None,
            next_hops: Vec::new(),
            placing: Placing::Prepend,
            no_track: false,
        }
    }

    /// Returns the route's address family.
    pub const fn family(&self) -> Family {
        self.destination.family()
    }
}

/// Formats the destination, gateway, interface and table in the style of `ip route`.
impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "route {}", self.destination)?;
        if let Some(gateway) = self.gateway {
            write!(f, " via {gateway}")?;
        }
        if let Some(dev) = &self.dev {
            write!(f, " dev {dev}")?;
        }
        match &self.table {
            RouteTable::Number(Self::MAIN) => Ok(()),
            RouteTable::Number(number) => write!(f, " table {number}"),
            RouteTable::Vrf(name) => write!(f, " vrf {name}"),
        }
    }
}

/// The kernel's number of a route type (`RTN_*`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteKind(pub u8);

impl RouteKind {
    /// The default route type, `unicast`.
    pub const UNICAST: Self = Self(1);
}

/// The routing table that a route is added to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RouteTable {
    /// `table`: a routing table by ID. The kernel treats 0 as `main`.
    Number(u32),
    /// `vrf`: the table of the named VRF interface.
    Vrf(IfName),
}

/// How a route is inserted relative to existing routes with the same destination and metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Placing {
    /// `add`: insert the route only if none exists with the same destination and metric.
    Add,
    /// `append`: insert the route after existing routes with the same destination and metric.
    Append,
    /// `prepend`, the default: insert the route before existing routes with the same destination and metric.
    Prepend,
}

/// The source and destination realm of a route or rule (`realms [FROM/]TO`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Realms {
    /// Source realm, or 0 for none.
    pub from: u16,
    /// Destination realm.
    pub to: u16,
}

/// A route metric. The discriminant is the kernel's `RTAX_*` number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RouteMetric {
    /// `mtu`: path MTU in bytes.
    Mtu = 2,
    /// `window`: maximum TCP window to advertise, in bytes.
    Window = 3,
    /// `rtt`: initial round-trip time estimate, in eighths of a millisecond.
    Rtt = 4,
    /// `rttvar`: initial round-trip time variance, in quarters of a millisecond.
    RttVar = 5,
    /// `ssthresh`: initial TCP slow start threshold in packets.
    SsThresh = 6,
    /// `cwnd`: upper limit of the TCP congestion window in packets.
    Cwnd = 7,
    /// `advmss`: TCP maximum segment size to advertise, in bytes.
    AdvMss = 8,
    /// `reordering`: maximum reordering on the path, in packets.
    Reordering = 9,
    /// `hoplimit`: TTL or hop limit of outgoing packets.
    HopLimit = 10,
    /// `initcwnd`: initial TCP congestion window in packets.
    InitCwnd = 11,
    /// `features`: bit mask of per-route TCP features.
    Features = 12,
    /// `rto_min`: minimum TCP retransmission timeout in milliseconds.
    RtoMin = 13,
    /// `initrwnd`: initial TCP receive window in packets.
    InitRwnd = 14,
    /// `quickack`: 1 disables delayed TCP ACKs, 0 allows them.
    QuickAck = 15,
    /// `fastopen_no_cookie`: 1 allows TCP Fast Open without a cookie, 0 does not.
    FastOpenNoCookie = 17,
}

impl RouteMetric {
    /// The bit in the `features` route metric that enables ECN.
    pub const ECN: u32 = 1;
}

/// The value of a route metric, with its `lock` flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetricValue {
    /// The route metric's value, in the unit that [`RouteMetric`] documents.
    pub value: u32,
    /// `lock`: the kernel must not update this route metric.
    pub locked: bool,
}

/// The TCP congestion control algorithm of a route (`congctl [lock] NAME`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CongestionControl {
    /// The kernel's name of the TCP congestion control algorithm.
    pub name: String,
    /// `lock`: applications cannot override the route's TCP congestion control algorithm.
    pub locked: bool,
}

/// One `nexthop` of a multipath route.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextHop {
    /// `via`: gateway address.
    pub gateway: Option<IpAddr>,
    /// `dev`: output interface.
    pub dev: Option<IfName>,
    /// The next hop's `weight` minus 1, as the kernel stores it: 0 to 255.
    pub weight: u8,
    /// `onlink`: treat the gateway as directly reachable.
    pub onlink: bool,
    /// `encap`: lightweight tunnel encapsulation.
    pub encap: Option<Encap>,
    /// `realms`: source and destination realm.
    pub realms: Option<Realms>,
}

/// The encapsulation that a route applies to packets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Encap {
    /// `encap ip`: an IPv4 header.
    Ip(Tunnel),
    /// `encap ip6`: an IPv6 header.
    Ip6(Tunnel),
    /// `encap mpls`: labels, outermost first, 20 bits each.
    Mpls(Vec<u32>),
    /// `encap ila`: the locator for Identifier Locator Addressing.
    Ila(u64),
}

/// Fields of the outer header that an IP tunnel adds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tunnel {
    /// `id`: tunnel ID.
    pub id: Option<u64>,
    /// `dst`: outer destination address, in the tunnel's family.
    pub destination: Option<IpAddr>,
    /// `src`: outer source address, in the tunnel's family.
    pub source: Option<IpAddr>,
    /// Traffic class of the outer header: `tos` for IPv4, `tc` for IPv6.
    pub tos: Option<u8>,
    /// TTL of the outer header: `ttl` for IPv4, `hoplimit` for IPv6.
    pub ttl: Option<u8>,
    /// `flags`: tunnel flags.
    pub flags: Option<u16>,
}
