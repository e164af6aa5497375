//! Decides whether a master may have been replaced, because this process or the whole machine did not run.

use std::time::Duration;

use tracing::warn;
use vrrpd_model::config::{Preemption, VrrpInstance};
use vrrpd_model::units::{Instant, master_down};

use super::advert_timer::AdvertTimer;
use super::hiccup::{Hiccup, HiccupCause};
use super::phase::LeaseStatus;
use super::timing::{min_peer_timeout, stall_threshold};

/// How long the first advert from a VMAC after a pause waits for the rules of `drain_connections`, which usually take a few
/// milliseconds. That advert draws the clients of an interim master, whose connections the kernel would otherwise reset.
const RULES_TIMEOUT: Duration = Duration::from_millis(250);

/// Returns how long a stalled master waits for the adverts of a peer that may have replaced it. One that would
/// preempt that peer reads only the queued adverts, because a wait could itself make the peer take over.
pub(super) fn listening_time(settings: &VrrpInstance, lease: LeaseStatus) -> Duration {
    if settings.preemption == Preemption::Never || lease != LeaseStatus::Unneeded {
        settings.advert_interval.duration()
    } else {
        Duration::ZERO
    }
}

/// The stalls of one instance. Each method takes the timer of its present time as MASTER.
#[derive(Debug, Default)]
pub(super) struct StallDetector {
    /// How long the machine has been suspended since the master sent its last advert.
    asleep: Duration,
    /// Whether the master was stalled, and now listens in case a peer has taken over. It sends no adverts meanwhile.
    is_listening: bool,
    /// The last time in which the master missed so many adverts that a peer may have taken over. Every stall is a pause.
    last_pause: Option<Pause>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Pause {
    last_advert: Instant,
    length: Duration,
}

impl Pause {
    pub(crate) fn hiccup(self) -> Hiccup {
        Hiccup::new(self.last_advert, self.length, HiccupCause::Pause)
    }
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
        let pause = Pause { last_advert: timer.last_advert(), length: self.silence(now, timer) };
        if self.is_listening || pause.length <= min_peer_timeout(settings) {
            return;
        }

        let is_new = self.last_pause.is_none_or(|last| last.last_advert != pause.last_advert);
        if self.is_stalled(now, settings, timer) {
            warn!(
                instance = %settings.name,
                silent_ms = pause.length.as_millis(),
                "this node was stalled, so another node may have become MASTER"
            );
            self.is_listening = true;
            timer.set_deadline(now + listening_time);
        } else if !is_new {
            return;
        }

        self.last_pause = Some(pause);
        if is_new && settings.drain_connections.is_some() && settings.has_vmac() {
            timer.postpone(now + RULES_TIMEOUT);
        }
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
        self.last_pause = Some(Pause { last_advert: timer.last_advert(), length: silence });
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

    pub(super) fn last_pause(&self) -> Option<Pause> {
        self.last_pause
    }

    /// Returns the time since the master's last advert, including any system suspend.
    fn silence(&self, now: Instant, timer: &AdvertTimer) -> Duration {
        now.since(timer.last_advert()) + self.asleep
    }
}
