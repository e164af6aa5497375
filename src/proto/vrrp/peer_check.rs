//! Checks the sender of a unicast advert against `unicast_peer`.

use vrrpd_model::config::{Transport, VrrpInstance};

use crate::packet::{Datagram, Freshness};

/// Why the sender of a valid advert is not acceptable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PeerError {
    /// The source address is not a `unicast_peer`.
    Unknown,
    /// The packet's TTL or hop limit is outside the peer's range.
    HopLimit { hops: u8, min: u8, max: u8 },
}

/// Checks `check_unicast_src` and the peer's TTL range. The sender of a signed unicast advert must always be a peer.
pub(super) fn peer_error(
    settings: &VrrpInstance,
    datagram: &Datagram<'_>,
    freshness: Freshness,
) -> Option<PeerError> {
    let Transport::Unicast(unicast) = &settings.transport else { return None };
    if !unicast.check_source && !matches!(freshness, Freshness::Stamp(_)) {
        return None;
    }
    let Some(peer) = unicast.peers.iter().find(|peer| peer.address == datagram.source) else {
        return Some(PeerError::Unknown);
    };
    let (min, max) = (peer.min_ttl, peer.max_ttl);
    let hops = datagram.hop_limit.filter(|hops| !(min..=max).contains(hops))?;
    Some(PeerError::HopLimit { hops, min, max })
}
