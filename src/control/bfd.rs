//! Why BFD sessions are not up, as `vrrpd why` shows it for the instances and real servers that track them.

use std::fmt::Write;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

use super::pool_view::VirtualServer;
use super::text::{clock, plain};
use super::view::Timestamp;

/// Something that keeps a BFD session from coming up. The BFD process reports it with an [`Instant`], and JSON output has a
/// [`Timestamp`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BfdProblem<Time = Instant> {
    /// The name of the `bfd_instance`.
    pub session: String,
    /// The reason code, such as `ttl` or `authentication`.
    pub reason: String,
    /// What is wrong, and what to do about it.
    pub detail: String,
    /// When the last packet was dropped, or when the interface problem was found.
    pub at: Time,
}

impl BfdProblem {
    //=> with_timestamp
    pub(super) fn shown_at(&self, at: Timestamp) -> BfdProblem<Timestamp> {
        let Self { session, reason, detail, .. } = self.clone();
        BfdProblem { session, reason, detail, at }
    }
}

/// Whether a real server of `server` has a `BFD_CHECK` for `session`.
pub(super) fn is_checked_by(server: &VirtualServer, session: &str) -> bool {
    let mut checks = server.real_servers.iter().flat_map(|real| &real.checks);
    checks.any(|check| check.check == "BFD_CHECK" && check.target == session)
}

/// Formats one line for each BFD problem.
pub(super) fn sentences(problems: &[BfdProblem<Timestamp>]) -> String {
    let mut text = String::new();
    for BfdProblem { session, detail, at, .. } in problems {
        let _ = writeln!(text, "BFD session {} at {}: {}.", plain(session), clock(&at.0), plain(detail));
    }
    text
}
