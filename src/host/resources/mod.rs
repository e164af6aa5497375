//! Keeps a process working while the host is out of PIDs, threads, memory or file descriptors.
//!
//! In: blocking functions and I/O errors. Out: their results, and rate-limited log lines that name the exhausted resource.
//! Never here: a panic because a thread cannot be created, or the decision what a postponed operation means.

pub mod blocking;
pub mod shortage;
