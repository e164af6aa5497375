//! Whether a store permits this node to have an address: one lease, which is taken, renewed and returned.
//!
//! In: whether the node is to serve, what the store answered and when it was asked, the time. Out: [`Question`]s to the store,
//! and until when the address may be here.
//! Never here: the election, sockets, clocks, random numbers.

mod alone;
mod error;
pub mod etcd;
#[expect(clippy::module_inception, reason = "the room is named after its one owner")]
mod lease;
pub mod login;
mod marks;
mod probe;
mod requests;
mod timeouts;

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

pub use lease::{Lease, Wish};
pub use probe::Probe;
use serde::{Deserialize, Serialize};
pub use timeouts::Timeouts;
use vrrpd_model::units::{Instant, Priority};

/// Number of a lease in the store. No node ever uses one again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LeaseId(pub u64);

/// Number of a question; never used again by the same process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QuestionId(pub u32);

impl QuestionId {
    /// One that no open question has; `next` counts them.
    pub(crate) fn fresh(next: &mut u32) -> Self {
        Self(std::mem::replace(next, next.wrapping_add(1)))
    }
}

/// A node that may still run what must not run twice: it had that lease, and has not left in order since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// Its name.
    pub node: String,
    /// The lease with which the mark came.
    pub lease: LeaseId,
}

/// With what a better node asks who has the lease to leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// The one that it would serve with.
    pub priority: Priority,
    /// An operator waits for that.
    pub is_ordered: bool,
}

/// A better node, which asks who has the lease to leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Asker {
    /// By what others know it.
    pub address: IpAddr,
    /// Why it should have it.
    pub claim: Claim,
}

/// What the store is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// Who has the address?
    Look,
    /// May we have it, by a new lease of this number?
    Take(LeaseId),
    /// Do we still have it, and for how much longer?
    Renew(LeaseId),
    /// We do not want it any more. To be asked when the address is gone from here.
    Return(LeaseId),
    /// Who has the address? He is to leave it in order to this node. The store forgets that with the lease of this number, which
    /// ends by itself.
    Request(LeaseId, Claim),
    /// Who may still run something?
    Marks,
    /// This node, which has that lease, does from now on.
    Mark(LeaseId),
    /// Who had that lease does not any more.
    Unmark(LeaseId),
    /// Like `Look`, but also tests that the lease could be acquired: grants a lease with this ID and revokes it again.
    Probe(LeaseId),
}

impl Question {
    /// Whether it is about marks, which no renewal of a lease waits for.
    pub fn is_about_marks(self) -> bool {
        matches!(self, Self::Marks | Self::Mark(_) | Self::Unmark(_))
    }
}

/// What the store says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Finding {
    /// Nobody has the address.
    Free,
    /// This node has it.
    HeldBy(String),
    /// We have it for so long, counted from when the question was sent.
    Ours(Duration),
    /// The same, and a better node asks for it.
    Wanted(Duration, Asker),
    /// These nodes may still run something.
    Marked(Vec<Mark>),
    /// No answer, or none that can be believed, for this reason: whatever was asked may have happened or may yet.
    Unknown(String),
}

/// An answer with its question.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// To which question.
    pub to: QuestionId,
    /// When that was sent, at the earliest.
    pub sent: Instant,
    /// What the store said.
    pub finding: Finding,
}

/// Why a node that is to serve does not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Obstacle {
    /// The store has not been heard yet.
    Unasked,
    /// This node has the lease.
    Holder(String),
    /// The same of a worse one, which is asked to leave.
    Asked(String),
    /// Nobody has it, and a worse node serves all the same. Whether it is replaced after a while though it goes on.
    Unused(bool),
    /// The store does not answer, for this reason.
    Silence(String),
    /// The lease is free, and better nodes go first.
    Turn,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unasked => f.write_str("the store is being asked"),
            Self::Holder(node) => write!(f, "{node} has it"),
            Self::Asked(node) => write!(f, "{node} has it, and is asked to leave"),
            Self::Unused(true) => f.write_str("nobody has it, and a worse node serves without one"),
            Self::Unused(false) => {
                f.write_str("nobody has it, and a worse node serves without one; it has to stop first")
            }
            Self::Silence(why) => write!(f, "the store does not answer: {why}"),
            Self::Turn => f.write_str("it is free, and better nodes go first"),
        }
    }
}
