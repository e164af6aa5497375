//! The kernel's daemon that tells another balancer of connections (`lvs_sync_daemon`).

use std::net::IpAddr;

use vrrpd_model::units::{Family, IfName};

use super::super::netlink::Attributes;
use super::generic::attribute;
use super::{decode, numbers};

/// Which end of it. A host may run both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncRole {
    /// Tells.
    Master,
    /// Hears.
    Backup,
}

/// How it talks; 0 leaves a number to the kernel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncDaemon {
    /// Where.
    pub interface: IfName,
    /// Those with the same understand each other.
    pub id: u8,
    /// Most bytes of a datagram.
    pub max_length: u16,
    /// UDP port.
    pub port: u16,
    /// Time to live.
    pub ttl: u8,
    /// Multicast group; `None` means the kernel's own.
    pub group: Option<IpAddr>,
}

impl SyncDaemon {
    /// Port, time to live and group of the kernel's own choice.
    const PORT: u16 = 8848;
    const TTL: u8 = 1;
    const GROUP: [u8; 4] = [224, 0, 0, 81];

    /// Whether this one, as the kernel tells it, is what it would be if it were started as `wanted`; any length will do
    /// where none is wanted.
    pub fn is_as(&self, wanted: &Self) -> bool {
        let settled = Self {
            interface: wanted.interface.clone(),
            id: wanted.id,
            max_length: if wanted.max_length == 0 { self.max_length } else { wanted.max_length },
            port: if wanted.port == 0 { Self::PORT } else { wanted.port },
            ttl: if wanted.ttl == 0 { Self::TTL } else { wanted.ttl },
            group: wanted.group.or(Some(Self::GROUP.into())),
        };
        *self == settled
    }
}

/// One that runs, by the attributes of the kernel's answer.
pub(super) fn read(answer: &[u8]) -> Option<(SyncRole, SyncDaemon)> {
    let about = attribute(answer, numbers::ABOUT_DAEMON)?;
    let role = match decode::number(about, numbers::DAEMON_STATE)? {
        1 => SyncRole::Master,
        2 => SyncRole::Backup,
        _ => return None,
    };
    let group = decode::address(about, numbers::DAEMON_MCAST_GROUP, Family::V4);
    let daemon = SyncDaemon {
        interface: IfName::new(&decode::text(about, numbers::DAEMON_MCAST_IFN)?)?,
        id: u8::try_from(decode::number(about, numbers::DAEMON_SYNC_ID)?).ok()?,
        max_length: decode::short(about, numbers::DAEMON_SYNC_MAXLEN).unwrap_or_default(),
        port: decode::short(about, numbers::DAEMON_MCAST_PORT).unwrap_or_default(),
        ttl: attribute(about, numbers::DAEMON_MCAST_TTL)
            .and_then(|ttl| ttl.first().copied())
            .unwrap_or_default(),
        group: group.or_else(|| decode::address(about, numbers::DAEMON_MCAST_GROUP6, Family::V6)),
    };
    Some((role, daemon))
}

/// Which daemon a command is about.
pub(super) fn role(role: SyncRole) -> Attributes {
    let state: u32 = match role {
        SyncRole::Master => 1,
        SyncRole::Backup => 2,
    };
    Attributes::default().value(numbers::DAEMON_STATE, state.to_ne_bytes())
}

/// The same with how it talks.
pub(super) fn whole(which: SyncRole, daemon: &SyncDaemon) -> Attributes {
    let mut attributes = role(which)
        .text(numbers::DAEMON_MCAST_IFN, daemon.interface.as_str())
        .value(numbers::DAEMON_SYNC_ID, u32::from(daemon.id).to_ne_bytes());
    if daemon.max_length != 0 {
        attributes = attributes.value(numbers::DAEMON_SYNC_MAXLEN, daemon.max_length.to_ne_bytes());
    }
    if daemon.port != 0 {
        attributes = attributes.value(numbers::DAEMON_MCAST_PORT, daemon.port.to_ne_bytes());
    }
    if daemon.ttl != 0 {
        attributes = attributes.value(numbers::DAEMON_MCAST_TTL, [daemon.ttl]);
    }
    match daemon.group {
        None => attributes,
        Some(IpAddr::V4(group)) => attributes.value(numbers::DAEMON_MCAST_GROUP, group.octets()),
        Some(IpAddr::V6(group)) => attributes.value(numbers::DAEMON_MCAST_GROUP6, group.octets()),
    }
}
