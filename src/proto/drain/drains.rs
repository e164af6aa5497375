//! The state machine of all instances that are draining or forwarding.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::DrainScope;
use vrrpd_model::units::Instant;

use super::action::{ConnectionCount, DrainAction, DrainEffect, DrainEvent, InstanceEffect, KernelSupport};
use super::draining::{Drain, RESET_MARGIN, Succession};
use super::endpoint::Endpoint;
use super::forwardings::Forwardings;
use super::grace::{GRACE_PERIOD, Health};
use super::settings::DrainSettings;
use super::signal::{Signal, SignalKind};
use super::status::{DrainStatus, SavedDrain};
use super::warning::DrainWarning;
use crate::vrrp::{AdminState, Election, InstanceId, Predecessor};

/// For how long after an expected takeover its chains stay, because the rest of a sync group may be due later.
const PREPARATION_MARGIN: Duration = Duration::from_secs(1);
/// For how much longer a former master forwards than its successor should need to attract all clients. A busy successor
/// announces the VIPs late, and this node would reset the segments of that successor's connections.
const FORWARDING_MARGIN: Duration = Duration::from_secs(1);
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
    forwardings: Forwardings,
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

    /// Handles an instance that has become MASTER. Without a `predecessor`, an earlier forwarding continues. Returns the
    /// actions that must follow the addition of the VIPs.
    pub(crate) fn take_over(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        predecessor: Option<Predecessor>,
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

        if let Some(predecessor) = predecessor {
            self.forwardings.take_over(now, settings, predecessor, drain.is_some(), out);
        } else if drain.is_some_and(|drain| drain.may_have_interim_master(now)) {
            // The adverts of an interim master may be missing, as when a link has only just come up.
            self.forwardings.suspect_rival(now, settings, None, out);
        }
        after_vips
    }

    /// Begins the drain of an instance that is about to remove its VIPs. Returns the actions that must follow the removal.
    pub(crate) fn drain(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        succession: Succession,
        out: &mut Vec<DrainEffect>,
    ) -> Vec<DrainEffect> {
        let until = (now + settings.time()).min(self.stop_deadline.unwrap_or(Instant::MAX));
        let has_failed = matches!(succession, Succession::AfterFailure { .. });
        if until <= now + RESET_MARGIN || (has_failed && !self.is_supported()) {
            return self.reset(&settings, out);
        }
        if !self.is_supported() {
            self.warn(&settings, DrainWarning::Unavailable, until);
            return Vec::new();
        }

        let (name, seconds) = (settings.name(), until.since(now).as_secs_f64().round());
        if let Succession::AfterFailure { health: Health::Failing, .. } = succession {
            let grace = GRACE_PERIOD.as_secs();
            info!(instance = %name, "keeping the TCP connections for {grace} s, in case this failure is a hiccup");
        } else {
            info!(instance = %name, "draining TCP connections for at most {seconds} s");
        }
        self.forwardings.renew(now, settings.id());
        self.add_drain(now, Drain::begin(now, settings, until, succession, out));
        Vec::new()
    }

    /// Resets the connections of an instance that is about to remove its VIPs without a drain, which frees the clients
    /// that only wait for a reply. Returns the actions that must follow the removal.
    pub(crate) fn reset(&mut self, settings: &DrainSettings, out: &mut Vec<DrainEffect>) -> Vec<DrainEffect> {
        if self.is_supported() {
            out.push(settings.action(DrainAction::Reset(settings.target().clone())));
        }
        let mut after_removal = Vec::new();
        self.forwardings.stop(settings.id(), "this node has left MASTER", &mut after_removal);
        after_removal
    }

    /// Ends an instance's drain and forwarding, because it no longer has the keyword.
    pub(crate) fn cancel(&mut self, id: InstanceId, out: &mut Vec<DrainEffect>) {
        let why = "the configuration has changed";
        self.forwardings.remove(id, why, out);
        self.end_drain(id, why, out);
    }

    /// Continues what a previous VRRP process was doing for an instance.
    pub(crate) fn resume(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        election: &Election,
        saved: &[SavedDrain],
        out: &mut Vec<DrainEffect>,
    ) {
        // A master resumes a saved forwarding, and any other state a saved drain.
        let fits = |saved: &&SavedDrain| saved.forwards_to.is_some() == election.is_master();
        let Some(saved) =
            saved.iter().filter(fits).find(|saved| settings.target().vips().contains(&saved.vip))
        else {
            return;
        };

        if let Some(mac) = saved.forwards_to {
            self.forwardings.resume(now, settings, mac, saved.until, out);
        } else {
            info!(instance = %settings.name(), "continuing the drain of the previous VRRP process");
            let is_commanded = election.conditions().admin_state != AdminState::Ordinary;
            self.add_drain(now, Drain::resume(now, settings, saved.until, is_commanded, out));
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
        self.forwardings.stop(id, "this node has left MASTER", out);
        drain.end(true, out);
    }

    /// Ends a drain that would be useless or harmful. In a planned move, its connections are left as they would be without
    /// the keyword.
    fn give_up(&mut self, id: InstanceId, warning: DrainWarning, out: &mut Vec<DrainEffect>) {
        let Some(drain) = self.drains.remove(&id) else { return };
        self.warn(drain.settings(), warning, drain.until());
        if let Some(deadline) = drain.first_query_deadline() {
            self.unanswered.insert(id, deadline);
        }

        self.forwardings.stop(id, "this node has left MASTER", out);
        // The network may have dropped a client's last acknowledgement, for which it would otherwise have got a reset.
        let is_unconfirmed = warning == DrainWarning::Unconfirmed;
        let resets = drain.settings().has_reset_connections() || drain.depends_on_health() || is_unconfirmed;
        drain.end(resets, out);
    }

    fn warn(&mut self, settings: &DrainSettings, warning: DrainWarning, until: Instant) {
        warn!(instance = %settings.name(), "{warning}");
        self.warnings.insert(settings.id(), ShownWarning { warning, until });
    }

    /// Returns the instances whose health must be passed to [`Self::record_health`].
    pub(crate) fn depending_on_health(&self) -> impl Iterator<Item = InstanceId> {
        self.drains.iter().filter(|(_, drain)| drain.depends_on_health()).map(|(id, _)| *id)
    }

    pub(crate) fn record_health(
        &mut self,
        now: Instant,
        id: InstanceId,
        health: Health,
        out: &mut Vec<DrainEffect>,
    ) {
        if let Some(drain) = self.drains.get_mut(&id) {
            drain.record_health(now, health, out);
        }
    }

    pub(crate) fn forwardings(&self) -> &Forwardings {
        &self.forwardings
    }

    pub(crate) fn forwardings_mut(&mut self) -> &mut Forwardings {
        &mut self.forwardings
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
            SignalKind::Query { .. } if is_master => {
                if self.forwardings.status(id).is_none() {
                    let answer = own.answer(signal, SignalKind::AdvertMissing);
                    out.push(DrainEffect::Perform(id, DrainAction::Signal(answer)));
                }
            }
            SignalKind::AdvertMissing => {
                let is_unqueried = self.drains.get(&id).is_some_and(|drain| !drain.is_queried(now));
                if is_unqueried && self.forwardings.is_awaited(id, signal) {
                    out.push(DrainEffect::Instance(id, InstanceEffect::RepeatPartingAdvert));
                }
            }
            SignalKind::Inquiry => {
                if let Some(drain) = self.drains.get(&id) {
                    out.push(DrainEffect::Perform(
                        id,
                        DrainAction::Signal(own.answer(signal, drain.answer())),
                    ));
                }
            }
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
                self.forwardings.record_answer(now, id, signal, out)
            }
            SignalKind::AddressRequest => {
                let reply = own.answer(signal, SignalKind::AddressReply);
                out.push(DrainEffect::Perform(id, DrainAction::Signal(reply)));
            }
            SignalKind::AddressReply => {
                self.forwardings.record_address_reply(now, own.interface(), signal, out)
            }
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
    /// Handles any event but [`DrainEvent::Signal`] and [`DrainEvent::AdvertsUnsent`], which need their instances.
    pub(crate) fn handle(&mut self, now: Instant, event: DrainEvent, out: &mut Vec<DrainEffect>) {
        match event {
            DrainEvent::Supported(support) => self.support = support,
            DrainEvent::Counted(counts) => self.record_counts(now, counts, out),
            DrainEvent::Forwarding { instance, until, needs_confirmation } => {
                let has_egress_hook = self.support == KernelSupport::Full;
                self.forwardings.record_rules(now, instance, until, needs_confirmation, has_egress_hook, out);
            }
            DrainEvent::NotForwarding { instance, until } => {
                self.forwardings.record_failure(instance, until, out)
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
            DrainEvent::AdvertSender(sender) => self.forwardings.record_sender(now, sender, out),
            DrainEvent::Signal(..) | DrainEvent::AdvertsUnsent(_) => {}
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
            self.forwardings.deadline(),
            self.forwardings.instances().filter_map(|id| self.end_of_forwarding(id)).min(),
            self.warnings.values().map(|shown| shown.until).min(),
            self.unanswered.values().copied().min(),
        ])
    }

    /// Runs the expired timers.
    pub(crate) fn due(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        self.end_expired_drains(now, out);
        self.stop_forwarding_of_backups(now, out);
        self.forwardings.due(now, self.support == KernelSupport::Full, out);
        self.warnings.retain(|_, shown| now < shown.until);
        self.unanswered.retain(|_, until| now < *until);
        self.count_if_due(now, out);
        self.notify_if_due(now, out);
    }

    fn notify_if_due(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        for (id, drain) in &mut self.drains {
            if drain.notify_at().is_some_and(|at| at <= now) {
                drain.record_notified();
                out.push(DrainEffect::Instance(*id, InstanceEffect::Notify));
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

    fn stop_forwarding_of_backups(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        let mut settled: Vec<InstanceId> = self.forwardings.instances().collect();
        settled.retain(|id| self.end_of_forwarding(*id).is_some_and(|at| at <= now));
        for id in settled {
            self.forwardings.stop(id, "another node is MASTER", out);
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
    /// Returns when an instance that has left MASTER stops forwarding.
    fn end_of_forwarding(&self, id: InstanceId) -> Option<Instant> {
        Some(self.drains.get(&id)?.settled_at()? + FORWARDING_MARGIN)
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

    /// Whether the instance drains, or has rules.
    pub(crate) fn involves(&self, id: InstanceId) -> bool {
        self.drains.contains_key(&id) || self.forwardings.contains(id)
    }

    pub(crate) fn status(&self, id: InstanceId) -> Option<DrainStatus> {
        match self.drains.get(&id) {
            Some(drain) => Some(drain.status()),
            None => self.forwardings.status(id),
        }
    }

    pub(crate) fn warning(&self, id: InstanceId) -> Option<DrainWarning> {
        self.warnings.get(&id).map(|shown| shown.warning)
    }
}
