//! The options `interval`, `timeout`, `fall` and `failover` of a `client_probe` line.

use std::time::Duration;

use vrrpd_model::config::{ClientProbeTiming, Probe};

use crate::draft::ClientProbeLine;
use crate::invalid_probe::InvalidProbe;
use crate::keyword::number::{decimal, integer};
use crate::text::Position;

/// The options that a line has given so far.
#[derive(Default)]
pub(super) struct ClientOptions {
    interval: Option<Duration>,
    timeout: Option<Duration>,
    fall: Option<u32>,
    failover: Option<Position>,
}

impl ClientOptions {
    pub(super) const TIMING: [&str; 3] = ["interval", "timeout", "fall"];
    pub(super) const FAILOVER: &str = "failover";

    /// Sets one of [`Self::TIMING`]. `value` is empty at the end of the line.
    pub(super) fn set_timing(&mut self, option: &str, value: &str) -> Result<(), InvalidProbe> {
        let is_repeated = match option {
            "interval" => self.interval.replace(seconds(option, value)?).is_some(),
            "timeout" => self.timeout.replace(seconds(option, value)?).is_some(),
            _ => self.fall.replace(fall(value)?).is_some(),
        };
        if is_repeated { Err(InvalidProbe::RepeatedClientOption(option.to_owned())) } else { Ok(()) }
    }

    pub(super) fn set_failover(&mut self, position: Position) -> Result<(), InvalidProbe> {
        match self.failover.replace(position) {
            Some(_) => Err(InvalidProbe::RepeatedClientOption(Self::FAILOVER.to_owned())),
            None => Ok(()),
        }
    }

    /// Returns the line that consists of `probe` and these options.
    pub(super) fn into_line(self, probe: Probe) -> ClientProbeLine {
        let timing = ClientProbeTiming::new(self.interval, self.timeout, self.fall);
        ClientProbeLine { probe, timing, failover: self.failover }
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
