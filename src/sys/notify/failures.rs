//! Keeps the first notify script that has failed since the last state change of each instance and sync group.

use std::collections::HashMap;

use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::notify::ScriptFailure;

/// Identifies the time that an instance or sync group spends in one state. A script may outlast it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Period {
    instance: InstanceId,
    number: u64,
}

/// The current period of each instance and sync group that has run a script in it, with its failure.
#[derive(Debug, Default)]
pub(super) struct Failures {
    current: HashMap<InstanceId, (Period, Option<ScriptFailure>)>,
    last_number: u64,
}

impl Failures {
    /// Returns the current period of an instance, and begins one if there is none.
    pub(super) fn period(&mut self, instance: InstanceId) -> Period {
        self.last_number += 1;
        self.current.entry(instance).or_insert((Period { instance, number: self.last_number }, None)).0
    }

    pub(super) fn end_period(&mut self, instance: InstanceId) {
        self.current.remove(&instance);
    }

    /// Records a failure, unless its period has ended or already has one. Returns whether it was recorded.
    pub(super) fn record(&mut self, period: Period, failure: ScriptFailure) -> bool {
        match self.current.get_mut(&period.instance) {
            Some((current, first @ None)) if *current == period => {
                *first = Some(failure);
                true
            }
            _ => false,
        }
    }

    pub(super) fn get(&self, instance: InstanceId) -> Option<&ScriptFailure> {
        self.current.get(&instance)?.1.as_ref()
    }

    /// Forgets the failures so far. Those of scripts that are still running will count.
    pub(super) fn clear(&mut self) {
        for (_, failure) in self.current.values_mut() {
            *failure = None;
        }
    }
}
