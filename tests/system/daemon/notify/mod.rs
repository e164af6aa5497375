//! Notify scripts, FIFOs and email alerts.

pub(crate) mod fifos;
mod order;
mod scripts;
pub(crate) mod smtp;
