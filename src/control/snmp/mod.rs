//! What managers find of this node by SNMP. We are a subagent (AgentX, RFC 2741) of the agent of this host.
//!
//! In: what a configuration says, the state of instances, requests of the agent. Out: answers, and notifications of changes.
//! Never here: values that may be set, passwords, the connection itself, for which one must be root.

mod agent;
mod answer;
mod counts;
mod facts;
#[cfg(any(test, fuzzing))]
pub mod invariants;
mod links;
mod message;
mod notifications;
mod objects;
mod pool_facts;
mod server_traps;
mod tables;
mod value;

pub use agent::Agent;
pub(super) use links::Links;
pub(super) use notifications::{Told, group_changed};
pub(super) use objects::Objects;
pub(super) use tables::objects;
pub(super) use value::Oid;
