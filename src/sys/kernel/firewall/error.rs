//! Errors of nftables transactions for the firewall.

use std::io;

use nix::errno::Errno;

use crate::kernel::netlink::NetlinkError;

/// Why a firewall table could not be changed.
#[derive(Debug, thiserror::Error)]
pub(super) enum FirewallError {
    /// The netlink socket cannot be opened.
    #[error("no netlink socket for nftables: {0}")]
    Socket(#[source] io::Error),
    /// The kernel rejected a transaction.
    #[error("nftables table `{table}`: {why}")]
    Refused {
        table: String,
        #[source]
        why: NetlinkError,
    },
}

impl FirewallError {
    /// Whether the kernel lacks nftables, or a feature that the rules need.
    pub(super) fn is_unsupported(&self) -> bool {
        match self {
            Self::Socket(_) => true,
            Self::Refused { why, .. } => why.is(Errno::ENOENT) || why.is(Errno::EOPNOTSUPP),
        }
    }
}
