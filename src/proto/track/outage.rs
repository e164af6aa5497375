//! An outage, as one node has observed it.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// A time in which clients got no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    pub began: Instant,
    pub length: Duration,
    pub source: OutageSource,
    /// A description without secrets.
    pub cause: String,
    /// Whether the daemon was stopped before the outage ended.
    pub is_cut_short: bool,
}

/// What shows an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutageSource {
    /// No node was MASTER.
    Adverts,
    /// A check or a tracked process was failing on the master.
    Check,
    ClientProbe,
}
