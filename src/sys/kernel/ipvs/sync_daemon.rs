//! The kernel's IPVS sync daemon, which replicates connections to another load balancer (`lvs_sync_daemon`).

use std::net::IpAddr;

use vrrpd_model::config;
use vrrpd_model::units::{Family, IfName};

use super::{constants, decode};
use crate::kernel::netlink::{Attributes, attribute};

/// Whether an IPVS sync daemon is the master or the backup. A host may run both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncRole {
    /// The IPVS sync daemon sends connection updates.
    Master = 1,
    /// The IPVS sync daemon receives connection updates.
    Backup = 2,
}

/// The settings of an IPVS sync daemon. A length, port or TTL of 0 selects the kernel's default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncDaemon {
    /// The interface for the multicast sync traffic.
    pub interface: IfName,
    /// The sync ID; a backup accepts updates only from a master with the same ID.
    pub id: u8,
    /// Maximum size of a sync datagram in bytes.
    pub max_length: u16,
    pub port: u16,
    pub ttl: u8,
    /// The multicast group; `None` selects the kernel's default.
    pub group: Option<IpAddr>,
}

impl SyncDaemon {
    /// Whether these settings, read from the kernel, match a daemon started with `wanted`. If `wanted` sets
    /// no length, any length matches.
    pub fn matches(&self, wanted: &Self) -> bool {
        let settled = Self {
            interface: wanted.interface.clone(),
            id: wanted.id,
            max_length: if wanted.max_length == 0 { self.max_length } else { wanted.max_length },
            port: if wanted.port == 0 { config::SyncDaemon::DEFAULT_PORT } else { wanted.port },
            ttl: if wanted.ttl == 0 { config::SyncDaemon::DEFAULT_TTL } else { wanted.ttl },
            group: wanted.group.or(Some(config::SyncDaemon::DEFAULT_GROUP)),
        };
        *self == settled
    }
}

/// Decodes a running sync daemon from the attributes of a reply.
pub(super) fn read(reply: &[u8]) -> Option<(SyncRole, SyncDaemon)> {
    let about = attribute(reply, constants::ABOUT_DAEMON)?;
    let state = decode::number(about, constants::DAEMON_STATE)?;
    let role = [SyncRole::Master, SyncRole::Backup].into_iter().find(|role| *role as u32 == state)?;
    let group = decode::address(about, constants::DAEMON_MCAST_GROUP, Family::V4);
    let daemon = SyncDaemon {
        interface: IfName::new(&decode::text(about, constants::DAEMON_MCAST_IFN)?)?,
        id: u8::try_from(decode::number(about, constants::DAEMON_SYNC_ID)?).ok()?,
        max_length: decode::short(about, constants::DAEMON_SYNC_MAXLEN).unwrap_or_default(),
        port: decode::short(about, constants::DAEMON_MCAST_PORT).unwrap_or_default(),
        ttl: decode::value(about, constants::DAEMON_MCAST_TTL).map_or(0, u8::from_ne_bytes),
        group: group.or_else(|| decode::address(about, constants::DAEMON_MCAST_GROUP6, Family::V6)),
    };
    Some((role, daemon))
}

/// The attributes that identify a sync daemon.
pub(super) fn role(role: SyncRole) -> Attributes {
    Attributes::default().value(constants::DAEMON_STATE, (role as u32).to_ne_bytes())
}

/// The attributes with the identity and the settings of a sync daemon.
pub(super) fn whole(which: SyncRole, daemon: &SyncDaemon) -> Attributes {
    let mut attributes = role(which)
        .text(constants::DAEMON_MCAST_IFN, daemon.interface.as_str())
        .value(constants::DAEMON_SYNC_ID, u32::from(daemon.id).to_ne_bytes());
    if daemon.max_length != 0 {
        attributes = attributes.value(constants::DAEMON_SYNC_MAXLEN, daemon.max_length.to_ne_bytes());
    }
    if daemon.port != 0 {
        attributes = attributes.value(constants::DAEMON_MCAST_PORT, daemon.port.to_ne_bytes());
    }
    if daemon.ttl != 0 {
        attributes = attributes.value(constants::DAEMON_MCAST_TTL, [daemon.ttl]);
    }
    match daemon.group {
        None => attributes,
        Some(IpAddr::V4(group)) => attributes.value(constants::DAEMON_MCAST_GROUP, group.octets()),
        Some(IpAddr::V6(group)) => attributes.value(constants::DAEMON_MCAST_GROUP6, group.octets()),
    }
}
