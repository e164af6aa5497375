//! The parsed `auth_hmac` block.

use std::time::Duration;

use vrrpd_model::config::{HmacKey, HmacMode};

use crate::text::Position;

/// An `auth_hmac` block before validation.
#[derive(Debug)]
pub(crate) struct HmacDraft {
    pub(crate) position: Position,
    pub(crate) keys: Vec<HmacKey>,
    /// `active_key`: ID of the key that signs outgoing adverts.
    pub(crate) active: Option<u8>,
    pub(crate) mode: HmacMode,
    /// `time_window`: the replay protection window.
    pub(crate) window: Option<Duration>,
    /// Whether `anti_replay monotonic` is set.
    pub(crate) monotonic: bool,
}

impl HmacDraft {
    pub(crate) fn new(position: Position) -> Self {
        Self {
            position,
            keys: Vec::new(),
            active: None,
            mode: HmacMode::default(),
            window: None,
            monotonic: false,
        }
    }

    /// Returns the ID of the signing key, if a key with that ID exists.
    pub(crate) fn signing_key(&self) -> Option<u8> {
        self.active.filter(|id| self.has_key(*id))
    }

    /// Whether a key with this ID exists.
    pub(crate) fn has_key(&self, id: u8) -> bool {
        self.keys.iter().any(|key| key.id == id)
    }
}
