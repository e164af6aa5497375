//! Passes the state changes of an instance with `drain_connections` to the [`Drains`].

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::DrainScope;
use vrrpd_model::units::Instant;

use super::action::Action;
use super::elections::Environment;
use crate::drain::{Departure, DrainSettings, DrainTarget, Drains, Tenure};
use crate::vrrp::{self, Election, Instance, InstanceId, Reason};

/// How long after the end of the longest skew time the first advert of a busy successor may arrive.
const SUCCESSOR_DELAY: Duration = Duration::from_millis(250);

/// The state of an instance before an event.
#[derive(Clone, Copy)]
pub(super) struct DrainTransition {
    id: InstanceId,
    tenure: Option<Tenure>,
    predecessor: Option<IpAddr>,
}

/// What the members of a sync group have in common when they leave MASTER. A single instance is its own unit.
#[derive(Clone, Copy, Default)]
pub(super) struct UnitHealth {
    /// Whether a tracked object lowers the priority of any member.
    is_degraded: bool,
    /// A successor takes over all members together, after the longest of their skew times.
    handover_time: Duration,
}

impl UnitHealth {
    pub(super) fn add(&mut self, member: &Election, has_penalty: bool) {
        self.is_degraded |= has_penalty;
        self.handover_time = self.handover_time.max(member.handover_time());
    }
}

impl DrainTransition {
    /// Returns `None` if the instance does not have the keyword.
    #[inline]
    pub(super) fn begin(now: Instant, id: InstanceId, instance: &Instance) -> Option<Self> {
        instance.settings().drain_connections?;
        let election = instance.election();
        Some(Self { id, tenure: Tenure::of(election, now), predecessor: election.predecessor(now) })
    }

    /// Returns the action for a backup that the event has left about to take over from a predecessor.
    pub(super) fn preparation(
        self,
        instance: &Instance,
        drains: &Drains,
        cx: &Environment<'_>,
    ) -> Option<Action> {
        let at = instance.election().imminent_takeover(cx.now)?;
        Some(drain_settings(self.id, instance, drains, cx)?.prepare_takeover(at))
    }

    /// Handles the state that the event has left, before the instance's `actions` are forwarded. Returns the actions
    /// that must follow those.
    pub(super) fn finish(
        self,
        instance: &Instance,
        actions: &[vrrp::Action],
        unit: UnitHealth,
        drains: &mut Drains,
        cx: &mut Environment<'_>,
    ) -> Vec<Action> {
        let election = instance.election();
        let keeps_vips = election.reason() == Reason::Stop && cx.model.global.process.keep_at_stop;
        if self.tenure.is_some() == election.is_master() || keeps_vips {
            return Vec::new();
        }
        let Some(settings) = drain_settings(self.id, instance, drains, cx) else {
            drains.cancel(self.id, cx.out);
            return Vec::new();
        };
        let Some(tenure) = self.tenure else {
            return drains.take_over(cx.now, settings, self.predecessor, cx.out);
        };

        let has_resigned = actions.iter().any(vrrp::Action::is_release);
        match tenure.departure(election, has_resigned, unit.is_degraded) {
            Departure::Drain => drains.drain(cx.now, settings, None, cx.out),
            Departure::DrainIfSucceeded => {
                drains.drain(cx.now, settings, Some(unit.handover_time + SUCCESSOR_DELAY), cx.out)
            }
            Departure::Reset => drains.reset(&settings, cx.out),
        }
    }
}

/// Returns `None` if the instance does not have the keyword, or if that has no effect.
pub(super) fn drain_settings(
    id: InstanceId,
    instance: &Instance,
    drains: &Drains,
    cx: &Environment<'_>,
) -> Option<DrainSettings> {
    let settings = instance.settings();
    if settings.drain_connections.is_none() || !drains.is_supported() {
        return None;
    }
    let link = cx.host.interfaces().by_name(settings.interface.as_ref()?)?;
    let scope = DrainScope::of(settings, cx.model, cx.virtual_services).ok()?;
    DrainSettings::new(id, settings, DrainTarget::new(scope, link)?)
}
