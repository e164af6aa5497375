//! Advert authentication (`authentication` and `auth_hmac`). Secrets are redacted in `Debug` output.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// How an instance authenticates the adverts that it sends and receives.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Authentication {
    /// No authentication.
    #[default]
    None,
    /// `auth_type PASS`; VRRPv2 only.
    Pass(Password),
    /// `auth_type AH`; VRRPv2 over IPv4 only.
    Ah(Password),
    /// HMAC authentication (`auth_hmac`), which cannot be combined with an `authentication` block.
    Hmac(Hmac),
}

/// `auth_pass`, padded with zeros to the 8 bytes that go on the wire (RFC 2338 §5.3.6.2).
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Password([u8; 8]);

impl Password {
    /// Creates a VRRPv2 password from the first 8 bytes of `secret`. Returns `None` if `secret` is empty.
    pub fn new(secret: &[u8]) -> Option<Self> {
        let mut bytes = [0; 8];
        let used = secret.len().min(8);
        bytes[..used].copy_from_slice(&secret[..used]);
        (used > 0).then_some(Self(bytes))
    }

    /// Returns the padded password. Use it only to build and verify packets.
    pub const fn wire_bytes(&self) -> &[u8; 8] {
        &self.0
    }
}

/// Prints a placeholder instead of the password.
impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password(..)")
    }
}

/// The settings of an `auth_hmac` block. Its `active_key` is always one of its keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hmac {
    /// `key`: all keys accepted in received adverts, in file order. Key IDs are unique.
    pub keys: Vec<HmacKey>,
    /// `active_key`: ID of the key that signs outgoing adverts.
    pub active: u8,
    /// `mode`: whether adverts are signed and whether unsigned ones are accepted.
    pub mode: HmacMode,
    /// `time_window`: the replay protection window under `anti_replay time`, 1 to 300 whole seconds. `None`
    /// under `anti_replay monotonic`.
    pub window: Option<Duration>,
}

/// One `key` of `auth_hmac`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HmacKey {
    /// Key ID, 1 to 255.
    pub id: u8,
    /// The secret, 32 to 64 bytes. Use it only to sign and verify packets.
    pub secret: Vec<u8>,
}

/// Prints the HMAC key's ID but not its secret.
impl fmt::Debug for HmacKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HmacKey({}, ..)", self.id)
    }
}

/// The `mode` of `auth_hmac`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum HmacMode {
    /// Sign outgoing adverts and reject unsigned ones.
    #[default]
    Enforce,
    /// Sign outgoing adverts, but also accept unsigned ones.
    Permissive,
    /// Send unsigned adverts, and accept both signed and unsigned ones.
    ReceiveOnly,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_secret_shows_in_debug_output() {
        let password = Password::new(b"geheimnis").unwrap();
        let key = HmacKey { id: 7, secret: b"geheimnis".to_vec() };
        let hmac = Hmac {
            keys: vec![key],
            active: 7,
            mode: HmacMode::Enforce,
            window: Some(Duration::from_secs(5)),
        };
        let all = [Authentication::Pass(password), Authentication::Ah(password), Authentication::Hmac(hmac)];
        for text in [format!("{all:?}"), format!("{all:#?}")] {
            let numbers = format!("{:?}", b"geheimnis");
            let bare = numbers.trim_matches(['[', ']']);
            assert!(!text.contains("geheim") && !text.contains(bare) && !text.contains("103"), "{text}");
        }
    }
}
