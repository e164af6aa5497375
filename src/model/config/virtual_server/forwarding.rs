//! How packets reach a real server: `lb_kind` and `lvs_method`.

use serde::{Deserialize, Serialize};

/// A forwarding method of IPVS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Forwarding {
    /// `NAT`: forward packets to the real server by rewriting their destination address.
    Nat,
    /// `DR` (direct routing): forward packets unchanged to the real server's MAC address.
    Direct,
    /// `TUN`: forward packets to the real server through an IP tunnel.
    Tunnel(Tunnel),
}

/// The encapsulation of an IPVS tunnel (`type`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tunnel {
    /// IP in IP.
    Ipip,
    /// Generic UDP encapsulation.
    Gue {
        /// UDP destination port of the GUE tunnel, never 0.
        port: u16,
        /// Checksum mode of the GUE tunnel's outer header.
        checksum: Checksum,
    },
    /// A GRE tunnel. It does not support remote checksum offload.
    Gre {
        /// Checksum mode of the GRE tunnel's outer header.
        checksum: Checksum,
    },
}

/// Checksum of a tunnel's outer header.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Checksum {
    /// `nocsum`: leave the tunnel's outer header without a checksum.
    #[default]
    None,
    /// `csum`: compute a full checksum for the tunnel's outer header.
    Full,
    /// `remcsum`: use remote checksum offload for tunnelled packets.
    Remote,
}
