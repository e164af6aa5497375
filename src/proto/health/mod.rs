//! The health model: the problems that keep a failover from working, or that an operator should know about.
//!
//! Each process derives its problems from its current state when the supervisor asks for them, so they cost nothing per
//! advert and cannot go stale. The supervisor merges them into one list, which every view renders.

mod code;
mod problem;

pub use code::{Code, Severity};
pub use problem::{Object, ObjectKind, Problem, merge};
