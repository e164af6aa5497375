//! How packets reach a real server: `lb_kind` and `lvs_method`.

use serde::{Deserialize, Serialize};

/// A forwarding method of IPVS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Forwarding {
    /// `NAT`: masquerading.
    Nat,
    /// `DR`: direct routing.
    Direct,
    /// `TUN`: tunnelling.
    Tunnel(Tunnel),
}

/// The encapsulation of an IPVS tunnel (`type`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tunnel {
    /// IP in IP.
    Ipip,
    /// Generic UDP encapsulation.
    Gue {
        /// Destination port, never 0.
        port: u16,
        /// Checksum mode of the outer header.
        checksum: Checksum,
    },
    /// GRE; remote checksum offload is not possible.
    Gre {
        /// Checksum mode of the outer header.
        checksum: Checksum,
    },
}

/// Checksum of a tunnel's outer header.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Checksum {
    /// `nocsum`: no checksum.
    #[default]
    None,
    /// `csum`: full checksum.
    Full,
    /// `remcsum`: remote checksum offload.
    Remote,
}
