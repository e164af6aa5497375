//! Recognizes an instance's conflicts in adverts, and reports when these and lasting claims begin and end.

use std::net::IpAddr;
use std::time::Duration;

use tracing::warn;
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{AdvertInterval, IfName, Instant, WirePriority};

use super::action::NoticeKind;
use super::advert_codec::{AdvertCodec, ignores_adverts};
use super::conflict::{Conflict, Difference};
use super::conflicts::{Confirmation, ConflictSet, Timing};
use super::context::Context;
use super::log_limiter::PacketMessage;
use super::notifier::notice;
use super::state::{Peer, State};
use crate::packet::vrrp::{peek, stated_interval};
use crate::packet::{Datagram, DecodeError, Freshness, HeaderError, Listing};

/// The conflicts of one instance with other hosts.
#[derive(Debug, Default)]
pub(super) struct ConflictMonitor {
    conflicts: ConflictSet,
    /// One of the instance's VIPs from the latest advert that had a different list.
    shared_vip: Option<IpAddr>,
    /// The instance's advertised VIPs that the last valid advert has left out.
    unlisted_vips: Box<[IpAddr]>,
    /// The VIPs of the last valid advert that the instance did not advertise at that time.
    foreign_vips: Box<[IpAddr]>,
}

impl ConflictMonitor {
    #[inline]
    pub(super) fn conflicts(&self) -> &ConflictSet {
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

    pub(super) fn unlisted_vips(&self) -> &[IpAddr] {
        &self.unlisted_vips
    }

    pub(super) fn foreign_vips(&self) -> &[IpAddr] {
        &self.foreign_vips
    }

    /// Records the VIPs of a valid advert.
    pub(super) fn record_listing(&mut self, settings: &VrrpInstance, listing: Listing<'_>) {
        // The lists are usually equal, which avoids the quadratic search.
        if listing.iter().eq(settings.advertised_vips()) {
            self.unlisted_vips = Box::default();
            self.foreign_vips = Box::default();
            return;
        }

        self.unlisted_vips =
            settings.advertised_vips().filter(|own| listing.iter().all(|theirs| theirs != *own)).collect();
        self.foreign_vips =
            listing.iter().filter(|theirs| settings.advertised_vips().all(|own| own != *theirs)).collect();
    }

    /// Ends the conflicts that have expired.
    pub(super) fn due(&mut self, cx: &mut Context<'_>) {
        let now = cx.now;
        self.end(|_, expires_at| now >= expires_at, cx);
    }

    /// Reports a claim to a VIP that has lasted `since` an earlier time. Returns the open conflict, which may still
    /// name an earlier claimant.
    pub(super) fn report_claim(
        &mut self,
        since: Instant,
        claim: Conflict,
        timing: Timing,
        cx: &mut Context<'_>,
    ) -> Conflict {
        let confirmation = self.conflicts.record_since(cx.now, since, claim, timing);
        notify_if_new(confirmation, cx);
        let open = self.conflicts.confirmed().find(|(_, open)| open.is_kind_of(claim));
        open.map_or(claim, |(_, open)| open)
    }

    /// Keeps a reported claim open.
    pub(super) fn prolong_claim(&mut self, now: Instant) {
        self.conflicts.prolong(now, |conflict| matches!(conflict, Conflict::Claimed(..)));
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
        notify_if_new(confirmation, cx);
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

fn notify_if_new(confirmation: Confirmation, cx: &mut Context<'_>) {
    if let Confirmation::New(what) = confirmation {
        let state = cx.election.reported_state();
        cx.out.push(notice(cx.election, NoticeKind::Conflict { what, state, is_over: false }));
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
    listing.iter().find(|theirs| settings.advertised_vips().any(|own| own == *theirs))
}
