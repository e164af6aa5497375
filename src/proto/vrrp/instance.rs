//! One `vrrp_instance`: connects its [`Election`] to the parts that handle adverts, VIPs, conflicts and notifications.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::warn;
use vrrpd_model::config::{Transport, VrrpInstance};
use vrrpd_model::units::{AdvertInterval, IfName, Instant, WirePriority};

use super::action::{Action, Announcement, NoticeKind};
use super::advert_cache::AdvertCache;
use super::advert_codec::{AdvertCodec, check_consistency, is_looped_back};
use super::advert_watch::AdvertStatus;
use super::alert::TakeoverAlert;
use super::announce::Bursts;
use super::authenticator::ReplayState;
use super::brief_takeover::{BriefTakeover, BriefTakeoverWatch};
use super::claims::ClaimHandler;
use super::conditions::InstanceConditions;
use super::conflict::Conflict;
use super::conflict_monitor::ConflictMonitor;
use super::context::Context;
use super::counters::{CompactCounters, Counters, SendFailure};
use super::effect::Effect;
use super::election::{EffectSink, Election};
use super::election_call::{CallSpacing, ElectionCalls};
use super::fast_handover;
use super::log_limiter::{PacketLogLimiter, PacketMessage};
use super::notifier::{Notifier, notice};
use super::resources::HeldResources;
use super::sighting::{AddressProbe, Evidence, Sighting};
use super::state::{AdminState, Peer, ResumeState, State};
use super::switchover_role::SwitchoverRole;
use super::timing::min_peer_timeout;
use super::transition::Transition;
use super::vips::{Vips, remove_resources};
use crate::packet::{Datagram, ReceivedAdvert};

/// The protocol state of one `vrrp_instance`.
#[derive(Debug)]
pub struct Instance {
    election: Election,
    calls: ElectionCalls,
    codec: AdvertCodec,
    advert_cache: AdvertCache,
    bursts: Bursts,
    claims: ClaimHandler,
    monitor: ConflictMonitor,
    brief_takeovers: BriefTakeoverWatch,
    notifier: Notifier,
    log_limiter: PacketLogLimiter,
    is_from_reload: bool,
    /// Since the last valid advert, one from the master was rejected or a reload has changed the authentication.
    may_reject_master: bool,
    /// The valid adverts that arrived in FAULT. As in keepalived, the counters leave them out.
    adverts_in_fault: u64,
    /// When the last valid advert of another router has arrived.
    heard_at: Option<Instant>,
}

/// Queries and settings.
impl Instance {
    /// Creates an instance in INIT.
    ///
    /// Until `quiet_until`, received adverts are ignored and no timer starts.
    pub fn new(settings: Arc<VrrpInstance>, quiet_until: Instant) -> Self {
        Self {
            codec: AdvertCodec::new(&settings),
            election: Election::new(settings, quiet_until),
            calls: ElectionCalls::default(),
            advert_cache: AdvertCache::default(),
            bursts: Bursts::default(),
            claims: ClaimHandler::default(),
            monitor: ConflictMonitor::default(),
            brief_takeovers: BriefTakeoverWatch::default(),
            notifier: Notifier::default(),
            log_limiter: PacketLogLimiter::default(),
            is_from_reload: false,
            may_reject_master: false,
            adverts_in_fault: 0,
            heard_at: None,
        }
    }

    pub fn election(&self) -> &Election {
        &self.election
    }

    /// Gives access to the election for changes that have no effects. See also [`Self::run_election`].
    pub fn election_mut(&mut self) -> &mut Election {
        &mut self.election
    }

    pub fn calls(&self) -> &ElectionCalls {
        &self.calls
    }

    pub fn calls_mut(&mut self) -> &mut ElectionCalls {
        &mut self.calls
    }

    pub fn vips(&self) -> Vips<'_> {
        Vips::of(&self.election)
    }

    pub fn notifier(&self) -> &Notifier {
        &self.notifier
    }

    pub fn settings(&self) -> &Arc<VrrpInstance> {
        self.election.settings()
    }

    pub fn state(&self) -> State {
        self.election.state()
    }

    pub fn is_master(&self) -> bool {
        self.election.is_master()
    }

    pub fn counters(&self) -> Counters {
        self.codec.counters().counters()
    }

    /// Returns a number that changes with each valid advert, in every state.
    pub fn adverts_heard(&self) -> u64 {
        self.counters().received + self.adverts_in_fault
    }

    /// Removes an advert from the counters once its copies to all destinations have failed.
    pub fn record_send_failure(&mut self, failure: SendFailure) {
        let destinations = match &self.settings().transport {
            Transport::Multicast { .. } => 1,
            Transport::Unicast(unicast) => unicast.peers.len(),
        };
        if failure.failed_copies == destinations {
            self.codec.counters_mut().discount_advert(failure.is_release);
        }
    }

    pub fn clear_counters(&mut self) {
        *self.codec.counters_mut() = CompactCounters::default();
    }

    /// Returns the replay-protection state for a restarted VRRP process.
    pub fn replay_state(&self) -> ReplayState {
        self.codec.authenticator().replay_state()
    }

    /// Records the wall-clock time at [`Instant::ZERO`], since the Unix epoch.
    pub fn set_clock(&mut self, unix_at_zero: Duration) {
        self.codec.authenticator_mut().set_clock(unix_at_zero);
    }

    /// Returns the current conflicts with their start times.
    pub fn conflicts(&self) -> impl Iterator<Item = (Instant, Conflict)> {
        self.monitor.conflicts().confirmed()
    }

    /// Whether a recent advert has listed other VIPs than the instance has.
    pub fn has_seen_other_vips(&self, now: Instant) -> bool {
        self.monitor.has_seen_other_vips(now)
    }

    /// Starts probing for a VIP if the instance has taken it over from a master that lists other VIPs.
    ///
    /// keepalived 2.2 rejects such adverts, and postpones its own for each one. It then keeps its VIPs without sending
    /// anything.
    pub fn probe_former_master(
        &mut self,
        now: Instant,
        probe_for: impl FnOnce(&Announcement) -> Option<AddressProbe>,
    ) {
        let Some(shared) = self.monitor.vip_in_other_list(now) else { return };
        let probe = self.vips().monitored().iter().find(|vip| vip.address == shared).and_then(probe_for);
        self.claims.probe_other_master(now, probe, None, self.election.settings(), &mut self.monitor);
    }

    /// Returns whether another router is advertising as MASTER.
    pub fn adverts(&self, now: Instant) -> AdvertStatus {
        let rejects_some = || self.conflicts().any(|(_, conflict)| conflict.shows_holder());
        let is_in_maintenance = self.election.conditions().admin_state == AdminState::Maintenance;
        // The safe order for a move to unicast recreates the instance in maintenance, before the master has the edit.
        let may_be_ahead = self.is_from_reload
            && is_in_maintenance
            && self.election.last_transition() == Transition::Started
            && self.election.known_master().last_priority().is_none();
        match self.election.adverts(now) {
            AdvertStatus::Absent if may_be_ahead || rejects_some() => AdvertStatus::Unknown,
            // The maintenance must not end on the evidence of earlier adverts.
            AdvertStatus::From(..) if is_in_maintenance && self.may_reject_master => AdvertStatus::Unknown,
            adverts => adverts,
        }
    }

    pub(crate) fn heard_at(&self) -> Option<Instant> {
        self.heard_at
    }

    /// Whether `sender` is the master whose adverts the instance receives.
    pub(crate) fn hears(&self, now: Instant, sender: IpAddr) -> bool {
        matches!(self.adverts(now), AdvertStatus::From(master, _) if master == sender)
    }

    /// Returns the VIPs that this instance advertises, and that the last valid advert has left out.
    pub fn unlisted_vips(&self) -> &[IpAddr] {
        self.monitor.unlisted_vips()
    }

    /// Returns the VIPs of the last valid advert that this instance did not advertise when that advert arrived.
    pub(crate) fn foreign_vips(&self) -> &[IpAddr] {
        self.monitor.foreign_vips()
    }

    /// Returns the last time that another node was MASTER beside this one, unless a notify script has run here since.
    pub(crate) fn brief_takeover(&self) -> Option<&BriefTakeover> {
        self.brief_takeovers.last()
    }

    /// Records that a reload has created the instance, so that its peers may still have other settings.
    pub fn mark_from_reload(&mut self) {
        self.is_from_reload = true;
    }

    /// Makes the following [`Self::reconfigure`] notify the state even if it does not change.
    pub fn renotify(&mut self) {
        self.notifier.renotify();
    }

    pub fn set_switchover_role(&mut self, switchover_role: SwitchoverRole) {
        self.advert_cache.invalidate();
        self.election.set_switchover_role(switchover_role);
    }

    /// Returns when to call [`Self::due`]; `None` means never.
    pub fn deadline(&self) -> Option<Instant> {
        let announcements = if self.election.is_advertising() { self.announcement_deadline() } else { None };
        Instant::earliest(&[self.election.deadline(), self.calls.deadline(), announcements])
    }

    #[inline]
    fn announcement_deadline(&self) -> Option<Instant> {
        Instant::earliest(&[self.bursts.deadline(), self.claims.announcement_deadline()])
    }

    /// Returns when [`Self::due`] must be called to probe for or end a conflict with another host, in addition to
    /// [`Self::deadline`].
    #[inline]
    pub fn conflict_deadline(&self) -> Option<Instant> {
        Instant::earliest(&[self.monitor.conflicts().deadline(), self.claims.probe_deadline()])
    }
}

/// The search for VIPs that a silent master has left behind. The engine decides when an instance probes.
impl Instance {
    pub(crate) fn begin_leftover_search(&mut self) {
        self.claims.begin_leftover_search();
    }

    /// Returns the number of probes that the search has sent so far, or `None` if the instance is not searching.
    pub(crate) fn leftover_probes_sent(&self) -> Option<usize> {
        self.claims.leftover_probes_sent().filter(|_| self.is_master())
    }

    /// Whether the search can continue now. It waits for withheld VIPs, and for the end of a conflict.
    pub(crate) fn may_probe_for_leftover(&self, now: Instant) -> bool {
        self.leftover_probes_sent().is_some()
            && self.election.reported_state() == State::Master
            && self.election.is_advertising()
            && !self.election.is_silent(now)
            && !self.suspects_other_holder(now)
    }

    /// Whether a recent packet suggests that another host has a VIP of this master.
    pub(crate) fn suspects_other_holder(&self, now: Instant) -> bool {
        self.is_master()
            && (self.claims.has_suspicion(now)
                || self.monitor.conflicts().suspects(now, Conflict::shows_holder))
    }

    /// Whether a packet sent now would share a second with the announcements that follow a takeover.
    pub(crate) fn is_near_takeover_burst(&self, now: Instant) -> bool {
        self.is_master() && self.bursts.is_near_takeover_burst(now, &self.settings().announce)
    }

    /// Returns the VIP to announce if `seen` has made the switches send the clients to a host without a daemon.
    pub(crate) fn vip_drawn_to_leftover(&self, now: Instant, seen: &Sighting) -> Option<Announcement> {
        if !self.claims.is_leftover_reply(seen) || self.election.is_silent(now) {
            return None;
        }
        self.vips().monitored().iter().find(|vip| vip.address == seen.claim.address).copied()
    }

    /// Returns the next VIP to probe for, and advances the search.
    pub(crate) fn take_leftover_candidate(&mut self) -> Option<Announcement> {
        self.claims.take_leftover_candidate(Vips::of(&self.election).monitored())
    }

    pub(crate) fn probe_for_leftover(
        &mut self,
        now: Instant,
        vip: &Announcement,
        probe: AddressProbe,
        out: &mut Vec<Action>,
    ) {
        let cx = &mut Context { now, election: &self.election, log_limiter: &mut self.log_limiter, out };
        self.claims.probe_for_leftover(vip, probe, cx);
    }
}

/// Events.
impl Instance {
    /// Calls `act` on the election, and turns its effects into actions.
    pub fn run_election<T>(
        &mut self,
        now: Instant,
        out: &mut Vec<Action>,
        act: impl FnOnce(&mut Election, &mut dyn EffectSink) -> T,
    ) -> T {
        self.run_with_calls(now, out, |_, election, out| act(election, out))
    }

    /// Like [`Self::run_election`], with access to the election calls.
    pub fn run_with_calls<T>(
        &mut self,
        now: Instant,
        out: &mut Vec<Action>,
        act: impl FnOnce(&mut ElectionCalls, &mut Election, &mut dyn EffectSink) -> T,
    ) -> T {
        let Self {
            election,
            calls,
            codec,
            bursts,
            claims,
            monitor,
            brief_takeovers,
            notifier,
            log_limiter,
            ..
        } = self;
        let was_handing_over = election.is_handing_over();
        let term = election.term();
        let notified = notifier.notified_state();

        let result = act(
            calls,
            election,
            &mut Parts { now, codec, bursts, claims, monitor, brief_takeovers, notifier, log_limiter, out },
        );

        if notifier.notified_state() != notified {
            brief_takeovers.record_script(now, election.settings());
        }
        if was_handing_over && !election.is_handing_over() {
            out.push(Action::StopDroppingRefusals);
        }
        if election.term() != term {
            calls.cancel();
        }
        result
    }

    /// Returns whether it is time for [`ElectionCalls::call`]. Must precede [`Self::due`].
    pub fn take_due_call(&mut self, now: Instant, spacing: &mut CallSpacing) -> bool {
        self.calls.take_due(now, self.election.priority(), spacing)
    }

    /// Starts the instance. A master resumes without interruption if `saved` holds its state from a VRRP process that
    /// has just died. Otherwise the VIPs, routes and rules in `resources` are removed, in case an earlier run left
    /// them.
    ///
    /// `was_elected` means that the instance had won the election but was still withholding its VIPs until its services
    /// started. `saved` does not show MASTER in that case.
    pub fn start(
        &mut self,
        now: Instant,
        conditions: InstanceConditions,
        resources: HeldResources,
        saved: Option<&ResumeState>,
        was_elected: bool,
        out: &mut Vec<Action>,
    ) {
        self.notifier.resume(saved);
        if let Some(saved) = saved {
            if was_elected && saved.state != State::Master {
                // The previous VRRP process may have died while it was removing the VIPs.
                remove_resources(&resources.routing, &resources.addresses, out);
            }
            self.election.inherit(now, saved.state);
            self.codec.authenticator_mut().restore(&saved.replay);
            let resume = |election: &mut Election, out: &mut dyn EffectSink| {
                election.resume(now, saved.last_advert, &conditions, out)
            };
            if (was_elected || saved.state == State::Master) && self.run_election(now, out, resume) {
                return;
            }
        }
        remove_resources(&resources.routing, &resources.addresses, out);
        self.update(now, conditions, out);
    }

    /// Applies a changed priority, faults or other election inputs, which may change the instance's state.
    pub fn update(&mut self, now: Instant, conditions: InstanceConditions, out: &mut Vec<Action>) {
        self.advert_cache.invalidate();
        self.run_election(now, out, |election, out| election.update(now, conditions, out));
    }

    /// Removes the VIPs, routes and rules that a master holds and that the new configuration `later` lacks. A
    /// reload calls this before [`Self::reconfigure`].
    pub fn retire(&mut self, later: &InstanceConditions, out: &mut Vec<Action>) {
        if let Some(rest) = self.vips().retire(later.path.as_ref(), out) {
            self.election.set_path(rest);
        }
    }

    /// Applies reloaded settings to a VRRP instance, and keeps its state.
    ///
    /// Call [`Self::retire`] first, which removes the VIPs, routes and rules that are no longer configured.
    pub fn reconfigure(
        &mut self,
        now: Instant,
        settings: Arc<VrrpInstance>,
        conditions: InstanceConditions,
        out: &mut Vec<Action>,
    ) {
        self.advert_cache.invalidate();
        self.may_reject_master |= settings.authentication != self.settings().authentication;
        self.codec.reconfigure(self.election.settings(), &settings);
        self.vips().reconfigure(&settings, out);
        self.run_election(now, out, |election, out| election.reconfigure(now, settings, conditions, out));
        self.bursts = self.bursts.rescheduled(now, &self.settings().announce);
        if self.notifier.must_renotify() && self.state() != State::Init {
            self.notifier.notify_state(&self.election, out);
        }
    }

    /// Shuts the instance down, and notifies `why` unless [`Self::begin_stop`] has done so.
    pub fn end(&mut self, now: Instant, why: NoticeKind, out: &mut Vec<Action>) {
        self.end_with(now, why, out, |election, out| election.shut_down(now, out));
    }

    /// Notifies the stop of a master with `fast_handover`, which keeps its VIPs until a successor has them or `deadline`
    /// has passed. [`Self::end`] must follow.
    pub fn begin_stop(&mut self, now: Instant, deadline: Instant, out: &mut Vec<Action>) {
        // Unlike a switchover in progress, a shutdown accepts any successor.
        self.set_switchover_role(SwitchoverRole::Idle);
        self.end_with(now, NoticeKind::Stopped, out, |election, out| {
            fast_handover::offer(election, now, deadline, out)
        });
    }

    fn end_with(
        &mut self,
        now: Instant,
        why: NoticeKind,
        out: &mut Vec<Action>,
        resign: impl FnOnce(&mut Election, &mut dyn EffectSink),
    ) {
        let cx = &mut Context { now, election: &self.election, log_limiter: &mut self.log_limiter, out };
        self.monitor.end(|_, _| true, cx);
        self.claims.stop_probing();
        self.notifier.end_alerts(&self.election, out);

        let must_notify = self.notifier.end();
        self.run_election(now, out, resign);
        if must_notify {
            out.push(notice(&self.election, why));
        }
    }

    /// Runs the timers that have expired. Calling it before the deadline does nothing.
    pub fn due(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.run_election(now, out, |election, out| election.give_up_if_stalled(now, out));
        let cx = &mut Context { now, election: &self.election, log_limiter: &mut self.log_limiter, out };
        self.monitor.due(cx);
        self.claims.probe_if_due(self.monitor.conflicts(), cx);
        self.run_election(now, out, |election, out| election.due(now, out));
        if self.election.is_advertising() {
            let cx = &mut Context { now, election: &self.election, log_limiter: &mut self.log_limiter, out };
            self.claims.announce_if_due(self.monitor.conflicts(), cx);
            self.bursts.due(cx);
        }
    }

    /// The fast path of a master: sends the periodic advert and returns the next deadline. Returns `None`, and does
    /// nothing, if anything besides the advert is due. `ahead` counts the batches of adverts that are due with it.
    #[inline]
    pub fn advertise_fast(&mut self, now: Instant, ahead: usize, out: impl FnMut(Action)) -> Option<Instant> {
        let others = Instant::earliest(&[self.announcement_deadline(), self.conflict_deadline()]);
        if others.is_some_and(|at| at <= now) || self.calls.deadline().is_some() {
            return None;
        }
        let next = self.election.take_periodic_advert(now, ahead)?;
        if !self.election.is_quiet(now) {
            self.codec.transmit(now, &self.election, WirePriority::Is(self.election.priority()), out);
        }
        Some(others.map_or(next, |at| at.min(next)))
    }

    /// Handles a packet for this virtual router. A rejected packet changes no timer and no state.
    pub fn receive(&mut self, now: Instant, datagram: &Datagram<'_>, out: &mut Vec<Action>) {
        self.advert_cache.invalidate();
        let state = self.state();
        let is_starting = state == State::Init && self.election.last_transition() == Transition::Started;
        if self.election.is_quiet(now) || is_starting || self.is_own_advert(now, datagram) {
            return;
        }
        if matches!(state, State::Fault | State::Init) {
            if let Ok(Some(advert)) = self.codec.inspect(now, &self.election, datagram) {
                self.may_reject_master = false;
                self.adverts_in_fault += 1;
                self.heard_at = Some(now);
                self.monitor.record_listing(self.election.settings(), advert.listing);
                self.run_election(now, out, |election, out| election.receive(now, datagram, &advert, out));
            }
            return;
        }
        let from = datagram.source;
        let cx = &mut Context { now, election: &self.election, log_limiter: &mut self.log_limiter, out };
        // Valid or not, a packet that reaches the instance was not dropped by this host.
        self.monitor.end(|what, _| matches!(what, Conflict::AdvertsBlocked(peer, _) if peer == from), cx);
        let advert = match self.codec.accept(datagram, cx) {
            Ok(Some(advert)) => advert,
            Ok(None) => return,
            Err(error) => {
                self.may_reject_master = self.may_reject_master
                    || matches!(self.election.adverts(now), AdvertStatus::From(master, _) if master == from);
                return self.monitor.record_rejected_advert(datagram, error, cx);
            }
        };
        self.may_reject_master = false;
        self.heard_at = Some(now);
        self.monitor.record_listing(cx.settings(), advert.listing);
        let is_consistent = check_consistency(from, &advert, cx);
        let has_our_addresses = self.codec.check_addresses(from, &advert, cx);
        if has_our_addresses {
            self.monitor.end(|what, _| matches!(what, Conflict::Disagreement(peer, _) if peer == from), cx);
        } else {
            self.monitor.record_other_addresses(datagram, advert.interval, cx);
        }
        if advert.priority == WirePriority::Release {
            self.monitor.end_split_brain_with(from, cx);
        }
        // This precedes the election, which may run a script that makes the record obsolete.
        if self.notifier.notified_state() == State::Master {
            self.brief_takeovers.record_advert(now, self.election.settings(), from);
        }
        let is_accepted =
            self.run_election(now, out, |election, out| election.receive(now, datagram, &advert, out));
        if is_accepted && is_consistent && has_our_addresses && self.codec.authenticator().is_stateless() {
            self.advert_cache.store(datagram, &self.election);
        }
    }

    fn is_own_advert(&self, now: Instant, datagram: &Datagram<'_>) -> bool {
        is_looped_back(&self.election, datagram) || self.codec.is_reflected(now, &self.election, datagram)
    }

    /// Whether a packet is a valid advert of another master. Unlike [`Self::receive`], this works after a stop.
    pub fn is_advert_of_master(&self, now: Instant, datagram: &Datagram<'_>) -> bool {
        self.inspect_advert(now, datagram).is_some_and(|advert| advert.priority != WirePriority::Release)
    }

    /// Returns the advert in `datagram` if it is valid for this instance, without handling it.
    pub fn inspect_advert<'a>(&self, now: Instant, datagram: &Datagram<'a>) -> Option<ReceivedAdvert<'a>> {
        if self.is_own_advert(now, datagram) {
            return None;
        }
        self.codec.inspect(now, &self.election, datagram).ok().flatten()
    }

    /// The fast path of a backup: handles an advert that equals the previous advert. Returns `false`, and
    /// does nothing, for any other packet.
    #[inline]
    pub fn receive_repeated(&mut self, now: Instant, datagram: &Datagram<'_>) -> bool {
        if !self.advert_cache.contains(datagram, &self.election) || self.state() != State::Backup {
            return false;
        }
        self.codec.counters_mut().received += 1;
        self.heard_at = Some(now);
        self.election.receive_repeated(now, datagram);
        true
    }

    /// Handles an advert that was captured on `interface`, ahead of the firewall.
    pub fn count_tapped(
        &mut self,
        now: Instant,
        interface: &IfName,
        datagram: &Datagram<'_>,
        out: &mut Vec<Action>,
    ) {
        let cx = &mut Context { now, election: &self.election, log_limiter: &mut self.log_limiter, out };
        self.monitor.count_tapped(interface, datagram, &self.codec, cx);
    }

    /// Handles an ARP or neighbor discovery message about a VIP.
    pub fn handle_claim(&mut self, now: Instant, interface: &IfName, seen: &Sighting, out: &mut Vec<Action>) {
        if self.completes_announcement(seen)
            && let Some(handover) = self.election.handover_mut()
        {
            handover.record_announcement(now);
            // This node's kernel has replied from the virtual MAC address, which draws the switch back to it. The
            // successor's reply to a probe corrects that before the VIP is removed.
            if seen.evidence == Evidence::VirtualMacMessage {
                out.extend(seen.probe.map(Action::Probe));
            }
            return;
        }
        if matches!(seen.evidence, Evidence::Release | Evidence::Handover)
            && self.notifier.notified_state() == State::Master
        {
            self.brief_takeovers.record_yield(now, self.election.settings(), seen.claim.mac);
        }

        let cx = &mut Context { now, election: &self.election, log_limiter: &mut self.log_limiter, out };
        self.claims.receive(interface, seen, &self.bursts, &mut self.monitor, cx);
    }

    /// Whether another master announces the last VIP. VIPs are announced in the configured order.
    fn completes_announcement(&self, seen: &Sighting) -> bool {
        matches!(seen.evidence, Evidence::Announcement | Evidence::VirtualMacMessage)
            && self.vips().monitored().last().is_some_and(|vip| vip.address == seen.claim.address)
    }

    /// Records a conflicting advert from a router that advertises every `interval`.
    pub fn record_router_conflict(
        &mut self,
        now: Instant,
        what: Conflict,
        interval: Duration,
        out: &mut Vec<Action>,
    ) {
        let cx = &mut Context { now, election: &self.election, log_limiter: &mut self.log_limiter, out };
        self.monitor.record_advert(what, interval, cx);
    }

    /// Handles a clock jump of length `time`, which may have been a pause of the machine. If peers would have
    /// taken over meanwhile, a master announces its VIPs again to repair neighbour caches.
    pub fn handle_clock_jump(&mut self, now: Instant, time: Duration, out: &mut Vec<Action>) {
        if self.is_master() && time > min_peer_timeout(self.settings()) && !self.election.is_silent(now) {
            let cx = &mut Context { now, election: &self.election, log_limiter: &mut self.log_limiter, out };
            self.bursts.repair_caches(cx.settings().announce.repeat.get(), cx);
        }
    }

    /// Announces the VIPs after another member of the sync group received a lower-priority advert.
    pub fn announce_after_lower_priority(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.election.is_advertising() {
            let cx = &mut Context { now, election: &self.election, log_limiter: &mut self.log_limiter, out };
            self.bursts.answer_lower_priority(cx);
        }
    }

    /// Announces a master's VIPs once, because its predecessor has sent its last segment from them.
    pub fn announce_after_drain(&self, now: Instant, out: &mut Vec<Action>) {
        if self.election.is_advertising() && !self.election.is_silent(now) {
            self.vips().announce(1, out);
        }
    }

    /// Adds and announces a master's VIPs, routes and rules again after another program removed one, and logs `why`.
    pub fn restore_resources(&mut self, now: Instant, why: &str, out: &mut Vec<Action>) {
        if self.election.is_advertising() && self.election.reported_state() == State::Master {
            warn!(instance = %self.election.name(), "{why}");
            self.run_election(now, out, |election, out| out.apply(election, Effect::AddVips));
        }
    }

    /// Repeats the instance's current state on the notify FIFO after a reload (`fifo_write_vrrp_states_on_reload`).
    pub fn notify_kept_state(&self, out: &mut Vec<Action>) {
        if self.state() != State::Init {
            out.push(notice(&self.election, NoticeKind::Kept(self.election.script_state())));
        }
    }

    /// Runs `notify_drain`, also after the instance has stopped.
    pub fn notify_drain(&self, out: &mut Vec<Action>) {
        if self.settings().notify.drain.is_some() {
            out.push(notice(&self.election, NoticeKind::Draining));
        }
    }

    /// Raises or clears a lease, fencing or service alert (`notify_alert`).
    pub fn notify_alert(&mut self, what: TakeoverAlert, is_over: bool, out: &mut Vec<Action>) {
        self.notifier.notify_alert(what, is_over, &self.election, out);
    }
}

/// The parts of an instance other than its election, borrowed for one event.
struct Parts<'a> {
    now: Instant,
    codec: &'a mut AdvertCodec,
    bursts: &'a mut Bursts,
    claims: &'a mut ClaimHandler,
    monitor: &'a mut ConflictMonitor,
    brief_takeovers: &'a mut BriefTakeoverWatch,
    notifier: &'a mut Notifier,
    log_limiter: &'a mut PacketLogLimiter,
    out: &'a mut Vec<Action>,
}

impl Parts<'_> {
    fn enter_state(&mut self, election: &Election, state: State) {
        self.log_limiter.reset();
        // MASTER is notified only when the VIPs have been added.
        if state == election.reported_state() {
            self.notifier.notify_state(election, self.out);
        }

        let cx = &mut Context { now: self.now, election, log_limiter: self.log_limiter, out: self.out };
        if state != State::Master {
            self.claims.stop_probing();
        }
        match state {
            State::Master => self.codec.counters_mut().became_master += 1,
            State::Backup => self.monitor.end(|conflict, _| conflict.needs_master(), cx),
            State::Fault | State::Init => self.monitor.end(|_, _| true, cx),
        }
    }
}

impl EffectSink for Parts<'_> {
    fn apply(&mut self, election: &Election, effect: Effect<'_>) {
        let now = self.now;
        let vips = Vips::of(election);
        let settings = election.settings();
        let cx = &mut Context { now, election, log_limiter: self.log_limiter, out: self.out };

        match effect {
            Effect::SendAdvert(priority) => {
                self.codec.transmit(now, election, priority, |action| cx.out.push(action))
            }
            Effect::AddVips => {
                *self.bursts = Bursts::after_first(now, &settings.announce);
                self.claims.record_first_burst();
                self.bursts.follow_preemption(cx);
                vips.add_resources(cx.out);
            }
            Effect::RemoveVips => {
                self.codec.counters_mut().rare().released_master += 1;
                vips.withdraw(cx.out);
            }
            Effect::UpdateVips(before) => {
                // A stalled master announces nothing while it listens for another master, and all VIPs afterwards.
                if vips.follow_path(before, cx.out) && election.is_advertising() {
                    self.apply(election, Effect::AnnounceVips);
                }
            }
            Effect::BlockVips => vips.block(&vips.held().into(), cx.out),
            Effect::DropRefusals => cx.out.push(Action::DropRefusals(vips.held().into())),
            Effect::AnnounceVips => {
                *self.bursts = Bursts::after_first(now, &settings.announce);
                self.claims.record_first_burst();
                vips.announce_again(cx.out);
            }
            Effect::AnnounceSource => {
                if let Some(path) = &election.conditions().path
                    && let Some(own) = path.own_announcement
                {
                    cx.out.push(Action::Announce { addresses: Arc::new([own]), repeat: 1 });
                }
            }
            Effect::Entered(state) => self.enter_state(election, state),
            Effect::ReportState => self.notifier.notify_state(election, cx.out),
            Effect::PriorityChanged => {
                if settings.notify.priority_changes {
                    let kind = NoticeKind::PriorityChanged(election.script_state());
                    cx.out.push(notice(election, kind));
                }
            }
            Effect::MasterChanged => cx.log_limiter.reset(),
            Effect::LowerMaster(peer, interval) => self.monitor.record_lower_master(peer, interval, cx),
            Effect::AnswerLowerPriority { is_answered } => {
                self.bursts.answer_lower_priority(cx);
                if is_answered {
                    cx.out.push(notice(election, NoticeKind::LowerPriorityAdvert));
                }
                if is_answered && settings.notify.master_rx_lower_pri.is_some() {
                    self.brief_takeovers.record_script(now, settings);
                }
            }
        }
    }

    fn may_log(&mut self, message: PacketMessage) -> bool {
        self.log_limiter.admit(self.now, message)
    }

    fn record_second_master(
        &mut self,
        election: &Election,
        peer: Peer,
        interval: AdvertInterval,
    ) -> Option<Instant> {
        let cx = &mut Context { now: self.now, election, log_limiter: self.log_limiter, out: self.out };
        self.monitor.record_second_master(peer, interval, cx)
    }
}

#[cfg(test)]
mod tests;

#[cfg(test)]
pub(super) use tests::settings as test_settings;
