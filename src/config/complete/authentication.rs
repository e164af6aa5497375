//! `authentication` and `auth_hmac` of an instance: which of them counts, and with what.

use std::time::Duration;

use super::instance::{Basics, Block};
use crate::config::draft::{AuthType, HmacDraft};
use crate::config::fault::Fault;
use crate::config::model::{Authentication, Hmac, HmacMode, InitialState};
use crate::config::text::Position;
use crate::units::{AdvertInterval, Family, Version};

/// Ends every message about unusable authentication.
const HELD_IN_FAULT: &str = "the instance stays in FAULT instead of running without authentication";

impl Block<'_, '_> {
    /// Returns the instance's authentication, or `None` if the configured one is unusable. `auth_hmac` replaces
    /// `authentication`.
    pub(super) fn authentication(
        &mut self,
        basics: Basics,
        interval: AdvertInterval,
    ) -> Option<Authentication> {
        let legacy = self.legacy(basics);
        match self.draft.hmac.take() {
            Some(hmac) => self.hmac(hmac, legacy, interval),
            None => legacy,
        }
    }

    /// Evaluates the `authentication` block; `None` if it is unusable.
    ///
    /// Where the protocol has no such authentication, the block is reported and ignored. Every peer does the same, and
    /// keepalived's sample configuration combines `vrrp_strict` with a password.
    fn legacy(&mut self, basics: Basics) -> Option<Authentication> {
        let is_supported = !self.strict && basics.version == Version::V2;
        let Some((kind, place)) = self.draft.auth_type.as_ref().map(|kind| (kind.value, kind.place)) else {
            if let Some(place) = self.draft.unknown_auth_type.filter(|_| is_supported) {
                return self.unusable_legacy(place, "has no valid `auth_type`");
            }
            if let Some(password) = &self.draft.auth_pass {
                let what =
                    "has no effect without a valid `auth_type`: adverts are not authenticated".to_owned();
                self.context.problems.add(password.place, Fault::Remark { keyword: "auth_pass", what });
            }
            return Some(Authentication::None);
        };
        let password = self.draft.auth_pass.as_ref().map(|password| password.value);
        let why = match (password, kind) {
            _ if self.strict => "is not used in strict mode",
            _ if basics.version == Version::V3 => "is not used with VRRPv3",
            (_, AuthType::Ah) if basics.family == Family::V6 => "AH is not used with IPv6",
            (None, _) => return self.unusable_legacy(place, "has no `auth_pass`"),
            (Some(password), AuthType::Pass) => return Some(Authentication::Pass(password)),
            (Some(password), AuthType::Ah) => {
                if basics.state == InitialState::Master && !basics.priority.is_owner() {
                    self.adjusted(place, "state", "MASTER does not go with `auth_type AH`; BACKUP is used");
                }
                return Some(Authentication::Ah(password));
            }
        };
        self.adjusted(place, "authentication", why);
        Some(Authentication::None)
    }

    /// Reports an unusable `authentication` block.
    fn unusable_legacy(&mut self, place: Position, why: &str) -> Option<Authentication> {
        let result = if self.draft.hmac.is_some() { "`auth_hmac` is used" } else { HELD_IN_FAULT };
        self.adjusted(place, "authentication", format!("{why}; {result}"));
        None
    }

    fn hmac(
        &mut self,
        hmac: HmacDraft,
        legacy: Option<Authentication>,
        interval: AdvertInterval,
    ) -> Option<Authentication> {
        let place = hmac.place;
        if legacy.is_some_and(|legacy| legacy != Authentication::None) {
            self.adjusted(place, "auth_hmac", "takes the place of `authentication`, which is left out");
        }
        let Some(active) = hmac.signing_key() else {
            let what = format!("has no key with the number of `active_key`; {HELD_IN_FAULT}");
            self.adjusted(place, "auth_hmac", what);
            return None;
        };
        let mut mode = hmac.mode;
        if self.strict && mode != HmacMode::Enforce {
            self.adjusted(place, "auth_hmac", "has `mode enforce` in strict mode");
            mode = HmacMode::Enforce;
        }
        let window = (!hmac.monotonic).then(|| hmac.window.unwrap_or_else(|| time_window(interval)));
        Some(Authentication::Hmac(Hmac { keys: hmac.keys, active, mode, window }))
    }
}

/// Default of `time_window`: three intervals in whole seconds, 5 to 300.
fn time_window(interval: AdvertInterval) -> Duration {
    Duration::from_secs((interval.duration().as_secs() * 3).clamp(5, 300))
}
