//! Operator commands: `announce`, `switchover`, `maintenance`, `service` and manual fence confirmation.
//!
//! [`Commands`] reads the instances and `vrrp_takeover` blocks through a [`CommandView`] and returns
//! [`CommandEffect`]s, which the engine applies. The lasting result of a command is recorded in
//! [`AdminStateTable`] or [`ServiceCommands`].

mod admin;
#[expect(clippy::module_inception, reason = "the module is named after its main type")]
mod commands;
mod holds;
mod message;
mod peer_watch;
mod service_move;
mod services;
mod switchover;
mod undo_log;
mod unheard;
mod view;
mod vip_check;
mod weights;
mod yielding;

pub(super) use admin::AdminStateTable;
pub(super) use commands::Commands;
pub(super) use holds::HoldReview;
pub(super) use message::Clock;
pub use message::{
    Abort, AdminOverride, CommandInfo, CurrentMaster, DegradedPeer, Failback, IncompletePeer, MoveMethod,
    OperatorAction, OperatorCommand, OperatorReply, ServiceAction, ServiceOutcome, ServiceReply,
    TargetOutcome, Unmanaged,
};
pub(super) use services::ServiceCommands;
pub(super) use view::{CommandEffect, CommandView};
pub use yielding::YieldConditions;
