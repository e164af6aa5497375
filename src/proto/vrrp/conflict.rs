//! The kinds of lasting conflict with other hosts: split brain, duplicate addresses and mismatched configurations.

use std::fmt;
use std::mem::discriminant;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::{MacAddr, Priority, Vrid};

use crate::health::{Code, Severity};
use crate::packet::{DecodeError, TrailerError};

/// A lasting conflict between an instance and another host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Conflict {
    /// Split brain: another router stays MASTER although it should yield. The fields are its address and
    /// priority.
    SecondMaster(IpAddr, Priority),
    /// ARP or neighbor discovery shows that another host has a VIP too. The fields are the VIP, the host's MAC
    /// address, and what is known about the host.
    Claimed(IpAddr, MacAddr, Claimant),
    /// Another router advertises one of our VIPs with a different VRID, or to the wrong socket. The fields
    /// are its address, its VRID, the VIP and our VRID.
    ForeignRouter(IpAddr, Vrid, IpAddr, Vrid),
    /// The adverts of the given router do not match the instance's configuration.
    Disagreement(IpAddr, Difference),
    /// Split brain: the adverts of another master reach the interface, but this host drops them. The fields are
    /// that master's address and priority.
    AdvertsBlocked(IpAddr, Priority),
}

/// What is known about another host that has a VIP, in ascending order of how likely it is another master.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Claimant {
    /// The host uses the VIP but has never announced it.
    Host,
    /// The host has announced the VIP, as a master does.
    Announcer,
    /// The host has the virtual MAC address, so it is a master of the same virtual router.
    VirtualRouter,
}

/// The setting in which two routers with the same VRID differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Difference {
    Version,
    /// The authentication type, password or key.
    Authentication,
    /// The two routers have different advert intervals. Only in VRRPv2: a VRRPv3 backup adopts the master's.
    Interval,
    /// The two routers have no VIP in common, so they probably belong to different clusters.
    Addresses,
    /// The two routers have only some VIPs in common, as while one is being added node by node.
    SomeAddresses,
    /// The `auth_hmac` timestamps are outside `time_window`. The key is not checked then.
    Clock,
    /// The `auth_hmac` key is right, but the timestamps are not later than one that was accepted before.
    Timestamps,
}

impl Difference {
    /// Returns the configuration mismatch that a rejected advert reveals. A corrupted advert reveals none.
    pub(super) fn of(error: DecodeError) -> Option<Self> {
        match error {
            DecodeError::Version { .. } => Some(Self::Version),
            DecodeError::Trailer(TrailerError::Stale(_)) => Some(Self::Clock),
            DecodeError::Trailer(TrailerError::Replayed) => Some(Self::Timestamps),
            DecodeError::AuthenticationType(_)
            | DecodeError::AuthenticationMismatch { .. }
            | DecodeError::Password
            | DecodeError::Header(_)
            | DecodeError::Trailer(_) => Some(Self::Authentication),
            DecodeError::Interval { .. } => Some(Self::Interval),
            _ => None,
        }
    }
}

impl Conflict {
    /// Returns the code used in JSON output and notify scripts.
    pub fn code(self) -> &'static str {
        match self {
            Self::SecondMaster(..) => "second_master",
            Self::Claimed(..) => "address_claimed",
            Self::ForeignRouter(..) => "foreign_router",
            Self::Disagreement(..) => "disagreement",
            Self::AdvertsBlocked(..) => "adverts_blocked",
        }
    }

    /// Returns the health problems that this conflict amounts to, on an instance that is MASTER or not.
    pub fn problem_codes(self, is_master: bool) -> &'static [Code] {
        match self {
            Self::SecondMaster(..) => &[Code::SplitBrain],
            Self::AdvertsBlocked(..) => &[Code::SplitBrain, Code::AdvertsBlocked],
            Self::Claimed(.., Claimant::Host) => &[Code::DuplicateAddress],
            Self::Claimed(.., Claimant::Announcer) => &[Code::SplitBrain, Code::DuplicateAddress],
            Self::Claimed(.., Claimant::VirtualRouter) => &[Code::SplitBrain],
            Self::ForeignRouter(_, vrid, _, own) if vrid == own && is_master => {
                &[Code::SplitBrain, Code::ConfigMismatch]
            }
            Self::ForeignRouter(_, vrid, _, own) if vrid == own => &[Code::ConfigMismatch],
            Self::ForeignRouter(..) if is_master => &[Code::SplitBrain, Code::VridMismatch],
            Self::ForeignRouter(..) => &[Code::VridMismatch],
            // Adverts with other addresses are accepted, so the election still works.
            Self::Disagreement(_, Difference::Addresses | Difference::SomeAddresses) => {
                &[Code::ConfigMismatch]
            }
            Self::Disagreement(..) if is_master => &[Code::SplitBrain, Code::ConfigMismatch],
            Self::Disagreement(..) => &[Code::ConfigMismatch],
        }
    }

    /// Returns the severity of the problem `code`, one of [`Self::problem_codes`].
    pub fn severity(self, code: Code) -> Severity {
        if matches!(self, Self::Disagreement(_, Difference::SomeAddresses)) {
            Severity::Warning
        } else {
            code.severity()
        }
    }

    /// Whether this conflict is a split brain if the instance is MASTER.
    pub fn shows_master(self) -> bool {
        self.problem_codes(true).contains(&Code::SplitBrain)
    }

    /// Whether the other host has one of the VIPs, as a master or as a duplicate address.
    pub fn shows_holder(self) -> bool {
        !matches!(self, Self::Disagreement(_, Difference::Addresses | Difference::SomeAddresses))
    }

    /// Returns the cause of the problem `code`, one of [`Self::problem_codes`]. If another problem names the reason
    /// for a split brain, the split brain does not repeat it.
    pub fn cause(self, code: Code) -> String {
        match self.router() {
            Some(from) if code == Code::SplitBrain && !matches!(self, Self::SecondMaster(..)) => {
                format!("Split brain: {from} is also MASTER")
            }
            Some(_) | None => self.to_string(),
        }
    }

    /// Returns the other party: the IP address of a router, or the MAC address of a host.
    pub fn peer(self) -> String {
        match self {
            Self::SecondMaster(from, _)
            | Self::ForeignRouter(from, ..)
            | Self::Disagreement(from, _)
            | Self::AdvertsBlocked(from, _) => from.to_string(),
            Self::Claimed(_, mac, _) => mac.to_string(),
        }
    }

    /// Whether this conflict with another host ends when the instance leaves MASTER.
    pub(super) fn needs_master(self) -> bool {
        matches!(self, Self::SecondMaster(..) | Self::Claimed(..) | Self::AdvertsBlocked(..))
    }

    /// Whether this conflict already accounts for another host having the VIPs.
    pub(super) fn explains_claims(self) -> bool {
        self.shows_holder() && self.router().is_some()
    }

    /// Returns the address of the other router, if the conflict was seen in its adverts.
    pub fn router(self) -> Option<IpAddr> {
        match self {
            Self::SecondMaster(from, _)
            | Self::ForeignRouter(from, ..)
            | Self::Disagreement(from, _)
            | Self::AdvertsBlocked(from, _) => Some(from),
            Self::Claimed(..) => None,
        }
    }

    pub(super) fn is_kind_of(self, other: Self) -> bool {
        discriminant(&self) == discriminant(&other)
    }

    pub(super) fn has_peer_of(self, other: Self) -> bool {
        match (self, other) {
            (Self::Claimed(_, mac, _), Self::Claimed(_, other, _)) => mac == other,
            _ => self.router() == other.router(),
        }
    }

    /// Returns this conflict with the details that a `later` packet from the same peer shows.
    pub(super) fn updated(self, later: Self) -> Self {
        match (self, later) {
            (Self::Claimed(address, mac, before), Self::Claimed(.., claimant)) => {
                Self::Claimed(address, mac, before.max(claimant))
            }
            _ => later,
        }
    }
}

impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SecondMaster(from, priority) => {
                write!(f, "Split brain: {from} is also MASTER, with priority {priority}")
            }
            Self::AdvertsBlocked(from, priority) => write!(
                f,
                "Split brain: {from} is also MASTER, with priority {priority}; its adverts reach the interface but \
                 are dropped by this host (firewall or rp_filter)"
            ),
            Self::Claimed(address, mac, Claimant::Host) => {
                write!(f, "Duplicate address: {mac} also has VIP {address}")
            }
            Self::Claimed(address, mac, Claimant::Announcer) => write!(
                f,
                "Split brain or duplicate address: {mac} also has VIP {address}, and no adverts arrive from it"
            ),
            Self::Claimed(address, mac, Claimant::VirtualRouter) => write!(
                f,
                "Split brain: another router also has VIP {address} and the virtual MAC address {mac}, and no \
                 adverts arrive from it"
            ),
            Self::ForeignRouter(from, vrid, address, own) if vrid == own => write!(
                f,
                "Unicast mismatch: {from} advertises our VIP {address}, but not to this instance; compare \
                 `interface`, `unicast_src_ip` and `unicast_peer`"
            ),
            Self::ForeignRouter(from, vrid, address, own) => {
                write!(
                    f,
                    "VRID mismatch: {from} advertises our VIP {address} with VRID {vrid} (ours is {own})"
                )
            }
            Self::Disagreement(from, difference) => {
                let (setting, consequence) = match difference {
                    Difference::Version => ("a different VRRP version", REJECTED),
                    Difference::Authentication => {
                        ("a different authentication type, password or key", REJECTED)
                    }
                    Difference::Interval => ("a different advert interval (`advert_int`)", REJECTED),
                    Difference::Addresses | Difference::SomeAddresses => ("a different list of VIPs", ""),
                    Difference::Clock => ("a clock offset above the `time_window` of `auth_hmac`", REJECTED),
                    Difference::Timestamps => {
                        ("a clock that was set back, or a host replays its adverts", REJECTED)
                    }
                };
                write!(f, "Configuration mismatch: {from} has {setting}{consequence}")
            }
        }
    }
}

/// The consequence of a configuration mismatch that keeps the election from working.
const REJECTED: &str = "; its adverts are rejected, which causes split brain";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejected_timestamp_is_not_blamed_on_the_key() {
        for (error, blames_key) in
            [(TrailerError::Hash, true), (TrailerError::Stale(30), false), (TrailerError::Replayed, false)]
        {
            let difference = Difference::of(DecodeError::Trailer(error)).unwrap();
            let text = Conflict::Disagreement([192, 0, 2, 2].into(), difference).to_string();
            assert_eq!((text.contains("key"), text.contains("clock")), (blames_key, !blames_key), "{text}");
        }
    }
}
