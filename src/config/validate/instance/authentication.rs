//! Resolves the `authentication` and `auth_hmac` blocks of an instance.

use std::time::Duration;

use vrrpd_model::config::{Authentication, Hmac, HmacMode, InitialState};
use vrrpd_model::units::{AdvertInterval, Family, Version};

use super::basics::Basics;
use crate::context::Context;
use crate::draft::{AuthType, HmacDraft, InstanceDraft};

/// Returns the instance's authentication, or `None` if its `auth_hmac` is unusable. `auth_hmac` replaces
/// `authentication`.
pub(super) fn resolve(
    draft: &mut InstanceDraft,
    basics: Basics,
    interval: AdvertInterval,
    context: &mut Context<'_>,
) -> Option<Authentication> {
    let legacy = resolve_legacy(draft, basics, context);
    match draft.hmac.take() {
        Some(hmac) => resolve_hmac(hmac, &legacy, basics, interval, context),
        None => Some(legacy),
    }
}

/// Evaluates the `authentication` block.
///
/// An incomplete or unsupported block is reported and ignored. keepalived does the same, so existing node
/// pairs run with such blocks, and FAULT on both nodes would be an outage.
fn resolve_legacy(draft: &InstanceDraft, basics: Basics, context: &mut Context<'_>) -> Authentication {
    let Some((kind, position)) = draft.auth_type.as_ref().map(|kind| (kind.value, kind.position)) else {
        if let Some(password) = &draft.auth_pass {
            let what = "is ignored without a valid `auth_type`, so adverts are not authenticated";
            context.warn(password.position, "auth_pass", what);
        }
        return Authentication::None;
    };
    let password = draft.auth_pass.as_ref().map(|password| password.value);
    let why = match (password, kind) {
        _ if basics.strict => "is ignored in strict mode",
        _ if basics.version == Version::V3 => {
            "is ignored with VRRPv3; use `auth_hmac` to authenticate adverts"
        }
        (None, _) => "is ignored without a valid `auth_pass`",
        (Some(_), AuthType::Ah) if basics.family == Family::V6 => "with `auth_type AH` is ignored for IPv6",
        (Some(password), AuthType::Pass) => return Authentication::Pass(password),
        (Some(password), AuthType::Ah) => {
            if basics.state == InitialState::Master && !basics.priority.is_owner() {
                context.adjusted_with_warning(
                    position,
                    "state",
                    "MASTER cannot be combined with `auth_type AH`; BACKUP is used",
                );
            }
            return Authentication::Ah(password);
        }
    };
    if basics.strict || basics.version == Version::V3 {
        // The protocol has no such authentication, so the peers ignore the block too.
        context.adjusted_with_warning(position, "authentication", why);
    } else {
        context.adjusted(position, "authentication", why);
    }
    Authentication::None
}

fn resolve_hmac(
    hmac: HmacDraft,
    legacy: &Authentication,
    basics: Basics,
    interval: AdvertInterval,
    context: &mut Context<'_>,
) -> Option<Authentication> {
    let signing_key = hmac.signing_key();
    let HmacDraft { position, keys, active: _, mut mode, window, monotonic } = hmac;
    if *legacy != Authentication::None {
        context.adjusted_with_warning(position, "auth_hmac", "overrides `authentication`, which is ignored");
    }
    let Some(active) = signing_key else {
        let what = "has no `key` whose ID matches `active_key`; the instance stays in FAULT instead of running \
             without authentication";
        context.adjusted(position, "auth_hmac", what);
        return None;
    };
    if basics.strict && mode != HmacMode::Enforce {
        context.adjusted(
            position,
            "auth_hmac",
            "must use `mode enforce` in strict mode; the configured mode is ignored",
        );
        mode = HmacMode::Enforce;
    }
    let window = (!monotonic).then(|| window.unwrap_or_else(|| time_window(interval)));
    Some(Authentication::Hmac(Hmac { keys, active, mode, window }))
}

/// Default of `time_window`: three advert intervals in whole seconds, clamped to 5 to 300 s.
fn time_window(interval: AdvertInterval) -> Duration {
    Duration::from_secs((interval.duration().as_secs() * 3).clamp(5, 300))
}
