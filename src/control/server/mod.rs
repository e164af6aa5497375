//! The server side of the HTTP API: the read-only socket, the metrics port and the command socket.

mod commands;
mod handover;
mod http;
mod limits;
mod listener;
mod outcome;
mod poll;
mod queries;
mod routes;
mod service;

pub use commands::{COMMAND_SOCKET, read_command, write_outcome};
pub use handover::{answer_handover_query, answer_reload_query, observe_vips};
pub(crate) use http::percent_encode;
pub use listener::{serve, serve_connection, serve_privileged, serve_remote};
pub use outcome::outcome_of;
pub(crate) use outcome::{Conclusion, enters_maintenance, handed_over, named_peers};
pub use poll::{Needs, Poll, Polls};
pub use queries::StatusQuery;
pub use service::{ControlService, MAX_REPORT_AGE};
