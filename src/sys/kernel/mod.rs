//! Kernel interfaces: sockets, netlink, nftables, IPVS, sysctls, timers and inotify.
//!
//! These modules execute the actions of the protocol code and report packets, state changes and kernel errors
//! back to it. They make no protocol decisions.

mod address;
mod bfd_socket;
pub(crate) mod bpf;
mod client_tap;
mod clock;
mod connections;
pub mod conntrack;
mod device;
pub mod drain;
mod file_watch;
mod firewall;
mod ipvs;
mod link;
mod linkbeat;
mod local_igmp;
mod marks;
pub mod neighbor_cache;
mod neighbour;
pub(crate) mod netlink;
mod network_manager;
mod network_namespace;
pub(crate) mod nftables;
mod own_interface;
mod owners;
mod process_watch;
mod promote_secondaries;
mod retry;
mod retry_queue;
pub(crate) mod route;
mod route_lookup;
mod routing;
mod rule;
mod send_priority;
mod sock_diag;
pub(crate) mod sys;
pub(crate) mod sysctl;
mod tcp_reset;
mod tickle;
mod timer;
pub(crate) mod vrrp_socket;

pub use address::{AddressError, Addresses, OwnRemovals};
pub use bfd_socket::{BfdEndpoint, BfdReceiver, BfdSender, ScopeError, ScopeResolver, bfd_capabilities};
pub use client_tap::ClientTap;
pub use clock::{now, thread_cpu_time, time_asleep, unix_time};
pub use connections::Connections;
pub use file_watch::{FileUpdate, FileWatch, write_initial_contents};
pub use firewall::{Firewall, FirewallTicket};
pub use ipvs::{Ipvs, IpvsError, SyncDaemon, SyncRole, Timeouts};
pub use link::{LinkChange, LinkMonitor};
pub use linkbeat::Linkbeats;
pub use local_igmp::LocalIgmp;
pub use marks::Marks;
pub use neighbour::{Announcer, Claims};
pub use netlink::NetlinkError;
pub(crate) use network_manager::networkd_file;
pub use network_namespace::{enter_first_network_namespace, enter_network_namespace};
pub use own_interface::{OwnInterfaces, Removal, choose_names};
pub use owners::OwnerId;
pub use process_watch::{ProcessCount, ProcessWatch};
pub use route_lookup::{SelectedRoute, route_to};
pub use routing::{
    AddressChange, DefaultRouteWatch, RejectedRouting, RemovedRouting, RoutingError, RoutingTables,
    default_routes, lacks_default_route,
};
pub use sysctl::{ChangedSetting, UnmetSetting, is_forwarding_off};
pub use tcp_reset::{TcpReset, TcpResetError};
pub use tickle::send_tickles;
pub(crate) use timer::or_pending;
pub use timer::{DeadlineTimer, HangTimer, sleep_until};
pub use vrrp_socket::{AdvertTap, Contents, Received, VrrpSockets};
