//! The VRF and interface that a BFD session is confined to.

use std::net::IpAddr;

use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::IfIndex;

/// The VRF and interface of a BFD session or of a received packet. The default is any interface in the
/// daemon's own VRF.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Scope {
    /// The VRF device. `None` is the daemon's own VRF: the default VRF, or the VRF given to `ip vrf exec`.
    pub vrf: Option<IfIndex>,
    /// The interface; `None` if a session accepts any interface, or if the kernel did not report the
    /// interface of a packet.
    pub interface: Option<IfIndex>,
}

impl Scope {
    /// Whether this BFD session's VRF and interface match `arrival`, where a packet was received.
    pub(super) fn contains(self, arrival: Self) -> bool {
        self.vrf == arrival.vrf
            && self.interface.zip(arrival.interface).is_none_or(|(own, other)| own == other)
    }
}

/// IP-level details of a received BFD packet.
#[derive(Clone, Copy, Debug)]
pub struct Arrival {
    pub source: IpAddr,
    pub destination: IpAddr,
    /// The packet's remaining TTL or hop limit.
    pub ttl: u8,
    /// Whether the packet arrived on the multihop port.
    pub multihop: bool,
    /// The VRF and interface that received the packet.
    pub scope: Scope,
}

/// Whether `address` is an IPv6 link-local address, which is only meaningful together with an interface.
pub fn is_ipv6_link_local(address: IpAddr) -> bool {
    matches!(address, IpAddr::V6(address) if address.is_unicast_link_local())
}

/// Whether the neighbor or source address of a session is link-local.
pub fn needs_interface(session: &BfdInstance) -> bool {
    is_ipv6_link_local(session.neighbor) || session.source.is_some_and(is_ipv6_link_local)
}
