//! The state machine of all instances that are draining or forwarding.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::DrainScope;
use vrrpd_model::units::{IfIndex, Instant};

use super::action::{ConnectionCount, DrainAction, DrainEffect, DrainEvent, KernelSupport};
use super::draining::{Drain, RESET_MARGIN};
use super::endpoint::Endpoint;
use super::forwarding::{Forwarding, Predecessor};
use super::masters::{HeardAdvert, Masters};
use super::settings::DrainSettings;
use super::signal::{Signal, SignalKind};
use super::status::{DrainStatus, SavedDrain};
use super::warning::DrainWarning;
use crate::vrrp::InstanceId;

/// For how long after an expected takeover its chains stay, because the rest of a sync group may be due later.
const PREPARATION_MARGIN: Duration = Duration::from_secs(1);
/// The pause between two counts of the connections is this multiple of their duration, because each visits every
/// connection of the host.
const PAUSE_PER_COUNT: u32 = 10;
const MIN_PAUSE: Duration = Duration::from_millis(250);
const MAX_PAUSE: Duration = Duration::from_millis(1500);

/// The instances that are draining or forwarding. One that has just left MASTER may do both, because clients send it the
/// segments of its own predecessor until they have moved to its successor.
#[derive(Debug, Default)]
pub(crate) struct Drains {
    drains: BTreeMap<InstanceId, Drain>,
    forwardings: BTreeMap<InstanceId, Forwarding>,
    /// The cookies of the forwardings whose predecessor has not yet said that its drain is over. That may follow the
    /// end of the forwarding.
    awaited_ends: BTreeMap<InstanceId, u32>,
    masters: Masters,
    warnings: BTreeMap<InstanceId, ShownWarning>,
    /// The instances that have given up their drain before the successor's first query, each with the time until which a
    /// shutdown waits to answer it. The successor would otherwise forward for seconds.
    unanswered: BTreeMap<InstanceId, Instant>,
    counting: Counting,
    support: KernelSupport,
    /// When a shutdown ends the remaining drains.
    stop_deadline: Option<Instant>,
}

/// A warning about the last move. The status shows it for as long as the drain could have lasted.
#[derive(Clone, Copy, Debug)]
struct ShownWarning {
    warning: DrainWarning,
    until: Instant,
}

#[derive(Clone, Copy, Debug, Default)]
enum Counting {
    #[default]
    Idle,
    DueAt(Instant),
    RunningSince(Instant),
}

/// Changes of an instance's VRRP state.
impl Drains {
    fn is_supported(&self) -> bool {
        self.support != KernelSupport::None
    }

    /// Returns the action that prepares the host for a takeover from a predecessor `at` that time.
    pub(crate) fn prepare_takeover(&self, settings: &DrainSettings, at: Instant) -> Option<DrainEffect> {
        let action =
            DrainAction::Prepare { target: settings.target().clone(), until: at + PREPARATION_MARGIN };
        self.is_supported().then(|| settings.action(action))
    }

    /// Handles an instance that has become MASTER. `predecessor` is the master that has resigned or was preempted.
    /// Without one, an earlier forwarding continues. Returns the actions that must follow the addition of the VIPs.
    pub(crate) fn take_over(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        predecessor: Option<IpAddr>,
        out: &mut Vec<DrainEffect>,
    ) -> Vec<DrainEffect> {
        let id = settings.id();
        self.warnings.remove(&id);
        self.unanswered.remove(&id);

        let mut after_vips = Vec::new();
        let drain = self.drains.remove(&id);
        if let Some(drain) = &drain {
            info!(instance = %settings.name(), "the drain has ended, because this node is MASTER again");
            drain.release(&mut after_vips);
        }

        // Even a kernel without the rules begins, so that its failure ends the predecessor's drain.
        if let Some(address) = predecessor {
            match self.masters.mac(settings.target().interface(), address) {
                Some(mac) => {
                    let (to, until) = (Predecessor { mac, address: Some(address) }, now + settings.time());
                    let forwarding = Forwarding::begin(now, settings, to, until, drain.is_some(), out);
                    self.add_forwarding(id, forwarding);
                }
                None => warn!(
                    instance = %settings.name(),
                    "cannot forward TCP connections to {address}, because its MAC address is unknown: it lacks \
                     `drain_connections`, or is not on the link of {}",
                    settings.target().interface_name()
                ),
            }
        }
        after_vips
    }

    fn add_forwarding(&mut self, id: InstanceId, forwarding: Forwarding) {
        self.awaited_ends.insert(id, forwarding.cookie());
        self.forwardings.insert(id, forwarding);
    }

    /// Begins the drain of an instance that is about to remove its VIPs. `successor_timeout` is set if no other node
    /// has advertised yet. Returns the actions that must follow the removal.
    pub(crate) fn drain(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        successor_timeout: Option<Duration>,
        out: &mut Vec<DrainEffect>,
    ) -> Vec<DrainEffect> {
        let until = (now + settings.time()).min(self.stop_deadline.unwrap_or(Instant::MAX));
        if until <= now + RESET_MARGIN {
            return self.reset(&settings, out);
        }
        if !self.is_supported() {
            self.warn(&settings, DrainWarning::Unavailable, until);
            return Vec::new();
        }

        let seconds = until.since(now).as_secs_f64().round();
        info!(instance = %settings.name(), "draining TCP connections for at most {seconds} s");
        self.add_drain(now, Drain::begin(now, settings, until, successor_timeout, out));
        Vec::new()
    }

    /// Resets the connections of an instance that is about to remove its VIPs without a drain, which frees the clients
    /// that only wait for a reply. Returns the actions that must follow the removal.
    pub(crate) fn reset(&mut self, settings: &DrainSettings, out: &mut Vec<DrainEffect>) -> Vec<DrainEffect> {
        if self.is_supported() {
            out.push(settings.action(DrainAction::Reset(settings.target().clone())));
        }
        let mut after_removal = Vec::new();
        self.stop_forwarding(settings.id(), "this node has left MASTER", &mut after_removal);
        after_removal
    }

    /// Ends an instance's drain and forwarding, because it no longer has the keyword.
    pub(crate) fn cancel(&mut self, id: InstanceId, out: &mut Vec<DrainEffect>) {
        let why = "the configuration has changed";
        self.awaited_ends.remove(&id);
        self.stop_forwarding(id, why, out);
        self.end_drain(id, why, out);
    }

    /// Continues what a previous VRRP process was doing for an instance.
    pub(crate) fn resume(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        is_master: bool,
        saved: &[SavedDrain],
        out: &mut Vec<DrainEffect>,
    ) {
        // Only a master forwards, and only another instance drains.
        let fits = |saved: &&SavedDrain| saved.forwards_to.is_some() == is_master;
        let Some(saved) =
            saved.iter().filter(fits).find(|saved| settings.target().vips().contains(&saved.vip))
        else {
            return;
        };

        if let Some(mac) = saved.forwards_to {
            let (id, to) = (settings.id(), Predecessor { mac, address: None });
            self.add_forwarding(id, Forwarding::begin(now, settings, to, saved.until, false, out));
        } else {
            info!(instance = %settings.name(), "continuing the drain of the previous VRRP process");
            let mut drain = Drain::begin(now, settings, saved.until, None, out);
            drain.record_notified();
            self.add_drain(now, drain);
        }
    }

    /// Limits the present and future drains to the time for which a shutdown waits.
    pub(crate) fn begin_stop(&mut self, now: Instant) {
        self.limit_to(now, self.stop_deadline.unwrap_or(now + DrainScope::MAX_WAIT_AT_STOP));
    }

    fn limit_to(&mut self, now: Instant, stop_deadline: Instant) {
        self.stop_deadline = Some(stop_deadline);
        for drain in self.drains.values_mut() {
            drain.begin_stop(now, stop_deadline);
        }
    }

    fn add_drain(&mut self, now: Instant, mut drain: Drain) {
        if let Some(deadline) = self.stop_deadline {
            drain.begin_stop(now, deadline);
        }
        self.drains.insert(drain.settings().id(), drain);
        if !matches!(self.counting, Counting::RunningSince(_)) {
            self.counting = Counting::DueAt(now);
        }
    }

    /// Ends a drain, and resets the remaining connections. Even after a count of 0, a client with an outdated neighbor
    /// cache may have connected. `why` is for the log.
    fn end_drain(&mut self, id: InstanceId, why: &str, out: &mut Vec<DrainEffect>) {
        let Some(drain) = self.drains.remove(&id) else { return };
        info!(instance = %drain.settings().name(), "the drain has ended, because {why}");
        self.stop_forwarding(id, "this node has left MASTER", out);
        drain.end(true, out);
    }

    /// Ends a drain that would be useless or harmful, and leaves its connections as they would be without the keyword.
    fn give_up(&mut self, id: InstanceId, warning: DrainWarning, out: &mut Vec<DrainEffect>) {
        let Some(drain) = self.drains.remove(&id) else { return };
        self.warn(drain.settings(), warning, drain.until());
        if let Some(deadline) = drain.first_query_deadline() {
            self.unanswered.insert(id, deadline);
        }

        self.stop_forwarding(id, "this node has left MASTER", out);
        // The network may have dropped a client's last acknowledgement, for which it would otherwise have got a reset.
        let resets = drain.settings().has_reset_connections() || warning == DrainWarning::Unconfirmed;
        drain.end(resets, out);
    }

    fn warn(&mut self, settings: &DrainSettings, warning: DrainWarning, until: Instant) {
        warn!(instance = %settings.name(), "{warning}");
        self.warnings.insert(settings.id(), ShownWarning { warning, until });
    }

    fn stop_forwarding(&mut self, id: InstanceId, why: &str, out: &mut Vec<DrainEffect>) {
        if let Some(forwarding) = self.forwardings.remove(&id) {
            forwarding.end(why, out);
        }
    }
}

/// Adverts and signals.
impl Drains {
    /// Whether the adverts for an instance must be passed to [`Self::record_master`] and [`Self::record_resignation`].
    pub(crate) fn needs_adverts(&self, id: InstanceId) -> bool {
        self.drains.get(&id).is_some_and(Drain::needs_adverts)
    }

    /// Records the advert of another master, whose next one is due within `master_down_interval`.
    pub(crate) fn record_master(&mut self, now: Instant, id: InstanceId, master_down_interval: Duration) {
        if let Some(drain) = self.drains.get_mut(&id) {
            drain.record_master(now, master_down_interval);
        }
    }

    pub(crate) fn record_resignation(&mut self, now: Instant, id: InstanceId) {
        if let Some(drain) = self.drains.get_mut(&id) {
            drain.record_resignation(now);
        }
    }

    /// Whether the adverts from `address` need not be passed to [`Self::locate_master`].
    pub(crate) fn knows_master(&self, interface: IfIndex, address: IpAddr) -> bool {
        self.masters.is_known(interface, address)
    }

    /// Asks the sender of an advert for its MAC address, unless that is known.
    pub(crate) fn locate_master(
        &mut self,
        now: Instant,
        id: InstanceId,
        own: Endpoint,
        advert: HeardAdvert,
        out: &mut Vec<DrainEffect>,
    ) {
        if let Some(request) = self.masters.record_advert(now, own, advert) {
            out.push(DrainEffect::Perform(id, DrainAction::Signal(request)));
        }
    }

    /// Handles a signal for an instance, and answers it.
    pub(crate) fn receive(
        &mut self,
        now: Instant,
        id: InstanceId,
        own: Endpoint,
        is_master: bool,
        signal: Signal,
        out: &mut Vec<DrainEffect>,
    ) {
        match signal.kind {
            // A master may be about to yield. If it has taken the VIPs back instead, its connections still need the
            // forwarding until all clients have moved.
            SignalKind::Query { .. } if is_master => {}
            SignalKind::Query { .. } => {
                let action = match self.answer_query(now, id, signal, out) {
                    kind @ SignalKind::NotDraining => {
                        DrainAction::SignalAfterResets(own.answer(signal, kind))
                    }
                    kind => DrainAction::Signal(own.answer(signal, kind)),
                };
                out.push(DrainEffect::Perform(id, action));
            }
            SignalKind::CannotForward => {
                if self.drains.get(&id).is_none_or(|drain| drain.is_from_successor(signal)) {
                    self.give_up(id, DrainWarning::SuccessorCannotForward, out);
                    self.unanswered.remove(&id);
                }
            }
            SignalKind::Examining | SignalKind::Draining | SignalKind::NotDraining => {
                self.record_answer(now, id, signal, out)
            }
            SignalKind::AddressRequest => {
                let reply = own.answer(signal, SignalKind::AddressReply);
                out.push(DrainEffect::Perform(id, DrainAction::Signal(reply)));
            }
            SignalKind::AddressReply => self.masters.record_reply(own.interface(), signal),
        }
    }

    fn answer_query(
        &mut self,
        now: Instant,
        id: InstanceId,
        query: Signal,
        out: &mut Vec<DrainEffect>,
    ) -> SignalKind {
        self.unanswered.remove(&id);
        if let Some(drain) = self.drains.get_mut(&id) {
            drain.record_query(now, query);
            self.review(now, id, out);
        }
        self.drains.get(&id).map_or(SignalKind::NotDraining, Drain::answer)
    }

    fn record_answer(&mut self, now: Instant, id: InstanceId, answer: Signal, out: &mut Vec<DrainEffect>) {
        let is_awaited = self.awaited_ends.get(&id) == Some(&answer.cookie);
        if is_awaited && answer.kind == SignalKind::NotDraining {
            self.awaited_ends.remove(&id);
            self.stop_forwarding(id, "the previous master is not draining", out);
            // A network that learns addresses from IP packets has last seen the VIPs at the predecessor.
            out.push(DrainEffect::Announce(id));
        } else if let Some(forwarding) = self.forwardings.get_mut(&id) {
            if is_awaited {
                forwarding.confirm(now, answer, out);
            } else {
                forwarding.report_stray(answer);
            }
        }
    }

    /// Gives a drain up, or warns about it, if what is now known requires that.
    fn review(&mut self, now: Instant, id: InstanceId, out: &mut Vec<DrainEffect>) {
        let Some(drain) = self.drains.get(&id) else { return };
        let shown = self.warning(id);
        match drain.warning(now, self.support == KernelSupport::Full) {
            Some(warning) if !warning.is_partial() => self.give_up(id, warning, out),
            Some(warning) if shown.is_none() => self.warn(&drain.settings().clone(), warning, drain.until()),
            None if shown == Some(DrainWarning::NoLongerForwarded) && drain.is_queried(now) => {
                self.warnings.remove(&id);
            }
            Some(_) | None => {}
        }
    }
}

/// Results and timers.
impl Drains {
    /// Handles any event but [`DrainEvent::Signal`], whose instance the caller must find for [`Self::receive`].
    pub(crate) fn handle(&mut self, now: Instant, event: DrainEvent, out: &mut Vec<DrainEffect>) {
        match event {
            DrainEvent::Supported(support) => self.support = support,
            DrainEvent::Counted(counts) => self.record_counts(now, counts, out),
            DrainEvent::Forwarding { instance, until, needs_confirmation } => {
                if let Some(forwarding) =
                    self.forwardings.get_mut(&instance).filter(|one| one.until() == until)
                {
                    forwarding.record_rules(now, needs_confirmation);
                    forwarding.query_if_due(now, self.support == KernelSupport::Full, out);
                }
            }
            DrainEvent::NotForwarding { instance, until } => {
                if self.forwardings.get(&instance).is_some_and(|forwarding| forwarding.until() == until)
                    && let Some(forwarding) = self.forwardings.remove(&instance)
                {
                    forwarding.fail(out);
                }
            }
            DrainEvent::NotKept { instance, until } => {
                if self.drains.get(&instance).is_some_and(|drain| drain.until() == until) {
                    self.give_up(instance, DrainWarning::Rejected, out);
                }
            }
            DrainEvent::SuccessorLacksKeyword(vips) => {
                for id in self.draining_instances_with(&vips) {
                    self.give_up(id, DrainWarning::SuccessorLacksKeyword, out);
                }
            }
            DrainEvent::Abort => {
                self.limit_to(now, now);
                self.unanswered.clear();
                self.due(now, out);
            }
            DrainEvent::AdvertSender(sender) => self.masters.record_sender(sender),
            DrainEvent::Signal(..) => {}
        }
    }

    fn record_counts(&mut self, now: Instant, counts: Vec<ConnectionCount>, out: &mut Vec<DrainEffect>) {
        let Counting::RunningSince(started) = self.counting else { return };
        self.counting =
            Counting::DueAt(now + (now.since(started) * PAUSE_PER_COUNT).clamp(MIN_PAUSE, MAX_PAUSE));

        for count in counts {
            let id = count.instance;
            let Some(drain) = self.drains.get_mut(&id) else { continue };
            let is_complete = drain.record_count(started, count);
            self.review(now, id, out);
            if is_complete {
                self.end_drain(id, "no connection is left", out);
            }
        }
    }

    /// Returns when to call [`Self::due`]; `None` means never.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[
            if let Counting::DueAt(at) = self.counting { Some(at) } else { None },
            self.drains.values().map(|drain| drain.limit().at).min(),
            self.drains.values().filter_map(Drain::notify_at).min(),
            self.forwardings.values().map(Forwarding::deadline).min(),
            self.forwardings.keys().filter_map(|id| self.settled_at(*id)).min(),
            self.warnings.values().map(|shown| shown.until).min(),
            self.unanswered.values().copied().min(),
        ])
    }

    /// Runs the expired timers.
    pub(crate) fn due(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        self.end_expired_drains(now, out);
        self.end_expired_forwardings(now, out);
        for forwarding in self.forwardings.values_mut() {
            forwarding.query_if_due(now, self.support == KernelSupport::Full, out);
        }
        self.warnings.retain(|_, shown| now < shown.until);
        self.unanswered.retain(|_, until| now < *until);
        self.count_if_due(now, out);
        self.notify_if_due(now, out);
    }

    fn notify_if_due(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        for (id, drain) in &mut self.drains {
            if drain.notify_at().is_some_and(|at| at <= now) {
                drain.record_notified();
                out.push(DrainEffect::Notify(*id));
            }
        }
    }

    fn end_expired_drains(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        let mut expired = Vec::new();
        for (id, drain) in &self.drains {
            let limit = drain.limit();
            if limit.at <= now {
                expired.push((*id, limit.why));
            }
        }
        for (id, why) in expired {
            self.end_drain(id, why, out);
        }
    }

    fn end_expired_forwardings(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        let mut expired = Vec::new();
        for (id, forwarding) in &self.forwardings {
            if let Some(why) = forwarding.expiry(now) {
                expired.push((*id, why));
            } else if self.settled_at(*id).is_some_and(|at| at <= now) {
                expired.push((*id, "another node is MASTER"));
            }
        }
        for (id, why) in expired {
            self.stop_forwarding(id, why, out);
        }
    }

    fn count_if_due(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        if matches!(self.counting, Counting::DueAt(at) if at <= now) {
            if self.drains.is_empty() {
                self.counting = Counting::Idle;
            } else {
                self.counting = Counting::RunningSince(now);
                out.push(DrainEffect::Count(self.drains.values().map(Drain::count_target).collect()));
            }
        }
    }
}

/// Queries.
impl Drains {
    fn settled_at(&self, id: InstanceId) -> Option<Instant> {
        self.drains.get(&id)?.settled_at()
    }

    fn draining_instances_with(&self, vips: &[IpAddr]) -> Vec<InstanceId> {
        let mut ids = Vec::new();
        for (id, drain) in &self.drains {
            if drain.settings().target().vips().iter().any(|vip| vips.contains(vip)) {
                ids.push(*id);
            }
        }
        ids
    }

    pub(crate) fn draining_vips(&self) -> impl Iterator<Item = IpAddr> {
        self.drains.values().flat_map(|drain| drain.settings().target().vips()).copied()
    }

    /// Whether a shutdown must still wait.
    pub(crate) fn delays_stop(&self) -> bool {
        !self.drains.is_empty() || !self.unanswered.is_empty()
    }

    pub(crate) fn status(&self, id: InstanceId) -> Option<DrainStatus> {
        match self.drains.get(&id) {
            Some(drain) => Some(drain.status()),
            None => self.forwardings.get(&id).map(Forwarding::status),
        }
    }

    pub(crate) fn warning(&self, id: InstanceId) -> Option<DrainWarning> {
        self.warnings.get(&id).map(|shown| shown.warning)
    }
}
