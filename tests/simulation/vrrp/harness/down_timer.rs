//! A reference implementation of the master down timer, computed from the adverts that a backup received.
//!
//! It implements RFC 9568 §6.4.2, `nopreempt`, `preempt_delay` and `vrrp_startup_delay` independently of the
//! engine.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::Preemption;
use vrrpd_model::units::{AdvertInterval, Instant, Version};

use super::conf::Conf;

/// The fields of a received advert that the invariant checks need.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReceivedAdvert {
    pub(crate) source: IpAddr,
    /// The priority field of the advert.
    pub(crate) priority: u8,
    pub(crate) interval: AdvertInterval,
    /// Whether the advert is invalid, so that its receiver must ignore it.
    pub(crate) is_invalid: bool,
    /// Whether the advert lists other VIPs than its receiver has.
    pub(crate) has_other_vips: bool,
    /// How long the packet was queued while the daemon was paused.
    pub(crate) waited: Duration,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct DownTimer {
    since: Instant,
    wait: Wait,
    interval: AdvertInterval,
    preempt_delay_ends: Option<Instant>,
    has_received: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Wait {
    Down,
    Skew,
    /// The master down timer runs for one advert interval, as an address owner's does after `vrrp_startup_delay`.
    OwnInterval,
}

impl DownTimer {
    /// Starts the master down timer on entering BACKUP. `interval` is the new master's advert interval, or else the
    /// node's own.
    pub(crate) fn from(since: Instant, wait: Wait, interval: AdvertInterval) -> Self {
        Self { since, wait, interval, preempt_delay_ends: None, has_received: false }
    }

    /// Starts the master down timer after this node was preempted, using the new master's advert interval.
    pub(crate) fn after_preemption(now: Instant, advert: ReceivedAdvert) -> Self {
        Self { has_received: true, ..Self::from(now, Wait::Down, advert.interval) }
    }

    /// Updates the master down timer on receiving a valid advert.
    pub(crate) fn receive(&mut self, now: Instant, advert: ReceivedAdvert, conf: &Conf, own: u8) {
        // An old queued advert counts from now, because later ones may have been dropped from the full
        // socket.
        let came = if advert.waited < advert.interval.duration() { now - advert.waited } else { now };
        if advert.priority == 0 {
            (self.since, self.wait) = (came, Wait::Skew);
            return;
        }
        let is_accepted = advert.priority >= own || conf.preemption == Preemption::Never;
        if is_accepted {
            self.preempt_delay_ends = None;
        } else {
            let Preemption::Delayed(delay) = conf.preemption else { return };
            let ends = *self.preempt_delay_ends.get_or_insert(now + delay);
            if now >= ends {
                return;
            }
        }
        (self.since, self.wait, self.interval) = (came, Wait::Down, advert.interval);
        self.has_received = true;
    }

    /// Postpones the master down timer by the time for which the machine and its clock were suspended.
    pub(crate) fn postpone(&mut self, time: Duration) {
        self.since = self.since + time;
        self.preempt_delay_ends = self.preempt_delay_ends.map(|ends| ends + time);
    }

    /// Updates the master down timer for a reload. The configured interval takes effect unless an interval
    /// was learnt from a VRRPv3 master.
    pub(crate) fn reload(&mut self, conf: &Conf) {
        if !self.has_received || conf.interval.version() == Version::V2 {
            self.interval = conf.interval;
        }
    }

    /// Returns when the master down timer expires for a node with the effective priority `own`.
    pub(crate) fn at(&self, conf: &Conf, own: u8) -> Instant {
        let interval = self.interval.duration();
        let whole = if self.interval.version() == Version::V2 { Duration::from_secs(1) } else { interval };
        let skew = whole * (256 - u32::from(own)) / 256;
        self.since
            + match self.wait {
                Wait::Down => interval * u32::from(conf.down_timer_adverts) + skew,
                Wait::Skew => skew,
                Wait::OwnInterval => conf.interval.duration(),
            }
    }
}
