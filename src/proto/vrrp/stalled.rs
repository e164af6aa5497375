//! What follows for one that could not run for a while: others may have taken over meanwhile, or could not run either.

use std::time::Duration;

use tracing::warn;
use vrrpd_model::units::Instant;
use vrrpd_model::units::master_down;

use super::instance::Instance;
use super::phase::{Backup, Master, Phase, Wait};
use super::{Action, Reason};

/// Whether the interval is so short that a brief pause of the machine misses several adverts.
fn is_short(interval: Duration) -> bool {
    interval <= Duration::from_millis(100)
}

impl Master {
    /// Returns how long the peers have received no advert.
    fn silence(&self, now: Instant) -> Duration {
        now.since(self.last_advert) + self.asleep
    }
}

impl Instance {
    /// Accounts for a suspend of length `time`, which the monotonic clock left out. The next advert is due
    /// that much earlier, unless a peer may have taken over.
    //=> handle_suspend
    pub fn slept(&mut self, now: Instant, time: Duration, out: &mut Vec<Action>) {
        let Phase::Master(master) = &mut self.phase else { return };
        master.asleep += time;
        master.next_advert = if master.listening {
            // No adverts were received during the suspend, so the listening period starts again.
            now + self.settings.advert_interval.duration()
        } else {
            master.next_advert - time
        };
        self.give_up_if_stalled(now, out);
        self.notice_stall(now);
    }

    /// Handles a wake-up that came `late`. Returns whether the timer was extended.
    ///
    /// A backup whose timer has expired, or nearly, waits two more intervals, once: often the whole physical
    /// machine was paused, and the master with it. The timeout of a lower-priority master that it would
    /// preempt is extended likewise.
    //=> handle_late_wakeup
    pub fn was_held_up(&mut self, now: Instant, late: Duration) -> bool {
        let interval = self.master_interval.duration();
        let threshold = if is_short(interval) { interval / 20 } else { interval };
        let Phase::Backup(backup) = self.phase else { return false };
        if late < threshold || backup.is_excused {
            return false;
        }
        let until = now + interval * 2;
        if self.replaces().is_some() {
            let is_near = backup.loser_ends.is_some_and(|ends| ends < until);
            if is_near {
                self.phase = Phase::Backup(Backup { loser_ends: Some(until), is_excused: true, ..backup });
            }
            return is_near;
        }
        if backup.wait != Wait::MasterDown {
            return false;
        }
        let ends = backup.since + self.wait(backup.wait);
        if ends >= until {
            return false;
        }
        let since = backup.since + until.since(ends);
        self.phase = Phase::Backup(Backup { since, is_excused: true, ..backup });
        true
    }

    /// Handles a clock jump of length `time`, which may have been a pause of the machine. If peers would have
    /// taken over meanwhile, a master announces its VIPs again to repair neighbour caches.
    //=> handle_clock_jump
    pub fn may_have_been_away(&mut self, now: Instant, time: Duration, out: &mut Vec<Action>) {
        if time <= self.patience() || self.keeps_silent(now) {
            return;
        }
        let rounds = self.settings.announce.repeat.get();
        if let Phase::Master(master) = &mut self.phase {
            let rounds = master.bursts.defence.provoked(now, rounds);
            self.announce(rounds, out);
        }
    }

    /// Detects that a master has not advertised for as long as its peers wait, and may have been replaced. It
    /// then keeps the VIPs but listens before it advertises again. Returns whether the master is listening.
    //=> detect_stall
    pub(super) fn notice_stall(&mut self, now: Instant) -> bool {
        let stalls_after = self.stalls_after();
        let Phase::Master(master) = &mut self.phase else { return false };
        let interval = self.settings.advert_interval.duration();
        if !master.listening && master.silence(now) > stalls_after {
            warn!(
                instance = %self.name,
                silent_ms = master.silence(now).as_millis(),
                "was stalled; listening for another master before advertising again"
            );
            master.listening = true;
            master.next_advert = now + interval;
        }
        master.listening
    }

    /// Whether the instance is a stalled master, which must not advertise or announce its VIPs until it has
    /// listened.
    //=> is_stalled
    pub fn keeps_silent(&self, now: Instant) -> bool {
        let Phase::Master(master) = &self.phase else { return false };
        master.listening || master.silence(now) > self.stalls_after()
    }

    /// Returns the silence after which a master counts as stalled. With short intervals the peers may wait
    /// two intervals longer, so an immediate advert keeps the VIPs here.
    //=> stall_threshold
    fn stalls_after(&self) -> Duration {
        let interval = self.settings.advert_interval.duration();
        self.patience() + if is_short(interval) { interval * 2 } else { Duration::ZERO }
    }

    /// Returns the minimum time that peers wait for an advert. It is at least two intervals, because with
    /// `down_timer_adverts 1` the normal gap between adverts would count as a stall.
    //=> min_peer_timeout
    pub(super) fn patience(&self) -> Duration {
        self.settings.advert_interval.duration() * u32::from(self.settings.down_timer_adverts.max(2))
    }

    /// Implements `timer_expired_backup`: after a stall longer than the master-down interval of the best
    /// peer, that peer is certainly MASTER. The VIPs are removed at once, without a priority 0 advert.
    pub(super) fn give_up_if_stalled(&mut self, now: Instant, out: &mut Vec<Action>) {
        let (Phase::Master(master), Some(best)) = (&self.phase, self.settings.timer_expired_backup) else {
            return;
        };
        let timeout = master_down(best, self.settings.advert_interval, self.settings.down_timer_adverts);
        let silent = master.silence(now);
        if silent >= timeout {
            warn!(
                instance = %self.name,
                silent_ms = silent.as_millis(),
                "was stalled; another router serves by now, returning to BACKUP"
            );
            self.withdraw(out);
            self.enter_backup(now, Wait::MasterDown, Reason::Stalled, out);
        }
    }
}
