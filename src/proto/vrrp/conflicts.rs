//! Decides when conflicting packets amount to a lasting [`Conflict`], and when that conflict has ended.
//!
//! Packets that merely cross on the wire are not a conflict. A conflict is reported once when it has lasted
//! long enough, and once when it ends.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::conflict::Conflict;

/// Minimum time that conflicting adverts must last to be reported, however short the advert interval.
const MIN_ADVERT_THRESHOLD: Duration = Duration::from_secs(1);
/// Minimum time for which another host must use a VIP to be reported. It covers the replies to three probes.
const MIN_CLAIM_THRESHOLD: Duration = Duration::from_secs(2);
/// Minimum time without conflicting packets after which a conflict ends. With the default advert interval, three
/// packets in a row may be lost.
const MIN_TIMEOUT: Duration = Duration::from_secs(5);
/// How much later than its interval an advert may arrive without ending a conflict.
const ADVERT_SLACK: Duration = Duration::from_secs(1);
/// Time after which a conflict with a host that answers no probe ends. Hosts send ARP only when they need to.
const SILENT_HOST_TIMEOUT: Duration = Duration::from_secs(60);

/// The times that confirm and end one conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timing {
    /// How long conflicting packets must keep arriving to confirm the conflict.
    threshold: Duration,
    /// The longest pause between two packets that does not restart the threshold.
    max_pause: Duration,
    /// How long a confirmed conflict stays open after its last packet.
    timeout: Duration,
}

impl Timing {
    /// The timing for a host that has used a VIP many times although it answers no probe.
    pub(super) const SILENT_HOST: Self =
        Self { threshold: Duration::ZERO, max_pause: MIN_CLAIM_THRESHOLD, timeout: SILENT_HOST_TIMEOUT };

    /// Returns the timing for the adverts of another router, given the instance's advert interval and the sender's.
    pub(super) fn of_adverts(own: Duration, senders: Duration) -> Self {
        // Three intervals, less half an interval so that jitter does not make it four.
        let three_intervals = own * 5 / 2;
        Self {
            threshold: three_intervals.max(MIN_ADVERT_THRESHOLD),
            // Each hiccup ends with an advert of the interim master. Those of several hiccups must not add up.
            max_pause: three_intervals.max(MIN_ADVERT_THRESHOLD / 2).max(senders * 3 / 2),
            timeout: MIN_TIMEOUT.max(senders + ADVERT_SLACK),
        }
    }

    /// Returns the timing for ARP messages and neighbor advertisements. It leaves time for the sender's next advert,
    /// which would end the conflict or reveal its cause.
    pub(super) fn of_claims(advert_interval: Duration) -> Self {
        let threshold = (advert_interval * 3 / 2).max(MIN_CLAIM_THRESHOLD);
        Self { threshold, max_pause: MIN_CLAIM_THRESHOLD, timeout: MIN_TIMEOUT }
    }

    pub(super) fn threshold(self) -> Duration {
        self.threshold
    }

    /// Returns the time by which a conflict that continues sends its next packet.
    pub(super) fn next_packet_by(self, last_packet: Instant) -> Instant {
        last_packet + self.max_pause
    }

    /// Returns when a conflict ends if no further packet arrives.
    pub(super) fn expiry(self, last_packet: Instant, is_confirmed: bool) -> Instant {
        if is_confirmed { last_packet + self.timeout } else { self.next_packet_by(last_packet) }
    }
}

/// A confirmed or suspected conflict.
#[derive(Clone, Copy, Debug)]
struct Entry {
    what: Conflict,
    /// The confirmed conflict before another peer continued it. The alerts for its beginning and its end must match.
    original: Option<Conflict>,
    since: Instant,
    last: Instant,
    /// When the last packet from the peer of `what` arrived.
    last_from_peer: Instant,
    timing: Timing,
    is_confirmed: bool,
    /// The last sequence number of the sender's authentication header.
    sequence: Option<u32>,
}

impl Entry {
    /// Adopts what a packet shows. A confirmed conflict changes its peer only after that has fallen silent, as after a
    /// failover, so that it does not alternate between two senders.
    fn follow(&mut self, now: Instant, what: Conflict) {
        if self.what.has_peer_of(what) {
            self.what = self.what.updated(what);
        } else if !self.is_confirmed {
            self.what = what;
        } else if now.since(self.last_from_peer) > self.timing.max_pause {
            self.original.get_or_insert(self.what);
            self.what = what;
        } else {
            return;
        }
        self.last_from_peer = now;
    }

    fn expires_at(&self) -> Instant {
        self.timing.expiry(self.last, self.is_confirmed)
    }

    #[inline]
    fn deadline(&self) -> Option<Instant> {
        self.is_confirmed.then(|| self.expires_at())
    }
}

/// Whether a conflict has lasted long enough to be reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Confirmation {
    Pending,
    /// The last packet has confirmed the given conflict.
    New(Conflict),
    Known,
}

/// The conflicts of one instance. At most one of each kind is kept, because a sender can forge any number of
/// addresses.
#[derive(Debug, Default)]
pub(super) struct ConflictSet {
    entries: Vec<Entry>,
}

impl ConflictSet {
    /// Records a conflicting packet.
    pub(super) fn record(&mut self, now: Instant, what: Conflict, timing: Timing) -> Confirmation {
        let entry = self.entry(now, what, timing);
        entry.last = now;
        entry.timing = timing;
        entry.follow(now, what);
        if entry.is_confirmed {
            return Confirmation::Known;
        }
        entry.is_confirmed = now.since(entry.since) >= timing.threshold;
        if entry.is_confirmed { Confirmation::New(entry.what) } else { Confirmation::Pending }
    }

    /// Returns the entry for the kind of `what`. It is a new one unless a conflict of that kind is open or suspected.
    fn entry(&mut self, now: Instant, what: Conflict, timing: Timing) -> &mut Entry {
        self.entries.retain(|entry| entry.is_confirmed || now <= entry.expires_at());
        let index = self.entries.iter().position(|entry| entry.what.is_kind_of(what)).unwrap_or_else(|| {
            self.entries.push(Entry {
                what,
                original: None,
                since: now,
                last: now,
                last_from_peer: now,
                timing,
                is_confirmed: false,
                sequence: None,
            });
            self.entries.len() - 1
        });
        &mut self.entries[index]
    }

    /// Records the sequence number of an advert that shows the conflict `what`. Returns `false` for a replay.
    pub(super) fn accept_sequence(
        &mut self,
        now: Instant,
        what: Conflict,
        timing: Timing,
        number: u32,
    ) -> bool {
        let entry = self.entry(now, what, timing);
        let is_fresh = entry.sequence.is_none_or(|last| number > last);
        entry.sequence = entry.sequence.max(Some(number));
        is_fresh
    }

    /// Like [`Self::record`], for a conflict whose packets have already been arriving `since` an earlier time.
    pub(super) fn record_since(
        &mut self,
        now: Instant,
        since: Instant,
        what: Conflict,
        timing: Timing,
    ) -> Confirmation {
        self.entry(now, what, timing).since = since;
        self.record(now, what, timing)
    }

    /// Keeps the matching conflicts open, as a further packet would.
    pub(super) fn prolong(&mut self, now: Instant, matches: impl Fn(Conflict) -> bool) {
        for entry in self.entries.iter_mut().filter(|entry| matches(entry.what)) {
            entry.last = now;
        }
    }

    /// Whether a matching conflict is open, or suspected because of a recent packet.
    pub(super) fn suspects(&self, now: Instant, matches: impl Fn(Conflict) -> bool) -> bool {
        self.entries.iter().any(|entry| matches(entry.what) && now <= entry.expires_at())
    }

    /// Returns the time by which another host that still has a VIP will have shown that again.
    pub(super) fn other_holder_expected_by(&self) -> Option<Instant> {
        let holders = self.entries.iter().filter(|entry| entry.what.shows_holder());
        holders.map(|entry| entry.timing.next_packet_by(entry.last)).max()
    }

    /// Returns the confirmed conflicts with their start times.
    pub(super) fn confirmed(&self) -> impl Iterator<Item = (Instant, Conflict)> {
        self.entries.iter().filter(|entry| entry.is_confirmed).map(|entry| (entry.since, entry.what))
    }

    /// Returns when a confirmed conflict ends if no further packet arrives.
    #[inline]
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.entries.iter().filter_map(Entry::deadline).min()
    }

    /// Drops the suspected conflicts that have ended, and removes one confirmed conflict that has, which it returns with
    /// its first peer. `is_over` decides that from the conflict and its expiry time.
    pub(super) fn take(&mut self, is_over: impl Fn(Conflict, Instant) -> bool) -> Option<Conflict> {
        let has_ended = |entry: &Entry| is_over(entry.what, entry.expires_at());
        self.entries.retain(|entry| entry.is_confirmed || !has_ended(entry));
        let index = self.entries.iter().position(has_ended)?;
        let ended = self.entries.swap_remove(index);
        Some(ended.original.unwrap_or(ended.what))
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use vrrpd_model::units::Priority;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    fn second_master() -> Conflict {
        Conflict::SecondMaster(IpAddr::from([10, 0, 0, 2]), Priority::DEFAULT)
    }

    /// Returns the times at which a conflict is confirmed, given adverts at `times` that state the interval `senders`.
    fn confirmed_at(senders: Duration, times: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let (mut conflicts, timing) = (ConflictSet::default(), Timing::of_adverts(SECOND, senders));
        let confirms =
            |time: &u64| matches!(conflicts.record(at(*time), second_master(), timing), Confirmation::New(_));
        times.into_iter().filter(confirms).collect()
    }

    #[test]
    fn only_a_lasting_conflict_is_confirmed_and_only_once() {
        assert_eq!(confirmed_at(SECOND, [0, 10, 20, 500]), [0_u64; 0]);
        assert_eq!(confirmed_at(SECOND, (0..60_000).step_by(999)), [2_997]);
        assert_eq!(confirmed_at(SECOND, (0..600_000).step_by(5_000)), [0_u64; 0], "with pauses");
    }

    #[test]
    fn a_sender_with_a_long_interval_is_confirmed_by_its_second_advert() {
        assert_eq!(confirmed_at(SECOND * 5, (0..600_000).step_by(5_000)), [5_000]);
    }

    #[test]
    fn timeout_of_a_conflict_exceeds_the_senders_interval() {
        for (interval, timeout) in [(1, 5), (60, 61)] {
            let mut conflicts = ConflictSet::default();
            let timing = Timing::of_adverts(SECOND * interval, SECOND * interval);
            let advert = |number: u32| Instant::ZERO + SECOND * interval * number;
            for number in 0..=3 {
                assert_eq!(conflicts.deadline(), None);
                conflicts.record(advert(number), second_master(), timing);
            }
            assert_eq!(conflicts.deadline(), Some(advert(3) + SECOND * timeout));
        }
    }

    #[test]
    fn a_conflict_follows_a_new_sender_once_its_peer_is_silent_but_ends_with_the_first() {
        let (mut conflicts, timing) = (ConflictSet::default(), Timing::of_adverts(SECOND, SECOND));
        let third_master = Conflict::SecondMaster(IpAddr::from([10, 0, 0, 3]), Priority::DEFAULT);
        for second in 0..20 {
            if second <= 10 {
                conflicts.record(at(second * 1000), second_master(), timing);
            }
            if second >= 5 {
                assert_eq!(conflicts.record(at(second * 1000), third_master, timing), Confirmation::Known);
                let expected = if second < 13 { second_master() } else { third_master };
                assert_eq!(Vec::from_iter(conflicts.confirmed()), [(at(0), expected)], "after {second} s");
            }
        }
        assert_eq!(conflicts.take(|what, _| what == third_master), Some(second_master()));
    }

    #[test]
    fn a_replayed_sequence_number_is_not_accepted() {
        let (mut conflicts, timing) = (ConflictSet::default(), Timing::of_adverts(SECOND, SECOND));
        let accepted =
            [7, 7, 6, 8].map(|number| conflicts.accept_sequence(at(0), second_master(), timing, number));
        assert_eq!(accepted, [true, false, false, true]);
    }
}
