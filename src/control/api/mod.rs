//! The types of the HTTP API on the Unix sockets: JSON replies and operator commands. Their field names must not change.

mod bfd;
mod codes;
mod command;
mod common;
mod drain;
mod finding;
mod health;
mod hiccup;
mod monitors;
mod moves;
mod nodes;
mod open_enum;
mod outage;
mod reply;
mod selector;
mod services;
mod states;
mod status;
mod verdict;
mod vip;
mod virtual_servers;
mod wait;

pub use bfd::BfdSession;
pub use codes::{ConflictKind, ErrorCode, FindingKind, ProblemCode, ReportedObjectKind};
pub use command::{ControlCommand, InvalidCommand, MAX_COMMAND_SECONDS, RealServerAction, RealServerCommand};
pub(crate) use common::WallClock;
pub use common::{AdminStatus, BfdProblem, Change, Timestamp};
pub use drain::Drain;
pub use finding::ClusterFinding;
pub(crate) use health::HealthEvent;
pub use health::{Health, Object, Problem};
pub use hiccup::Hiccup;
pub use monitors::{Check, ClientProbe, Monitors, TrackFile, TrackProcess};
pub use moves::LastMove;
pub use nodes::{ClusterInstance, ClusterNode, ClusterStatus, NodeInstance, UnknownNode};
pub use outage::PastOutage;
pub(crate) use reply::SCHEMA;
pub use reply::{ApiError, ErrorBody, Outcome, RefusalReason, Report, json_line};
pub use selector::matches_server_name;
pub(crate) use selector::{Selector, split_server_name};
pub(crate) use services::SERVICE_STATES;
pub use services::{Failure, Service, ServicePenalty, Takeover};
pub use states::{
    BfdState, CheckOutcome, CheckState, ClientProbeState, DrainRole, HistoryState, InstanceState, MoveState,
    OutageEvidence, OutageKind, OwnTestState, RealServerState, ReportedRank, ReportedServiceState,
    Verification, VirtualServerState,
};
pub use status::{
    Address, Conflict, Explanation, FenceStatus, Instance, InstanceExplanation, Master, NoLease, Node,
    NodeExplanation, PendingService, Reload, Weight,
};
pub(crate) use status::{Unavailable, takeovers};
pub use verdict::Verdict;
pub use vip::{EndedOutage, VipStatus, VipVerdict};
pub use virtual_servers::{
    CheckResult, Quorum, RealServer, ServerExplanation, ServerOverride, SorryServer, VirtualServer,
};
pub use wait::{MAX_WAIT_SECONDS, WaitCondition};
