//! Decides when a backup may claim the VIPs: the Active_Down_Timer of RFC 9568, with preemption and sync groups.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::Preemption;
use vrrpd_model::units::{AdvertInterval, Instant};

use super::state::Peer;
use super::wait::{Wait, WaitTimes};

/// The timer of an instance in BACKUP, and what has arrived since it was started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BackupTimer {
    /// When the timer started: at the last accepted advert, or on entering BACKUP.
    since: Instant,
    /// The value of `since` before a wait for the sync group restarted the timer without an advert.
    silent_since: Option<Instant>,
    wait: Wait,
    /// The router that has sent priority 0 since the last accepted advert.
    released_by: Option<IpAddr>,
    /// The end of `preempt_delay`, until which lower-priority adverts are accepted. Set by the first such advert.
    preempt_at: Option<Instant>,
    /// Whether the timer has expired, and the instance waits for its sync group or its etcd lease. Any accepted advert
    /// clears this.
    is_ready: bool,
    /// Whether the timer has already been extended once, because this process woke up late.
    is_extended: bool,
    /// A lower-priority master whose adverts this backup discards in order to preempt it.
    lower_master: Option<Peer>,
    /// When this backup considers the lower-priority master dead, unless another advert arrives from it.
    lower_master_until: Option<Instant>,
    /// When the lower-priority master has missed two adverts, and may no longer be able to serve its connections.
    lower_master_silent_at: Instant,
}

/// Events. In all of them, `awaits_lease` is set if the instance has won the election and lacks only its lease.
impl BackupTimer {
    pub(super) fn start(since: Instant, wait: Wait) -> Self {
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

    /// Restarts the timer for an accepted advert. `preempt_at` is set if only `preempt_delay` makes it acceptable.
    #[inline]
    pub(super) fn follow_master(&mut self, arrived: Instant, preempt_at: Option<Instant>) {
        *self = Self { preempt_at, ..Self::start(arrived, Wait::MasterDown) };
    }

    /// Returns until when `preempt_delay` makes this backup accept a master that it outranks, if it still does.
    pub(super) fn preemption_delayed_until(&self, now: Instant, preemption: Preemption) -> Option<Instant> {
        let Preemption::Delayed(delay) = preemption else { return None };
        let until = self.preempt_at.unwrap_or(now + delay);
        (now < until).then_some(until)
    }

    /// Shortens the wait to the skew time, because `from` has sent priority 0.
    pub(super) fn record_resignation(&mut self, from: IpAddr, arrived: Instant, awaits_lease: bool) {
        if self.is_preempting_lease(awaits_lease) {
            self.is_ready = false;
        }
        self.silent_since = None;
        self.released_by = Some(from);
        self.since = arrived;
        self.wait = Wait::Skew;
        self.lower_master_until = None;
    }

    /// Records an advert that is discarded in order to preempt its sender. The timer keeps running.
    pub(super) fn record_lower_master(
        &mut self,
        peer: Peer,
        arrived: Instant,
        interval: AdvertInterval,
        timeout: Duration,
        awaits_lease: bool,
    ) {
        // A backup that waits for this master's lease may extend its timer again after each advert.
        if self.is_preempting_lease(awaits_lease) {
            self.is_extended = false;
        }
        self.lower_master = Some(peer);
        self.lower_master_until = Some(arrived + timeout);
        self.lower_master_silent_at = arrived + interval.duration() * 2;
        self.silent_since = None;
    }

    /// Records the master from which a switchover takes the VIPs back at once.
    pub(super) fn record_reclaim(&mut self, from: Option<Peer>) {
        self.lower_master = from;
    }

    /// Forgets that the lower-priority master is alive, once it has timed out. The lease is then requested as after any
    /// failed master.
    pub(super) fn expire_lower_master(&mut self, now: Instant) {
        self.lower_master_until.take_if(|until| *until <= now);
    }

    /// Restarts the expired timer, because other members of the sync group still have a master.
    pub(super) fn wait_for_group(&mut self, now: Instant) {
        self.expire_lower_master(now);
        self.silent_since.get_or_insert(self.since);
        self.since = now;
        self.wait = Wait::MasterDown;
        self.is_ready = true;
    }

    pub(super) fn wait_for_lease(&mut self, now: Instant) {
        self.expire_lower_master(now);
        self.is_ready = true;
    }

    /// Lengthens the skew time, so that other healthy backups become MASTER first.
    pub(super) fn defer(&mut self) {
        self.wait = Wait::Deferred;
    }

    /// Handles a wake-up of the process that was delayed by `late`. Returns whether the timer was extended.
    ///
    /// A delay of half an advert interval or more is often a pause of the hypervisor, which paused the master too. A
    /// backup then waits for at least twice the delay, up to two intervals. The timer is extended only once. The same
    /// applies to the timeout for a lower-priority master that the backup is preempting.
    pub(super) fn extend(
        &mut self,
        now: Instant,
        late: Duration,
        waits: WaitTimes<'_>,
        awaits_lease: bool,
    ) -> bool {
        let interval = waits.master_interval();
        if late < interval / 2 || self.is_extended {
            return false;
        }

        let until = now + late.min(interval) * 2;
        let Some(expiry) = self.master_expiry(waits, awaits_lease) else { return false };
        if expiry >= until {
            return false;
        }

        if self.is_preempting_lease(awaits_lease) {
            self.lower_master_until = Some(until);
        } else {
            self.since = self.since + until.since(expiry);
        }
        self.is_extended = true;
        true
    }
}

/// Queries.
impl BackupTimer {
    pub(super) fn wait(&self) -> Wait {
        self.wait
    }

    pub(super) fn since(&self) -> Instant {
        self.since
    }

    /// Returns since when no advert has restarted the timer.
    pub(super) fn silent_since(&self) -> Instant {
        self.silent_since.unwrap_or(self.since)
    }

    #[inline]
    pub(super) fn expiry(&self, waits: WaitTimes<'_>) -> Instant {
        self.since + waits.of(self.wait)
    }

    /// Returns when the backup declares the master down, or the lower-priority master whose lease it is waiting for.
    pub(super) fn master_expiry(&self, waits: WaitTimes<'_>, awaits_lease: bool) -> Option<Instant> {
        if self.is_preempting_lease(awaits_lease) {
            self.lower_master_until
        } else {
            (self.wait == Wait::MasterDown).then(|| self.expiry(waits))
        }
    }

    fn is_preempting_lease(&self, awaits_lease: bool) -> bool {
        awaits_lease && self.live_lower_master().is_some()
    }

    /// Whether the timer has expired, and the instance waits for its sync group or its etcd lease.
    pub(super) fn is_ready(&self) -> bool {
        self.is_ready
    }

    pub(super) fn released_by(&self) -> Option<IpAddr> {
        self.released_by
    }

    /// Returns the last lower-priority master, however long ago it advertised.
    pub(super) fn lower_master(&self) -> Option<Peer> {
        self.lower_master
    }

    pub(super) fn lower_master_until(&self) -> Option<Instant> {
        self.lower_master_until
    }

    /// Returns the lower-priority master, unless it has timed out or sent priority 0.
    pub(super) fn live_lower_master(&self) -> Option<Peer> {
        if self.lower_master_until.is_some() { self.lower_master } else { None }
    }

    /// Returns the lower-priority master, unless it has missed two adverts.
    pub(super) fn advertising_lower_master(&self, now: Instant) -> Option<Peer> {
        if now < self.lower_master_silent_at { self.live_lower_master() } else { None }
    }
}
