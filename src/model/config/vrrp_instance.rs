//! `vrrp_instance`: one virtual router.

use std::net::{IpAddr, Ipv4Addr};
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Authentication, NotifyScripts, OwnInterface, OwnKind, Route, Rule, Tracked, VirtualAddress};
use crate::units::{AdvertInterval, Family, IfName, Priority, Version, Vrid, Weight};

/// A `vrrp_instance` block, with unset values filled in from `global_defs` and keepalived's defaults.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VrrpInstance {
    /// Name of the `vrrp_instance` block.
    pub name: String,
    /// `virtual_router_id`: the VRID.
    pub vrid: Vrid,
    /// Address family of the adverts: that of the first VIP, source address or peer in the block, or IPv4 if
    /// there is none.
    pub family: Family,
    /// `interface`: the interface that the instance runs on. `None` only with unicast peers and a configured
    /// source address.
    pub interface: Option<IfName>,
    /// The VMAC or ipvlan on top of `interface`, from `use_vmac` or `use_ipvlan`.
    pub own_interface: Option<Box<OwnInterface>>,
    /// `vmac_xmit_base`: send and receive adverts on `interface` instead of the VMAC.
    pub xmit_base: bool,
    /// `use_vmac_addr`: put every VIP on a VMAC.
    pub vmac_for_addresses: bool,
    /// Additional VMAC interfaces that hold VIPs but carry no adverts.
    pub address_interfaces: Vec<OwnInterface>,
    /// `vrf`: the VRF for unicast adverts when there is no `interface`.
    pub vrf: Option<IfName>,
    /// `state`: the configured initial state. An address owner with `state BACKUP` waits for adverts before
    /// it becomes MASTER. Other instances ignore this setting at run time.
    pub initial_state: InitialState,
    /// `priority`: the base priority, before tracking weights are applied.
    pub priority: Priority,
    /// `advert_int`: the advert interval, in the unit of the instance's VRRP version.
    pub advert_interval: AdvertInterval,
    /// `down_timer_adverts`: adverts that a master may miss, 1 to 100; default 3.
    pub down_timer_adverts: u8,
    /// The preemption mode, from `preempt`, `nopreempt` and `preempt_delay`.
    pub preemption: Preemption,
    /// Whether adverts are multicast or unicast, and their destinations.
    pub transport: Transport,
    /// Source address of adverts (`mcast_src_ip`, `unicast_src_ip`). `None` means the interface's primary or
    /// link-local address.
    pub source: Option<IpAddr>,
    /// `track_src_ip`: enter FAULT while the configured source address is not on this host.
    pub track_source: bool,
    /// How adverts are authenticated (`authentication` or `auth_hmac`).
    pub authentication: Authentication,
    /// Authentication is configured but cannot be used, so the instance stays in FAULT.
    #[serde(default)]
    pub authentication_unusable: bool,
    /// `v3_checksum_as_v2`: send IPv4 VRRPv3 checksums over the message only (RFC 9568 §5.2.8).
    pub v3_checksum_as_v2: bool,
    /// `virtual_ipaddress`: the VIPs that adverts list, in file order. All have the same family.
    pub addresses: Vec<VirtualAddress>,
    /// `virtual_ipaddress_excluded`: VIPs that the MASTER holds but adverts do not list. They may have either
    /// family.
    pub excluded: Vec<VirtualAddress>,
    /// The entries of `virtual_ipaddress` that repeat an earlier one. They appear only in adverts, because keepalived 2.2
    /// rejects an advert that has fewer entries than its own list.
    pub repeated: Vec<IpAddr>,
    /// `promote_secondaries`: set this sysctl on the instance's interface.
    pub promote_secondaries: bool,
    /// `reset_connections`: reset the TCP connections on a VIP before it is removed.
    #[serde(default)]
    pub reset_connections: bool,
    /// `fast_handover`: a master keeps its VIPs until the successor has them, and calls an election when its priority
    /// falls. It is the same for all members of a sync group, and off with a `vrrp_takeover`.
    #[serde(default)]
    pub fast_handover: bool,
    /// Whether the instance or a member of its sync group has a `probe` line. [`Self::track_scripts`] has the checks.
    pub is_ranked: bool,
    /// `drain_connections`: for how long the TCP connections of the previous master outlast a planned move. See
    /// [`super::DrainScope`] for the connections to which it applies.
    #[serde(default)]
    pub drain_connections: Option<Duration>,
    /// `virtual_routes`, in file order. They are added after the VIPs.
    pub routes: Vec<Route>,
    /// `virtual_rules`, in file order. They are added after the routes.
    pub rules: Vec<Rule>,
    /// `dont_track_primary`: the instance's own interface cannot put it in FAULT.
    pub dont_track_primary: bool,
    /// `track_interface`: the interfaces that the instance and its sync group track.
    pub track_interfaces: Vec<TrackInterface>,
    /// `track_script`: the scripts that the instance and its sync group track.
    pub track_scripts: Vec<TrackScript>,
    /// `track_file`: the files that the instance and its sync group track.
    pub track_files: Vec<Tracked>,
    /// `track_process`: the processes that the instance and its sync group track.
    pub track_processes: Vec<Tracked>,
    /// `track_bfd`: the BFD sessions that the instance and its sync group track.
    #[serde(default)]
    pub track_bfds: Vec<Tracked>,
    /// The instance's notify scripts, which run when its VRRP state changes, and their settings.
    pub notify: Arc<NotifyScripts>,
    /// The `garp_*` settings: when VIPs are announced.
    pub announce: AnnounceSchedule,
    /// `skip_check_adv_addr`: check the address list of a received advert only if it comes from a new MASTER.
    pub skip_check_adv_addr: bool,
    /// `lower_prio_no_advert`: as MASTER, send no advert in response to a lower-priority one.
    pub lower_prio_no_advert: bool,
    /// `higher_prio_send_advert`: as MASTER, send one more advert before yielding to a higher-priority
    /// router.
    pub higher_prio_send_advert: bool,
    /// `owner_ignore_adverts`: an address owner discards received adverts.
    pub owner_ignore_adverts: bool,
    /// `timer_expired_backup`: the highest priority among the other routers, 1 to 254. A MASTER that was
    /// stalled for that router's master-down interval goes to BACKUP.
    pub timer_expired_backup: Option<Priority>,
    /// `strict_mode`. Its restrictions have already been applied to the other fields.
    pub strict: bool,
    /// `accept`: whether the MASTER accepts packets addressed to the VIPs. See [`Self::blocks_packets`].
    pub accept: bool,
    /// Receive buffer size for this instance in bytes (`kernel_rx_buf_size`, `vrrp_rx_bufs_policy`). The
    /// sizes of instances that share a socket are added up. `None` means the kernel's default.
    pub receive_buffer: Option<u32>,
}

impl VrrpInstance {
    /// Whether packets to the VIPs are dropped while the instance is MASTER. An address owner always accepts
    /// them (RFC 9568 §6.1, Accept_Mode).
    pub fn blocks_packets(&self) -> bool {
        !self.accept && !self.priority.is_owner()
    }

    /// Creates an IPv4 multicast instance on `eth0` with no VIPs and keepalived's defaults for all other
    /// settings.
    pub fn with_defaults(name: &str, vrid: Vrid, advert_interval: AdvertInterval) -> Self {
        Self {
            name: name.to_owned(),
            vrid,
            family: Family::V4,
            interface: IfName::new("eth0"),
            own_interface: None,
            xmit_base: false,
            vmac_for_addresses: false,
            address_interfaces: Vec::new(),
            vrf: None,
            initial_state: InitialState::Backup,
            priority: Priority::DEFAULT,
            advert_interval,
            down_timer_adverts: 3,
            preemption: Preemption::Immediate,
            transport: Transport::Multicast { group: IpAddr::V4(Ipv4Addr::new(224, 0, 0, 18)) },
            source: None,
            track_source: false,
            authentication: Authentication::None,
            authentication_unusable: false,
            v3_checksum_as_v2: false,
            addresses: Vec::new(),
            excluded: Vec::new(),
            repeated: Vec::new(),
            promote_secondaries: false,
            reset_connections: false,
            fast_handover: false,
            is_ranked: false,
            drain_connections: None,
            routes: Vec::new(),
            rules: Vec::new(),
            dont_track_primary: false,
            track_interfaces: Vec::new(),
            track_scripts: Vec::new(),
            track_files: Vec::new(),
            track_processes: Vec::new(),
            track_bfds: Vec::new(),
            notify: Arc::default(),
            announce: AnnounceSchedule::default(),
            skip_check_adv_addr: false,
            lower_prio_no_advert: false,
            higher_prio_send_advert: false,
            owner_ignore_adverts: false,
            timer_expired_backup: None,
            strict: false,
            accept: true,
            receive_buffer: None,
        }
    }

    /// Returns the instance's VRRP version.
    pub const fn version(&self) -> Version {
        self.advert_interval.version()
    }

    /// Returns the key that identifies this instance across reloads. The instance name is not part of it.
    pub fn key(&self) -> InstanceKey {
        let link = match (&self.transport, self.source) {
            (Transport::Multicast { group }, _) => Some(*group),
            (Transport::Unicast(_), source) => source,
        };
        InstanceKey {
            vrid: self.vrid,
            family: self.family,
            interface: self.interface.clone(),
            unicast: matches!(self.transport, Transport::Unicast(_)),
            link,
            vmacs: match self.transport {
                Transport::Multicast { .. } => (self.own_interface.is_some(), self.vmac_for_addresses),
                Transport::Unicast(_) => (false, false),
            },
        }
    }

    /// The interface on which adverts are sent and received. `None` for unicast that follows the routing
    /// table.
    pub fn advert_interface(&self) -> Option<&IfName> {
        let own = self.own_interface.as_ref().filter(|_| !self.xmit_base).map(|own| &own.name);
        own.or(self.interface.as_ref()).or(self.vrf.as_ref())
    }

    /// Returns the interface that a VIP is added to: its `dev` or the instance's `interface`, or a VMAC on
    /// top of that.
    ///
    /// A VMAC holds only addresses of its own family, and an ipvlan holds no VIPs.
    pub fn device_of<'a>(&'a self, address: &'a VirtualAddress) -> Option<&'a IfName> {
        let base = address.dev.as_ref().or(self.interface.as_ref())?;
        let (family, here) = (address.prefix.family(), self.interface.as_ref() == Some(base));
        let fits = |own: &&OwnInterface| here && own.family == family && matches!(own.kind, OwnKind::Vmac(_));
        let own = self.own_interface.as_deref().filter(fits);
        let for_addresses = || {
            let mut fitting =
                self.address_interfaces.iter().filter(|own| own.parent == *base && own.family == family);
            fitting.next().filter(|_| self.has_vmac_of_its_own(address))
        };
        Some(own.or_else(for_addresses).map_or(base, |own| &own.name))
    }

    /// Whether `use_vmac` on the address or `use_vmac_addr` on the instance requests a VMAC for this VIP.
    pub fn has_vmac_of_its_own(&self, address: &VirtualAddress) -> bool {
        address.on_vmac || self.vmac_for_addresses
    }

    /// Returns the VMAC and ipvlan interfaces that are created for this instance.
    pub fn own_interfaces(&self) -> impl Iterator<Item = &OwnInterface> {
        self.own_interface.iter().map(Box::as_ref).chain(&self.address_interfaces)
    }

    /// Returns the instance's VMAC and ipvlan interfaces mutably, so that their names can be assigned.
    pub fn own_interfaces_mut(&mut self) -> impl Iterator<Item = &mut OwnInterface> {
        self.own_interface.iter_mut().map(Box::as_mut).chain(&mut self.address_interfaces)
    }

    /// Whether the instance has a virtual MAC address on any interface.
    pub fn has_vmac(&self) -> bool {
        self.own_interfaces().any(|own| matches!(own.kind, OwnKind::Vmac(_)))
    }

    /// Returns the VIPs that an advert lists, each once.
    pub fn advertised_vips(&self) -> impl ExactSizeIterator<Item = IpAddr> {
        self.addresses.iter().map(|address| address.prefix.address())
    }

    /// Iterates over the checks of `track_script` blocks, which omits those of `probe` lines.
    pub fn listed_scripts(&self) -> impl Iterator<Item = &TrackScript> {
        let is_ranking = |name: &str| self.is_ranked && name.ends_with(super::VrrpScript::RANKING_SUFFIX);
        self.track_scripts.iter().filter(move |script| !is_ranking(&script.name))
    }

    /// Returns all VIPs in the order in which they are added: `virtual_ipaddress`, then
    /// `virtual_ipaddress_excluded`.
    pub fn all_addresses(&self) -> impl Iterator<Item = &VirtualAddress> {
        self.addresses.iter().chain(&self.excluded)
    }
}

/// Identifies an instance across reloads by its VRID, family and interface.
///
/// A multicast instance is also identified by its multicast group and its use of VMACs, and a unicast
/// instance by its source address.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct InstanceKey {
    vrid: Vrid,
    family: Family,
    interface: Option<IfName>,
    unicast: bool,
    link: Option<IpAddr>,
    /// Whether the instance has `use_vmac` or `use_ipvlan`, and whether it has `use_vmac_addr`.
    vmacs: (bool, bool),
}

/// The configured initial state of an instance (keyword `state`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum InitialState {
    /// The instance is configured with `state MASTER`.
    Master,
    /// The instance is configured with `state BACKUP`.
    Backup,
}

/// Whether a higher-priority BACKUP takes over from a lower-priority MASTER.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Preemption {
    /// Preempt immediately. This is the default (RFC 9568 §6.1).
    Immediate,
    /// `preempt_delay`: preempt after receiving lower-priority adverts for this long. Above zero and at most
    /// 1000 s.
    Delayed(Duration),
    /// `nopreempt`: never preempt.
    Never,
}

/// How adverts are delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Transport {
    /// Multicast on the instance's interface.
    Multicast {
        /// The multicast group: 224.0.0.18 or ff02::12, unless another is configured.
        group: IpAddr,
    },
    /// Adverts are sent to each peer by unicast.
    Unicast(UnicastPeers),
}

/// The `unicast_peer` list and the related keywords.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnicastPeers {
    /// Peers in file order. The list is empty only with `unicast_fault_no_peer`, which keeps the instance in
    /// FAULT.
    pub peers: Vec<UnicastPeer>,
    /// `unicast_ttl`: TTL of outgoing adverts. `None` means 255 for IPv4 and the system's hop limit for IPv6.
    pub ttl: Option<u8>,
    /// `check_unicast_src`: accept adverts only from the listed peers. A TTL range on any peer implies this.
    pub check_source: bool,
    /// `old_unicast_checksum`: compatibility with the checksum of old keepalived versions.
    pub old_checksum: OldChecksum,
}

/// Handling of the IPv4 VRRPv3 unicast checksum of keepalived 1.3.6 and earlier, whose pseudo-header contains
/// the multicast group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OldChecksum {
    /// The default: accept both the correct VRRP checksum and that of old keepalived versions, and send the correct
    /// one.
    Accepted(Ipv4Addr),
    /// `old_unicast_checksum`: accept both checksums, and send the old one.
    Sent(Ipv4Addr),
    /// `old_unicast_checksum never`: accept and send only the correct checksum.
    Never,
}

/// One line of `unicast_peer`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnicastPeer {
    /// Address of the peer, of the instance's family.
    pub address: IpAddr,
    /// `min_ttl`: lowest TTL accepted in adverts from this peer. The default is 0.
    pub min_ttl: u8,
    /// `max_ttl`: highest TTL accepted in adverts from this peer. The default is 255.
    pub max_ttl: u8,
}

/// One line of `track_interface`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrackInterface {
    /// Name of the tracked interface.
    pub name: IfName,
    /// `weight`: the priority adjustment, or 0 to enter FAULT while the interface is down.
    pub weight: Weight,
    /// `reverse`: invert the effect of the interface's state.
    pub reverse: bool,
}

/// An entry of `track_script`, with defaults taken from the script that it names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrackScript {
    /// Name of a script in [`super::Model::scripts`].
    pub name: String,
    /// The script's priority adjustment: the `weight` in `track_script`, or else that in the `vrrp_script`.
    pub weight: Weight,
    /// Whether the script's effect is inverted: `reverse` or `noreverse` in `track_script`, or else in the
    /// `vrrp_script`.
    pub reverse: bool,
}

/// When and how often the addresses are announced by gratuitous ARP or unsolicited neighbour advertisement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnounceSchedule {
    /// `garp_master_repeat`: number of gratuitous ARPs per VIP in one burst.
    pub repeat: NonZeroU32,
    /// `garp_master_delay`: time from the first burst of gratuitous ARPs to the second. Zero means no second
    /// burst.
    pub delay: Duration,
    /// `garp_master_refresh`: interval at which the MASTER announces its VIPs again. Zero disables this.
    pub refresh: Duration,
    /// `garp_master_refresh_repeat`: number of gratuitous ARPs per VIP in each periodic refresh. It is 0
    /// under `vrrp_min_garp`.
    pub refresh_repeat: u32,
    /// `garp_lower_prio_repeat`: messages per address after a lower-priority advert is received. 0 means
    /// none.
    pub lower_prio_repeat: u32,
    /// `garp_lower_prio_delay`: time until the second burst after a lower-priority advert. Zero means no
    /// second burst.
    pub lower_prio_delay: Duration,
    /// `garp_extra_if`: periodic announcements on the other interfaces that hold VIPs.
    pub extra: Option<ExtraAnnouncements>,
}

/// Periodic announcements on VIP interfaces that carry no adverts, so that switches keep their MAC addresses
/// cached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExtraAnnouncements {
    /// Interval between announcements on each interface, at least 1 s.
    pub every: Duration,
    /// `all`: announce on all such interfaces, not only on VMACs.
    pub all: bool,
}

impl Default for AnnounceSchedule {
    /// Returns keepalived's defaults: a burst of 5 announcements and another after 5 s, both on becoming
    /// MASTER and after a lower-priority advert. There is no periodic refresh.
    fn default() -> Self {
        const FIVE: NonZeroU32 = NonZeroU32::new(5).expect("5 is not 0");
        Self {
            repeat: FIVE,
            delay: Duration::from_secs(5),
            refresh: Duration::ZERO,
            refresh_repeat: 1,
            lower_prio_repeat: 5,
            lower_prio_delay: Duration::from_secs(5),
            extra: None,
        }
    }
}
