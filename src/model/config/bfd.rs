//! `bfd_instance`: a BFD session that monitors the path to a neighbour (RFC 5880).

use std::net::IpAddr;
use std::num::NonZeroU8;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::units::Weight;

/// Settings of one BFD session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BfdInstance {
    /// Unique session name, at most 31 bytes.
    pub name: String,
    /// `neighbor_ip`: address of the BFD peer.
    pub neighbor: IpAddr,
    /// `source_ip`, in the same family as the neighbour. With `None` the kernel selects the source address.
    pub source: Option<IpAddr>,
    /// `min_rx`: the BFD Required Min RX Interval.
    pub min_rx: Duration,
    /// `min_tx`: Desired Min TX Interval while the session is up.
    pub min_tx: Duration,
    /// `idle_tx`: Desired Min TX Interval while the session is not up.
    pub idle_tx: Duration,
    /// `multiplier`: the BFD detection time multiplier (Detect Mult).
    pub multiplier: NonZeroU8,
    /// `passive`: send no packet until the neighbour has sent one.
    pub passive: bool,
    /// `ttl` or `hoplimit` of outgoing packets.
    pub ttl: NonZeroU8,
    /// `max_hops`: hops that a received packet may have taken, never more than `ttl`.
    pub max_hops: u8,
    /// Minimum TTL or hop limit that a received packet must have.
    #[serde(default)]
    pub least_ttl: u8,
    /// `multihop`: UDP port 4784 (RFC 5883).
    pub multihop: bool,
    /// `weight`: the default for `track_bfd` entries that name this session.
    pub weight: Weight,
    /// `weight N reverse`: by default, `track_bfd` entries invert the effect of this session's state.
    pub reverse: bool,
    /// VRRP instances may track this session.
    pub for_vrrp: bool,
    /// A `BFD_CHECK` may refer to this session.
    pub for_checkers: bool,
}
