//! Everything that one run of `vrrpd doctor` observed, without interpretation.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::{Family, IfIndex, MacAddr};
use vrrpd_proto::balancer::ServiceDestination;

use super::adverts::{AdvertLog, FlowKey};
use super::daemon::DaemonView;
use super::firewalld::Firewalld;
use super::plan::{Endpoint, Peer, RouteQuery, VipProbe};

/// The name of the nftables table that firewalld manages.
pub(super) const FIREWALLD_TABLE: &str = "firewalld";

/// The result of carrying out a [`super::Plan`]. Times count from the start of the run.
#[derive(Clone, Debug, Default)]
pub struct Observation {
    /// How long adverts were captured.
    pub duration: Duration,
    /// The adverts that entered the host, ahead of the firewall, by the [`Endpoint::interface`] they entered on.
    pub arrived: AdvertLog,
    /// The adverts that a daemon on this host sent, by the [`Endpoint::interface`] they left on.
    pub sent: AdvertLog,
    /// The adverts that a raw socket received, by the interface that the kernel delivered them on. It listens for at
    /// least as long as the capture, so that no advert is missing merely because of when it arrived.
    pub delivered: AdvertLog,
    /// The [`Endpoint::upper`] interfaces that are up, but on which no daemon has joined the group. Such a VMAC takes the
    /// adverts from its own MAC address and delivers none, whatever the firewall does.
    pub idle_uppers: Vec<IfIndex>,
    /// Whether no process had a raw socket for adverts when the run began.
    pub is_daemon_absent: bool,
    pub tests: BTreeMap<Endpoint, EndpointTests>,
    /// The probe rounds of each VIP, oldest first. There are at least three, spread over the whole run.
    pub vips: BTreeMap<VipProbe, Vec<ProbeRound>>,
    /// The unicast peers and the senders of unicast adverts. One that cannot be probed, as behind a router, is absent.
    pub peers: BTreeMap<Peer, Resolution>,
    /// The interfaces of VIPs on which this host answers ARP requests for the addresses of all its interfaces.
    pub without_arp_ignore: BTreeSet<IfIndex>,
    /// The interfaces that have answered a probe, but whose `arp_filter` or `rp_filter` keeps them from answering clients.
    /// The kernel applies neither to a probe.
    pub arp_filtering: BTreeSet<IfIndex>,
    /// The IPv4 senders of captured adverts, and unicast peers, that fail the reverse-path check.
    pub reverse_paths: Vec<ReversePath>,
    /// The results of [`super::Plan::routes`]. A destination without a unicast route is absent.
    pub routes: BTreeMap<RouteQuery, SelectedRoute>,
    /// The interfaces that pass their packets to a bridge, bond or similar interface instead of the IP layer.
    pub ports: BTreeMap<IfIndex, Port>,
    /// The veth interfaces, and the bridges whose only ports are veth or TAP interfaces.
    pub guest_links: BTreeSet<IfIndex>,
    /// The interfaces of VIPs that have `proxy_arp` or `proxy_ndp`.
    pub proxying: BTreeSet<(IfIndex, Family)>,
    pub firewall: Firewall,
    /// `None` if connection tracking is not loaded.
    pub conntrack: Option<ConntrackUsage>,
    /// The results of [`super::Plan::reset_tests`], for each TCP port that was tested.
    pub reset_tests: BTreeMap<Endpoint, BTreeMap<u16, SegmentTests>>,
    /// Whether `net.netfilter.nf_conntrack_tcp_loose` is 0.
    pub tracks_only_from_syn: bool,
    /// `net.ipv4.ip_forward` and `net.ipv6.conf.all.forwarding`. A value that cannot be read is absent.
    pub forwarding: BTreeMap<Family, bool>,
    /// `net.ipv4.vs.backup_only`; `None` if IPVS is not loaded.
    pub ipvs_backup_only: Option<bool>,
    pub balancer: BalancerObservation,
    /// The `.network` file of each interface that systemd-networkd manages without `KeepConfiguration=`.
    pub networkd_files: BTreeMap<IfIndex, String>,
    /// The TCP and UDP sockets that wait for clients.
    pub listeners: BTreeSet<Listener>,
    /// The settings of firewalld, if it is active and the configuration has a VMAC.
    pub firewalld: Option<Firewalld>,
    /// What a running vrrpd reports at the end of the run, by instance name.
    pub daemon: BTreeMap<String, DaemonView>,
    /// What could not be checked.
    pub skipped: Vec<Skipped>,
}

impl Observation {
    /// Whether a VRRP daemon runs, but vrrpd has not reported `instance`.
    pub(super) fn may_run_keepalived(&self, instance: &str) -> bool {
        !self.is_daemon_absent && !self.daemon.contains_key(instance)
    }

    /// Whether an advert from the sender of a captured flow has passed the firewall.
    pub(super) fn is_delivered(&self, arrived: &FlowKey) -> bool {
        self.delivered.with_vrid(arrived.vrid).any(|(key, _)| key.source == arrived.source)
    }

    /// Returns [`DaemonView::can_send`] of an instance, or `None` without a daemon.
    pub(super) fn can_send(&self, instance: &str) -> Option<bool> {
        self.daemon.get(instance)?.can_send
    }
}

/// What the firewall does with the TCP segments of one port that belong to no known connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentTests {
    pub admits_syn: bool,
    pub admits_ack: bool,
    /// Whether both an ACK and a SYN-ACK may leave.
    pub passes_tickles: bool,
}

/// The size of this network namespace's connection tracking table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConntrackUsage {
    /// `net.netfilter.nf_conntrack_count`.
    pub entries: u32,
    /// `net.netfilter.nf_conntrack_max`; 0 for no limit.
    pub limit: u32,
}

/// The route that the kernel selects for a destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SelectedRoute {
    pub interface: IfIndex,
    /// The source address of connections that do not bind to one.
    pub source: Option<IpAddr>,
    pub gateway: Option<IpAddr>,
    /// Whether the kernel added the route for the prefix of an address (`proto kernel`).
    pub is_from_kernel: bool,
}

/// The membership of an interface in a bridge, bond or similar interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Port {
    /// The interface that `ip link` shows as `master`.
    pub controller: IfIndex,
    pub kind: PortKind,
}

/// The type of a [`Port::controller`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortKind {
    Bridge,
    Bond,
    OpenVswitch,
    Other,
}

/// The result of carrying out a [`super::BalancerPlan`].
#[derive(Clone, Debug, Default)]
pub struct BalancerObservation {
    /// The counters of the real servers in the IPVS table whose weight is not 0.
    pub counters: HashMap<ServiceDestination, RealServerCounters>,
    pub connections: ConnectionSummary,
    /// The next hop of each direct-routing real server that is behind a router.
    pub gateways: BTreeMap<IpAddr, IpAddr>,
    /// `net.ipv4.vs.expire_nodest_conn`; `None` if IPVS is not loaded.
    pub expire_nodest_conn: Option<bool>,
}

/// What the connection table of IPVS shows about the protocols that a firewall mark selects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConnectionSummary {
    /// The real servers that have a TCP connection in its handshake.
    pub half_open: BTreeSet<IpAddr>,
    /// The real servers that have a UDP flow.
    pub with_udp: BTreeSet<IpAddr>,
}

/// The counters of one real server before and after the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RealServerCounters {
    pub at_start: Counters,
    pub at_end: Counters,
}

/// What IPVS has counted for a real server since it was added.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    pub connections: u64,
    /// The packets from the real server to the clients.
    pub replies: u64,
}

/// A listening TCP socket or an unconnected UDP socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Listener {
    pub address: IpAddr,
    pub port: u16,
    /// `tcp` or `udp`.
    pub protocol: &'static str,
}

/// What became of the test packets for one [`Endpoint`]. They are for VRID 0 and never leave the host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EndpointTests {
    /// The result of a packet from this host's own address to the group. A unicast endpoint uses the all-hosts group.
    pub own: Option<TestResult>,
    /// The result of a second packet, which is sent only if the first was looped back on a VMAC or ipvlan. It goes to
    /// the all-hosts group on the parent interface. It passes the parent's ingress chains as adverts do, but reaches
    /// the input chains with another interface and destination.
    pub on_parent: Option<TestResult>,
    /// For a unicast endpoint, the results of packets like the first, with each peer's address as the source.
    pub peers: Vec<PeerTest>,
}

/// What became of a test packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TestResult {
    /// It passed the output and input chains.
    Delivered,
    /// It was sent, but no raw socket received it.
    Dropped,
    /// Sending it returned EPERM.
    SendBlocked,
    /// Source NAT rewrote the packet or made the kernel discard it, so its loss proves nothing about adverts.
    Translated,
}

/// The test packet with the source address of a unicast peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerTest {
    pub peer: IpAddr,
    pub result: TestResult,
    /// Whether connection tracking treats the peer's adverts as replies to this host's own; `None` if unknown. It is
    /// looked up only if the packet was dropped.
    pub is_tracked_as_reply: Option<bool>,
}

/// One duplicate-address probe for a VIP, and its answers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProbeRound {
    /// When the probe was sent, or would have been on an interface without ARP or without privileges.
    pub at: Duration,
    /// The interfaces of this host that had the VIP both before the probe and after its answers.
    pub held_on: Vec<IfIndex>,
    /// The distinct MAC addresses in answers that came from the link. This host's own are not filtered out.
    pub answers: Vec<MacAddr>,
}

/// The result of resolving another node's address with ARP or neighbor discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resolution {
    NoRoute,
    Unanswered,
    Answered { interface: IfIndex, macs: Vec<MacAddr> },
}

/// A source address for which the route lookup with this input interface returned EINVAL, while `rp_filter` is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReversePath {
    /// An [`Endpoint::interface`] or [`Endpoint::upper`].
    pub interface: IfIndex,
    pub source: IpAddr,
    /// `net.ipv4.conf.all.rp_filter`.
    pub filter_of_all: u8,
    /// The interface's own `rp_filter`.
    pub filter_of_interface: u8,
}

/// The base chains of the firewall. Rules are not interpreted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Firewall {
    /// The nftables base chains of type `filter`, including those of iptables-nft and firewalld.
    pub chains: Vec<Chain>,
    /// The `INPUT` and `OUTPUT` chains of the `filter` tables of iptables-legacy and ip6tables-legacy.
    pub legacy_chains: Vec<LegacyChain>,
    /// The families for which ufw's chains exist.
    pub ufw: Vec<Family>,
}

impl Firewall {
    /// Whether firewalld manages a table in this network namespace.
    pub fn has_firewalld(&self) -> bool {
        self.chains.iter().any(|chain| chain.table == FIREWALLD_TABLE)
    }
}

/// An nftables base chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chain {
    pub family: TableFamily,
    /// The table's name, converted by [`vrrpd_model::units::any_bytes::text_of`] and not escaped.
    pub table: String,
    /// The chain's name, likewise.
    pub name: String,
    pub hook: Hook,
    /// Whether the policy is drop.
    pub drops: bool,
    /// Whether the chain has at least one rule.
    pub has_rules: bool,
}

/// A built-in chain of the `filter` table of iptables-legacy or ip6tables-legacy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LegacyChain {
    pub family: Family,
    pub hook: Hook,
    /// Whether the policy is DROP.
    pub drops: bool,
    /// Whether the chain has at least one rule.
    pub has_rules: bool,
}

/// The nftables families whose chains can drop an advert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableFamily {
    Ip,
    Ip6,
    Inet,
    Netdev,
}

/// The netfilter hooks that an advert passes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hook {
    Ingress,
    Prerouting,
    Input,
    Output,
    Postrouting,
}

/// A check that could not be made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skipped {
    pub check: Check,
    /// The interface concerned; `None` for all.
    pub interface: Option<IfIndex>,
    /// The cause as a lowercase phrase, such as "requires CAP_NET_RAW (run as root)".
    pub reason: String,
}

/// The parts of an observation that can fail separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// Capturing adverts, or receiving them on a raw socket.
    Capture,
    /// Sending the test packets.
    TestPacket,
    /// Sending duplicate-address probes.
    AddressProbe,
    ReversePath,
    /// Listing the firewall's chains, which only hints need.
    Firewall,
    Forwarding,
    /// Looking up the routes to this host's subnets and to real servers.
    Routes,
    /// Reading the counters of IPVS.
    Counters,
}
