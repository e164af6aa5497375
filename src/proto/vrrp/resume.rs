//! The state of an instance that passes from one VRRP worker to the next.

use serde::{Deserialize, Serialize};
use vrrpd_model::config::InstanceKey;
use vrrpd_model::units::Instant;

use super::State;
use super::authenticator::ReplayState;

/// The last state of an instance in the previous VRRP worker, from which a restarted worker resumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResumeState {
    /// Identifies the instance.
    pub key: InstanceKey,
    /// The state that was last reported to the notify scripts.
    pub state: State,
    /// A lower bound for the time of the last advert.
    pub last_advert: Instant,
    /// Whether the notify scripts for `state` had not been started yet.
    pub hooks_wait: bool,
    /// The replay-protection state.
    pub memory: ReplayState,
}
