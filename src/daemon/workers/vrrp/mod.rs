//! The VRRP process: one thread that runs the engine and executes its actions, on tokio's event loop.
//!
//! Nothing on that thread may block, because adverts would be late. The process never parses a configuration file.

mod auto_priority;
mod backlog;
mod burst;
mod client_probes;
mod connection_lister;
mod connection_reset;
mod default_routes;
mod drain_obstacles;
mod drains;
mod driver;
mod etcd_clients;
mod executor;
mod failed_scripts;
mod job;
mod orphans;
mod outages;
mod outbox;
mod probe_results;
mod rejected;
mod reload;
mod reporter;
mod rollback;
mod round_robin;
mod saved_state;
mod send_errors;
mod takeover_file;
mod tap;
mod tickler;
mod tokens;
mod unmet_sysctls;
mod watches;
mod worker;

pub(super) use takeover_file::parse as parse_takeover_file;
pub(crate) use worker::run;
