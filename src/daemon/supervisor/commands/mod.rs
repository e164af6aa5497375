//! Operator commands: the socket that receives them, their replies, and the administrative state that they change.

mod admin_state;
mod cut_connections;
mod dispatch;
mod socket;

pub(super) use admin_state::{AdminStore, parse as parse_maintenance_file};
pub(super) use dispatch::{Commands, Request};
