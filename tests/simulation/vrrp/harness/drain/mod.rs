//! Runs the same random scenario with and without `drain_connections`, and compares what happens to each TCP connection.

pub(crate) mod comparison;
pub(crate) mod hiccup;
pub(crate) mod history;
pub(crate) mod pair;
mod plan;
mod run;
mod session;
pub(crate) mod survival;
pub(crate) mod tally;
