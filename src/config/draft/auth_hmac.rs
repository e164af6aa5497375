//! What `auth_hmac` said.

use std::time::Duration;

use vrrpd_model::config::{HmacKey, HmacMode};

use crate::text::Position;

/// A block on its way.
#[derive(Debug)]
pub(crate) struct HmacDraft {
    pub(crate) place: Position,
    pub(crate) keys: Vec<HmacKey>,
    /// `active_key`.
    pub(crate) active: Option<u8>,
    pub(crate) mode: HmacMode,
    /// `time_window`.
    pub(crate) window: Option<Duration>,
    /// `anti_replay monotonic`.
    pub(crate) monotonic: bool,
}

impl HmacDraft {
    pub(crate) fn new(place: Position) -> Self {
        Self {
            place,
            keys: Vec::new(),
            active: None,
            mode: HmacMode::default(),
            window: None,
            monotonic: false,
        }
    }

    /// The number of the key to sign with, if there is that key.
    pub(crate) fn signing_key(&self) -> Option<u8> {
        self.active.filter(|id| self.has_key(*id))
    }

    /// Whether a key has this number.
    pub(crate) fn has_key(&self, id: u8) -> bool {
        self.keys.iter().any(|key| key.id == id)
    }
}
