//! What the parts of an instance share while they handle one event.

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::Instant;

use super::action::Action;
use super::election::Election;
use super::log_limiter::{PacketLogLimiter, PacketMessage};

/// The time of an event, the state of the election, and the destinations for log messages and actions.
pub(super) struct Context<'a> {
    pub(super) now: Instant,
    pub(super) election: &'a Election,
    pub(super) log_limiter: &'a mut PacketLogLimiter,
    pub(super) out: &'a mut Vec<Action>,
}

impl<'a> Context<'a> {
    pub(super) fn settings(&self) -> &'a VrrpInstance {
        self.election.settings()
    }

    pub(super) fn may_log(&mut self, message: PacketMessage) -> bool {
        self.log_limiter.admit(self.now, message)
    }
}
