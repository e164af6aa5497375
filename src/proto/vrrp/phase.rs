//! The states of an instance, each with the data and timers that exist only in that state.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::Instant;

use super::advert_watch::AdvertWatch;
use super::handover::Handover;
use super::state::Peer;

/// The VRRP state of an instance, with the timers that exist only in that state. A timer of another state
/// therefore cannot fire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Init,
    Fault(AdvertWatch),
    Backup(Backup),
    Master(Master),
    /// With `fast_handover`: still MASTER, but silent until the successor has the VIPs.
    Leaving(Handover),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Backup {
    /// When the backup's timer started: at the last accepted advert, or on entering BACKUP.
    pub(super) since: Instant,
    /// The value of `since` before a wait for the sync group restarted the timer without an advert.
    pub(super) silent_since: Option<Instant>,
    pub(super) wait: Wait,
    /// The router that has sent priority 0 since the last accepted advert.
    pub(super) released_by: Option<IpAddr>,
    /// The end of `preempt_delay`, until which lower-priority adverts are accepted. Set by the first such
    /// advert.
    pub(super) preempt_at: Option<Instant>,
    /// Whether the master-down timer has expired, and the instance waits for its sync group or its etcd
    /// lease. Any accepted advert clears this.
    pub(super) is_ready: bool,
    /// Whether the master-down timer has already been extended once, because this process woke up late.
    pub(super) is_extended: bool,
    /// The address and priority of a lower-priority master whose adverts this backup discards in order to preempt it.
    pub(super) lower_master: Option<Peer>,
    /// When this backup considers a lower-priority master dead, unless another advert arrives from it.
    pub(super) lower_master_until: Option<Instant>,
    /// When the lower-priority master has missed two adverts, and may no longer be able to serve its connections.
    pub(super) lower_master_silent_at: Instant,
}

impl Backup {
    pub(super) fn waiting(since: Instant, wait: Wait) -> Self {
        Self {
            since,
            silent_since: None,
            wait,
            released_by: None,
            preempt_at: None,
            is_ready: false,
            is_extended: false,
            lower_master: None,
            lower_master_until: None,
            lower_master_silent_at: since,
        }
    }

    /// Returns the lower-priority master, unless it has timed out or sent priority 0.
    pub(super) fn live_lower_master(&self) -> Option<Peer> {
        if self.lower_master_until.is_some() { self.lower_master } else { None }
    }
}

/// The kind of timeout after which a backup becomes MASTER. Its duration is not stored, but computed from the current
/// priority and advert interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// Active_Down_Interval (RFC 9568 §6.1).
    MasterDown,
    /// Wait for Skew_Time, because the master sent priority 0 or this instance resigned.
    Skew,
    /// After releasing the VIPs for a peer, wait as long as the lowest-priority peer may need to become MASTER.
    Handover,
    /// After a switchover whose new master has failed, wait until the other backups have had time to become MASTER.
    /// Only those with the lowest priorities wait longer.
    Deferred,
    /// After releasing the VIPs for a preempting peer that does not advertise yet, wait for it to take over. It may have
    /// missed the priority 0 advert, so this covers its master-down interval and its etcd request.
    Challenger,
    /// Wait one advert interval. Applies to an address owner (priority 255) whose start as MASTER is delayed by
    /// `vrrp_startup_delay` or by its sync group.
    OwnInterval,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Master {
    /// When the instance became MASTER, or resumed its adverts.
    pub(super) since: Instant,
    pub(super) last_advert: Instant,
    /// How long the machine has been suspended since this master sent its last advert.
    pub(super) asleep: Duration,
    /// When to send the next advert or, after a stall, when to stop listening for another master.
    pub(super) next_advert: Instant,
    /// Whether the master was stalled, and now listens in case a peer has taken over.
    /// It sends no adverts meanwhile.
    pub(super) listening: bool,
    /// When the master last responded to a lower-priority or priority 0 advert. A time in the future means
    /// that a response is scheduled.
    answered: Option<Instant>,
}

impl Master {
    pub(super) fn new(last_advert: Instant, interval: Duration) -> Self {
        let next_advert = last_advert + interval;
        Self {
            since: last_advert,
            last_advert,
            asleep: Duration::ZERO,
            next_advert,
            listening: false,
            answered: None,
        }
    }

    /// Records an advert, which answers every packet received so far, and schedules the `next` one.
    #[inline]
    pub(super) fn record_advert(&mut self, now: Instant, next: Instant) {
        self.last_advert = now;
        self.asleep = Duration::ZERO;
        self.answered = self.answered.map(|answered| answered.min(now));
        self.next_advert = next;
    }

    /// Returns whether a master may respond now to a lower-priority or priority 0 advert. Responses are at
    /// least `gap` apart, so that a flood does not cause another flood. If it is too early and `by_advert` is
    /// set, one advert is scheduled for the end of the gap.
    pub(super) fn take_answer_slot(&mut self, now: Instant, gap: Duration, by_advert: bool) -> bool {
        match self.answered {
            // The advert that answers this packet is already scheduled.
            Some(answered) if now < answered => false,
            Some(answered) if now < answered + gap => {
                if by_advert {
                    let planned = answered + gap;
                    self.answered = Some(planned);
                    self.next_advert = self.next_advert.min(planned);
                }
                false
            }
            Some(_) | None => {
                self.answered = Some(now);
                true
            }
        }
    }

    /// Returns the time since the master's last advert, including any system suspend.
    pub(super) fn since_last_advert(&self, now: Instant) -> Duration {
        now.since(self.last_advert) + self.asleep
    }
}

/// The state of an instance's etcd lease.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LeaseStatus {
    /// The instance has no lease configured.
    #[default]
    Unneeded,
    Lacking,
    /// The instance holds the etcd lease. `is_doubted` is set after an advert from another master, until etcd
    /// confirms the lease.
    Valid {
        is_doubted: bool,
        /// Whether the instance may be MASTER without a lease, as `on_store_loss` allows while etcd is unreachable.
        is_without_etcd: bool,
    },
}

impl LeaseStatus {
    /// Sets whether the lease is valid. A doubt about a valid lease remains.
    pub fn set(&mut self, is_valid: bool, is_without_etcd: bool) {
        let is_doubted = matches!(self, Self::Valid { is_doubted: true, .. });
        *self = if is_valid { Self::Valid { is_doubted, is_without_etcd } } else { Self::Lacking };
    }

    /// Sets whether the etcd lease must be verified. A master verifies its lease when it receives an advert from
    /// another master, because only one of the two can have a valid lease.
    pub fn set_doubted(&mut self, doubted: bool) {
        if let Self::Valid { is_doubted, .. } = self {
            *is_doubted = doubted;
        }
    }
}
