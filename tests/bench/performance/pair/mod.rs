//! A pair of nodes and their client, for the benchmarks that move a VIP.
//!
//! "Master" and "backup" always name the roles that the nodes have before the event.

pub(crate) mod configuration;
pub(crate) mod fault;
pub(crate) mod lab;
pub(crate) mod process;
pub(crate) mod timeline;

use std::io;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use vrrpd_test_support::keepalived;

use crate::contestant::vrrpd;

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Network {
    Ipv4,
    Ipv6,
    Vmac,
    Unicast,
    SyncGroup,
    Ipvs,
}

impl Network {
    pub(crate) const ALL: [Self; 6] =
        [Self::Ipv4, Self::Ipv6, Self::Vmac, Self::Unicast, Self::SyncGroup, Self::Ipvs];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Ipv4 => "IPv4",
            Self::Ipv6 => "IPv6",
            Self::Vmac => "VMAC",
            Self::Unicast => "unicast",
            Self::SyncGroup => "sync group",
            Self::Ipvs => "IPVS",
        }
    }
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Program {
    Vrrpd,
    Keepalived,
}

impl Program {
    pub(crate) fn path(self) -> io::Result<PathBuf> {
        match self {
            Self::Vrrpd => vrrpd(),
            Self::Keepalived => keepalived::path(),
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Vrrpd => "vrrpd",
            Self::Keepalived => "keepalived",
        }
    }
}

/// A node, named after its role before the event.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Node {
    Master,
    Backup,
}

impl Node {
    pub(crate) const ALL: [Self; 2] = [Self::Master, Self::Backup];

    pub(crate) fn peer(self) -> Self {
        match self {
            Self::Master => Self::Backup,
            Self::Backup => Self::Master,
        }
    }
}
