//! The types of the HTTP API on the Unix sockets: JSON replies and operator commands. Their field names must not change.

mod bfd;
mod command;
mod common;
mod health;
mod reply;
mod services;
mod status;
mod virtual_servers;
mod wait;

pub use bfd::BfdSession;
pub use command::{ControlCommand, InvalidCommand, MAX_COMMAND_SECONDS, RealServerAction, RealServerCommand};
pub(crate) use common::WallClock;
pub use common::{AdminStatus, BfdProblem, Change, Timestamp};
pub use health::{Health, Object, Problem, Verdict};
pub(crate) use reply::SCHEMA;
pub use reply::{ApiError, ErrorBody, Outcome, RefusalReason, Report, json_line};
pub use services::{Failure, Service, ServicePenalty, Takeover};
pub(crate) use services::{SERVICE_STATES, service_state_name};
pub(crate) use status::takeovers;
pub use status::{
    Address, Conflict, Explanation, FenceStatus, Instance, InstanceExplanation, Master, NoLease, Node,
    PendingService, Reload, Weight,
};
pub use virtual_servers::{
    CheckResult, Quorum, RealServer, ServerExplanation, ServerOverride, SorryServer, VirtualServer,
};
pub use wait::{MAX_WAIT_SECONDS, WaitCondition};
