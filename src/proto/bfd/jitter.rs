//! Random reduction of BFD transmit intervals, so that sessions do not synchronize (RFC 5880 §6.8.7).

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A BFD packet may be sent this fraction of its interval (1/32) early, so that it can be batched with
/// others.
pub(super) const EARLY_DIVISOR: u32 = 32;
/// Maximum BFD transmit jitter, in 1/1024 of the interval. Together with sending early for batching, it
/// amounts to the 25 % that RFC 5880 allows.
const MAX_JITTER: u64 = 256 - 1024 / EARLY_DIVISOR as u64;
/// Minimum reduction of the BFD transmit interval when the detect multiplier is 1, in 1/1024 of the interval. Without
/// these 10 %, a packet would arrive after the peer's detection time.
const MIN_JITTER_AT_MULTIPLIER_1: u64 = 103;

/// A deterministic pseudorandom generator for transmit jitter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Jitter(u64);

impl Jitter {
    pub(super) fn new(seed: u64) -> Self {
        Self(seed | 1)
    }

    /// Returns `interval` reduced by a random jitter.
    pub(super) fn shorten(&mut self, interval: Duration, multiplier: u8) -> Duration {
        // xorshift64: good enough to keep routers out of step.
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        let least = if multiplier == 1 { MIN_JITTER_AT_MULTIPLIER_1 } else { 0 };
        let off = least + (self.0 >> 32) % (MAX_JITTER - least + 1);
        let nanos = u64::try_from(interval.as_nanos()).unwrap_or(u64::MAX);
        Duration::from_nanos(nanos - nanos / 1024 * off)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jitter_shortens_an_interval_by_at_most_a_quarter() {
        let mut jitter = Jitter::new(7);
        let interval = Duration::from_millis(10);
        let early = interval / EARLY_DIVISOR;
        for (multiplier, longest) in [(1, Duration::from_micros(9_000)), (2, interval), (255, interval)] {
            let all: Vec<Duration> = (0..10_000).map(|_| jitter.shorten(interval, multiplier)).collect();
            let (least, most) = (all.iter().min().map(|least| *least - early), all.iter().max().copied());
            assert!(least >= Some(Duration::from_micros(7_500)), "{least:?}");
            assert!(least < Some(Duration::from_micros(7_520)), "{least:?}");
            assert!(most <= Some(longest) && most > Some(longest - Duration::from_micros(50)), "{most:?}");
        }
    }
}
