//! What keeps a takeover from working although the router is well: somebody has to look after it.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::instance::Instance;
use super::{Action, NoticeKind};

/// One kind of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Trouble {
    /// The store of its lease does not answer.
    Store,
    /// Another node has the lease, and its adverts are not heard here.
    Path,
    /// Another node serves, and nobody has the lease.
    Unguarded,
    /// A node cannot be switched off that may still run services, or this one could not be.
    Fence,
    /// A service could not be stopped here.
    Unclean,
}

impl Trouble {
    /// All of them.
    pub const ALL: [Self; 5] = [Self::Store, Self::Path, Self::Unguarded, Self::Fence, Self::Unclean];

    /// The word for programs.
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

/// For people.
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
    /// Its takeover has trouble, or no longer.
    pub fn tell_trouble(&mut self, what: Trouble, is_over: bool, out: &mut Vec<Action>) {
        self.troubles.retain(|known| *known != what);
        self.troubles.extend((!is_over).then_some(what));
        self.notify(NoticeKind::Trouble { what, state: self.known_state(), is_over }, out);
    }

    /// Nobody will tell that they are over.
    pub(super) fn end_all_troubles(&mut self, out: &mut Vec<Action>) {
        for what in std::mem::take(&mut self.troubles) {
            self.tell_trouble(what, true, out);
        }
    }
}
