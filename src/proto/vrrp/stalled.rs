//! What follows for one that could not run for a while: others may have taken over meanwhile, or could not run either.

use std::time::Duration;

use tracing::warn;
use vrrpd_model::units::Instant;
use vrrpd_model::units::master_down;

use super::instance::Instance;
use super::phase::{Backup, Master, Phase, Wait};
use super::{Action, Reason};

/// Whether a machine that stands still for a moment misses several adverts.
fn is_short(interval: Duration) -> bool {
    interval <= Duration::from_millis(100)
}

impl Master {
    /// How long its peers have heard nothing.
    fn silence(&self, now: Instant) -> Duration {
        now.since(self.last_advert) + self.asleep
    }
}

impl Instance {
    /// The machine was suspended for `time`, which the clock of `now` left out: the next advert is due so much earlier,
    /// unless others have taken over.
    pub fn slept(&mut self, now: Instant, time: Duration, out: &mut Vec<Action>) {
        let Phase::Master(master) = &mut self.phase else { return };
        master.asleep += time;
        master.next_advert = if master.listening {
            // Nothing was heard meanwhile.
            now + self.settings.advert_interval.duration()
        } else {
            master.next_advert - time
        };
        self.give_up_if_stalled(now, out);
        self.notice_stall(now);
    }

    /// This process woke up so much later than planned. A backup whose time has come, or nearly, listens for two more intervals, once:
    /// its master may have been as late, for often the whole machine stood still. The same goes for a worse master that it would
    /// replace. Answers whether it does.
    pub fn was_held_up(&mut self, now: Instant, late: Duration) -> bool {
        let interval = self.master_interval.duration();
        let least = if is_short(interval) { interval / 20 } else { interval };
        let Phase::Backup(backup) = self.phase else { return false };
        if late < least || backup.is_excused {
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

    /// The machine may have stood still for `time`, of which no clock is certain. A master whose peers would have taken over
    /// announces its addresses again: hosts may have learnt where the others are.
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

    /// A master silent for as long as its peers wait may have been replaced; keeps the addresses and listens first.
    ///
    /// Answers whether it is listening now.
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

    /// A master that listens, or would if it looked at the clock: nothing may be said of its addresses.
    pub fn keeps_silent(&self, now: Instant) -> bool {
        let Phase::Master(master) = &self.phase else { return false };
        master.listening || master.silence(now) > self.stalls_after()
    }

    /// After how long a silence it listens first. Where adverts are frequent its peers may wait that much longer, and an advert
    /// at once keeps the addresses where they are.
    fn stalls_after(&self) -> Duration {
        let interval = self.settings.advert_interval.duration();
        self.patience() + if is_short(interval) { interval * 2 } else { Duration::ZERO }
    }

    /// How long its peers wait at the least. With `down_timer_adverts 1` that is no longer than we are silent by right.
    pub(super) fn patience(&self) -> Duration {
        self.settings.advert_interval.duration() * u32::from(self.settings.down_timer_adverts.max(2))
    }

    /// `timer_expired_backup`: after a silence for which the best other router does not wait, that one serves for
    /// certain; the addresses go at once, and nothing is said.
    pub(super) fn give_up_if_stalled(&mut self, now: Instant, out: &mut Vec<Action>) {
        let (Phase::Master(master), Some(best)) = (&self.phase, self.settings.timer_expired_backup) else {
            return;
        };
        let patience = master_down(best, self.settings.advert_interval, self.settings.down_timer_adverts);
        let silent = master.silence(now);
        if silent >= patience {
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
