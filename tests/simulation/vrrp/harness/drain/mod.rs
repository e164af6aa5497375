//! Runs the same random scenario with and without `drain_connections`, and compares what happens to each TCP connection.

pub(crate) mod comparison;
mod plan;
mod run;
mod session;
