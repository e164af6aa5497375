//! What the elections may read and change while they handle an event.

use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;

use super::action::Action;
use super::host::HostState;
use super::index::Index;
use super::operator::Operator;
use super::tracking::Tracking;
use crate::takeover::coordinator::Coordinator;

/// The rest of the engine during one event, and the list that receives its actions.
pub(super) struct Environment<'a> {
    pub(super) now: Instant,
    pub(super) model: &'a Model,
    pub(super) index: &'a Index,
    pub(super) host: &'a mut HostState,
    pub(super) tracking: &'a Tracking,
    pub(super) operator: &'a mut Operator,
    pub(super) takeovers: &'a Coordinator,
    pub(super) out: &'a mut Vec<Action>,
}
