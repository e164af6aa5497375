//! Notify scripts, FIFOs and email alerts.

pub(crate) mod fifos;
mod scripts;
pub(crate) mod smtp;
