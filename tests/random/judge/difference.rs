//! One difference between the control cluster and a tested one.

use std::fmt::{self, Debug};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Better,
    Worse,
    /// The client is not affected.
    Neutral,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Aspect {
    Reachable,
    Outage,
    ServiceOutage,
    Moves,
    Holders,
    Running,
    ServersInUse,
    ConnectionSurvived,
    Notifications,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Difference {
    effect: Effect,
    aspect: Aspect,
    details: String,
}

impl Difference {
    pub(crate) fn new<T: Debug>(
        effect: Effect,
        aspect: Aspect,
        subject: &str,
        control: T,
        tested: T,
    ) -> Self {
        Self { effect, aspect, details: format!("{subject}: {tested:?}, with keepalived {control:?}") }
    }

    pub(crate) fn effect(&self) -> Effect {
        self.effect
    }

    pub(crate) fn aspect(&self) -> Aspect {
        self.aspect
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?}: {:?}, {}", self.effect, self.aspect, self.details)
    }
}
