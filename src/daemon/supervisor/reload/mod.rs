//! Reloads of the configuration, from the request until the VRRP process runs the new one.

mod clients;
mod known_interfaces;
mod lints;
mod marker;
mod preview;
mod reader;
mod review;
mod schedule;
mod skipped_files;
mod state;

pub(super) use preview::{Previews, Recipient};
pub(crate) use reader::Reader;
pub(super) use review::Running;
pub(super) use state::{Reload, ReloadEvent};
