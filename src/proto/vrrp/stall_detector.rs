//! Decides whether a master may have been replaced, because this process or the whole machine did not run.

use std::time::Duration;

use tracing::warn;
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{Instant, master_down};

use super::advert_timer::AdvertTimer;
use super::timing::stall_threshold;

/// The stalls of one instance. Each method takes the timer of its present time as MASTER.
#[derive(Debug, Default)]
pub(super) struct StallDetector {
    /// How long the machine has been suspended since the master sent its last advert.
    asleep: Duration,
    /// Whether the master was stalled, and now listens in case a peer has taken over. It sends no adverts meanwhile.
    is_listening: bool,
    /// For how long the instance sent no advert in its last stall.
    last_length: Duration,
}

impl StallDetector {
    /// Records that the instance has become MASTER, or resumes its adverts.
    pub(super) fn restart(&mut self) {
        self.asleep = Duration::ZERO;
        self.is_listening = false;
    }

    #[inline]
    pub(super) fn record_advert(&mut self) {
        self.asleep = Duration::ZERO;
    }

    /// Accounts for a system suspend of length `time`, which the monotonic clock left out. The next advert is due that
    /// much earlier. A master that is listening has received nothing, and listens again until `listening_end`.
    pub(super) fn record_suspend(&mut self, time: Duration, listening_end: Instant, timer: &mut AdvertTimer) {
        self.asleep += time;
        timer.set_deadline(if self.is_listening { listening_end } else { timer.deadline() - time });
    }

    /// Detects a stall: the master has not advertised within its peers' timeout. It then keeps the VIPs, but listens
    /// for another master for `listening_time` before it advertises again.
    pub(super) fn detect(
        &mut self,
        now: Instant,
        listening_time: Duration,
        settings: &VrrpInstance,
        timer: &mut AdvertTimer,
    ) {
        if self.is_listening || !self.is_stalled(now, settings, timer) {
            return;
        }

        self.last_length = self.silence(now, timer);
        warn!(
            instance = %settings.name,
            silent_ms = self.last_length.as_millis(),
            "this node was stalled, so another node may have become MASTER"
        );
        self.is_listening = true;
        timer.set_deadline(now + listening_time);
    }

    /// Implements `timer_expired_backup`. Returns whether the master was stalled for longer than its best peer's master
    /// down interval, so that it has certainly been replaced.
    pub(super) fn detect_replacement(
        &mut self,
        now: Instant,
        settings: &VrrpInstance,
        timer: &AdvertTimer,
    ) -> bool {
        let Some(best) = settings.timer_expired_backup else { return false };
        let silence = self.silence(now, timer);
        if silence < master_down(best, settings.advert_interval, settings.down_timer_adverts) {
            return false;
        }

        warn!(
            instance = %settings.name,
            silent_ms = silence.as_millis(),
            "this node was stalled for so long that a peer has taken over; returning to BACKUP"
        );
        self.last_length = silence;
        true
    }

    /// Whether the master is listening, or will be after the next [`Self::detect`].
    pub(super) fn is_stalled(&self, now: Instant, settings: &VrrpInstance, timer: &AdvertTimer) -> bool {
        self.is_listening || self.silence(now, timer) > stall_threshold(settings)
    }

    #[inline]
    pub(super) fn is_listening(&self) -> bool {
        self.is_listening
    }

    pub(super) fn last_length(&self) -> Duration {
        self.last_length
    }

    /// Returns the time since the master's last advert, including any system suspend.
    fn silence(&self, now: Instant, timer: &AdvertTimer) -> Duration {
        now.since(timer.last_advert()) + self.asleep
    }
}
