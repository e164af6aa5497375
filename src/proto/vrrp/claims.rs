//! How a master reacts to the ARP and neighbor discovery messages of other hosts that concern its VIPs.
//!
//! A master does not answer another host's claim to a VIP. That host may be about to win the election, and two masters
//! that answer each other make clients alternate between them. The master probes for the VIP instead, and announces the
//! VIPs once that host no longer has them. A claim that lasts is reported as a conflict.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{IfName, Instant, MacAddr};

use super::action::{Action, Announcement};
use super::announce::Bursts;
use super::announce_limit::AnnounceLimit;
use super::claim_state::ClaimState;
use super::conflict::{Claimant, Conflict};
use super::conflict_monitor::ConflictMonitor;
use super::conflicts::{ConflictSet, Timing};
use super::context::Context;
use super::log_limiter::PacketMessage;
use super::sighting::{AddressProbe, Evidence, Sighting};
use super::suspicion::Suspicion;
use super::vips::{Vips, push_announcements};
use crate::packet::Claim;
use crate::packet::neighbour::ProbeMark;

/// The time without claims after which another host no longer has the VIP. The reply to one probe may be lost.
const CLAIM_TIMEOUT: Duration = Duration::from_millis(2_500);
/// How often the search for leftover VIPs probes for each. One probe or its reply may be lost.
const LEFTOVER_PROBES_PER_VIP: usize = 2;

/// A master's probes, and its announcements after the claims of other hosts.
#[derive(Debug, Default)]
pub(super) struct ClaimHandler {
    state: ClaimState,
    /// Rate limit for announcing the VIPs after another master has released them.
    release_answers: AnnounceLimit,
    /// Rate limit for answering probes. It is separate, so that a host that keeps probing cannot delay the others.
    probe_answers: AnnounceLimit,
    sporadic_claims: SporadicClaims,
    /// The progress of the search for VIPs that a silent master has left behind, or `None` without a search.
    leftover_probes_sent: Option<usize>,
}

/// Counts the claims of a host that answers no probe, and is therefore seen too rarely to confirm a conflict.
#[derive(Debug, Default)]
struct SporadicClaims {
    count: u8,
    last: Option<Instant>,
}

impl SporadicClaims {
    /// The number of claims after which the host is reported.
    const THRESHOLD: u8 = 5;
    /// A longer pause between two claims restarts the count.
    const MAX_PAUSE: Duration = Duration::from_secs(20);

    /// Records a claim, and returns whether the host must be reported.
    fn record(&mut self, now: Instant) -> bool {
        if self.last.is_some_and(|last| now.since(last) > Self::MAX_PAUSE) {
            self.count = 0;
        }
        self.last = Some(now);
        self.count = self.count.saturating_add(1);
        self.count >= Self::THRESHOLD
    }
}

/// Received messages.
impl ClaimHandler {
    /// Handles a message about a VIP that has arrived on `interface`.
    pub(super) fn receive(
        &mut self,
        interface: &IfName,
        seen: &Sighting,
        bursts: &Bursts,
        monitor: &mut ConflictMonitor,
        cx: &mut Context<'_>,
    ) {
        if cx.election.is_silent(cx.now) || !cx.election.is_master() {
            return;
        }

        let claimant = match seen.evidence {
            Evidence::Probe => return self.receive_probe(seen, bursts, monitor, cx),
            Evidence::VirtualMacProbe(virtual_mac) => {
                // If both masters probed, the replies would move the clients back and forth. The mark is proof enough.
                if let Some(suspicion) = self.state.suspicion_mut() {
                    suspicion.leave_probing_to(seen.claim.mac, cx.now);
                }
                let seen = Sighting { claim: Claim { mac: virtual_mac, ..seen.claim }, probe: None, ..*seen };
                return self.receive_claim(interface, &seen, Claimant::VirtualRouter, monitor, cx);
            }
            Evidence::Release | Evidence::Handover => return self.receive_release(seen.evidence, bursts, cx),
            Evidence::ReflectedProbe => return self.receive_own_probe(monitor, cx),
            Evidence::VirtualMacReply if !self.suspects_virtual_router(cx.now) => return,
            Evidence::VirtualMacMessage | Evidence::VirtualMacReply => Claimant::VirtualRouter,
            Evidence::Announcement => Claimant::Announcer,
            Evidence::Use => Claimant::Host,
        };
        self.receive_claim(interface, seen, claimant, monitor, cx);
    }

    /// Announces the VIPs when another host sends an ordinary probe for one. That host may have held the VIP, so
    /// clients may still have its MAC address. A second master also probes, so during a conflict this node announces
    /// only when the conflict has ended.
    fn receive_probe(
        &mut self,
        seen: &Sighting,
        bursts: &Bursts,
        monitor: &mut ConflictMonitor,
        cx: &mut Context<'_>,
    ) {
        // The master that has just fallen silent may be behind a firewall, and then sends nothing but probes.
        if bursts.is_second_pending() && cx.election.last_transition().follows_silence() {
            self.probe_other_master(cx.now, seen.probe, Some(seen.claim.mac), cx.settings(), monitor);
        }
        if bursts.covers_release(cx) || self.is_claimed() {
            return;
        }

        if let Some(until) = self.other_holder_expected_by(monitor.conflicts())
            && cx.now < until
        {
            self.state.claim(until);
        }
        let rounds = self.probe_answers.request(cx.now, 1);
        self.announce_unless_claimed(rounds, cx);
    }

    /// Ends the claim of a master that has released the VIPs, and announces them unless the last burst suffices. It
    /// never does after a `fast_handover`, in which that master has kept the VIPs beyond the burst.
    fn receive_release(&mut self, evidence: Evidence, bursts: &Bursts, cx: &mut Context<'_>) {
        self.sporadic_claims = SporadicClaims::default();
        if evidence == Evidence::Release && !self.is_claimed() && bursts.covers_release(cx) {
            return;
        }

        self.state.end_claim();
        let rounds = self.release_answers.request(cx.now, 1);
        self.announce_unless_claimed(rounds, cx);
    }

    /// The link reflects frames, so the messages with the virtual MAC address were this node's own.
    fn receive_own_probe(&mut self, monitor: &mut ConflictMonitor, cx: &mut Context<'_>) {
        if self.state.suspicion().is_some_and(Suspicion::concerns_virtual_router) {
            self.state.end_suspicion();
            monitor.end(|conflict, _| matches!(conflict, Conflict::Claimed(..)), cx);
        }
    }

    /// Records that `claimant` seems to have a VIP, and starts the probes that verify it.
    fn receive_claim(
        &mut self,
        interface: &IfName,
        seen: &Sighting,
        claimant: Claimant,
        monitor: &mut ConflictMonitor,
        cx: &mut Context<'_>,
    ) {
        let Claim { address, mac } = seen.claim;
        // An announcement after a message that may be this node's own would cause the next such message.
        let is_verified = seen.evidence != Evidence::VirtualMacMessage;
        if is_verified {
            self.state.claim(cx.now + CLAIM_TIMEOUT);
            if cx.may_log(PacketMessage::Claimed) {
                info!(
                    instance = %cx.election.name(),
                    "{mac} on {interface} claims {address}; the VIPs will be announced when that host has released it"
                );
            }
        }

        if monitor.conflicts().suspects(cx.now, Conflict::explains_claims) {
            // The other master's adverts may stop: keepalived postpones its own for each one that it rejects. Unlike an
            // announcement, a probe also reveals this node to that master without attracting clients.
            return self.probe_other_master(cx.now, seen.probe, Some(mac), cx.settings(), monitor);
        }
        if !is_verified && seen.probe.is_none() {
            return;
        }

        let claim = Conflict::Claimed(address, mac, claimant);
        let timing = if is_verified && self.is_from_silent_host(cx.now, seen.evidence) {
            Timing::SILENT_HOST
        } else {
            Timing::of_claims(cx.settings().advert_interval.duration())
        };
        self.state.suspect(Suspicion::new(cx.now, Some(claim), timing));
        let Some(suspicion) = self.state.suspicion_mut() else { return };
        if let Some(probe) = seen.probe {
            suspicion.start_probing(cx.now, probe);
        }

        if is_verified && let Some(conflict) = suspicion.record_claim(cx.now, claim, timing) {
            suspicion.record_report(monitor.report_claim(suspicion.since(), conflict, timing, cx));
            if cx.may_log(PacketMessage::Contested) {
                warn!(
                    instance = %cx.election.name(),
                    "{mac} on {interface} also has VIP {address}: either a duplicate address, or split brain with a \
                     master whose adverts do not arrive"
                );
            }
        }
    }

    /// Counts a claim, and returns whether its sender must be reported although it answers no probe. A host that
    /// answers them is seen every second.
    fn is_from_silent_host(&mut self, now: Instant, evidence: Evidence) -> bool {
        let suspicion = self.state.suspicion();
        let is_sporadic = suspicion.is_none_or(|suspicion| suspicion.next_sign_by() < now);
        let is_known =
            evidence == Evidence::Announcement && suspicion.is_some_and(Suspicion::concerns_silent_host);
        (is_sporadic && self.sporadic_claims.record(now)) || is_known
    }

    /// Starts or continues probing for a VIP that another host may hold as MASTER. This raises no conflict. `mac` is that
    /// host's address, if it is known.
    pub(super) fn probe_other_master(
        &mut self,
        now: Instant,
        probe: Option<AddressProbe>,
        mac: Option<MacAddr>,
        settings: &VrrpInstance,
        monitor: &mut ConflictMonitor,
    ) {
        // Switches move a virtual MAC address to the port of any master that answers a probe.
        if settings.has_vmac() {
            return;
        }
        let Some(probe) = probe else { return };

        let conflict = mac.map(|mac| Conflict::Claimed(probe.target, mac, Claimant::Announcer));
        self.state.suspect(Suspicion::new(
            now,
            conflict,
            Timing::of_claims(settings.advert_interval.duration()),
        ));
        if let Some(suspicion) = self.state.suspicion_mut() {
            suspicion.start_probing(now, probe);
            suspicion.prolong(now);
        }
        monitor.prolong_claim(now);
    }

    fn is_claimed(&self) -> bool {
        self.state.claimed_until().is_some()
    }

    fn suspects_virtual_router(&self, now: Instant) -> bool {
        self.state
            .suspicion()
            .is_some_and(|suspicion| suspicion.concerns_virtual_router() && now <= suspicion.expires_at())
    }

    /// Returns the time by which another host that still has a VIP will have shown that again, by ARP or by an advert.
    fn other_holder_expected_by(&self, conflicts: &ConflictSet) -> Option<Instant> {
        conflicts.other_holder_expected_by().max(self.state.suspicion().map(Suspicion::next_sign_by))
    }

    /// Announces the monitored VIPs `rounds` times, unless another host has one of them.
    fn announce_unless_claimed(&self, rounds: u32, cx: &mut Context<'_>) {
        if !self.is_claimed()
            && let Some(path) = Vips::of(cx.election).held_path()
        {
            push_announcements(&path.monitored, rounds, cx.out);
        }
    }
}

/// The search for VIPs that a silent master has left behind. A reply to its probes is handled like any other claim.
impl ClaimHandler {
    pub(super) fn begin_leftover_search(&mut self) {
        self.leftover_probes_sent = Some(0);
    }

    pub(super) fn leftover_probes_sent(&self) -> Option<usize> {
        self.leftover_probes_sent
    }

    pub(super) fn has_suspicion(&self, now: Instant) -> bool {
        self.state.suspicion().is_some_and(|suspicion| now <= suspicion.expires_at())
    }

    /// Whether `seen` is a reply from the virtual MAC address of a host on which a silent master has left the VIP.
    pub(super) fn is_leftover_reply(&self, seen: &Sighting) -> bool {
        seen.evidence == Evidence::VirtualMacReply
            && self.state.suspicion().is_some_and(Suspicion::concerns_leftover)
    }

    /// Returns the next one of `vips` to probe for. The search ends with the last probe.
    pub(super) fn take_leftover_candidate(&mut self, vips: &[Announcement]) -> Option<Announcement> {
        let sent = self.leftover_probes_sent.take()?;
        if sent + 1 < vips.len() * LEFTOVER_PROBES_PER_VIP {
            self.leftover_probes_sent = Some(sent + 1);
        }
        vips.get(sent.checked_rem(vips.len())?).copied()
    }

    pub(super) fn probe_for_leftover(
        &mut self,
        vip: &Announcement,
        probe: AddressProbe,
        cx: &mut Context<'_>,
    ) {
        if !cx.settings().has_vmac() {
            return cx.out.push(Action::Probe(probe));
        }

        // A reply from the virtual MAC address is accepted only during a suspicion.
        let conflict = Conflict::Claimed(vip.address, vip.mac, Claimant::VirtualRouter);
        let timing = Timing::of_claims(cx.settings().advert_interval.duration());
        self.state.suspect(Suspicion::of_leftover(cx.now, conflict, timing));
        cx.out.push(Action::Probe(AddressProbe { mark: Some(ProbeMark::Held), ..probe }));
    }
}

/// Timers, and events of the instance.
impl ClaimHandler {
    /// Returns when to call [`Self::probe_if_due`].
    #[inline]
    pub(super) fn probe_deadline(&self) -> Option<Instant> {
        self.state.suspicion()?.next_probe()
    }

    /// Ends an expired suspicion, or sends its next probe.
    pub(super) fn probe_if_due(&mut self, conflicts: &ConflictSet, cx: &mut Context<'_>) {
        let Some(suspicion) = self.state.suspicion_mut() else { return };
        if suspicion.expires_at() <= cx.now {
            return self.state.end_suspicion();
        }
        let Some(probe) = suspicion.take_due_probe(cx.now) else { return };

        if !cx.settings().has_vmac() {
            return cx.out.push(Action::Probe(probe));
        }
        // Once adverts show the other master, a reply would only move the clients to it.
        if !conflicts.suspects(cx.now, Conflict::explains_claims) {
            cx.out.push(Action::Probe(AddressProbe { mark: Some(ProbeMark::Held), ..probe }));
        }
    }

    /// Returns when to call [`Self::announce_if_due`], if the master is advertising.
    #[inline]
    pub(super) fn announcement_deadline(&self) -> Option<Instant> {
        Instant::earliest(&[
            self.release_answers.deadline(),
            self.probe_answers.deadline(),
            self.state.claimed_until(),
        ])
    }

    /// Announces the VIPs if a claim has expired, or if the rate limit has postponed an answer until now.
    pub(super) fn announce_if_due(&mut self, conflicts: &ConflictSet, cx: &mut Context<'_>) {
        if self.is_claimed()
            && let Some(until) = self.other_holder_expected_by(conflicts)
        {
            self.state.claim(until);
        }
        let has_expired = self.state.claimed_until().is_some_and(|until| until <= cx.now);
        if has_expired {
            self.state.end_claim();
        }

        let postponed = self.release_answers.due(cx.now).max(self.probe_answers.due(cx.now));
        self.announce_unless_claimed(postponed.max(has_expired.into()), cx);
    }

    /// Records that the master has announced all VIPs as after a takeover, which makes pending answers needless.
    pub(super) fn record_first_burst(&mut self) {
        self.state.end_claim();
        self.release_answers = AnnounceLimit::default();
        self.probe_answers = AnnounceLimit::default();
    }

    /// Ends the probes of an instance that is leaving MASTER.
    pub(super) fn stop_probing(&mut self) {
        self.leftover_probes_sent = None;
        self.state.end_suspicion();
    }
}
