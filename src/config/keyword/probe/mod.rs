//! The `probe` line of a `vrrp_script`.
//!
//! Every error is fatal. Most invalid lines are ignored, but a check without its probe would keep the VIP on a node
//! whose service is down.

mod arguments;
mod client;
mod client_options;
mod dns;
mod endpoint;
mod http;
mod kind;
mod ping;
mod tcp;
#[cfg(test)]
mod tests;

pub(super) use self::client::parse as parse_client_probe;
pub(super) use self::kind::parse;

/// The syntax of the line, for the documentation.
pub(super) const USAGE: &str = "tcp <address>:<port> [send <text>] [expect <text>]|http[s]://<address>[:<port>]/<path> \
    [status <code>[-<code>]] [host <name>] [contains <text>] [ca_file <path>]|dns <address>[:<port>] <name> [<type>]|\
    ping <address> ... [dev <interface>]";
