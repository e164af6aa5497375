//! Recognizes an instance's conflicts in adverts, ARP and neighbor discovery, and reports when they begin and end.

use std::net::IpAddr;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{AdvertInterval, IfName, Instant, MacAddr, WirePriority};

use super::action::{Action, NoticeKind};
use super::advert_codec::{AdvertCodec, ignores_adverts, own_addresses};
use super::announce::Bursts;
use super::conflict::{Claimant, Conflict, Difference};
use super::conflicts::{Confirmation, Conflicts, Timing};
use super::context::Context;
use super::log_limiter::PacketMessage;
use super::notifier::notice;
use super::reason::Reason;
use super::sighting::{AddressProbe, Evidence, Sighting};
use super::state::{Peer, State};
use crate::packet::neighbour::ProbeMark;
use crate::packet::vrrp::{peek, stated_interval};
use crate::packet::{Claim, Datagram, DecodeError, Freshness, HeaderError};

/// The conflicts of one instance with other hosts.
#[derive(Debug, Default)]
pub(super) struct ConflictMonitor {
    conflicts: Conflicts,
    /// One of the instance's VIPs from the latest advert that had a different list.
    shared_vip: Option<IpAddr>,
    sporadic_claims: SporadicClaims,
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

impl ConflictMonitor {
    #[inline]
    pub(super) fn conflicts(&self) -> &Conflicts {
        &self.conflicts
    }

    /// Whether a recent advert has listed other VIPs than the instance has.
    pub(super) fn has_seen_other_vips(&self, now: Instant) -> bool {
        self.conflicts.suspects(now, |what| !what.shows_holder())
    }

    /// Returns one of the instance's VIPs that a recent advert has listed together with other VIPs.
    pub(super) fn vip_in_other_list(&self, now: Instant) -> Option<IpAddr> {
        self.shared_vip.filter(|_| self.has_seen_other_vips(now))
    }

    /// Ends the conflicts that have expired, and sends a duplicate address probe if one is due.
    pub(super) fn due(&mut self, cx: &mut Context<'_>) {
        let now = cx.now;
        self.end(|_, expires_at| now >= expires_at, cx);
        let Some(probe) = self.conflicts.take_due_probe(now) else { return };
        if !cx.settings().has_vmac() {
            return cx.out.push(Action::Probe(probe));
        }
        // Once adverts show the other master, a reply would only move the clients to it.
        if !self.conflicts.suspects(now, Conflict::explains_claims) {
            cx.out.push(Action::Probe(AddressProbe { mark: Some(ProbeMark::Held), ..probe }));
        }
    }

    /// Handles an ARP or neighbor discovery message about a VIP. If it shows that another host has the VIP, the master
    /// probes for it until the other host stops answering.
    pub(super) fn handle_claim(
        &mut self,
        interface: &IfName,
        seen: &Sighting,
        bursts: &mut Bursts,
        cx: &mut Context<'_>,
    ) {
        if cx.election.is_silent(cx.now) || !cx.election.is_master() {
            return;
        }
        let Claim { address, mac } = seen.claim;
        let has_virtual_mac = |what| matches!(what, Conflict::Claimed(.., Claimant::VirtualRouter));
        let claimant = match seen.evidence {
            Evidence::Probe => {
                // The master that has just fallen silent may be behind a firewall, and then sends nothing but probes.
                if bursts.is_second_pending()
                    && matches!(cx.election.reason(), Reason::MasterDown(_, Some(_)))
                {
                    self.probe_other_master(cx.now, seen.probe, Some(mac), cx.settings());
                }
                return bursts.answer_probe(&self.conflicts, cx);
            }
            Evidence::VirtualMacProbe(virtual_mac) => {
                // If both masters probed, the replies would move the clients back and forth. The mark is proof enough.
                self.conflicts.leave_probing_to(mac, cx.now);
                let seen = Sighting { claim: Claim { address, mac: virtual_mac }, probe: None, ..*seen };
                return self.record_claim(interface, &seen, Claimant::VirtualRouter, bursts, cx);
            }
            Evidence::Release => {
                self.sporadic_claims = SporadicClaims::default();
                return bursts.answer_release(cx);
            }
            Evidence::Handover => {
                self.sporadic_claims = SporadicClaims::default();
                return bursts.announce_after_release(cx);
            }
            Evidence::ReflectedProbe => return self.end(|what, _| has_virtual_mac(what), cx),
            Evidence::VirtualMacReply if !self.conflicts.suspects(cx.now, has_virtual_mac) => return,
            Evidence::VirtualMacMessage | Evidence::VirtualMacReply => Claimant::VirtualRouter,
            Evidence::Announcement => Claimant::Announcer,
            Evidence::Use => Claimant::Host,
        };
        self.record_claim(interface, seen, claimant, bursts, cx);
    }

    /// Records that `claimant` seems to have a VIP, and starts the probes that verify it.
    fn record_claim(
        &mut self,
        interface: &IfName,
        seen: &Sighting,
        claimant: Claimant,
        bursts: &mut Bursts,
        cx: &mut Context<'_>,
    ) {
        let Claim { address, mac } = seen.claim;
        // An announcement after a message that may be this node's own would cause the next such message.
        let is_verified = seen.evidence != Evidence::VirtualMacMessage;
        if is_verified {
            bursts.record_claim(cx.now);
            if cx.may_log(PacketMessage::Claimed) {
                info!(
                    instance = %cx.election.name(),
                    "{mac} on {interface} claims {address}; the VIPs will be announced when that host has released it"
                );
            }
        }

        if self.conflicts.suspects(cx.now, Conflict::explains_claims) {
            // The other master's adverts may stop: keepalived postpones its own for each one that it rejects. Unlike an
            // announcement, a probe also reveals this node to that master without attracting clients.
            return self.probe_other_master(cx.now, seen.probe, Some(mac), cx.settings());
        }
        let what = Conflict::Claimed(address, mac, claimant);
        // A host that answers probes is seen every second. Without this exception, any other would never be reported.
        let is_sporadic = is_verified && !self.conflicts.is_continuous(cx.now, what);
        let is_silent = (is_sporadic && self.sporadic_claims.record(cx.now))
            || (seen.evidence == Evidence::Announcement && self.conflicts.has_silent_host());
        let timing = if is_silent {
            Timing::SILENT_HOST
        } else {
            Timing::of_claims(cx.settings().advert_interval.duration())
        };
        if let Some(probe) = seen.probe {
            self.conflicts.start_probing(cx.now, what, timing, probe);
        }
        if is_verified && self.record(what, timing, cx) && cx.may_log(PacketMessage::Contested) {
            warn!(
                instance = %cx.election.name(),
                "{mac} on {interface} also has VIP {address}: either a duplicate address, or split brain with a master \
                 whose adverts do not arrive"
            );
        }
    }

    /// Starts or continues probing for a VIP that another host may hold as MASTER. This raises no conflict. `mac` is that
    /// host's address, if it is known.
    pub(super) fn probe_other_master(
        &mut self,
        now: Instant,
        probe: Option<AddressProbe>,
        mac: Option<MacAddr>,
        settings: &VrrpInstance,
    ) {
        // Switches move a virtual MAC address to the port of any master that answers a probe.
        if settings.has_vmac() {
            return;
        }
        let Some(probe) = probe else { return };
        // The first reply replaces a MAC address that is not the sender's.
        let what = Conflict::Claimed(probe.target, mac.unwrap_or(probe.mac), Claimant::Announcer);
        let timing = Timing::of_claims(settings.advert_interval.duration());
        self.conflicts.start_probing(now, what, timing, probe);
        self.conflicts.prolong(now, what, timing);
    }

    /// Counts an advert that a master has captured on `interface`, ahead of the firewall. It changes no election timer
    /// and no state: dropping it may be the operator's decision.
    pub(super) fn count_tapped(
        &mut self,
        interface: &IfName,
        datagram: &Datagram<'_>,
        codec: &AdvertCodec,
        cx: &mut Context<'_>,
    ) {
        if !cx.election.is_master() || cx.election.is_silent(cx.now) || ignores_adverts(cx.election) {
            return;
        }
        // A firewall may deliberately separate two clusters that use the same VRID.
        if !shares_a_vip(cx.settings(), datagram) {
            return;
        }
        let from = datagram.source;
        let advert = match codec.inspect(cx.now, cx.election, datagram) {
            Ok(Some(advert)) => advert,
            // AH is another IP protocol, so the instance's socket never receives this packet.
            Err(error @ DecodeError::Header(HeaderError::Presence)) => {
                return self.record_rejected_advert(datagram, error, cx);
            }
            Ok(None) | Err(_) => return,
        };
        let WirePriority::Is(priority) = advert.priority else { return self.end_split_brain_with(from, cx) };
        let what = Conflict::AdvertsBlocked(from, priority);
        // One sender is followed at a time, because only a delivered packet from that sender refutes the suspicion.
        if self.conflicts.suspects(cx.now, |other| other.is_kind_of(what) && !other.has_peer_of(what)) {
            return;
        }
        let timing = Timing::of_adverts(cx.settings().advert_interval.duration(), advert.interval.duration());
        let is_fresh = match advert.freshness {
            Freshness::Sequence(number) => self.conflicts.accept_sequence(cx.now, what, timing, number),
            Freshness::None | Freshness::Stamp(_) => true,
        };
        if is_fresh && self.record(what, timing, cx) && cx.may_log(PacketMessage::Blocked) {
            warn!(
                instance = %cx.election.name(),
                "Adverts from {from} reach {interface} but are dropped by this host; run `vrrpd doctor`"
            );
        }
    }

    /// Records the conflict that a rejected advert reveals, if any.
    pub(super) fn record_rejected_advert(
        &mut self,
        datagram: &Datagram<'_>,
        error: DecodeError,
        cx: &mut Context<'_>,
    ) {
        let from = datagram.source;
        let what = match (error, peek(datagram)) {
            // The password is right. Two masters count AH sequence numbers by themselves, and one falls behind.
            (DecodeError::Header(HeaderError::Replayed { .. }), Some((WirePriority::Is(priority), _)))
                if cx.election.is_master() =>
            {
                Some(Conflict::SecondMaster(from, priority))
            }
            _ => Difference::of(error).map(|difference| {
                // Another cluster with the same VRID is a mismatch, but no VIP is on two nodes.
                let is_peer = shares_a_vip(cx.settings(), datagram);
                Conflict::Disagreement(from, if is_peer { difference } else { Difference::Addresses })
            }),
        };
        if let Some(what) = what {
            self.record_advert(what, stated_interval(datagram), cx);
        }
    }

    /// Records an accepted advert whose list of VIPs differs from the instance's.
    pub(super) fn record_other_addresses(
        &mut self,
        datagram: &Datagram<'_>,
        interval: AdvertInterval,
        cx: &mut Context<'_>,
    ) {
        self.shared_vip = find_shared_vip(cx.settings(), datagram);
        let difference =
            if self.shared_vip.is_some() { Difference::SomeAddresses } else { Difference::Addresses };
        self.record_advert(Conflict::Disagreement(datagram.source, difference), interval.duration(), cx);
    }

    /// Records an advert from a second master. Returns when the split brain began, once it is confirmed.
    pub(super) fn record_second_master(
        &mut self,
        peer: Peer,
        interval: AdvertInterval,
        cx: &mut Context<'_>,
    ) -> Option<Instant> {
        let what = Conflict::SecondMaster(peer.address, peer.priority);
        self.record_advert(what, interval.duration(), cx);
        self.conflicts.confirmed().find(|(_, other)| other.is_kind_of(what)).map(|(since, _)| since)
    }

    /// Records an advert from a lower-priority master. One that receives this node's adverts yields before the conflict
    /// is confirmed.
    pub(super) fn record_lower_master(&mut self, peer: Peer, interval: AdvertInterval, cx: &mut Context<'_>) {
        let Peer { address: from, priority } = peer;
        let ours = cx.election.priority();
        if self.record_second_master(peer, interval, cx).is_some() && cx.may_log(PacketMessage::SecondMaster)
        {
            warn!(
                instance = %cx.election.name(),
                "Split brain: {from} stays MASTER with priority {priority} although ours is {ours}, so it does not \
                 receive or accept our adverts; check its firewall, the switch and its authentication settings"
            );
        }
    }

    /// Records a conflicting advert from a router that advertises every `interval`.
    pub(super) fn record_advert(&mut self, what: Conflict, interval: Duration, cx: &mut Context<'_>) {
        let timing = Timing::of_adverts(cx.settings().advert_interval.duration(), interval);
        self.record(what, timing, cx);
    }

    /// Returns whether the conflict has lasted long enough to be reported.
    fn record(&mut self, what: Conflict, timing: Timing, cx: &mut Context<'_>) -> bool {
        if matches!(cx.election.state(), State::Init | State::Fault) {
            // In these states another router is expected to be MASTER.
            return false;
        }
        let confirmation = self.conflicts.record(cx.now, what, timing);
        if let Confirmation::New(what) = confirmation {
            let state = cx.election.reported_state();
            cx.out.push(notice(cx.election, NoticeKind::Conflict { what, state, is_over: false }));
        }
        confirmation != Confirmation::Pending
    }

    /// Ends a split brain with the master at `from`, which has sent priority 0.
    pub(super) fn end_split_brain_with(&mut self, from: IpAddr, cx: &mut Context<'_>) {
        self.end(|what, _| what.needs_master() && what.router() == Some(from), cx);
    }

    pub(super) fn end(&mut self, is_over: impl Fn(Conflict, Instant) -> bool, cx: &mut Context<'_>) {
        while let Some(what) = self.conflicts.take(&is_over) {
            let state = cx.election.reported_state();
            cx.out.push(notice(cx.election, NoticeKind::Conflict { what, state, is_over: true }));
        }
    }
}

/// Whether an advert lists one of the instance's VIPs, or lists none like the instance's own adverts.
fn shares_a_vip(settings: &VrrpInstance, datagram: &Datagram<'_>) -> bool {
    find_shared_vip(settings, datagram).is_some()
        || (settings.addresses.is_empty() && peek(datagram).is_some_and(|(_, listing)| listing.count() == 0))
}

/// Returns the first of the instance's VIPs that an advert lists.
fn find_shared_vip(settings: &VrrpInstance, datagram: &Datagram<'_>) -> Option<IpAddr> {
    let (_, listing) = peek(datagram)?;
    listing.iter().find(|theirs| own_addresses(settings).any(|own| own == *theirs))
}
