//! VRRP priorities and their encoding in adverts.

use std::fmt;
use std::num::NonZeroU8;

use serde::{Deserialize, Serialize};

/// Election priority, 1 to 255; 255 is the address owner (RFC 9568 §5.2.4).
///
/// The wire value 0, which a resigning MASTER sends, is [`WirePriority::Release`] and never a `Priority`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Priority(NonZeroU8);

impl Priority {
    /// Priority of the address owner, 255.
    pub const OWNER: Self = Self(NonZeroU8::MAX);
    /// Highest priority of a router that is not the address owner, 254.
    pub const MAX_BACKUP: Self = Self::new(254).expect("254 is not 0");
    /// Priority of an instance that configures none (RFC 9568 §6.1, keyword `priority`).
    pub const DEFAULT: Self = Self::new(100).expect("100 is not 0");

    /// Creates a VRRP priority. Returns `None` for 0.
    pub const fn new(priority: u8) -> Option<Self> {
        match NonZeroU8::new(priority) {
            Some(priority) => Some(Self(priority)),
            None => None,
        }
    }

    /// Returns the priority as a number from 1 to 255.
    pub const fn get(self) -> u8 {
        self.0.get()
    }

    /// Whether this is the address owner's priority.
    pub const fn is_owner(self) -> bool {
        self.get() == 255
    }

    /// Clamps a base priority plus weights to 1..=254, the range for routers other than the address owner.
    pub fn clamped(sum: i64) -> Self {
        let limited = u8::try_from(sum.clamp(1, 254)).unwrap_or(254);
        Self::new(limited).unwrap_or(Self::MAX_BACKUP)
    }
}

impl fmt::Display for Priority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}

/// The priority field of an advertisement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum WirePriority {
    /// Priority 0: the MASTER is resigning (RFC 9568 §5.2.4).
    Release,
    /// The priority of the advert's sender, 1 to 255.
    Is(Priority),
}

impl WirePriority {
    /// Decodes the priority field of an advert.
    pub const fn from_byte(byte: u8) -> Self {
        match Priority::new(byte) {
            Some(priority) => Self::Is(priority),
            None => Self::Release,
        }
    }

    /// Encodes the priority field of an advert.
    pub const fn byte(self) -> u8 {
        match self {
            Self::Release => 0,
            Self::Is(priority) => priority.get(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zero_on_the_wire_is_a_release() {
        assert_eq!(WirePriority::from_byte(0), WirePriority::Release);
        for byte in 0..=255 {
            assert_eq!(WirePriority::from_byte(byte).byte(), byte);
        }
    }

    #[test]
    fn a_sum_of_weights_never_makes_an_owner() {
        for (sum, want) in [(-300, 1), (0, 1), (1, 1), (254, 254), (255, 254), (100_000, 254)] {
            assert_eq!(Priority::clamped(sum).get(), want, "{sum}");
        }
    }
}
