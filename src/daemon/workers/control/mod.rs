//! The control process, which serves status requests, metrics, SNMP and D-Bus.
//!
//! It runs without privileges and never sees secrets, and its death does not affect VRRP. The only commands
//! that it accepts are those of the D-Bus interface.

mod bus;
mod embedded;
mod instance_queries;
mod master_agent;
mod pool_query;
mod worker;

pub(in crate::daemon) use embedded::EmbeddedServer;
pub(in crate::daemon) use worker::run;
