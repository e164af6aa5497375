//! Who sees every event of a simulation, and what there is to see.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Action, Listen};
use vrrpd_proto::track::Link;

use super::{Host, Network, Packet};

/// Looks on.
pub trait Witness {
    /// A host was told something and has done what its engine ordered.
    fn saw(&mut self, step: &Step<'_>);
}

/// One event and all that came of it.
#[derive(Clone, Copy)]
pub struct Step<'a> {
    /// When.
    pub at: Instant,
    /// Number of the host that was told.
    pub host: usize,
    /// What it was told.
    pub cause: Cause<'a>,
    /// What its engine ordered.
    pub actions: &'a [Action],
    /// Addresses that it did not hold before.
    pub took: &'a [IpAddr],
    /// Addresses that it held before.
    pub released: &'a [IpAddr],
    /// All hosts, after it was done.
    pub hosts: &'a [Host],
    /// What connects them.
    pub network: &'a Network,
}

/// What a host was told.
#[derive(Clone, Copy, Debug)]
pub enum Cause<'a> {
    /// What there is, before it begins or takes another configuration.
    Gathering,
    /// To begin.
    Start,
    /// To go on where a worker died.
    Resume,
    /// A deadline has passed.
    Due,
    /// A packet came in.
    Packet {
        /// The socket.
        listen: Listen,
        /// The packet.
        packet: &'a Packet,
        /// How long it waited for a daemon that did not run.
        waited: Duration,
    },
    /// An interface exists or changed.
    Link(&'a Link),
    /// An interface is gone.
    LinkGone,
    /// An address exists.
    Address(IpAddr),
    /// Somebody removed an address.
    AddressGone(IpAddr),
    /// Somebody removed a route or a rule.
    RoutingGone,
    /// The machine was suspended.
    Slept,
    /// A run of a check ended.
    Check {
        /// Name of its block.
        name: &'a str,
        /// Whether it succeeded.
        passed: bool,
    },
    /// A tracked file has changed.
    File,
    /// How a BFD session is, changed or not.
    Session {
        /// Name of its block.
        name: &'a str,
        /// Whether it is up.
        up: bool,
    },
    /// A call of an agent ended.
    Service,
    /// A peer announced a VIP that a switchover is moving.
    Announcement,
    /// The store has answered.
    Store,
    /// An operator ordered something.
    Ordered,
    /// There is another configuration.
    Reload,
    /// To give everything up.
    Stop,
}
