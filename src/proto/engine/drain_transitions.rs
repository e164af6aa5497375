//! Passes the state changes, adverts and signals of an instance with `drain_connections` to the [`DrainCoordinator`].

use std::cell::OnceCell;
use std::net::IpAddr;

use vrrpd_model::config::{DrainScope, OwnInterface, OwnKind};
use vrrpd_model::units::{IfIndex, Instant, MacAddr, WirePriority};

use super::environment::Environment;
use super::group::SyncGroups;
use super::instances::InstanceTable;
use super::resume::Resume;
use crate::drain::{
    Departure, DrainCoordinator, DrainEffect, DrainKind, DrainProgress, DrainSettings, DrainTarget, Endpoint,
    GroupCondition, HeardAdvert, InstanceTag, NoticeProgress, Signal, SignalKind,
};
use crate::packet::{Datagram, ReceivedAdvert};
use crate::track::{Interfaces, Link};
use crate::vrrp::{AdminState, Instance, InstanceId, LeaveCause, Left, Peer, Predecessor, Slot};

/// Returns the action for a backup that is about to take over from a predecessor.
#[inline]
pub(super) fn prepare_takeover(
    id: InstanceId,
    instance: &Instance,
    drains: &DrainCoordinator,
    cx: &Environment<'_>,
) -> Option<DrainEffect> {
    instance.settings().drain_connections?;
    let at = instance.election().backup().imminent_takeover(cx.now)?;
    drains.prepare_takeover(&drain_settings(id, instance, cx)?, at)
}

/// Handles a takeover, before the instance's own actions are performed. Returns the effects that must follow those.
pub(super) fn take_over(
    id: InstanceId,
    instance: &Instance,
    predecessor: Option<Predecessor>,
    drains: &mut DrainCoordinator,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) -> Vec<DrainEffect> {
    let Some(settings) = drain_settings(id, instance, cx) else {
        drains.cancel(cx.now, id, out);
        return Vec::new();
    };
    drains.take_over(cx.now, settings, predecessor, out)
}

/// An instance that has just left MASTER.
pub(super) struct FormerMaster<'a> {
    pub(super) id: InstanceId,
    pub(super) instance: &'a Instance,
    pub(super) left: Left,
    pub(super) group: GroupCondition,
    /// See [`probed_instances`].
    pub(super) probed: Vec<InstanceId>,
}

/// Drains or resets the connections, before the instance's own actions are performed. Returns the effects that must
/// follow those.
pub(super) fn leave(
    FormerMaster { id, instance, left, group, probed }: FormerMaster<'_>,
    drains: &mut DrainCoordinator,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) -> Vec<DrainEffect> {
    let keeps_vips = left.cause == LeaveCause::Shutdown && cx.model.global.process.keep_at_stop;
    if keeps_vips {
        return Vec::new();
    }
    let Some(settings) = drain_settings(id, instance, cx) else {
        drains.cancel(cx.now, id, out);
        return Vec::new();
    };

    let departure = Departure::after(left, group, instance.election().backup().follows_a_master());
    drains.leave(cx.now, settings, departure, probed, out)
}

/// Handles a reload that lowers the priority of an instance. That asks its whole sync group to leave.
pub(super) fn demote(
    slot: Slot,
    instances: &InstanceTable,
    groups: &SyncGroups,
    drains: &mut DrainCoordinator,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) {
    for member in groups.election_group(slot) {
        let Some(time) = cx.model.instances[member].drain_connections else { continue };
        if instances[member].is_master() {
            drains.record_demotion(instances.id(member));
        } else {
            drains.start_limit(cx.now, instances.id(member), time, out);
        }
    }
}

/// Returns the instances whose client probes the `notify_drain` of an instance or of its sync group waits for. An undo
/// moves the whole group.
pub(super) fn probed_instances(
    slot: Slot,
    instances: &InstanceTable,
    groups: &SyncGroups,
    cx: &Environment<'_>,
) -> Vec<InstanceId> {
    let has_script = instances[slot].settings().notify.drain.is_some()
        || groups.scripts(slot).is_some_and(|scripts| scripts.drain.is_some());
    if !has_script || cx.model.client_probes.is_empty() {
        return Vec::new();
    }
    groups.election_group(slot).into_iter().map(|member| instances.id(member)).collect()
}

/// Continues what a previous VRRP process was doing for an instance: a master's forwarding, or any other's drain.
pub(super) fn resume(
    slot: Slot,
    previous: &Resume,
    instances: &InstanceTable,
    groups: &SyncGroups,
    drains: &mut DrainCoordinator,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) {
    let (id, instance) = (instances.id(slot), &instances[slot]);
    let Some(settings) = drain_settings(id, instance, cx) else { return };
    let mut fitting =
        previous.drains.iter().filter(|saved| saved.forwards_to.is_some() == instance.is_master());
    let Some(saved) = fitting.find(|saved| settings.target().vips().contains(&saved.vip)) else { return };

    if let Some(mac) = saved.forwards_to {
        return drains.resume_forwarding(cx.now, settings, mac, out);
    }

    let key = instance.settings().key();
    let progress = match previous.drain_progress.iter().find(|(saved_key, _)| *saved_key == key) {
        Some((_, progress)) => *progress,
        None => infer_progress(slot, previous, instances, groups),
    };
    let probed = probed_instances(slot, instances, groups, cx);
    drains.resume_drain(cx.now, settings, saved.until, progress, probed, out);
}

/// Returns the progress of a drain that 2.0.0 has begun, or whose record is lost.
fn infer_progress(
    slot: Slot,
    previous: &Resume,
    instances: &InstanceTable,
    groups: &SyncGroups,
) -> DrainProgress {
    // Unless a command explains the drain, it may follow a failure.
    let is_commanded = instances[slot].election().conditions().admin_state != AdminState::Ordinary;
    let mut owners = std::iter::once(instances.id(slot)).chain(groups.id_of(slot));
    let is_delayed = owners.any(|owner| previous.delayed_drain_scripts.contains(&owner));
    DrainProgress {
        kind: if is_commanded { DrainKind::Commanded } else { DrainKind::AfterFailure },
        notice: if is_delayed { NoticeProgress::AwaitingProbe } else { NoticeProgress::Done },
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
    DrainSettings::new(id, instance.election(), endpoint, DrainTarget::new(scope, link, own_vmac(instance))?)
}

/// Returns the MAC address of the instance's VMAC interface.
fn own_vmac(instance: &Instance) -> Option<MacAddr> {
    match instance.settings().own_interface.as_deref() {
        Some(OwnInterface { kind: OwnKind::Vmac(mac), .. }) => Some(*mac),
        _ => None,
    }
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
    drains: &DrainCoordinator,
) -> bool {
    drain_link(instance, interfaces).is_some_and(|link| !drains.knows_master(link.index, source))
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
    drains: &mut DrainCoordinator,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) {
    let Some(link) = drain_link(instance, cx.host.interfaces()) else { return };
    let Some(own) = Endpoint::new(instance.election(), link) else { return };
    let is_new = !instance.hears(cx.now, received.source());
    let is_known = !is_new && drains.knows_master(link.index, received.source());
    if is_known || received.validate(cx.now, instance).is_none() {
        return;
    }

    let settings = instance.settings();
    let own_vmac = own_vmac(instance);
    let advert = HeardAdvert {
        source: received.source(),
        is_new,
        virtual_mac: own_vmac.unwrap_or(OwnInterface::virtual_mac(settings.family, settings.vrid)),
        uses_vmac: own_vmac.is_some() && !settings.xmit_base,
    };
    drains.locate_master(cx.now, id, own, advert, out);
}

/// Passes an advert to the drain of its instance, whose election may have stopped.
pub(super) fn receive_advert(
    now: Instant,
    id: InstanceId,
    instance: &Instance,
    received: &LazyAdvert<'_>,
    drains: &mut DrainCoordinator,
    out: &mut Vec<DrainEffect>,
) {
    let Some(advert) = received.validate(now, instance) else { return };
    if advert.priority == WirePriority::Release {
        drains.record_resignation(now, id, out);
    } else {
        let master_down_interval =
            DrainSettings::master_down_interval_of(instance.election(), advert.interval);
        drains.record_master(now, id, master_down_interval, out);
    }
}

/// Passes an advert to the forwarding of a master, before the election answers it and announces the VIPs. Returns whether
/// it is the first advert of a rival that will yield.
pub(super) fn receive_rival_advert(
    id: InstanceId,
    instance: &Instance,
    received: &LazyAdvert<'_>,
    drains: &mut DrainCoordinator,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) -> bool {
    let (election, address) = (instance.election(), received.source());
    if !watches_for_rivals(instance) || election.source() == Some(address) {
        return false;
    }
    let Some(advert) = received.validate(cx.now, instance) else { return false };
    let WirePriority::Is(priority) = advert.priority else { return false };

    drains.record_other_master(cx.now, id, address, out);
    let master_down_interval = DrainSettings::current_master_down_interval(election);
    if !election.defeats(cx.now, Peer { address, priority })
        || !drains.record_defeated_rival(cx.now, id, master_down_interval)
    {
        return false;
    }

    let Some(settings) = drain_settings(id, instance, cx) else { return false };
    drains.succeed_rival(cx.now, settings, address, out);
    true
}

/// Prepares a master for the return of clients that may have connected to another node.
pub(super) fn suspect_rival(
    id: InstanceId,
    instance: &Instance,
    drains: &mut DrainCoordinator,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) {
    if watches_for_rivals(instance)
        && let Some(settings) = drain_settings(id, instance, cx)
    {
        drains.suspect_rival(cx.now, settings, None, out);
    }
}

/// Handles a sign that the adverts of a master have been lost `since` that time, such as a query or a send error.
pub(super) fn record_lost_adverts(
    id: InstanceId,
    instance: &Instance,
    since: Instant,
    drains: &mut DrainCoordinator,
    cx: &Environment<'_>,
    out: &mut Vec<DrainEffect>,
) {
    let master_down_interval = DrainSettings::current_master_down_interval(instance.election());
    if watches_for_rivals(instance)
        && drains.record_lost_adverts(cx.now, id, master_down_interval)
        && let Some(settings) = drain_settings(id, instance, cx)
    {
        drains.suspect_rival(cx.now, settings, Some(since), out);
    }
}

/// Whether a master must send no probe for its VIPs. A probe would draw the clients to a silent predecessor, which would
/// reset this node's connections: the kernel of a paused one answers from the virtual MAC address, and one whose clock had
/// stopped announces the VIPs.
pub(super) fn must_not_probe(id: InstanceId, instance: &Instance, drains: &DrainCoordinator) -> bool {
    instance.is_master() && drains.awaits_silent_master(id)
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
    instances: &InstanceTable,
    drains: &mut DrainCoordinator,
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

    // Unicast instances may share a VRID. The tag does not fit if the peer runs 2.0.0 or has other VIPs.
    let tagged =
        slots.iter().find(|slot| InstanceTag::of(instances[**slot].settings()) == signal.cookie.tag());
    let involved = slots.iter().find(|slot| drains.status(instances.id(**slot)).is_some());
    let Some(&slot) = tagged.or(involved).or(slots.first()) else { return };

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
