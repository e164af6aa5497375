//! The parsed configuration as a whole, and its `static_*` blocks.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use vrrpd_model::config::{
    BfdInstance, GarpGroup, Linkbeat, RoleChecks, Route, Rule, TrackFile, TrackProcess, UpDownDelay,
    VirtualAddress, VirtualServerGroup, VrrpScript,
};
use vrrpd_model::units::IfName;

use super::global_defs::GlobalDraft;
use super::located::Located;
use super::sync_group::SyncGroupDraft;
use super::takeover::{ServiceDraft, TakeoverDraft};
use super::track::TrackGroupDraft;
use super::virtual_server::ServerDraft;
use super::vrrp_instance::InstanceDraft;
use crate::text::Position;

/// All blocks of a configuration before validation.
#[derive(Debug, Default)]
pub(crate) struct Draft {
    /// Whether the text has a block, even one that changes no setting.
    pub(crate) has_block: bool,
    pub(crate) global: GlobalDraft,
    pub(crate) scripts: Vec<Located<VrrpScript>>,
    /// The names of the `vrrp_script` blocks that have a `probe` but no `script`.
    pub(crate) checks_without_script: BTreeSet<String>,
    /// Whether keepalived would reject the configuration, because it has an extension without `@vrrpd`.
    pub(crate) needs_vrrpd: bool,
    pub(crate) role_checks: RoleChecks,
    pub(crate) link_delays: Vec<Located<UpDownDelay>>,
    pub(crate) linkbeats: Vec<(IfName, Linkbeat)>,
    /// Top-level `linkbeat_use_polling`: poll the link state of every instance's interface.
    pub(crate) linkbeat_polling: bool,
    pub(crate) track_files: Vec<TrackFile>,
    pub(crate) track_processes: Vec<TrackProcess>,
    pub(crate) instances: Vec<InstanceDraft>,
    pub(crate) sync_groups: Vec<SyncGroupDraft>,
    /// `track_group` blocks. Their members may be defined after them.
    pub(crate) track_groups: Vec<TrackGroupDraft>,
    pub(crate) services: Vec<ServiceDraft>,
    pub(crate) takeovers: Vec<TakeoverDraft>,
    pub(crate) statics: StaticsDraft,
    pub(crate) garp_groups: Vec<GarpGroup>,
    pub(crate) bfd_instances: Vec<BfdInstance>,
    pub(crate) bfd_interfaces: BTreeMap<String, IfName>,
    pub(crate) virtual_server_groups: Vec<Located<VirtualServerGroup>>,
    pub(crate) virtual_servers: Vec<ServerDraft>,
    /// Position of the last `SSL` block.
    pub(crate) ssl: Option<Position>,
    /// The position of each instance, by name.
    pub(crate) instance_names: FxHashMap<String, Position>,
    pub(crate) seen_in_global: Seen,
}

/// The non-repeatable keywords seen so far in a block, each with the position of its first occurrence.
pub(crate) type Seen = FxHashMap<&'static str, Position>;

/// Entries of all `static_*` blocks, in file order.
#[derive(Debug, Default)]
pub(crate) struct StaticsDraft {
    pub(crate) addresses: Vec<VirtualAddress>,
    pub(crate) routes: Vec<Route>,
    pub(crate) rules: Vec<Rule>,
    /// Pairs of a track group name and an interface that the group's members must track.
    pub(crate) tracked_interfaces: Vec<(String, IfName)>,
}

impl StaticsDraft {
    /// Records that a static entry on `dev` belongs to a `track_group`.
    pub(crate) fn add_to_track_group(&mut self, group: Option<Located<String>>, dev: Option<&IfName>) {
        self.tracked_interfaces.extend(group.map(|group| group.value).zip(dev.cloned()));
    }
}
