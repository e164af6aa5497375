//! Changing the configuration or the binary of a running daemon.

mod changes;
mod errors;
mod many_reloads;
mod options;
mod released;
mod sighup;
mod slow_dns;
mod upgrade;
