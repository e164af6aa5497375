//! The interface through which tests and scenarios observe every event of a simulation.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Action, Listen};
use vrrpd_proto::track::Link;

use super::{Host, Network, Packet};

pub trait Observer {
    /// Called after a host has handled an event and its actions have been executed.
    fn observe(&mut self, step: &Step<'_>);

    /// Called when the daemon of host number `host` exits after an orderly stop.
    fn observe_exit(&mut self, _at: Instant, _host: usize, _hosts: &[Host]) {}
}

/// One simulation step: an event that a host has handled, with the resulting actions and address changes.
#[derive(Clone, Copy)]
pub struct Step<'a> {
    /// Simulation time of the event.
    pub at: Instant,
    /// Index of the simulated host that handled the event.
    pub host: usize,
    pub cause: Cause<'a>,
    /// The actions that the simulated host's VRRP engine returned for the event.
    pub actions: &'a [Action],
    /// Addresses that were added to the simulated host while it handled the event.
    pub added: &'a [IpAddr],
    /// Addresses that were removed from the simulated host while it handled the event.
    pub removed: &'a [IpAddr],
    /// The state of every simulated host after this simulation step.
    pub hosts: &'a [Host],
    pub network: &'a Network,
}

/// The event that caused a [`Step`].
#[derive(Clone, Copy, Debug)]
pub enum Cause<'a> {
    /// A simulated host reads its kernel state or saved state, before it starts its VRRP instances or applies a new
    /// configuration.
    Setup,
    Start,
    /// A restarted VRRP process resumes from the state of its predecessor.
    Resume,
    /// A timer of the simulated host's VRRP engine has expired.
    Due,
    Packet {
        /// The socket that received the packet.
        listen: Listen,
        packet: &'a Packet,
        /// How long the packet was queued while the daemon was paused.
        waited: Duration,
    },
    /// A packet was captured ahead of the simulated host's firewall.
    Tapped,
    /// A drain action has had its result, or a drain signal has arrived.
    Drain,
    /// An interface was added or changed.
    Link(&'a Link),
    LinkGone,
    Address(IpAddr),
    /// Another program or the kernel removed an address.
    AddressGone(IpAddr),
    /// Another program removed a route or a rule.
    RoutingGone,
    /// The machine woke from suspend.
    Suspend,
    /// A run of a track script ended.
    Check {
        name: &'a str,
        passed: bool,
    },
    File,
    /// The state of a BFD session was reported, whether or not it has changed.
    Session {
        name: &'a str,
        up: bool,
    },
    /// A resource agent or fence agent exited.
    Service,
    /// The simulated host received an ARP or neighbor discovery message about a VIP.
    NeighborMessage,
    /// A response from etcd arrived.
    Etcd,
    Command,
    Reload,
    /// The daemon received a stop request.
    Stop,
}
