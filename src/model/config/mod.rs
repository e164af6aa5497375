//! The validated configuration, with one file per block of keepalived.conf.
//!
//! The engine and the workers use these values without validating them again. The supervisor sends them to
//! the workers with serde. They contain no source text, no source positions and no host-dependent defaults.

mod address;
mod allowed_lints;
mod announce_limits;
mod authentication;
mod balanced_probe;
mod balancing;
mod bfd;
mod client_probe;
mod drain;
mod dump_options;
mod fence;
mod global_defs;
mod metrics;
mod model;
mod netlink_buffers;
mod notify;
mod own_interface;
mod probe;
mod process;
mod role_checks;
mod route;
mod rule;
mod script;
mod snmp;
mod sync_group;
mod takeover;
mod track;
mod vip_index;
pub mod virtual_server;
mod vrrp_instance;
mod vrrp_script;

pub use address::{AddressFlags, Broadcast, Prefix, VirtualAddress};
pub use allowed_lints::AllowedLints;
pub use announce_limits::{AnnounceLimits, Gaps, GarpGroup};
pub use authentication::{Authentication, Hmac, HmacKey, HmacMode, Password};
pub use balancing::{
    Balancing, ConnectionTimeouts, FirewallMarks, Given, SyncDaemon, TableAtStop, TlsClient,
};
pub use bfd::BfdInstance;
pub use client_probe::{ClientProbe, ClientProbeTiming};
pub use drain::{DrainObstacle, DrainScope};
pub use dump_options::{DumpOptions, JsonVersion};
pub use fence::{FenceAction, FenceNode, Fences};
pub use global_defs::{
    ControlGroup, DynamicInterfaces, FirewallTable, GlobalDefs, MessageBus, ReloadOptions,
};
pub use metrics::{MetricNames, Metrics};
pub use model::{Model, Statics};
pub use netlink_buffers::{NetlinkBuffers, ReceiveBuffer};
pub use notify::{Fifo, Mail, MailServer};
pub use own_interface::{IpvlanMode, NameWish, OwnInterface, OwnKind};
pub use probe::{DnsProbe, ExchangeProbe, HttpProbe, PingProbe, Probe, ProbeEndpoint, ProbeHost};
pub use process::{Place, ProcessOptions, Scheduling, TimedCommand};
pub use role_checks::RoleChecks;
pub use route::{
    CongestionControl, Encap, MetricValue, NextHop, Placing, Realms, Route, RouteKind, RouteMetric,
    RouteTable, Tunnel,
};
pub use rule::{Rule, RuleAction};
pub use script::{Account, Command, NotifyScripts};
pub use snmp::Snmp;
pub use sync_group::SyncGroup;
pub use takeover::{
    Agent, HostPort, LeaseStore, OnFail, StoreAccess, StoreLoss, StoreUser, UnmonitoredUnit, VrrpService,
    VrrpTakeover,
};
pub use track::{InitialContent, Linkbeat, ParameterMatch, TrackFile, TrackProcess, Tracked, UpDownDelay};
pub use vip_index::{InstanceVip, VipIndex};
pub use virtual_server::{VirtualServer, VirtualServerGroup};
pub use vrrp_instance::{
    AnnounceSchedule, ExtraAnnouncements, InitialState, InstanceKey, OldChecksum, Preemption, TrackInterface,
    TrackScript, Transport, UnicastPeer, UnicastPeers, VrrpInstance,
};
pub use vrrp_script::{OmittedScript, Test, VrrpScript};
