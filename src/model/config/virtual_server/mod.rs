//! `virtual_server` blocks with their groups, real servers and health checks.

mod checker;
mod compact;
mod forwarding;
mod group;
mod real_server;
mod server;
mod traffic;

pub use checker::{
    BfdCheck, Checker, Checkers, Connection, DnsCheck, DnsType, FileCheck, HttpGet, HttpProtocol, MiscCheck,
    PingCheck, Schedule, SmtpCheck, TcpCheck, UdpCheck, Url,
};
pub use forwarding::{Checksum, Forwarding, Tunnel};
pub use group::{GroupEntry, VirtualServerGroup, addresses_between};
pub use real_server::{Defaults, RealServer};
pub use server::{CONNECT_TIMEOUT, DELAY_LOOP, Protocol, Service, SorryServer, VirtualServer};
pub use traffic::{BalancedTraffic, VirtualService};
