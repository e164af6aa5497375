//! Polls the other nodes that `nodes` lists, and stores their replies in the state cache.

mod connections;
mod request;
mod task;

pub(crate) use connections::{Reply as ListReply, parse as parse_list_reply};
pub(crate) use request::parse as parse_node_reply;
pub(super) use task::Poller;
