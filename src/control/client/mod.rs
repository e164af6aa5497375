//! A blocking client for the daemon's Unix sockets, used by the subcommands.

mod connection;
mod requests;
mod textfile;

pub use connection::{ClientError, Reply};
pub use requests::{events, nodes, send, status, wait, why};
pub use textfile::{Written, write_metrics};
