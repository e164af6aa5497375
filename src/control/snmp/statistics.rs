//! Maps the statistics of VRRP-MIB and VRRPV3-MIB to an instance's counters.

use serde::{Deserialize, Serialize};
use vrrpd_proto::vrrp::Counters;

/// A statistic in VRRP-MIB or VRRPV3-MIB.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Statistic {
    BecameMaster,
    Received,
    IntervalErrors,
    AuthFailures,
    HopLimitErrors,
    ReleasesReceived,
    ReleasesSent,
    TypeErrors,
    AddressListErrors,
    AuthTypeErrors,
    AuthMismatches,
    LengthErrors,
    ChecksumErrors,
    VersionErrors,
    /// Packets for a VRID that is not configured. vrrpd does not count them, so the value is always 0.
    VridErrors,
}

impl Statistic {
    pub(super) const fn of(self, counters: &Counters) -> u64 {
        match self {
            Self::BecameMaster => counters.became_master,
            Self::Received => counters.received,
            Self::IntervalErrors => counters.interval_errors,
            Self::AuthFailures => counters.auth_failures,
            Self::HopLimitErrors => counters.hop_limit_errors,
            Self::ReleasesReceived => counters.release_received,
            Self::ReleasesSent => counters.release_sent,
            Self::TypeErrors => counters.type_errors,
            Self::AddressListErrors => counters.address_list_errors,
            Self::AuthTypeErrors => counters.auth_type_errors,
            Self::AuthMismatches => counters.auth_mismatches,
            Self::LengthErrors => counters.length_errors,
            Self::ChecksumErrors => counters.checksum_errors,
            Self::VersionErrors => counters.version_errors,
            Self::VridErrors => 0,
        }
    }
}
