//! What a `vrrp_instance` said.

use std::mem::take;
use std::net::IpAddr;
use std::time::Duration;

use super::announcements::GarpDraft;
use super::auth_hmac::HmacDraft;
use super::located::{Located, values};
use super::notification::HookDrafts;
use super::once::Once;
use super::own_interface::OwnWords;
use super::track::TrackDrafts;
use crate::config::model::{InitialState, Password, Route, Rule, UnicastPeer, VirtualAddress, VrrpInstance};
use crate::config::text::Position;
use crate::units::{AdvertInterval, Family, IfName, Priority, Version, Vrid};

/// `mcast_src_ip` or `unicast_src_ip`.
pub(in crate::config) type Source = Located<IpAddr>;

/// The `auth_type` word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::config) enum AuthType {
    Pass,
    Ah,
}

/// What the lists of an instance hold, to find what is listed twice; needed only while its block is read.
#[derive(Debug, Default)]
pub(in crate::config) struct Listed {
    pub(in crate::config) peers: Once<IpAddr>,
    /// Addresses of `virtual_ipaddress`, which may not be listed twice even on two interfaces.
    pub(in crate::config) addresses: Once<IpAddr>,
    /// The same addresses with their interfaces.
    pub(in crate::config) on_interfaces: Once<(IpAddr, Option<IfName>)>,
    /// Addresses of `virtual_ipaddress_excluded`.
    pub(in crate::config) excluded: Once<(IpAddr, Option<IfName>)>,
}

/// A `vrrp_instance` block.
#[derive(Debug, Default)]
pub(in crate::config) struct InstanceDraft {
    pub(in crate::config) name: Located<String>,
    pub(in crate::config) vrid: Option<Located<Vrid>>,
    /// `virtual_router_id` was given, right or wrong.
    pub(in crate::config) vrid_given: bool,
    pub(in crate::config) family: Option<Family>,
    pub(in crate::config) interface: Option<Located<IfName>>,
    pub(in crate::config) state: Option<Located<InitialState>>,
    pub(in crate::config) priority: Option<Located<Priority>>,
    pub(in crate::config) advert_int: Option<Located<Duration>>,
    pub(in crate::config) version: Option<Located<Version>>,
    pub(in crate::config) down_timer_adverts: Option<u8>,
    pub(in crate::config) nopreempt: Option<Position>,
    pub(in crate::config) preempt_delay: Option<Located<Duration>>,
    /// The first keyword that asks for unicast.
    pub(in crate::config) unicast: Option<Position>,
    pub(in crate::config) peers: Vec<UnicastPeer>,
    pub(in crate::config) unicast_ttl: Option<Located<u8>>,
    pub(in crate::config) check_unicast_src: bool,
    pub(in crate::config) unicast_fault_no_peer: bool,
    pub(in crate::config) source: Option<Source>,
    pub(in crate::config) track_src_ip: bool,
    pub(in crate::config) mcast_dst_ip: Option<Located<IpAddr>>,
    pub(in crate::config) auth_type: Option<Located<AuthType>>,
    pub(in crate::config) auth_pass: Option<Located<Password>>,
    pub(in crate::config) v3_checksum_as_v2: Option<bool>,
    /// `old_unicast_checksum`; `Some(false)` with `never`.
    pub(in crate::config) old_unicast_checksum: Option<bool>,
    /// `kernel_rx_buf_size` in bytes.
    pub(in crate::config) receive_buffer: Option<u32>,
    pub(in crate::config) addresses: Vec<Located<VirtualAddress>>,
    pub(in crate::config) excluded: Vec<Located<VirtualAddress>>,
    pub(in crate::config) listed: Option<Box<Listed>>,
    pub(in crate::config) routes: Vec<Route>,
    pub(in crate::config) rules: Vec<Rule>,
    pub(in crate::config) no_virtual_ipaddress: Option<Position>,
    pub(in crate::config) dont_track_primary: bool,
    pub(in crate::config) linkbeat_polling: bool,
    pub(in crate::config) tracks: TrackDrafts,
    pub(in crate::config) hooks: HookDrafts,
    pub(in crate::config) garp: GarpDraft,
    pub(in crate::config) skip_check_adv_addr: bool,
    pub(in crate::config) lower_prio_no_advert: Option<bool>,
    pub(in crate::config) higher_prio_send_advert: Option<bool>,
    pub(in crate::config) owner_ignore_adverts: Option<Located<bool>>,
    pub(in crate::config) strict: Option<Located<bool>>,
    /// `accept` or `no_accept`, whichever came last.
    pub(in crate::config) accept: Option<Located<bool>>,
    /// `use_vmac` or `use_ipvlan`.
    pub(in crate::config) vmac: Option<Position>,
    /// The Ethernet address that `use_vmac` gives.
    pub(in crate::config) vmac_mac: Option<Position>,
    /// `use_ipvlan`, and whether it gives an address.
    pub(in crate::config) ipvlan: Option<Located<bool>>,
    /// What they say. Most instances have neither, so it stands elsewhere.
    pub(in crate::config) own: Option<Box<OwnWords>>,
    pub(in crate::config) use_vmac_addr: bool,
    /// In a sync group, and whether that lets its members weigh what they track.
    pub(in crate::config) grouped: Option<bool>,
    /// Addresses with a `use_vmac` of their own.
    pub(in crate::config) address_vmacs: Vec<Located<Option<IfName>>>,
    pub(in crate::config) hmac: Option<HmacDraft>,
    pub(in crate::config) promote_secondaries: Option<Position>,
    pub(in crate::config) vmac_xmit_base: Option<Position>,
    /// `timer_expired_backup`: the priority of the best other router.
    pub(in crate::config) timer_expired_backup: Option<Located<Priority>>,
    pub(in crate::config) vrf: Option<Located<IfName>>,
    /// `lvs_sync_daemon_interface`, which hardly anybody has.
    pub(in crate::config) sync_interface: Option<Box<Located<IfName>>>,
}

impl InstanceDraft {
    pub(in crate::config) fn new(name: Located<String>) -> Self {
        Self { name, ..Self::default() }
    }

    /// The Model's instance with all that goes into it as it was said; what depends on other words, on `global_defs` or
    /// on strict mode has its default, which the steps that complete the instance replace.
    pub(in crate::config) fn as_said(&mut self, vrid: Vrid, advert_interval: AdvertInterval) -> VrrpInstance {
        VrrpInstance {
            vmac_for_addresses: self.use_vmac_addr,
            addresses: values(take(&mut self.addresses)),
            excluded: values(take(&mut self.excluded)),
            promote_secondaries: self.promote_secondaries.is_some(),
            routes: take(&mut self.routes),
            rules: take(&mut self.rules),
            dont_track_primary: self.dont_track_primary,
            track_interfaces: values(take(&mut self.tracks.interfaces)),
            track_scripts: values(take(&mut self.tracks.scripts)),
            track_files: values(take(&mut self.tracks.files)),
            track_processes: values(take(&mut self.tracks.processes)),
            track_bfds: values(take(&mut self.tracks.bfds)),
            ..VrrpInstance::with_defaults("", vrid, advert_interval)
        }
    }

    /// What `use_vmac` or `use_ipvlan` says so far.
    pub(in crate::config) fn own_words(&mut self) -> &mut OwnWords {
        self.own.get_or_insert_default()
    }

    /// What the lists hold so far.
    pub(in crate::config) fn listed(&mut self) -> &mut Listed {
        self.listed.get_or_insert_default()
    }

    /// Gives back the room that only the reading needed: a file may have thousands of instances.
    pub(in crate::config) fn block_ends(&mut self) {
        self.listed = None;
        for list in [&mut self.addresses, &mut self.excluded] {
            // Not `shrink_to_fit`, which would leave a gap behind each list that the next one does not fit into.
            let grown = take(list);
            list.reserve_exact(grown.len());
            list.extend(grown);
        }
    }

    /// Whether an address of this family fits, which it does if it is the first; remembers the family.
    pub(in crate::config) fn accepts(&mut self, family: Family) -> bool {
        *self.family.get_or_insert(family) == family
    }
}
