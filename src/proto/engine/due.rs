//! When the engine has something to do, and what that is.

use vrrpd_model::units::Instant;

use super::Action;
use super::engine::{Engine, Router, Stage};

/// Masters that began together go on to advertise in groups of so many. In one row of thousands the last advert would be as
/// unsteady as all before it together, and nothing would be heard meanwhile; each by itself would cost a wake-up.
const AT_ONCE: usize = 64;

impl Engine {
    /// When to call [`Self::handle`] with [`super::Event::Due`]; `None` means never.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        match self.stage {
            Stage::Gathering | Stage::Stopped => None,
            Stage::Running => {
                Instant::earliest(&[self.instance_timers.first().map(|(_, at)| at), self.others_due])
            }
        }
    }

    /// To be called after whatever may have changed one of these times: not after a packet that was heard, and that was all.
    pub(super) fn note_others_due(&mut self) {
        self.others_due = Instant::earliest(&[
            self.own_interfaces.deadline(),
            self.process_timers.first().map(|(_, at)| at),
            self.link_delays.deadline(),
            self.pacing.deadline(),
            self.check_turns.deadline(),
            self.is_reloading().then_some(self.pacing.now),
            self.steering.deadline(self.unix_at_zero),
            self.service_commands.deadline(self.unix_at_zero),
            self.takeovers.deadline(),
            self.readiness.deadline(),
        ]);
    }

    /// Whether takeovers or switchovers have to hear of each event.
    pub(super) fn has_more_to_look_after(&self) -> bool {
        self.has_takeovers() || self.steering.is_switching_over()
    }

    /// What a node does all day: advertises as long as nothing else is due. Answers whether that was all; the rest is left to
    /// [`Self::due`].
    pub(super) fn only_advertise(&mut self, now: Instant, out: &mut Vec<Action>) -> bool {
        let are_others_due = self.others_due.is_some_and(|at| at <= now);
        if are_others_due || !self.is_running() || self.has_more_to_look_after() {
            return false;
        }
        while let Some(slot) = self.instance_timers.due(now) {
            let Router { id, instance, listen_retry_at: None, .. } = &mut self.routers[slot] else {
                return false;
            };
            let ahead = self.instance_timers.groups_behind_first(AT_ONCE);
            let pass_on = |order| out.push(Action::Vrrp(*id, order));
            let Some(next) = instance.only_advertise(now, ahead, pass_on) else { return false };
            self.instance_timers.set(slot, Some(next));
        }
        true
    }

    /// Everything that [`Self::deadline`] names, in the order in which one may matter to the next.
    pub(super) fn due(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.own_interfaces.deadline().is_some_and(|at| at <= now) {
            self.own_interfaces.keep_all(now, &self.interfaces, out);
        }
        while let Some(slot) = self.instance_timers.due(now) {
            self.router_due(now, slot, out);
            debug_assert!(self.instance_timers.due(now) != Some(slot), "slot {slot} makes no progress");
        }
        while let Some(slot) = self.process_timers.due(now) {
            self.quorum_due(now, slot, out);
        }
        if self.link_delays.deadline().is_some_and(|at| at <= now) {
            self.link_delay_due(now, out);
        }
        // One that finds that it was not scheduled in time is silent by now.
        self.announcements_due(now, out);
        self.checks_due(now, out);
        self.duties_due(now, out);
        self.service_commands.expire(now, self.unix_at_zero, &mut self.takeovers);
        self.go_on_reloading(now, out);
    }

    fn announcements_due(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.pacing.deadline().is_some_and(|at| at <= now) {
            let routers = &self.routers;
            let instance = |id| routers.iter().find(|router| router.id == id).map(|router| &router.instance);
            let may_speak = |id| instance(id).is_some_and(|instance| !instance.keeps_silent(now));
            self.pacing.due(now, may_speak, out);
        }
    }

    fn router_due(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) {
        if self.routers[slot].listen_retry_at.is_some_and(|until| until <= now) {
            self.listen_again(now, slot, out);
        }
        self.member_due(now, slot, out);
    }
}

impl Router {
    #[inline]
    pub(super) fn deadline(&self) -> Option<Instant> {
        let Self { instance, listen_retry_at, .. } = self;
        Instant::earliest(&[instance.deadline(), instance.conflicts_end_at(), *listen_retry_at])
    }
}
