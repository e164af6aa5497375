//! The settings of one node that are compared with those of the others.
//!
//! Nodes exchange these types as JSON, also between versions, so fields may only be added and need a default.

use std::collections::HashMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

use super::priority_range::PriorityRange;
use super::servers::ServerSettings;
use super::takeover_settings::TakeoverSettings;
use crate::config::{
    AllowedLints, Authentication, HmacMode, Model, OwnKind, Preemption, StoreLoss, SyncDaemon, Transport,
    VirtualAddress, VrrpInstance,
};
use crate::units::{AdvertInterval, Family, IfName, MacAddr, Priority, Version, Vrid};

/// One node of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Node<'s> {
    /// The name of the node in messages.
    pub name: &'s str,
    /// The node's settings.
    pub settings: &'s NodeSettings,
}

/// The part of a configuration that must be consistent across a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeSettings {
    /// The instances, in file order.
    pub instances: Vec<InstanceSettings>,
    /// The sync groups, in file order.
    pub sync_groups: Vec<GroupSettings>,
    /// The virtual servers, or `None` if they are not known and therefore not compared.
    pub virtual_servers: Option<Vec<ServerSettings>>,
    /// The `vrrp_takeover` blocks.
    pub takeovers: Vec<TakeoverSettings>,
    /// `lvs_sync_daemon`; `None` without one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sync_daemon: Option<SyncSettings>,
    /// The addresses in the `nodes` line.
    pub nodes: Vec<SocketAddr>,
    /// The differences that the operator has marked as intended. The text is only compared, never shown.
    #[serde(skip_serializing_if = "is_default")]
    pub allowed_lints: AllowedLints,
}

/// The settings of a `vrrp_instance`. See [`VrrpInstance`] for the fields of the same name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceSettings {
    /// Name of the `vrrp_instance` block.
    pub name: String,
    /// `virtual_router_id`.
    pub vrid: Vrid,
    /// Address family of the adverts.
    pub family: Family,
    pub(super) interface: Option<IfName>,
    pub(super) priority: Priority,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) priority_range: Option<PriorityRange>,
    pub(super) advert_interval: AdvertInterval,
    pub(super) down_timer_adverts: u8,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) nopreempt: bool,
    pub(super) transport: Transport,
    /// `None` without a VMAC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) vmac: Option<VmacSettings>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) source: Option<IpAddr>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) authentication: AuthSettings,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) authentication_unusable: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) v3_checksum_as_v2: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) owner_ignore_adverts: bool,
    pub(super) addresses: Vec<IpAddr>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) excluded: Vec<IpAddr>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) lease: Option<LeaseSettings>,
    /// The names of the tracked scripts, processes and files.
    #[serde(default)]
    pub(super) checks: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) is_ranked: bool,
    /// `drain_connections`; `None` without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) drain_seconds: Option<u64>,
    /// The password or the HMAC keys, as far as they are to be compared. Empty unless the caller fills it in, and never
    /// serialized.
    #[serde(skip)]
    pub secrets: Authentication,
}

/// Identifies a virtual router on one link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RouterId {
    vrid: Vrid,
    family: Family,
}

/// The address of an instance's VMAC, and whether adverts use the parent interface instead (`vmac_xmit_base`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct VmacSettings {
    pub(super) mac: MacAddr,
    pub(super) xmit_base: bool,
}

/// How an instance authenticates adverts, without its secrets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum AuthSettings {
    /// No authentication.
    #[default]
    None,
    /// `auth_type PASS`.
    Pass,
    /// `auth_type AH`.
    Ah,
    /// `auth_hmac`.
    Hmac(HmacSettings),
    /// A method of a later version, which is not compared.
    #[serde(other)]
    Unknown,
}

/// An `auth_hmac` block without its secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HmacSettings {
    pub(super) mode: HmacMode,
    pub(super) active: u8,
    pub(super) key_ids: Vec<u8>,
}

/// The etcd lease that an instance needs to become MASTER.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseSettings {
    /// Name of the `vrrp_takeover` block, which is the lease's key in etcd.
    pub(super) name: String,
    /// Whether the lease is needed even while etcd is down.
    pub(super) is_strict: bool,
}

/// A `vrrp_sync_group`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupSettings {
    /// Name of the sync group.
    pub name: String,
    /// Names of the member instances.
    pub members: Vec<String>,
}

/// The options of `lvs_sync_daemon` that must be equal for two nodes to exchange connections in both directions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncSettings {
    /// The sync ID.
    id: u8,
    /// The UDP port.
    port: u16,
    /// The multicast group.
    group: IpAddr,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl NodeSettings {
    /// Extracts the settings from a configuration. The result contains no secret.
    pub fn of(model: &Model) -> Self {
        let mut leases = leases_by_instance(model);
        let mut instances = Vec::with_capacity(model.instances.len());
        for instance in &model.instances {
            instances.push(InstanceSettings::of(instance, leases.remove(instance.name.as_str())));
        }

        let mut sync_groups = Vec::with_capacity(model.sync_groups.len());
        for group in &model.sync_groups {
            sync_groups.push(GroupSettings { name: group.name.clone(), members: group.members.clone() });
        }

        Self {
            instances,
            sync_groups,
            virtual_servers: Some(ServerSettings::of_each(model.virtual_servers.iter(), model).collect()),
            takeovers: model.takeovers.iter().map(TakeoverSettings::of).collect(),
            sync_daemon: model.global.balancing.sync_daemon.as_ref().map(SyncSettings::of),
            nodes: model.global.nodes.clone(),
            allowed_lints: model.allowed_lints.clone(),
        }
    }

    /// Iterates over all free text, so that the text received from another node can be bounded and escaped.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let instances = self.instances.iter_mut().flat_map(InstanceSettings::texts_mut);
        let groups = self.sync_groups.iter_mut().flat_map(GroupSettings::texts_mut);
        let servers = self.virtual_servers.iter_mut().flatten().flat_map(ServerSettings::texts_mut);
        let takeovers = self.takeovers.iter_mut().flat_map(TakeoverSettings::texts_mut);
        instances.chain(groups).chain(servers).chain(takeovers)
    }

    pub(super) fn instances_by_name(&self) -> HashMap<&str, &InstanceSettings> {
        self.instances.iter().map(|instance| (instance.name.as_str(), instance)).collect()
    }
}

impl InstanceSettings {
    /// Whether the instance has `drain_connections`.
    pub fn has_drain(&self) -> bool {
        self.drain_seconds.is_some()
    }

    pub(super) fn of(instance: &VrrpInstance, lease: Option<LeaseSettings>) -> Self {
        Self {
            name: instance.name.clone(),
            vrid: instance.vrid,
            family: instance.family,
            interface: instance.interface.clone(),
            priority: instance.priority,
            priority_range: PriorityRange::of(instance),
            advert_interval: instance.advert_interval,
            down_timer_adverts: instance.down_timer_adverts,
            nopreempt: instance.preemption == Preemption::Never,
            transport: instance.transport.clone(),
            vmac: VmacSettings::of(instance),
            source: instance.source,
            authentication: AuthSettings::of(&instance.authentication),
            authentication_unusable: instance.authentication_unusable,
            v3_checksum_as_v2: instance.v3_checksum_as_v2,
            owner_ignore_adverts: instance.owner_ignore_adverts,
            addresses: addresses(&instance.addresses),
            excluded: addresses(&instance.excluded),
            lease,
            checks: check_names(instance),
            is_ranked: instance.is_ranked,
            drain_seconds: instance.drain_connections.map(|time| time.as_secs()),
            secrets: Authentication::None,
        }
    }

    /// Iterates over all VIPs, including the excluded ones.
    pub fn vips(&self) -> impl Iterator<Item = IpAddr> {
        self.addresses.iter().chain(&self.excluded).copied()
    }

    /// Whether the instance needs an etcd lease to become MASTER.
    pub fn has_lease(&self) -> bool {
        self.lease.is_some()
    }

    /// Whether the instance needs its lease even while etcd is down.
    pub fn has_strict_lease(&self) -> bool {
        self.lease.as_ref().is_some_and(|lease| lease.is_strict)
    }

    /// Whether the instance takes over from a master with a lower priority.
    pub fn preempts(&self) -> bool {
        !self.nopreempt
    }

    /// Returns the effective priority while every check passes.
    pub fn healthy_priority(&self) -> Priority {
        self.priority_range.map_or(self.priority, PriorityRange::passing)
    }

    pub(super) fn router_id(&self) -> RouterId {
        RouterId { vrid: self.vrid, family: self.family }
    }

    pub(super) fn version(&self) -> Version {
        self.advert_interval.version()
    }

    pub(super) fn is_multicast(&self) -> bool {
        matches!(self.transport, Transport::Multicast { .. })
    }

    fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let lease = self.lease.as_mut().map(|lease| &mut lease.name);
        std::iter::once(&mut self.name).chain(lease).chain(&mut self.checks)
    }
}

impl VmacSettings {
    fn of(instance: &VrrpInstance) -> Option<Self> {
        match instance.own_interface.as_ref()?.kind {
            OwnKind::Vmac(mac) => Some(Self { mac, xmit_base: instance.xmit_base }),
            OwnKind::Ipvlan { .. } => None,
        }
    }
}

impl AuthSettings {
    fn of(authentication: &Authentication) -> Self {
        match authentication {
            Authentication::None => Self::None,
            Authentication::Pass(_) => Self::Pass,
            Authentication::Ah(_) => Self::Ah,
            Authentication::Hmac(hmac) => Self::Hmac(HmacSettings {
                mode: hmac.mode,
                active: hmac.active,
                key_ids: hmac.keys.iter().map(|key| key.id).collect(),
            }),
        }
    }
}

impl GroupSettings {
    fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        std::iter::once(&mut self.name).chain(&mut self.members)
    }
}

impl SyncSettings {
    /// Fills in the kernel's defaults, which another node may spell out.
    fn of(daemon: &SyncDaemon) -> Self {
        Self {
            id: daemon.id.unwrap_or(0),
            port: daemon.port.unwrap_or(SyncDaemon::DEFAULT_PORT),
            group: daemon.group.unwrap_or(SyncDaemon::DEFAULT_GROUP),
        }
    }
}

impl fmt::Display for SyncSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "id {} port {} group {}", self.id, self.port, self.group)
    }
}

fn leases_by_instance(model: &Model) -> HashMap<&str, LeaseSettings> {
    let mut leases = HashMap::new();
    for takeover in &model.takeovers {
        let Some(lease) = &takeover.lease else { continue };
        for member in &takeover.members {
            leases.entry(member.as_str()).or_insert_with(|| LeaseSettings {
                name: takeover.name.clone(),
                is_strict: lease.on_loss != StoreLoss::Vrrp,
            });
        }
    }
    leases
}

fn addresses(vips: &[VirtualAddress]) -> Vec<IpAddr> {
    vips.iter().map(|vip| vip.prefix.address()).collect()
}

fn check_names(instance: &VrrpInstance) -> Vec<String> {
    let scripts = instance.track_scripts.iter().map(|script| &script.name);
    let processes = instance.track_processes.iter().map(|process| &process.name);
    let files = instance.track_files.iter().map(|file| &file.name);
    scripts.chain(processes).chain(files).cloned().collect()
}
