//! Explains why packets from a configured neighbor were dropped, in the log and for `vrrpd why`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use tracing::warn;
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::{Instant, LogLimit};

use super::packet::{MULTIHOP_PORT, PacketError, SINGLE_HOP_PORT, State};
use super::scope::Arrival;
use super::session::Session;

/// Minimum time between two log lines about packets that one BFD session dropped for the same reason.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of log lines per second about dropped BFD packets, for all sessions together.
const LINES_PER_SECOND: u32 = 20;

/// Why a BFD packet was dropped, and what the operator can do about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DropReason {
    /// The BFD packet violates RFC 5880 in the given way.
    #[error("it is malformed ({0}); check the neighbor's BFD implementation")]
    Malformed(&'static str),
    /// The TTL or hop limit is lower than the configuration allows.
    #[error(
        "its TTL (hop limit) is {received}, below the minimum of {minimum}; \
         make the neighbor send with TTL 255, or set `max_hops` to at least {max_hops}"
    )]
    Ttl {
        received: u8,
        /// The lowest TTL that the BFD session accepts.
        minimum: u8,
        /// The lowest `max_hops` setting with which the BFD packet would be accepted.
        max_hops: u8,
    },
    /// The BFD packet has the Authentication Present bit set.
    #[error(
        "it uses BFD authentication, which vrrpd does not support; disable authentication on the neighbor"
    )]
    Authentication,
    /// The BFD packet arrived on this port, which is the multihop port for a single-hop session or the
    /// reverse.
    #[error("it was sent to port {0}; configure `multihop` at both ends or at neither")]
    Port(u16),
    /// The BFD packet was sent to this address, which is not the session's `source_ip`.
    #[error("it was sent to {0}, not to `source_ip`; change `source_ip` or the neighbor's peer address")]
    Destination(IpAddr),
    /// The packet arrived on an interface or in a VRF that the BFD session does not use.
    #[error("it arrived on another interface or in another VRF; check `neighbor_ip ADDRESS%INTERFACE`")]
    Interface,
    /// The BFD session is up with a neighbor that sends from another address.
    #[error("the session is up with another source address; make the neighbor send from one address only")]
    Source,
    /// The BFD packet's Your Discriminator field does not identify the session.
    #[error(
        "it is addressed to an unknown discriminator, which is normal shortly after a restart; \
         if it persists, check that the neighbor receives our packets"
    )]
    Discriminator,
}

impl DropReason {
    /// Converts a validation error into the drop reason for a BFD packet whose addresses and port match
    /// `session`.
    pub(super) fn new(error: PacketError, session: &BfdInstance, arrival: &Arrival) -> Self {
        match error {
            PacketError::Length => Self::Malformed("invalid length"),
            PacketError::Version => Self::Malformed("the version is not 1"),
            PacketError::Multiplier => Self::Malformed("Detect Mult is 0"),
            PacketError::Multipoint => Self::Malformed("the Multipoint bit is set"),
            PacketError::NoSender => Self::Malformed("My Discriminator is 0"),
            PacketError::NoReceiver => Self::Malformed("Your Discriminator is 0 in state Init or Up"),
            PacketError::PollAndFinal => Self::Malformed("both Poll and Final are set"),
            PacketError::NoSession => Self::Discriminator,
            PacketError::Authenticated => Self::Authentication,
            PacketError::TooFar => Self::Ttl {
                received: arrival.ttl,
                minimum: session.least_ttl,
                max_hops: session.max_hops.saturating_add(session.least_ttl.saturating_sub(arrival.ttl)),
            },
        }
    }

    /// Returns the drop reason for a BFD packet that arrived on the wrong port.
    pub(super) fn port(arrival: &Arrival) -> Self {
        Self::Port(if arrival.multihop { MULTIHOP_PORT } else { SINGLE_HOP_PORT })
    }

    /// Returns the code for this drop reason in JSON output.
    pub fn code(self) -> &'static str {
        match self {
            Self::Malformed(_) => "malformed",
            Self::Ttl { .. } => "ttl",
            Self::Authentication => "authentication",
            Self::Port(_) => "wrong_port",
            Self::Destination(_) => "wrong_destination",
            Self::Interface => "wrong_interface",
            Self::Source => "wrong_source",
            Self::Discriminator => "unknown_discriminator",
        }
    }
}

/// A BFD packet that was dropped: when, from which address, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("dropped a BFD packet from {from}: {reason}")]
pub struct Dropped {
    pub at: Instant,
    pub from: IpAddr,
    pub reason: DropReason,
}

/// The last dropped packet of each BFD session that is not up and has accepted no packet since.
#[derive(Debug)]
pub(super) struct Drops {
    last: BTreeMap<usize, Dropped>,
    changed: bool,
    log_limit: LogLimit<(u32, &'static str)>,
}

impl Default for Drops {
    fn default() -> Self {
        let log_limit = LogLimit::new(LOG_INTERVAL).at_most(LINES_PER_SECOND, Duration::from_secs(1));
        Self { last: BTreeMap::new(), changed: false, log_limit }
    }
}

impl Drops {
    pub(super) fn record(&mut self, index: usize, session: &Session, dropped: Dropped) {
        let kind = (session.discriminator(), dropped.reason.code());
        if let Some(suppressed) = self.log_limit.admit(dropped.at, &kind) {
            warn!("({}) {dropped}{suppressed}", session.config().name);
        }
        // A stray packet explains nothing about a session that works.
        if session.state() != State::Up {
            self.last.insert(index, dropped);
            self.changed = true;
        }
    }

    pub(super) fn clear(&mut self, index: usize) {
        self.changed |= self.last.remove(&index).is_some();
    }

    pub(super) fn clear_all(&mut self) {
        self.last.clear();
        self.changed = true;
    }

    pub(super) fn get(&self, index: usize) -> Option<&Dropped> {
        self.last.get(&index)
    }

    pub(super) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }
}
