//! Compares vrrpd's verdicts, the example alerts and the dashboard with what a client of the VIPs sees.
//!
//! `tests/README.md` describes the environment variables.

mod client_probes;
mod episodes;
mod layout;
mod observer;
mod oracle;
mod prometheus;
mod run;
mod site;
