//! Decides which clients may see script output and URL queries.

use nix::unistd::geteuid;
use serde::{Deserialize, Serialize};
use vrrpd_model::config::GlobalDefs;
use vrrpd_model::text::Redacted;

use super::reveal::Reveal;

/// The receiver of a reply.
#[derive(Debug)]
pub(crate) enum Client {
    /// A TCP client, a reader of the metrics file, or an SNMP manager.
    Anonymous,
    /// A client of the Unix socket, with its primary and supplementary groups.
    User { uid: u32, groups: Vec<u32> },
}

/// Whether a client may see script output and URL queries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Audience {
    Public,
    Trusted,
}

/// The clients that may see script output and URL queries, in addition to root.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OutputPolicy {
    daemon_uid: u32,
    control_gid: Option<u32>,
    /// `publish_script_output`: every client is trusted.
    is_published: bool,
}

impl OutputPolicy {
    /// Must be called in the supervisor, because the control process may share its user with other services.
    pub(crate) fn of(global: &GlobalDefs) -> Self {
        Self {
            daemon_uid: geteuid().as_raw(),
            control_gid: global.control_group.as_ref().and_then(|group| group.gid),
            is_published: global.publish_script_output,
        }
    }

    pub(crate) fn audience(&self, client: &Client) -> Audience {
        let is_operator = match client {
            Client::Anonymous => false,
            Client::User { uid, groups } => {
                [0, self.daemon_uid].contains(uid)
                    || self.control_gid.is_some_and(|gid| groups.contains(&gid))
            }
        };
        if is_operator || self.is_published { Audience::Trusted } else { Audience::Public }
    }
}

impl Audience {
    /// Returns the form of `text` that this audience may see.
    pub(crate) fn text(self, text: &Redacted) -> &str {
        match self {
            Self::Public => text,
            Self::Trusted => text.reveal(),
        }
    }

    /// Returns `value` with its secrets, if this audience may see them.
    pub(crate) fn view<T: Reveal>(self, mut value: T) -> T {
        if self == Self::Trusted {
            value.reveal();
        }
        value
    }
}
