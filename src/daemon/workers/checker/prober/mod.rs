//! Runs the probes of `vrrp_script` blocks and the client probes, and sends their results to the VRRP process.
//!
//! The probes have a thread of their own, because the main thread of the checker process can be busy with the IPVS table
//! for seconds.

mod publisher;
mod runner;
mod runs;
mod thread;

pub(super) use thread::Prober;
