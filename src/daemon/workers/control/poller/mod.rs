//! Polls the other nodes that `nodes` lists, and stores their replies in the state cache.

mod request;
mod task;

pub(crate) use request::parse as parse_node_reply;
pub(super) use task::Poller;
