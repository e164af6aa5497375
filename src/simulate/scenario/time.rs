//! Times in a scenario: `5s`, `300ms`, `1.5s`, `1m30s`. A bare number means seconds.

use std::fmt;
use std::time::Duration;

use serde::{Serialize, Serializer};
use vrrpd_model::units::parse_duration;

/// Longest time that a scenario may specify. It is limited because every advert in that time is simulated.
const MAX_TIME: Duration = Duration::from_secs(30 * 86_400);

/// A duration, or a point in time measured from the start of the scenario.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Time(pub(super) Duration);

/// Why a text is not a valid [`Time`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseTimeError {
    #[error("`{0}` is not a duration such as 5s, 300ms or 1m30s")]
    Invalid(String),
    #[error("`{0}` is longer than {days} days", days = MAX_TIME.as_secs() / 86_400)]
    TooLong(String),
}

impl Time {
    /// Parses a time such as `1m30s`.
    pub(super) fn parse(text: &str) -> Result<Self, ParseTimeError> {
        match parse_duration(text) {
            Some(time) if time <= MAX_TIME => Ok(Self(time)),
            Some(_) => Err(ParseTimeError::TooLong(text.to_owned())),
            None => Err(ParseTimeError::Invalid(text.to_owned())),
        }
    }

    /// Returns the time in seconds, rounded to milliseconds.
    pub(super) fn seconds(self) -> f64 {
        (self.0.as_secs_f64() * 1_000.0).round() / 1_000.0
    }
}

/// Splits a timeline, whose entries each apply until the next, into periods of (start, end, value). The last
/// period lasts until `end`, and empty periods are left out.
pub(super) fn periods<T>(timeline: &[(Time, T)], end: Time) -> impl Iterator<Item = (Time, Time, &T)> {
    let ends = timeline.iter().skip(1).map(|(at, _)| *at).chain([end]);
    timeline.iter().zip(ends).map(|((from, value), to)| (*from, to, value)).filter(|(from, to, _)| from < to)
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3} s", self.seconds())
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_f64(self.seconds())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_parse_with_units() {
        let cases = [
            ("5s", 5_000),
            ("300ms", 300),
            ("1.5s", 1_500),
            ("1m30s", 90_000),
            ("7", 7_000),
            ("0", 0),
            ("1h", 3_600_000),
        ];
        for (text, milliseconds) in cases {
            assert_eq!(Time::parse(text), Ok(Time(Duration::from_millis(milliseconds))), "{text}");
        }
        for text in [
            "",
            "s",
            "5x",
            "-5s",
            "1e9s",
            "inf",
            "nans",
            "5s5",
            "1..5s",
            "31d",
            "99999999999999999999d",
            "5 s",
        ] {
            assert!(Time::parse(text).is_err(), "{text}");
        }
    }
}
