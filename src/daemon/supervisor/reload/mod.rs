//! Reloads of the configuration, from the request until the VRRP process runs the new one.

mod clients;
mod known_interfaces;
mod marker;
mod reader;
mod schedule;
mod state;

pub(super) use clients::OnNewErrors;
pub(crate) use reader::Reader;
pub(super) use state::{Reload, ReloadEvent};
