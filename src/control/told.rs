//! What the other processes tell of the daemon as a whole.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

use super::board::Status;
use super::identity::Identity;

/// From the supervisor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Daemon {
    /// Workers that it has started.
    pub workers: u64,
    /// Since when the configuration runs.
    pub configured: Instant,
    /// When the last reload ended, and whether the new file runs.
    pub reload: Option<(Instant, bool)>,
}

impl Default for Daemon {
    fn default() -> Self {
        Self { workers: 1, configured: Instant::ZERO, reload: None }
    }
}

/// From the worker: some instances.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Slice {
    /// From this place on in file order.
    pub first: usize,
    /// How they are.
    pub instances: Vec<Status>,
    /// The identity of each of `instances`.
    pub identities: Vec<Identity>,
    /// With the last ones.
    pub overall: Option<Overall>,
}

impl Slice {
    /// So many have a place in it: the worker tells of few at a time, since adverts are due.
    pub const MOST: usize = 64;
}

/// The same, beside what it tells of each instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Overall {
    /// The `vrrp_script` blocks in file order.
    pub checks: Vec<CheckStatus>,
    /// How late adverts were.
    pub delays: AdvertDelays,
    /// Numbers in the tracked files, in file order; 0 before one was read.
    pub numbers: Vec<i32>,
    /// How many processes each `vrrp_track_process` found, and whether that is enough, in file order.
    pub quorums: Vec<(u32, bool)>,
}

/// How a `vrrp_script` fares.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckStatus {
    /// Name.
    pub name: String,
    /// Whether it passes; `None` before the first result.
    pub passes: Option<bool>,
    /// Not before it has succeeded once, for some.
    pub counts: bool,
    /// How often the run that is under way has been told to end; `None` when there is none.
    pub kills: Option<u32>,
}

/// How much later than planned adverts were sent, over all instances.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvertDelays {
    /// By the first of [`Self::LIMITS`] that they kept.
    pub counts: [u64; 5],
    /// Those that kept none.
    pub beyond: u64,
    /// All delays together.
    pub sum: Duration,
}

impl AdvertDelays {
    /// The longest delay of each class.
    pub const LIMITS: [Duration; 5] = [
        Duration::from_micros(500),
        Duration::from_millis(2),
        Duration::from_millis(10),
        Duration::from_millis(100),
        Duration::from_secs(1),
    ];

    /// So many more.
    #[inline]
    pub fn count(&mut self, delay: Duration, adverts: u32) {
        let kept = Self::LIMITS.iter().position(|limit| delay <= *limit);
        *kept.map_or(&mut self.beyond, |place| &mut self.counts[place]) += u64::from(adverts);
        self.sum = self.sum.saturating_add(delay.saturating_mul(adverts));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delay_counts_where_it_kept_the_limit() {
        let mut delays = AdvertDelays::default();
        [0, 500, 501, 2_000, 900_000, 1_000_001]
            .into_iter()
            .for_each(|micros| delays.count(Duration::from_micros(micros), 1));
        assert_eq!((delays.counts, delays.beyond), ([2, 2, 0, 0, 1], 1));
        assert_eq!(delays.sum, Duration::from_micros(1_903_002));
    }
}
