//! Passes the state changes, adverts and signals of an instance with `drain_connections` to the [`Drains`].

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::{DrainScope, OwnInterface, OwnKind};
use vrrpd_model::units::{IfIndex, Instant, WirePriority};

use super::environment::Environment;
use super::instances::Instances;
use crate::drain::{
    Departure, DrainEffect, DrainSettings, DrainTarget, Drains, Endpoint, HeardAdvert, Signal, Tenure,
};
use crate::packet::Datagram;
use crate::track::{Interfaces, Link};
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
    ) -> Option<DrainEffect> {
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
        cx: &Environment<'_>,
        out: &mut Vec<DrainEffect>,
    ) -> Vec<DrainEffect> {
        let election = instance.election();
        let keeps_vips = election.reason() == Reason::Stop && cx.model.global.process.keep_at_stop;
        if self.tenure.is_some() == election.is_master() || keeps_vips {
            return Vec::new();
        }
        let Some(settings) = drain_settings(self.id, instance, cx) else {
            drains.cancel(self.id, out);
            return Vec::new();
        };
        let Some(tenure) = self.tenure else {
            return drains.take_over(cx.now, settings, self.predecessor, out);
        };

        let has_resigned = actions.iter().any(vrrp::Action::is_release);
        match tenure.departure(election, has_resigned, unit.is_degraded) {
            Departure::Drain => drains.drain(cx.now, settings, None, out),
            Departure::DrainIfSucceeded { has_waited } => {
                drains.drain(cx.now, settings, Some(unit.successor_timeout(has_waited)), out)
            }
            Departure::Reset => drains.reset(&settings, out),
        }
    }
}

/// Returns `None` if the instance does not have the keyword, or if that has no effect.
pub(super) fn drain_settings(
    id: InstanceId,
    instance: &Instance,
    cx: &Environment<'_>,
) -> Option<DrainSettings> {
    let link = drain_link(instance, cx.host.interfaces())?;
    let scope = DrainScope::new(instance.settings(), cx.model, cx.index.balanced_traffic()).ok()?;
    let endpoint = Endpoint::new(instance.election(), link)?;
    DrainSettings::new(id, instance.election(), endpoint, DrainTarget::new(scope, link)?)
}

/// Returns the `interface` of an instance that has the keyword.
#[inline]
fn drain_link<'a>(instance: &Instance, interfaces: &'a Interfaces) -> Option<&'a Link> {
    instance.settings().drain_connections?;
    interfaces.by_name(instance.settings().interface.as_ref()?)
}

/// Whether an instance has the keyword, and still needs the MAC address of the master that advertises from `source`.
#[inline]
pub(super) fn is_locating(
    instance: &Instance,
    source: IpAddr,
    interfaces: &Interfaces,
    drains: &Drains,
) -> bool {
    drain_link(instance, interfaces).is_some_and(|link| !drains.knows_master(link.index, source))
}

/// Lets an instance learn the MAC address of the sender of an advert, before it handles that advert.
pub(super) fn locate_master(
    id: InstanceId,
    instance: &Instance,
    datagram: &Datagram<'_>,
    drains: &mut Drains,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) {
    let Some(link) = drain_link(instance, cx.host.interfaces()) else { return };
    let Some(own) = Endpoint::new(instance.election(), link) else { return };
    let is_new = !instance.hears(cx.now, datagram.source);
    let is_known = !is_new && drains.knows_master(link.index, datagram.source);
    if is_known || instance.inspect_advert(cx.now, datagram).is_none() {
        return;
    }

    let settings = instance.settings();
    let own_vmac = match settings.own_interface.as_deref() {
        Some(OwnInterface { kind: OwnKind::Vmac(mac), .. }) => Some(*mac),
        _ => None,
    };
    let advert = HeardAdvert {
        source: datagram.source,
        is_new,
        virtual_mac: own_vmac.unwrap_or(OwnInterface::virtual_mac(settings.family, settings.vrid)),
        uses_vmac: own_vmac.is_some(),
    };
    drains.locate_master(cx.now, id, own, advert, out);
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

/// Passes a signal to its instance. A signal for an unknown virtual router gets no answer, because
/// another daemon on this host may have that router.
pub(super) fn receive_signal(
    interface: IfIndex,
    signal: Signal,
    instances: &Instances,
    drains: &mut Drains,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) {
    let Some(arrival) = cx.host.interfaces().by_index(interface) else { return };
    let mut slots = cx.index.with_vrid(signal.vrid).to_vec();
    slots.retain(|slot| {
        let settings = instances[*slot].settings();
        // A request for the MAC address arrives on the VMAC.
        let is_on_vmac = settings.own_interface.as_ref().is_some_and(|own| own.name == arrival.name);
        settings.family == signal.family && (is_on_vmac || settings.interface.as_ref() == Some(&arrival.name))
    });
    // Unicast instances with different peers may share a VRID.
    let involved = slots.iter().find(|slot| drains.status(instances.id(**slot)).is_some());
    let Some(&slot) = involved.or(slots.first()) else { return };

    let instance = &instances[slot];
    if let Some(name) = &instance.settings().interface
        && let Some(link) = cx.host.interfaces().by_name(name)
        && let Some(own) = Endpoint::new(instance.election(), link)
    {
        drains.receive(cx.now, instances.id(slot), own, instance.is_master(), signal, out);
    }
}
