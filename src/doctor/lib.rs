//! The logic of `vrrpd doctor`: what to observe on a host, and what the observations mean.
//!
//! An [`Examination`] derives a [`Plan`] from the configuration. The system layer carries it out and returns an
//! [`Observation`], which the examination turns into a [`Report`]. This crate does no I/O.

mod addresses;
mod adverts;
mod arp_flux;
mod code;
mod conntrack;
mod daemon;
mod definition;
mod delivery;
mod difference;
mod direct_routing;
mod directors;
mod examination;
mod firewall;
mod firewalld;
mod forwarding;
mod identity;
mod local_vips;
mod mismatch;
mod nat_replies;
mod observation;
mod peers;
mod plan;
mod ports;
mod probed_vips;
mod reply_routes;
mod report;
mod resets;
mod routers;
mod services;
mod shell;
mod subnet_routes;
mod subnets;
mod target;
#[cfg(test)]
mod tests;
mod traffic;
mod udp_flows;
mod vip_prefixes;
mod virtual_servers;

pub use adverts::{AdvertLog, Flow, FlowKey};
pub use code::{Code, Severity};
pub use daemon::{DaemonProblem, DaemonVerdict, DaemonView};
pub use difference::Difference;
pub use examination::Examination;
pub use firewalld::{Firewalld, Zones};
pub use identity::Identity;
pub use observation::{
    BalancerObservation, Chain, Check, ConnectionSummary, ConntrackUsage, Counters, EndpointTests, Firewall,
    Hook, LegacyChain, Listener, Observation, PeerTest, Port, PortKind, ProbeRound, RealServerCounters,
    Resolution, ReversePath, SegmentTests, SelectedRoute, Skipped, TableFamily, TestResult,
};
pub use plan::{BalancerPlan, Destination, Endpoint, Peer, Plan, RouteQuery, VipProbe};
pub use report::{
    Availability, CarpHost, CauseAndRemedy, FileFinding, Finding, InstanceReport, Report, Router,
    ServerFinding, Unchecked,
};
pub use shell::Shell;
