//! The server side of the HTTP API: the read-only socket, the metrics port and the command socket.

mod cluster_queries;
mod commands;
mod http;
mod listener;
mod routes;

pub use cluster_queries::{answer_reload_query, answer_switchover_query, observe_vips};
pub use commands::{COMMAND_SOCKET, read_command, write_outcome};
pub(crate) use http::percent_encode;
pub use listener::{serve, serve_connection, serve_privileged, serve_remote};
