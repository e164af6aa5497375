//! The recent outages of all instances: what each node has observed, and the outages that follow from that.

mod combine;
mod log;
mod sharing;
#[cfg(test)]
mod tests;

pub(crate) use combine::{combine, explain_takeovers};
pub use log::{InstanceRecord, OutageLog};
pub(crate) use sharing::{import, shared_records};
