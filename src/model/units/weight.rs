//! The priority adjustment of a tracked object.

use serde::{Deserialize, Serialize};

/// Priority adjustment of a tracked object, -254 to 254 (keyword `weight`). 0 means that a failure puts the
/// instance in FAULT.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Weight(i16);

impl Weight {
    /// Weight 0: a failure of the tracked object puts the instance in FAULT.
    pub const FAULT: Self = Self(0);

    /// Creates a tracking weight. Returns `None` outside -254..=254.
    pub const fn new(weight: i16) -> Option<Self> {
        if weight >= -254 && weight <= 254 { Some(Self(weight)) } else { None }
    }

    /// Returns the weight as a number from -254 to 254.
    pub const fn get(self) -> i16 {
        self.0
    }

    /// Whether a failure puts the instance in FAULT instead of changing its priority.
    pub const fn is_fault(self) -> bool {
        self.0 == 0
    }
}
