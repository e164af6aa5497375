//! Keeps a process working while the host is out of PIDs, threads, memory or file descriptors.
//!
//! A failure to create a thread never panics here. Callers decide how to handle a postponed operation.

pub mod blocking;
pub mod shortage;
