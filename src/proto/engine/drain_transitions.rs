//! Passes the state changes, adverts and signals of an instance with `drain_connections` to the [`Drains`].

use std::cell::OnceCell;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::{DrainScope, OwnInterface, OwnKind};
use vrrpd_model::units::{IfIndex, Instant, WirePriority};

use super::environment::Environment;
use super::instances::Instances;
use crate::drain::{
    Condition, Departure, DrainEffect, DrainSettings, DrainTarget, Drains, Endpoint, Health, HeardAdvert,
    Signal, SignalKind, Succession, Tenure,
};
use crate::packet::{Datagram, ReceivedAdvert};
use crate::track::{Interfaces, Link};
use crate::vrrp::{self, Election, Handover, Instance, InstanceId, Peer, Predecessor, Reason};

/// How long after the end of the longest skew time the first advert of a busy successor may arrive.
const SUCCESSOR_DELAY: Duration = Duration::from_millis(250);

/// The state of an instance before an event.
#[derive(Clone, Copy)]
pub(super) struct DrainTransition {
    id: InstanceId,
    tenure: Option<Tenure>,
    predecessor: Option<Predecessor>,
}

/// What the members of a sync group have in common when they leave MASTER. A single instance is its own unit.
#[derive(Clone, Copy, Default)]
pub(super) struct UnitHealth {
    condition: Condition,
    /// A successor takes over all members together, after the longest of their skew times.
    handover_time: Duration,
}

impl UnitHealth {
    pub(super) fn add(&mut self, member: &Election, has_penalty: bool, health: Health) {
        self.condition.add_member(has_penalty, health);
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
        Some(Self { id, tenure: Tenure::of(election, now), predecessor: election.backup().predecessor(now) })
    }

    /// Returns the action for a backup that the event has left about to take over from a predecessor.
    pub(super) fn preparation(
        self,
        instance: &Instance,
        drains: &Drains,
        cx: &Environment<'_>,
    ) -> Option<DrainEffect> {
        let at = instance.election().backup().imminent_takeover(cx.now)?;
        drains.prepare_takeover(&drain_settings(self.id, instance, cx)?, at)
    }

    /// Handles an event in which the instance has noticed a pause. A master's announcements must follow these actions.
    pub(super) fn finish_pause(
        self,
        instance: &Instance,
        drains: &mut Drains,
        cx: &Environment<'_>,
        out: &mut Vec<DrainEffect>,
    ) {
        if self.tenure.is_some() {
            suspect_rival(self.id, instance, drains, cx, out);
        }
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
        let succession = match tenure.departure(election, has_resigned, unit.condition) {
            Departure::Drain => Succession::Complete,
            Departure::DrainIfSucceeded { has_waited } => {
                Succession::Within(unit.successor_timeout(has_waited))
            }
            Departure::Grace(health) => {
                Succession::AfterFailure { health, has_successor: election.backup().follows_a_master() }
            }
            Departure::Reset => return drains.reset(&settings, out),
        };
        drains.drain(cx.now, settings, succession, out)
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
    drain_link(instance, interfaces)
        .is_some_and(|link| !drains.forwardings().knows_master(link.index, source))
}

/// A datagram for one instance. It is validated at most once, and only if a drain needs the advert.
pub(super) struct LazyAdvert<'a> {
    datagram: &'a Datagram<'a>,
    validated: OnceCell<Option<ReceivedAdvert<'a>>>,
}

impl<'a> LazyAdvert<'a> {
    pub(super) fn new(datagram: &'a Datagram<'a>) -> Self {
        Self { datagram, validated: OnceCell::new() }
    }

    fn source(&self) -> IpAddr {
        self.datagram.source
    }

    fn validate(&self, now: Instant, instance: &Instance) -> Option<&ReceivedAdvert<'a>> {
        self.validated.get_or_init(|| instance.inspect_advert(now, self.datagram)).as_ref()
    }
}

/// Lets an instance learn the MAC address of the sender of an advert, before it handles that advert.
pub(super) fn locate_master(
    id: InstanceId,
    instance: &Instance,
    received: &LazyAdvert<'_>,
    drains: &mut Drains,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) {
    let Some(link) = drain_link(instance, cx.host.interfaces()) else { return };
    let Some(own) = Endpoint::new(instance.election(), link) else { return };
    let is_new = !instance.hears(cx.now, received.source());
    let is_known = !is_new && drains.forwardings().knows_master(link.index, received.source());
    if is_known || received.validate(cx.now, instance).is_none() {
        return;
    }

    let settings = instance.settings();
    let own_vmac = match settings.own_interface.as_deref() {
        Some(OwnInterface { kind: OwnKind::Vmac(mac), .. }) => Some(*mac),
        _ => None,
    };
    let advert = HeardAdvert {
        source: received.source(),
        is_new,
        virtual_mac: own_vmac.unwrap_or(OwnInterface::virtual_mac(settings.family, settings.vrid)),
        uses_vmac: own_vmac.is_some() && !settings.xmit_base,
    };
    drains.forwardings_mut().locate_master(cx.now, id, own, advert, out);
}

/// Passes an advert to the drain of its instance, whose election may have stopped.
pub(super) fn receive_advert(
    now: Instant,
    id: InstanceId,
    instance: &Instance,
    received: &LazyAdvert<'_>,
    drains: &mut Drains,
) {
    let Some(advert) = received.validate(now, instance) else { return };
    if advert.priority == WirePriority::Release {
        drains.record_resignation(now, id);
    } else {
        let master_down_interval =
            DrainSettings::master_down_interval_of(instance.election(), advert.interval);
        drains.record_master(now, id, master_down_interval);
    }
}

/// Passes an advert to the forwarding of a master, before the election answers it and announces the VIPs. Returns whether
/// it is the first advert of a rival that will yield.
pub(super) fn receive_rival_advert(
    id: InstanceId,
    instance: &Instance,
    received: &LazyAdvert<'_>,
    drains: &mut Drains,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) -> bool {
    let (election, address) = (instance.election(), received.source());
    if !watches_for_rivals(instance) || election.source() == Some(address) {
        return false;
    }
    let Some(advert) = received.validate(cx.now, instance) else { return false };
    let WirePriority::Is(priority) = advert.priority else { return false };

    let forwardings = drains.forwardings_mut();
    forwardings.record_other_master(cx.now, id, address, out);
    let master_down_interval = DrainSettings::current_master_down_interval(election);
    if !election.defeats(cx.now, Peer { address, priority })
        || !forwardings.record_defeated_rival(cx.now, id, master_down_interval)
    {
        return false;
    }

    let Some(settings) = drain_settings(id, instance, cx) else { return false };
    forwardings.succeed_rival(cx.now, settings, address, out);
    true
}

/// Prepares a master for the return of clients that may have connected to another node.
pub(super) fn suspect_rival(
    id: InstanceId,
    instance: &Instance,
    drains: &mut Drains,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) {
    if watches_for_rivals(instance)
        && let Some(settings) = drain_settings(id, instance, cx)
    {
        drains.forwardings_mut().suspect_rival(cx.now, settings, None, out);
    }
}

/// Handles a sign that the adverts of a master have been lost `since` that time, such as a query or a send error.
pub(super) fn record_lost_adverts(
    id: InstanceId,
    instance: &Instance,
    since: Instant,
    drains: &mut Drains,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) {
    let master_down_interval = DrainSettings::current_master_down_interval(instance.election());
    let forwardings = drains.forwardings_mut();
    if watches_for_rivals(instance)
        && forwardings.record_lost_adverts(cx.now, id, master_down_interval)
        && let Some(settings) = drain_settings(id, instance, cx)
    {
        forwardings.suspect_rival(cx.now, settings, Some(since), out);
    }
}

/// Whether a master must send no probe for its VIPs. A probe would draw the clients to a silent predecessor, which would
/// reset this node's connections: the kernel of a paused one answers from the virtual MAC address, and one whose clock had
/// stopped announces the VIPs.
pub(super) fn must_not_probe(id: InstanceId, instance: &Instance, drains: &Drains) -> bool {
    instance.is_master() && drains.forwardings().awaits_silent_master(id)
}

/// Whether an instance has the keyword, and is a master that is not handing its VIPs over.
fn watches_for_rivals(instance: &Instance) -> bool {
    let election = instance.election();
    instance.settings().drain_connections.is_some() && election.is_master() && !election.is_handing_over()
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

    let (id, instance) = (instances.id(slot), &instances[slot]);
    if matches!(signal.kind, SignalKind::Query { .. } | SignalKind::Inquiry) {
        // A backup asks only when it has missed this master's adverts for about that long.
        let since = cx.now - DrainSettings::current_master_down_interval(instance.election());
        record_lost_adverts(id, instance, since, drains, cx, out);
    }
    if let Some(name) = &instance.settings().interface
        && let Some(link) = cx.host.interfaces().by_name(name)
        && let Some(own) = Endpoint::new(instance.election(), link)
    {
        drains.receive(cx.now, id, own, instance.is_master(), signal, out);
    }
}
