//! The options `interval`, `timeout` and `fall` of a `client_probe` line.

use std::time::Duration;

use vrrpd_model::config::ClientProbeTiming;

use crate::invalid_probe::InvalidProbe;
use crate::keyword::number::{decimal, integer};

/// The options that a line has given so far.
#[derive(Default)]
pub(super) struct TimingOptions {
    interval: Option<Duration>,
    timeout: Option<Duration>,
    fall: Option<u32>,
}

impl TimingOptions {
    pub(super) const NAMES: [&str; 3] = ["interval", "timeout", "fall"];

    /// Sets one of [`Self::NAMES`]. `value` is empty at the end of the line.
    pub(super) fn set(&mut self, option: &str, value: &str) -> Result<(), InvalidProbe> {
        let is_repeated = match option {
            "interval" => self.interval.replace(seconds(option, value)?).is_some(),
            "timeout" => self.timeout.replace(seconds(option, value)?).is_some(),
            _ => self.fall.replace(fall(value)?).is_some(),
        };
        if is_repeated { Err(InvalidProbe::RepeatedTiming(option.to_owned())) } else { Ok(()) }
    }

    pub(super) fn into_timing(self) -> ClientProbeTiming {
        ClientProbeTiming::new(self.interval, self.timeout, self.fall)
    }
}

fn seconds(option: &str, value: &str) -> Result<Duration, InvalidProbe> {
    let micros = decimal(value, 3).and_then(|number| u64::try_from(number.micros).ok());
    let time = micros.map(Duration::from_micros).filter(|time| ClientProbeTiming::TIMES.contains(time));
    time.ok_or_else(|| InvalidProbe::Seconds { option: option.to_owned(), value: value.to_owned() })
}

fn fall(value: &str) -> Result<u32, InvalidProbe> {
    let count = integer(value).and_then(|count| u32::try_from(count).ok());
    count
        .filter(|count| ClientProbeTiming::FALLS.contains(count))
        .ok_or_else(|| InvalidProbe::Fall(value.to_owned()))
}
