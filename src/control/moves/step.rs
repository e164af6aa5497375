//! The requests to the state machine for moves, and its own requests to the supervisor.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_proto::engine::OperatorCommand;
use vrrpd_proto::track::ProbePath;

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

/// A request to run the own test of an instance as often as its client probe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceWatch {
    pub instance: String,
    /// The paths of the other nodes' failing probes, at whose destinations the master must also count its clients.
    pub failed: Vec<ProbePath>,
}

impl ServiceWatch {
    /// How long a request lasts unless it is repeated. It covers an observation that waits for a silent node.
    pub const DURATION: Duration = Duration::from_secs(2);

    pub(super) fn of_own_test(instance: &str) -> Self {
        Self { instance: instance.to_owned(), failed: Vec::new() }
    }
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
    /// Pass this to the VRRP process.
    Watch(Vec<ServiceWatch>),
    /// Pass this to the control process.
    Publish(Vec<MoveStatus>),
    /// Reply to a command that has changed nothing. Its client may have disconnected.
    Refuse(u32, Outcome),
    /// Reply to a command once its effect has been stored. Its client may have disconnected.
    Reply(u32, Outcome),
}
