//! The types of the HTTP API on the Unix sockets: JSON replies and operator commands. Their field names must not change.

mod admin;
mod bfd;
mod change;
mod command;
mod error;
mod invalid;
mod json;
mod outcome;
mod real_server_command;
mod services;
mod status;
mod timestamp;
mod virtual_servers;
mod wait;

pub use admin::AdminStatus;
pub use bfd::BfdProblem;
pub use change::Change;
pub use command::{ControlCommand, MAX_COMMAND_SECONDS};
pub use error::{ApiError, ErrorBody};
pub use invalid::InvalidCommand;
pub(crate) use json::SCHEMA;
pub use json::json_line;
pub use outcome::{Outcome, RefusalReason, Report};
pub use real_server_command::{RealServerAction, RealServerCommand};
pub use services::{Failure, GaveUp, Service, Takeover};
pub(crate) use services::{SERVICE_STATES, service_state_name};
pub(crate) use status::takeovers;
pub use status::{
    Address, Conflict, Explanation, FenceStatus, Instance, InstanceExplanation, Master, NoLease, Node,
    PendingService, Reload, Weight,
};
pub use timestamp::Timestamp;
pub use virtual_servers::{
    CheckResult, Quorum, RealServer, ServerExplanation, ServerOverride, SorryServer, VirtualServer,
};
pub use wait::{MAX_WAIT_SECONDS, WaitCondition};
