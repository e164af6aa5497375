//! Runs the same random scenario with and without `fast_handover`, and compares what the clients see.

pub(crate) mod comparison;
mod exclusions;
pub(crate) mod loss;
pub(crate) mod scenario;
pub(crate) mod site;
