//! Passes the state changes, adverts and signals of an instance with `drain_connections` to the [`Drains`].

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::DrainScope;
use vrrpd_model::units::{IfIndex, Instant, WirePriority};

use super::action::Action;
use super::environment::Environment;
use super::instances::Instances;
use crate::drain::{Departure, DrainAction, DrainSettings, DrainTarget, Drains, Signal, Tenure};
use crate::packet::Datagram;
use crate::vrrp::{self, Election, Handover, Instance, InstanceId, Reason};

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

    /// Returns how much longer a successor may need for its first advert.
    fn successor_timeout(self, has_waited: bool) -> Duration {
        if has_waited {
            self.handover_time.saturating_sub(Handover::MAX_WAIT_AT_STOP) + SUCCESSOR_DELAY
        } else {
            self.handover_time + SUCCESSOR_DELAY
        }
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
        drains.prepare_takeover(&drain_settings(self.id, instance, cx)?, at)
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
        let Some(settings) = drain_settings(self.id, instance, cx) else {
            drains.cancel(self.id, cx.out);
            return Vec::new();
        };
        let Some(tenure) = self.tenure else {
            return drains.take_over(cx.now, settings, self.predecessor, cx.out);
        };

        let has_resigned = actions.iter().any(vrrp::Action::is_release);
        match tenure.departure(election, has_resigned, unit.is_degraded) {
            Departure::Drain => drains.drain(cx.now, settings, None, cx.out),
            Departure::DrainIfSucceeded { has_waited } => {
                drains.drain(cx.now, settings, Some(unit.successor_timeout(has_waited)), cx.out)
            }
            Departure::Reset => drains.reset(&settings, cx.out),
        }
    }
}

/// Returns `None` if the instance does not have the keyword, or if that has no effect.
pub(super) fn drain_settings(
    id: InstanceId,
    instance: &Instance,
    cx: &Environment<'_>,
) -> Option<DrainSettings> {
    let settings = instance.settings();
    settings.drain_connections?;
    let link = cx.host.interfaces().by_name(settings.interface.as_ref()?)?;
    let scope = DrainScope::new(settings, cx.model, cx.index.balanced_traffic()).ok()?;
    DrainSettings::new(id, instance.election(), DrainTarget::new(scope, link)?)
}

/// Passes an advert to the drain of its instance, whose election may have stopped.
pub(super) fn receive_advert(
    now: Instant,
    id: InstanceId,
    instance: &Instance,
    datagram: &Datagram<'_>,
    drains: &mut Drains,
) {
    let Some(advert) = instance.inspect_advert(now, datagram) else { return };
    if advert.priority == WirePriority::Release {
        drains.record_resignation(now, id);
    } else {
        let master_down_interval =
            DrainSettings::master_down_interval_of(instance.election(), advert.interval);
        drains.record_master(now, id, master_down_interval);
    }
}

/// Passes a signal to its instance, and sends the answer. A signal for an unknown virtual router gets none, because
/// another daemon on this host may have that router.
pub(super) fn receive_signal(
    interface: IfIndex,
    signal: Signal,
    instances: &Instances,
    drains: &mut Drains,
    cx: &mut Environment<'_>,
) {
    let Some(link) = cx.host.interfaces().by_index(interface) else { return };
    let mut slots = cx.index.with_vrid(signal.vrid).to_vec();
    slots.retain(|slot| {
        let settings = instances[*slot].settings();
        settings.family == signal.family && settings.interface.as_ref() == Some(&link.name)
    });
    // Unicast instances with different peers may share a VRID.
    let involved = slots.iter().find(|slot| drains.status(instances.id(**slot)).is_some());
    let Some(&slot) = involved.or(slots.first()) else { return };

    let id = instances.id(slot);
    if let Some(kind) = drains.receive(cx.now, id, instances[slot].is_master(), signal, cx.out)
        && let Some(mac) = link.mac
    {
        cx.out.push(Action::Drain(id, DrainAction::Signal(signal.answer(kind, interface, mac))));
    }
}
