//! Notify scripts, FIFOs and email alerts.

mod failures;
pub(crate) mod fifos;
mod order;
mod scripts;
pub(crate) mod smtp;
