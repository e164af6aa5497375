//! The parsed `vrrp_instance` block, with its `auth_hmac` block and VMAC options.

use std::mem::take;
use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashSet;
use vrrpd_model::config::{
    ClientProbeTiming, HmacKey, HmacMode, InitialState, IpvlanMode, Password, Prefix, Probe, Route, Rule,
    UnicastPeer, VirtualAddress,
};
use vrrpd_model::units::{Family, IfName, Priority, Version, Vrid};

use super::announcements::GarpDraft;
use super::located::Located;
use super::notification::NotifyDraft;
use super::track::TrackDrafts;
use crate::text::Position;

/// The value of `auth_type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AuthType {
    Pass,
    Ah,
}

/// The addresses listed so far in an instance, for detecting duplicates while its block is parsed.
#[derive(Debug, Default)]
pub(crate) struct SeenAddresses {
    pub(crate) peers: FxHashSet<IpAddr>,
    /// Addresses of `virtual_ipaddress`, on any interface.
    pub(crate) addresses: FxHashSet<IpAddr>,
    /// Addresses of `virtual_ipaddress` with their interfaces.
    pub(crate) on_interfaces: FxHashSet<(IpAddr, Option<IfName>)>,
    /// Addresses of `virtual_ipaddress_excluded`.
    pub(crate) excluded: FxHashSet<(IpAddr, Option<IfName>)>,
}

#[derive(Debug, Default)]
pub(crate) struct InstanceDraft {
    pub(crate) name: Located<String>,
    pub(crate) vrid: Option<Located<Vrid>>,
    pub(crate) family: Option<Family>,
    pub(crate) interface: Option<Located<IfName>>,
    pub(crate) state: Option<Located<InitialState>>,
    pub(crate) priority: Option<Located<Priority>>,
    pub(crate) advert_int: Option<Located<Duration>>,
    pub(crate) version: Option<Located<Version>>,
    pub(crate) down_timer_adverts: Option<u8>,
    pub(crate) nopreempt: Option<Position>,
    pub(crate) preempt_delay: Option<Located<Duration>>,
    /// Position of the first unicast keyword.
    pub(crate) unicast: Option<Position>,
    pub(crate) peers: Vec<UnicastPeer>,
    pub(crate) unicast_ttl: Option<Located<u8>>,
    pub(crate) check_unicast_src: bool,
    pub(crate) unicast_fault_no_peer: bool,
    /// The source address of adverts (`mcast_src_ip` or `unicast_src_ip`).
    pub(crate) source: Option<Located<IpAddr>>,
    pub(crate) track_src_ip: bool,
    pub(crate) mcast_dst_ip: Option<Located<IpAddr>>,
    pub(crate) auth_type: Option<Located<AuthType>>,
    pub(crate) auth_pass: Option<Located<Password>>,
    pub(crate) v3_checksum_as_v2: Option<bool>,
    /// The `old_unicast_checksum` setting: `Some(true)` if it is enabled, `Some(false)` if it is set to `never`.
    pub(crate) old_unicast_checksum: Option<bool>,
    /// `kernel_rx_buf_size`: the receive buffer size in bytes.
    pub(crate) receive_buffer: Option<u32>,
    pub(crate) addresses: Vec<Located<VirtualAddress>>,
    pub(crate) excluded: Vec<Located<VirtualAddress>>,
    /// The entries of `virtual_ipaddress` that repeat an earlier one.
    pub(crate) repeated: Vec<IpAddr>,
    pub(crate) listed: Option<Box<SeenAddresses>>,
    pub(crate) routes: Vec<Route>,
    pub(crate) rules: Vec<Rule>,
    pub(crate) no_virtual_ipaddress: Option<Position>,
    pub(crate) dont_track_primary: bool,
    pub(crate) linkbeat_polling: bool,
    pub(crate) tracks: TrackDrafts,
    pub(crate) notify: NotifyDraft,
    pub(crate) garp: GarpDraft,
    pub(crate) skip_check_adv_addr: bool,
    pub(crate) lower_prio_no_advert: Option<bool>,
    pub(crate) higher_prio_send_advert: Option<bool>,
    pub(crate) owner_ignore_adverts: Option<Located<bool>>,
    pub(crate) strict: Option<Located<bool>>,
    /// Accept mode, set by the last `accept` or `no_accept` keyword.
    pub(crate) accept: Option<Located<bool>>,
    /// Position of `use_vmac` or `use_ipvlan`.
    pub(crate) vmac: Option<Position>,
    /// Position of the MAC address argument of `use_vmac`.
    pub(crate) vmac_mac: Option<Position>,
    /// Position of `use_ipvlan`.
    pub(crate) ipvlan: Option<Position>,
    /// The options of `use_vmac` or `use_ipvlan`. They are boxed because most instances have neither.
    pub(crate) own: Option<Box<OwnInterfaceOptions>>,
    pub(crate) use_vmac_addr: bool,
    /// The `sync_group_tracking_weight` setting of the instance's sync group, or `None` if it is in no group.
    pub(crate) grouped: Option<bool>,
    /// The `dev` of each VIP that has its own `use_vmac`.
    pub(crate) address_vmacs: Vec<Located<Option<IfName>>>,
    pub(crate) hmac: Option<HmacDraft>,
    pub(crate) promote_secondaries: Option<Position>,
    pub(crate) reset_connections: bool,
    pub(crate) fast_handover: Option<bool>,
    pub(crate) drain_connections: Option<Duration>,
    pub(crate) client_probes: Vec<ClientProbeLine>,
    /// The valid `probe` lines, in file order.
    pub(crate) probes: Vec<Located<Probe>>,
    /// Whether the block lists any VIP, even on a line that was rejected.
    pub(crate) lists_vips: bool,
    pub(crate) vmac_xmit_base: Option<Position>,
    /// `timer_expired_backup`: the highest priority among the other routers.
    pub(crate) timer_expired_backup: Option<Located<Priority>>,
    pub(crate) vrf: Option<Located<IfName>>,
    /// The interface from `lvs_sync_daemon_interface`, boxed because it is rarely set.
    pub(crate) sync_interface: Option<Box<Located<IfName>>>,
}

impl InstanceDraft {
    pub(crate) fn new(name: Located<String>) -> Self {
        Self { name, ..Self::default() }
    }

    /// Returns the options of `use_vmac` or `use_ipvlan`, creating them if necessary.
    pub(crate) fn own_options(&mut self) -> &mut OwnInterfaceOptions {
        self.own.get_or_insert_default()
    }

    /// Returns the sets of addresses that the instance has listed so far, which detect duplicates.
    pub(crate) fn listed(&mut self) -> &mut SeenAddresses {
        self.listed.get_or_insert_default()
    }

    /// Iterates over all VIPs, including the excluded ones.
    pub(crate) fn vips(&self) -> impl Iterator<Item = &VirtualAddress> {
        self.addresses.iter().chain(&self.excluded).map(|vip| &vip.value)
    }

    /// Frees the memory that only parsing needed, because a file may have thousands of instances.
    pub(crate) fn finish_block(&mut self) {
        self.listed = None;
        for list in [&mut self.addresses, &mut self.excluded] {
            // `shrink_to_fit` would fragment the heap with gaps too small for the next list.
            let grown = take(list);
            list.reserve_exact(grown.len());
            list.extend(grown);
        }
    }

    /// Whether an address of this family is allowed. The first address determines the instance's family.
    pub(crate) fn accepts(&mut self, family: Family) -> bool {
        *self.family.get_or_insert(family) == family
    }
}

/// The options of `use_vmac` or `use_ipvlan`.
#[derive(Clone, Debug, Default)]
pub(crate) struct OwnInterfaceOptions {
    pub(crate) name: Option<IfName>,
    /// The MAC address given to `use_vmac`: five or six bytes.
    pub(crate) mac: Option<Vec<u8>>,
    pub(crate) group: Option<u32>,
    pub(crate) mode: IpvlanMode,
    /// The address of an ipvlan.
    pub(crate) address: Option<Prefix>,
}

/// An `auth_hmac` block before validation.
#[derive(Debug, Default)]
pub(crate) struct HmacDraft {
    pub(crate) position: Position,
    pub(crate) keys: Vec<HmacKey>,
    /// `active_key`: ID of the key that signs outgoing adverts.
    pub(crate) active: Option<u8>,
    pub(crate) mode: HmacMode,
    /// `time_window`: the replay protection window.
    pub(crate) window: Option<Duration>,
    /// Whether `anti_replay monotonic` is set.
    pub(crate) monotonic: bool,
}

impl HmacDraft {
    pub(crate) fn new(position: Position) -> Self {
        Self { position, ..Self::default() }
    }

    /// Returns the ID of the signing key, if a key with that ID exists.
    pub(crate) fn signing_key(&self) -> Option<u8> {
        self.active.filter(|id| self.has_key(*id))
    }

    /// Whether a key with this ID exists.
    pub(crate) fn has_key(&self, id: u8) -> bool {
        self.keys.iter().any(|key| key.id == id)
    }
}

/// A valid `client_probe` line.
#[derive(Clone, Debug)]
pub(crate) struct ClientProbeLine {
    pub(crate) probe: Probe,
    pub(crate) timing: ClientProbeTiming,
    /// The position of the option `failover`, if the line has it.
    pub(crate) failover: Option<Position>,
}
