//! The schedule of a master's gratuitous ARP and neighbour advertisements (`garp_master_*`,
//! `garp_lower_prio_*`).

use std::time::Duration;

use vrrpd_model::config::AnnounceSchedule;
use vrrpd_model::units::Instant;

use super::announce_limit::AnnounceLimit;
use super::context::Context;
use super::timing::next_period;
use super::transition::{TakeoverKind, Transition};
use super::vips::{Vips, push_announcements};

/// The time that a preempted master is given to remove its VIPs.
const YIELD_TIME: Duration = Duration::from_millis(50);
/// Lower-priority adverts are a flood if they are less than this and less than half an advert interval apart.
const FLOOD_GAP: Duration = Duration::from_millis(150);
/// The period over which switches count a port's ARP packets.
const RATE_LIMIT_PERIOD: Duration = Duration::from_secs(1);

/// The scheduled gratuitous ARP and neighbour advertisements of a master. They apply only while it advertises.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Bursts {
    /// When the first burst was sent.
    first: Option<Instant>,
    second: Option<Instant>,
    refresh: Option<Instant>,
    after_lower: Option<Instant>,
    after_yield: Option<Instant>,
    last_lower_advert: Option<Instant>,
    /// When the next `garp_extra_if` announcements are due.
    extra: Option<Instant>,
    /// Rate limit for announcing all addresses after a lower-priority advert or a pause of the machine.
    repairs: AnnounceLimit,
}

impl Bursts {
    /// Returns the schedule of repeated gratuitous ARP and neighbour advertisements for a master that sent
    /// the first ones at `now`.
    pub(super) fn after_first(now: Instant, schedule: &AnnounceSchedule) -> Self {
        let refreshes = !schedule.refresh.is_zero() && schedule.refresh_repeat > 0;
        Self {
            first: Some(now),
            second: (!schedule.delay.is_zero()).then(|| now + schedule.delay),
            refresh: refreshes.then(|| now + schedule.delay + schedule.refresh),
            extra: schedule.extra.map(|extra| now + schedule.delay + extra.every),
            ..Self::default()
        }
    }

    /// Schedules one more announcement if the instance may have preempted a master with the same virtual MAC address.
    /// That master's kernel replies to the first burst, which moves the address back to its switch port.
    pub(super) fn follow_preemption(&mut self, cx: &Context<'_>) {
        let may_have_preempted = matches!(
            cx.election.last_transition(),
            Transition::TookOver(TakeoverKind::Preemption(_) | TakeoverKind::WithGroup)
        );
        if may_have_preempted && cx.settings().own_interfaces().next().is_some() {
            self.after_yield = Some(cx.now + YIELD_TIME);
        }
    }

    /// Returns the gratuitous ARP timers for a changed `schedule`, counted from `now`. Pending repeats are kept.
    pub(super) fn rescheduled(self, now: Instant, schedule: &AnnounceSchedule) -> Self {
        let Self { refresh, extra, .. } = Self::after_first(now, schedule);
        Self { refresh, extra, ..self }
    }

    /// Schedules the delayed repeat (`garp_lower_prio_delay`) of the burst that answered a lower-priority
    /// advert at `now`.
    fn after_lower(&mut self, now: Instant, schedule: &AnnounceSchedule) {
        self.after_lower = (!schedule.lower_prio_delay.is_zero()).then(|| now + schedule.lower_prio_delay);
    }

    /// Returns when the next announcement burst is due.
    #[inline]
    pub(super) fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[
            self.second,
            self.refresh,
            self.after_lower,
            self.after_yield,
            self.extra,
            self.repairs.deadline(),
        ])
    }

    /// Sends the announcements that are due.
    pub(super) fn due(&mut self, cx: &mut Context<'_>) {
        let schedule = &cx.settings().announce;
        let rounds = self.take_due_rounds(cx.now, schedule);
        let is_extra_due = self.take_extra_due(cx.now, schedule);
        if let Some(path) = Vips::of(cx.election).held_path() {
            push_announcements(&path.announcements, rounds, cx.out);
            push_announcements(&path.extra_announcements, is_extra_due.into(), cx.out);
        }
    }

    /// Announces all VIPs `rounds` times, as soon as the rate limit allows.
    pub(super) fn repair_caches(&mut self, rounds: u32, cx: &mut Context<'_>) {
        Vips::of(cx.election).announce(self.repairs.request(cx.now, rounds), cx.out);
    }

    /// Announces the VIPs after a lower-priority advert, and schedules the repeat.
    pub(super) fn answer_lower_priority(&mut self, cx: &mut Context<'_>) {
        let schedule = &cx.settings().announce;
        // As in keepalived, each regular advert is answered at once. A delayed answer would make clients alternate.
        let previous = self.last_lower_advert.replace(cx.now);
        let flood_gap = FLOOD_GAP.min(cx.settings().advert_interval.duration() / 2);
        if previous.is_some_and(|at| cx.now.since(at) >= flood_gap) {
            self.repairs = AnnounceLimit::default();
        }
        self.after_lower(cx.now, schedule);
        self.repair_caches(schedule.lower_prio_repeat, cx);
    }

    /// Whether a burst has accompanied the advert to which another master has just yielded, and will be repeated. An
    /// earlier burst may have been lost in a partition.
    pub(super) fn covers_release(&self, cx: &Context<'_>) -> bool {
        let half_interval = cx.settings().advert_interval.duration() / 2;
        let last_burst = self.first.max(self.last_lower_advert);
        let is_repeated = self.second.is_some() || self.after_lower.is_some();
        is_repeated && last_burst.is_some_and(|at| cx.now.since(at) < half_interval)
    }

    /// Whether the VIPs were added less than `garp_master_delay` ago.
    pub(super) fn is_second_pending(&self) -> bool {
        self.second.is_some()
    }

    /// Whether `now` is within a switch's rate limit period of the first or the second burst.
    pub(super) fn is_near_takeover_burst(&self, now: Instant, schedule: &AnnounceSchedule) -> bool {
        let Some(first) = self.first else { return false };
        let is_near = |burst: Instant| burst <= now + RATE_LIMIT_PERIOD && now <= burst + RATE_LIMIT_PERIOD;
        is_near(first) || is_near(first + schedule.delay)
    }

    /// Returns whether the `garp_extra_if` announcements are due, and if so schedules the next ones.
    fn take_extra_due(&mut self, now: Instant, schedule: &AnnounceSchedule) -> bool {
        let due = self.extra.filter(|&at| at <= now);
        if let (Some(at), Some(extra)) = (due, schedule.extra) {
            self.extra = Some(next_period(at, extra.every, now));
        }
        due.is_some()
    }

    /// Returns how many times the VIPs must be announced now, and advances the schedule.
    fn take_due_rounds(&mut self, now: Instant, schedule: &AnnounceSchedule) -> u32 {
        let mut rounds = self.repairs.due(now);
        if self.after_yield.take_if(|at| *at <= now).is_some() {
            rounds = rounds.max(1);
        }
        if self.second.take_if(|at| *at <= now).is_some() {
            rounds = rounds.saturating_add(schedule.repeat.get());
        }
        if self.after_lower.take_if(|at| *at <= now).is_some() {
            rounds = rounds.saturating_add(schedule.lower_prio_repeat);
        }
        if let Some(at) = self.refresh.filter(|&at| at <= now) {
            self.refresh = Some(next_period(at, schedule.refresh, now));
            rounds = rounds.saturating_add(schedule.refresh_repeat);
        }
        rounds
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    fn trace(schedule: &AnnounceSchedule, until: u64) -> Vec<(Instant, u32)> {
        let mut bursts = Bursts::after_first(at(0), schedule);
        let mut trace = Vec::new();
        while let Some(due) = bursts.deadline().filter(|&due| due <= at(until)) {
            trace.push((due, bursts.take_due_rounds(due, schedule)));
        }
        trace
    }

    #[test]
    fn default_schedule_has_a_second_burst_after_5_seconds() {
        assert_eq!(trace(&AnnounceSchedule::default(), 1_000), [(at(5), 5)]);
    }

    #[test]
    fn refreshes_follow_the_second_burst_for_ever() {
        let schedule = AnnounceSchedule {
            repeat: NonZeroU32::new(3).unwrap(),
            delay: Duration::from_secs(3),
            refresh: Duration::from_secs(2),
            refresh_repeat: 2,
            ..AnnounceSchedule::default()
        };
        assert_eq!(trace(&schedule, 9), [(at(3), 3), (at(5), 2), (at(7), 2), (at(9), 2)]);
    }

    #[test]
    fn missed_refreshes_collapse_into_one() {
        let schedule = AnnounceSchedule { refresh: Duration::from_secs(2), ..AnnounceSchedule::default() };
        let mut bursts = Bursts::after_first(at(0), &schedule);
        assert_eq!(bursts.take_due_rounds(at(100), &schedule), 5 + 1);
        assert_eq!(bursts.deadline(), Some(at(102)));
    }

    #[test]
    fn lower_priority_advert_schedules_a_follow_up_burst() {
        let schedule = AnnounceSchedule { delay: Duration::ZERO, ..AnnounceSchedule::default() };
        let mut bursts = Bursts::after_first(at(0), &schedule);
        assert_eq!(bursts.deadline(), None);
        bursts.after_lower(at(1), &schedule);
        assert_eq!(bursts.deadline(), Some(at(6)));
        assert_eq!(bursts.take_due_rounds(at(6), &schedule), 5);
        assert_eq!(bursts.deadline(), None);
    }
}
