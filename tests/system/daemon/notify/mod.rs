//! Notify scripts, FIFOs and email alerts.

mod failures;
pub(crate) mod fifos;
mod order;
mod scripts;
mod site;
mod slow_scripts;
pub(crate) mod smtp;
