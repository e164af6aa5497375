//! The control process, which serves status requests, metrics, SNMP and D-Bus, and polls the other nodes.
//!
//! It runs without privileges and never sees secrets, and its death does not affect VRRP. The only commands
//! that it accepts are those of the D-Bus interface.

mod bus;
mod embedded;
mod master_agent;
mod poller;
mod queries;
mod worker;

pub(crate) use embedded::EmbeddedServer;
pub(super) use poller::{ListReply, parse_list_reply, parse_node_reply};
pub(crate) use worker::run;
