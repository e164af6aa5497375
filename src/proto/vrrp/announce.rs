//! The schedule of a master's gratuitous ARP and neighbour advertisements (`garp_master_*`,
//! `garp_lower_prio_*`).
//!
//! A master does not answer another host's claim to a VIP. That host may be about to win the election, and two masters
//! that answer each other make clients alternate between them. The VIPs are announced once that host no longer has them.

use std::time::Duration;

use vrrpd_model::config::AnnounceSchedule;
use vrrpd_model::units::Instant;

use super::announce_limit::AnnounceLimit;
use super::conflicts::Conflicts;
use super::context::Context;
use super::reason::Reason;
use super::timing::next_period;
use super::vips::{Vips, push_announcements};

/// The time that a preempted master is given to remove its VIPs.
const YIELD_TIME: Duration = Duration::from_millis(50);
/// Lower-priority adverts are a flood if they are less than this and less than half an advert interval apart.
const FLOOD_GAP: Duration = Duration::from_millis(150);
/// The time without claims after which another host no longer has the VIP. The reply to one probe may be lost.
const CLAIM_TIMEOUT: Duration = Duration::from_millis(2_500);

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
    /// Rate limit for announcing the VIPs after another master has released them.
    releases: AnnounceLimit,
    /// Rate limit for answering probes. It is separate, so that a host that keeps probing cannot delay the others.
    probes: AnnounceLimit,
    /// Until when another host is assumed to have a VIP. The VIPs are announced at that time.
    claimed_until: Option<Instant>,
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
        let may_have_preempted = matches!(cx.election.reason(), Reason::Preempted(..) | Reason::Group);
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
            self.releases.deadline(),
            self.probes.deadline(),
            self.claimed_until,
        ])
    }

    /// Sends the announcements that are due.
    pub(super) fn due(&mut self, conflicts: &Conflicts, cx: &mut Context<'_>) {
        let schedule = &cx.settings().announce;
        let rounds = self.take_due_rounds(cx.now, schedule);
        let is_extra_due = self.take_extra_due(cx.now, schedule);
        let has_claim_ended = self.take_expired_claim(cx.now, conflicts);
        let postponed = self.releases.due(cx.now).max(self.probes.due(cx.now));
        self.announce_unless_claimed(postponed.max(has_claim_ended.into()), cx);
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

    /// Records that another host has a VIP.
    pub(super) fn record_claim(&mut self, now: Instant) {
        self.claimed_until = self.claimed_until.max(Some(now + CLAIM_TIMEOUT));
    }

    /// Announces the VIPs because another master has released them, unless the last burst suffices.
    pub(super) fn answer_release(&mut self, cx: &mut Context<'_>) {
        if self.claimed_until.is_some() || !self.covers_release(cx) {
            self.announce_after_release(cx);
        }
    }

    /// Ends the claim of a master that has released the VIPs, and announces them.
    pub(super) fn announce_after_release(&mut self, cx: &mut Context<'_>) {
        self.claimed_until = None;
        let rounds = self.releases.request(cx.now, 1);
        self.announce_unless_claimed(rounds, cx);
    }

    /// Announces the VIPs after an ordinary probe, which vrrpd 0.9.0 sends when it has released them. A second master
    /// probes too, so during a conflict the announcement waits for its end.
    pub(super) fn answer_probe(&mut self, conflicts: &Conflicts, cx: &mut Context<'_>) {
        if self.covers_release(cx) || self.claimed_until.is_some() {
            return;
        }
        self.claimed_until = conflicts.other_holder_expected_by().filter(|at| cx.now < *at);
        let rounds = self.probes.request(cx.now, 1);
        self.announce_unless_claimed(rounds, cx);
    }

    /// Whether a burst has accompanied the advert to which another master has just yielded, and will be repeated. An
    /// earlier burst may have been lost in a partition.
    fn covers_release(&self, cx: &Context<'_>) -> bool {
        let half_interval = cx.settings().advert_interval.duration() / 2;
        let last_burst = self.first.max(self.last_lower_advert);
        let is_repeated = self.second.is_some() || self.after_lower.is_some();
        is_repeated && last_burst.is_some_and(|at| cx.now.since(at) < half_interval)
    }

    /// Whether the VIPs were added less than `garp_master_delay` ago.
    pub(super) fn is_second_pending(&self) -> bool {
        self.second.is_some()
    }

    /// Announces the monitored VIPs `rounds` times, unless another host has one of them.
    fn announce_unless_claimed(&self, rounds: u32, cx: &mut Context<'_>) {
        if self.claimed_until.is_none()
            && let Some(path) = Vips::of(cx.election).held_path()
        {
            push_announcements(&path.monitored, rounds, cx.out);
        }
    }

    /// Forgets the claim of a host that shows no more signs of having the VIP. Returns whether there was such a claim.
    fn take_expired_claim(&mut self, now: Instant, conflicts: &Conflicts) -> bool {
        if self.claimed_until.is_some() {
            self.claimed_until = self.claimed_until.max(conflicts.other_holder_expected_by());
        }
        self.claimed_until.take_if(|until| *until <= now).is_some()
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
