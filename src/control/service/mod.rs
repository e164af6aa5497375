//! What the HTTP API, D-Bus and SNMP share in the control process: the cached status, the polls that refresh it, and events.

mod control_service;
mod events;
pub(crate) mod limits;
mod poll;
mod queries;

pub use control_service::{ControlService, MAX_REPORT_AGE};
pub(crate) use events::{InstanceEvent, TrapEvent};
pub use poll::{Needs, Poll, Polls};
pub use queries::StatusQuery;
