//! Takeover failures that need an operator's attention although the VRRP instance is healthy
//! (`notify_alert`).

use std::fmt;

use serde::{Deserialize, Serialize};

use super::instance::Instance;
use super::{Action, NoticeKind};

/// A kind of takeover failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> TakeoverAlert
pub enum Trouble {
    /// etcd does not respond, or would not grant the lease.
    Store,
    /// Another node holds the lease, but its adverts do not reach this node.
    Path,
    /// Another node is MASTER although no node holds the lease.
    Unguarded,
    /// A node that may still run the services cannot be fenced, or this node's own fence agent fails its
    /// test.
    Fence,
    /// A service could not be stopped on this node.
    Unclean,
}

impl Trouble {
    /// Every kind of failure.
    pub const ALL: [Self; 5] = [Self::Store, Self::Path, Self::Unguarded, Self::Fence, Self::Unclean];

    /// Returns the code used in JSON output and notify scripts.
    //=> code
    pub fn word(self) -> &'static str {
        match self {
            Self::Store => "store",
            Self::Path => "path",
            Self::Unguarded => "unguarded",
            Self::Fence => "fence",
            Self::Unclean => "unclean",
        }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Store => "the store of its lease does not answer",
            Self::Path => "another node has the lease, and its adverts are not heard here",
            Self::Unguarded => "another node serves without the lease",
            Self::Fence => "a node cannot be fenced",
            Self::Unclean => "a service could not be stopped here",
        })
    }
}

impl Instance {
    /// Raises or clears an alert for the instance's takeover.
    //=> notify_alert
    pub fn tell_trouble(&mut self, what: Trouble, is_over: bool, out: &mut Vec<Action>) {
        self.troubles.retain(|known| *known != what);
        self.troubles.extend((!is_over).then_some(what));
        self.notify(NoticeKind::Trouble { what, state: self.known_state(), is_over }, out);
    }

    /// Clears all alerts, because nothing else will after the instance has stopped.
    //=> clear_alerts
    pub(super) fn end_all_troubles(&mut self, out: &mut Vec<Action>) {
        for what in std::mem::take(&mut self.troubles) {
            self.tell_trouble(what, true, out);
        }
    }
}
