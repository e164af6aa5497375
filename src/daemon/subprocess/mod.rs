//! Runs this binary as a child process in one of its roles, exchanges messages with it, and restarts it.

pub(super) mod child;
pub(super) mod role;
pub(super) mod supervised;
