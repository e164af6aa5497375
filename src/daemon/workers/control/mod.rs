//! The process that answers who asks how the node is. It has no privileges, and its death touches no election.
//!
//! In: what the supervisor passes on of the configuration and of instances; connections of anybody. Out: answers, and the few
//! orders that are taken over D-Bus.
//! Never here: other orders, secrets.

mod bus;
mod embedded;
mod looks;
mod master_agent;
mod pools;
mod worker;

pub(in crate::daemon) use embedded::EmbeddedServer;
pub(in crate::daemon) use worker::{give_up_privileges, nobody, run};
