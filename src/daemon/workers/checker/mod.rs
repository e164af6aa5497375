//! The checker process: runs the health checks of real servers, maintains the kernel's IPVS table, and runs the probes of
//! `vrrp_script` blocks.
//!
//! It is a separate process so that a hang or crash delays no advert. The balancer in the protocol crate
//! decides which real servers get traffic. While the process is privileged, its check clients parse the replies.

mod client;
mod executor;
mod forwarding;
mod lasting_error;
mod namespace;
mod notifier;
mod prober;
mod probes;
mod probes_only;
mod scripts;
mod settings;
mod sync_daemon;
mod table_watch;
mod tasks;
mod worker;

pub(crate) use client::{ProcessSettings, run as run_client, try_probes};
pub(crate) use worker::run;
