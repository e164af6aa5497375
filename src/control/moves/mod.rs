//! The state machine for moves of VIPs: it checks a command against the other nodes, verifies its move by client probes,
//! undoes a move that leaves clients without an answer, and starts the switchovers of `client_probe ... failover`.
//!
//! Nothing here does I/O or reads a clock. The supervisor passes in commands, replies and observations, and executes
//! each [`Step`]. A command only receives the result, so a move ends in the same way if its client disconnects.

mod active_move;
mod failed_move;
mod failover;
mod kind;
mod layout;
mod machine;
mod observations;
mod outcome;
mod peer_query;
mod precheck;
mod records;
mod step;
mod takeover;
#[cfg(test)]
mod tests;
mod trials;
mod verification;
mod watched_group;

pub use self::kind::MoveKind;
pub use self::machine::Moves;
pub use self::outcome::outcome_of;
pub use self::peer_query::POLL_TIMEOUT;
pub use self::records::{MoveRecords, MoveStatus};
pub use self::step::{MoveRequest, ServiceWatch, Step};
