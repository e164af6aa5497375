//! Changing the configuration or the binary of a running daemon.

mod changes;
mod edited_pair;
mod errors;
mod many_reloads;
mod options;
mod preview;
mod random_edits;
mod released;
mod renamed_host;
mod sighup;
mod slow_dns;
mod upgrade;
