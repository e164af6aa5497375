//! Which check may run next. Hundreds that are due together start one after the other: the processes that they begin
//! would else keep the processor from the adverts.

use std::time::Duration;

use tracing::warn;
use vrrpd_model::units::{Instant, LogLimit};

use super::ScriptId;
use super::schedule::Schedule;
use crate::track::Check;

/// The deadlines of all checks, and the runs that began a moment ago.
#[derive(Debug)]
pub(super) struct CheckTurns {
    /// Those that are to begin a run.
    schedule: Schedule,
    /// Those whose run is under way: to end one that hangs waits for nobody's turn.
    under_way: Schedule,
    /// Runs that have not ended and may still need the processor, each until when.
    fresh: Vec<(Instant, ScriptId)>,
    /// Since when another run may begin.
    room_since: Instant,
    /// First runs that had to wait for their turn.
    waited: u32,
    told: LogLimit<()>,
}

impl Default for CheckTurns {
    fn default() -> Self {
        Self {
            schedule: Schedule::default(),
            under_way: Schedule::default(),
            fresh: Vec::new(),
            room_since: Instant::ZERO,
            waited: 0,
            told: LogLimit::new(Self::TOLD),
        }
    }
}

impl CheckTurns {
    /// Checks that are looked after in one go; packets that came meanwhile are heard before the others.
    pub(super) const AT_A_TIME: usize = 16;
    /// Between two lines about checks that are late.
    const TOLD: Duration = Duration::from_secs(3_600);
    /// Runs that may need the processor at a time.
    const MOST_FRESH: usize = 8;
    /// Whatever runs for longer is taken to wait for an answer.
    const FRESH: Duration = Duration::from_millis(5);
    /// How long one that cannot be started, since its file server is dead, keeps its place.
    const STARTING: Duration = Duration::from_secs(1);

    /// For as many checks, none of which is due; runs that are under way still count.
    pub(super) fn reset(&mut self, checks: usize) {
        (self.schedule, self.under_way) = (Schedule::with_slots(checks), Schedule::with_slots(checks));
    }

    /// When the check in `slot` wants to be looked after, `None` for never, and whether a run of it is under way.
    pub(super) fn set(&mut self, slot: usize, deadline: Option<Instant>, runs: bool) {
        self.schedule.set(slot, deadline.filter(|_| !runs));
        self.under_way.set(slot, deadline.filter(|_| runs));
    }

    /// When [`Self::next`] has one.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let begins_at = self.schedule.first().map(|(_, at)| at.max(self.has_room_at()));
        self.under_way.first().map(|(_, at)| at).into_iter().chain(begins_at).min()
    }

    /// The check whose turn it is at `now`, and whether it had to wait for others.
    pub(super) fn next(&mut self, now: Instant) -> Option<(usize, bool)> {
        if let Some((slot, _)) = self.under_way.first().filter(|(_, at)| *at <= now) {
            return Some((slot, false));
        }
        let (slot, due) = self.schedule.first()?;
        let room = self.has_room_at();
        (due.max(room) <= now).then_some((slot, room > due))
    }

    fn has_room_at(&self) -> Instant {
        let first = self.fresh.iter().map(|(until, _)| *until).min();
        first.filter(|_| self.fresh.len() >= Self::MOST_FRESH).unwrap_or(self.room_since)
    }

    /// Says now and then that a check had to wait for a whole interval: the host cannot run as many.
    pub(super) fn complain_if_late(&mut self, now: Instant, check: &Check) {
        let late = now.since(check.deadline());
        if late >= check.settings().interval && self.told.admit(now, &()).is_some() {
            let name = &check.settings().name;
            warn!(
                "VRRP_Script({name}) runs {} ms late: more checks are due than this host can run",
                late.as_millis()
            );
        }
    }

    /// A run is ordered.
    pub(super) fn begins(&mut self, now: Instant, id: ScriptId) {
        self.room_since = self.has_room_at();
        self.fresh.retain(|(until, _)| *until > now);
        self.fresh.push((now + Self::STARTING, id));
    }

    /// Its process is there.
    pub(super) fn started(&mut self, now: Instant, id: ScriptId) {
        let run = self.fresh.iter_mut().find(|(_, fresh)| *fresh == id);
        run.into_iter().for_each(|(until, _)| *until = now + Self::FRESH);
    }

    /// A run has ended.
    pub(super) fn ended(&mut self, now: Instant, id: ScriptId) {
        let was_full = self.fresh.len() >= Self::MOST_FRESH;
        self.fresh.retain(|(_, fresh)| *fresh != id);
        if was_full && self.fresh.len() < Self::MOST_FRESH {
            self.room_since = now;
        }
    }

    /// Which part of its interval, at least half of it, a check should leave between its first and its second run when it had
    /// to wait for the first one: so the next time they are not all due together.
    pub(super) fn part_of_interval(&mut self) -> f64 {
        /// Its multiples fill an interval evenly, however many there are.
        const GOLDEN_RATIO: f64 = 0.618_033_988_749_895;
        self.waited = self.waited.wrapping_add(1);
        0.5 + (f64::from(self.waited) * GOLDEN_RATIO).fract() / 2.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(1_000 + milliseconds)
    }

    /// A hundred checks that are due together.
    fn crowd() -> CheckTurns {
        let mut turns = CheckTurns::default();
        turns.reset(100);
        (0..100).for_each(|slot| turns.set(slot, Some(at(0)), false));
        turns
    }

    fn begin(turns: &mut CheckTurns, now: Instant) -> usize {
        let mut begun = 0;
        while let Some((slot, _)) = turns.next(now) {
            turns.begins(now, ScriptId(u32::try_from(slot).unwrap()));
            turns.set(slot, None, false);
            begun += 1;
        }
        begun
    }

    #[test]
    fn of_many_that_are_due_together_a_few_begin_and_others_when_these_have_ended() {
        let mut turns = crowd();
        assert_eq!(begin(&mut turns, at(0)), 8);
        assert_eq!((begin(&mut turns, at(1)), turns.deadline()), (0, Some(at(1_000))));
        turns.started(at(1), ScriptId(7));
        assert_eq!(turns.deadline(), Some(at(6)));
        (0..3).for_each(|id| turns.ended(at(2), ScriptId(id)));
        assert_eq!(turns.deadline(), Some(at(2)), "and nobody is late");
        assert_eq!(begin(&mut turns, at(2)), 3);
    }

    #[test]
    fn runs_that_take_their_time_hold_nobody_up() {
        let mut turns = crowd();
        let mut each = |millisecond| {
            let begun = begin(&mut turns, at(millisecond));
            (0..100).for_each(|id| {
                if begun > 0 {
                    turns.started(at(millisecond), ScriptId(id))
                }
            });
            begun
        };
        assert_eq!((0..100).map(&mut each).sum::<usize>(), 100);
        assert_eq!(turns.deadline(), None);
    }

    #[test]
    fn a_run_that_hangs_is_ended_in_time_however_many_wait_for_their_turn() {
        let mut turns = crowd();
        assert_eq!(begin(&mut turns, at(0)), 8);
        turns.set(3, Some(at(100)), true);
        assert_eq!((turns.next(at(99)), turns.deadline()), (None, Some(at(100))));
        assert_eq!(turns.next(at(100)), Some((3, false)));
    }

    #[test]
    fn who_had_to_wait_is_known_and_who_is_alone_never_does() {
        let mut turns = crowd();
        assert_eq!(turns.next(at(0)), Some((0, false)));
        begin(&mut turns, at(0));
        assert_eq!(turns.next(at(1_000)), Some((8, true)));
        (0..100).for_each(|slot| turns.set(slot, None, false));
        turns.set(7, Some(at(2_000)), false);
        assert_eq!(turns.next(at(2_900)), Some((7, false)), "however late we are");
    }

    #[test]
    fn places_in_the_interval_fill_it_evenly() {
        let mut turns = CheckTurns::default();
        let mut places: Vec<f64> = (0..1_000).map(|_| turns.part_of_interval()).collect();
        places.sort_unstable_by(f64::total_cmp);
        assert!(places[0] >= 0.5 && places.windows(2).all(|pair| pair[1] - pair[0] < 0.002));
    }
}
