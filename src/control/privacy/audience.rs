//! Decides which clients may see script output and URL queries, and who gave a command and why.

use std::net::IpAddr;

use nix::unistd::geteuid;
use serde::{Deserialize, Serialize};
use vrrpd_model::config::GlobalDefs;
use vrrpd_model::text::Redacted;

use super::anonymize::Anonymize;
use super::reveal::Reveal;

/// The receiver of a reply.
#[derive(Debug)]
pub(crate) enum Client {
    /// A reader of the metrics file, or an SNMP manager.
    Anonymous,
    /// A client of the metrics listener.
    Host(IpAddr),
    /// A client of the Unix socket, with its primary and supplementary groups.
    User { uid: u32, groups: Vec<u32> },
}

/// What a client may see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Audience {
    /// A client outside this host and its cluster. It never sees who gave a command, or why.
    Remote {
        sees_output: bool,
    },
    /// A client that sees everything except script output and URL queries.
    Public,
    Trusted,
}

/// The clients that may see script output and URL queries, in addition to root, and those that may see who gave
/// a command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OutputPolicy {
    daemon_uid: u32,
    control_gid: Option<u32>,
    /// `publish_script_output`: every client sees script output and URL queries.
    is_published: bool,
    /// The addresses in `nodes`.
    nodes: Vec<IpAddr>,
}

impl OutputPolicy {
    /// Must be called in the supervisor, because the control process may share its user with other services.
    pub(crate) fn of(global: &GlobalDefs) -> Self {
        Self {
            daemon_uid: geteuid().as_raw(),
            control_gid: global.control_group.as_ref().and_then(|group| group.gid),
            is_published: global.publish_script_output,
            nodes: global.nodes.iter().map(|node| node.ip().to_canonical()).collect(),
        }
    }

    pub(crate) fn audience(&self, client: &Client) -> Audience {
        let is_operator = match client {
            Client::Host(address) if self.is_in_cluster(*address) => false,
            Client::Host(_) | Client::Anonymous => {
                return Audience::Remote { sees_output: self.is_published };
            }
            Client::User { uid, groups } => {
                [0, self.daemon_uid].contains(uid)
                    || self.control_gid.is_some_and(|gid| groups.contains(&gid))
            }
        };
        if is_operator || self.is_published { Audience::Trusted } else { Audience::Public }
    }

    fn is_in_cluster(&self, address: IpAddr) -> bool {
        address.to_canonical().is_loopback() || self.is_node(address)
    }

    pub(crate) fn is_node(&self, address: IpAddr) -> bool {
        // A listener on `[::]` sees IPv4 clients as IPv4-mapped addresses.
        self.nodes.contains(&address.to_canonical())
    }
}

impl Audience {
    fn sees_output(self) -> bool {
        matches!(self, Self::Trusted | Self::Remote { sees_output: true })
    }

    /// Returns the form of `text` that this audience may see.
    pub(crate) fn text(self, text: &Redacted) -> &str {
        if self.sees_output() { text.reveal() } else { text }
    }

    /// Returns the form of `value` that this audience may see.
    pub(crate) fn view<T: Anonymize + Reveal>(self, mut value: T) -> T {
        if matches!(self, Self::Remote { .. }) {
            value.anonymize();
        }
        if self.sees_output() {
            value.reveal();
        }
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_clients_and_nodes_are_not_remote() {
        let nodes = ["192.0.2.2:9165", "[2001:db8::2]:9165"].map(|node| node.parse().unwrap()).into();
        let policy = OutputPolicy::of(&GlobalDefs { nodes, ..GlobalDefs::default() });
        let audience = |address: &str| policy.audience(&Client::Host(address.parse().unwrap()));

        for address in
            ["127.0.0.1", "::1", "::ffff:127.0.0.1", "192.0.2.2", "::ffff:192.0.2.2", "2001:db8::2"]
        {
            assert_eq!(audience(address), Audience::Public, "{address}");
        }
        for address in ["192.0.2.9", "::ffff:192.0.2.9", "2001:db8::9"] {
            assert_eq!(audience(address), Audience::Remote { sees_output: false }, "{address}");
        }
    }
}
