//! What touches sockets and netlink: one place for each concern of the kernel.
//!
//! Owns every socket, timer and netlink connection of the worker. In: orders of the engine ([`vrrpd_proto::engine::Action`]),
//! carried out at once and without waiting. Out: received packets, facts about links, addresses, tracked files and
//! processes, routes and rules that others removed, the kernel's refusals as values.
//! Never here: what an order is for, states, schedules, configuration text.

mod address;
mod bfd_socket;
mod clock;
mod connections;
mod device;
mod file_watch;
mod firewall;
mod holders;
mod ipvs;
mod link;
mod linkbeat;
mod local_igmp;
mod marks;
mod neighbour;
mod netlink;
mod network_manager;
mod network_namespace;
mod nftables;
mod own_interface;
mod process_watch;
mod promote_secondaries;
mod refused;
mod retry;
mod route;
mod routing;
mod rule;
mod sys;
mod sysctl;
mod timer;
mod vrrp_socket;

pub use address::{AddressError, Addresses, OwnRemovals};
pub use bfd_socket::{BfdEndpoint, BfdReceiver, BfdSender, ScopeError, ScopeResolver};
pub use clock::{now, time_asleep, unix_time};
pub use connections::Connections;
pub use file_watch::{FileFact, FileWatch, write_initial_contents};
pub use firewall::{Firewall, Ordered};
pub use holders::Holder;
pub use ipvs::IpvsError;
pub use ipvs::{Ipvs, SyncDaemon, SyncRole, Timeouts};
pub use link::{Fact, Monitor};
pub use linkbeat::Linkbeats;
pub use local_igmp::LocalIgmp;
pub use marks::Marks;
pub use neighbour::{Announcer, Claims};
pub use netlink::Refusal;
pub use network_namespace::{enter_first_network_namespace, enter_network_namespace};
pub use own_interface::{OwnInterfaces, Removal, choose_names};
pub use process_watch::{ProcessFact, ProcessWatch};
pub use routing::{AddressChange, RoutingTables};
pub use sysctl::ChangedSetting;
pub use timer::{DeadlineTimer, OthersAlarm, rest_until};
pub use vrrp_socket::{Received, VrrpSockets};
pub use {routing::RoutingError, vrrp_socket::Contents};
