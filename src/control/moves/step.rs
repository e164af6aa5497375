//! The requests to the state machine for moves, and its own requests to the supervisor.

use std::net::IpAddr;

use vrrpd_proto::engine::OperatorCommand;

use super::kind::MoveKind;
use super::records::MoveStatus;
use crate::api::Outcome;
use crate::nodes::SwitchoverQuery;

/// An operator command for the VRRP process, with the options that only the supervisor evaluates.
#[derive(Debug)]
pub struct MoveRequest {
    pub command: OperatorCommand,
    /// Set if the command's move must be verified.
    pub kind: Option<MoveKind>,
    /// The value of `--to`.
    pub to: Option<String>,
    /// Whether this is `maintenance` with `--force`, which asks no other node first.
    pub is_forced: bool,
}

/// What the supervisor must do next.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// Send this query to the control process, and pass its answer to [`Moves::record_answer`](super::Moves).
    Ask(u32, SwitchoverQuery),
    /// Ask the control process to observe these names, and pass its answer to
    /// [`Moves::record_observation`](super::Moves) with the number.
    Observe(u32, Vec<String>),
    /// Send this to the VRRP process, and pass the result to [`Moves::record_reply`](super::Moves) or
    /// [`Moves::record_error`](super::Moves).
    Execute(OperatorCommand),
    /// Tell the VRRP process which node a poll shows as MASTER of this instance.
    ReportMaster(String, IpAddr),
    /// Tell the VRRP process to run the client probes of these instances at once.
    RunProbes(Vec<String>),
    /// Pass this to the control process.
    Publish(Vec<MoveStatus>),
    /// Reply to a command that has changed nothing. Its client may have disconnected.
    Refuse(u32, Outcome),
    /// Reply to a command once its effect has been stored. Its client may have disconnected.
    Reply(u32, Outcome),
}
