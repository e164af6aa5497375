//! Times that allow for a busy or paused machine.

use std::time::Duration;

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{AdvertInterval, Instant};

/// Minimum time between two answers to lower-priority or priority 0 adverts.
pub(super) const ANSWER_GAP: Duration = Duration::from_millis(10);
/// Returns how long a master may go without advertising before it assumes that a peer has taken over. With a short
/// advert interval this is two intervals longer, because peers that were paused too wait that much longer.
pub(super) fn stall_threshold(settings: &VrrpInstance) -> Duration {
    let interval = settings.advert_interval.duration();
    min_peer_timeout(settings) + if is_short(interval) { interval * 2 } else { Duration::ZERO }
}

/// Returns the minimum time that peers wait for an advert. It is at least two intervals, because with
/// `down_timer_adverts 1` the normal gap between adverts would count as a stall.
pub(super) fn min_peer_timeout(settings: &VrrpInstance) -> Duration {
    settings.advert_interval.duration() * u32::from(settings.down_timer_adverts.max(2))
}

/// Whether the advert interval is so short that a brief pause of the machine misses several adverts.
fn is_short(interval: Duration) -> bool {
    interval <= Duration::from_millis(100)
}

/// Returns when an advert arrived, given that it was read at `now` after `waited` in the socket buffer. After a whole
/// interval or more it returns `now`, because the buffer may have overflowed and dropped later adverts.
pub(super) fn arrival_time(now: Instant, waited: Duration, interval: AdvertInterval) -> Instant {
    if waited < interval.duration() { now - waited } else { now }
}

/// Returns when a periodic timer that was due `at` is next due: `at + period`, or `now + period` if that has passed.
pub(super) fn next_period(at: Instant, period: Duration, now: Instant) -> Instant {
    let next = at + period;
    if next > now { next } else { now + period }
}

/// Returns how early an instance sends its next advert, so that it does not queue behind the `groups` batches of
/// adverts that are due at the same time. The result is less than half of the advert interval.
pub(super) fn lead(groups: usize, interval: Duration) -> Duration {
    /// Delay between the adverts of one batch of instances and the next. Short advert intervals reduce it.
    const BATCH_GAP: Duration = Duration::from_millis(2);
    const POSITIONS: u32 = 64;
    let (position, round) = (groups as u32 % POSITIONS, groups as u32 / POSITIONS);
    // Two batches with exactly the same deadline would be treated as a single batch, and moved again.
    BATCH_GAP.min(interval / (2 * POSITIONS)) * position + Duration::from_nanos(round.into())
}

/// Returns the minimum time between two answers to priority 0 adverts. A backup that gets no answer becomes MASTER after
/// its skew time, which for most priorities is at least this gap.
pub(super) fn release_answer_gap(interval: AdvertInterval) -> Duration {
    ANSWER_GAP.min(interval.duration() / 256)
}
