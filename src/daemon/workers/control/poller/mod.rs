//! Polls the other nodes that `nodes` lists, and stores their replies in the state cache.

mod request;
mod task;

pub(super) use task::Poller;
