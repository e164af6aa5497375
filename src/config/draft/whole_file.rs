//! What all blocks of a configuration said.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::global_defs::GlobalDraft;
use super::located::Located;
use super::once::Seen;
use super::statics::StaticsDraft;
use super::sync_group::SyncGroupDraft;
use super::takeover::{ServiceDraft, TakeoverDraft};
use super::track_group::TrackGroupDraft;
use super::virtual_server::ServerDraft;
use super::vrrp_instance::InstanceDraft;
use crate::config::model::{
    BfdInstance, GarpGroup, Linkbeat, TrackFile, TrackProcess, UpDownDelay, VirtualServerGroup, VrrpScript,
};
use crate::config::text::Position;
use crate::units::IfName;

/// The whole file.
#[derive(Debug, Default)]
pub(in crate::config) struct Draft {
    pub(in crate::config) global: GlobalDraft,
    pub(in crate::config) scripts: Vec<Located<VrrpScript>>,
    pub(in crate::config) link_delays: Vec<Located<UpDownDelay>>,
    pub(in crate::config) linkbeats: Vec<(IfName, Linkbeat)>,
    /// `linkbeat_use_polling` for all instances.
    pub(in crate::config) linkbeat_polling: bool,
    pub(in crate::config) track_files: Vec<TrackFile>,
    pub(in crate::config) track_processes: Vec<TrackProcess>,
    pub(in crate::config) instances: Vec<InstanceDraft>,
    pub(in crate::config) sync_groups: Vec<SyncGroupDraft>,
    /// `track_group` blocks, whose members may stand after them.
    pub(in crate::config) track_groups: Vec<TrackGroupDraft>,
    pub(in crate::config) services: Vec<ServiceDraft>,
    pub(in crate::config) takeovers: Vec<TakeoverDraft>,
    pub(in crate::config) statics: StaticsDraft,
    pub(in crate::config) garp_groups: Vec<GarpGroup>,
    pub(in crate::config) bfd_instances: Vec<BfdInstance>,
    pub(in crate::config) bfd_interfaces: BTreeMap<String, IfName>,
    pub(in crate::config) virtual_server_groups: Vec<Located<VirtualServerGroup>>,
    pub(in crate::config) virtual_servers: Vec<ServerDraft>,
    /// The last `SSL` block.
    pub(in crate::config) ssl: Option<Position>,
    /// Names of the instances, with the places of their blocks.
    pub(in crate::config) instance_names: FxHashMap<String, Position>,
    pub(in crate::config) seen_in_global: Seen,
}
