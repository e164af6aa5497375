//! Rate limits for gratuitous ARP and unsolicited neighbour advertisements (`vrrp_garp_interval`,
//! `vrrp_gna_interval`, `garp_group`).

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::units::IfName;

/// Minimum intervals between two address announcements. Zero means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gaps {
    /// `garp_interval`: minimum time between gratuitous ARPs, 0 to 4294 s.
    pub arp: Duration,
    /// `gna_interval`: minimum time between unsolicited neighbour advertisements, 0 to 4294 s.
    pub na: Duration,
}

/// A `garp_group` block: interfaces that share one rate limit for address announcements.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GarpGroup {
    /// The group's `garp_interval` and `gna_interval`.
    pub gaps: Gaps,
    /// The interfaces of the `garp_group`, from its `interface` and `interfaces` lines.
    pub interfaces: Vec<IfName>,
}

/// The gratuitous ARP and neighbour advertisement rate limits of all interfaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnounceLimits {
    /// `vrrp_garp_interval`, `vrrp_gna_interval`: the limit for each interface that is in no `garp_group`.
    pub alone: Gaps,
    /// `garp_group` blocks; no interface is in two of them.
    pub groups: Vec<GarpGroup>,
}

impl AnnounceLimits {
    /// Whether no rate limit is configured.
    pub fn are_none(&self) -> bool {
        self.alone == Gaps::default() && self.groups.is_empty()
    }
}
