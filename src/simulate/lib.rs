//! Runs the protocol crate on a simulated network, for `vrrpd --simulate` and for tests.

pub mod downtime;
pub mod lan;
pub mod scenario;
