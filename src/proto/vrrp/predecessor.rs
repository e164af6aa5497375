//! The router from which a backup takes over.

use std::net::IpAddr;

use vrrpd_model::units::Instant;

/// The router from which a backup takes over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Predecessor {
    /// It has sent priority 0.
    Resigned(IpAddr),
    /// It is still advertising, with a lower priority.
    Preempted(IpAddr),
    /// Its adverts have ceased. It has failed, or has a hiccup.
    Silent { address: IpAddr, last_advert: Instant },
}

impl Predecessor {
    pub fn address(self) -> IpAddr {
        let (Self::Resigned(address) | Self::Preempted(address) | Self::Silent { address, .. }) = self;
        address
    }
}
