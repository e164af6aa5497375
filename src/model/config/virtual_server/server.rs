//! `virtual_server`: one load-balanced service.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Checker, Defaults, Forwarding, RealServer, compact};
use crate::config::Command;
use crate::units::Family;

/// Default of `delay_loop`.
pub const DELAY_LOOP: Duration = Duration::from_secs(60);
/// Default of `connect_timeout`.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The traffic that a virtual server receives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Service {
    /// Packets to an address and port. Port 0 means every port.
    Address {
        /// The virtual IP.
        address: IpAddr,
        /// The TCP, UDP or SCTP port.
        port: u16,
    },
    /// Packets with a firewall mark.
    Fwmark(u32),
    /// The addresses and firewall marks of the named `virtual_server_group`.
    Group(String),
}

impl Service {
    /// Formats the arguments of the `virtual_server` line, which identify the block.
    pub fn block_name(&self) -> String {
        match self {
            Self::Address { address, port } => format!("{address} {port}"),
            Self::Fwmark(mark) => format!("fwmark {mark}"),
            Self::Group(name) => format!("group {name}"),
        }
    }
}

/// Transport protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Protocol {
    /// TCP.
    Tcp,
    /// UDP, which is the default for a virtual server, as in keepalived.
    #[default]
    Udp,
    /// SCTP.
    Sctp,
}

impl Protocol {
    /// Returns the name that follows `protocol` in the configuration.
    pub fn name(self) -> &'static str {
        match self {
            Self::Tcp => "TCP",
            Self::Udp => "UDP",
            Self::Sctp => "SCTP",
        }
    }
}

/// The fallback server that receives traffic while the real servers lack a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SorryServer {
    /// IP address of the sorry server.
    pub address: IpAddr,
    /// Port of the sorry server. 0 means the virtual server's port.
    pub port: u16,
    /// The sorry server's IPVS forwarding method: `sorry_server_lvs_method`, or else an `lb_kind` earlier in
    /// the `virtual_server` block. `None` means the virtual server's final `lb_kind`.
    pub forwarding: Option<Forwarding>,
    /// `sorry_server_inhibit`: keep the sorry server in IPVS with weight 0 while it is not needed.
    pub inhibit: bool,
}

/// A `virtual_server` block: a load-balanced service with its real servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualServer {
    /// The traffic that the virtual server receives.
    pub service: Service,
    /// Address family. `None` unless the address, a keyword or a real server without a tunnel determines it.
    pub family: Option<Family>,
    /// `protocol`: TCP, UDP or SCTP.
    pub protocol: Option<Protocol>,
    /// `lb_algo`: name of the IPVS scheduler.
    pub scheduler: Option<String>,
    /// The scheduler flags `flag-1`, `flag-2` and `flag-3`, including aliases such as `sh-port`.
    pub scheduler_flags: [bool; 3],
    /// `ops`: schedule each UDP packet separately.
    pub one_packet: bool,
    /// `lb_kind`: the default forwarding method of the real servers.
    pub forwarding: Option<Forwarding>,
    /// `persistence_timeout`: how long a client stays bound to one real server.
    pub persistence: Option<Duration>,
    /// `persistence_granularity`: an IPv4 mask or an IPv6 prefix length.
    pub granularity: Option<u32>,
    /// `persistence_engine`: name of the IPVS persistence engine.
    pub engine: Option<String>,
    /// Settings that real servers and health checks inherit.
    pub defaults: Defaults,
    /// `weight`: the default weight of the real servers.
    pub weight: u32,
    /// `ha_suspend`: suspend health checks while the VIP is not on this host.
    pub ha_suspend: bool,
    /// `omega`: run `quorum_down` and `notify_down` at shutdown too.
    pub omega: bool,
    /// `quorum`: minimum total weight of the live real servers.
    pub quorum: u32,
    /// `hysteresis`: the margin by which the total weight must cross `quorum` before the quorum state
    /// changes.
    pub hysteresis: u32,
    /// `quorum_up`: runs when the quorum is reached.
    pub quorum_up: Option<Command>,
    /// `quorum_down`: runs when the quorum is lost.
    pub quorum_down: Option<Command>,
    /// `sorry_server`: the fallback while there is no quorum.
    pub sorry_server: Option<SorryServer>,
    /// `real_server` blocks, in file order.
    #[serde(with = "compact")]
    pub real_servers: Vec<RealServer>,
}

impl VirtualServer {
    /// Returns the protocol of the services that have an address.
    pub fn effective_protocol(&self) -> Protocol {
        self.protocol.unwrap_or_default()
    }

    /// Creates a virtual server for `service` with default settings and no real servers.
    pub fn of(service: Service) -> Self {
        let family = match &service {
            Service::Address { address, .. } => Some(Family::of(*address)),
            Service::Fwmark(_) | Service::Group(_) => None,
        };
        Self {
            service,
            family,
            protocol: None,
            scheduler: None,
            scheduler_flags: [false; 3],
            one_packet: false,
            forwarding: None,
            persistence: None,
            granularity: None,
            engine: None,
            defaults: Defaults::default(),
            weight: 1,
            ha_suspend: false,
            omega: false,
            quorum: 1,
            hysteresis: 0,
            quorum_up: None,
            quorum_down: None,
            sorry_server: None,
            real_servers: Vec::new(),
        }
    }

    /// Whether both virtual servers have the same service, protocol and family.
    pub fn is_same_service(&self, other: &Self) -> bool {
        self.service == other.service && self.protocol == other.protocol && self.family == other.family
    }

    /// Returns all commands of this virtual server: quorum scripts, notify scripts and `MISC_CHECK` programs.
    pub fn commands(&self) -> impl Iterator<Item = &Command> {
        fn of_real(real: &RealServer) -> Vec<&Command> {
            let misc = real.checkers.iter().filter_map(|checker| match checker {
                Checker::Misc(check) => Some(&check.command),
                _ => None,
            });
            [&real.notify_up, &real.notify_down].into_iter().flatten().chain(misc).collect()
        }
        let quorum = [&self.quorum_up, &self.quorum_down].into_iter().flatten();
        quorum.chain(self.real_servers.iter().flat_map(of_real))
    }
}
