//! Builds the adverts of one instance (RFC 9568 §7.2), validates and authenticates received ones (§7.1), and counts both.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use tracing::{debug, info, warn};
use vrrpd_model::config::{OldChecksum, Transport, VrrpInstance};
use vrrpd_model::units::{Instant, Version, WirePriority};

use super::action::{Action, Transmission};
use super::authenticator::Authenticator;
use super::context::Context;
use super::counters::CompactCounters;
use super::election::Election;
use super::log_limiter::PacketMessage;
use super::peer_check::{PeerError, peer_error};
use super::rejected::{RejectReason, Rejected, RejectedAdvert};
use super::state::State;
use crate::packet::vrrp::decode;
use crate::packet::{
    Addresses, Advert, ChecksumForm, Datagram, DecodeError, Freshness, ReceivedAdvert,
    RequiredAuthentication, Requirements, format_addresses,
};

/// How long after it was sent an advert may return to this node.
const MAX_REFLECTION_DELAY: Duration = Duration::from_millis(50);

/// A decoded advert, or `None` if its sender is not acceptable.
pub(super) type Decoded<'a> = Result<Option<ReceivedAdvert<'a>>, DecodeError>;

/// The state that sending and receiving adverts needs, apart from that of the election.
#[derive(Debug)]
pub(super) struct AdvertCodec {
    addresses: Addresses,
    authenticator: Authenticator,
    /// The IPv4 identification field of the last advert.
    id: u16,
    /// When the last advert was sent.
    sent_at: Option<Instant>,
    counters: CompactCounters,
}

impl AdvertCodec {
    pub(super) fn new(settings: &VrrpInstance) -> Self {
        Self {
            addresses: addresses_to_advertise(settings),
            authenticator: Authenticator::new(settings),
            id: 0,
            sent_at: None,
            counters: CompactCounters::default(),
        }
    }

    pub(super) fn reconfigure(&mut self, old: &VrrpInstance, new: &VrrpInstance) {
        self.addresses = addresses_to_advertise(new);
        if new.authentication != old.authentication || new.transport != old.transport {
            self.authenticator.reconfigure(new);
        }
    }

    pub(super) fn authenticator(&self) -> &Authenticator {
        &self.authenticator
    }

    pub(super) fn authenticator_mut(&mut self) -> &mut Authenticator {
        &mut self.authenticator
    }

    pub(super) fn counters(&self) -> &CompactCounters {
        &self.counters
    }

    #[inline]
    pub(super) fn counters_mut(&mut self) -> &mut CompactCounters {
        &mut self.counters
    }

    /// Sends one advert to the multicast group or to every unicast peer.
    pub(super) fn transmit(
        &mut self,
        now: Instant,
        election: &Election,
        priority: WirePriority,
        mut out: impl FnMut(Action),
    ) {
        let Some(path) = &election.conditions().path else { return };

        self.id = self.id.checked_add(1).unwrap_or(1);
        self.sent_at = Some(now);
        self.counters.sent += 1;
        if priority == WirePriority::Release {
            self.counters.rare().release_sent += 1;
            debug!(instance = %election.name(), "sent 0 priority");
        }

        let settings = election.settings();
        let authentication = self.authenticator.next(now);
        let send_to = |destination, hop_limit| {
            Action::Send(Transmission {
                advert: Advert {
                    vrid: settings.vrid,
                    priority,
                    interval: settings.advert_interval,
                    addresses: self.addresses.clone(),
                },
                authentication: authentication.clone(),
                checksum: checksum_form(settings),
                source: path.source,
                destination,
                interface: path.interface,
                hop_limit,
                id: self.id,
            })
        };

        match &settings.transport {
            Transport::Multicast { group } => out(send_to(*group, Some(255))),
            Transport::Unicast(unicast) => {
                let default_hop_limit = if path.source.is_ipv4() { Some(255) } else { None };
                let hop_limit = unicast.ttl.or(default_hop_limit);
                for peer in &unicast.peers {
                    out(send_to(peer.address, hop_limit));
                }
            }
        }

        self.save_replay_state(now, election, out);
    }

    /// Whether a packet is this instance's last advert, which some virtual switches return to its sender. Only its time
    /// tells it from the advert of a clone with the same address. Of two such nodes, at least one sees the other.
    pub(super) fn is_reflected(&self, now: Instant, election: &Election, datagram: &Datagram<'_>) -> bool {
        let Some(sent_at) = self.sent_at else { return false };
        let limit = MAX_REFLECTION_DELAY.min(election.settings().advert_interval.duration() / 3);
        election.source() == Some(datagram.source)
            && now.since(sent_at).saturating_sub(datagram.waited) < limit
    }

    /// Saves the replay-protection state if a save is due. A restarted VRRP process tolerates a slightly
    /// outdated state.
    #[inline]
    fn save_replay_state(&mut self, now: Instant, election: &Election, out: impl FnOnce(Action)) {
        if self.authenticator.take_save_due(now) {
            out(Action::SaveReplayState(election.name().clone(), election.reported_state()));
        }
    }

    /// Validates a packet, counts it, and logs why it is rejected.
    pub(super) fn accept<'a>(&mut self, datagram: &Datagram<'a>, cx: &mut Context<'_>) -> Decoded<'a> {
        let from = datagram.source;
        let decoded = decode(datagram, &self.requirements(cx.now, cx.election, from));
        let advert = decoded.inspect_err(|error| self.reject(from, *error, cx))?;

        if ignores_adverts(cx.election) {
            if cx.may_log(PacketMessage::OwnerIgnores) {
                info!(
                    instance = %cx.election.name(), %from,
                    "ignoring an advert, because this node is the address owner (`owner_ignore_adverts`)"
                );
            }
            return Ok(None);
        }
        if !self.check_peer(datagram, advert.freshness, cx) {
            return Ok(None);
        }

        self.counters.received += 1;
        if advert.priority == WirePriority::Release {
            self.counters.rare().release_received += 1;
        }
        self.record_freshness(from, advert.freshness, cx);
        Ok(Some(advert))
    }

    /// Validates a packet that takes no part in the election, and records nothing.
    pub(super) fn inspect<'a>(
        &self,
        now: Instant,
        election: &Election,
        datagram: &Datagram<'a>,
    ) -> Decoded<'a> {
        let mut requirements = self.requirements(now, election, datagram.source);
        if let RequiredAuthentication::Header { after, .. } = &mut requirements.proof
            && election.is_master()
        {
            // In a split brain each master counts by itself, so this node's sequence number says nothing about replays.
            *after = 0;
        }

        let advert = decode(datagram, &requirements)?;
        if peer_error(election.settings(), datagram, advert.freshness).is_some() {
            return Ok(None);
        }
        Ok(Some(advert))
    }

    /// Returns the requirements for a packet from `from`.
    fn requirements(&self, now: Instant, election: &Election, from: IpAddr) -> Requirements<'_> {
        let settings = election.settings();
        Requirements {
            family: settings.family,
            interval: settings.advert_interval,
            proof: self.authenticator.required(now, from, election.source()),
            multicast: matches!(settings.transport, Transport::Multicast { .. }),
            old_group: old_group(settings),
        }
    }

    fn reject(&mut self, from: IpAddr, error: DecodeError, cx: &mut Context<'_>) {
        self.counters.rare().count(error);
        if !cx.may_log(PacketMessage::Dropped(error)) {
            return;
        }

        let name = cx.election.name();
        let ours = cx.settings().version();
        warn!(instance = %name, "{}", Rejected { from, error, ours });
        if let Some(reason) = RejectReason::of(error) {
            cx.out.push(Action::Reject(RejectedAdvert { name: name.clone(), from, reason }));
        }
    }

    /// Records the sequence number or timestamp of an accepted advert, so that a replay of it is rejected.
    fn record_freshness(&mut self, from: IpAddr, freshness: Freshness, cx: &mut Context<'_>) {
        if freshness == Freshness::None
            && self.authenticator.has_trailers()
            && cx.may_log(PacketMessage::Unsigned)
        {
            warn!(instance = %cx.election.name(), %from, "accepting adverts without an HMAC trailer");
        }
        if self.authenticator.is_skewed(cx.now, freshness) && cx.may_log(PacketMessage::Skewed) {
            warn!(
                instance = %cx.election.name(), %from,
                "the sender's clock differs from this host's by more than half of `time_window`; check time \
                 synchronization"
            );
        }

        self.authenticator.record_received(from, freshness);
        self.save_replay_state(cx.now, cx.election, |action| cx.out.push(action));
    }

    /// Returns whether an advert's sender is acceptable. If not, counts and logs the packet.
    fn check_peer(&mut self, datagram: &Datagram<'_>, freshness: Freshness, cx: &mut Context<'_>) -> bool {
        let from = datagram.source;
        match peer_error(cx.settings(), datagram, freshness) {
            None => return true,
            Some(PeerError::Unknown) => {
                self.counters.rare().source_errors += 1;
                if cx.may_log(PacketMessage::UnknownSource) {
                    warn!(instance = %cx.election.name(), "unicast source address {from} not a unicast peer");
                }
            }
            Some(PeerError::HopLimit { hops, min, max }) => {
                self.counters.rare().hop_limit_errors += 1;
                if cx.may_log(PacketMessage::PeerHops) {
                    warn!(instance = %cx.election.name(), "TTL/HL {hops} from {from} not in range [{min}, {max}]");
                }
            }
        }
        false
    }

    /// Returns whether an advert lists the instance's VIPs. If not, counts and logs it.
    pub(super) fn check_addresses(
        &mut self,
        from: IpAddr,
        advert: &ReceivedAdvert<'_>,
        cx: &mut Context<'_>,
    ) -> bool {
        if lists_own_addresses(cx.election, from, advert) {
            return true;
        }

        self.counters.rare().address_list_errors += 1;
        if cx.may_log(PacketMessage::AddressList) {
            warn_of_other_addresses(from, advert, cx);
        }
        false
    }
}

/// Whether an advert lists as many addresses as the instance has VIPs, and no others. With `skip_check_adv_addr`, a
/// backup compares only the number in the adverts of its master.
fn lists_own_addresses(election: &Election, from: IpAddr, advert: &ReceivedAdvert<'_>) -> bool {
    let settings = election.settings();
    // keepalived 2.4 leaves repeated entries out.
    let distinct = settings.addresses.len();
    if advert.listing.count() != distinct && advert.listing.count() != distinct + settings.repeated.len() {
        return false;
    }

    let is_from_master = election.state() == State::Backup
        && election.known_master().current().is_some_and(|master| master.address == from);
    if settings.skip_check_adv_addr && is_from_master {
        return true;
    }

    // The order is usually the same, which avoids the quadratic search.
    advert.listing.iter().eq(settings.advertised_vips())
        || advert.listing.iter().all(|theirs| settings.advertised_vips().any(|own| own == theirs))
}

/// Logs the mismatches between an advert and the configuration that are tolerated, so that a cluster can
/// be reconfigured node by node. Returns `true` if there is no mismatch.
pub(super) fn check_consistency(from: IpAddr, advert: &ReceivedAdvert<'_>, cx: &mut Context<'_>) -> bool {
    let own = cx.settings().advert_interval;
    let same_interval = advert.interval == own;
    if !same_interval && cx.may_log(PacketMessage::Interval) {
        info!(
            instance = %cx.election.name(), %from,
            "advertisement interval mismatch ours = {} centi-sec rcv'd={} centi-sec",
            own.duration().as_millis() / 10, advert.interval.duration().as_millis() / 10
        );
    }

    let form_matters = own.version() == Version::V3 && from.is_ipv4();
    let same_form = !form_matters || advert.form == checksum_form(cx.settings());
    if !same_form && cx.may_log(PacketMessage::ChecksumForm) {
        info!(
            instance = %cx.election.name(), %from, theirs = ?advert.form,
            "accepting adverts with a different VRRPv3 checksum method; see `v3_checksum_as_v2`"
        );
    }

    same_interval && same_form
}

fn warn_of_other_addresses(from: IpAddr, advert: &ReceivedAdvert<'_>, cx: &Context<'_>) {
    let ours = cx.settings().addresses.len();
    let theirs = advert.listing.count();
    let missing =
        cx.settings().advertised_vips().find(|own| advert.listing.iter().all(|theirs| theirs != *own));
    let priority = advert.priority.byte();
    let list = format_addresses(advert.listing.iter());

    match missing {
        Some(missing) if ours == theirs => warn!(
            instance = %cx.election.name(),
            "ip address associated with VRID {} not present in advert from {from}: {missing}; it has priority \
             {priority} and lists {list}",
            cx.settings().vrid
        ),
        Some(_) | None => warn!(
            instance = %cx.election.name(),
            "expected {ours} VIPs but received {theirs} from {from}, which has priority {priority} and lists {list}"
        ),
    }
}

/// Whether `owner_ignore_adverts` is in effect. It is not while the owner waits for its successor's advert.
pub(super) fn ignores_adverts(election: &Election) -> bool {
    election.settings().owner_ignore_adverts && election.priority().is_owner() && !election.is_handing_over()
}

/// Whether this instance has sent the packet itself, because `unicast_peer` lists one of this host's addresses.
pub(super) fn is_looped_back(election: &Election, datagram: &Datagram<'_>) -> bool {
    let Transport::Unicast(unicast) = &election.settings().transport else { return false };
    election.source() == Some(datagram.source)
        && unicast.peers.iter().any(|peer| peer.address == datagram.destination)
}

/// Returns the checksum form that the instance sends.
fn checksum_form(settings: &VrrpInstance) -> ChecksumForm {
    match &settings.transport {
        _ if settings.v3_checksum_as_v2 => ChecksumForm::MessageOnly,
        Transport::Unicast(unicast) => match unicast.old_checksum {
            OldChecksum::Sent(group) => ChecksumForm::GroupHeader(group),
            OldChecksum::Accepted(_) | OldChecksum::Never => ChecksumForm::PseudoHeader,
        },
        Transport::Multicast { .. } => ChecksumForm::PseudoHeader,
    }
}

/// Returns the multicast group that a unicast advert's checksum may cover with `old_unicast_checksum`.
fn old_group(settings: &VrrpInstance) -> Option<Ipv4Addr> {
    let Transport::Unicast(unicast) = &settings.transport else { return None };
    match unicast.old_checksum {
        OldChecksum::Accepted(group) | OldChecksum::Sent(group) => Some(group),
        OldChecksum::Never => None,
    }
}

/// Returns the VIPs to list in adverts. The configuration ensures one family and a size that fits a packet;
/// otherwise the list is truncated or empty.
pub(super) fn addresses_to_advertise(settings: &VrrpInstance) -> Addresses {
    Addresses::new(
        settings.family,
        settings.advertised_vips().chain(settings.repeated.iter().copied()).take(Addresses::MAX),
    )
    .unwrap_or_else(|| Addresses::none(settings.family))
}
