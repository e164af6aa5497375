//! Checks that two instances accept each other's authentication. Each step of an HMAC rollout or key rotation passes.

use super::mismatch::{Mismatch, Side};
use super::settings::{AuthSettings, HmacSettings, InstanceSettings};
use crate::config::{Authentication, HmacKey, HmacMode};
use crate::units::Family;

const CODE: &str = "secret-differs";

/// Returns the reason if either instance rejects the authentication of the other.
pub(super) fn compare(first: Side<'_>, second: Side<'_>) -> Option<Mismatch> {
    rejection(first, second).or_else(|| rejection(second, first))
}

/// Returns the reason if `receiver` rejects the authentication of `sender`.
fn rejection(sender: Side<'_>, receiver: Side<'_>) -> Option<Mismatch> {
    use AuthSettings::{Ah, Hmac, None as Plain, Pass, Unknown};

    match (&sender.instance.authentication, &receiver.instance.authentication) {
        (Unknown, _) | (_, Unknown) => None,
        // VRRPv2 adverts over IPv6 have no field for the password.
        (Pass, Pass) if sender.instance.family == Family::V6 => None,
        (Pass, Pass) | (Ah, Ah) => password(sender, receiver),
        (Hmac(sent), Hmac(accepted)) if sent.mode != HmacMode::ReceiveOnly => {
            hmac_key(sender, sent, receiver, accepted)
        }
        (Hmac(sent), _) if sent.mode != HmacMode::ReceiveOnly => Some(different_methods(sender, receiver)),
        // The sender's adverts are not authenticated.
        (Plain | Hmac(_), Plain) => None,
        (Plain | Hmac(_), Hmac(accepted)) if accepted.mode != HmacMode::Enforce => None,
        _ => Some(different_methods(sender, receiver)),
    }
}

fn different_methods(sender: Side<'_>, receiver: Side<'_>) -> Mismatch {
    let sent = &sender.instance.authentication;
    let accepted = &receiver.instance.authentication;
    let has_hmac = matches!(sent, AuthSettings::Hmac(_)) || matches!(accepted, AuthSettings::Hmac(_));
    let keyword = if has_hmac { "auth_hmac" } else { "authentication" };

    let text = format!(
        "{} uses {} and {} uses {}; use the same authentication on all nodes",
        sender.node,
        describe(sent),
        receiver.node,
        describe(accepted)
    );
    Mismatch::new(CODE, keyword, text)
}

fn describe(authentication: &AuthSettings) -> &'static str {
    match authentication {
        AuthSettings::Unknown => "an unknown authentication",
        AuthSettings::None => "no authentication",
        AuthSettings::Pass => "`auth_type PASS`",
        AuthSettings::Ah => "`auth_type AH`",
        AuthSettings::Hmac(hmac) => match hmac.mode {
            HmacMode::Enforce => "`auth_hmac` with `mode enforce`",
            HmacMode::Permissive => "`auth_hmac` with `mode permissive`",
            HmacMode::ReceiveOnly => "`auth_hmac` with `mode receive-only`",
        },
    }
}

fn password(sender: Side<'_>, receiver: Side<'_>) -> Option<Mismatch> {
    if sender.instance.secrets == receiver.instance.secrets {
        return None;
    }

    let (a, b) = (sender.node, receiver.node);
    let text = format!("{a} and {b} have different passwords; use the same `auth_pass` on all nodes");
    Some(Mismatch::new(CODE, "authentication", text))
}

fn hmac_key(
    sender: Side<'_>,
    sent: &HmacSettings,
    receiver: Side<'_>,
    accepted: &HmacSettings,
) -> Option<Mismatch> {
    let (a, b) = (sender.node, receiver.node);
    let id = sent.active;
    let text = if !accepted.key_ids.contains(&id) {
        format!("{a} signs adverts with HMAC key {id}, which {b} does not have; add the key on {b}")
    } else if known_key(sender.instance, id)? != known_key(receiver.instance, id)? {
        format!("HMAC key {id} differs between {a} and {b}; use the same secret on all nodes")
    } else {
        return None;
    };
    Some(Mismatch::new(CODE, "auth_hmac", text))
}

/// Returns an HMAC key of an instance if its secret is available for the comparison.
fn known_key(instance: &InstanceSettings, id: u8) -> Option<&HmacKey> {
    let Authentication::Hmac(hmac) = &instance.secrets else { return None };
    hmac.keys.iter().find(|key| key.id == id)
}
