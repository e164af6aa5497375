//! Derives why, and from which router, a backup takes over.

use std::fmt;
use std::net::IpAddr;

use vrrpd_model::units::Instant;

use super::backup_timer::BackupTimer;
use super::known_master::KnownMaster;
use super::predecessor::Predecessor;
use super::state::Peer;
use super::switchover_role::SwitchoverRole;
use super::transition::TakeoverKind;
use super::wait::{Wait, WaitTimes};

/// The circumstances in which a backup would become MASTER at one moment. It is displayed as the reason for the log.
pub(super) struct TakeoverCause {
    now: Instant,
    timer: BackupTimer,
    has_timer_expired: bool,
    master: KnownMaster,
    /// Whether a switchover takes the VIPs back.
    is_reclaiming: bool,
}

impl TakeoverCause {
    pub(super) fn new(
        now: Instant,
        timer: BackupTimer,
        waits: WaitTimes<'_>,
        master: KnownMaster,
        role: SwitchoverRole,
    ) -> Self {
        let has_timer_expired = timer.expiry(waits) <= now;
        Self { now, timer, has_timer_expired, master, is_reclaiming: role.is_reclaiming() }
    }

    pub(super) fn kind(&self) -> TakeoverKind {
        let preempted = self.timer.lower_master().map(TakeoverKind::Preemption);
        if self.is_reclaiming
            && let Some(preempted) = preempted
        {
            return preempted;
        }
        if !self.has_timer_expired {
            return TakeoverKind::WithGroup;
        }

        match (self.timer.wait(), self.master_address(), preempted) {
            (Wait::Skew, Some(from), _) => TakeoverKind::Resignation(from),
            (Wait::OwnInterval, ..) => TakeoverKind::Owner,
            (_, _, Some(preempted)) => preempted,
            (_, last_master, None) => {
                TakeoverKind::MasterDown { silence: self.now.since(self.timer.since()), last_master }
            }
        }
    }

    /// Returns `None` if no router has advertised since this node was MASTER.
    pub(super) fn predecessor(&self) -> Option<Predecessor> {
        if let Some(peer) = self.preempted() {
            Some(Predecessor::Preempted(peer.address))
        } else if let Some(address) = self.timer.released_by() {
            Some(Predecessor::Resigned(address))
        } else {
            self.master.silent()
        }
    }

    /// Returns a predecessor that is still advertising.
    pub(super) fn preempted(&self) -> Option<Peer> {
        if self.is_reclaiming { self.master.current() } else { self.timer.advertising_lower_master(self.now) }
    }

    fn master_address(&self) -> Option<IpAddr> {
        self.master.current().map(|master| master.address)
    }
}

impl fmt::Display for TakeoverCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A wait for the sync group has replaced the skew time of all members but the last.
        if let Some(from) = self.timer.released_by()
            && self.timer.wait() != Wait::Deferred
        {
            return write!(f, "{from} stepped down");
        }

        match (self.timer.wait(), self.master_address()) {
            (Wait::Skew, Some(from)) => write!(f, "{from} stepped down"),
            (Wait::Successor | Wait::Deferred | Wait::Challenger, _) => {
                f.write_str("no other node took over")
            }
            (_, Some(from)) => {
                write!(f, "no advert from a higher-priority master; the last master was {from}")
            }
            (_, None) => f.write_str("no advert from a higher-priority master"),
        }
    }
}
