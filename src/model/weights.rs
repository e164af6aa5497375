//! How tracked objects change the priority of an instance (`weight` and `reverse`).
//!
//! An [`Effect`] follows from the current state of an object. An [`Adjustment`] covers all of its states, for callers
//! that have only the configuration.

use std::ops::AddAssign;

use crate::config::VrrpInstance;
use crate::units::Weight;

/// A tracked file puts the instance in FAULT if its value times its weight is at or below this.
const FILE_FAULT_AT: i64 = -254;
/// The largest amount that a tracked file adds to a priority.
const MAX_FILE_AMOUNT: i64 = 253;
/// A change by this amount spans all priorities.
const FULL_RANGE: i64 = 254;

/// The current effect of a tracked object on an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The tracked object puts the VRRP instance in FAULT.
    Fault,
    /// This amount is added to the instance's priority.
    Adds(i64),
}

impl Effect {
    /// Returns the amount that is added to the priority. A fault adds nothing.
    fn amount(self) -> i64 {
        match self {
            Self::Fault => 0,
            Self::Adds(amount) => amount,
        }
    }
}

/// Returns the effect of a tracked script, interface, process or BFD session.
///
/// A positive weight applies while the object is healthy and a negative one while it has failed; `reverse` inverts the
/// sign. With weight 0 the object's failure is a fault, or its success if `reverse` is set.
pub fn effect_of_check(is_healthy: bool, weight: Weight, reverse: bool) -> Effect {
    if weight.is_fault() {
        return if is_healthy == reverse { Effect::Fault } else { Effect::Adds(0) };
    }

    let applies = (weight.get() > 0) == is_healthy;
    Effect::Adds(if applies { signed(weight, reverse) } else { 0 })
}

/// Returns the effect of a tracked file's `value`: the value times the weight, or with weight 0, FAULT unless
/// the value is 0. `reverse` inverts either.
pub fn effect_of_file(value: i32, weight: Weight, reverse: bool) -> Effect {
    if weight.is_fault() {
        return effect_of_check(value == 0, weight, reverse);
    }

    let product = i64::from(value) * signed(weight, reverse);
    if product <= FILE_FAULT_AT { Effect::Fault } else { Effect::Adds(product.min(MAX_FILE_AMOUNT)) }
}

/// What to assume about the number in a tracked file, which the configuration does not show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileAssumption {
    /// Tracked files do not change the priority.
    Ignored,
    /// A tracked file contains 0 or 1, like the result of a check.
    ZeroOrOne,
    /// A tracked file contains any number, so that any weight but 0 can lead to any priority.
    AnyNumber,
}

/// The amounts that one or more tracked objects can add to a priority. The default adds nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Adjustment {
    min: i64,
    max: i64,
    passing: i64,
}

impl Adjustment {
    /// Returns the sum for all objects that `instance` tracks.
    pub fn of_instance(instance: &VrrpInstance, files: FileAssumption) -> Self {
        let mut sum = Self::default();
        for script in &instance.track_scripts {
            sum += Self::of_check(script.weight, script.reverse);
        }
        for interface in &instance.track_interfaces {
            sum += Self::of_check(interface.weight, interface.reverse);
        }
        for process in &instance.track_processes {
            sum += Self::of_check(process.weight, process.reverse);
        }
        for session in &instance.track_bfds {
            sum += Self::of_check(session.weight, session.reverse);
        }
        for file in &instance.track_files {
            sum += Self::of_file(file.weight, file.reverse, files);
        }
        sum
    }

    /// Returns the adjustment by a tracked script, interface, process or BFD session.
    pub fn of_check(weight: Weight, reverse: bool) -> Self {
        let passing = effect_of_check(true, weight, reverse).amount();
        let failing = effect_of_check(false, weight, reverse).amount();
        Self::either(passing, failing)
    }

    /// Returns the adjustment by a tracked file.
    pub fn of_file(weight: Weight, reverse: bool, assumption: FileAssumption) -> Self {
        if weight.is_fault() {
            return Self::default();
        }

        match assumption {
            FileAssumption::Ignored => Self::default(),
            FileAssumption::ZeroOrOne => match effect_of_file(1, weight, reverse) {
                Effect::Fault => Self::default(),
                // The whole weight counts, as that of a check does, even above `MAX_FILE_AMOUNT`.
                Effect::Adds(_) => Self::either(0, signed(weight, reverse)),
            },
            FileAssumption::AnyNumber => Self { min: -FULL_RANGE, max: FULL_RANGE, passing: 0 },
        }
    }

    /// Returns the lowest amount.
    pub fn min(self) -> i64 {
        self.min
    }

    /// Returns the highest amount.
    pub fn max(self) -> i64 {
        self.max
    }

    /// Returns the amount while every check passes and every tracked file contains 0.
    pub fn passing(self) -> i64 {
        self.passing
    }

    fn either(passing: i64, failing: i64) -> Self {
        Self { min: passing.min(failing), max: passing.max(failing), passing }
    }
}

impl AddAssign for Adjustment {
    fn add_assign(&mut self, other: Self) {
        self.min += other.min;
        self.max += other.max;
        self.passing += other.passing;
    }
}

fn signed(weight: Weight, reverse: bool) -> i64 {
    let weight = i64::from(weight.get());
    if reverse { -weight } else { weight }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sign_of_a_weight_decides_when_it_applies() {
        let cases = [
            (10, false, Adjustment { min: 0, max: 10, passing: 10 }),
            (10, true, Adjustment { min: -10, max: 0, passing: -10 }),
            (-10, false, Adjustment { min: -10, max: 0, passing: 0 }),
            (-10, true, Adjustment { min: 0, max: 10, passing: 0 }),
            (0, false, Adjustment::default()),
            (0, true, Adjustment::default()),
        ];
        for (weight, reverse, expected) in cases {
            let weight = Weight::new(weight).unwrap();
            assert_eq!(Adjustment::of_check(weight, reverse), expected, "{weight:?} {reverse}");
        }
    }

    #[test]
    fn the_adjustment_by_a_file_depends_on_the_assumption() {
        use FileAssumption::{AnyNumber, Ignored, ZeroOrOne};
        let cases = [
            (Ignored, 10, false, 0..=0),
            (ZeroOrOne, 10, false, 0..=10),
            (ZeroOrOne, 10, true, -10..=0),
            (ZeroOrOne, 254, false, 0..=254),
            (ZeroOrOne, -254, false, 0..=0),
            (ZeroOrOne, 0, true, 0..=0),
            (AnyNumber, 1, false, -254..=254),
            (AnyNumber, 0, false, 0..=0),
        ];
        for (assumption, weight, reverse, expected) in cases {
            let adjustment = Adjustment::of_file(Weight::new(weight).unwrap(), reverse, assumption);
            assert_eq!(adjustment.min()..=adjustment.max(), expected, "{assumption:?} {weight} {reverse}");
        }
    }

    #[test]
    fn a_product_is_clipped_above_and_a_fault_below() {
        use Effect::{Adds, Fault};
        let cases = [
            (5, 2, false, Adds(10)),
            (5, 2, true, Adds(-10)),
            (0, 1, false, Adds(0)),
            (300, 1, false, Adds(253)),
            (-253, 1, false, Adds(-253)),
            (-254, 1, false, Fault),
            (127, -2, false, Fault),
            (127, -2, true, Adds(253)),
            (i32::MAX, 254, false, Adds(253)),
            (i32::MIN, 254, false, Fault),
            (0, 0, false, Adds(0)),
            (1, 0, false, Fault),
            (-1, 0, false, Fault),
            (0, 0, true, Fault),
            (7, 0, true, Adds(0)),
        ];
        for (value, weight, reverse, effect) in cases {
            let weight = Weight::new(weight).unwrap();
            assert_eq!(effect_of_file(value, weight, reverse), effect, "{value} {weight:?} {reverse}");
        }
    }
}
