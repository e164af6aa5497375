//! The election of one virtual router: the state machine of RFC 9568 §6.4, followed by the extensions of keepalived and
//! vrrpd. It takes validated adverts, and requests everything outside the election as an [`Effect`].

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::{debug, info, warn};
use vrrpd_model::config::{InitialState, Preemption, Transport, VrrpInstance};
use vrrpd_model::units::{AdvertInterval, Instant, Priority, WirePriority};

use super::advert_timer::{AdvertTimer, Term};
use super::advert_watch::{AdvertStatus, AdvertWatch, WatchRules};
use super::backup::{Backup, Response};
use super::backup_timer::BackupTimer;
use super::conditions::{InstanceConditions, Path, ReleasePath};
use super::contest::Contest;
use super::effect::Effect;
use super::handover::{ADVERTS_PER_RESIGNATION, Handover, Successor};
use super::known_master::KnownMaster;
use super::leave::{Farewell, LeaveCause, Left, NextState, Winner};
use super::log_limiter::PacketMessage;
use super::other_masters::{OtherMaster, OtherMasterTable};
use super::phase::{LeaseStatus, Phase};
use super::reason::Reason;
use super::stall_detector::{Pause, StallDetector, listening_time};
use super::state::{AdminState, Peer, State, StepDown};
use super::switchover_role::SwitchoverRole;
use super::takeover_cause::TakeoverCause;
use super::timing::{ANSWER_GAP, arrival_time, release_answer_gap};
use super::transition::{TakeoverKind, Transition, WithholdCause};
use super::wait::Wait;
use crate::packet::{Datagram, ReceivedAdvert};

/// Performs the effects of an election immediately, so that each sees the state in which it was requested.
pub trait EffectSink {
    fn apply(&mut self, election: &Election, effect: Effect<'_>);

    /// Returns whether the rate limit admits a log message about a received advert.
    fn may_log(&mut self, message: PacketMessage) -> bool;

    /// Records an advert from a second master. Returns since when there has been one, once that is certain.
    fn record_second_master(
        &mut self,
        election: &Election,
        peer: Peer,
        interval: AdvertInterval,
    ) -> Option<Instant>;
}

/// The state and timers of one virtual router's election.
#[derive(Debug)]
pub struct Election {
    settings: Arc<VrrpInstance>,
    name: Arc<str>,
    conditions: InstanceConditions,
    phase: Phase,
    last_transition: Transition,
    /// How the instance has left MASTER, until it is MASTER again. A further transition may follow in the same event.
    left: Option<Left>,
    master: KnownMaster,
    stalls: StallDetector,
    /// End of `vrrp_startup_delay`.
    quiet_until: Instant,
    /// Whether the instance has left INIT before, in this or a previous VRRP process.
    has_run: bool,
    /// Whether the instance is in a sync group, which decides when it may become MASTER.
    grouped: bool,
    /// Whether the VIPs are withheld even in MASTER, because services must start first.
    is_withheld: bool,
    /// Empty unless the instance has services.
    other_masters: OtherMasterTable,
    /// Whether the instance needs an etcd lease to be MASTER and, if so, whether it holds one.
    lease: LeaseStatus,
    switchover_role: SwitchoverRole,
    /// The adverts since the shutdown, which a drain can prolong.
    after_stop: Option<AdvertWatch>,
}

/// The events that occur in every state.
impl Election {
    pub(super) fn new(settings: Arc<VrrpInstance>, quiet_until: Instant) -> Self {
        Self {
            name: settings.name.as_str().into(),
            conditions: InstanceConditions::without_source(settings.priority),
            phase: Phase::Init,
            last_transition: Transition::Started,
            left: None,
            master: KnownMaster::none(settings.advert_interval),
            stalls: StallDetector::default(),
            quiet_until,
            has_run: false,
            grouped: false,
            is_withheld: false,
            other_masters: OtherMasterTable::default(),
            lease: LeaseStatus::default(),
            switchover_role: SwitchoverRole::Idle,
            after_stop: None,
            settings,
        }
    }

    /// Returns when to call [`Self::due`]; `None` means never.
    pub(super) fn deadline(&self) -> Option<Instant> {
        match &self.phase {
            Phase::Init | Phase::Fault(_) => None,
            Phase::Backup(_) => self.backup().deadline(),
            Phase::Master(timer) => Some(timer.deadline()),
            Phase::Leaving(handover) => Some(handover.deadline()),
        }
    }

    /// Runs the timers that have expired. Calling it before the deadline does nothing.
    pub(super) fn due(&mut self, now: Instant, out: &mut dyn EffectSink) {
        match self.phase {
            Phase::Init | Phase::Fault(_) => {}
            Phase::Backup(mut timer) if self.backup().preempted_master().is_some() => {
                timer.expire_lower_master(now);
                self.phase = Phase::Backup(timer);
            }
            Phase::Backup(_) if !self.backup().is_due_to_claim(now) => self.expire_master(now),
            Phase::Backup(_) => self.claim(now, out),
            Phase::Master(_) => {
                self.detect_stall(now);
                self.advertise_if_due(now, out);
            }
            Phase::Leaving(handover) if now < handover.deadline() => {}
            Phase::Leaving(handover) if handover.is_overlapping() => {
                self.step_down(now, StepDown::Silent, out)
            }
            Phase::Leaving(_) => {
                info!(instance = %self.name, "no other node took over; staying in MASTER STATE");
                self.resume_advertising(now, out);
            }
        }
    }

    /// Handles a valid advert. Returns whether [`Self::receive_repeated`] applies to its repetitions.
    pub(super) fn receive(
        &mut self,
        now: Instant,
        datagram: &Datagram<'_>,
        advert: &ReceivedAdvert<'_>,
        out: &mut dyn EffectSink,
    ) -> bool {
        self.give_up_if_stalled(now, out);
        self.detect_stall(now);
        if self.conditions.has_services {
            self.other_masters.record(now, datagram, advert);
        }

        match self.phase {
            Phase::Init => {
                self.after_stop = Some(self.watch_rules().watch_sender(now, datagram.source, advert))
            }
            Phase::Fault(_) => {
                self.phase = Phase::Fault(self.watch_rules().watch_sender(now, datagram.source, advert))
            }
            Phase::Backup(_) => return self.receive_in_backup(now, datagram, advert, out),
            Phase::Master(_) if self.is_listening() => {
                self.receive_in_stall(now, datagram.source, advert, out)
            }
            Phase::Master(_) => self.receive_in_master(now, datagram.source, advert, out),
            Phase::Leaving(handover) => self.receive_in_handover(handover, now, datagram.source, advert),
        }
        false
    }

    /// The Shutdown event. A master sends priority 0 first (§6.4.3), unless it has already begun a handover.
    pub(super) fn shut_down(&mut self, now: Instant, out: &mut dyn EffectSink) {
        if let Some(handover) = self.handover() {
            if !handover.is_overlapping() {
                warn!(instance = %self.name, "no other node has taken over yet; removing the VIPs");
            }
            self.send_last_advert(handover, now, out);
        }

        if self.is_master() {
            self.leave(now, LeaveCause::Shutdown, out);
        } else {
            self.enter_init(now, Transition::Stopped);
        }
    }

    fn enter_init(&mut self, now: Instant, transition: Transition) {
        if let Some(Successor { peer, interval }) = self.handover().and_then(Handover::successor) {
            self.after_stop = Some(self.watch_rules().watch(Some(peer), now, interval));
        }
        self.master.forget();
        self.has_run |= self.phase != Phase::Init;
        self.phase = Phase::Init;
        self.last_transition = transition;
    }
}

/// Initialize (§6.4.1).
impl Election {
    /// Leaves INIT (RFC 9568 §6.4.1). An address owner becomes MASTER at once, unless it has `state BACKUP`
    /// or had yielded before a restart of the VRRP process. All other instances enter BACKUP.
    fn leave_init(&mut self, now: Instant, out: &mut dyn EffectSink) {
        let is_owner = self.settings.priority.is_owner();
        let is_ordinary = self.conditions.admin_state == AdminState::Ordinary && self.may_claim();
        let starts_as_master = is_owner && is_ordinary && self.settings.initial_state == InitialState::Master;

        if self.has_run || !starts_as_master {
            self.enter_backup(now, Wait::MasterDown, Transition::Started, out);
        } else if self.is_quiet(now) {
            self.phase = Phase::Backup(BackupTimer::start(self.quiet_until, Wait::OwnInterval));
        } else if self.grouped {
            self.enter_backup(now, Wait::OwnInterval, Transition::Started, out);
        } else {
            self.become_master(now, out);
        }
    }
}

/// Backup (§6.4.2).
impl Election {
    fn enter_backup(&mut self, now: Instant, wait: Wait, transition: Transition, out: &mut dyn EffectSink) {
        self.last_transition = transition;
        let is_initial = self.phase == Phase::Init;
        self.phase = Phase::Backup(BackupTimer::start(now.max(self.quiet_until), wait));
        info!(instance = %self.name, "Entering BACKUP STATE{}", if is_initial { " (init)" } else { "" });
        out.apply(self, Effect::Entered(State::Backup));
    }

    /// Returns the decisions of the instance as a backup.
    #[inline]
    pub fn backup(&self) -> Backup<'_> {
        let Self { settings, conditions, phase, master, lease, is_withheld, switchover_role, .. } = self;
        Backup::new(
            settings,
            conditions,
            phase.backup_timer(),
            master,
            *lease,
            *is_withheld,
            *switchover_role,
        )
    }

    /// Handles an advert in BACKUP. Returns whether the sender is accepted as master for as long as it
    /// repeats this advert.
    fn receive_in_backup(
        &mut self,
        now: Instant,
        datagram: &Datagram<'_>,
        advert: &ReceivedAdvert<'_>,
        out: &mut dyn EffectSink,
    ) -> bool {
        let Phase::Backup(mut timer) = self.phase else { return false };
        let from = datagram.source;
        let arrived = arrival_time(now, datagram.waited, advert.interval);

        let WirePriority::Is(priority) = advert.priority else {
            debug!(instance = %self.name, %from, "Backup received priority 0 advertisement");
            timer.record_resignation(from, arrived, self.backup().waits_for_lease());
            self.phase = Phase::Backup(timer);
            return false;
        };

        let peer = Peer { address: from, priority };
        let response = self.backup().respond_to(now, peer);
        match response {
            Response::Follow => self.follow_master(peer, advert.interval, arrived, None, out),
            Response::FollowUntil(end) => self.follow_master(peer, advert.interval, arrived, Some(end), out),
            Response::Preempt => self.discard_lower_master(peer, advert.interval, arrived, out),
        }
        response == Response::Follow
    }

    fn follow_master(
        &mut self,
        peer: Peer,
        interval: AdvertInterval,
        arrived: Instant,
        preempt_at: Option<Instant>,
        out: &mut dyn EffectSink,
    ) {
        let Peer { address: from, priority } = peer;
        if self.master.current().is_none_or(|master| master.address != from) {
            out.apply(self, Effect::MasterChanged);
            debug!(instance = %self.name, %priority, "master set to {from}");
        }

        self.master.accept(peer, interval);
        self.master.record_advert(from, arrived);
        if let Some(timer) = self.phase.backup_timer_mut() {
            timer.follow_master(arrived, preempt_at);
        }
    }

    fn discard_lower_master(
        &mut self,
        peer: Peer,
        interval: AdvertInterval,
        arrived: Instant,
        out: &mut dyn EffectSink,
    ) {
        let (timeout, awaits_lease) =
            (self.backup().waits().master_down(interval), self.backup().waits_for_lease());
        self.master.record_advert(peer.address, arrived);
        if let Some(timer) = self.phase.backup_timer_mut() {
            timer.record_lower_master(peer, arrived, interval, timeout, awaits_lease);
        }

        if out.may_log(PacketMessage::Discarded) {
            let Peer { address: from, priority } = peer;
            info!(instance = %self.name, "received lower priority ({priority}) advert from {from} - discarding");
        }
    }

    /// Restarts a backup's timer for a repetition of the last advert.
    #[inline]
    pub(super) fn receive_repeated(&mut self, now: Instant, datagram: &Datagram<'_>) {
        let arrived = arrival_time(now, datagram.waited, self.master.interval());
        self.master.record_advert(datagram.source, arrived);
        if let Some(timer) = self.phase.backup_timer_mut() {
            timer.follow_master(arrived, None);
        }
    }

    /// Becomes MASTER, unless the instance is not in BACKUP, may not be MASTER, or lacks its lease.
    pub fn claim(&mut self, now: Instant, out: &mut dyn EffectSink) {
        if self.may_claim() && matches!(self.phase, Phase::Backup(_)) {
            debug!(instance = %self.name, "Receive advertisement timeout");
            self.become_master(now, out);
        }
    }

    /// Whether the instance may become MASTER, and has its etcd lease if it needs one.
    fn may_claim(&self) -> bool {
        self.conditions.may_be_master() && !self.lease.is_lacking()
    }

    /// Enters MASTER (RFC 9568 §6.4.2). The advert is sent first, so that peers receive it before any slow
    /// action runs.
    fn become_master(&mut self, now: Instant, out: &mut dyn EffectSink) {
        self.master.use_own_interval(self.settings.advert_interval);
        let cause = self.backup().takeover_cause(now);
        let why = cause.as_ref().map_or("address owner".to_owned(), ToString::to_string);
        self.last_transition =
            Transition::TookOver(cause.as_ref().map_or(TakeoverKind::Owner, TakeoverCause::kind));

        self.enter_master_phase(now, cause.and_then(|cause| cause.preempted()));
        self.send(now, WirePriority::Is(self.conditions.priority), out);
        if self.is_withheld {
            info!(instance = %self.name, reason = %why, "taking over; starting the services and adding the VIPs");
            // An address owner comes from INIT, and appears as BACKUP until it has the VIPs.
            out.apply(self, Effect::ReportState);
        } else {
            info!(instance = %self.name, reason = %why, "Entering MASTER STATE");
        }

        out.apply(self, Effect::AddVips);
        out.apply(self, Effect::Entered(State::Master));
    }
}

/// Active, which keepalived and RFC 5798 call Master (§6.4.3).
impl Election {
    fn enter_master_phase(&mut self, last_advert: Instant, preempted: Option<Peer>) {
        self.master.record_takeover();
        self.left = None;
        if self.conditions.admin_state == AdminState::Hold {
            // `Hold` ends when the instance becomes MASTER.
            self.conditions.admin_state = AdminState::Ordinary;
        }
        self.stalls.restart();
        let interval = self.settings.advert_interval.duration();
        self.phase = Phase::Master(AdvertTimer::start(last_advert, interval, preempted));
    }

    fn advertise_if_due(&mut self, now: Instant, out: &mut dyn EffectSink) {
        let Phase::Master(timer) = self.phase else { return };
        if now < timer.deadline() {
            return;
        }

        if self.stalls.is_listening() {
            info!(
                instance = %self.name,
                "no advert from a higher-priority master after the stall; staying in MASTER STATE"
            );
            self.resume_advertising(now, out);
        } else {
            let next = timer.following_deadline(now, self.settings.advert_interval.duration());
            self.advertise_until(now, next, out);
        }
    }

    /// Ends a master's silence. Another node may have attracted the clients meanwhile, so the VIPs are announced.
    fn resume_advertising(&mut self, now: Instant, out: &mut dyn EffectSink) {
        self.enter_master_phase(now, None);
        out.apply(self, Effect::MasterChanged);
        self.send(now, WirePriority::Is(self.conditions.priority), out);
        out.apply(self, Effect::AddVips);
        out.apply(self, Effect::ReportState);
    }

    /// Restarts the advert timer for a periodic advert that is on time, and returns the next deadline. The caller sends
    /// the advert. Returns `None`, and does nothing, in any other case. See [`AdvertTimer::deadline_if_on_time`].
    #[inline]
    pub(super) fn take_periodic_advert(&mut self, now: Instant, ahead: usize) -> Option<Instant> {
        if self.stalls.is_listening() || self.settings.timer_expired_backup.is_some() {
            return None;
        }
        let interval = self.settings.advert_interval.duration();
        let next = self.phase.advert_timer()?.deadline_if_on_time(now, interval, ahead)?;
        self.record_advert(now, next);
        Some(next)
    }

    #[inline]
    fn record_advert(&mut self, now: Instant, next: Instant) {
        if let Phase::Master(timer) = &mut self.phase {
            timer.record_advert(now, next);
            self.stalls.record_advert();
        }
    }

    /// Sends an advert now, and restarts the advert timer.
    pub(super) fn advertise(&mut self, now: Instant, out: &mut dyn EffectSink) {
        self.advertise_until(now, now + self.settings.advert_interval.duration(), out);
    }

    /// Sends an advert now, and schedules the next one for `next`.
    fn advertise_until(&mut self, now: Instant, next: Instant, out: &mut dyn EffectSink) {
        self.record_advert(now, next);
        self.send(now, WirePriority::Is(self.conditions.priority), out);
    }

    /// Sends one advert, except during `vrrp_startup_delay`.
    pub(super) fn send(&self, now: Instant, priority: WirePriority, out: &mut dyn EffectSink) {
        if !self.is_quiet(now) {
            out.apply(self, Effect::SendAdvert(priority));
        }
    }

    /// Sends priority 0, except during `vrrp_startup_delay`. Returns whether it has.
    pub(super) fn send_resignation(&self, now: Instant, out: &mut dyn EffectSink) -> bool {
        if self.is_quiet(now) {
            return false;
        }
        self.send_priority_zero(out);
        true
    }

    fn send_priority_zero(&self, out: &mut dyn EffectSink) {
        let count = if self.settings.fast_handover { ADVERTS_PER_RESIGNATION } else { 1 };
        for _ in 0..count {
            out.apply(self, Effect::SendAdvert(WirePriority::Release));
        }
    }

    fn contest(&self) -> Contest<'_> {
        Contest::new(&self.settings, &self.conditions)
    }

    fn receive_in_master(
        &mut self,
        now: Instant,
        from: IpAddr,
        advert: &ReceivedAdvert<'_>,
        out: &mut dyn EffectSink,
    ) {
        let WirePriority::Is(priority) = advert.priority else {
            self.answer_release(now, from, out);
            return;
        };
        let peer = Peer { address: from, priority };
        self.lease.set_doubted(true);

        if self.contest().is_tied_with(peer) {
            if out.may_log(PacketMessage::OwnAddress) {
                self.contest().log_tie(peer);
            }
            out.record_second_master(self, peer, advert.interval);
            return;
        }
        if self.contest().is_between_owners(peer) && out.may_log(PacketMessage::TwoOwners) {
            self.contest().log_two_owners(peer);
        }

        if self.conditions.admin_state == AdminState::Yielding
            && self.switchover_role.refuses(&self.settings, advert)
        {
            // The switchover restores the priority and calls `reclaim` in the same event.
            self.switchover_role = SwitchoverRole::Refused(from, priority);
            return;
        }

        if !self.contest().is_won_by(peer) {
            self.answer_lower_priority(now, peer, advert.interval, out);
        } else if self.stays_by_lease(now, peer, advert.interval, out) {
            // The advert makes the other master check its lease. The rate limit keeps two such masters from
            // answering each other forever.
            if self.take_answer_slot(now, self.settings.advert_interval.duration(), true) {
                self.advertise(now, out);
            }
        } else if self.conditions.has_services {
            // `yield_to_challenger` follows when the services have stopped.
            self.other_masters.record_win(from);
        } else {
            self.contest().log_loss(peer);
            self.lose_to(now, peer, advert.interval, out);
        }
    }

    /// Answers a priority 0 advert that a master has received.
    fn answer_release(&mut self, now: Instant, from: IpAddr, out: &mut dyn EffectSink) {
        debug!(instance = %self.name, %from, "Master received priority 0 message");
        if self.take_answer_slot(now, release_answer_gap(self.settings.advert_interval), true) {
            self.advertise(now, out);
        }
    }

    /// Whether this master stays MASTER after an advert of `peer`, which must then yield.
    pub(crate) fn defeats(&self, now: Instant, peer: Peer) -> bool {
        let yields_to_any = self.is_stalled(now) && self.settings.preemption == Preemption::Never;
        !yields_to_any && !self.contest().is_won_by(peer)
    }

    /// Handles a lost election. The winner adds the VIPs only after its advert, which `fast_handover` allows for.
    fn lose_to(&mut self, now: Instant, peer: Peer, interval: AdvertInterval, out: &mut dyn EffectSink) {
        self.send_parting_advert(now, Some(peer), out);
        if self.settings.fast_handover {
            let handover = Handover::preemption(&self.settings, now, Some(Successor { peer, interval }));
            return self.begin_handover(handover, out);
        }

        if self.settings.higher_prio_send_advert {
            self.advertise(now, out);
        }
        self.yield_to(now, Winner::new(peer, interval), out);
    }

    /// Leaves MASTER for a router that has advertised as MASTER.
    fn yield_to(&mut self, now: Instant, master: Winner, out: &mut dyn EffectSink) {
        let was_offered = self.handover().is_some_and(Handover::is_offer);
        let cause = if was_offered || self.conditions.admin_state == AdminState::Yielding {
            LeaveCause::Succeeded(master)
        } else if self.is_listening() {
            LeaveCause::Stalled(Some(master))
        } else {
            LeaveCause::Outranked(master)
        };
        self.leave(now, cause, out);
    }

    /// Answers a lower-priority master at once (RFC 9568 §6.4.3), so that it yields and switches relearn this
    /// node's port.
    fn answer_lower_priority(
        &mut self,
        now: Instant,
        peer: Peer,
        interval: AdvertInterval,
        out: &mut dyn EffectSink,
    ) {
        if self.conditions.awaited_master.is_some_and(|awaited| !awaited.is_overdue) {
            // A master that is stopping its services is no split brain, and this node has no VIPs to announce.
            return self.answer_with_advert(now, out);
        }
        if self.is_parting_advert(now, peer.address) {
            return self.answer_with_advert(now, out);
        }

        if out.may_log(PacketMessage::Discarded) {
            self.contest().log_win(peer);
        }
        out.apply(self, Effect::LowerMaster(peer, interval));

        let advertises = !self.settings.lower_prio_no_advert;
        let is_answered = self.take_answer_slot(now, ANSWER_GAP, advertises);
        if is_answered && advertises {
            self.advertise(now, out);
        }
        out.apply(self, Effect::AnswerLowerPriority { is_answered });
    }

    /// Makes a master send an advert for another master, unless it has just done so.
    pub fn answer_with_advert(&mut self, now: Instant, out: &mut dyn EffectSink) {
        if self.is_advertising() && self.take_answer_slot(now, ANSWER_GAP, true) {
            self.advertise(now, out);
        }
    }

    fn take_answer_slot(&mut self, now: Instant, gap: Duration, by_advert: bool) -> bool {
        let Phase::Master(timer) = &mut self.phase else { return false };
        timer.take_answer_slot(now, gap, by_advert)
    }

    /// Gives up the VIPs and leaves MASTER. [`Self::left`] then tells how. It does nothing in another state.
    pub(crate) fn leave(&mut self, now: Instant, cause: LeaveCause, out: &mut dyn EffectSink) {
        if !self.is_master() {
            return;
        }
        let handover = self.handover();
        let was_stalled = self.is_stalled(now);

        // The advert comes first, so that a backup's skew time runs while this node removes the VIPs.
        let has_resigned = match cause.farewell(handover.is_some(), was_stalled) {
            Farewell::Silent => false,
            Farewell::Resignation => self.send_resignation(now, out),
            Farewell::ResignationOnRemainingLink => self.send_release(self.conditions.release_path, out),
        };
        out.apply(self, Effect::RemoveVips);

        if let Some(Winner { peer, interval, .. }) = cause.winner() {
            self.master.accept(peer, interval);
            self.master.record_advert(peer.address, now);
        }

        let has_waited = handover.is_some_and(|handover| !handover.is_overlapping());
        let left = Left { cause, has_resigned, was_stalled, has_waited, role: self.switchover_role };
        self.left = Some(left);
        match cause.next_state(handover) {
            NextState::Init => self.enter_init(now, Transition::Left(left)),
            NextState::Fault => self.enter_fault(now, Transition::Left(left), out),
            NextState::Backup(wait) => self.enter_backup(now, wait, Transition::Left(left), out),
        }
    }
}

/// Tracked objects and the FAULT state, which keepalived adds.
impl Election {
    /// Applies a changed priority, faults or other election inputs, which may change the instance's state.
    pub(super) fn update(&mut self, now: Instant, conditions: InstanceConditions, out: &mut dyn EffectSink) {
        self.give_up_if_stalled(now, out);
        self.detect_stall(now);
        self.apply_conditions(now, conditions, out);
    }

    fn apply_conditions(&mut self, now: Instant, conditions: InstanceConditions, out: &mut dyn EffectSink) {
        let before = std::mem::replace(&mut self.conditions, conditions);
        if before.priority != self.conditions.priority && self.phase != Phase::Init {
            info!(instance = %self.name, "Changing effective priority from {} to {}", before.priority, self.priority());
            out.apply(self, Effect::PriorityChanged);
        }
        if self.conditions.defers_fault && !before.defers_fault {
            warn!(instance = %self.name, "a tracked object has failed; stopping the services before entering FAULT");
        }

        let faulty = !self.conditions.faults.is_empty();
        let waiting = self.conditions.waiting;
        match self.phase {
            Phase::Init | Phase::Backup(_) if faulty => self.enter_fault(now, Transition::Faulted, out),
            Phase::Master(_) | Phase::Leaving(_) if faulty => {
                self.leave_on(before.path, now, LeaveCause::Fault, out)
            }
            Phase::Init if !waiting => self.leave_init(now, out),
            Phase::Fault(_) if !faulty && !waiting => self.leave_fault(now, out),
            Phase::Fault(_) if !before.can_advertise() => {
                self.phase = Phase::Fault(self.watch_rules().watch(None, now, self.master.interval()))
            }
            Phase::Master(_) | Phase::Leaving(_) if !self.conditions.may_be_master() => {
                self.leave_on(before.path, now, LeaveCause::Maintenance, out)
            }
            Phase::Master(_) | Phase::Leaving(_) => {
                if let Some(path) = &before.path {
                    out.apply(self, Effect::UpdateVips(path));
                }
            }
            Phase::Backup(_) if !before.may_be_master() && self.conditions.may_be_master() => {
                if before.admin_state == AdminState::Maintenance {
                    info!(instance = %self.name, "maintenance mode has ended");
                }
                self.phase = Phase::Backup(BackupTimer::start(now.max(self.quiet_until), Wait::MasterDown));
            }
            Phase::Init | Phase::Fault(_) | Phase::Backup(_) => {}
        }
    }

    /// Leaves MASTER because of new conditions. `held` has the source address, VIPs, routes and rules from before.
    fn leave_on(&mut self, held: Option<Path>, now: Instant, cause: LeaveCause, out: &mut dyn EffectSink) {
        let path = std::mem::replace(&mut self.conditions.path, held);
        self.leave(now, cause, out);
        self.conditions.path = path;
    }

    /// Sends a priority 0 advert on the given interface, if any, to tell peers that this master resigns. It is sent
    /// even during `vrrp_startup_delay`. Returns whether there was an interface.
    fn send_release(&mut self, release_path: Option<ReleasePath>, out: &mut dyn EffectSink) -> bool {
        let (Some(release_path), Some(path)) = (release_path, &mut self.conditions.path) else {
            return false;
        };
        path.interface = release_path.interface;
        self.send_priority_zero(out);
        true
    }

    fn enter_fault(&mut self, now: Instant, transition: Transition, out: &mut dyn EffectSink) {
        let why = self.conditions.faults.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        self.phase = Phase::Fault(self.watch_rules().watch(
            self.backup().active_master(),
            now,
            self.master.interval(),
        ));
        self.last_transition = transition;
        self.master.forget();
        warn!(instance = %self.name, reason = %why, "Entering FAULT STATE");
        out.apply(self, Effect::Entered(State::Fault));
    }

    fn leave_fault(&mut self, now: Instant, out: &mut dyn EffectSink) {
        if matches!(self.settings.transport, Transport::Unicast(_)) {
            // A peer whose neighbor entry for this node expired during the fault could not send its adverts here.
            out.apply(self, Effect::AnnounceSource);
        }
        self.master.use_own_interval(self.settings.advert_interval);
        self.enter_backup(now, Wait::MasterDown, Transition::Recovered, out);
    }

    /// Resigns as MASTER and rejoins the election, because another program removed a VIP, route or rule.
    pub fn resign_for_removal(&mut self, now: Instant, removed: &str, out: &mut dyn EffectSink) {
        if self.is_master() {
            warn!(instance = %self.name, "{removed} was removed by another process; returning to BACKUP");
            self.leave(now, LeaveCause::ResourceRemoved, out);
        }
    }
}

/// Reloads, and restarts of the VRRP process.
impl Election {
    /// Switches to reloaded settings, and keeps the state.
    pub(super) fn reconfigure(
        &mut self,
        now: Instant,
        settings: Arc<VrrpInstance>,
        conditions: InstanceConditions,
        out: &mut dyn EffectSink,
    ) {
        // A stall is judged by the old interval, which the peers have been using.
        self.detect_stall(now);
        self.name = settings.name.as_str().into();
        self.master.reconfigure(&self.settings, &settings, self.state() == State::Backup);
        self.settings = settings;
        self.apply_conditions(now, conditions, out);
        if self.is_advertising() {
            self.advertise(now, out);
        }
    }

    /// Records which resources a master still holds while a reload is in progress.
    pub(super) fn set_path(&mut self, path: Path) {
        self.conditions.path = Some(path);
    }

    /// Records that a previous VRRP process left the instance in `state`. `vrrp_startup_delay` does not apply again.
    pub(super) fn inherit(&mut self, now: Instant, state: State) {
        self.quiet_until = now;
        self.has_run = state != State::Init;
    }

    /// Continues as MASTER after a restart of the VRRP process, or else sends the priority 0 advert that it did not.
    /// Returns whether the instance continues.
    pub(super) fn resume(
        &mut self,
        now: Instant,
        last_advert: Instant,
        conditions: &InstanceConditions,
        out: &mut dyn EffectSink,
    ) -> bool {
        let is_eligible = conditions.faults.is_empty() && conditions.admin_state != AdminState::Maintenance;
        if !is_eligible || self.lease.is_lacking() {
            self.conditions.path = conditions.path.clone();
            self.send_release(conditions.release_path, out);
            return false;
        }

        self.conditions = conditions.clone();
        if self.is_withheld {
            info!(
                instance = %self.name,
                "Resuming the adverts of the previous VRRP process; the VIPs are withheld until the services \
                 run"
            );
        } else {
            info!(instance = %self.name, "Resuming MASTER STATE of the previous VRRP process");
        }
        self.enter_master_phase(last_advert, None);

        // A new process has no queued adverts that would show another master.
        self.listen_if_stalled(now, self.settings.advert_interval.duration());
        if self.is_listening() {
            out.apply(self, Effect::BlockVips);
        } else {
            self.advertise(now, out);
            out.apply(self, Effect::AddVips);
        }
        out.apply(self, Effect::ReportState);
        true
    }
}

/// Stalls: periods in which this process or the whole machine did not run.
impl Election {
    /// Accounts for a system suspend of length `time`, which the monotonic clock left out.
    pub fn handle_suspend(&mut self, now: Instant, time: Duration, out: &mut dyn EffectSink) {
        let listening_end = now + listening_time(&self.settings, self.lease);
        let Phase::Master(timer) = &mut self.phase else { return };
        self.stalls.record_suspend(time, listening_end, timer);

        self.give_up_if_stalled(now, out);
        self.detect_stall(now);
    }

    /// Handles a wake-up of the process that was delayed by `late`. Returns whether that has extended a backup's timer.
    pub fn handle_late_wakeup(&mut self, now: Instant, late: Duration) -> bool {
        let Phase::Backup(mut timer) = self.phase else { return false };
        let is_extended = timer.extend(now, late, self.backup().waits(), self.backup().waits_for_lease());
        self.phase = Phase::Backup(timer);
        is_extended
    }

    fn detect_stall(&mut self, now: Instant) {
        self.listen_if_stalled(now, listening_time(&self.settings, self.lease));
    }

    fn listen_if_stalled(&mut self, now: Instant, time: Duration) {
        if let Phase::Master(timer) = &mut self.phase {
            self.stalls.detect(now, time, &self.settings, timer);
        }
    }

    fn is_listening(&self) -> bool {
        self.phase.advert_timer().is_some() && self.stalls.is_listening()
    }

    /// Whether the instance is a stalled master, which must listen for another master before it advertises or
    /// announces its VIPs.
    pub fn is_stalled(&self, now: Instant) -> bool {
        self.phase.advert_timer().is_some_and(|timer| self.stalls.is_stalled(now, &self.settings, timer))
    }

    /// Returns the last time in which the instance, as MASTER, missed so many adverts that a peer may have taken over.
    pub(crate) fn last_pause(&self) -> Option<Pause> {
        self.stalls.last_pause()
    }

    /// Handles an advert while a stalled master listens for a peer that may have replaced it. The advert is
    /// answered only if the listening time is over.
    fn receive_in_stall(
        &mut self,
        now: Instant,
        from: IpAddr,
        advert: &ReceivedAdvert<'_>,
        out: &mut dyn EffectSink,
    ) {
        let WirePriority::Is(priority) = advert.priority else { return };
        let peer = Peer { address: from, priority };
        self.lease.set_doubted(true);

        if self.defeats(now, peer) {
            self.advertise_if_due(now, out);
            if self.is_advertising() {
                self.answer_lower_priority(now, peer, advert.interval, out);
            }
        } else if !self.stays_by_lease(now, peer, advert.interval, out) {
            info!(instance = %self.name, %from, %priority, "another master took over while this node was stalled");
            self.send_parting_advert(now, Some(peer), out);
            self.yield_to(now, Winner::new(peer, advert.interval), out);
        }
    }

    /// Makes a master that has certainly been replaced remove its VIPs at once, without a priority 0 advert.
    pub(super) fn give_up_if_stalled(&mut self, now: Instant, out: &mut dyn EffectSink) {
        if let Phase::Master(timer) = &self.phase
            && self.stalls.detect_replacement(now, &self.settings, timer)
        {
            self.leave(now, LeaveCause::Stalled(None), out);
        }
    }
}

/// Sync groups.
impl Election {
    /// Sets whether the instance is in a sync group, which then decides when it may become MASTER.
    pub fn set_grouped(&mut self, grouped: bool) {
        self.grouped = grouped;
    }

    /// Restarts the expired master-down timer, because other members of the sync group still have a master.
    pub fn wait_for_group(&mut self, now: Instant) {
        if let Phase::Backup(timer) = &mut self.phase {
            debug!(instance = %self.name, "Receive advertisement timeout; waiting for the sync group");
            timer.wait_for_group(now);
            self.master.forget();
        }
    }

    /// Leaves MASTER because another member of its sync group has left it, or because an overlap has ended.
    pub fn step_down(&mut self, now: Instant, how: StepDown, out: &mut dyn EffectSink) {
        if how == StepDown::Resign {
            self.leave(now, LeaveCause::GroupResigned, out);
        } else if let Some(handover) = self.handover()
            && let Some(Successor { peer, interval }) = handover.successor()
        {
            self.send_last_advert(handover, now, out);
            self.yield_to(now, Winner::new(peer, interval), out);
        } else {
            self.leave(now, LeaveCause::GroupLeft, out);
        }
    }
}

/// Switchover and maintenance.
impl Election {
    pub fn switchover_role(&self) -> SwitchoverRole {
        self.switchover_role
    }

    pub(super) fn set_switchover_role(&mut self, switchover_role: SwitchoverRole) {
        self.switchover_role = switchover_role;
    }

    /// Takes the VIPs back at once from a lower-priority peer that has just become MASTER. An instance that lacks its
    /// lease must preempt the peer instead, which [`SwitchoverRole::Reclaiming`] makes it do.
    pub fn reclaim(&mut self, now: Instant, out: &mut dyn EffectSink) {
        if self.is_advertising() {
            self.advertise(now, out);
            out.apply(self, Effect::AnnounceVips);
        } else if self.is_handing_over() {
            self.resume_advertising(now, out);
            // The scripts for MASTER run again, so `notify_master_rx_lower_pri` is not needed.
            out.apply(self, Effect::AnswerLowerPriority { is_answered: false });
        } else if self.may_claim()
            && let Phase::Backup(timer) = &mut self.phase
        {
            timer.record_reclaim(self.master.current());
            self.become_master(now, out);
        }
    }

    /// After the master has sent priority 0, lengthens this backup's wait so that other healthy backups
    /// become MASTER first.
    pub fn defer_to_other_backups(&mut self) {
        if let Phase::Backup(timer) = &mut self.phase
            && timer.wait() == Wait::Skew
        {
            timer.defer();
            self.master.forget();
        }
    }

    /// Returns how long other nodes may need to become MASTER after this node released the VIPs: the skew
    /// time of the lowest priority.
    pub(crate) fn successor_wait(&self) -> Duration {
        self.backup().waits().of(Wait::Successor)
    }

    /// Forgets the last master once it has timed out. Applies only to a backup that may not become MASTER itself.
    fn expire_master(&mut self, now: Instant) {
        if !self.conditions.may_be_master() && self.backup().has_timer_expired(now) {
            self.master.forget();
        }
    }
}

/// What `drain_connections` needs around an election.
impl Election {
    /// Sends the last advert of a master that is about to yield. The winner forwards connections only to a router that
    /// has advertised, and may have given this one up as failed. The successor in a switchover needs no such advert.
    /// `winner` is `None` if only another member of the sync group has lost.
    pub(crate) fn send_parting_advert(
        &mut self,
        now: Instant,
        winner: Option<Peer>,
        out: &mut dyn EffectSink,
    ) {
        let is_commanded = self.conditions.admin_state == AdminState::Yielding || self.is_handing_over();
        if self.settings.drain_connections.is_some() && self.is_master() && !is_commanded {
            self.send_losing_advert(now, winner, out);
        }
    }

    /// Repeats the parting advert for the master that a backup follows, which has not received it.
    pub(crate) fn repeat_parting_advert(&mut self, now: Instant, out: &mut dyn EffectSink) {
        if let Some(winner) = self.backup().active_master() {
            self.send_losing_advert(now, Some(winner), out);
        }
    }

    /// The advert leaves through the parent of a VMAC, so that it shows the MAC address to forward to.
    fn send_losing_advert(&mut self, now: Instant, winner: Option<Peer>, out: &mut dyn EffectSink) {
        let Some(priority) = self.contest().losing_priority(winner) else { return };
        let usual = self.conditions.path.clone();
        if let Some(path) = &mut self.conditions.path {
            path.interface = path.vmac_parent.or(path.interface);
        }
        self.send(now, WirePriority::Is(priority), out);
        self.conditions.path = usual;
    }

    /// Whether an advert is the last one of a master that this one has just preempted. That is no split brain, and the
    /// VIPs have just been announced.
    fn is_parting_advert(&self, now: Instant, sender: IpAddr) -> bool {
        let interval = self.settings.advert_interval.duration();
        self.settings.drain_connections.is_some()
            && !self.settings.higher_prio_send_advert
            && self.phase.advert_timer().is_some_and(|timer| timer.has_just_preempted(now, sender, interval))
    }

    /// Lets a master advertise that has been waiting for its rules after a pause.
    pub(crate) fn end_wait_for_rules(&mut self) {
        if let Phase::Master(timer) = &mut self.phase {
            timer.end_postponement();
        }
    }

    /// Returns the address of a silent master from which this backup is about to take over, once for each silence.
    pub(crate) fn take_due_inquiry(&mut self, now: Instant) -> Option<IpAddr> {
        if self.backup().inquiry_deadline()? <= now { self.master.take_inquiry() } else { None }
    }
}

/// The transitions that `fast_handover` needs. [`super::fast_handover`] and [`super::ElectionCalls`] begin them.
impl Election {
    /// Makes a master stop advertising and keep its VIPs, until `handover` ends.
    pub(super) fn begin_handover(&mut self, handover: Handover, out: &mut dyn EffectSink) {
        self.phase = Phase::Leaving(handover);
        out.apply(self, Effect::DropRefusals);
        out.apply(self, Effect::ReportState);
    }

    /// No advert is answered during a handover.
    fn receive_in_handover(
        &mut self,
        mut handover: Handover,
        now: Instant,
        from: IpAddr,
        advert: &ReceivedAdvert<'_>,
    ) {
        if let WirePriority::Is(priority) = advert.priority
            && handover.successor().is_none()
            && self.switchover_role.refuses(&self.settings, advert)
        {
            self.switchover_role = SwitchoverRole::Refused(from, priority);
            return;
        }
        handover.record_advert(now, from, advert, self.contest());
        self.phase = Phase::Leaving(handover);
    }

    /// Implements `higher_prio_send_advert` at the end of an overlap: an advert that loses to the successor makes it
    /// announce the VIPs again. A successor that has resigned would mistake that advert for a new master's.
    fn send_last_advert(&self, handover: Handover, now: Instant, out: &mut dyn EffectSink) {
        let Some(successor) = handover.successor() else { return };
        if self.settings.higher_prio_send_advert
            && !handover.has_successor_resigned()
            && let Some(priority) = self.contest().losing_priority(Some(successor.peer))
        {
            self.send(now, WirePriority::Is(priority), out);
        }
    }

    pub fn handover(&self) -> Option<Handover> {
        if let Phase::Leaving(handover) = self.phase { Some(handover) } else { None }
    }

    pub fn handover_mut(&mut self) -> Option<&mut Handover> {
        if let Phase::Leaving(handover) = &mut self.phase { Some(handover) } else { None }
    }

    pub fn is_handing_over(&self) -> bool {
        matches!(self.phase, Phase::Leaving(_))
    }

    /// Whether a master may neither announce nor defend its VIPs, because it was stalled or is handing them over.
    pub fn is_silent(&self, now: Instant) -> bool {
        self.is_stalled(now) || self.is_handing_over()
    }

    /// Returns `None` unless the instance is MASTER, and is not handing its VIPs over.
    pub fn term(&self) -> Option<Term> {
        self.phase.advert_timer().map(AdvertTimer::term)
    }

    /// Restores the master down timer of a backup that is in its skew time, but no longer outranks the master that has
    /// advertised since its priority 0.
    pub(super) fn accept_master_unless_outranked(&mut self) {
        if let Some(master) = self.backup().master_to_accept()
            && let Phase::Backup(timer) = &mut self.phase
        {
            self.master.accept(master, self.master.interval());
            timer.follow_master(timer.since(), None);
        }
    }
}

/// Services and the etcd lease. An instance that needs a lease stays BACKUP until it has a valid one.
impl Election {
    /// Returns another master that may run the services, and when it will have fallen silent.
    pub fn other_master(&self, now: Instant) -> Option<(Peer, Instant)> {
        let waits = self.backup().waits();
        self.other_masters.live(now, waits).next().map(|master| (master.peer(), master.silent_at(waits)))
    }

    /// Returns the master to which this one, which has services, has lost the election.
    pub fn challenger(&self, now: Instant) -> Option<Peer> {
        self.winner(now).map(OtherMaster::peer)
    }

    fn winner(&self, now: Instant) -> Option<&OtherMaster> {
        self.other_masters
            .live(now, self.backup().waits())
            .find(|master| master.has_won() && self.contest().is_won_by(master.peer()))
    }

    /// Withholds the VIPs until [`Self::allow_vips`]: a master removes them but keeps advertising. `challenger` is the
    /// master for which the services are stopping, if any.
    pub fn withhold_vips(&mut self, challenger: Option<Peer>, out: &mut dyn EffectSink) {
        if self.is_master() && !self.is_withheld {
            out.apply(self, Effect::RemoveVips);
            self.is_withheld = true;
            self.last_transition = Transition::Withheld(WithholdCause::new(self.switchover_role, challenger));
            info!(instance = %self.name, "withholding the VIPs until the services run");
            out.apply(self, Effect::ReportState);
        }
        self.is_withheld = true;
    }

    /// Stops withholding the VIPs for services that had to start first. A master adds the VIPs now.
    pub fn allow_vips(&mut self, out: &mut dyn EffectSink) {
        let was_withheld = std::mem::take(&mut self.is_withheld);
        if was_withheld && self.is_master() {
            if let Transition::Withheld(cause @ WithholdCause::Challenger(_)) = &mut self.last_transition {
                // The preemption has been cancelled or refused.
                *cause = WithholdCause::Services;
            }
            if self.is_advertising() {
                out.apply(self, Effect::AddVips);
            }
            info!(instance = %self.name, "Entering MASTER STATE");
            out.apply(self, Effect::ReportState);
        }
    }

    pub fn lease(&self) -> LeaseStatus {
        self.lease
    }

    /// Gives access to the lease. A master that no longer has a valid one must then leave that state.
    pub fn lease_mut(&mut self) -> &mut LeaseStatus {
        &mut self.lease
    }

    /// Records that the master-down timer has expired. The etcd lease is then requested until a master advertises.
    pub fn wait_for_lease(&mut self, now: Instant) {
        let Phase::Backup(timer) = &mut self.phase else { return };
        timer.wait_for_lease(now);
        self.backup().log_lease_request();
    }

    /// Leaves MASTER for a higher-priority node, which advertises or has requested the lease. The priority 0 advert
    /// lets that node start its services. The instance takes the VIPs back if the node does not take over.
    pub fn yield_to_challenger(&mut self, now: Instant, peer: Peer, out: &mut dyn EffectSink) {
        if self.is_master()
            && let Some(&winner) = self.winner(now)
        {
            self.contest().log_loss(winner.peer());
            let master =
                Winner { peer: winner.peer(), interval: winner.interval(), awaits_resignation: true };
            self.yield_to(now, master, out);
        } else {
            self.leave(now, LeaveCause::LeaseRequested(peer), out);
        }
    }

    /// Returns whether this master stays MASTER despite a higher-priority advert, because it holds the etcd
    /// lease. The sender may have been paused, and may not have checked its own lease yet.
    fn stays_by_lease(
        &self,
        now: Instant,
        peer: Peer,
        interval: AdvertInterval,
        out: &mut dyn EffectSink,
    ) -> bool {
        let holds_lease = matches!(self.lease, LeaseStatus::Valid { is_without_etcd: false, .. });
        if !holds_lease || self.conditions.admin_state == AdminState::Yielding {
            return false;
        }

        let since = out.record_second_master(self, peer, interval);
        let stays = self.contest().is_decided_by_lease(now, peer, since);
        if stays && out.may_log(PacketMessage::SecondMaster) {
            self.contest().log_win_by_lease(peer);
        }
        stays
    }
}

/// Queries.
impl Election {
    pub fn settings(&self) -> &Arc<VrrpInstance> {
        &self.settings
    }

    pub(super) fn name(&self) -> &Arc<str> {
        &self.name
    }

    pub fn conditions(&self) -> &InstanceConditions {
        &self.conditions
    }

    /// Returns the instance's VRRP state. See also [`Self::reported_state`].
    pub fn state(&self) -> State {
        self.phase.state()
    }

    /// Returns the state for notify scripts and FIFOs. A master that is handing its VIPs over appears as BACKUP, so
    /// that its scripts run when they would without `fast_handover`, and ahead of the successor's.
    pub fn script_state(&self) -> State {
        if self.is_handing_over() { State::Backup } else { self.reported_state() }
    }

    /// Returns the state that status output shows: a master whose VIPs are withheld appears as BACKUP.
    pub fn reported_state(&self) -> State {
        match self.state() {
            State::Master if self.is_withheld => State::Backup,
            state => state,
        }
    }

    /// Whether the instance is MASTER, even if its VIPs are withheld.
    pub fn is_master(&self) -> bool {
        matches!(self.phase, Phase::Master(_) | Phase::Leaving(_))
    }

    /// Whether the instance is a master that is neither listening after a stall nor handing its VIPs over.
    #[inline]
    pub(super) fn is_advertising(&self) -> bool {
        self.phase.advert_timer().is_some() && !self.stalls.is_listening()
    }

    /// Whether `vrrp_startup_delay` is still running, during which received packets are ignored.
    pub(super) fn is_quiet(&self, now: Instant) -> bool {
        now < self.quiet_until
    }

    /// Returns the cause of the last state change in its form for output.
    pub fn reason(&self) -> Reason {
        self.last_transition.reason()
    }

    pub(crate) fn last_transition(&self) -> Transition {
        self.last_transition
    }

    /// Returns how the instance has left MASTER. `None` if it is MASTER, or has never been.
    pub(crate) fn left(&self) -> Option<Left> {
        self.left
    }

    pub fn priority(&self) -> Priority {
        self.conditions.priority
    }

    /// Returns the source address of adverts, if there is one.
    pub fn source(&self) -> Option<IpAddr> {
        self.conditions.source()
    }

    /// Returns the address and priority of the master that the instance currently accepts.
    pub fn master(&self) -> Option<Peer> {
        self.backup().master()
    }

    /// Returns the accepted master, also while the instance waits for its lease, and what is known of the last one.
    #[inline]
    pub fn known_master(&self) -> &KnownMaster {
        &self.master
    }

    fn watch_rules(&self) -> WatchRules<'_> {
        WatchRules::new(&self.settings, self.quiet_until)
    }

    /// Returns when the instance last advertised; `None` if it is not MASTER, or is handing its VIPs over.
    pub fn last_advert(&self) -> Option<Instant> {
        self.phase.advert_timer().map(AdvertTimer::last_advert)
    }

    /// Returns whether the instance receives valid adverts from a master.
    pub(super) fn adverts(&self, now: Instant) -> AdvertStatus {
        match self.phase {
            Phase::Fault(watch) if self.conditions.can_advertise() => watch.at(now),
            Phase::Init => self.after_stop.map_or(AdvertStatus::Unknown, |watch| watch.at(now)),
            Phase::Fault(_) => AdvertStatus::Unknown,
            Phase::Backup(_) => self.backup().adverts(now, self.watch_rules()),
            Phase::Master(_) | Phase::Leaving(_) => match self.conditions.awaited_master {
                Some(awaited) => AdvertStatus::From(awaited.peer.address, awaited.peer.priority),
                None => AdvertStatus::Absent,
            },
        }
    }
}
