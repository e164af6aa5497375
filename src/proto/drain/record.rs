//! Everything that `drain_connections` knows about one instance.

use std::time::Duration;

use tracing::info;
use vrrpd_model::units::Instant;

use super::action::{DrainAction, DrainEffect, ForwardStart, InstanceEffect};
use super::context::NodeContext;
use super::departure::{Departure, DrainStart};
use super::drain::{Drain, RESET_MARGIN};
use super::endpoint::Endpoint;
use super::health::Health;
use super::new_master::{self, NewMaster};
use super::notice::Notice;
use super::old_master::{self, OldMaster};
use super::settings::DrainSettings;
use super::signal::{Signal, SignalKind};
use super::status::{DrainProgress, DrainStatus, NoticeProgress};
use super::suspected_hiccup::{SuspectedHiccup, Verdict};
use super::timing::FORWARDING_MARGIN;
use super::warning::DrainWarning;
use crate::vrrp::{InstanceId, Predecessor};

const LEFT_MASTER: &str = "this node has left MASTER";

/// One instance as an old master and as a new one. It is both for a moment after it has left MASTER, because clients
/// send it the segments of its own predecessor until they have moved to its successor.
#[derive(Debug)]
pub(super) struct DrainRecord {
    id: InstanceId,
    old_master: OldMaster,
    new_master: NewMaster,
    /// The `notify_drain` script, until it has run.
    notice: Option<Notice>,
    /// The failure that has made the instance leave MASTER, while it may be a hiccup.
    failure: Option<SuspectedHiccup>,
    /// Whether a reload has lowered the priority of this master, so that its preemption counts as a command.
    is_demoted: bool,
    /// What the host has last been told to store for the next VRRP process.
    saved: Option<DrainProgress>,
}

/// Changes of the VRRP state.
impl DrainRecord {
    pub(super) fn new(id: InstanceId) -> Self {
        Self {
            id,
            old_master: OldMaster::default(),
            new_master: NewMaster::default(),
            notice: None,
            failure: None,
            is_demoted: false,
            saved: None,
        }
    }

    /// Handles a takeover. Without a `predecessor`, an earlier forwarding continues. Returns the effects that must follow
    /// the addition of the VIPs.
    pub(super) fn take_over(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        predecessor: Option<Predecessor>,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) -> Vec<DrainEffect> {
        if let Some(notice) = self.notice.take() {
            notice.cancel();
        }

        // The connections of a drain continue. They need its routes until the VIPs are back.
        let mut after_vips = Vec::new();
        let drain = self.old_master.take_over();
        if let Some(drain) = &drain {
            drain.release(&mut after_vips);
        }
        self.save_progress(&mut after_vips);

        if let Some(predecessor) = predecessor {
            let start = match &drain {
                Some(drain) if drain.follows_failure() => ForwardStart::Return,
                Some(_) => ForwardStart::TakeoverInDrain,
                None => ForwardStart::Takeover,
            };
            let input = new_master::Input::TookOver { settings, predecessor, start };
            self.new_master.handle(now, input, node, out);
        } else if drain.is_some_and(|drain| drain.may_have_interim_master(now)) {
            // The adverts of an interim master may be missing, as when a link has only just come up.
            let input = new_master::Input::RivalSuspected { settings, unheard_since: None };
            self.new_master.handle(now, input, node, out);
        }
        after_vips
    }

    /// Drains or resets the connections of an instance that is about to remove its VIPs. `probed` has the instances whose
    /// client probes `notify_drain` waits for. Returns the effects that must follow the removal.
    pub(super) fn leave(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        departure: Departure,
        probed: Vec<InstanceId>,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) -> Vec<DrainEffect> {
        let is_demoted = std::mem::take(&mut self.is_demoted);
        let limit = (now + settings.time()).min(node.stop_deadline.unwrap_or(Instant::MAX));
        let start = match departure {
            Departure::Reset => None,
            Departure::Drain(_) if limit <= now + RESET_MARGIN => None,
            Departure::Drain(DrainStart::Failed { .. }) if !node.is_supported() => None,
            Departure::Drain(DrainStart::Preempted(successor)) if is_demoted => {
                Some(DrainStart::Commanded(successor))
            }
            Departure::Drain(start) => Some(start),
        };
        let Some(start) = start else { return self.reset(now, &settings, node, out) };

        if !node.is_supported() {
            self.old_master.warn(&settings, DrainWarning::Unavailable, limit);
            return Vec::new();
        }

        let until = if let DrainStart::Commanded(_) = start { limit } else { now + settings.lease() };
        log_drain(&settings, start, limit.since(now));
        self.new_master.handle(now, new_master::Input::BeganDraining, node, out);
        let drain = Drain::begin(now, settings, node.new_request(), until, start, out);
        let notice = Notice::new(&drain, probed);
        self.add_drain(now, drain, Some(notice), node, out);
        Vec::new()
    }

    /// Resets the connections without a drain, which frees the clients that only wait for a reply.
    fn reset(
        &mut self,
        now: Instant,
        settings: &DrainSettings,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) -> Vec<DrainEffect> {
        if node.is_supported() {
            out.push(settings.action(DrainAction::Reset(settings.target().clone())));
        }

        // Until the VIPs are gone, this node would reset the segments that it forwards.
        let mut after_removal = Vec::new();
        self.new_master.handle(now, new_master::Input::Stop(LEFT_MASTER), node, &mut after_removal);
        after_removal
    }

    /// Continues a drain, with its pending `notify_drain`.
    pub(super) fn add_drain(
        &mut self,
        now: Instant,
        drain: Drain,
        notice: Option<Notice>,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) {
        self.old_master.begin(drain);
        self.notice = notice;
        if let Some(until) = node.stop_deadline {
            self.begin_stop(now, until, node, out);
        }
        self.save_progress(out);
    }

    /// Limits a drain to its own time, and to that for which the shutdown waits.
    pub(super) fn begin_stop(
        &mut self,
        now: Instant,
        until: Instant,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) {
        let Some(time) = self.drain().map(|drain| drain.settings().time()) else { return };
        self.start_limit(now, time, node, out);
        self.advance_old_master(now, old_master::Input::Shutdown(until), node, out);
    }

    /// Gives a drain without a time limit one, and runs `notify_drain` again so that the service can close its
    /// connections. Returns whether there was such a drain.
    pub(super) fn start_limit(
        &mut self,
        now: Instant,
        time: Duration,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) -> bool {
        let Some(drain) = self.old_master.drain().filter(|drain| !drain.has_time_limit()) else {
            return false;
        };
        // A wait for a client probe could outlast the limit.
        if self.notice.as_ref().is_none_or(Notice::awaits_probe) {
            self.notice = Some(Notice::new(drain, Vec::new()));
            out.push(DrainEffect::Instance(self.id, InstanceEffect::RearmGroupScript));
        }

        self.advance_old_master(now, old_master::Input::Command(time), node, out);
        self.save_progress(out);
        true
    }

    pub(super) fn record_demotion(&mut self) {
        self.is_demoted = true;
    }

    /// Ends the drain and the forwarding, because the instance no longer has the keyword.
    pub(super) fn cancel(&mut self, now: Instant, node: &mut NodeContext, out: &mut Vec<DrainEffect>) {
        self.new_master.handle(now, new_master::Input::Stop("the configuration has changed"), node, out);
        self.new_master = NewMaster::default();
        self.advance_old_master(now, old_master::Input::Reconfigured, node, out);
    }

    pub(super) fn watch_failure(&mut self, failure: SuspectedHiccup) {
        self.failure = Some(failure);
    }
}

/// Other inputs.
impl DrainRecord {
    pub(super) fn new_master(&self) -> &NewMaster {
        &self.new_master
    }

    pub(super) fn new_master_mut(&mut self) -> &mut NewMaster {
        &mut self.new_master
    }

    pub(super) fn advance_old_master(
        &mut self,
        now: Instant,
        input: old_master::Input,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) {
        let Some(ended) = self.old_master.handle(now, input, node, out) else { return };

        self.new_master.handle(now, new_master::Input::Stop(LEFT_MASTER), node, out);
        ended.finish(out);

        // A script that only waits for a client probe still runs.
        self.notice.take_if(|notice| !notice.awaits_probe());
        self.save_progress(out);
    }

    pub(super) fn record_health(
        &mut self,
        now: Instant,
        health: Health,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) {
        self.advance_old_master(now, old_master::Input::Health(health), node, out);
        self.new_master.record_health(health);

        match self.failure.take().map(|failure| failure.judge(now, health)) {
            Some(Verdict::Open(failure)) => self.failure = Some(failure),
            Some(Verdict::Hiccup(hiccup)) => out.push(DrainEffect::Record(self.id, hiccup)),
            Some(Verdict::Outage) | None => {}
        }
    }

    /// Handles a signal about a drain, and answers it. `own` has the addresses for the answer.
    pub(super) fn receive(
        &mut self,
        now: Instant,
        own: Endpoint,
        is_master: bool,
        signal: Signal,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) {
        let answer = match signal.kind {
            // The sender has missed this master's adverts. It is never told `NotDraining`: if this master yields, it will
            // drain, and if it stays, its connections need the sender's forwarding until all clients have returned.
            SignalKind::Query { .. } if is_master => {
                self.new_master.forwarding().is_none().then_some(SignalKind::AdvertMissing)
            }
            SignalKind::Query { .. } => {
                // The query may end the drain, so the answer is chosen afterwards.
                self.advance_old_master(now, old_master::Input::Query(signal), node, out);
                Some(self.drain().map_or(SignalKind::NotDraining, Drain::answer))
            }
            SignalKind::Inquiry => self.drain().map(Drain::answer),
            SignalKind::CannotForward => {
                self.advance_old_master(now, old_master::Input::CannotForward(signal), node, out);
                None
            }
            SignalKind::CheckFailing => {
                self.advance_old_master(now, old_master::Input::CheckFailing(signal), node, out);
                None
            }
            SignalKind::AdvertMissing => {
                self.new_master.record_missing_advert(now, signal);
                let is_unqueried = self.drain().is_some_and(|drain| !drain.is_queried(now));
                if is_unqueried && self.new_master.is_awaited(signal) {
                    out.push(DrainEffect::Instance(self.id, InstanceEffect::RepeatPartingAdvert));
                }
                None
            }
            SignalKind::Examining | SignalKind::Draining | SignalKind::NotDraining => {
                self.new_master.record_answer(now, self.id, signal, node, out);
                None
            }
            SignalKind::AddressRequest | SignalKind::AddressReply => None,
        };

        let action = match answer {
            None => return,
            Some(kind @ SignalKind::NotDraining) => DrainAction::SignalAfterResets(own.answer(signal, kind)),
            Some(kind) => DrainAction::Signal(own.answer(signal, kind)),
        };
        out.push(DrainEffect::Perform(self.id, action));
    }

    /// Runs the expired timers of the rules.
    pub(super) fn run_forwarding_timers(
        &mut self,
        now: Instant,
        node: &mut NodeContext,
        out: &mut Vec<DrainEffect>,
    ) {
        let input = if self.end_of_forwarding().is_some_and(|at| at <= now) {
            new_master::Input::Stop("another node is MASTER")
        } else {
            new_master::Input::Timer
        };
        self.new_master.handle(now, input, node, out);
    }

    /// Runs `notify_drain` if it need not wait any longer.
    pub(super) fn advance_notice(&mut self, now: Instant, node: &NodeContext, out: &mut Vec<DrainEffect>) {
        let Some(notice) = &mut self.notice else { return };
        if notice.advance(now, self.old_master.drain(), node) {
            self.notice = None;
            out.push(DrainEffect::Instance(self.id, InstanceEffect::Notify));
        }
        self.save_progress(out);
    }

    fn save_progress(&mut self, out: &mut Vec<DrainEffect>) {
        let progress = self.progress();
        if std::mem::replace(&mut self.saved, progress) != progress {
            out.push(DrainEffect::Save(self.id, progress));
        }
    }
}

/// Accessors.
impl DrainRecord {
    pub(super) fn drain(&self) -> Option<&Drain> {
        self.old_master.drain()
    }

    /// Returns what the next VRRP process needs to continue the drain, beyond what the kernel has.
    pub(super) fn progress(&self) -> Option<DrainProgress> {
        let notice = self.notice.as_ref().map_or(NoticeProgress::Done, Notice::progress);
        Some(DrainProgress { kind: self.drain()?.kind(), notice })
    }

    /// Returns when an instance that has left MASTER stops forwarding.
    fn end_of_forwarding(&self) -> Option<Instant> {
        if !self.new_master.is_active() {
            return None;
        }
        Some(self.drain()?.settled_at()? + FORWARDING_MARGIN)
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[
            self.old_master.deadline(),
            self.new_master.deadline(),
            self.end_of_forwarding(),
            self.notice.as_ref().and_then(|notice| notice.deadline(self.drain())),
        ])
    }

    /// Whether [`Self::record_health`] has any effect.
    pub(super) fn depends_on_health(&self) -> bool {
        self.failure.is_some()
            || self.drain().is_some_and(Drain::depends_on_health)
            || self.new_master.forwarding().is_some()
    }

    /// Whether it has an effect even if the instance is healthy.
    pub(super) fn awaits_recovery(&self) -> bool {
        self.failure.is_some()
            || self.drain().is_some_and(Drain::is_failing)
            || self.new_master.has_failing_check()
    }

    pub(super) fn awaits_probe(&self) -> bool {
        self.notice.as_ref().is_some_and(Notice::awaits_probe)
    }

    pub(super) fn needs_probes(&self) -> bool {
        self.notice.as_ref().is_some_and(Notice::needs_probes)
    }

    pub(super) fn delays_stop(&self) -> bool {
        self.old_master.delays_stop()
    }

    /// Whether nothing happens to the record until its instance gets a new input.
    pub(super) fn is_dormant(&self) -> bool {
        self.deadline().is_none() && self.notice.is_none() && self.failure.is_none()
    }

    pub(super) fn status(&self) -> Option<DrainStatus> {
        match self.drain() {
            Some(drain) => Some(drain.status()),
            None => Some(self.new_master.forwarding()?.status()),
        }
    }

    pub(super) fn warning(&self) -> Option<DrainWarning> {
        self.old_master.warning()
    }
}

fn log_drain(settings: &DrainSettings, start: DrainStart, limit: Duration) {
    let name = settings.name();
    match start {
        DrainStart::Commanded(_) => {
            info!(instance = %name, "draining TCP connections for at most {} s", limit.as_secs_f64().round());
        }
        DrainStart::Failed { health: Health::Failing(..), .. } => {
            info!(instance = %name, "keeping the TCP connections, in case this failure is a hiccup");
        }
        DrainStart::Preempted(_) | DrainStart::Failed { .. } => {
            info!(instance = %name, "draining TCP connections until they close");
        }
    }
}
