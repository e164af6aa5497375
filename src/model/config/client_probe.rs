//! `client_probe` in a `vrrp_instance`: a request that a backup sends to the VIP, as a client would.

use std::ops::RangeInclusive;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::probe::Probe;

/// The `client_probe` lines of one instance, which must all succeed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientProbe {
    /// Name of the `vrrp_instance` block.
    pub instance: String,
    /// The valid lines, in file order. Never empty.
    pub probes: Vec<Probe>,
    /// The lines run together, with the largest value that any of them has for each option.
    pub timing: ClientProbeTiming,
    /// Whether any line has `failover`, with which a master switches over while the probe fails on the other nodes.
    pub failover: bool,
}

/// The options `interval`, `timeout` and `fall` of a `client_probe`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientProbeTiming {
    interval: Duration,
    timeout: Duration,
    fall: u32,
}

impl ClientProbeTiming {
    /// The valid values of `interval` and `timeout`.
    pub const TIMES: RangeInclusive<Duration> = Duration::from_millis(100)..=Duration::from_secs(300);
    /// The valid values of `fall`.
    pub const FALLS: RangeInclusive<u32> = 1..=100;
    const DEFAULT_INTERVAL: Duration = Duration::from_secs(2);
    const DEFAULT_FALL: u32 = 3;

    /// Fills in the defaults. As in a `vrrp_script`, that of `timeout` is `interval`.
    pub fn new(interval: Option<Duration>, timeout: Option<Duration>, fall: Option<u32>) -> Self {
        let interval = interval.unwrap_or(Self::DEFAULT_INTERVAL);
        Self {
            interval,
            timeout: timeout.unwrap_or(interval),
            fall: fall.unwrap_or(Self::DEFAULT_FALL).max(1),
        }
    }

    /// Returns the larger value of each option, so that no line fails earlier than it would alone.
    #[must_use]
    pub fn max(self, other: Self) -> Self {
        Self {
            interval: self.interval.max(other.interval),
            timeout: self.timeout.max(other.timeout),
            fall: self.fall.max(other.fall),
        }
    }

    /// Returns the time between the starts of two runs. It exceeds `interval` if more than `fall` runs would overlap.
    pub fn period(self) -> Duration {
        self.interval.max(self.timeout / self.fall)
    }

    /// Returns the time in which a run must succeed.
    pub fn timeout(self) -> Duration {
        self.timeout
    }

    /// Returns the number of failures in a row that are an outage.
    pub fn fall(self) -> u32 {
        self.fall
    }

    /// Returns how long `fall` runs take if the server is silent.
    pub fn time_to_fail(self) -> Duration {
        self.period() * (self.fall - 1) + self.timeout
    }
}

impl Default for ClientProbeTiming {
    fn default() -> Self {
        Self::new(None, None, None)
    }
}
