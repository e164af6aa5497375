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

pub use admin::Standing;
pub use bfd::BfdProblem;
pub use change::Change;
pub use command::{MAX_COMMAND_SECONDS, Order};
pub use error::{Fault, Refusal};
pub use invalid::InvalidCommand;
pub(crate) use json::SCHEMA;
pub use json::json_line;
pub use outcome::{Outcome, Refused, Report};
pub use real_server_command::{ServerDuty, ServerWish};
pub use services::{Failure, GaveUp, Service, Takeover};
pub(crate) use services::{SERVICE_STATES, service_state_name};
pub(crate) use status::takeovers;
pub use status::{
    Address, Conflict, Explained, FenceRemark, Instance, Master, NoLease, Node, PendingService, Reload,
    Weight, Why,
};
pub use timestamp::Timestamp;
pub use virtual_servers::{CheckResult, Ordered, Quorum, RealServer, SorryServer, VirtualServer, WhyServer};
pub use wait::{Awaited, MAX_WAIT_SECONDS};
