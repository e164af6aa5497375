//! Runs one health check probe against a real server: a [`ServerProbe`] goes in and an [`Outcome`] comes out. There
//! is one file per check type.
//!
//! Scheduling, retries and the consequences of a result belong to the balancer. [`ProbeSet`] uses the same protocol
//! code for the `probe` lines of a `vrrp_script`.
//!
//! [`ServerProbe`]: vrrpd_proto::balancer::ServerProbe
//! [`Outcome`]: vrrpd_proto::balancer::Outcome

mod datagram;
mod deadline;
mod dialogue;
mod dns;
mod error;
#[doc(hidden)]
pub mod fuzz;
mod genhash;
mod http;
mod misc;
mod needs;
mod ping;
mod probe;
mod probe_set;
mod regex;
mod smtp;
mod socket;
mod tcp;
#[cfg(test)]
mod test_support;
mod tls;
mod tls_cache;
mod tls_dialogue;
mod tls_source;
mod udp;
mod verifying_client;
mod vips;

pub use genhash::genhash;
pub use http::{parse_http_response, pattern_error};
pub use needs::CheckNeeds;
pub use probe::{ProbeContext, begin_connection, run_probe};
pub use probe_set::{Closing, PortBudget, ProbeFailure, ProbeSet, ProbeTls, TestAddresses};
pub use tcp::connection_outcome;
pub use tls::{TlsError, TlsFiles};
pub use tls_source::{TlsFileRequests, TlsFileSource};
pub use verifying_client::VerifyingClient;
pub use vips::Vips;
