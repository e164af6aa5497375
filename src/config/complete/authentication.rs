//! Resolves the `authentication` and `auth_hmac` blocks of an instance.

use std::time::Duration;

use vrrpd_model::config::{Authentication, Hmac, HmacMode, InitialState};
use vrrpd_model::units::{AdvertInterval, Family, Version};

use super::instance::{Basics, Block};
use crate::draft::{AuthType, HmacDraft};
use crate::fault::Fault;

impl Block<'_, '_> {
    /// Returns the instance's authentication, or `None` if its `auth_hmac` is unusable. `auth_hmac` replaces
    /// `authentication`.
    pub(super) fn authentication(
        &mut self,
        basics: Basics,
        interval: AdvertInterval,
    ) -> Option<Authentication> {
        let legacy = self.legacy(basics);
        match self.draft.hmac.take() {
            Some(hmac) => self.hmac(hmac, &legacy, interval),
            None => Some(legacy),
        }
    }

    /// Evaluates the `authentication` block.
    ///
    /// An incomplete or unsupported block is reported and ignored. keepalived does the same, so such a pair works today,
    /// and FAULT on both nodes would be an outage.
    fn legacy(&mut self, basics: Basics) -> Authentication {
        let Some((kind, place)) = self.draft.auth_type.as_ref().map(|kind| (kind.value, kind.place)) else {
            if let Some(password) = &self.draft.auth_pass {
                let what =
                    "has no effect without a valid `auth_type`: adverts are not authenticated".to_owned();
                self.context.problems.add(password.place, Fault::Remark { keyword: "auth_pass", what });
            }
            return Authentication::None;
        };
        let password = self.draft.auth_pass.as_ref().map(|password| password.value);
        let why = match (password, kind) {
            _ if self.strict => "is not used in strict mode",
            _ if basics.version == Version::V3 => "is not used with VRRPv3",
            (None, _) => "is not used without `auth_pass`",
            (Some(_), AuthType::Ah) if basics.family == Family::V6 => "AH is not used with IPv6",
            (Some(password), AuthType::Pass) => return Authentication::Pass(password),
            (Some(password), AuthType::Ah) => {
                if basics.state == InitialState::Master && !basics.priority.is_owner() {
                    self.adjusted(place, "state", "MASTER does not go with `auth_type AH`; BACKUP is used");
                }
                return Authentication::Ah(password);
            }
        };
        self.adjusted(place, "authentication", why);
        Authentication::None
    }

    fn hmac(
        &mut self,
        hmac: HmacDraft,
        legacy: &Authentication,
        interval: AdvertInterval,
    ) -> Option<Authentication> {
        let place = hmac.place;
        if *legacy != Authentication::None {
            self.adjusted(place, "auth_hmac", "takes the place of `authentication`, which is left out");
        }
        let Some(active) = hmac.signing_key() else {
            let what = "has no key with the number of `active_key`; the instance stays in FAULT instead of running \
                        without authentication";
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

/// Default of `time_window`: three advert intervals in whole seconds, clamped to 5 to 300 s.
fn time_window(interval: AdvertInterval) -> Duration {
    Duration::from_secs((interval.duration().as_secs() * 3).clamp(5, 300))
}
