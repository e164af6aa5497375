//! The stored format of a `vrrp_instance`.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use vrrpd_model::config::{
    AnnounceSchedule, Authentication, InitialState, NotifyScripts, OwnInterface, Preemption, Route, Rule,
    TrackInterface, TrackScript, Tracked, Transport, VirtualAddress, VrrpInstance,
};
use vrrpd_model::units::{AdvertInterval, Family, IfName, Priority, Vrid};

/// An instance that is serialized as [`Fields`]. It is shared with the model, because there may be thousands.
pub(super) struct StoredInstance(pub(super) Arc<VrrpInstance>);

impl Serialize for StoredInstance {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Fields::serialize(&self.0, serializer)
    }
}

impl<'de> Deserialize<'de> for StoredInstance {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Fields::deserialize(deserializer).map(Arc::new).map(Self)
    }
}

/// The JSON fields of an instance. A change to [`VrrpInstance`] does not compile until it is handled here: a new field
/// needs `#[serde(default)]`, and a renamed one `#[serde(rename)]`.
#[derive(Serialize, Deserialize)]
#[serde(remote = "VrrpInstance")]
struct Fields {
    name: String,
    vrid: Vrid,
    family: Family,
    interface: Option<IfName>,
    own_interface: Option<Box<OwnInterface>>,
    xmit_base: bool,
    vmac_for_addresses: bool,
    address_interfaces: Vec<OwnInterface>,
    vrf: Option<IfName>,
    initial_state: InitialState,
    priority: Priority,
    advert_interval: AdvertInterval,
    down_timer_adverts: u8,
    preemption: Preemption,
    transport: Transport,
    source: Option<IpAddr>,
    track_source: bool,
    authentication: Authentication,
    #[serde(default)]
    authentication_unusable: bool,
    v3_checksum_as_v2: bool,
    addresses: Vec<VirtualAddress>,
    excluded: Vec<VirtualAddress>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    repeated: Vec<IpAddr>,
    promote_secondaries: bool,
    #[serde(default)]
    reset_connections: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    fast_handover: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_ranked: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    drain_connections: Option<Duration>,
    routes: Vec<Route>,
    rules: Vec<Rule>,
    dont_track_primary: bool,
    track_interfaces: Vec<TrackInterface>,
    track_scripts: Vec<TrackScript>,
    track_files: Vec<Tracked>,
    track_processes: Vec<Tracked>,
    #[serde(default)]
    track_bfds: Vec<Tracked>,
    notify: Arc<NotifyScripts>,
    announce: AnnounceSchedule,
    skip_check_adv_addr: bool,
    lower_prio_no_advert: bool,
    higher_prio_send_advert: bool,
    owner_ignore_adverts: bool,
    timer_expired_backup: Option<Priority>,
    strict: bool,
    accept: bool,
    receive_buffer: Option<u32>,
}
