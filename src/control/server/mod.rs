//! The server side of the HTTP API: the read-only socket, the metrics port and the command socket.

mod commands;
mod handover;
mod http;
mod listener;
mod routes;

pub use commands::{COMMAND_SOCKET, read_command, write_outcome};
pub use handover::{answer_handover_query, answer_reload_query, observe_vips};
pub(crate) use http::percent_encode;
pub use listener::{serve, serve_connection, serve_privileged, serve_remote};
