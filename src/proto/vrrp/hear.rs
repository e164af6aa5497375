//! What one virtual router does with a received packet (RFC 9568 §6.4.2, §6.4.3, §7.1).
//!
//! A packet that is rejected touches no timer and no state.

use std::net::IpAddr;
use std::time::Duration;

use tracing::{debug, info, warn};
use vrrpd_model::config::{Preemption, Transport};
use vrrpd_model::units::master_down;
use vrrpd_model::units::{AdvertInterval, Instant, Priority, Version, WirePriority};

use super::instance::Instance;
use super::phase::{Backup, Phase, Wait};
use super::rejected::{Mistake, Rejected, Rejection};
use super::remarks::Remark;
use super::say::{checksum_form, old_group};
use super::{Action, Conflict, Difference, Duty, NoticeKind, Reason};
use crate::packet::vrrp::{Heard, decode};
use crate::packet::{Datagram, Demands, Freshness, in_words};

/// Minimum time between two answers to lower-priority or priority 0 adverts.
const ANSWER_GAP: Duration = Duration::from_millis(10);

impl Instance {
    /// Handles a packet for this virtual router (RFC 9568 §6.4.2, §6.4.3, §7.1). A rejected packet changes no
    /// timer and no state.
    //=> receive
    pub fn hear(&mut self, now: Instant, datagram: &Datagram<'_>, out: &mut Vec<Action>) {
        self.last_heard.forget();
        if self.is_quiet(now) || matches!(self.phase, Phase::Init | Phase::Fault) {
            return;
        }
        match decode(datagram, &self.demands(now, datagram.source)) {
            Ok(advert) => self.judge(now, datagram, &advert, out),
            Err(error) => {
                self.counters.rare().count(error);
                if self.remarks.is_new(now, Remark::Dropped(error)) {
                    let rejected =
                        Rejected { from: datagram.source, why: error, ours: self.settings.version() };
                    warn!(instance = %self.name(), "{rejected}");
                    let mistake = Mistake::of(error).into_iter();
                    let from = datagram.source;
                    out.extend(
                        mistake.map(|mistake| {
                            Action::Reject(Rejection { name: self.name.clone(), from, mistake })
                        }),
                    );
                }
                if let Some(difference) = Difference::of(error) {
                    self.disagrees(now, Conflict::Disagreement(datagram.source, difference), out);
                }
            }
        }
    }

    //=> expectations
    fn demands(&self, now: Instant, from: IpAddr) -> Demands<'_> {
        let own = self.conditions.path.as_ref().map(|path| path.source);
        Demands {
            family: self.settings.family,
            interval: self.settings.advert_interval,
            proof: self.authenticity.proof(now, from, own),
            multicast: matches!(self.settings.transport, Transport::Multicast { .. }),
            old_group: old_group(&self.settings),
        }
    }

    /// Applies the checks that depend on the configuration to a decoded advert, then handles it in the
    /// current state.
    //=> handle_advert
    fn judge(&mut self, now: Instant, datagram: &Datagram<'_>, advert: &Heard<'_>, out: &mut Vec<Action>) {
        let from = datagram.source;
        if self.settings.owner_ignore_adverts && self.conditions.priority.is_owner() {
            if self.remarks.is_new(now, Remark::OwnerIgnores) {
                info!(instance = %self.name(), %from, "ignoring advert: we own the addresses");
            }
            return;
        }
        if !self.is_from_a_peer(now, datagram, advert.freshness) {
            return;
        }
        self.counters.received += 1;
        self.believe(now, from, advert.freshness, out);
        let is_consistent = self.compare(now, from, advert, out);
        if advert.priority == WirePriority::Release {
            self.counters.rare().release_received += 1;
        }
        self.give_up_if_stalled(now, out);
        match self.phase {
            Phase::Init | Phase::Fault => {}
            Phase::Backup(backup) => {
                let arrived = came_at(now, datagram.waited, advert.interval);
                let is_master = self.hear_in_backup(now, arrived, backup, from, advert);
                if is_master && is_consistent && self.authenticity.is_plain() {
                    self.remember(datagram);
                }
            }
            Phase::Master(_) => {
                if self.notice_stall(now) {
                    self.hear_while_listening(now, from, advert, out);
                } else {
                    self.hear_in_master(now, from, advert, out);
                }
            }
        }
    }

    /// Records the sequence number or timestamp of an accepted advert, so that a replay of it is rejected.
    //=> record_freshness
    fn believe(&mut self, now: Instant, from: IpAddr, freshness: Freshness, out: &mut Vec<Action>) {
        if freshness == Freshness::None
            && self.authenticity.has_trailers()
            && self.remarks.is_new(now, Remark::Unsigned)
        {
            warn!(instance = %self.name(), %from, "accepting adverts without an HMAC trailer");
        }
        if self.authenticity.is_skewed(now, freshness) && self.remarks.is_new(now, Remark::Skewed) {
            warn!(instance = %self.name(), %from, "the sender's clock is more than half of time_window away from ours");
        }
        self.authenticity.heard(from, freshness);
        self.tell_a_successor(now, |order| out.push(order));
    }

    /// Checks `check_unicast_src` and the peer's TTL range. The sender of a signed unicast advert must always
    /// be a peer.
    //=> check_peer
    fn is_from_a_peer(&mut self, now: Instant, datagram: &Datagram<'_>, freshness: Freshness) -> bool {
        let peers = match &self.settings.transport {
            Transport::Unicast(unicast)
                if unicast.check_source || matches!(freshness, Freshness::Stamp(_)) =>
            {
                &unicast.peers
            }
            Transport::Unicast(_) | Transport::Multicast { .. } => return true,
        };
        let from = datagram.source;
        let Some(peer) = peers.iter().find(|peer| peer.address == from) else {
            self.counters.rare().source_errors += 1;
            if self.remarks.is_new(now, Remark::Stranger) {
                warn!(instance = %self.name(), "unicast source address {from} not a unicast peer");
            }
            return false;
        };
        let (min, max) = (peer.min_ttl, peer.max_ttl);
        match datagram.hop_limit {
            Some(hops) if !(min..=max).contains(&hops) => {
                self.counters.rare().hop_limit_errors += 1;
                if self.remarks.is_new(now, Remark::PeerHops) {
                    warn!(instance = %self.name(), "TTL/HL {hops} from {from} not in range [{min}, {max}]");
                }
                false
            }
            Some(_) | None => true,
        }
    }

    /// Logs the differences between an advert and the configuration that do not make it invalid; rolling
    /// changes of a cluster depend on that. Returns whether there are none.
    //=> check_consistency
    fn compare(&mut self, now: Instant, from: IpAddr, advert: &Heard<'_>, out: &mut Vec<Action>) -> bool {
        let own = self.settings.advert_interval;
        let same_interval = advert.interval == own;
        if !same_interval && self.remarks.is_new(now, Remark::Interval) {
            info!(
                instance = %self.name(), %from,
                "advertisement interval mismatch ours = {} centi-sec rcv'd={} centi-sec",
                own.duration().as_millis() / 10, advert.interval.duration().as_millis() / 10
            );
        }
        let form_matters = own.version() == Version::V3 && from.is_ipv4();
        let same_form = !form_matters || advert.form == checksum_form(&self.settings);
        if !same_form && self.remarks.is_new(now, Remark::ChecksumForm) {
            info!(instance = %self.name(), %from, theirs = ?advert.form, "accepting the other VRRPv3 checksum form");
        }
        let known_master =
            matches!(self.phase, Phase::Backup(_)) && self.master.is_some_and(|(master, _)| master == from);
        let skips_set = self.settings.skip_check_adv_addr && known_master;
        let same_addresses = self.lists_our_addresses(advert, skips_set);
        if !same_addresses {
            self.counters.rare().address_list_errors += 1;
            if self.remarks.is_new(now, Remark::AddressList) {
                self.warn_of_other_addresses(from, advert);
            }
            self.disagrees(now, Conflict::Disagreement(from, Difference::Addresses), out);
        }
        same_interval && same_form && same_addresses
    }

    fn lists_our_addresses(&self, advert: &Heard<'_>, count_only: bool) -> bool {
        advert.listing.count() == self.settings.addresses.len()
            && (count_only
                || advert.listing.iter().eq(self.own_addresses())
                || advert.listing.iter().all(|theirs| self.own_addresses().any(|own| own == theirs)))
    }

    fn own_addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.settings.addresses.iter().map(|address| address.prefix.address())
    }

    fn warn_of_other_addresses(&self, from: IpAddr, advert: &Heard<'_>) {
        let (ours, theirs) = (self.settings.addresses.len(), advert.listing.count());
        let missing = self.own_addresses().find(|own| advert.listing.iter().all(|theirs| theirs != *own));
        let (priority, list) = (advert.priority.byte(), in_words(advert.listing.iter()));
        match missing {
            Some(missing) if ours == theirs => warn!(
                instance = %self.name(),
                "ip address associated with VRID {} not present in advert from {from}: {missing}; it has priority \
                 {priority} and lists {list}",
                self.settings.vrid
            ),
            Some(_) | None => warn!(
                instance = %self.name(),
                "expected {ours} VIPs but received {theirs} from {from}, which has priority {priority} and lists {list}"
            ),
        }
    }

    /// Handles an advert in BACKUP; timers count from `arrived`. Returns whether its sender is accepted as
    /// master for as long as it sends the same.
    //=> receive_in_backup
    fn hear_in_backup(
        &mut self,
        now: Instant,
        arrived: Instant,
        backup: Backup,
        from: IpAddr,
        advert: &Heard<'_>,
    ) -> bool {
        let priority = match advert.priority {
            WirePriority::Release => {
                debug!(instance = %self.name(), %from, "Backup received priority 0 advertisement");
                let wishes = backup.wishes && self.replaces().is_none();
                let left = Backup { since: arrived, wait: Wait::Skew, wishes, loser_ends: None, ..backup };
                self.phase = Phase::Backup(left);
                return false;
            }
            WirePriority::Is(priority) => priority,
        };
        let is_offered = self.is_offered(from, priority);
        if self.respects(priority) && !is_offered {
            self.follow(arrived, None, from, priority, advert);
            return true;
        }
        let patience_ends = match self.settings.preemption {
            Preemption::Delayed(delay) if !is_offered => Some(backup.patience_ends.unwrap_or(now + delay)),
            Preemption::Delayed(_) | Preemption::Immediate | Preemption::Never => None,
        };
        if patience_ends.is_some_and(|ends| now < ends) {
            self.follow(arrived, patience_ends, from, priority, advert);
            return false;
        }
        let ours = self.conditions.priority;
        let silence = master_down(ours, advert.interval, self.settings.down_timer_adverts);
        let (loser, loser_ends) = (Some((from, priority)), Some(arrived + silence));
        // A backup that waits for this master's lease may extend its timer again after each advert.
        let is_excused = backup.is_excused && self.replaces().is_none();
        self.phase = Phase::Backup(Backup { loser, loser_ends, is_excused, ..backup });
        if self.remarks.is_new(now, Remark::Discarded) {
            info!(instance = %self.name(), "received lower priority ({priority}) advert from {from} - discarding");
        }
        false
    }

    /// Accepts `from` as master: adopts its advert interval and restarts the master-down timer.
    fn follow(
        &mut self,
        arrived: Instant,
        patience_ends: Option<Instant>,
        from: IpAddr,
        priority: Priority,
        advert: &Heard<'_>,
    ) {
        if self.master.is_none_or(|(master, _)| master != from) {
            self.remarks.forget();
            debug!(instance = %self.name(), %priority, "master set to {from}");
        }
        self.master = Some((from, priority));
        self.last_master = Some(priority);
        self.master_interval = advert.interval;
        self.phase = Phase::Backup(Backup { patience_ends, ..Backup::waiting(arrived, Wait::MasterDown) });
    }

    /// Handles an advert while a stalled master listens for a replacement. It sends no answer in this phase.
    //=> receive_while_listening
    fn hear_while_listening(&mut self, now: Instant, from: IpAddr, advert: &Heard<'_>, out: &mut Vec<Action>) {
        let WirePriority::Is(priority) = advert.priority else { return };
        self.doubt_lease();
        let loses = self.settings.preemption == Preemption::Never || self.wins(priority, from);
        if loses && !self.stays_by_lease(now, from, priority, out) {
            info!(instance = %self.name(), %from, %priority, "another master took over while we were not running");
            self.yield_to(now, from, priority, advert, out);
        }
    }

    //=> receive_in_master
    fn hear_in_master(&mut self, now: Instant, from: IpAddr, advert: &Heard<'_>, out: &mut Vec<Action>) {
        let WirePriority::Is(priority) = advert.priority else {
            debug!(instance = %self.name(), %from, "Master received priority 0 message");
            // A backup that gets no answer becomes MASTER after its skew time, which for most priorities is
            // at least this gap.
            let gap = ANSWER_GAP.min(self.settings.advert_interval.duration() / 256);
            if self.may_answer(now, gap, true) {
                self.advertise(now, out);
            }
            return;
        };
        self.doubt_lease();
        let ours = self.conditions.priority;
        if priority == ours && self.conditions.path.as_ref().is_some_and(|path| path.source == from) {
            if self.remarks.is_new(now, Remark::OwnAddress) {
                warn!(
                    instance = %self.name(), %from,
                    "WARNING - equal priority advert received from remote host with our IP address."
                );
            }
            self.disagrees(now, Conflict::SecondMaster(from, priority), out);
            return;
        }
        if priority == ours && ours.is_owner() && self.remarks.is_new(now, Remark::TwoOwners) {
            warn!(
                instance = %self.name(),
                "CONFIGURATION ERROR: local instance and {from} are both configured as address owner, please resolve"
            );
        }
        let loses = self.wins(priority, from);
        if loses && self.stays_by_lease(now, from, priority, out) {
            // The advert makes the other master check its lease. The rate limit keeps two such masters from
            // answering each other forever.
            if self.may_answer(now, self.settings.advert_interval.duration(), true) {
                self.advertise(now, out);
            }
        } else if loses {
            let why = if priority > ours {
                format!("higher priority {priority}, ours {ours}")
            } else {
                format!("same priority {priority} but higher IP address than ours")
            };
            info!(instance = %self.name(), "Master received advert from {from} with {why}");
            if self.settings.higher_prio_send_advert {
                self.advertise(now, out);
            }
            self.yield_to(now, from, priority, advert, out);
        } else {
            self.answer_loser(now, from, priority, out);
        }
    }

    /// Whether the other master wins the election against this one (RFC 9568 §6.4.3).
    //=> peer_wins
    fn wins(&self, priority: Priority, from: IpAddr) -> bool {
        let ours = self.conditions.priority;
        let higher_address = || self.conditions.path.as_ref().is_some_and(|path| from > path.source);
        priority > ours || (priority == ours && higher_address())
    }

    /// Leaves MASTER for a higher-priority master. No priority 0 advert is needed, because the peer is MASTER
    /// already.
    fn yield_to(
        &mut self,
        now: Instant,
        from: IpAddr,
        priority: Priority,
        advert: &Heard<'_>,
        out: &mut Vec<Action>,
    ) {
        self.withdraw(out);
        self.master = Some((from, priority));
        self.last_master = Some(priority);
        self.master_interval = advert.interval;
        let why = if self.conditions.duty == Duty::Yielding {
            Reason::Switchover(Some((from, priority)))
        } else {
            Reason::BetterMaster(from, priority)
        };
        self.enter_backup(now, Wait::MasterDown, why, out);
    }

    /// Answers a lower-priority master at once (RFC 9568 §6.4.3), so that it yields and switches relearn this
    /// node's port.
    //=> answer_lower_priority
    fn answer_loser(&mut self, now: Instant, from: IpAddr, priority: Priority, out: &mut Vec<Action>) {
        let ours = self.conditions.priority;
        if self.remarks.is_new(now, Remark::Discarded) {
            let relation = if priority == ours { "same" } else { "lower" };
            info!(
                instance = %self.name(),
                "Received advert from {from} with {relation} priority {priority}, ours {ours}, forcing new election"
            );
        }
        self.watch_rival(now, from, priority, out);
        let advertises = !self.settings.lower_prio_no_advert;
        let answers = self.may_answer(now, ANSWER_GAP, advertises);
        if answers && advertises {
            self.advertise(now, out);
        }
        self.announce_over_loser(now, out);
        if answers {
            self.notify(NoticeKind::HeardLowerPriority, out);
        }
    }

    /// Returns whether an answer may be sent now. If not, and `by_advert` is set, one early advert answers
    /// all packets of the gap: a flood must not cause a flood of answers.
    //=> take_answer_slot
    fn may_answer(&mut self, now: Instant, gap: Duration, by_advert: bool) -> bool {
        let Phase::Master(master) = &mut self.phase else { return false };
        match master.answered {
            // The advert that answers this packet is already scheduled.
            Some(answered) if now < answered => false,
            Some(answered) if now < answered + gap => {
                if by_advert {
                    let planned = answered + gap;
                    master.answered = Some(planned);
                    master.next_advert = master.next_advert.min(planned);
                }
                false
            }
            Some(_) | None => {
                master.answered = Some(now);
                true
            }
        }
    }

    /// Warns of a split brain: a lower-priority master that receives this node's adverts would have yielded
    /// by now.
    //=> detect_split_brain
    fn watch_rival(&mut self, now: Instant, from: IpAddr, priority: Priority, out: &mut Vec<Action>) {
        let is_split_brain = self.disagrees(now, Conflict::SecondMaster(from, priority), out);
        if is_split_brain && self.remarks.is_new(now, Remark::Rival) {
            warn!(
                instance = %self.name(),
                "{from} stays MASTER with priority {priority} although ours is {}: it does not hear our adverts, or \
                 rejects them; is the link one-way, does a firewall or a switch drop them, does its authentication \
                 differ?",
                self.conditions.priority
            );
        }
    }
}

/// Returns the arrival time of a packet that was read at `now`. A packet that was queued for a whole interval
/// counts from `now`, because later adverts may have been dropped from the full socket buffer.
//=> arrival_time
pub(super) fn came_at(now: Instant, waited: Duration, interval: AdvertInterval) -> Instant {
    if waited < interval.duration() { now - waited } else { now }
}
