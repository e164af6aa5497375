//! Resolves the family, version, priority and initial state of an instance.

use vrrpd_model::config::InitialState;
use vrrpd_model::units::{Family, Priority, Version};

use crate::context::Context;
use crate::draft::{GlobalDraft, InstanceDraft};

/// An instance's address family, version, priority, initial state and strict mode, needed to validate the rest of it.
#[derive(Clone, Copy)]
pub(super) struct Basics {
    pub(super) family: Family,
    pub(super) version: Version,
    pub(super) priority: Priority,
    pub(super) state: InitialState,
    /// Whether strict mode applies: the instance's `strict_mode`, or else the global `vrrp_strict`.
    pub(super) strict: bool,
}

impl Basics {
    /// Resolves an instance's family, version, priority and initial state, and reports values that strict mode
    /// overrides.
    pub(super) fn resolve(draft: &InstanceDraft, global: &GlobalDraft, context: &mut Context<'_>) -> Self {
        let strict = draft.strict.as_ref().map_or(global.strict, |strict| strict.value);
        let family = draft.family.unwrap_or(Family::V4);
        let given = draft.version.as_ref().map(|version| (version.value, version.position));
        let mut version = match (given, family) {
            (Some((version, _)), _) => version,
            (None, Family::V6) => Version::V3,
            (None, Family::V4) => global.vrrp.version,
        };
        if let (Some((Version::V2, position)), Family::V6, true) = (given, family, strict) {
            context.adjusted(
                position,
                "version",
                "2 does not support IPv6 in strict mode; version 3 is used",
            );
            version = Version::V3;
        }
        let configured_state = draft.state.as_ref().map(|state| state.value);
        let priority = match (&draft.priority, configured_state) {
            (Some(priority), _) => priority.value,
            (None, Some(InitialState::Master)) => Priority::OWNER,
            (None, _) => Priority::DEFAULT,
        };
        let default_state = if priority.is_owner() { InitialState::Master } else { InitialState::Backup };
        let mut state = configured_state.unwrap_or(default_state);
        if strict && state != default_state {
            let position = draft.state.as_ref().map_or(draft.name.position, |state| state.position);
            context.adjusted_with_warning(
                position,
                "state",
                "is ignored in strict mode, where only priority 255 starts as MASTER",
            );
            state = default_state;
        }
        Self { family, version, priority, state, strict }
    }
}
